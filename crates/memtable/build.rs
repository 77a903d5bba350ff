//! Compiles the adapter with the headers of the RocksDB that is linked.

use std::env::var_os;
use std::path::PathBuf;

const SOURCE: &str = "src/adapter.cc";
/// Also tells librocksdb-sys where the headers are, if they are not its own. The adapter needs two private ones too, so
/// this must be the folder `include` of RocksDB's sources.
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
        .flags([format!("-isystem{}", headers.display()), format!("-isystem{}/..", headers.display())])
        .file(SOURCE)
        .compile("memtable");
}
