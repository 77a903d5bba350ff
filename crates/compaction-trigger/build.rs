//! Compiles the collector with the headers of the RocksDB that is linked.

use std::env::var_os;
use std::path::PathBuf;

const SOURCE: &str = "src/collector.cc";
/// Also tells librocksdb-sys where the headers are, if they are not its own.
const INCLUDE: &str = "ROCKSDB_INCLUDE_DIR";

fn main() {
    let bindings = var_os("DEP_ROCKSDB_CARGO_MANIFEST_DIR").expect("librocksdb-sys names its folder");
    let headers = PathBuf::from(bindings).join(var_os(INCLUDE).unwrap_or_else(|| "rocksdb/include".into()));
    println!("cargo::rerun-if-changed={SOURCE}");
    println!("cargo::rerun-if-env-changed={INCLUDE}");
    cc::Build::new()
        .cpp(true)
        .std("c++20")
        .define("NDEBUG", "1")
        // Hides the warnings about these headers.
        .flag("-isystem")
        .flag(headers)
        .file(SOURCE)
        .compile("compaction_trigger");
}
