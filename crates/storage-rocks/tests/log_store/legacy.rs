//! Writes logs in the format of the releases that kept them in RocksDB. The node itself can only read that format.

use std::fs;
use std::path::{Path, PathBuf};

use raft::codec::{encode_entry, encode_hard_state, encode_snapshot_meta};
use raft::{Entry, LogIndex, RangeId, ReplicaId};
use rocksdb::{DB, Options, WriteBatch};
use storage::log_store::{LogBatch, LogItem, LogReader, LogStore};
use storage::memory::MemoryLogStore;

/// A key and its content, without the checksum.
pub(crate) type Record = (Vec<u8>, Vec<u8>);

/// An open database. Dropping it is the same as a crash: what was written since it was opened is in the write-ahead log.
pub(crate) struct LegacyLog {
    pub(crate) db: DB,
    mark: PathBuf,
}

impl LegacyLog {
    pub(crate) fn open(folder: &Path) -> Self {
        let by_name = "min_blob_size=4096;enable_blob_files=true;track_and_verify_wals_in_manifest=true";
        let mut options = Options::default().get_options_from_string(by_name).unwrap();
        options.create_if_missing(true);
        Self { db: DB::open(&options, folder.join("db")).unwrap(), mark: folder.join("mark") }
    }

    /// Creates a database with the content of another log store.
    pub(crate) fn create(folder: &Path, from: &impl LogReader) -> Self {
        let log = Self::open(folder);
        log.write(records(from));
        log
    }

    /// Creates a database with one replica, whose log is empty.
    pub(crate) fn with_replica(folder: &Path, range: RangeId) -> Self {
        let mut model = MemoryLogStore::default();
        model.write(&LogBatch { items: vec![LogItem::Create(range, ReplicaId(1))] }).unwrap();
        Self::create(folder, &model.reader())
    }

    /// Appends entries in one batch.
    pub(crate) fn append(&self, range: RangeId, entries: impl IntoIterator<Item = Entry>) {
        self.write(entries.into_iter().map(|entry| entry_record(range, &entry)));
    }

    /// Writes one batch, and marks it as durable.
    pub(crate) fn write(&self, records: impl IntoIterator<Item = Record>) {
        let mut batch = WriteBatch::default();
        for (key, content) in records {
            let checksum = crc32fast::hash(&[&key[..], &content].concat());
            batch.put(key, [&checksum.to_le_bytes()[..], &content].concat());
        }
        self.db.write(batch).unwrap();
        let sequence = self.db.latest_sequence_number().to_le_bytes();
        fs::write(&self.mark, [&sequence[..], &crc32fast::hash(&sequence).to_le_bytes()].concat()).unwrap();
    }
}

pub(crate) fn format_record(format: u32) -> Record {
    (vec![0], format.to_le_bytes().into())
}

pub(crate) fn entry_key(range: RangeId, index: LogIndex) -> Vec<u8> {
    [range_key(range, 4), index.0.to_be_bytes().into()].concat()
}

fn range_key(range: RangeId, kind: u8) -> Vec<u8> {
    [&[16][..], &range.0.to_be_bytes(), &[kind]].concat()
}

fn entry_record(range: RangeId, entry: &Entry) -> Record {
    (entry_key(range, entry.index), encoded(|out| encode_entry(entry, out)))
}

fn encoded(encode: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut content = Vec::new();
    encode(&mut content);
    content
}

fn records(from: &impl LogReader) -> Vec<Record> {
    let mut records = vec![format_record(1)];
    if let Some((identity, boot)) = from.identity().unwrap() {
        let mut content = identity.disk.0.to_le_bytes().to_vec();
        if let Some((cluster, node)) = identity.member {
            content.extend(cluster.0.to_le_bytes().into_iter().chain(node.0.to_le_bytes()));
        }
        records.push((vec![1], content));
        records.extend((boot > 0).then(|| (vec![2], boot.to_le_bytes().into())));
    }
    if let Some(voters) = from.first_voters().unwrap() {
        let voters = voters
            .iter()
            .flat_map(|(node, disk)| node.0.to_le_bytes().into_iter().chain(disk.0.to_le_bytes()));
        records.push((vec![3], voters.collect()));
    }
    for (range, replica) in from.removed().unwrap() {
        records.push(([&[4][..], &range.0.to_be_bytes()].concat(), replica.0.to_le_bytes().into()));
    }
    for (range, stored) in from.replicas().unwrap() {
        records.push((range_key(range, 0), stored.replica.0.to_le_bytes().into()));
        records.push((range_key(range, 1), encoded(|out| encode_hard_state(&stored.hard_state, out))));
        records.push((range_key(range, 2), encoded(|out| encode_snapshot_meta(&stored.base, out))));
        records.extend(stored.intent.map(|intent| (range_key(range, 3), intent.into())));
        let entries = from.entries(range, stored.base.last.index.next(), stored.last, usize::MAX).unwrap();
        records.extend(entries.iter().map(|entry| entry_record(range, entry)));
    }
    records
}
