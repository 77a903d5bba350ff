//! A client finds out whether certificates are the reason why it cannot talk to a server.

use std::fs;
use std::net::Ipv4Addr;
use std::sync::Arc;

use time::Duration;
use tls::certificates::{Authority, Purpose};
use tls::{Client, DefaultTimeProvider, PemIdentity, Server, ServerFiles};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};

#[tokio::test]
async fn a_refusal_by_either_side_is_told_from_a_closed_connection() {
    let [own, other] = ["own", "other"].map(|name| Authority::new(name, Duration::DAY).unwrap());
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        fs::write(folder.path().join(name), text).unwrap();
        folder.path().join(name)
    };
    let pair = own.sign("kv", &Purpose::Server(vec!["kv".to_owned()]), Duration::DAY).unwrap();
    let files = ServerFiles {
        certificate: file("tls.crt", &pair.certificate),
        key: file("tls.key", &pair.key),
        client_authorities: Some(file("ca.crt", &own.pair().certificate)),
        member: None,
    };
    let server = Server::new(files, Arc::new(DefaultTimeProvider)).unwrap();
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let refusal = async |trusted: &Authority, signer: &Authority| {
        let pair = signer.sign("operator", &Purpose::Operator, Duration::DAY).unwrap();
        let identity = PemIdentity { certificate: &pair.certificate, key: &pair.key };
        let client = Client::from_pem(&trusted.pair().certificate, identity, "kv").unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let served =
            async { server.current().clients.accept(listener.accept().await?.0).await?.shutdown().await };
        tokio::join!(client.refusal("kv", socket), served).0
    };
    assert_eq!(refusal(&own, &own).await, None);
    assert!(refusal(&own, &other).await.unwrap().contains("refuses this client"));
    assert!(refusal(&other, &own).await.unwrap().contains("not signed by a trusted authority"));
}
