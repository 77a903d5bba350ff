//! A node for a trial restore. It listens on loopback, serves only this process, and ends with its data when it is
//! dropped.

use std::fs::{File, Permissions};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use kvcluster::Tls;
use tempfile::TempDir;
use tls::certificates::{Folder, Purpose, files};

use crate::failure::Failure;

const PROGRAM: &str = "kv-node";
/// The least memory that a node runs in.
const MEMORY: &str = "256MiB";
/// The certificates are deleted with the node, and must only outlast it.
const CERTIFICATE_LIFE: time::Duration = time::Duration::days(365);

pub struct Scratch {
    process: Child,
    pub client: String,
    pub admin: String,
    /// The only certificate that the node accepts from a caller.
    pub tls: Tls,
    folder: TempDir,
}

/// Returns the node's program: the one beside this one, or else that on the path.
fn program() -> PathBuf {
    let beside = std::env::current_exe().ok().map(|own| own.with_file_name(PROGRAM));
    beside.filter(|beside| beside.exists()).unwrap_or_else(|| PROGRAM.into())
}

/// Makes a new authority in a folder. Returns the folder with the files of a closed node, and the identity of its
/// administrator.
fn certify(folder: &Path) -> Result<(PathBuf, Tls), Box<dyn std::error::Error>> {
    let member = Purpose::Member { node: 1, names: vec![Ipv4Addr::LOCALHOST.to_string()] };
    let node = Folder::issue(folder, "", &member, CERTIFICATE_LIFE)?.path;
    for mode in [files::TLS_REQUIRED, files::ACCESS_ENFORCED] {
        File::create(node.join(mode))?;
    }
    let own = Folder::issue(folder, "verification", &Purpose::Administrator, CERTIFICATE_LIFE)?;
    Ok((node, Tls::new().authorities(own.authority).identity(own.certificate, own.key)))
}

impl Scratch {
    pub fn start(within: &Path) -> Result<Self, Failure> {
        let folder = tempfile::Builder::new()
            .prefix("kvctl-verify-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(within);
        let folder =
            folder.map_err(|error| Failure::local(format!("--scratch {}", within.display()), error))?;
        let (certificates, tls) = certify(&folder.path().join("tls"))
            .map_err(|error| Failure::local("making certificates for the scratch node", error))?;
        let free = || {
            TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
                .and_then(|open| Ok((open.local_addr()?.to_string(), open)))
        };
        let ports = || Ok([free()?, free()?, free()?].map(|(address, _)| address));
        let [client, admin, http] =
            ports().map_err(|error: std::io::Error| Failure::local("finding free ports", error))?;
        let log = File::create(folder.path().join("log"))
            .map_err(|error| Failure::local("creating a log", error))?;
        let process = Command::new(program())
            .args(["run", "--memory-bytes", MEMORY, "--log-level", "error", "--termination-log", "/dev/null"])
            .args(["--client-listen", &client, "--peer-listen", &admin, "--http-listen", &http])
            .arg("--tls-dir")
            .arg(certificates)
            .arg("--data-dir")
            .arg(folder.path().join("data"))
            // The settings of a member must not reach it.
            .env_clear()
            .envs(std::env::vars_os().filter(|(name, _)| !name.to_string_lossy().starts_with("KV_NODE_")))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .map_err(|error| {
                Failure::local(format!("a verification needs {PROGRAM} beside kvctl or on the path"), error)
            })?;
        Ok(Self { process, client, admin, tls, folder })
    }

    /// Adds to a failure what the node has said, if it has ended.
    pub fn explain(&mut self, failure: Failure) -> Failure {
        let Ok(Some(status)) = self.process.try_wait() else { return failure };
        let log = std::fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
        Failure::Local(format!(
            "the scratch node has ended ({status}): {}",
            log.lines().last().unwrap_or_default()
        ))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}
