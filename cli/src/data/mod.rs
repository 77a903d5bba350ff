//! Commands that read and write keys.

pub mod args;

use std::collections::VecDeque;
use std::io::Read;
use std::path::Path;
use std::process::ExitCode;

use bytes::Bytes;
use kvcluster::{
    Client, ConditionFailure, Consistency, Error, ReadFrom, Row, Test, Unsettled, VersionedValue, Write,
};

use self::args::{Cas, DelRange, Freshness, Get, Put, Scan, Span};
use crate::bytes::{line, parse};
use crate::connection::{Connection, connect};
use crate::failure::{Failure, NO};
use crate::output::{Format, Object, print, raw, tell};

fn fresh(client: &Client, freshness: &Freshness) -> Client {
    match (freshness.at, freshness.stale) {
        (Some(timestamp), _) => client.with_consistency(Consistency::Snapshot(timestamp)),
        (None, Some(within)) => {
            client.with_consistency(Consistency::Stale(within)).with_reads_from(ReadFrom::Nearest)
        }
        (None, None) => client.clone(),
    }
}

pub async fn get(connection: &Connection, format: Format, get: Get) -> Result<ExitCode, Failure> {
    let key = parse(&get.key, format.hex)?;
    let client = fresh(&connect(connection).await?, &get.freshness);
    // Only JSON shows the timestamp and the TTL.
    let (found, ttl, timestamp) = if format.json {
        let response = client.get(key.clone()).await?;
        (response.value, response.ttl, response.timestamp)
    } else {
        (client.value(key.clone()).await?, None, 0)
    };
    let Some(found) = found else {
        if format.json {
            let object = Object::default().bytes("key", &key, format).with("found", false);
            print(format, object.timestamp("timestamp", timestamp), String::new)?;
        } else {
            tell(format!("{} has no value", line(&key, format.hex)));
        }
        return Ok(ExitCode::from(NO));
    };
    if let Some(file) = &get.file {
        save(file, &found.value)?;
    }
    let object =
        Object::default().bytes("key", &key, format).with("found", true).timestamp("version", found.version);
    let object = object.timestamp("timestamp", timestamp).ttl(ttl);
    match (format.json, &get.file) {
        (true, None) => print(format, object.bytes("value", &found.value, format), String::new)?,
        (true, Some(_)) => print(format, object, String::new)?,
        (false, None) if format.hex => print(format, object, || line(&found.value, true))?,
        (false, None) => raw(&found.value)?,
        (false, Some(_)) => {}
    }
    Ok(ExitCode::SUCCESS)
}

/// Finishes a write. Closes the client unless the outcome is unknown or the cluster unavailable. If the outcome is
/// unknown, prints the name of the write for `kvctl settle`.
pub async fn ended<T>(client: &Client, format: Format, result: Result<T, Error>) -> Result<T, Failure> {
    let error = match result {
        Ok(response) => {
            client.close().await;
            return Ok(response);
        }
        Err(error) => error,
    };
    let Some(write) = client.unsettled().into_iter().next() else {
        if !error.unavailable() {
            client.close().await;
        }
        return Err(error.into());
    };
    if format.json {
        // If this fails, the exit code and the message must still say that the outcome is unknown.
        let _ = print(format, Object::default().with("unsettled", write.to_string()), String::new);
    }
    Err(Failure::Unsettled(error, write))
}

pub async fn put(connection: &Connection, format: Format, put: Put) -> Result<ExitCode, Failure> {
    let (key, value) = (parse(&put.key, format.hex)?, value(&put, format)?);
    let client = connect(connection).await?;
    let written = match put.ttl {
        Some(ttl) => client.put_with_ttl(key, value, ttl).await,
        None => client.put(key, value).await,
    };
    let version = ended(&client, format, written).await?.timestamp;
    print(format, Object::default().timestamp("version", version), || format!("version {version}"))?;
    Ok(ExitCode::SUCCESS)
}

pub async fn cas(connection: &Connection, format: Format, cas: Cas) -> Result<ExitCode, Failure> {
    let (key, value) = (parse(&cas.put.key, format.hex)?, value(&cas.put, format)?);
    let test = match (&cas.if_value, cas.if_version) {
        (Some(value), _) => Test::ValueIs(parse(value, format.hex)?),
        (None, Some(version)) => Test::VersionIs(version),
        (None, None) if cas.if_absent => Test::Absent,
        (None, None) => Test::Exists,
    };
    let client = connect(connection).await?;
    let response = match cas.put.ttl {
        Some(ttl) => {
            let write = Write::new().when(key.clone(), test).put_with_ttl(key, value, ttl);
            client.write(write).await.map(|response| (response.failure, response.timestamp))
        }
        None => client.put_if(key, value, test).await.map(|response| (response.failure, response.timestamp)),
    };
    let (failure, timestamp) = ended(&client, format, response).await?;
    outcome(format, failure, timestamp, Object::default())
}

pub async fn write(
    connection: &Connection,
    format: Format,
    file: std::path::PathBuf,
) -> Result<ExitCode, Failure> {
    let write = crate::batch::read(&text(&file)?, format.hex)?;
    let client = connect(connection).await?;
    let response = ended(&client, format, client.write(write).await).await?;
    outcome(format, response.failure, response.timestamp, Object::default().with("deleted", response.deleted))
}

/// Finds out what became of a write with an unknown outcome.
pub async fn settle(connection: &Connection, format: Format, write: Unsettled) -> Result<ExitCode, Failure> {
    let client = connect(connection).await?;
    let response = match client.settle(write.clone()).await {
        Ok(response) => response,
        Err(Error::Conflict { .. }) => None,
        // The outcome is as unknown as before.
        Err(error) if error.unavailable() => return Err(Failure::Unsettled(error, write)),
        Err(error) => return Err(error.into()),
    };
    if let Some(response) = response {
        let object = Object::default().with("deleted", response.deleted);
        return outcome(format, response.failure, response.timestamp, object);
    }
    if format.json {
        print(format, Object::default().with("done", false), String::new)?;
    } else {
        tell("the write was not done and never will be");
    }
    Ok(ExitCode::from(NO))
}

/// Prints the outcome of a conditional write.
fn outcome(
    format: Format,
    failure: Option<ConditionFailure>,
    timestamp: u64,
    object: Object,
) -> Result<ExitCode, Failure> {
    let Some(failure) = failure else {
        let object = object.with("done", true).timestamp("version", timestamp);
        print(format, object, || format!("version {timestamp}"))?;
        return Ok(ExitCode::SUCCESS);
    };
    let object = Object::default().with("done", false).with("condition", failure.index);
    let object = object.timestamp("timestamp", timestamp);
    let (object, holds) = with_current(object, failure.current.as_ref(), format);
    if format.json {
        print(format, object, String::new)?;
    } else {
        tell(format!("nothing was changed: condition {} does not hold, its key has {holds}", failure.index));
    }
    Ok(ExitCode::from(NO))
}

/// Describes what the key of a failed condition has instead: in the object, and as text.
pub fn with_current(object: Object, current: Option<&VersionedValue>, format: Format) -> (Object, String) {
    match current {
        Some(current) => (
            object.bytes("value", &current.value, format).timestamp("version", current.version),
            format!("value {}, version {}", line(&current.value, format.hex), current.version),
        ),
        None => (object, "no value".to_owned()),
    }
}

pub async fn delete(connection: &Connection, format: Format, key: &str) -> Result<ExitCode, Failure> {
    let key = parse(key, format.hex)?;
    let client = connect(connection).await?;
    let response = ended(&client, format, client.delete(key.clone()).await).await?;
    let object =
        Object::default().with("deleted", response.deleted).timestamp("timestamp", response.timestamp);
    if format.json {
        print(format, object, String::new)?;
    } else if !response.deleted {
        tell(format!("{} had no value", line(&key, format.hex)));
    }
    Ok(if response.deleted { ExitCode::SUCCESS } else { ExitCode::from(NO) })
}

pub async fn delete_range(
    connection: &Connection,
    format: Format,
    args: DelRange,
) -> Result<ExitCode, Failure> {
    let span = explicit_span(&args.span, format)?;
    if !args.paged && span.bounds().0.starts_with(proto::sql::PREFIX) {
        return Err(Failure::Usage(
            "the keys of SQL can only be deleted page by page: add --paged".to_owned(),
        ));
    }
    let client = connect(connection).await?;
    let deleted = if args.paged {
        let deleted = delete_pages(&client, span).await?;
        client.close().await;
        deleted
    } else {
        let (start, end) = span.bounds();
        ended(&client, format, client.delete_range(start, end).await).await?.deleted
    };
    print(format, Object::default().with("deleted", deleted), || format!("{deleted} keys removed"))?;
    Ok(ExitCode::SUCCESS)
}

/// Deletes a range page by page. Each page is read in its current state, because a snapshot from the time of the first
/// page would be too old after ten minutes.
async fn delete_pages(client: &Client, scan: kvcluster::Scan) -> Result<u64, Failure> {
    let mut rest = VecDeque::from_iter(writable_scans(&scan));
    let (mut deleted, mut limit) = (0, 0);
    while let Some(scan) = rest.pop_front() {
        let removed = delete_page(client, &scan, &mut limit).await.map_err(|error| match deleted {
            0 => Failure::Call(error),
            _ => Failure::Unknown(format!(
                "{error}; {deleted} keys were deleted: repeat the command to delete the others"
            )),
        });
        let (more, next) = removed?;
        deleted += more;
        if let Some(next) = next {
            rest.push_front(next);
        }
    }
    Ok(deleted)
}

/// Returns scans of the keys in a range, without those of SQL unless the range starts at one.
pub fn writable_scans(range: &kvcluster::Scan) -> impl Iterator<Item = kvcluster::Scan> + use<> {
    let (start, end) = range.bounds();
    proto::sql::writable_ranges(start, end)
        .into_iter()
        .map(|(start, end)| kvcluster::Scan::range(start, end).keys_only())
}

/// Deletes one page, and returns the number of deleted keys and the rest of the range. At most `limit` keys are deleted
/// at a time; 0 means a full page.
async fn delete_page(
    client: &Client,
    scan: &kvcluster::Scan,
    limit: &mut u64,
) -> Result<(u64, Option<kvcluster::Scan>), Error> {
    let (_, end) = scan.bounds();
    loop {
        let page = client.scan(&scan.clone().limit(*limit)).await?;
        let page_end = page.resume.clone().unwrap_or_else(|| end.clone());
        let deleted = match page.rows.first() {
            // A range delete would leave out the keys of SQL.
            Some(first) if first.key.starts_with(proto::sql::PREFIX) => {
                let deletes = page.rows.iter().fold(Write::new(), |write, row| write.delete(row.key.clone()));
                client.write(deletes).await.map(|response| response.deleted)
            }
            Some(first) => {
                client.delete_range(first.key.clone(), page_end).await.map(|response| response.deleted)
            }
            None => Ok(0),
        };
        match deleted {
            // The settings of the nodes may allow more keys on a page than in one deletion.
            Err(Error::TooLarge { .. }) if page.rows.len() > 1 => *limit = page.rows.len() as u64 / 2,
            deleted => {
                let rest = page.resume.map(|resume| kvcluster::Scan::range(resume, end).keys_only());
                return Ok((deleted?, rest));
            }
        }
    }
}

pub async fn scan(connection: &Connection, format: Format, args: Scan) -> Result<ExitCode, Failure> {
    let mut scan = span(&args.span, format)?.limit(args.limit);
    if args.reverse {
        scan = scan.reverse();
    }
    if args.keys_only {
        scan = scan.keys_only();
    }
    let client = fresh(&connect(connection).await?, &args.freshness);
    let mut pages = client.pages(scan);
    while let Some(page) = pages.next().await? {
        for row in &page.rows {
            print_row(format, row, args.keys_only)?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn print_row(format: Format, row: &Row, keys_only: bool) -> Result<(), Failure> {
    let object = Object::default().bytes("key", &row.key, format);
    let object = if keys_only { object } else { object.bytes("value", &row.value, format) };
    print(format, object.timestamp("version", row.version).ttl(row.ttl), || {
        let key = line(&row.key, format.hex);
        if keys_only { key } else { format!("{key}\t{}", line(&row.value, format.hex)) }
    })?;
    Ok(())
}

fn span(span: &Span, format: Format) -> Result<kvcluster::Scan, Failure> {
    let bytes =
        |text: &Option<String>| text.as_deref().map_or(Ok(Bytes::new()), |text| parse(text, format.hex));
    Ok(match &span.prefix {
        Some(prefix) => kvcluster::Scan::prefix(parse(prefix, format.hex)?),
        None => kvcluster::Scan::range(bytes(&span.start)?, bytes(&span.end)?),
    })
}

/// Parses a range, but refuses empty arguments that would select everything, such as `"$PREFIX"` if that shell variable
/// is not set. Only `--all` selects all keys.
fn explicit_span(args: &Span, format: Format) -> Result<kvcluster::Scan, Failure> {
    let span = span(args, format)?;
    let empty_end = args.end.as_ref().is_some_and(String::is_empty);
    if !args.all && (span.bounds() == kvcluster::Scan::all().bounds() || empty_end) {
        let message =
            "an empty argument would delete all keys, or all keys from START on: use --all, or omit END";
        return Err(Failure::Usage(message.to_owned()));
    }
    Ok(span)
}

fn value(put: &Put, format: Format) -> Result<Bytes, Failure> {
    match (&put.value, &put.file) {
        (Some(value), _) => parse(value, format.hex),
        (None, Some(file)) => Ok(contents(file)?.into()),
        (None, None) => Err(Failure::Usage("a value or --file is required".to_owned())),
    }
}

/// Writes a value to a file, or to standard output if the file is `-`.
fn save(file: &Path, value: &[u8]) -> Result<(), Failure> {
    if file == Path::new("-") {
        return Ok(raw(value)?);
    }
    std::fs::write(file, value).map_err(|error| Failure::local(format!("writing {}", file.display()), error))
}

/// Like [`contents`], for text in UTF-8 or UTF-16.
pub fn text(file: &Path) -> Result<String, Failure> {
    let unreadable = |error| Failure::Usage(format!("cannot read {}: {error}", file.display()));
    Ok(user_input::file_text(&contents(file)?).map_err(unreadable)?.into_owned())
}

/// Reads a file, or standard input if the file is `-`.
pub fn contents(file: &Path) -> Result<Vec<u8>, Failure> {
    let mut contents = Vec::new();
    let read = if file == Path::new("-") {
        std::io::stdin().lock().read_to_end(&mut contents).map(|_| contents)
    } else {
        std::fs::read(file)
    };
    read.map_err(|error| Failure::local(format!("reading {}", file.display()), error))
}
