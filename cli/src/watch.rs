//! `kvctl watch`: prints changes as they are committed.

use std::io::{self, Write};
use std::os::fd::AsFd;
use std::pin::pin;
use std::process::ExitCode;
use std::time::Duration;

use clap::{ArgGroup, Args as ClapArgs};
use kvcluster::{Changes, Error, Event};
use serde_json::Value;
use tokio::io::Interest;
use tokio::net::unix::pipe;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::bytes::{line, parse};
use crate::connection::{Connection, connect};
use crate::failure::Failure;
use crate::output::{Format, Object, tell};
use crate::signals::Signals;

const HELP: &str = "\
Each line has the version, `put` or `delete`, the key and the value, separated by tabs. The changes of one transaction
have the same version. The watch survives failures of nodes, and neither misses nor repeats a change.";

/// How long the reader gets to take the changes that are being printed when a signal arrives.
const LAST_OUTPUT: Duration = Duration::from_secs(1);

#[derive(ClapArgs, Debug)]
#[command(after_help = HELP, group(ArgGroup::new("keys").required(true).args(["prefix", "as_in_scan", "key", "all"])))]
pub struct Watch {
    /// Watch the keys that begin with this prefix
    #[arg(allow_negative_numbers = true)]
    prefix: Option<String>,
    /// The same as PREFIX
    #[arg(long = "prefix", value_name = "PREFIX", allow_negative_numbers = true)]
    as_in_scan: Option<String>,
    /// Watch only this key
    #[arg(long, allow_negative_numbers = true)]
    key: Option<String>,
    /// Watch all keys
    #[arg(long)]
    all: bool,
    /// Begin with the changes above this timestamp or version, instead of now
    #[arg(long, value_name = "TIMESTAMP", value_parser = crate::moment::timestamp)]
    after: Option<u64>,
    /// Omit the values
    #[arg(long)]
    keys_only: bool,
    /// Also print timestamps up to which everything has been printed, every 10 s if nothing changes
    #[arg(long)]
    checkpoints: bool,
}

#[derive(Clone, Copy)]
struct Printer {
    format: Format,
    keys_only: bool,
    checkpoints: bool,
}

pub async fn run(connection: &Connection, format: Format, args: Watch) -> Result<ExitCode, Failure> {
    let watch = args.selection(format)?;
    let printer = Printer { format, keys_only: args.keys_only, checkpoints: args.checkpoints };
    let mut watcher = connect(connection).await?.watch(watch).await.map_err(explained)?;
    let (mut signals, mut closed) = (Signals::catch()?, pin!(output_closed()));
    let mut printed = watcher.checkpoint();
    tell(format!("watching after timestamp {printed}"));
    loop {
        let changes = tokio::select! {
            biased;
            _ = signals.next() => break,
            () = &mut closed => return Err(Failure::Unread),
            changes = watcher.next() => changes.map_err(explained)?,
        };
        let checkpoint = changes.checkpoint;
        // A reader that pauses must not keep this thread from noticing signals.
        let mut printing = spawn_blocking(move || printer.print(&changes));
        tokio::select! {
            biased;
            done = &mut printing => done.map_err(io::Error::other)??,
            _ = signals.next() => {
                if matches!(timeout(LAST_OUTPUT, printing).await, Ok(Ok(Ok(())))) {
                    printed = checkpoint;
                }
                break;
            }
        }
        printed = checkpoint;
    }
    tell(format!("stopped: to go on from here, use --after {printed}"));
    Ok(ExitCode::SUCCESS)
}

impl Watch {
    fn selection(&self, format: Format) -> Result<kvcluster::Watch, Failure> {
        let watch = match self.key.as_ref().or(self.prefix.as_ref()).or(self.as_in_scan.as_ref()) {
            None => kvcluster::Watch::prefix(""),
            // A shell variable may not be set.
            Some(text) if text.is_empty() => {
                return Err(Failure::Usage(
                    "the prefix or key is empty: to watch all keys, use --all".to_owned(),
                ));
            }
            Some(key) if self.key.is_some() => kvcluster::Watch::key(parse(key, format.hex)?),
            Some(prefix) => kvcluster::Watch::prefix(parse(prefix, format.hex)?),
        };
        // Even if they are not printed, they keep the timestamp to go on from up to date.
        let watch = watch.with_checkpoints();
        Ok(match self.after {
            Some(timestamp) => watch.after(timestamp),
            None => watch,
        })
    }
}

impl Printer {
    fn print(self, changes: &Changes) -> io::Result<()> {
        let mut out = io::stdout().lock();
        for events in changes.transactions() {
            let lines: String = events.iter().map(|event| self.event(event) + "\n").collect();
            out.write_all(lines.as_bytes())?;
            out.flush()?;
        }
        if self.checkpoints {
            writeln!(out, "{}", self.checkpoint(changes.checkpoint))?;
        }
        out.flush()
    }

    fn event(self, Event { key, value, version, ttl, .. }: &Event) -> String {
        let kind = if value.is_some() { "put" } else { "delete" };
        let (format, value) = (self.format, value.as_ref().filter(|_| !self.keys_only));
        if !format.json {
            let value = value.map(|value| format!("\t{}", line(value, format.hex))).unwrap_or_default();
            return format!("{version}\t{kind}\t{}{value}", line(key, format.hex));
        }
        let mut object = Object::default().with("type", kind).bytes("key", key, format);
        if let Some(value) = value {
            object = object.bytes("value", value, format);
        }
        Value::from(object.timestamp("version", *version).ttl(*ttl)).to_string()
    }

    fn checkpoint(self, timestamp: u64) -> String {
        if !self.format.json {
            return format!("{timestamp}\tcheckpoint");
        }
        Value::from(Object::default().with("type", "checkpoint").timestamp("timestamp", timestamp))
            .to_string()
    }
}

/// Returns when the reader of a pipe has gone. A write would only find out with the next change.
async fn output_closed() {
    // The checked constructor would make the output non-blocking, for all processes that share it.
    let output = io::stdout().as_fd().try_clone_to_owned().and_then(pipe::Sender::from_owned_fd_unchecked);
    match output {
        Ok(output) if output.ready(Interest::ERROR).await.is_ok() => {}
        _ => std::future::pending().await,
    }
}

fn explained(error: Error) -> Failure {
    match error {
        Error::TooOld { oldest } => Failure::Usage(format!(
            "the watch is too old: the changes up to timestamp {oldest} are no longer kept. Begin a new watch without \
             --after, and then read the keys again with `kvctl scan`"
        )),
        other => other.into(),
    }
}
