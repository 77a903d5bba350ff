//! Prints the entries in the Raft log of a stopped node that change the etcd keyspace, as lines of JSON: `etcd_log
//! DATA_DIR`. The last ones may not be committed. `tests/etcd/robustness` gives them to etcd's validator.

use std::error::Error;
use std::io::Write;
use std::path::PathBuf;

use raft::{Entry, LogIndex, Payload};
use serde_json::{Value, json};
use storage::FIRST_RANGE;
use storage::log_store::{LogReader, LogStore};
use storage_rocks::log_store::{DiskLogStore, LogSettings};
use store::command::effects::{Body, decode};
use store::command::etcd::{Change, Update};

fn main() -> Result<(), Box<dyn Error>> {
    let data = PathBuf::from(std::env::args_os().nth(1).ok_or("usage: etcd_log DATA_DIR")?);
    let log = DiskLogStore::open(&data.join("log"), &LogSettings::default())?;
    let reader = log.reader();
    let first = reader.replicas()?.into_iter().find(|(range, _)| *range == FIRST_RANGE);
    let (range, replica) = first.ok_or("the node has no log")?;
    let entries = reader.entries(range, LogIndex(1), replica.last, usize::MAX)?;
    if entries.is_empty() {
        return Err("the beginning of the log has been compacted".into());
    }
    let mut out = std::io::stdout().lock();
    for entry in &entries {
        if let Payload::Command(command) = &entry.payload
            && let Body::Etcd(update) = decode(command)?.body
        {
            writeln!(out, "{}", line(entry, &update))?;
        }
    }
    Ok(())
}

fn line(entry: &Entry, update: &Update) -> Value {
    let change = |Change { key, put, .. }: &Change| {
        json!({
            "key": String::from_utf8_lossy(key),
            "value": put.as_ref().map(|(_, value)| String::from_utf8_lossy(value)),
            "lease": put.as_ref().map(|(metadata, _)| metadata.lease),
        })
    };
    json!({
        "index": entry.index.0,
        "term": entry.term.0,
        "revision": update.revisions.current,
        "compacted": update.revisions.compacted,
        "threshold": update.revisions.threshold,
        "granted": update.granted.iter().map(|grant| grant.id).collect::<Vec<_>>(),
        "changes": update.changes.iter().map(change).collect::<Vec<_>>(),
        "revoked": update.revoked,
    })
}
