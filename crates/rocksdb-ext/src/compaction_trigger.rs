//! Lets Rust decide which of RocksDB's new tables are compacted at once.
//!
//! The `rocksdb` crate only offers `CompactOnDeletionCollector`, which cannot tell keys or levels apart.

use std::ffi::{c_char, c_void};
use std::slice;

use librocksdb_sys as ffi;
use rocksdb::{AsRawPtr, Options};

/// Judges one table while it is written. A panic in any method aborts the process.
pub trait Trigger: Send + 'static {
    /// Begins a table, which may be for the youngest level.
    fn new(is_youngest: bool) -> Self;

    /// Takes the next entry, in the order of the keys.
    fn add(&mut self, key: &[u8], is_removal: bool);

    /// Returns whether the table should be compacted.
    fn is_due(&self) -> bool;
}

/// The same as in `compaction_trigger.cc`.
#[repr(C)]
struct Callbacks {
    create: extern "C" fn(is_youngest: bool) -> *mut c_void,
    add: unsafe extern "C" fn(trigger: *mut c_void, key: *const c_char, length: usize, is_removal: bool),
    is_due: unsafe extern "C" fn(trigger: *const c_void) -> bool,
    destroy: unsafe extern "C" fn(trigger: *mut c_void),
}

unsafe extern "C" {
    fn compaction_trigger_factory(
        callbacks: Callbacks,
    ) -> *mut ffi::rocksdb_table_properties_collector_factory_t;
}

/// Has a `T` judge each table that a flush or a compaction writes.
pub fn install<T: Trigger>(options: &mut Options) {
    let callbacks =
        Callbacks { create: create::<T>, add: add::<T>, is_due: is_due::<T>, destroy: destroy::<T> };
    // SAFETY: all callbacks are for the same type. The options are valid and borrowed exclusively. They copy the shared
    // pointer in `factory`, which is not used again.
    unsafe {
        let factory = compaction_trigger_factory(callbacks);
        ffi::rocksdb_options_add_table_properties_collector_factory(options.as_raw_ptr(), factory);
        ffi::rocksdb_table_properties_collector_factory_destroy(factory);
    }
}

extern "C" fn create<T: Trigger>(is_youngest: bool) -> *mut c_void {
    Box::into_raw(Box::new(T::new(is_youngest))).cast()
}

unsafe extern "C" fn add<T: Trigger>(
    trigger: *mut c_void,
    key: *const c_char,
    length: usize,
    is_removal: bool,
) {
    // SAFETY: `trigger` is from `create`, and RocksDB uses a collector on one thread at a time. The key outlives the
    // call. Even an empty one is not null, because it is part of a longer, internal key.
    unsafe { (*trigger.cast::<T>()).add(slice::from_raw_parts(key.cast(), length), is_removal) }
}

unsafe extern "C" fn is_due<T: Trigger>(trigger: *const c_void) -> bool {
    // SAFETY: the same as in `add`.
    unsafe { (*trigger.cast::<T>()).is_due() }
}

unsafe extern "C" fn destroy<T>(trigger: *mut c_void) {
    // SAFETY: `trigger` is the box from `create`, and this is its last use.
    drop(unsafe { Box::from_raw(trigger.cast::<T>()) });
}
