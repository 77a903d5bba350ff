//! A kv-sql that runs as a process.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};

use testing::{Cluster, Options, Signal, built};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use crate::Connection;

/// Returns the value of `KV_SQL_BINARY`, or the program that cargo has built.
#[must_use]
pub fn kv_sql() -> PathBuf {
    std::env::var_os("KV_SQL_BINARY").map_or_else(|| built("kv-sql"), PathBuf::from)
}

/// A gateway on loopback. It is killed when this is dropped.
#[derive(Debug)]
pub struct Gateway {
    /// Where it listens.
    pub address: SocketAddr,
    child: Child,
}

impl Gateway {
    /// Starts a cluster of one node, and a gateway for it.
    pub async fn with_node(flags: &[&str]) -> (Cluster, Self) {
        let cluster = Cluster::start(1, Options::default()).await;
        let gateway = Self::start(&cluster, flags).await;
        (cluster, gateway)
    }

    /// Returns the command that runs a gateway on a free port. Flags take precedence over that.
    #[must_use]
    pub fn command(cluster: &Cluster) -> Command {
        let endpoints = Vec::from_iter(cluster.nodes.iter().map(|node| node.client_address().to_string()));
        let mut command = Command::new(kv_sql());
        command
            .env("KV_SQL_LISTEN", "127.0.0.1:0")
            .env("KV_SQL_ENDPOINTS", endpoints.join(","))
            .kill_on_drop(true);
        command
    }

    /// Starts a gateway, and waits until it listens.
    pub async fn start(cluster: &Cluster, flags: &[&str]) -> Self {
        Self::spawn(Self::command(cluster).args(flags)).await
    }

    /// Runs a [command](Self::command), and waits until the gateway listens.
    pub async fn spawn(command: &mut Command) -> Self {
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.as_mut().unwrap()).lines();
        let address = loop {
            let line = lines.next_line().await.unwrap().expect("kv-sql ended before it listened");
            if let Some(address) = line.strip_prefix("listening on ") {
                break address.parse().unwrap();
            }
        };
        Self { address, child }
    }

    /// Opens a connection.
    pub async fn connect(&self) -> Connection {
        Connection::open(self.address).await.unwrap()
    }

    /// Returns the process id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id().expect("the gateway is running")
    }

    /// Sends a signal to the process.
    pub fn signal(&self, signal: Signal) {
        testing::signal(self.id(), signal);
    }

    /// Waits until the process ends.
    pub async fn wait(&mut self) -> ExitStatus {
        self.child.wait().await.unwrap()
    }
}
