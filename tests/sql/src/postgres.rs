//! A PostgreSQL server that belongs to one test.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::LazyLock;

use rustix::process::{Pid, Signal, geteuid, kill_process};
use tempfile::TempDir;
use testing::{free_address, wait_until};

use crate::Connection;

/// PostgreSQL refuses to run as root.
const NOBODY: u32 = 65_534;

const INITDB: &[&str] =
    &["initdb", "--username=postgres", "--locale=C", "--encoding=UTF8", "--no-sync", "--auth=trust"];

/// The folder with the programs of PostgreSQL 18.
static PROGRAMS: LazyLock<PathBuf> = LazyLock::new(|| testing::tool_folder("postgres", "POSTGRES_BIN"));

/// A server on loopback, with the collation `C`. It stops when this is dropped.
#[derive(Debug)]
pub struct Postgres {
    /// Where it listens.
    pub address: SocketAddr,
    child: Child,
    _folder: TempDir,
}

impl Postgres {
    /// Starts a server that does not sync.
    pub async fn start() -> Self {
        // Statistics would change plans at unpredictable times.
        Self::serve(INITDB, &["--fsync=off", "--autovacuum=off", "--jit=off"]).await
    }

    /// Starts a server and two standbys, of which one must confirm each commit.
    pub async fn replicated() -> (Self, [Self; 2]) {
        let memory = "--shared-buffers=1GB";
        let primary = Self::serve(INITDB, &["--synchronous-standby-names=ANY 1 (*)", memory]).await;
        let source = format!("--dbname=postgresql://postgres@{}", primary.address);
        let copy = ["pg_basebackup", &source, "--write-recovery-conf", "--checkpoint=fast"];
        (primary, [Self::serve(&copy, &[memory]).await, Self::serve(&copy, &[memory]).await])
    }

    /// Creates the data folder with a command, and waits until the server accepts connections.
    async fn serve(create: &[&str], settings: &[&str]) -> Self {
        let folder = TempDir::new().unwrap();
        if geteuid().is_root() {
            std::os::unix::fs::chown(folder.path(), Some(NOBODY), Some(NOBODY)).unwrap();
        }
        let log = folder.path().join("log");
        let created = command(create[0], folder.path()).args(&create[1..]).status().unwrap();
        assert!(created.success(), "{}", fs::read_to_string(&log).unwrap());

        let address = free_address();
        let mut server = command("postgres", folder.path());
        server.args(["-k", "", "-h", &address.ip().to_string(), "-p", &address.port().to_string()]);
        server.arg("--log-min-messages=fatal").args(settings);
        let mut postgres = Self { address, child: server.spawn().unwrap(), _folder: folder };
        wait_until("PostgreSQL accepts connections", async || {
            assert!(postgres.child.try_wait().unwrap().is_none(), "{}", fs::read_to_string(&log).unwrap());
            Connection::open(address).await.ok()
        })
        .await;
        postgres
    }

    /// Opens a connection.
    pub async fn connect(&self) -> Connection {
        Connection::open(self.address).await.unwrap()
    }
}

/// Returns the path of one of PostgreSQL's programs.
#[must_use]
pub fn program(name: &str) -> PathBuf {
    PROGRAMS.join(name)
}

fn command(name: &str, folder: &Path) -> Command {
    let log = File::options().create(true).append(true).open(folder.join("log")).unwrap();
    let mut command = Command::new(program(name));
    command.env_clear().current_dir(folder).args(["-D", "data"]);
    command.stdout(log.try_clone().unwrap()).stderr(log);
    if geteuid().is_root() {
        command.uid(NOBODY).gid(NOBODY);
    }
    command
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // Unlike KILL, this also ends the processes of its connections.
        if kill_process(Pid::from_child(&self.child), Signal::QUIT).is_ok() {
            drop(self.child.wait());
        }
    }
}
