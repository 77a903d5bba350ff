//! Compiles the lookup, and the collector of the table property that it uses.

fn main() {
    rocksdb_build::compile();
}
