//! The RocksDB options for state machine data.

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, ChecksumType, DBCompressionType, LruCacheOptions, Options,
    SliceTransform,
};
use rocksdb_ext::{compaction_trigger, compression_backoff, memtable, point_lookup};
use storage::key::filter_prefix;

use super::pacing;
use super::removals::Removals;
use crate::database;
use crate::disk::Cause;
use crate::pieces::{MERGED_FILES, Pieces};

/// The least size of a shard of the cache, in bytes. A whole filter can take several megabytes, and one that does not fit
/// into its shard is read again for every get.
const SHARD: usize = 32 << 20;
/// The cache has at most two to the power of this many shards, as by default.
const SHARD_BITS: u32 = 6;
/// RocksDB's own value for a limit on files that is never reached.
const UNLIMITED_FILES: i32 = 1 << 30;

/// Limits on the memory and disk space that the engine uses.
#[derive(Clone, Debug)]
pub struct EngineSettings {
    /// The size of each memtable. There are up to four: one is being written and three are being flushed. A crash
    /// loses their content, which is then applied again.
    pub memtable_bytes: usize,
    /// The size of the cache for large values, and for blocks of data, index and filters.
    pub cache_bytes: usize,
    /// The size of a table on disk.
    pub table_bytes: usize,
    /// If less free space than this is left, the space of removed values is reclaimed at once.
    pub reserve_bytes: u64,
    /// How many times their first size the memtables and the young levels may have in a large database.
    pub max_scale: f64,
    /// Whether the writer slows down by itself while compactions or flushes are behind. It then never has to wait for
    /// compactions, and for flushes only if its writes in progress fill the last memtable.
    pub is_throttled: bool,
}

impl Default for EngineSettings {
    fn default() -> Self {
        Self {
            memtable_bytes: 32 << 20,
            cache_bytes: 128 << 20,
            table_bytes: 64 << 20,
            reserve_bytes: 0,
            max_scale: 1.0,
            is_throttled: false,
        }
    }
}

impl EngineSettings {
    pub(super) fn pieces(&self) -> Pieces {
        Pieces::new(self.memtable_bytes, self.table_bytes)
    }

    pub(super) fn options(&self) -> Result<Options, Cause> {
        // Every new table puts its index and filter into the cache, where they would stay long after the table is gone.
        // At this value, RocksDB evicts the blocks of a deleted table until it meets one that is not cached. It should
        // search no further, because the last reader of the table does that work, and that may be the store loop.
        let uncache = "uncache_aggressiveness=1";
        let mut options = database::options(self.pieces())?.get_options_from_string(uncache)?;
        memtable::install(&mut options);
        options.set_level_zero_file_num_compaction_trigger(MERGED_FILES as i32);
        if self.is_throttled {
            // No margin would do. The log may hold many memtables' worth of entries that have to be applied, and any number
            // of files can pile up while the disk is too full to compact.
            options.set_level_zero_slowdown_writes_trigger(UNLIMITED_FILES);
            options.set_level_zero_stop_writes_trigger(UNLIMITED_FILES);
        }
        // A get does not know the timestamp of its version, so the filters leave that out. Each table has this name, and
        // its filter is only used while the name is the same.
        point_lookup::install(
            &mut options,
            SliceTransform::create("kvcluster.filter_prefix.1", prefix, None),
        );
        options.set_memtable_prefix_bloom_ratio(0.02);
        let cache = cache(self.cache_bytes);
        options.set_block_based_table_factory(&tables(&cache));
        options.set_blob_cache(&cache);
        // Starts with no files, and then copies from the oldest, whatever they contain: see `garbage`.
        options.set_enable_blob_gc(true);
        options.set_blob_gc_age_cutoff(0.0);
        options.set_blob_gc_force_threshold(0.0);
        // The youngest levels are soon rewritten, so they are not worth any CPU time. LZ4 costs little in the levels
        // below, and nothing else is worth its CPU time on few cores.
        let mut levels = [DBCompressionType::Lz4; 7];
        levels[..2].fill(DBCompressionType::None);
        options.set_compression_per_level(&levels);
        compression_backoff::install(&mut options);
        compaction_trigger::install::<Removals>(&mut options);
        Ok(options)
    }
}

fn prefix(key: &[u8]) -> &[u8] {
    pacing::count_key();
    filter_prefix(key)
}

fn cache(bytes: usize) -> Cache {
    let mut options = LruCacheOptions::default();
    options.set_capacity(bytes);
    options.set_num_shard_bits((bytes / SHARD).max(1).ilog2().min(SHARD_BITS) as i32);
    Cache::new_lru_cache_opts(&options)
}

fn tables(cache: &Cache) -> BlockBasedOptions {
    let mut tables = BlockBasedOptions::default();
    tables.set_block_cache(cache);
    // The cache includes indexes and filters, so that its size covers everything.
    tables.set_cache_index_and_filter_blocks(true);
    tables.set_cache_index_and_filter_blocks_with_high_priority(true);
    tables.set_pin_l0_filter_and_index_blocks_in_cache(true);
    // One in a hundred lookups of a missing key reads a block.
    tables.set_bloom_filter(10.0, false);
    tables.set_whole_key_filtering(false);
    // If the data are far larger than the cache, a get reads a small part of a filter or an index instead of all of it.
    // Small databases change this later: see `partitioning`.
    tables.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    tables.set_partition_filters(true);
    tables.set_pin_top_level_index_and_filter(true);
    // Scans are common, and larger blocks make the index a quarter of its default size.
    tables.set_block_size(16 << 10);
    // With these instructions but without AVX2, the default XXH3 takes more than twice as long.
    if cfg!(all(target_feature = "sse4.2", target_feature = "pclmulqdq")) {
        tables.set_checksum_type(ChecksumType::CRC32c);
    }
    tables
}
