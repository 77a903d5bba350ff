//! Makes RocksDB compact a table that has a long row of removals, but only those of some keys.
//!
//! RocksDB's own `CompactOnDeletionCollector` counts all removals, also those that no reader has to skip.

use std::ffi::c_char;
use std::slice;

use librocksdb_sys as ffi;
use rocksdb::{AsRawPtr, Options};

/// Decides which tables are compacted.
pub trait Rule {
    /// How many removals in a row it takes. Any other entry ends the row.
    const REMOVALS: usize;

    /// Returns whether a removal of this key can be part of a row. A panic aborts the process.
    fn counts(key: &[u8]) -> bool;
}

/// The same as in `collector.cc`.
#[repr(C)]
struct Trigger {
    removals: usize,
    counts: unsafe extern "C" fn(key: *const c_char, length: usize) -> bool,
}

unsafe extern "C" {
    safe fn compaction_trigger_create(
        trigger: Trigger,
    ) -> *mut ffi::rocksdb_table_properties_collector_factory_t;
}

/// Checks each table that a flush or a compaction writes against the rule.
pub fn add<R: Rule>(options: &mut Options) {
    let factory = compaction_trigger_create(Trigger { removals: R::REMOVALS, counts: counts::<R> });
    // SAFETY: the options are valid and borrowed exclusively. They copy the shared pointer in `factory`, which is not used
    // again.
    unsafe {
        ffi::rocksdb_options_add_table_properties_collector_factory(options.as_raw_ptr(), factory);
        ffi::rocksdb_table_properties_collector_factory_destroy(factory);
    }
}

unsafe extern "C" fn counts<R: Rule>(key: *const c_char, length: usize) -> bool {
    // SAFETY: this is a slice of RocksDB that outlives the call. Even an empty one points into the key of an entry.
    R::counts(unsafe { slice::from_raw_parts(key.cast(), length) })
}
