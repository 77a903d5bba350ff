//! Limits how much a flush or a compaction puts into the disk's queue, because each sync of the log waits behind that.
//!
//! They write a chunk only after the disk has taken the one before. A disk with a long round trip gets larger chunks,
//! or it would be idle for most of the time. On ZFS, RocksDB waits for a chunk by syncing its file.

use std::io;
use std::time::{Duration, Instant};

use rocksdb::Options;

use crate::disk::Cause;

/// A chunk holds what this rate yields during one sync. Compactions produce less.
const BYTES_PER_SECOND: f64 = 500e6;
/// The smallest and the largest chunk, in bytes.
const CHUNK: (usize, usize) = (256 << 10, 4 << 20);
/// The fastest of this many syncs counts, because others may be using the disk.
const SYNCS: usize = 3;
/// RocksDB's default buffer of a file, in bytes.
const BUFFER: usize = 1 << 20;
/// Its default readahead for each input of a compaction.
const READAHEAD: usize = 2 << 20;

/// Sets the chunks for a disk on which `sync` writes and syncs a few bytes.
pub(crate) fn set(options: &mut Options, sync: impl Fn() -> io::Result<()>) -> Result<(), Cause> {
    let mut fastest = Duration::MAX;
    for _ in 0..SYNCS {
        let begun = Instant::now();
        sync()?;
        fastest = fastest.min(begun.elapsed());
    }
    let chunk = chunk_bytes(fastest);
    tracing::debug!(target: "node::rocks::chunks", sync = ?fastest, chunk_bytes = chunk, "measured the disk");
    options.set_bytes_per_sync(chunk as u64);
    options.set_writable_file_max_buffer_size(chunk.min(BUFFER) as u64);
    options.set_compaction_readahead_size(chunk.min(READAHEAD));
    // The crate has no setter for this. The copy only keeps alive what RocksDB itself shares, such as caches.
    *options = options.get_options_from_string("strict_bytes_per_sync=true")?;
    Ok(())
}

fn chunk_bytes(sync: Duration) -> usize {
    ((sync.as_secs_f64() * BYTES_PER_SECOND) as usize).clamp(CHUNK.0, CHUNK.1).next_power_of_two()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_grow_with_the_round_trip_of_the_disk() {
        let kibibytes = |micros| chunk_bytes(Duration::from_micros(micros)) >> 10;
        assert_eq!([0, 500, 1_000, 4_000, u64::MAX].map(kibibytes), [256, 256, 512, 2_048, 4_096]);
    }
}
