//! The command that runs under a lock, as `kvctl` sees it: through its guard.

use std::ffi::OsString;
use std::io::{self, ErrorKind, PipeReader, PipeWriter, Write};
use std::os::fd::AsRawFd;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use rustix::process::{Pid, Signal, getpgrp, getpid, set_child_subreaper};
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::Lock;
use super::guard::{self, Message};
use super::processes::{descendants, kill_all};
use crate::failure::Failure;

/// Reports a misspelt program now, and not after a long wait for the lock.
pub fn check(words: &[OsString]) -> Result<(), Failure> {
    let Some(program) = words.first() else {
        return Err(Failure::Usage("name a command after --".to_owned()));
    };
    let exists = match std::env::var_os("PATH") {
        _ if program.as_encoded_bytes().contains(&b'/') => Path::new(program).exists(),
        Some(path) => std::env::split_paths(&path).any(|folder| folder.join(program).is_file()),
        // The system has a default.
        None => true,
    };
    if !exists {
        let why = "there is no such program. For a line of shell, use `-- sh -c 'LINE'`";
        return Err(Failure::NotRun(format!("{program:?}"), io::Error::new(ErrorKind::NotFound, why)));
    }
    Ok(())
}

pub struct Running {
    guard: Child,
    /// The guard stops the command once this is closed.
    messages: Option<PipeWriter>,
    /// The guard opens this end by its path, because its standard streams belong to the command.
    _reader: PipeReader,
    /// The descendants that this process had before, as after `exec` in a shell.
    inherited: Vec<Pid>,
    /// The time between SIGTERM and SIGKILL.
    grace: Duration,
}

impl Running {
    /// Starts the guard, which starts the command once it is told that the lock is held.
    pub fn start(args: &Lock, variables: [(&str, String); 2]) -> io::Result<Self> {
        let (reader, messages) = io::pipe()?;
        // A guard that is paused lets the pipe fill up, which must not block this process.
        rustix::io::ioctl_fionbio(&messages, true)?;
        let inherited = descendants().iter().map(|process| process.id).collect();
        // If the guard is killed, its processes then pass to this one.
        set_child_subreaper(Some(getpid()))?;
        // The loss of the lock is reported a tenth of the TTL before it can expire.
        let grace = args.ttl / 10;
        let guard = Command::new("/proc/self/exe")
            .arg0(guard::NAME)
            .arg(format!("/proc/{}/fd/{}", std::process::id(), reader.as_raw_fd()))
            .arg(grace.as_millis().to_string())
            .args(args.ignore_children.then_some("--ignore-children"))
            .arg("--")
            .args(&args.command)
            .envs(variables)
            // Whatever kills or pauses the group of `kvctl` must not reach the guard.
            .process_group(0)
            .spawn()?;
        Ok(Self { guard, messages: Some(messages), _reader: reader, inherited, grace })
    }

    /// Lets the command run for as long as the lock is sure to be held.
    pub fn extend(&mut self, lock: &kvcluster::Lock) {
        // The clock is read first, so that a pause of this process can only shorten the time.
        self.tell(&Message::HeldUntil(guard::now() + lock.remaining()));
    }

    pub fn forward(&mut self, signal: Signal) {
        self.tell(&Message::Signal(signal.as_raw()));
    }

    fn tell(&mut self, message: &Message) {
        let (Some(pipe), Ok(line)) = (&mut self.messages, serde_json::to_string(message)) else { return };
        // Without messages, the guard stops the command.
        pipe.write_all((line + "\n").as_bytes()).ok();
    }

    /// Waits until the command and its children have ended, and returns its exit code.
    pub async fn ended(&mut self) -> Result<ExitCode, Failure> {
        let status =
            self.guard.wait().await.map_err(|error| Failure::local("waiting for the command", error))?;
        let Some(signal) = status.signal() else { return Ok(exit_code(status.code().unwrap_or(1))) };
        let orphans = || {
            let mut orphans = descendants();
            orphans.retain(|process| !process.is_zombie && !self.inherited.contains(&process.id));
            Some(orphans).filter(|orphans| !orphans.is_empty())
        };
        kill_all(getpgrp(), orphans).await;
        Ok(killed_by(signal))
    }

    /// Asks the command and its children to end, and kills those that do not.
    pub async fn stop(mut self) -> Result<(), Failure> {
        self.messages = None;
        if timeout(self.grace, self.guard.wait()).await.is_err() {
            // The guard may be paused. Once it is gone, its processes pass to this one, which kills them.
            self.guard.start_kill().map_err(|error| Failure::local("stopping the command", error))?;
        }
        self.ended().await.map(drop)
    }
}

/// Returns the exit code that shells report for a process that a signal has ended.
pub fn killed_by(signal: i32) -> ExitCode {
    exit_code(128 + signal)
}

pub fn exit_code(code: i32) -> ExitCode {
    ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX))
}
