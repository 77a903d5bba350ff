//! Indexes RocksDB's memtables with a B+ tree instead of a skip list.
//!
//! The skip list reads each entry that it compares with, and most of those are not in the CPU's cache. With keys in random
//! order, that took up to a fifth of a busy node's time. The entries themselves stay in RocksDB's arena.

mod entry;

use std::ffi::c_void;
use std::{ptr, slice};

use librocksdb_sys as ffi;
use rocksdb::{AsRawPtr, Options};

use self::entry::{Stored, position};
use crate::btree;

type Tree = btree::Tree<Stored>;
type Cursor<'a> = btree::Cursor<'a, Stored>;

/// The same as in `memtable.cc`.
#[repr(u8)]
#[expect(dead_code, reason = "the C++ creates the values")]
enum Move {
    First,
    Last,
    Seek,
    SeekForPrev,
    Next,
    Prev,
}

/// The same as in `memtable.cc`. A panic in any of them aborts the process.
#[repr(C)]
struct Callbacks {
    create_tree: extern "C" fn() -> *mut c_void,
    insert: unsafe extern "C" fn(tree: *const c_void, entry: *const u8) -> usize,
    destroy_tree: unsafe extern "C" fn(tree: *mut c_void),
    create_cursor: unsafe extern "C" fn(tree: *const c_void) -> *mut c_void,
    move_cursor:
        unsafe extern "C" fn(cursor: *mut c_void, how: Move, key: *const u8, length: usize) -> *const u8,
    destroy_cursor: unsafe extern "C" fn(cursor: *mut c_void),
}

unsafe extern "C" {
    fn memtable_install(options: *mut ffi::rocksdb_options_t, callbacks: Callbacks);
}

/// Makes a database use the tree. It must have the default order of keys. Tailing iterators could miss new entries, and
/// estimates of the size of a span leave out the memtables.
pub fn install(options: &mut Options) {
    options.set_allow_concurrent_memtable_write(false);
    let (destroy_tree, destroy_cursor) = (destroy::<Tree>, destroy::<Cursor<'_>>);
    let callbacks =
        Callbacks { create_tree, insert, destroy_tree, create_cursor, move_cursor, destroy_cursor };
    // SAFETY: the options are valid and borrowed exclusively.
    unsafe { memtable_install(options.as_raw_ptr(), callbacks) }
}

extern "C" fn create_tree() -> *mut c_void {
    Box::into_raw(Box::<Tree>::default()).cast()
}

/// Returns the memory of the tree in bytes.
unsafe extern "C" fn insert(tree: *const c_void, entry: *const u8) -> usize {
    // SAFETY: `tree` is from `create_tree`, and locks itself. RocksDB completes an entry before it inserts it, never changes
    // its key, and frees it together with the tree.
    unsafe { (*tree.cast::<Tree>()).insert(Stored::at(entry)) }
}

unsafe extern "C" fn create_cursor(tree: *const c_void) -> *mut c_void {
    // SAFETY: `tree` is from `create_tree`, and RocksDB keeps a memtable until its last iterator is gone.
    Box::into_raw(Box::new(Cursor::new(unsafe { &*tree.cast::<Tree>() }))).cast()
}

/// Returns the entry at the new position, or null. Only seeks use the internal key.
unsafe extern "C" fn move_cursor(cursor: *mut c_void, how: Move, key: *const u8, length: usize) -> *const u8 {
    // SAFETY: `cursor` is from `create_cursor`, and one thread uses it at a time. The key outlives the call. Without
    // one, it points to an empty string.
    let (cursor, key) = unsafe { (&mut *cursor.cast::<Cursor<'_>>(), slice::from_raw_parts(key, length)) };
    match how {
        Move::First => cursor.seek_to_first(),
        Move::Last => cursor.seek_to_last(),
        Move::Seek => cursor.seek(position(key)),
        Move::SeekForPrev => cursor.seek_for_prev(position(key)),
        Move::Next => cursor.next(),
        Move::Prev => cursor.prev(),
    }
    cursor.entry().map_or(ptr::null(), Stored::address)
}

unsafe extern "C" fn destroy<T>(owned: *mut c_void) {
    // SAFETY: this is the box from `create_tree` or `create_cursor`, and its last use.
    drop(unsafe { Box::from_raw(owned.cast::<T>()) });
}
