//! The process that runs under a lock.

use std::ffi::OsString;
use std::io::{self, ErrorKind, IsTerminal};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::failure::Failure;

/// Returns the command for these words. A misspelt program is reported now, and not after a long wait for the lock.
pub fn find(words: &[OsString]) -> Result<Command, Failure> {
    let Some((program, arguments)) = words.split_first() else {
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
    let mut command = Command::new(program);
    command.args(arguments);
    Ok(command)
}

pub struct Running {
    child: Child,
    /// Its own process group, through which signals also reach its children. A command that reads a terminal has none,
    /// because only the group of `kvctl` may do that.
    group: Option<Pid>,
}

impl Running {
    pub fn start(mut command: Command, variables: [(&str, String); 2]) -> Result<Self, Failure> {
        let has_group = !io::stdin().is_terminal();
        if has_group {
            command.process_group(0);
        }
        let child = command.envs(variables).spawn();
        let child =
            child.map_err(|error| Failure::NotRun(format!("{:?}", command.as_std().get_program()), error))?;
        Ok(Self { group: pid(&child).filter(|_| has_group), child })
    }

    /// Waits for the end of the command, and returns its exit code.
    pub async fn ended(&mut self) -> Result<ExitCode, Failure> {
        let status =
            self.child.wait().await.map_err(|error| Failure::local("waiting for the command", error))?;
        Ok(match status.signal() {
            Some(signal) => killed_by(signal),
            None => exit_code(status.code().unwrap_or(1)),
        })
    }

    pub fn forward(&self, signal: Signal) {
        // A terminal sends Ctrl-C to both processes, and many programs take a second one as an order to abort.
        if self.group.is_some() || signal != Signal::INT {
            self.send(signal);
        }
    }

    /// Asks the command to end, and kills it after `grace`.
    pub async fn stop(mut self, grace: Duration) -> Result<(), Failure> {
        self.send(Signal::TERM);
        timeout(grace, self.ended()).await.ok();
        // Its children may have outlived it.
        self.send(Signal::KILL);
        self.ended().await.map(drop)
    }

    /// Sends a signal, unless the processes have ended.
    fn send(&self, signal: Signal) {
        match (self.group, pid(&self.child)) {
            (Some(group), _) => kill_process_group(group, signal).ok(),
            (None, process) => process.and_then(|process| kill_process(process, signal).ok()),
        };
    }
}

/// Returns the exit code that shells report for a process that a signal has ended.
pub fn killed_by(signal: i32) -> ExitCode {
    exit_code(128 + signal)
}

fn exit_code(code: i32) -> ExitCode {
    ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX))
}

fn pid(child: &Child) -> Option<Pid> {
    Pid::from_raw(child.id()?.cast_signed())
}
