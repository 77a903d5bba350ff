//! Installs that version 0.1.0 began. It received tables as files, and its intent is the manifest that lists them.

use bytes::Bytes;
use storage::engine::{Engine, EngineError, Span};
use storage::table::{Content, behind};

use raft::{RangeId, SnapshotId};
use sha2::{Digest, Sha256};

use super::InstallError;
use super::head::Head;
use super::manifest::{self, Manifest, Table, snapshot_id};

/// Reads a file by its name in the folder of snapshots, or returns no bytes if it does not exist.
pub type ReadFile<'a> = &'a dyn Fn(&str) -> Result<Bytes, EngineError>;

/// Converts the intent of an install that version 0.1.0 began, and moves its tables to a staging area. Returns any other
/// intent unchanged. It can be repeated after a crash.
///
/// # Errors
/// Any error is fatal: the process must stop.
pub fn convert_intent<E: Engine>(
    engine: &E,
    intent: Bytes,
    read: ReadFile<'_>,
) -> Result<Bytes, InstallError> {
    if intent.first() != Some(&manifest::FORMAT) {
        return Ok(intent);
    }
    let manifest = Manifest::decode(&intent)?;
    let head = head_of(&manifest, snapshot_id(&intent));
    engine.discard_staging(&head.staging())?;
    let staging = engine.staging(&head.staging())?;
    for of in manifest.tables() {
        let table = &of.table;
        let span = Span { start: table.first.clone(), end: behind(&table.last) };
        let content = Content::received(read(&file_name(manifest.range, table))?);
        if Sha256::digest(content.bytes())[..] != table.hash || !content.is_valid(&span, &table.last) {
            let detail = format!("{} is missing or damaged", file_name(manifest.range, table));
            return Err(EngineError::Corruption { detail }.into());
        }
        staging.ingest(&[span], &mut content.entries())?;
    }
    Ok(head.encode())
}

fn head_of(manifest: &Manifest, id: SnapshotId) -> Head {
    Head {
        holders: Vec::new(),
        range: manifest.range,
        meta: manifest.meta.clone(),
        epoch: manifest.epoch,
        start: manifest.start.clone(),
        end: manifest.end.clone(),
        timestamp: manifest.timestamp,
        block_bytes: manifest.block_bytes,
        part_bytes: 0,
        stored_bytes: manifest.total_bytes(),
        content_bytes: manifest.total_bytes(),
        boot: 0,
        number: id.0,
    }
}

fn file_name(range: RangeId, table: &Table) -> String {
    let hash: String = table.hash.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{:016x}-{hash}.table", range.0)
}
