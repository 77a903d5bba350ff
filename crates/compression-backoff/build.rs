//! Compiles the compressor.

fn main() {
    rocksdb_build::compile();
}
