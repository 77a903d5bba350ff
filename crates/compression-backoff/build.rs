//! Compiles the compressor.

fn main() {
    rocksdb_build::compile("src/compressor.cc");
}
