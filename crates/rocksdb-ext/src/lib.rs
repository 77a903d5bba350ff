//! Extensions of RocksDB that its C API cannot express. This crate has all of the project's C++, and its bindings.
//!
//! ```text
//!   compaction_filter     a filter for some compactions, but not for all
//!   compaction_trigger    decides which new tables are compacted at once
//!   compression_backoff   compresses fewer blocks while compression keeps failing
//!   point_lookup          finds one version of a key without an iterator
//!   memtable              indexes memtables with the B+ tree
//!   btree                 that tree, in safe Rust
//! ```
//!
//! The C++ in `cpp` does not modify RocksDB, but it includes private headers. The workspace therefore pins the exact
//! version of `librocksdb-sys`, and `include/build_flags.h` has the macros that both must be compiled with.

pub mod btree;
pub mod compaction_filter;
pub mod compaction_trigger;
pub mod compression_backoff;
pub mod memtable;
pub mod point_lookup;
