//! Passwords and TLS, with PostgreSQL's own psql.

use std::process::Stdio;
use std::time::Duration;

use sql_tests::{Connection, Gateway, Postgres, program};
use tempfile::TempDir;
use testing::{Cluster, Signal, wait_until};
use tls::certificates::{Authority, Purpose};
use tokio::process::Command;

struct Site {
    cluster: Cluster,
    /// It has no certificate, and so asks only for the passwords that are set.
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
            "host=127.0.0.1 port={port} dbname=postgres user=app password=pässword sslmode=verify-full sslrootcert={} {options}",
            authority.display()
        ));
        command
    }

    /// Returns all that psql prints.
    async fn psql(&self, options: &str, sql: &str) -> String {
        let output = self.command(options, sql).output().await.unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap().trim().to_owned()
    }

    /// Like [`Site::psql`], on a gateway without a certificate.
    async fn psql_on(&self, gateway: &Gateway, options: &str, sql: &str) -> String {
        self.psql(&format!("port={} sslmode=disable {options}", gateway.address.port()), sql).await
    }

    async fn admits_admin(&self, password: &str) -> bool {
        let printed = self.psql(&format!("user=admin password={password}"), "SHOW is_superuser").await;
        assert!(printed == "on" || printed.contains("password authentication failed"), "{printed}");
        printed == "on"
    }

    /// Writes a password file, and starts a gateway with it.
    async fn keeper(&self, file: &str, content: impl AsRef<[u8]>) -> Gateway {
        let file = self.folder.path().join(file);
        std::fs::write(&file, content).unwrap();
        Gateway::start(&self.cluster, &["--admin-password-file", file.to_str().unwrap()]).await
    }
}

#[tokio::test]
async fn a_login_takes_tls_and_the_password() {
    let site = Site::start().await;
    let who = "SELECT user, current_setting('ssl'), current_setting('is_superuser')";
    for options in [
        "",
        "require_auth=scram-sha-256",
        "sslnegotiation=direct",
        "max_protocol_version=3.2",
        "channel_binding=disable",
        "channel_binding=require",
        "channel_binding=require sslnegotiation=direct",
    ] {
        assert_eq!(site.psql(options, who).await, "app|on|off", "{options}");
    }
    for (options, refusal) in [
        ("sslmode=disable", "requires TLS"),
        ("password=Pässword", "password authentication failed"),
        ("password=Pässword channel_binding=require", "password authentication failed"),
        ("user=missing", "password authentication failed"),
        ("user=postgres", "password authentication failed"),
        ("user=passwordless", "password authentication failed"),
        ("user=team", "not permitted to log in"),
        ("options=-crole=postgres", "permission denied"),
    ] {
        let printed = site.psql(options, who).await;
        assert!(printed.contains(refusal), "{options}: {printed}");
    }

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
async fn large_responses_and_cancel_requests_pass_through_tls() {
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
async fn passwords_that_are_set_count_without_a_certificate() {
    let site = Site::start().await;
    let who = "SELECT user, current_setting('is_superuser')";
    for (options, printed) in [
        ("", "app|off"),
        ("user=passwordless password=''", "passwordless|off"),
        ("user=postgres password=''", "postgres|on"),
        ("password=''", "no password supplied"),
        ("password=wrong", "password authentication failed"),
        ("user=team", "not permitted to log in"),
        ("user=App", "role \"App\" does not exist"),
    ] {
        let got = site.psql_on(&site.local, options, who).await;
        assert!(got.contains(printed), "{options}: {got}");
    }

    site.local.connect().await.rows("CREATE USER root SUPERUSER PASSWORD 'lost'").await;
    let refusal = site.psql_on(&site.local, "user=postgres", who).await;
    assert!(refusal.contains("--trust-postgres"), "{refusal}");
    let rescuer = Gateway::start(&site.cluster, &["--trust-postgres"]).await;
    assert!(site.psql_on(&rescuer, "user=App", who).await.contains("does not exist"));
    rescuer.connect().await.rows("ALTER ROLE root PASSWORD 'new'").await;
    assert_eq!(site.psql_on(&site.local, "user=root password=new", who).await, "root|on");
}

#[tokio::test]
async fn a_dropped_role_does_not_become_a_superuser() {
    let (cluster, first) = Gateway::with_node(&[]).await;
    let mut admin = Connection::open_as("anybody", first.address).await.unwrap();
    admin.rows("CREATE TABLE secrets (id int); CREATE USER shop SUPERUSER").await;
    let mut shop = Connection::open_as("shop", first.address).await.unwrap();
    shop.rows("SET ROLE postgres").await;
    admin.rows("DROP ROLE shop").await;
    for sql in
        ["TABLE secrets", "RESET ROLE; TABLE secrets", "CREATE ROLE other", "SET ROLE shop; TABLE secrets"]
    {
        assert_eq!(shop.query(sql).await.state(), Some("42501"), "{sql}");
    }
    let second = Gateway::start(&cluster, &[]).await;
    for gateway in [first, second] {
        let refusal = Connection::open_as("shop", gateway.address).await.unwrap_err();
        assert_eq!(refusal.to_string(), "role \"shop\" does not exist");
        gateway.connect().await.rows("TABLE secrets").await;
    }
}

/// psql sends what PostgreSQL has derived from a password, so the gateway has to derive the same.
#[tokio::test]
async fn passwords_are_normalized_as_by_postgresql() {
    let (site, postgres) = tokio::join!(Site::start(), Postgres::start());
    let (mut gateway, mut postgres) = (site.local.connect().await, postgres.connect().await);
    postgres.rows("CREATE USER app").await;
    for password in [
        // These are newer than Unicode 3.2, or prohibited, although their normal forms are not.
        "pw🈚",
        "ª\u{1d2c}",
        "e\u{341}",
        // These are normalized, mapped to a space, and dropped.
        "Ⅸe\u{301}",
        "a\u{a0}\u{200b}b",
        "a\u{ad}b",
        "\u{ad}",
        // Right-to-left text is judged before it is normalized, and by the directions of Unicode 3.2.
        "\u{fb1d}",
        "\u{5d0}\u{2122}\u{5d0}",
        "\u{5d0}\u{2800}\u{ad}\u{5d0}",
        "\u{5d0}\u{17b4}\u{ad}\u{5d0}",
        "\u{5d0}\u{ad}1",
    ] {
        let set = format!("ALTER ROLE app PASSWORD '{password}'");
        postgres.rows(&set).await;
        let verifier =
            postgres.rows("SELECT rolpassword FROM pg_authid WHERE rolname = 'app'").await.concat();
        assert!(scram::Verifier::parse(&verifier).unwrap().is_of(password), "{password:?}");
        gateway.rows(&set).await;
        assert_eq!(site.psql(&format!("password='{password}'"), "SELECT 1").await, "1", "{password:?}");
    }
}

#[tokio::test]
async fn the_first_superuser_follows_its_file() {
    let site = Site::start().await;
    let utf16 = Vec::from_iter("\u{feff}zerö\r\n".encode_utf16().flat_map(u16::to_le_bytes));
    site.keeper("password", utf16).await;
    assert!(site.admits_admin("zerö").await);
    site.keeper("password", "\u{feff}first\r\n").await;
    assert!(site.admits_admin("first").await);
    let _keeper = site.keeper("password", "second").await;
    assert!(site.admits_admin("second").await);

    // A running gateway follows the file even back to an earlier password.
    std::fs::write(site.folder.path().join("password"), "first").unwrap();
    wait_until("the password has changed", async || site.admits_admin("first").await.then_some(())).await;
    assert!(!site.admits_admin("second").await);
}

#[tokio::test]
async fn a_restart_does_not_revive_a_password() {
    let site = Site::start().await;
    site.keeper("old", "first").await;
    assert_eq!(
        site.psql("user=admin password=first", "ALTER ROLE admin PASSWORD 'mine'").await,
        "ALTER ROLE"
    );
    site.keeper("old", "first\n").await;
    assert!(site.admits_admin("mine").await && !site.admits_admin("first").await);

    // During a rollout, gateways start with either file.
    site.keeper("new", "second").await;
    site.keeper("old", "first").await;
    assert!(site.admits_admin("second").await && !site.admits_admin("first").await);

    site.psql("user=admin password=second", "CREATE USER root SUPERUSER PASSWORD 'pässword'").await;
    assert_eq!(site.psql("user=root", "DROP ROLE admin").await, "DROP ROLE");
    site.keeper("new", "second").await;
    assert!(!site.admits_admin("second").await);
    site.keeper("new", "third").await;
    assert!(site.admits_admin("third").await);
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
