//! Lets each compaction of RocksDB run with or without a filter.
//!
//! The `rocksdb` crate can only give a filter to all of them. Even one that keeps everything has a price, because
//! RocksDB reads every value from the blob files to show it to the filter.

use std::ffi::{c_char, c_void};
use std::ptr;

use librocksdb_sys as ffi;
use rocksdb::compaction_filter::{CompactionFilter, destructor_callback, filter_callback, name_callback};
use rocksdb::{AsRawPtr, Options};

/// Calls `create` at the start of each compaction, which gets the filter that it returns, if any. A panic in either
/// aborts the process.
pub fn set_factory<C, F>(options: &mut Options, create: C)
where
    C: Fn() -> Option<F> + Send + Sync + 'static,
    F: CompactionFilter + Send + 'static,
{
    let state = Box::into_raw(Box::new(create)).cast::<c_void>();
    // SAFETY: the callbacks get `state`, which is a `C`. The options are valid and borrowed exclusively. They own the
    // factory from now on, together with their copies and databases, and the last of them destroys it.
    unsafe {
        let factory = ffi::rocksdb_compactionfilterfactory_create(
            state,
            Some(destroy::<C>),
            Some(create_filter::<C, F>),
            Some(name),
        );
        ffi::rocksdb_options_set_compaction_filter_factory(options.as_raw_ptr(), factory);
    }
}

unsafe extern "C" fn create_filter<C: Fn() -> Option<F>, F: CompactionFilter>(
    state: *mut c_void,
    _: *mut ffi::rocksdb_compactionfiltercontext_t,
) -> *mut ffi::rocksdb_compactionfilter_t {
    // SAFETY: `state` lives until `destroy`, and threads may share it.
    let create = unsafe { &*state.cast::<C>() };
    let Some(filter) = create() else { return ptr::null_mut() };
    // SAFETY: these callbacks expect a boxed `F`. RocksDB uses it on one thread, and then destroys it.
    unsafe {
        ffi::rocksdb_compactionfilter_create(
            Box::into_raw(Box::new(filter)).cast(),
            Some(destructor_callback::<F>),
            Some(filter_callback::<F>),
            Some(name_callback::<F>),
        )
    }
}

unsafe extern "C" fn destroy<C>(state: *mut c_void) {
    // SAFETY: `state` is the box from `set_factory`, and this is its last use.
    drop(unsafe { Box::from_raw(state.cast::<C>()) });
}

extern "C" fn name(_: *mut c_void) -> *const c_char {
    c"kvcluster.optional_filter".as_ptr()
}
