//! Compiles the adapter.

fn main() {
    rocksdb_build::compile();
}
