//! The RocksDB options for state machine data.

use rocksdb::{BlockBasedIndexType, BlockBasedOptions, Cache, DBCompressionType, Options, SliceTransform};
use store::storage::key::filter_prefix;

use crate::rocks::database;
use crate::rocks::failure::Cause;
use crate::rocks::pieces::{MERGED_FILES, Pieces};

/// A table is compacted if among this many consecutive entries there are this many removals. A sweep beside writers
/// can reach 95 %. That must not count, or each flush would rewrite the whole next level.
const REMOVALS: (usize, usize) = (10_000, 9_900);
/// A table is also compacted if this share of its entries are removals: a few removals of large values do not fill a
/// table. A sweep beside writers stays below that, unless it is far behind.
const REMOVED_PART: f64 = 0.85;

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
}

impl Default for EngineSettings {
    fn default() -> Self {
        Self { memtable_bytes: 32 << 20, cache_bytes: 128 << 20, table_bytes: 64 << 20, reserve_bytes: 0 }
    }
}

impl EngineSettings {
    pub(super) fn pieces(&self) -> Pieces {
        Pieces::new(self.memtable_bytes, self.table_bytes)
    }

    pub(super) fn options(&self) -> Result<Options, Cause> {
        // Changes arrive sorted, so the memtable searches from the last place among the keys of the same kind.
        let hints = "memtable_insert_with_hint_prefix_extractor=rocksdb.CappedPrefix.1";
        // Every new table puts its index and filter into the cache, where they would stay long after the table is gone.
        // At this value, RocksDB evicts the blocks of a deleted table until it meets one that is not cached. It should
        // search no further, because the last reader of the table does that work, and that may be the store loop.
        let uncache = "uncache_aggressiveness=1";
        let mut options =
            database::options(self.pieces())?.get_options_from_string(format!("{hints};{uncache}"))?;
        options.set_level_zero_file_num_compaction_trigger(MERGED_FILES as i32);
        // A get does not know the timestamp of its version, so the filters leave that out. Each table has this name, and
        // its filter is only used while the name is the same.
        options.set_prefix_extractor(SliceTransform::create(
            "kvcluster.filter_prefix.1",
            filter_prefix,
            None,
        ));
        options.set_memtable_prefix_bloom_ratio(0.02);
        let cache = Cache::new_lru_cache(self.cache_bytes);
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
        // Tables that contain almost only removals are compacted, so that deletions free space even if nothing else
        // is written, and scans do not have to skip the removals forever.
        options.add_compact_on_deletion_collector_factory(REMOVALS.0, REMOVALS.1, REMOVED_PART);
        Ok(options)
    }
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
    tables.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    tables.set_partition_filters(true);
    tables.set_pin_top_level_index_and_filter(true);
    // Scans are common, and larger blocks make the index a quarter of its default size.
    tables.set_block_size(16 << 10);
    tables
}
