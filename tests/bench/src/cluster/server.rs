//! A server process.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use slow_disk::Calls;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::runtime::Handle;

use crate::error::BenchError;

/// Time limit for a graceful stop.
const STOP: Duration = Duration::from_secs(60);
/// Polling interval.
pub const POLL: Duration = Duration::from_millis(20);

/// How to start a server.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Name of the server in messages.
    pub name: String,
    /// Path of the program.
    pub program: PathBuf,
    /// Arguments of the program.
    pub arguments: Vec<String>,
    /// Address for clients (host:port).
    pub client: String,
    /// Address for peers (host:port).
    pub peer: String,
    /// Address for HTTP requests of metrics (host:port).
    pub http: String,
    /// Data folder of the server.
    pub data: PathBuf,
    /// File for the output of the server.
    pub log: PathBuf,
    /// Delay added to every sync, or to every read.
    pub delay: Option<(Calls, Duration)>,
}

/// A server process, running or exited.
#[derive(Debug)]
pub struct Server {
    /// How the server was started.
    pub plan: Plan,
    child: Child,
    pid: u32,
}

impl Server {
    /// Starts a server.
    ///
    /// # Errors
    /// Fails if the program is missing or does not start.
    pub fn start(plan: Plan) -> Result<Self, BenchError> {
        let output =
            File::options().create(true).append(true).open(&plan.log).map_err(BenchError::file(&plan.log))?;
        let errors = output.try_clone().map_err(BenchError::file(&plan.log))?;
        let (mut command, runtime) = (Command::new(&plan.program), Handle::current());
        command.args(&plan.arguments).stdin(Stdio::null()).stdout(output).stderr(errors).kill_on_drop(true);
        let mut spawn = || {
            let _entered = runtime.enter();
            command.spawn()
        };
        let child = match plan.delay {
            None => spawn(),
            Some((calls, delay)) => slow_disk::spawn_with(calls, delay, spawn).map_err(|error| {
                BenchError::Unable(format!("this kernel cannot delay system calls: {error}"))
            })?,
        };
        let child = child.map_err(BenchError::file(&plan.program))?;
        Ok(Server { plan, pid: child.id().unwrap_or_default(), child })
    }

    /// Returns the process id.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.pid
    }

    /// Returns the value of a metric that has only one, or `None` if the server does not answer or has no such metric.
    pub async fn metric(&self, name: &str) -> Option<u64> {
        let mut socket = TcpStream::connect(&self.plan.http).await.ok()?;
        // In an answer to HTTP 1.1, etcd may put the boundary of a chunk into a line.
        socket.write_all(b"GET /metrics HTTP/1.0\r\nHost: server\r\n\r\n").await.ok()?;
        let mut answer = String::new();
        socket.read_to_string(&mut answer).await.ok()?;
        let value = answer.lines().find_map(|line| line.strip_prefix(name)?.rsplit_once(' '))?.1;
        value.trim().parse::<f64>().ok().map(|value| value as u64)
    }

    /// Returns the snapshot bytes that a kv-node has received since its last start. They can be a second old.
    pub async fn received_bytes(&self) -> u64 {
        self.metric("kvcluster_snapshot_received_bytes_total").await.unwrap_or_default()
    }

    /// Checks that the server is still running.
    ///
    /// # Errors
    /// Returns the exit status and the end of the log if the server has exited.
    pub fn alive(&mut self) -> Result<(), BenchError> {
        match self.child.try_wait() {
            Ok(None) => Ok(()),
            ended => Err(BenchError::Ended {
                server: self.plan.name.clone(),
                status: ended
                    .ok()
                    .flatten()
                    .map_or_else(|| "unknown".to_owned(), |status| status.to_string()),
                log: self.plan.log.clone(),
                tail: tail(&self.plan.log),
            }),
        }
    }

    /// Kills the server (SIGKILL) and waits for it to exit.
    pub async fn kill(&mut self) {
        self.signal(Signal::KILL);
        let _ = self.child.wait().await;
    }

    /// Suspends the server (SIGSTOP). Like a machine that has failed, it neither answers nor closes its connections.
    pub fn freeze(&self) {
        self.signal(Signal::STOP);
    }

    /// Sends SIGTERM without waiting.
    pub fn ask_to_stop(&self) {
        self.signal(Signal::TERM);
    }

    /// Sends SIGTERM and waits for the server to exit. Kills it if it takes too long.
    pub async fn stop(&mut self) {
        self.ask_to_stop();
        if tokio::time::timeout(STOP, self.child.wait()).await.is_err() {
            self.kill().await;
        }
    }

    /// Starts the server again after it has exited.
    ///
    /// # Errors
    /// See [`Server::start`].
    pub fn restart(&mut self) -> Result<(), BenchError> {
        *self = Server::start(self.plan.clone())?;
        Ok(())
    }

    fn signal(&self, signal: Signal) {
        // The kernel does not reuse the process id before the child has been waited for.
        if self.child.id().is_some()
            && let Some(pid) = i32::try_from(self.pid).ok().and_then(Pid::from_raw)
        {
            let _ = kill_process(pid, signal);
        }
    }
}

fn tail(log: &Path) -> String {
    let text = std::fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<_> = text.lines().collect();
    lines[lines.len().saturating_sub(10)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(folder: &Path, program: &str, arguments: &[&str]) -> Plan {
        Plan {
            name: "server".to_owned(),
            program: PathBuf::from(program),
            arguments: arguments.iter().map(|&argument| argument.to_owned()).collect(),
            client: String::new(),
            http: String::new(),
            peer: String::new(),
            data: folder.join("data"),
            log: folder.join("log"),
            delay: None,
        }
    }

    #[tokio::test]
    async fn alive_reports_exit_status_and_log_of_an_exited_server() {
        let folder = tempfile::tempdir().unwrap();
        let mut server =
            Server::start(plan(folder.path(), "/bin/sh", &["-c", "echo no room >&2; exit 3"])).unwrap();
        let _ = server.child.wait().await;
        let text = server.alive().unwrap_err().to_string();
        assert!(text.contains("exit status: 3") && text.contains("no room"), "{text}");
    }

    #[tokio::test]
    async fn servers_can_be_killed_and_restarted() {
        let folder = tempfile::tempdir().unwrap();
        let mut server = Server::start(plan(folder.path(), "/bin/sleep", &["60"])).unwrap();
        server.alive().unwrap();
        let first = server.pid();
        server.kill().await;
        assert!(server.alive().is_err());
        server.restart().unwrap();
        server.alive().unwrap();
        assert_ne!(server.pid(), first);
        server.stop().await;
        assert!(server.alive().is_err());
    }
}
