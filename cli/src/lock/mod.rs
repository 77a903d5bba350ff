//! `kvctl lock`: runs a command while holding a lock.

mod command;
pub mod guard;
mod processes;

use std::ffi::OsString;
use std::process::ExitCode;
use std::time::Duration;

use bytes::Bytes;
use clap::Args as ClapArgs;
use clap::builder::NonEmptyStringValueParser;
use kvcluster::{Client, Error};
use tokio::time::sleep;

use crate::bytes::{parse, quoted};
use crate::connection::{Connection, connect};
use crate::failure::{Failure, NO};
use crate::output::{Format, tell};
use crate::signals::Signals;
use crate::values;
use command::{Running, killed_by};

const HELP: &str = "\
The command finds NAME in KVCTL_LOCK_KEY, and the fencing token in KVCTL_LOCK_TOKEN. The token is the version of the key,
and rises from holder to holder. The lock is held until the command and all processes that it has started have ended.
Signals are passed on to all of them. If the lock is lost, or kvctl is killed, they get SIGTERM, and SIGKILL after a tenth
of the TTL.

The exit code is that of the command. It is 1 if --wait has passed, 4 if the lock was lost, and 126 or 127 if the
command cannot be run.

Example:
  kvctl lock locks/backup --wait 1m -- sh -c 'echo \"my token is $KVCTL_LOCK_TOKEN\"'";

/// The shortest interval at which the guard is told how long the lock is held.
const SHORTEST_INTERVAL: Duration = Duration::from_millis(10);

const KEY_VARIABLE: &str = "KVCTL_LOCK_KEY";
const TOKEN_VARIABLE: &str = "KVCTL_LOCK_TOKEN";

#[derive(ClapArgs, Debug)]
#[command(after_help = HELP)]
pub struct Lock {
    /// The key of the lock
    #[arg(allow_negative_numbers = true, value_parser = NonEmptyStringValueParser::new())]
    name: String,
    /// How long others have to wait if this process dies
    #[arg(long, value_parser = values::ttl, default_value = "10s")]
    ttl: Duration,
    /// Give up if the lock is still taken after this time; 0s does not wait. By default, there is no limit
    #[arg(long, value_name = "DURATION", value_parser = user_input::duration)]
    wait: Option<Duration>,
    /// The value of the key, which tells others who holds the lock; by default, the host and the process id
    #[arg(long)]
    value: Option<String>,
    /// Release the lock when the command ends, even if processes that it has started, such as daemons, still run
    #[arg(long)]
    ignore_children: bool,
    /// The program and its arguments
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

pub async fn run(connection: &Connection, format: Format, args: Lock) -> Result<ExitCode, Failure> {
    let key = parse(&args.name, format.hex)?;
    let value = args.value.as_ref().map_or_else(|| Ok(this_process()), |value| parse(value, format.hex))?;
    command::check(&args.command)?;
    let client = connect(connection).await?;
    let mut signals = Signals::catch()?;
    let result = async {
        let lock = tokio::select! {
            biased;
            lock = acquire(&client, format, key, value, &args) => lock?,
            signal = signals.next() => return Ok(killed_by(signal.as_raw())),
        };
        let Some(lock) = lock else { return Ok(ExitCode::from(NO)) };
        let variables = [(KEY_VARIABLE, args.name.clone()), (TOKEN_VARIABLE, lock.token().to_string())];
        let result = match Running::start(&args, variables) {
            Ok(running) => supervise(running, &lock, &mut signals).await,
            Err(error) => Err(Failure::local("starting the command", error)),
        };
        match lock.release().await {
            Ok(()) => result,
            Err(Error::LockLost { .. }) => result.and(Err(lost("perhaps before the command ended"))),
            Err(error) => {
                tell(format!("the lock could not be released, and will expire: {error}"));
                result
            }
        }
    };
    let result = result.await;
    client.close().await;
    result
}

/// Returns the lock, or `None` if it stays taken for too long.
async fn acquire(
    client: &Client,
    format: Format,
    key: Bytes,
    value: Bytes,
    args: &Lock,
) -> Result<Option<kvcluster::Lock>, Failure> {
    if let Some(lock) = client.try_lock(key.clone(), value.clone(), args.ttl).await.map_err(not_acquired)? {
        return Ok(Some(lock));
    }
    let name = quoted(&key, format.hex);
    let found = client.get(key.clone()).await?;
    if let Some(holder) = found.value {
        if std::env::var(TOKEN_VARIABLE).is_ok_and(|token| token == holder.version.to_string()) {
            return Err(Failure::Usage(format!(
                "this command already runs under the lock {name}, and would wait for itself"
            )));
        }
        match found.ttl {
            Some(_) => tell(format!("the lock {name} is held by {}", quoted(&holder.value, format.hex))),
            None => {
                tell(format!("{name} has a value without a TTL, so it is taken until somebody deletes it"))
            }
        }
    }
    let wait = args.wait.unwrap_or(Duration::MAX);
    let lock = client.lock_within(key, value, args.ttl, wait).await.map_err(not_acquired)?;
    if lock.is_none() {
        tell(format!("the command was not run: the lock {name} is still taken after {wait:?}"));
    }
    Ok(lock)
}

/// Waits until the command has ended, and returns its exit code. Stops it if the lock is lost.
async fn supervise(
    mut running: Running,
    lock: &kvcluster::Lock,
    signals: &mut Signals,
) -> Result<ExitCode, Failure> {
    loop {
        running.extend(lock);
        tokio::select! {
            biased;
            () = lock.lost() => break,
            code = running.ended() => return code,
            signal = signals.next() => running.forward(signal),
            // Ever sooner, so that the guard also learns of a renewal at the last moment.
            () = sleep((lock.remaining() / 2).max(SHORTEST_INTERVAL)) => {}
        }
    }
    running.stop().await?;
    Err(lost("so the command was stopped"))
}

fn lost(when: &str) -> Failure {
    Failure::Unknown(format!(
        "the lock was lost, {when}: check what it has done. If the lock has expired, a longer --ttl helps"
    ))
}

/// A lock that was acquired unknowingly expires, so there is nothing to settle.
fn not_acquired(error: Error) -> Failure {
    match error.outcome_unknown() {
        true => Failure::Unavailable(format!("the command was not run, and is safe to repeat: {error}")),
        false => error.into(),
    }
}

fn this_process() -> Bytes {
    format!("{}, process {}", rustix::system::uname().nodename().to_string_lossy(), std::process::id()).into()
}
