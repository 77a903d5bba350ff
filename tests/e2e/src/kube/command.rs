//! Runs kubectl, helm and etcdctl as subprocesses.

use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::time::timeout;

/// Time limit for a command, longer than any `--timeout` that the tests pass.
const TIMEOUT: Duration = Duration::from_secs(900);

/// The error of a command.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The command did not start, or its input or output broke off.
    #[error("{command}: {source}")]
    NotRun {
        /// The command line.
        command: String,
        /// The underlying error.
        source: std::io::Error,
    },
    /// The command failed.
    #[error("{command}: {message}")]
    Failed {
        /// The command line.
        command: String,
        /// The output of the command.
        message: String,
    },
    /// The command did not finish in time.
    #[error("{command}: not finished after {} s", TIMEOUT.as_secs())]
    Late {
        /// The command line.
        command: String,
    },
}

/// Runs kubectl. Returns its output.
///
/// # Errors
/// See [`CommandError`].
pub async fn kubectl(arguments: &[&str]) -> Result<String, CommandError> {
    run("kubectl", arguments, "").await
}

/// Runs kubectl with `input` on its standard input, such as manifests for `apply -f -`. Returns its output.
///
/// # Errors
/// See [`CommandError`].
pub async fn kubectl_stdin(arguments: &[&str], input: &str) -> Result<String, CommandError> {
    run("kubectl", arguments, input).await
}

/// Runs etcdctl on this machine. Returns its output.
///
/// # Errors
/// See [`CommandError`].
pub async fn etcdctl(endpoint: &str, arguments: &[&str]) -> Result<String, CommandError> {
    run("etcdctl", &[&["--endpoints", endpoint], arguments].concat(), "").await
}

pub(crate) async fn run(program: &str, arguments: &[&str], input: &str) -> Result<String, CommandError> {
    let command = || format!("{program} {}", arguments.join(" "));
    let not_run = |source| CommandError::NotRun { command: command(), source };
    let mut child = Command::new(program)
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(not_run)?;
    if let Some(mut stdin) = child.stdin.take() {
        // A command that does not read its input may exit before all of it is written.
        stdin.write_all(input.as_bytes()).await.or_else(ended_early).map_err(not_run)?;
    }
    let output = timeout(TIMEOUT, child.wait_with_output())
        .await
        .map_err(|_| CommandError::Late { command: command() })?
        .map_err(not_run)?;
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(printed);
    }
    let message = format!("{printed}{}", String::from_utf8_lossy(&output.stderr));
    Err(CommandError::Failed { command: command(), message })
}

fn ended_early(error: std::io::Error) -> std::io::Result<()> {
    if error.kind() == std::io::ErrorKind::BrokenPipe { Ok(()) } else { Err(error) }
}

/// The tag that upgrade tests move to. It holds the same programs, since there is no other version yet.
pub const NEXT_TAG: &str = "e2e-next";

/// Returns the image of a program of this workspace, as loaded by dev/e2e.
#[must_use]
pub fn image(name: &str) -> String {
    format!("{}:{}", repository(name), env!("CARGO_PKG_VERSION"))
}

/// Returns the name of an image without its tag.
#[must_use]
pub fn repository(name: &str) -> String {
    let registry = std::env::var("KVCLUSTER_REGISTRY").unwrap_or_else(|_| "localhost".to_owned());
    format!("{registry}/{name}")
}
