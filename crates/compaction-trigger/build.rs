//! Compiles the collector with the headers of the RocksDB that is linked.

use std::path::Path;

const SOURCE: &str = "src/collector.cc";

fn main() {
    let bindings =
        std::env::var_os("DEP_ROCKSDB_CARGO_MANIFEST_DIR").expect("librocksdb-sys names its folder");
    println!("cargo::rerun-if-changed={SOURCE}");
    cc::Build::new()
        .cpp(true)
        .std("c++20")
        .define("NDEBUG", "1")
        // Warnings about these headers are not for us.
        .flag("-isystem")
        .flag(Path::new(&bindings).join("rocksdb/include"))
        .file(SOURCE)
        .compile("compaction_trigger");
}
