//! What kvctl sends to the servers of buckets. Those of Amazon and Microsoft are played on loopback.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::mpsc::{Receiver, channel};

use testing::{Cluster, Options, S3};

use crate::backup::Folder;
use crate::{command, end, kvctl};

/// Answers each request with the status and the body that `answer` gives. Returns its address, and the requests.
fn serve(response: fn(&str) -> (u16, &'static str)) -> (SocketAddr, Receiver<String>) {
    let (listener, (seen, requests)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let (mut stream, mut request) = (BufReader::new(stream.unwrap()), String::new());
            while stream.read_line(&mut request).unwrap() > 2 {}
            let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            let mut body = vec![0; length.unwrap_or(0)];
            stream.read_exact(&mut body).unwrap();
            request += &String::from_utf8_lossy(&body);
            let (status, body) = response(&request);
            seen.send(request).unwrap();
            let head = format!("HTTP/1.1 {status} -\r\nconnection: close\r\ncontent-length: {}", body.len());
            write!(stream.get_mut(), "{head}\r\n\r\n{body}").unwrap();
        }
    });
    (address, requests)
}

/// Amazon refuses any other in a bucket with Object Lock. SeaweedFS does not.
#[tokio::test]
async fn an_upload_to_s3_has_a_checksum() {
    let cluster = Cluster::start(1, Options::default()).await;
    let (address, requests) = serve(|request| match request.split(' ').next() {
        Some("PUT") => (403, ""),
        _ if request.contains("list-type=2") => (200, "<ListBucketResult/>"),
        _ => (404, ""),
    });
    let mut backup = command(&cluster.nodes, &["backup", "s3://bucket/kv"]);
    backup.env("AWS_ENDPOINT_URL", format!("http://{address}"));
    backup.envs([("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "secret")]);
    end(backup.spawn().unwrap()).fails(5, "cannot write");
    let upload = requests.try_iter().find(|request| request.starts_with("PUT")).unwrap();
    assert!(upload.contains("\r\nx-amz-checksum-sha256: "), "{upload}");
}

#[test]
fn the_workload_identity_of_azure_is_used() {
    let (address, requests) = serve(|request| {
        if request.starts_with("POST /tenant/oauth2/v2.0/token ")
            && request.contains("client_assertion=a.b.c")
        {
            (200, r#"{"access_token": "granted", "expires_in": 3600}"#)
        } else if request.contains("authorization: Bearer granted") {
            (200, "<EnumerationResults><Blobs/></EnumerationResults>")
        } else {
            (403, "")
        }
    });
    let folder = Folder::new();
    std::fs::write(folder.path("token"), "a.b.c").unwrap();
    let mut list = command(&[], &["backup", "list", "az://container/kv", "--machine-credentials"]);
    list.env_clear().envs([
        // As Azure's webhook sets them.
        ("AZURE_AUTHORITY_HOST", format!("http://{address}/")),
        ("AZURE_CLIENT_ID", "client".into()),
        ("AZURE_TENANT_ID", "tenant".into()),
        ("AZURE_FEDERATED_TOKEN_FILE", folder.path("token")),
        ("AZURE_STORAGE_ACCOUNT_NAME", "account".into()),
        ("AZURE_STORAGE_ENDPOINT", format!("http://{address}")),
        // No other way to get a token may leave this machine.
        ("AZURE_MSI_ENDPOINT", format!("http://{address}/identity")),
    ]);
    end(list.spawn().unwrap()).fails(2, "no backup in this destination");
    assert_eq!(requests.try_iter().count(), 2);
}

#[tokio::test]
async fn a_bucket_behind_a_private_authority_is_reached() {
    let folder = Folder::new();
    kvctl(&[], &["certs", &folder.path("tls")]).success();
    let server = S3::with_certificate(folder.path("tls").as_ref()).await;
    let list = |authorities: &[(&str, String)]| {
        let mut list = command(&[], &["backup", "list", "s3://bucket/kv"]);
        end(list.env_clear().envs(server.variables()).envs(authorities.to_vec()).spawn().unwrap())
    };
    list(&[]).fails(5, "SSL_CERT_FILE");
    list(&[("SSL_CERT_FILE", folder.path("tls/ca.crt"))]).fails(2, "no backup in this destination");
}
