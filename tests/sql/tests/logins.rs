//! Passwords and TLS, with PostgreSQL's own psql.

use std::process::Stdio;
use std::time::Duration;

use certificates::{Authority, Purpose};
use sql_tests::{Connection, Gateway, program};
use tempfile::TempDir;
use testing::{Cluster, Signal, wait_until};
use tokio::process::Command;

struct Site {
    cluster: Cluster,
    /// It has no certificate, and so asks for no password.
    local: Gateway,
    secure: Gateway,
    folder: TempDir,
}

impl Site {
    async fn start() -> Self {
        let (folder, day) = (TempDir::new().unwrap(), Duration::from_secs(86_400).try_into().unwrap());
        let authority = Authority::new("authority", day).unwrap();
        let pair = authority.sign("gateway", &Purpose::Server(vec!["127.0.0.1".into()]), day).unwrap();
        let [_, certificate, key] =
            [("ca", &authority.pair().certificate), ("crt", &pair.certificate), ("key", &pair.key)].map(
                |(name, text)| {
                    std::fs::write(folder.path().join(name), text).unwrap();
                    folder.path().join(name).display().to_string()
                },
            );
        let (cluster, local) = Gateway::with_node(&[]).await;
        let secure =
            Gateway::start(&cluster, &["--server-cert-file", &certificate, "--server-key-file", &key]).await;
        let roles = "CREATE USER app PASSWORD 'pässword'; CREATE USER passwordless; CREATE ROLE team PASSWORD 'pässword'";
        local.connect().await.rows(roles).await;
        Self { cluster, local, secure, folder }
    }

    /// Later options take precedence.
    fn command(&self, options: &str, sql: &str) -> Command {
        let (port, authority) = (self.secure.address.port(), self.folder.path().join("ca"));
        let mut command = Command::new(program("psql"));
        command.env_clear().env("HOME", self.folder.path()).args(["-XAtw", "-c", sql]).kill_on_drop(true);
        command.arg(format!(
            "host=127.0.0.1 port={port} user=app password=pässword sslmode=verify-full sslrootcert={} {options}",
            authority.display()
        ));
        command
    }

    /// Returns all that psql prints.
    async fn psql(&self, options: &str, sql: &str) -> String {
        let output = self.command(options, sql).output().await.unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap().trim().to_owned()
    }
}

#[tokio::test]
async fn a_login_takes_tls_and_the_password() {
    let site = Site::start().await;
    let who = "SELECT user, current_setting('ssl'), current_setting('is_superuser')";
    for options in ["", "require_auth=scram-sha-256", "sslnegotiation=direct", "max_protocol_version=3.2"] {
        assert_eq!(site.psql(options, who).await, "app|on|off", "{options}");
    }
    for (options, refusal) in [
        ("sslmode=disable", "requires TLS"),
        ("password=Pässword", "password authentication failed"),
        ("user=missing", "password authentication failed"),
        ("user=postgres", "password authentication failed"),
        ("user=passwordless", "password authentication failed"),
        ("user=team", "not permitted to log in"),
        ("options=-crole=postgres", "permission denied"),
    ] {
        let printed = site.psql(options, who).await;
        assert!(printed.contains(refusal), "{options}: {printed}");
    }
    assert!(Connection::open_as("team", site.local.address).await.is_err());

    assert_eq!(site.psql("", "ALTER ROLE app PASSWORD 'new'").await, "ALTER ROLE");
    assert!(site.psql("", who).await.contains("password authentication failed"));
    assert_eq!(site.psql("password=new", "SELECT 1").await, "1");
    // This is the verifier of "pencil" in RFC 7677, as psql's \password would send it.
    let verifier = "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:\
        wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=";
    site.psql("password=new", &format!("ALTER ROLE app PASSWORD '{verifier}'")).await;
    assert_eq!(site.psql("password=pencil", "SELECT 1").await, "1");
}

#[tokio::test]
async fn large_answers_and_cancel_requests_pass_through_tls() {
    let site = Site::start().await;
    let printed = site.psql("", "SELECT repeat('x', 999999) FROM generate_series(1, 10)").await;
    assert_eq!(printed.len(), 9_999_999);

    let sleeper = site.command("", "SELECT pg_sleep(200)").stderr(Stdio::piped()).spawn().unwrap();
    let sleepers = "SELECT count(*) FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(200)'";
    wait_until("the statement runs", async || (site.psql("", sleepers).await == "1").then_some(())).await;
    testing::signal(sleeper.id().unwrap(), Signal::INT);
    let printed = String::from_utf8(sleeper.wait_with_output().await.unwrap().stderr).unwrap();
    assert!(printed.contains("canceling statement due to user request"), "{printed}");
}

#[tokio::test]
async fn the_first_superuser_follows_its_file() {
    let site = Site::start().await;
    let file = site.folder.path().join("password");
    std::fs::write(&file, "\u{feff}first\r\n").unwrap();
    let _keeper = Gateway::start(&site.cluster, &["--admin-password-file", file.to_str().unwrap()]).await;
    let login = async |password| {
        site.psql(&format!("user=admin dbname=postgres password={password}"), "SHOW is_superuser").await
    };
    assert_eq!(login("first").await, "on");
    std::fs::write(&file, "second").unwrap();
    wait_until("the password has changed", async || (login("second").await == "on").then_some(())).await;
    assert!(login("first").await.contains("password authentication failed"));
}

#[tokio::test]
async fn an_ordinary_role_does_not_become_the_first_superuser() {
    let (cluster, gateway) = Gateway::with_node(&[]).await;
    let (mut connection, file) = (gateway.connect().await, tempfile::NamedTempFile::new().unwrap());
    connection.rows("CREATE ROLE admin").await;
    std::fs::write(&file, "secret").unwrap();
    let _keeper = Gateway::start(&cluster, &["--admin-password-file", file.path().to_str().unwrap()]).await;
    assert_eq!(
        connection.rows("SELECT rolsuper, rolcanlogin FROM pg_roles WHERE rolname = 'admin'").await,
        ["f|f"]
    );
}
