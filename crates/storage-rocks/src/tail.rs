//! Repairs the ends of write-ahead logs and manifests before RocksDB reads them.
//!
//! Writes do not overlap: each one begins after the one before it was synced. A loss of power can therefore only tear
//! the last record of a file, which then either ends early or contains zeros where its bytes never arrived. RocksDB
//! only handles the first case. In the second one it refuses to start, and it silently skips zeros in the middle of a
//! file. Here the last record is cut off in both cases. Anything else is damage: if a later record begins after it,
//! or if its content was reported durable.
//!
//! ```text
//! file   = block of 32 KiB *                          the last one may be shorter
//! block  = record * zeros                             fewer zeros than a record's head has bytes
//! record = CRC-32C, masked | u16 length | kind | bytes   little-endian; the checksum covers kind and bytes
//! ```

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use crate::disk::Cause;

const BLOCK: usize = 32 << 10;
const HEAD: usize = 7;
/// A disk writes a sector in full or not at all.
const SECTOR: usize = 512;
/// The kinds of records: a whole write, or the first, a middle or the last part of one.
const FULL: u8 = 1;
const FIRST: u8 = 2;
const MIDDLE: u8 = 3;
const LAST: u8 = 4;
/// The head of a batch in a write-ahead log: the sequence number of its first change, and the number of changes.
const BATCH_HEAD: usize = 12;

/// Cuts off the remains of a torn last write. `durable` is the sequence number up to which writes were reported.
pub(crate) fn cut_torn_writes(files: &Path, durable: u64) -> Result<(), Cause> {
    let (mut logs, manifest) = logs_and_manifest(files)?;
    let newest = logs.pop();
    for log in logs {
        let bytes = fs::read(&log)?;
        let end = Scan::of(&bytes).end;
        if end < bytes.len() {
            return Err(damaged(&log, end, "it is not the newest one"));
        }
    }
    if let Some(log) = newest {
        cut(&log, |scan| scan.sequence.is_none_or(|sequence| sequence >= durable))?;
    }
    // If the manifest is missing, RocksDB reports it.
    manifest.map_or(Ok(()), |manifest| cut(&manifest, |_| true))
}

/// Returns the write-ahead logs, the newest last, and the current manifest.
fn logs_and_manifest(files: &Path) -> io::Result<(Vec<PathBuf>, Option<PathBuf>)> {
    let current = fs::read(files.join("CURRENT"))?;
    let (mut logs, mut manifest) = (Vec::new(), None);
    for file in fs::read_dir(files)? {
        let path = file?.path();
        let Some(name) = path.file_name().and_then(|name| name.to_str()) else { continue };
        if current.trim_ascii_end() == name.as_bytes() {
            manifest = Some(path);
        } else if let Some(number) = name.strip_suffix(".log").and_then(|name| name.parse::<u64>().ok()) {
            logs.push((number, path));
        }
    }
    logs.sort();
    Ok((logs.into_iter().map(|(_, path)| path).collect(), manifest))
}

fn cut(path: &Path, holds_enough: impl FnOnce(&Scan) -> bool) -> Result<(), Cause> {
    let bytes = fs::read(path)?;
    let scan = Scan::of(&bytes);
    if scan.end == bytes.len() {
        return Ok(());
    }
    if is_followed(&bytes, scan.end) {
        return Err(damaged(path, scan.end, "a later write follows"));
    }
    if !holds_enough(&scan) {
        return Err(damaged(path, scan.end, "what is missing was durable"));
    }
    let file = OpenOptions::new().write(true).open(path)?;
    file.set_len(scan.end as u64)?;
    Ok(file.sync_all()?)
}

fn damaged(path: &Path, at: usize, why: &str) -> Cause {
    Cause::Corruption(format!("{} cannot be read from byte {at} on, and {why}", path.display()))
}

/// The readable part of a file.
struct Scan {
    /// The end of the last complete write.
    end: usize,
    /// The sequence number of its last change, if it is a batch.
    sequence: Option<u64>,
}

impl Scan {
    fn of(bytes: &[u8]) -> Self {
        let mut scan = Self { end: 0, sequence: None };
        let mut at = 0;
        // The head of the current write, while it is incomplete.
        let mut open: Option<Vec<u8>> = None;
        while at < bytes.len() {
            at = next_head(at);
            let Some((kind, content)) = record(bytes, at) else { break };
            let mut head = match (kind, open.take()) {
                (FULL | FIRST, None) => Vec::new(),
                (MIDDLE | LAST, Some(head)) => head,
                _ => break,
            };
            head.extend(content.iter().take(BATCH_HEAD - head.len()));
            at += HEAD + content.len();
            if matches!(kind, FULL | LAST) {
                scan = Self { end: at, sequence: last_sequence(&head) };
            } else {
                open = Some(head);
            }
        }
        scan
    }
}

fn last_sequence(head: &[u8]) -> Option<u64> {
    let (first, count) = head.split_first_chunk()?;
    let (first, count) = (u64::from_le_bytes(*first), u32::from_le_bytes(count.try_into().ok()?));
    Some(first.saturating_add(count.into()).saturating_sub(1))
}

/// Returns whether another write begins after the incomplete one at `at`. Only looks where records can begin, because
/// the values of clients may contain records too.
fn is_followed(bytes: &[u8], mut at: usize) -> bool {
    let mut is_behind = false;
    while at < bytes.len() {
        at = next_head(at);
        at += match record(bytes, at) {
            Some((FULL | FIRST, _)) if is_behind => return true,
            Some((_, content)) => HEAD + content.len(),
            None => damaged_length(bytes, at).map_or(BLOCK - at % BLOCK, |length| HEAD + length),
        };
        is_behind = true;
    }
    false
}

/// Returns the length of an unreadable record, if it can be determined: the length itself may be damaged.
fn damaged_length(bytes: &[u8], at: usize) -> Option<usize> {
    let (head, rest) = bytes.get(at..)?.split_first_chunk::<HEAD>()?;
    if is_torn(head, at) {
        return None;
    }
    let [c0, c1, c2, c3, l0, l1, kind] = *head;
    let (found, length) = (u32::from_le_bytes([c0, c1, c2, c3]), u16::from_le_bytes([l0, l1]));
    let other = (0..u16::BITS).map(|bit| usize::from(length ^ 1 << bit));
    let is_right =
        |length: &usize| rest.get(..*length).is_some_and(|content| found == masked(crc32c(kind, content)));
    let length = other.filter(|length| *length <= BLOCK).find(is_right).unwrap_or(length.into());
    (at % BLOCK + HEAD + length <= BLOCK).then_some(length)
}

/// Returns whether a sector with a part of this head was never written.
fn is_torn(head: &[u8; HEAD], at: usize) -> bool {
    let (first, second) = head.split_at(HEAD.min(SECTOR - at % SECTOR));
    let is_zero = |part: &[u8]| !part.is_empty() && part.iter().all(|byte| *byte == 0);
    is_zero(first) || is_zero(second)
}

/// Returns where the next record can begin. The end of a block may be too short for its head.
fn next_head(at: usize) -> usize {
    if BLOCK - at % BLOCK < HEAD { at.next_multiple_of(BLOCK) } else { at }
}

/// Returns the record at a position, if it is complete.
fn record(bytes: &[u8], at: usize) -> Option<(u8, &[u8])> {
    let (head, rest) = bytes.get(at..)?.split_first_chunk::<HEAD>()?;
    let [c0, c1, c2, c3, l0, l1, kind] = *head;
    let length = usize::from(u16::from_le_bytes([l0, l1]));
    if !(FULL..=LAST).contains(&kind) || at % BLOCK + HEAD + length > BLOCK {
        return None;
    }
    let content = rest.get(..length)?;
    let found = u32::from_le_bytes([c0, c1, c2, c3]);
    (found == masked(crc32c(kind, content))).then_some((kind, content))
}

/// Masks a checksum as RocksDB does, because checksums of data that contains checksums are weak.
fn masked(checksum: u32) -> u32 {
    checksum.rotate_right(15).wrapping_add(0xa282_ead8)
}

/// Computes a CRC-32 with Castagnoli's polynomial, which `crc32fast` does not support.
fn crc32c(kind: u8, content: &[u8]) -> u32 {
    let step = |crc: u32, byte: u8| (crc >> 8) ^ TABLE[usize::from(crc as u8 ^ byte)];
    !content.iter().fold(step(!0, kind), |crc, byte| step(crc, *byte))
}

const TABLE: [u32; 256] = {
    let mut table = [0; 256];
    let mut at = 0;
    while at < 256 {
        let mut crc = at as u32;
        let mut bit = 0;
        while bit < 8 {
            crc = if crc & 1 == 1 { crc >> 1 ^ 0x82f6_3b78 } else { crc >> 1 };
            bit += 1;
        }
        table[at] = crc;
        at += 1;
    }
    table
};

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_checksum_uses_castagnolis_polynomial() {
        // The check value of the polynomial, for "123456789".
        assert_eq!(crc32c(b'1', b"23456789"), 0xe306_9283);
    }

    /// Appends a write in the format of RocksDB.
    fn append(file: &mut Vec<u8>, mut content: &[u8]) {
        let mut kinds = (FULL, FIRST);
        loop {
            file.resize(next_head(file.len()), 0);
            let left = BLOCK - file.len() % BLOCK;
            let (part, rest) = content.split_at(content.len().min(left - HEAD));
            let kind = if rest.is_empty() { kinds.0 } else { kinds.1 };
            file.extend(masked(crc32c(kind, part)).to_le_bytes());
            file.extend((part.len() as u16).to_le_bytes());
            file.push(kind);
            file.extend(part);
            if rest.is_empty() {
                return;
            }
            (content, kinds) = (rest, (LAST, MIDDLE));
        }
    }

    /// Creates a file of writes that contain records themselves. Also returns where the last write begins.
    fn file(lengths: &[usize]) -> (Vec<u8>, usize) {
        let mut one = Vec::new();
        append(&mut one, b"");
        let (mut file, mut last) = (Vec::new(), 0);
        for length in lengths {
            last = file.len();
            append(&mut file, &one.repeat(length / HEAD + 1)[..*length]);
        }
        (file, last)
    }

    /// Returns the start of the record that contains this byte or ends before it.
    fn head_of(file: &[u8], byte: usize) -> usize {
        let mut head = 0;
        loop {
            let (_, content) = record(file, head).unwrap();
            let next = next_head(head + HEAD + content.len());
            if next > byte {
                return head;
            }
            head = next;
        }
    }

    /// Includes writes that end at the end of a block, or shortly before it.
    fn lengths() -> impl Strategy<Value = Vec<usize>> {
        let length = prop_oneof![0..1_000_usize, BLOCK - 3 * HEAD..BLOCK, 2 * BLOCK..3 * BLOCK];
        prop::collection::vec(length, 2..6)
    }

    proptest! {
        #[test]
        fn the_content_of_a_torn_write_is_not_taken_for_a_later_write(
            lengths in lengths(),
            cut in any::<prop::sample::Index>(),
            lost in 0..3,
        ) {
            let (mut bytes, last) = file(&lengths);
            let cut = last + cut.index(bytes.len() - last);
            let sector = (cut / SECTOR * SECTOR).max(last);
            match lost {
                0 => bytes.truncate(cut),
                1 => bytes[sector..].fill(0),
                _ => {
                    let end = bytes.len().min(cut / SECTOR * SECTOR + SECTOR);
                    bytes[sector..end].fill(0);
                }
            }
            let end = Scan::of(&bytes).end;
            prop_assert!(end <= last || end == bytes.len());
            prop_assert!(!is_followed(&bytes, end));
        }

        #[test]
        fn a_write_after_a_damaged_one_is_found(
            lengths in lengths(),
            at in any::<prop::sample::Index>(),
            bit in 0..8,
        ) {
            let (mut bytes, last) = file(&lengths);
            let at = at.index(last);
            let head = head_of(&bytes, at);
            bytes[at] ^= 1_u8 << bit;
            prop_assume!(!is_torn(bytes[head..].first_chunk().unwrap(), head));
            let end = Scan::of(&bytes).end;
            // The padding of a block is never read.
            prop_assert!(end == bytes.len() || is_followed(&bytes, end));
        }
    }
}
