//! `kvctl txn`: runs a script as a transaction.

use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::process::ExitCode;

use bytes::Bytes;
use clap::Args as ClapArgs;
use clap::builder::NonEmptyStringValueParser;
use kvcluster::{Committed, Error, Test, Transaction, VersionedValue};
use sha2::{Digest, Sha256};

use crate::bytes::{line, parse, quoted, to_hex};
use crate::connection::{Connection, connect};
use crate::data::{ended, text, with_current};
use crate::failure::{Failure, NO};
use crate::output::{Format, Object, print, tell};
use crate::script::{Step, steps};

const SYNTAX: &str = r#"Each line has one read, condition or write; `#` starts a comment:

  get KEY                       print KEY, a tab and its value; only KEY if it has no value
  scan START END [LIMIT]        print the keys from START (inclusive) to END (exclusive; "" includes the last key)
  scan-prefix PREFIX [LIMIT]    print the keys that begin with PREFIX
  if KEY exists                 stop with exit code 1 unless KEY has a value; also absent, value VALUE, version VERSION
  put KEY VALUE                 set KEY
  delete KEY                    delete KEY
  delete-range START END        delete the keys from START to END

The lines run in order, and reads see the writes above them. Conditions come before the first write. Write words that
contain spaces as JSON strings, such as "two words". With --hex, all keys and values are hexadecimal digits.

The whole script takes effect at one moment, or not at all. After a conflict it is repeated, until --timeout. A lost answer
never makes it take effect twice. With --once, neither does running the command again.

Example:
  printf 'if stock value 5\nput stock 4\nput order/17 paid\n' | kvctl txn --once done/17"#;

#[derive(ClapArgs, Debug)]
#[command(after_help = SYNTAX)]
pub struct Txn {
    /// File with the script; `-` reads standard input
    #[arg(default_value = "-")]
    file: PathBuf,
    /// Commit a receipt under this key together with the writes, and do nothing if it is already there
    #[arg(long, value_name = "KEY", value_parser = NonEmptyStringValueParser::new())]
    once: Option<String>,
}

struct Script {
    steps: Vec<(usize, Step)>,
    /// The key and the value that show that the script has been committed.
    receipt: Option<(Bytes, Bytes)>,
}

/// A key that a line has read.
struct Read {
    line: usize,
    key: Bytes,
    value: Option<Bytes>,
}

enum Outcome {
    Written,
    OnlyRead,
    /// An earlier command committed the script at this timestamp.
    Earlier(u64),
    /// The key for the receipt has another value.
    Taken(Bytes),
    /// A condition does not hold.
    Stopped {
        line: usize,
        key: Bytes,
        current: Option<VersionedValue>,
    },
}

pub async fn run(connection: &Connection, format: Format, args: Txn) -> Result<ExitCode, Failure> {
    let once = args.once.map(|key| parse(&key, format.hex)).transpose()?;
    let script = Script::new(steps(&text(&args.file)?, format.hex)?, once)?;
    let client = connect(connection).await?;
    let result = client.transaction(async |t| script.run(t).await).await;
    let Committed { value: (reads, outcome), timestamp, tries, .. } = ended(&client, format, result).await?;

    let stopped = matches!(outcome, Outcome::Stopped { .. });
    let object = Object::default().with("done", !stopped).with("tries", tries);
    let (object, said) = match outcome {
        Outcome::Written => {
            (object.timestamp("version", timestamp), format!("committed at version {timestamp}"))
        }
        Outcome::OnlyRead => {
            (object.timestamp("timestamp", timestamp), format!("read at timestamp {timestamp}"))
        }
        Outcome::Earlier(version) => (
            object.with("already", true).timestamp("version", version),
            format!("already committed at version {version}: nothing was changed"),
        ),
        Outcome::Taken(key) => {
            let key = quoted(&key, format.hex);
            return Err(Failure::Usage(format!(
                "nothing was changed: {key} has a value that is no receipt for these writes: give --once another key"
            )));
        }
        Outcome::Stopped { line, key, current } => {
            let object =
                object.with("line", line).bytes("key", &key, format).timestamp("timestamp", timestamp);
            let (object, holds) = with_current(object, current.as_ref(), format);
            let key = quoted(&key, format.hex);
            (
                object,
                format!("nothing was changed: the condition in line {line} does not hold, {key} has {holds}"),
            )
        }
    };
    let mut printed = reads.iter().try_for_each(|read| read.print(format));
    if format.json {
        printed = printed.and_then(|()| print(format, object, String::new));
    }
    if !format.json || printed.is_err() {
        tell(if tries > 1 { format!("{said} ({tries} tries)") } else { said });
    }
    match printed {
        // A closed output must not turn a failed condition into success.
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(if stopped { ExitCode::from(NO) } else { ExitCode::SUCCESS }),
    }
}

impl Script {
    fn new(steps: Vec<(usize, Step)>, once: Option<Bytes>) -> Result<Self, Failure> {
        if steps.is_empty() {
            return Err(Failure::Usage("the script is empty: see `kvctl txn --help`".to_owned()));
        }
        let mut written = false;
        for (line, step) in &steps {
            written |= step.writes();
            let wrong = match step {
                Step::If(..) if written => "conditions must come before the first write",
                Step::Put(key, _) | Step::Delete(key) if once.as_ref() == Some(key) => {
                    "this is the key of --once, which the script cannot write"
                }
                _ => continue,
            };
            return Err(Failure::Usage(format!("line {line}: {wrong}")));
        }
        if once.is_some() && !written {
            return Err(Failure::Usage("the script writes nothing, so it needs no --once".to_owned()));
        }
        Ok(Self { receipt: once.map(|key| (key, receipt(&steps))), steps })
    }

    async fn run(&self, t: &mut Transaction) -> Result<(Vec<Read>, Outcome), Error> {
        let mut reads = Vec::new();
        // Because of this read, a commit of an interrupted command that is still in flight conflicts with this one.
        if let Some((key, receipt)) = &self.receipt
            && let Some(found) = t.get_stored(key.clone()).await?
        {
            let same = found.value == receipt;
            return Ok((
                reads,
                if same { Outcome::Earlier(found.version) } else { Outcome::Taken(key.clone()) },
            ));
        }
        for &(line, ref step) in &self.steps {
            match step {
                Step::Get(key) => {
                    reads.push(Read { line, key: key.clone(), value: t.get(key.clone()).await? })
                }
                Step::Scan(scan) => {
                    let rows = t.scan(scan).await?.into_iter();
                    reads.extend(rows.map(|(key, value)| Read { line, key, value: Some(value) }));
                }
                Step::If(key, test) => {
                    let current = t.get_stored(key.clone()).await?;
                    if !holds(test, current.as_ref()) {
                        // Conditions come before writes, so there is nothing to commit.
                        return Ok((reads, Outcome::Stopped { line, key: key.clone(), current }));
                    }
                }
                Step::Put(key, value) => t.put(key.clone(), value.clone()),
                Step::Delete(key) => t.delete(key.clone()),
                Step::DeleteRange(start, end) => t.delete_range(start.clone(), end.clone()),
            }
        }
        if let Some((key, receipt)) = self.receipt.clone() {
            t.put(key, receipt);
        }
        let written = self.steps.iter().any(|(_, step)| step.writes());
        Ok((reads, if written { Outcome::Written } else { Outcome::OnlyRead }))
    }
}

impl Read {
    fn print(&self, format: Format) -> io::Result<()> {
        let object = Object::default().with("line", self.line).bytes("key", &self.key, format);
        let object = object.with("found", self.value.is_some());
        let key = line(&self.key, format.hex);
        match &self.value {
            Some(value) => print(format, object.bytes("value", value, format), || {
                format!("{key}\t{}", line(value, format.hex))
            }),
            None => print(format, object, || key),
        }
    }
}

fn holds(test: &Test, current: Option<&VersionedValue>) -> bool {
    match test {
        Test::Exists => current.is_some(),
        Test::Absent => current.is_none(),
        Test::ValueIs(value) => current.is_some_and(|current| current.value == value),
        Test::VersionIs(version) => current.map_or(0, |current| current.version) == *version,
    }
}

/// Identifies the writes of a script, however they are spelled. Clusters store this, so it must never change.
fn receipt(steps: &[(usize, Step)]) -> Bytes {
    let mut hash = Sha256::new();
    for (_, step) in steps {
        hash.update(match step {
            Step::Put(key, value) => format!("put {key:x} {value:x}\n"),
            Step::Delete(key) => format!("delete {key:x}\n"),
            Step::DeleteRange(start, end) => format!("delete-range {start:x} {end:x}\n"),
            Step::Get(_) | Step::Scan(_) | Step::If(..) => continue,
        });
    }
    format!("kvctl txn {}", to_hex(&hash.finalize())).into()
}
