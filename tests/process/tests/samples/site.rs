//! A cluster for a sample. Its members have certificates, because the policies of the samples require them.

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;
use testing::{Cluster, Options, built, wait_until};

pub struct Site {
    pub cluster: Cluster,
    authority: TempDir,
}

impl Site {
    /// Prepares three nodes on the data folders in `folder`, without starting them.
    pub fn on_data(folder: TempDir) -> Self {
        let authority = TempDir::new().unwrap();
        Self { cluster: Cluster::on_data(folder, 3, options(&authority)), authority }
    }

    /// Starts a new cluster of one node.
    pub async fn new_cluster() -> Self {
        let authority = TempDir::new().unwrap();
        Self { cluster: Cluster::start(1, options(&authority)).await, authority }
    }

    /// Starts a node that belongs to no cluster.
    pub async fn empty_node() -> Self {
        let authority = TempDir::new().unwrap();
        Self { cluster: Cluster::empty(1, options(&authority)).await, authority }
    }

    pub fn authority(&self) -> &Path {
        self.authority.path()
    }

    pub async fn wait_ready(&self) {
        for node in &self.cluster.nodes {
            wait_until("the node is ready", async || node.status().await.filter(|status| status.ready)).await;
        }
        self.cluster.wait_upgraded().await;
    }

    /// Kills all nodes, and starts them again.
    pub async fn restart(&mut self) {
        self.cluster.nodes.iter_mut().for_each(testing::NodeProcess::kill);
        self.cluster.nodes.iter_mut().for_each(testing::NodeProcess::start);
        self.wait_ready().await;
    }

    /// Returns a command that runs kvctl or kv-sql as an administrator of the cluster.
    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new(built(program));
        command.arg(format!("--endpoints={}", self.cluster.node(1).client_address()));
        for (flag, file) in [("ca", "ca.crt"), ("cert", "admin-test/tls.crt"), ("key", "admin-test/tls.key")]
        {
            command.arg(format!("--tls-{flag}-file")).arg(self.authority().join(file));
        }
        command
    }

    /// Runs kvctl, which must succeed. Returns the objects that it prints.
    pub async fn kvctl(&self, arguments: &[&str]) -> Vec<Value> {
        let mut command = tokio::process::Command::from(self.command("kvctl"));
        command.env("KVCTL_ADMIN_ENDPOINT", self.cluster.node(1).peer_address().to_string());
        let output = command.args(["--timeout=30s", "-o", "json"]).args(arguments).output().await.unwrap();
        assert!(output.status.success(), "kvctl {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        str::from_utf8(&output.stdout)
            .unwrap()
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }
}

fn options(authority: &TempDir) -> Options {
    Options { authority: Some(authority.path().to_owned()), etcd: true, ..Options::default() }
}
