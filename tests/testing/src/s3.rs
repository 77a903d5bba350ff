//! A real S3 server: SeaweedFS.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command};

use rustix::process::Signal;
use serde_json::json;
use tempfile::TempDir;

use crate::http::status_line;
use crate::{free_address, tool_folder, wait_until};

/// A server on loopback, with one bucket named `bucket`. It is killed when this is dropped.
#[derive(Debug)]
pub struct S3 {
    endpoint: String,
    child: Child,
    folder: TempDir,
}

impl S3 {
    /// Starts a server, and waits until it answers.
    pub async fn start() -> Self {
        Self::run(None).await
    }

    /// Starts one that is reached over TLS, with the certificate and the key in this folder.
    pub async fn with_certificate(folder: &Path) -> Self {
        Self::run(Some(folder)).await
    }

    async fn run(certificates: Option<&Path>) -> Self {
        let (folder, address, filer) = (TempDir::new().unwrap(), free_address(), free_address());
        let credentials = json!([{ "accessKey": "id", "secretKey": "secret" }]);
        let config =
            json!({ "identities": [{ "name": "test", "credentials": credentials, "actions": ["Admin"] }] });
        std::fs::write(folder.path().join("s3.json"), config.to_string()).unwrap();
        let ports = [
            "master.port",
            "master.port.grpc",
            "volume.port",
            "volume.port.grpc",
            "filer.port.grpc",
            "s3.port.grpc",
        ];
        let secure = free_address();
        let tls = certificates.map(|of| {
            [
                format!("-s3.port.https={}", secure.port()),
                format!("-s3.cert.file={}", of.join(tls::certificates::files::CERTIFICATE).display()),
                format!("-s3.key.file={}", of.join(tls::certificates::files::KEY).display()),
            ]
        });
        let endpoint = if tls.is_some() { format!("https://{secure}") } else { format!("http://{address}") };
        let log = File::create(folder.path().join("log")).unwrap();
        let child = Command::new(tool_folder("weed", "SEAWEEDFS_BIN").join("weed"))
            .current_dir(folder.path())
            .args(["server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"])
            .args(["-master.volumeSizeLimitMB=64", "-volume.max=100", "-filer.localSocket=filer.sock"])
            // Otherwise it holds an election with itself first.
            .arg("-master.peers=none")
            .args(["-s3", "-s3.config=s3.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0"])
            .args([format!("-s3.port={}", address.port()), format!("-filer.port={}", filer.port())])
            .args(ports.map(|flag| format!("-{flag}={}", free_address().port())))
            .args(tls.into_iter().flatten())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        let server = Self { endpoint, child, folder };
        wait_until("the S3 server answers", async || status_line(address, "GET", "/").ok()).await;
        let created = status_line(filer, "POST", "/buckets/bucket/").unwrap();
        assert!(created.contains(" 201 "), "{created}");
        server
    }

    /// Returns the variables with which a client reaches it.
    #[must_use]
    pub fn variables(&self) -> [(&'static str, String); 3] {
        [
            ("AWS_ENDPOINT_URL", self.endpoint.clone()),
            ("AWS_ACCESS_KEY_ID", "id".into()),
            ("AWS_SECRET_ACCESS_KEY", "secret".into()),
        ]
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        crate::signal(self.child.id(), Signal::KILL);
        self.child.wait().unwrap();
        if std::thread::panicking() {
            eprintln!("{}", std::fs::read_to_string(self.folder.path().join("log")).unwrap_or_default());
        }
    }
}
