//! Handshakes over loopback.

use std::fs;
use std::io;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use tempfile::TempDir;
use time::Duration;
use tls::certificates::{Authority, Pair, Purpose};
use tls::mutant::{Mutant, Planted};
use tls::{Client, ClientSettings, DefaultTimeProvider, Error, MemberFiles, Server, ServerFiles, Stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const DAY: Duration = Duration::days(1);

fn open(files: ServerFiles) -> Result<Server, Error> {
    Server::new(files, Arc::new(DefaultTimeProvider))
}

/// An authority and its files.
struct Files {
    folder: TempDir,
    authority: Authority,
}

impl Files {
    fn new() -> Self {
        let files = Self { folder: TempDir::new().unwrap(), authority: Authority::new("kv", DAY).unwrap() };
        fs::write(files.path("ca.crt"), &files.authority.pair().certificate).unwrap();
        files.sign("server", &Purpose::Server(vec!["kv.example".to_owned(), "127.0.0.1".to_owned()]), DAY);
        files.sign("client", &Purpose::Client, DAY);
        files
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn sign(&self, name: &str, purpose: &Purpose, life: Duration) {
        let Pair { certificate, key } = self.authority.sign(name, purpose, life).unwrap();
        fs::write(self.path(&format!("{name}.crt")), certificate).unwrap();
        fs::write(self.path(&format!("{name}.key")), key).unwrap();
    }

    fn server(&self) -> Server {
        open(self.server_files()).unwrap()
    }

    fn server_files(&self) -> ServerFiles {
        ServerFiles {
            certificate: self.path("server.crt"),
            key: self.path("server.key"),
            client_authorities: Some(self.path("ca.crt")),
            member: None,
        }
    }

    fn client(&self, identity: Option<&str>) -> Client {
        let settings = ClientSettings::new().authorities(self.path("ca.crt"));
        let settings = match identity {
            None => settings,
            Some(name) => {
                settings.identity(self.path(&format!("{name}.crt")), self.path(&format!("{name}.key")))
            }
        };
        Client::new(settings).unwrap()
    }
}

/// Connects a client with a server, and sends a byte in each direction.
async fn talk(server: &Server, client: &Client, host: &str) -> (io::Result<Stream>, io::Result<()>) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    let accepted = async {
        let mut stream = server.current().clients.accept(listener.accept().await.unwrap().0).await?;
        let byte = stream.read_u8().await?;
        stream.write_u8(byte + 1).await?;
        stream.flush().await?;
        Ok(stream)
    };
    let opened = async {
        let mut stream = client.connect(host, TcpStream::connect(address).await?).await?;
        stream.write_u8(1).await?;
        stream.flush().await?;
        assert_eq!(stream.read_u8().await?, 2);
        Ok(())
    };
    tokio::join!(accepted, opened)
}

#[tokio::test]
async fn both_sides_know_each_other() {
    let files = Files::new();
    let server = files.server();
    for (identity, host) in [(Some("client"), "kv.example"), (None, "127.0.0.1")] {
        let (accepted, opened) = talk(&server, &files.client(identity), host).await;
        opened.unwrap();
        assert_eq!(accepted.unwrap().certificates().is_empty(), identity.is_none());
    }
}

#[tokio::test]
async fn strangers_are_refused() {
    let (files, others) = (Files::new(), Files::new());
    let server = files.server();
    let (_, opened) = talk(&server, &files.client(None), "other.example").await;
    assert!(opened.unwrap_err().to_string().contains("other.example"));
    let (accepted, opened) = talk(&server, &others.client(None), "kv.example").await;
    assert!(accepted.is_err() && opened.unwrap_err().to_string().contains("trusted authority"));
    // The client trusts the server, but has a certificate of another authority.
    fs::copy(files.path("ca.crt"), others.path("ca.crt")).unwrap();
    let (accepted, opened) = talk(&server, &others.client(Some("client")), "kv.example").await;
    assert!(accepted.is_err() && opened.is_err());
    // A certificate of a server does not prove a client.
    let (accepted, _) = talk(&server, &files.client(Some("server")), "kv.example").await;
    assert!(accepted.is_err());
}

#[tokio::test]
async fn expired_certificates_are_refused() {
    let files = Files::new();
    files.sign("server", &Purpose::Server(vec!["kv.example".to_owned()]), -Duration::minutes(1));
    let (_, opened) = talk(&files.server(), &files.client(None), "kv.example").await;
    assert!(opened.unwrap_err().to_string().contains("expired"));
}

/// HTTP/2 would lose the reason if it came after the connection was handed over.
#[tokio::test]
async fn a_refused_client_is_told_why_when_it_connects() {
    let (files, others) = (Files::new(), Files::new());
    files.sign("expired", &Purpose::Client, -Duration::MINUTE);
    for file in ["crt", "key"] {
        fs::copy(others.path(&format!("client.{file}")), files.path(&format!("other.{file}"))).unwrap();
    }
    let (server, listener) =
        (files.server().current(), TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap());
    for (name, cause) in [("expired", "expired"), ("server", "usage"), ("other", "not signed by")] {
        let (client, socket) =
            (files.client(Some(name)), TcpStream::connect(listener.local_addr().unwrap()).await);
        let accepted = async { server.clients.accept(listener.accept().await?.0).await };
        let (opened, accepted) = tokio::join!(client.connect("kv.example", socket.unwrap()), accepted);
        for error in [opened.unwrap_err(), accepted.unwrap_err()] {
            assert!(error.to_string().contains(cause), "{error}");
        }
    }
}

#[tokio::test]
async fn a_client_keeps_its_certificate_if_the_new_one_cannot_work() {
    let files = Files::new();
    let (server, client) = (files.server(), files.client(Some("client")));
    files.sign("client", &Purpose::Client, -Duration::MINUTE);
    next_look().await;
    talk(&server, &client, "kv.example").await.1.unwrap();
}

#[tokio::test]
async fn files_are_taken_as_editors_save_them() {
    let savers: [fn(&str) -> Vec<u8>; 5] = [
        |text| format!("\u{feff}{}", text.replace('\n', "\r\n")).into(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| text.lines().flat_map(|line| ["\t  ", line, " \n"]).collect::<String>().into(),
        |text| [b"friendlyName: M\xfcller\n", text.as_bytes()].concat(),
        |text| text.trim_end().into(),
    ];
    for save in savers {
        let files = Files::new();
        for name in ["ca.crt", "server.crt", "server.key", "client.crt", "client.key"] {
            // The authority that counts is appended to another one.
            let mut bytes =
                if name == "ca.crt" { save(&Files::new().authority.pair().certificate) } else { vec![] };
            bytes.extend(save(&fs::read_to_string(files.path(name)).unwrap()));
            fs::write(files.path(name), bytes).unwrap();
        }
        talk(&files.server(), &files.client(Some("client")), "kv.example").await.1.unwrap();
    }
}

#[test]
fn files_of_openssl_are_taken_or_refused_with_their_cause() {
    let new = "openssl req -x509 -subj /CN=kv -nodes -keyout server.key -out server.crt -newkey";
    let (key, certificate) =
        ("-in server.key -out new && mv new server.key", "-out new && mv new server.crt");
    for (script, cause) in [
        (format!("{new} ed25519"), None),
        (format!("openssl ec {key}"), None),
        ("cat server.crt >>server.key && cp server.key server.crt".to_owned(), None),
        (format!("openssl pkey -aes256 -passout pass:word {key}"), Some("the key is encrypted")),
        (format!("openssl ec -aes256 -passout pass:word {key}"), Some("the key is encrypted")),
        (format!("{new} ec -pkeyopt ec_paramgen_curve:P-521"), Some("ECDSA P-521 is not supported")),
        (format!("{new} rsa:1024"), Some("RSA with 1024 bits is not supported")),
        (format!("{new} ed448"), Some("Ed448 is not supported")),
        (format!("openssl pkey -outform der {key}"), Some("DER format")),
        (format!("openssl x509 -in server.crt -outform der {certificate}"), Some("DER format")),
        (format!("openssl base64 -in server.crt {certificate}"), Some("base64")),
        (format!("openssl req -new -subj /CN=kv -key server.key {certificate}"), Some("CERTIFICATE REQUEST")),
        (
            format!("openssl pkcs12 -export -passout pass: -in server.crt -inkey server.key {certificate}"),
            Some("PKCS #12"),
        ),
        ("cat ca.crt server.crt >new && mv new server.crt".to_owned(), Some("has to come first")),
    ] {
        let files = Files::new();
        let ran = Command::new("sh").args(["-c", &script]).current_dir(files.path("")).output().unwrap();
        assert!(ran.status.success(), "{script}: {ran:?}");
        match cause {
            None => drop(files.server()),
            Some(cause) => assert!(refused(&files).contains(cause), "{script}: {}", refused(&files)),
        }
    }
}

#[tokio::test]
async fn plain_connections_are_recognised_and_left_unread() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    client.write_all(b"PRI * HTTP/2.0").await.unwrap();
    let accepted = Files::new().server().current().clients.accept(listener.accept().await.unwrap().0).await;
    let Ok(Stream::Plain(mut socket)) = accepted else { panic!("{accepted:?}") };
    assert_eq!(socket.read_u8().await.unwrap(), b'P');
}

/// Waits until a server looks at its files again.
async fn next_look() {
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
}

#[tokio::test]
async fn a_renewed_certificate_is_shown_unless_a_bug_is_planted() {
    for bug in [None, Some(Mutant::NotReadAgain)] {
        let _planted = Planted::new(bug);
        let files = Files::new();
        let server = files.server();
        next_look().await;
        files.sign("server", &Purpose::Server(vec!["new.example".to_owned()]), DAY);
        let (_, opened) = talk(&server, &files.client(None), "new.example").await;
        assert_eq!(opened.is_ok(), bug.is_none());
    }
}

#[tokio::test]
async fn a_member_keeps_its_files_if_the_new_ones_do_not_fit() {
    let (files, others) = (Files::new(), Files::new());
    files.sign("member", &Purpose::Member { node: 1, names: Vec::new() }, DAY);
    let [certificate, key, authorities] = ["member.crt", "member.key", "ca.crt"].map(|name| files.path(name));
    let member = Some(MemberFiles { certificate, key, authorities });
    let server = open(ServerFiles { member, ..files.server_files() }).unwrap();
    let before = server.current();
    next_look().await;
    fs::copy(others.path("ca.crt"), files.path("ca.crt")).unwrap();
    assert!(Arc::ptr_eq(&before, &server.current()));
    assert!(matches!(server.problem(), Some(Error::Member { .. })));
}

#[tokio::test]
async fn a_server_without_tls_is_recognised() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let plain = async {
        let (mut socket, _) = listener.accept().await.unwrap();
        socket.write_all(b"HTTP/1.1 400 Bad Request").await.unwrap();
    };
    let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let client = Files::new().client(None);
    let (opened, ()) = tokio::join!(client.connect("127.0.0.1", socket), plain);
    assert_eq!(opened.unwrap_err().to_string(), "the server does not use TLS");
}

fn refused(files: &Files) -> String {
    open(files.server_files()).unwrap_err().to_string()
}

#[test]
fn errors_name_the_file_and_never_its_contents() {
    let files = Files::new();
    let key = fs::read_to_string(files.path("server.key")).unwrap();
    fs::copy(files.path("client.key"), files.path("server.key")).unwrap();
    let pair = open(files.server_files()).unwrap_err();
    assert!(matches!(pair, Error::Pair { .. }), "{pair}");
    for damaged in ["", "secret", &key.replace("-----END", "secret"), &key[..60]] {
        fs::write(files.path("server.key"), damaged).unwrap();
        let error = refused(&files);
        assert!(error.contains("server.key") && !error.contains("secret"), "{error}");
    }
    fs::remove_file(files.path("server.key")).unwrap();
    assert!(refused(&files).contains("server.key cannot be read"));
    for name in ["server.crt", "server.key"] {
        fs::write(files.path(name), &key).unwrap();
    }
    assert!(refused(&files).contains("server.crt has no valid certificate"));
}

#[test]
fn a_folder_instead_of_a_file_is_an_error() {
    let settings = ClientSettings::new().authorities("/");
    assert!(matches!(Client::new(settings), Err(Error::Read { .. })));
}
