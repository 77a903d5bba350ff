//! The process between `kvctl lock` and its command. It ends the command if `kvctl` is killed or paused, and adopts the
//! command's orphans, so that it knows when all of them have ended.

use std::ffi::OsString;
use std::io::{self, IsTerminal};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::Duration;

use clap::Parser;
use rustix::io::Errno;
use rustix::process::{Pid, Signal, WaitOptions, getpgid, getpid, getppid, set_child_subreaper, wait};
use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::net::unix::pipe;
use tokio::signal::unix::{self, SignalKind};
use tokio::time::{sleep, timeout};

use super::command::{exit_code, killed_by};
use super::processes::{descendants, ids, kill_all, send};
use crate::failure::{Failure, UNKNOWN};
use crate::output::tell;
use crate::signals::Signals;

/// The name under which `kvctl` runs as the guard. It differs, so that `pkill kvctl` leaves the guard to do its work.
pub const NAME: &str = "kv-lock-guard";

#[derive(Parser, Debug)]
pub struct Arguments {
    /// The pipe with the messages of `kvctl`
    messages: PathBuf,
    /// The time between SIGTERM and SIGKILL, in milliseconds
    grace_millis: u64,
    #[arg(long)]
    ignore_children: bool,
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

/// What `kvctl` tells the guard, as one line of JSON each.
#[derive(Serialize, Deserialize, Debug)]
pub enum Message {
    /// The lock can be relied on until this value of [`now`].
    HeldUntil(Duration),
    /// Pass on the signal with this number.
    Signal(i32),
}

/// Returns the time on a clock that both processes share.
pub fn now() -> Duration {
    clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default()
}

pub async fn run(arguments: Arguments) -> Result<ExitCode, Failure> {
    let failed = |error: io::Error| Failure::local("guarding the command", error);
    rustix::thread::set_name(c"kv-lock-guard").map_err(|error| failed(error.into()))?;
    set_child_subreaper(Some(getpid())).map_err(|error| failed(error.into()))?;
    // A supervisor may signal all processes of a service. What to do then is up to `kvctl`.
    let _ignored = Signals::catch()?;
    let pipe = pipe::OpenOptions::new().open_receiver(&arguments.messages).map_err(failed)?;
    let mut messages = BufReader::new(pipe).lines();
    let mut held_until = match next(&mut messages).await {
        Some(Message::HeldUntil(until)) if until > now() => until,
        _ => return Ok(UNKNOWN.into()),
    };
    let mut family = Family::start(&arguments)?;
    loop {
        tokio::select! {
            biased;
            code = family.ended(arguments.ignore_children) => return Ok(code),
            message = next(&mut messages) => match message {
                Some(Message::HeldUntil(until)) => held_until = until,
                Some(Message::Signal(number)) => family.forward(number),
                None => break,
            },
            () = sleep(held_until.saturating_sub(now())) => break,
        }
    }
    family.stop(Duration::from_millis(arguments.grace_millis)).await;
    Ok(UNKNOWN.into())
}

/// Returns the next message, or `None` once `kvctl` has ended or closed the pipe.
async fn next(messages: &mut Lines<BufReader<pipe::Receiver>>) -> Option<Message> {
    serde_json::from_str(&messages.next_line().await.ok()??).ok()
}

/// Prints a message on another thread, because the guard must not wait for whoever reads it.
fn tell_later(message: String) {
    tokio::task::spawn_blocking(|| tell(message));
}

/// The command, and all processes that it has started.
struct Family {
    command: Option<Pid>,
    /// The exit code of the command, once it has ended.
    code: Option<ExitCode>,
    child_ends: unix::Signal,
    /// The process group of `kvctl`.
    shared_group: Pid,
    has_told: bool,
}

impl Family {
    fn start(arguments: &Arguments) -> Result<Self, Failure> {
        let (program, rest) = (&arguments.command[0], &arguments.command[1..]);
        let not_run = |error: io::Error| Failure::NotRun(format!("{program:?}"), error);
        let child_ends = unix::signal(SignalKind::child()).map_err(not_run)?;
        let shared_group = getpgid(getppid()).map_err(|error| not_run(error.into()))?;
        // Only the process group of `kvctl` may read its terminal.
        let group = if io::stdin().is_terminal() { shared_group.as_raw_pid() } else { 0 };
        let child = Command::new(program).args(rest).process_group(group).spawn().map_err(not_run)?;
        let command = Pid::from_raw(child.id().cast_signed());
        Ok(Self { command, code: None, child_ends, shared_group, has_told: false })
    }

    /// Collects the processes that have ended. Returns whether any are left.
    fn reap(&mut self) -> bool {
        loop {
            match wait(WaitOptions::NOHANG) {
                Ok(Some((process, status))) if Some(process) == self.command => {
                    let code = status.terminating_signal().map(killed_by);
                    (self.command, self.code) = (None, code.or(status.exit_status().map(exit_code)));
                }
                Ok(Some(_)) | Err(Errno::INTR) => {}
                Ok(None) => return true,
                Err(_) => return false,
            }
        }
    }

    /// Waits for the end of the command, and of its children unless they are ignored. Returns the command's exit code.
    async fn ended(&mut self, ignore_children: bool) -> ExitCode {
        loop {
            let are_left = self.reap();
            match self.code {
                Some(code) if ignore_children || !are_left => return code,
                // Children that end together with the command are not worth a message.
                Some(_) if !self.has_told => {
                    if timeout(Duration::from_secs(1), self.child_ends.recv()).await.is_err() {
                        self.tell_of_children();
                    }
                }
                _ => _ = self.child_ends.recv().await,
            }
        }
    }

    fn tell_of_children(&mut self) {
        self.has_told = true;
        let ids = ids(&descendants());
        tell_later(format!(
            "the command has ended, but the lock is held until the processes that it has started do too: {ids}"
        ));
    }

    fn forward(&self, number: i32) {
        let Some(signal) = Signal::from_named_raw(number) else { return };
        let mut processes = descendants();
        // A terminal sends Ctrl-C to that whole group, and many programs take a second one as an order to abort.
        processes.retain(|process| signal != Signal::INT || process.group != self.shared_group);
        send(signal, &processes, self.shared_group);
    }

    /// Asks all processes to end, and kills them after `grace`.
    async fn stop(&mut self, grace: Duration) {
        send(Signal::TERM, &descendants(), self.shared_group);
        let asked = async {
            while self.reap() {
                self.child_ends.recv().await;
            }
        };
        timeout(grace, asked).await.ok();
        kill_all(self.shared_group, || self.reap().then(descendants)).await;
    }
}
