//! Reads and changes the SQL tables of a sample through kv-sql.

use std::net::SocketAddr;
use std::process::Stdio;

use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Config, Error, NoTls, SimpleQueryMessage};

use super::site::Site;
use super::{list, text};

/// Counts the rows that [`Gateway::write_more`] adds, through a unique index and through the view.
const NEW_ROWS: &str = "SELECT (SELECT count(*) FROM customers WHERE email = 'new@example.com'),
    (SELECT count(*) FROM open_orders WHERE name = 'New')";

pub struct Gateway {
    address: SocketAddr,
    superuser: Client,
    process: Child,
}

impl Gateway {
    pub async fn start(site: &Site) -> Self {
        let mut command = Command::from(site.command("kv-sql"));
        command.args(["--listen=127.0.0.1:0", "--log-level=warn"]);
        let mut process = command.stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let mut lines = BufReader::new(process.stdout.as_mut().unwrap()).lines();
        let address = loop {
            let line = lines.next_line().await.unwrap().expect("kv-sql ended before it listened");
            if let Some(address) = line.strip_prefix("listening on ") {
                break address.parse().unwrap();
            }
        };
        Self { address, superuser: connect(address, "postgres", "").await.unwrap(), process }
    }

    /// A gateway that was killed would leave a lease, which ends while the keys are being compared.
    pub async fn stop(mut self) {
        testing::signal(self.process.id().unwrap(), testing::Signal::TERM);
        self.process.wait().await.unwrap();
    }

    /// Compares the result of each query with the expected rows, and checks the indexes and the role.
    pub async fn check(&self, expected: &Value) {
        for (query, expected) in expected.as_object().unwrap() {
            let expected: Vec<_> = list(expected).iter().map(text).collect();
            assert_eq!(rows(&self.superuser, query).await.unwrap(), expected, "{query}");
        }
        rows(&self.superuser, "CALL kv_check()").await.unwrap();

        let refused = connect(self.address, "clerk", "wrong").await.unwrap_err();
        assert_eq!(refused.code(), Some(&SqlState::INVALID_PASSWORD));
        let clerk = connect(self.address, "clerk", "correct horse").await.unwrap();
        assert!(!rows(&clerk, "SELECT * FROM open_orders").await.unwrap().is_empty());
        let refused = rows(&clerk, "SELECT * FROM orders").await.unwrap_err();
        assert_eq!(refused.code(), Some(&SqlState::INSUFFICIENT_PRIVILEGE));
    }

    /// Adds rows whose keys come from the stored sequences, and tries to violate each stored constraint.
    pub async fn write_more(&self) {
        let script = "INSERT INTO customers (name, email) VALUES ('New', 'new@example.com');
            INSERT INTO orders (customer, amount) SELECT id, 7 FROM customers WHERE name = 'New';
            INSERT INTO lab.types DEFAULT VALUES";
        rows(&self.superuser, script).await.unwrap();
        rows(&self.superuser, "CREATE INDEX by_state ON orders (state)").await.unwrap();
        for (statement, code) in [
            ("INSERT INTO customers (name, email) VALUES ('', '1@example.com')", SqlState::UNIQUE_VIOLATION),
            ("INSERT INTO orders (customer, amount) VALUES (-1, 1)", SqlState::FOREIGN_KEY_VIOLATION),
            ("INSERT INTO orders (customer, amount) VALUES (1, 0)", SqlState::CHECK_VIOLATION),
        ] {
            assert_eq!(
                rows(&self.superuser, statement).await.unwrap_err().code(),
                Some(&code),
                "{statement}"
            );
        }
    }

    /// Checks that the rows of [`Gateway::write_more`] exist, and that the indexes and the materialized view have them.
    pub async fn check_new_rows(&self) {
        assert_eq!(rows(&self.superuser, NEW_ROWS).await.unwrap(), ["1|1"]);
        rows(&self.superuser, "CALL kv_check()").await.unwrap();
    }
}

async fn connect(address: SocketAddr, user: &str, password: &str) -> Result<Client, Error> {
    let mut config = Config::new();
    config.hostaddr(address.ip()).port(address.port()).user(user).password(password).dbname("postgres");
    let (client, connection) = config.connect(NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

/// Returns the rows of a query as `psql -At` prints them.
async fn rows(client: &Client, query: &str) -> Result<Vec<String>, Error> {
    let lines = client.simple_query(query).await?.into_iter().filter_map(|message| {
        let SimpleQueryMessage::Row(row) = message else { return None };
        Some(Vec::from_iter((0..row.len()).map(|column| row.get(column).unwrap_or_default())).join("|"))
    });
    Ok(lines.collect())
}
