//! Runs `kvctl` as a user would, against real nodes.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod access;
mod administration;
mod backup;
mod buckets;
mod data;
mod destinations;
mod etcd;
mod leases;
mod locks;
mod placement;
mod ranges;
mod recover;
mod regions;
mod restore;
mod sql_keys;
mod staging;
mod tls;
mod transfer;
mod txn;
mod watch;

use std::io::{Read, Write};
use std::process::{Child, Command, Stdio};

use testing::{NodeProcess, wait_until};

/// The output and the exit code of a command.
#[derive(PartialEq, Eq, Debug)]
struct Printed {
    out: Vec<u8>,
    errors: String,
    code: i32,
}

impl Printed {
    fn text(&self) -> &str {
        std::str::from_utf8(&self.out).unwrap()
    }

    /// Asserts that the command succeeded, and returns its standard output.
    #[track_caller]
    fn success(&self) -> &str {
        assert_eq!(self.code, 0, "{self:?}");
        self.text()
    }

    /// Asserts that the command failed with this exit code, and named this cause.
    #[track_caller]
    fn fails(&self, code: i32, cause: &str) {
        assert!(self.code == code && self.errors.contains(cause), "{self:?}");
    }

    /// Returns the last JSON object of a command that succeeded.
    #[track_caller]
    fn summary(&self) -> serde_json::Value {
        serde_json::from_str(self.success().lines().last().unwrap()).unwrap()
    }

    /// Returns a field of the first JSON object that was printed.
    fn json(&self, member: &str) -> serde_json::Value {
        let object: serde_json::Value = serde_json::from_str(self.text().lines().next().unwrap()).unwrap();
        object[member].clone()
    }
}

/// Returns `kvctl` with the addresses of these nodes.
fn command(nodes: &[NodeProcess], arguments: &[&str]) -> Command {
    let joined = |addresses: Vec<String>| addresses.join(",");
    let clients = joined(nodes.iter().map(|node| node.client_address().to_string()).collect());
    let peers = joined(nodes.iter().map(|node| node.peer_address().to_string()).collect());
    let mut command = Command::new(env!("CARGO_BIN_EXE_kvctl"));
    command
        .args(arguments)
        .env("KVCTL_ENDPOINTS", clients)
        .env("KVCTL_ADMIN_ENDPOINT", peers)
        .env("KVCTL_TIMEOUT", "20s")
        .env("KVCTL_UNENCRYPTED", "true")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

fn begin(nodes: &[NodeProcess], arguments: &[&str]) -> Child {
    command(nodes, arguments).spawn().unwrap()
}

/// Returns the status once all is well. The members of a new cluster learn each other's addresses one by one.
async fn healthy(nodes: &[NodeProcess], flags: &[&str]) -> Printed {
    let status = async || Some(kvctl(nodes, &[flags, &["status"]].concat())).filter(|of| of.code == 0);
    wait_until("all is well", status).await
}

/// Waits for the next line of a running command, and reads nothing beyond it.
fn next_line(output: &mut Option<impl Read>) -> String {
    let (mut line, mut byte) = (Vec::new(), [0]);
    while byte != *b"\n" {
        output.as_mut().unwrap().read_exact(&mut byte).expect("the command should print a line");
        line.extend(byte);
    }
    String::from_utf8(line).unwrap().trim_end().to_owned()
}

fn end(child: Child) -> Printed {
    let output = child.wait_with_output().unwrap();
    let errors = String::from_utf8(output.stderr).unwrap();
    Printed { out: output.stdout, errors, code: output.status.code().unwrap() }
}

/// Runs `kvctl` with the addresses of these nodes and with this standard input.
fn kvctl_with(nodes: &[NodeProcess], arguments: &[&str], input: &[u8]) -> Printed {
    let mut child = begin(nodes, arguments);
    // A command that does not read its input may have ended already.
    child.stdin.take().unwrap().write_all(input).ok();
    end(child)
}

fn kvctl(nodes: &[NodeProcess], arguments: &[&str]) -> Printed {
    kvctl_with(nodes, arguments, b"")
}
