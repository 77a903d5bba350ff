//! Finds one version of a key in RocksDB, without an iterator over all tables.
//!
//! A key is a prefix and a suffix, and the suffix of a newer version is less. RocksDB's `Get` needs the whole key. Its
//! iterators set up a reader for each level, and read a block from every table that has the prefix. A lookup only reads
//! the tables that may have a newer version than the best one so far, which is usually one.

pub mod mutant;

use std::ffi::c_void;
use std::slice;

use librocksdb_sys as ffi;
use rocksdb::{AsRawPtr, DB, Options, SliceTransform, Snapshot};

/// The same as in `point_lookup.cc`.
type Found = unsafe extern "C-unwind" fn(
    state: *mut c_void,
    key: *const u8,
    key_length: usize,
    value: *const u8,
    value_length: usize,
);

unsafe extern "C-unwind" {
    fn point_lookup_install(options: *mut ffi::rocksdb_options_t);
    fn point_lookup_seek(
        db: *const ffi::rocksdb_t,
        snapshot: u64,
        key: *const u8,
        length: usize,
        found: Found,
        state: *mut c_void,
    ) -> bool;
}

/// Sets the prefix extractor of a database, and has each new table record the least suffix that it has. The database must
/// have the default order of keys.
pub fn install(options: &mut Options, prefixes: SliceTransform) {
    options.set_prefix_extractor(prefixes);
    // SAFETY: the options are valid, borrowed exclusively, and have a prefix extractor.
    unsafe { point_lookup_install(options.as_raw_ptr()) }
}

/// Passes the first entry at or after `key` to `found`, if it has the same prefix. `key` must have a suffix, and all keys
/// that begin with its prefix must have the same length.
///
/// If the first such entry in the memtables is a value, no table is read. So the versions of a key must be written in order.
///
/// # Errors
/// Returns `found` if only an iterator can tell: a removed span that awaits compaction may cover the entry, a table
/// is not open, a read has failed, or the database uses a feature that this does not know.
pub fn seek<T, F: FnOnce(&[u8], &[u8]) -> T>(
    db: &DB,
    snapshot: &Snapshot<'_>,
    key: &[u8],
    found: F,
) -> Result<Option<T>, F> {
    let mut call = Call { found: Some(found), result: None };
    let (sequence, state) = (snapshot.sequence_number(), (&raw mut call).cast());
    // SAFETY: all pointers are valid during the call, and are not kept. `state` has the type that the callback expects.
    let is_decided = unsafe {
        point_lookup_seek(db.as_raw_ptr(), sequence, key.as_ptr(), key.len(), call_back::<T, F>, state)
    };
    match call.found {
        Some(found) if !is_decided => Err(found),
        _ => Ok(call.result),
    }
}

struct Call<T, F> {
    found: Option<F>,
    result: Option<T>,
}

unsafe extern "C-unwind" fn call_back<T, F: FnOnce(&[u8], &[u8]) -> T>(
    state: *mut c_void,
    key: *const u8,
    key_length: usize,
    value: *const u8,
    value_length: usize,
) {
    // SAFETY: `state` is from `seek`, which waits for this. The slices outlive the call, and RocksDB's are never null.
    let (call, key, value) = unsafe {
        let call = &mut *state.cast::<Call<T, F>>();
        (call, slice::from_raw_parts(key, key_length), slice::from_raw_parts(value, value_length))
    };
    call.result = call.found.take().map(|found| found(key, value));
}
