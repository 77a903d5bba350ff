//! Folders and files for tests, and ways to damage them.

use std::fs;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use raft::{Entry, LogIndex, LogWrite, Payload, RangeId, Term, WriteSeq};
use storage::log_store::{LogBatch, LogItem};

/// `SplitMix64`.
pub struct Rng(pub u64);

impl Rng {
    pub fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    pub fn below(&mut self, bound: usize) -> usize {
        (self.number() % bound.max(1) as u64) as usize
    }
}

/// Returns the files of a database whose names have this ending, the newest last.
pub fn ending(folder: &Path, end: &str) -> Vec<PathBuf> {
    let files = fs::read_dir(folder.join("db")).expect("a database should exist");
    let mut files: Vec<_> = files.map(|file| file.expect("the folder should be readable").path()).collect();
    files.retain(|file| file.to_string_lossy().ends_with(end));
    files.sort();
    files
}

pub fn flip_bit(file: &Path, byte: usize, bit: usize) {
    let mut bytes = fs::read(file).expect("the file should exist");
    bytes[byte] ^= 1 << bit;
    fs::write(file, bytes).expect("the write should succeed");
}

/// Copies a folder with everything in it.
pub fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("the folder should be created");
    for file in fs::read_dir(from).expect("the folder should exist") {
        let file = file.expect("the folder should be readable");
        let target = to.join(file.file_name());
        if file.path().is_dir() {
            copy(&file.path(), &target);
        } else {
            fs::copy(file.path(), target).expect("copying should succeed");
        }
    }
}

pub const RANGE: RangeId = RangeId(1);

pub fn write(entries: Vec<Entry>) -> LogWrite {
    LogWrite { seq: WriteSeq(1), hard_state: None, base: None, truncate_from: None, entries }
}

pub fn append(entries: Vec<Entry>) -> LogBatch {
    LogBatch { items: vec![LogItem::Write(RANGE, write(entries))] }
}

/// Creates the entry of an index. It is always the same, and its length depends on the index. Some entries are large
/// enough for a separate file.
pub fn entry(index: u64) -> Entry {
    let more = if index.is_multiple_of(16) { 5_000 } else { 0 };
    let content: Vec<u8> = (0..index * 37 % 700 + more).map(|byte| (byte ^ index) as u8).collect();
    Entry {
        index: LogIndex(index),
        term: Term(1 + index / 10),
        payload: Payload::Command(Bytes::from(content)),
    }
}
