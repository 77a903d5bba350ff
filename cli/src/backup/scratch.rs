//! A node for a trial restore. It listens on loopback, and ends with its data when it is dropped.

use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use crate::failure::Failure;

const PROGRAM: &str = "kv-node";
/// The least memory that a node runs in.
const MEMORY: &str = "256MiB";

pub struct Scratch {
    process: Child,
    pub client: String,
    pub admin: String,
    folder: TempDir,
}

/// Returns the node's program: the one beside this one, or else that on the path.
fn program() -> PathBuf {
    let beside = std::env::current_exe().ok().map(|own| own.with_file_name(PROGRAM));
    beside.filter(|beside| beside.exists()).unwrap_or_else(|| PROGRAM.into())
}

impl Scratch {
    pub fn start(within: &Path) -> Result<Self, Failure> {
        let folder = TempDir::with_prefix_in("kvctl-verify-", within);
        let folder =
            folder.map_err(|error| Failure::local(format!("--scratch {}", within.display()), error))?;
        let free = || {
            TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
                .and_then(|open| Ok((open.local_addr()?.to_string(), open)))
        };
        let ports = || Ok([free()?, free()?, free()?].map(|(address, _)| address));
        let [client, admin, http] =
            ports().map_err(|error: std::io::Error| Failure::local("finding free ports", error))?;
        let log = std::fs::File::create(folder.path().join("log"))
            .map_err(|error| Failure::local("creating a log", error))?;
        let process = Command::new(program())
            .args(["run", "--memory-bytes", MEMORY, "--log-level", "error", "--termination-log", "/dev/null"])
            .args(["--client-listen", &client, "--peer-listen", &admin, "--http-listen", &http])
            .arg("--data-dir")
            .arg(folder.path().join("data"))
            // The settings of a member must not reach it.
            .env_clear()
            .envs(
                ["PATH", "LD_LIBRARY_PATH"]
                    .into_iter()
                    .filter_map(|name| Some((name, std::env::var_os(name)?))),
            )
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .map_err(|error| {
                Failure::local(format!("a verification needs {PROGRAM} beside kvctl or on the path"), error)
            })?;
        Ok(Self { process, client, admin, folder })
    }

    /// Adds to a failure what the node has said, if it has ended.
    pub fn explain(&mut self, failure: Failure) -> Failure {
        let Ok(Some(status)) = self.process.try_wait() else { return failure };
        let log = std::fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
        Failure::Local(format!(
            "the scratch node has ended ({status}): {}",
            log.lines().last().unwrap_or_default()
        ))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}
