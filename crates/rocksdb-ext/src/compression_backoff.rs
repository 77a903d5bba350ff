//! Makes RocksDB compress fewer blocks while that keeps failing, as with encrypted or compressed values.
//!
//! RocksDB's own `AutoSkipCompressionManager` is not in its C API, and crashes in levels without compression.

use librocksdb_sys as ffi;
use rocksdb::{AsRawPtr, Options};

unsafe extern "C" {
    fn compression_backoff_install(options: *mut ffi::rocksdb_options_t);
}

/// After 64 blocks in a row that did not compress, a table only tries every eighth, until one does. RocksDB can read such
/// tables without this.
pub fn install(options: &mut Options) {
    // SAFETY: the options are valid and borrowed exclusively.
    unsafe { compression_backoff_install(options.as_raw_ptr()) }
}
