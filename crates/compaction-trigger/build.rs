//! Compiles the collector.

fn main() {
    rocksdb_build::compile();
}
