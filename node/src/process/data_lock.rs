//! Ensures that only one process at a time uses a data folder.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, Write};
use std::path::Path;
use std::time::Duration;

use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use rustix::system::uname;
use store::replica::ExitCode;
use tokio::time::{sleep, timeout};

use super::Termination;
use super::privacy::make_private;

/// Interval between attempts. Blocking until the lock is free would take a thread that cannot be stopped.
const AGAIN: Duration = Duration::from_millis(100);
/// The maximum length of the holder's name.
const MAX_NAME: u64 = 512;

/// Creates a data folder if necessary, and locks it until the returned file is dropped or the process exits. Waits at
/// most `time_limit` for another process: if a pod is deleted by force, its successor starts while it is still
/// stopping.
///
/// # Errors
/// The folder cannot be used, or another process still has the lock.
pub(crate) async fn lock(data_dir: &Path, time_limit: Duration) -> Result<File, Termination> {
    let refused = |what: String| {
        Termination::new(ExitCode::Configuration, format!("data_dir is {}: {what}", data_dir.display()), None)
    };
    let unusable =
        |error: io::Error| refused(format!("{error}; choose a folder that this user can write to"));
    fs::create_dir_all(data_dir).map_err(unusable)?;
    if let Err(error) = make_private(data_dir) {
        tracing::warn!(data = %data_dir.display(), %error, "other users may look into the data folder");
    }
    // Not truncated: it contains the name of the process that has the lock.
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false);
    let mut file = options.open(data_dir.join("lock")).map_err(unusable)?;
    if !try_lock(&file).map_err(unusable)? {
        let holder = holder(&mut file);
        tracing::warn!(
            data = %data_dir.display(), holder, lock_timeout = ?time_limit,
            "another process uses the data folder: waiting until it exits"
        );
        let locked = async {
            loop {
                sleep(AGAIN).await;
                if try_lock(&file)? {
                    return Ok(());
                }
            }
        };
        match timeout(time_limit, locked).await {
            Ok(locked) => locked.map_err(unusable)?,
            Err(_) => {
                let what = format!("another process uses it ({holder}); stop it, or choose another folder");
                return Err(refused(what));
            }
        }
    }
    if let Err(error) = name_holder(&mut file) {
        tracing::debug!(%error, "the lock file does not name this process");
    }
    Ok(file)
}

fn try_lock(file: &File) -> io::Result<bool> {
    match flock(file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(true),
        Err(Errno::WOULDBLOCK) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

fn name_holder(file: &mut File) -> io::Result<()> {
    let name = format!("process {} on {}", std::process::id(), uname().nodename().to_string_lossy());
    file.set_len(0)?;
    file.rewind()?;
    file.write_all(name.as_bytes())
}

/// Returns the name of the process that has the lock, if it is known.
fn holder(file: &mut File) -> String {
    let mut name = String::new();
    match file.take(MAX_NAME).read_to_string(&mut name) {
        Ok(1..) => name,
        Ok(0) | Err(_) => "name unknown".to_owned(),
    }
}
