//! `kvctl keep-alive`: renews a key that was put with a TTL.

use std::process::ExitCode;
use std::time::Duration;

use bytes::Bytes;
use clap::{Args as ClapArgs, value_parser};
use kvcluster::{Client, Error, GetResponse};
use tokio::time::{Instant, sleep_until};

use crate::bytes::{parse, quoted};
use crate::connection::{Connection, connect};
use crate::failure::{Failure, NO};
use crate::output::{Format, Object, print, tell};
use crate::signals::Signals;

/// The shortest interval between keep-alives that fail.
const RETRY: Duration = Duration::from_millis(100);

#[derive(ClapArgs, Debug)]
#[command(after_help = "The exit code is 1 if the key has expired, or was deleted or written again.")]
pub struct KeepAlive {
    /// The key
    #[arg(allow_negative_numbers = true)]
    key: String,
    /// The version that `kvctl put --ttl` printed; by default, the current one
    #[arg(value_name = "VERSION", value_parser = value_parser!(u64).range(1..))]
    lease: Option<u64>,
    /// Renew the key only once
    #[arg(long)]
    once: bool,
}

pub async fn run(connection: &Connection, format: Format, args: KeepAlive) -> Result<ExitCode, Failure> {
    let key = parse(&args.key, format.hex)?;
    let name = quoted(&key, format.hex);
    let client = connect(connection).await?;
    let version = match args.lease {
        Some(version) => version,
        None => match client.get(key.clone()).await? {
            GetResponse { value: Some(value), ttl: Some(_), .. } => value.version,
            GetResponse { value: Some(_), .. } => {
                return Err(Failure::Usage(format!("{name} has no TTL: set one with `kvctl put --ttl`")));
            }
            _ => return Ok(gone(format, &format!("{name} has no value"))),
        },
    };
    let sent = Instant::now();
    if let Some(ttl) = client.keep_alive(key.clone(), version).await? {
        let mut signals = Signals::catch()?;
        let object = Object::default().with("alive", true).timestamp("version", version).ttl(Some(ttl));
        print(format, object, || format!("version {version} renewed for {ttl:?}"))?;
        if args.once {
            return Ok(ExitCode::SUCCESS);
        }
        tokio::select! {
            _ = signals.next() => return Ok(ExitCode::SUCCESS),
            ended = keep(&client, key, version, ttl / 3, sent) => ended?,
        }
    }
    let why =
        format!("{name} has no lease of version {version}: it has expired, or the key was written again");
    Ok(gone(format, &why))
}

/// Renews a lease at an interval, and through outages, until it has ended.
async fn keep(
    client: &Client,
    key: Bytes,
    version: u64,
    interval: Duration,
    sent: Instant,
) -> Result<(), Error> {
    // The pauses within a call grow, so a long one would make too few attempts before the lease ends.
    let client = client.with_deadline(interval);
    let (mut due, mut is_failing) = (sent + interval, false);
    loop {
        sleep_until(due).await;
        let sent = Instant::now();
        match client.keep_alive(key.clone(), version).await {
            Ok(Some(_)) => (due, is_failing) = (sent + interval, false),
            Ok(None) => return Ok(()),
            Err(error) if error.unavailable() => {
                if !is_failing {
                    tell(format!("the key was not renewed, trying again: {error}"));
                }
                (due, is_failing) = (sent + RETRY, true);
            }
            Err(error) => return Err(error),
        }
    }
}

fn gone(format: Format, why: &str) -> ExitCode {
    if format.json {
        // A closed output must not turn this into success.
        print(format, Object::default().with("alive", false), String::new).ok();
    } else {
        tell(why);
    }
    ExitCode::from(NO)
}
