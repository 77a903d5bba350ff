//! Compiles the C++ that extends RocksDB, with the headers of the RocksDB that is linked.

#![allow(clippy::expect_used, reason = "this is how a build script fails")]

use std::env::{var, var_os};
use std::path::PathBuf;

/// Also tells librocksdb-sys where the headers are, if they are not its own. The memtable needs two private ones too, so
/// this must be the folder `include` of RocksDB's sources.
const INCLUDE: &str = "ROCKSDB_INCLUDE_DIR";
/// The headers that the extensions share. A build script runs in the folder of its own crate.
const SHARED: &str = "../rocksdb-build/include";

/// Compiles and links `source` for the calling build script.
///
/// # Panics
/// If that fails, or its crate does not depend on librocksdb-sys.
pub fn compile(source: &str) {
    let bindings = var_os("DEP_ROCKSDB_CARGO_MANIFEST_DIR").expect("librocksdb-sys names its folder");
    let headers = PathBuf::from(bindings).join(var_os(INCLUDE).unwrap_or_else(|| "rocksdb/include".into()));
    println!("cargo::rerun-if-changed={source}");
    println!("cargo::rerun-if-changed={SHARED}");
    println!("cargo::rerun-if-env-changed={INCLUDE}");
    cc::Build::new()
        .cpp(true)
        .std("c++23")
        .define("NDEBUG", "1")
        // Hides the warnings about these headers.
        .flags([format!("-isystem{}", headers.display()), format!("-isystem{}/..", headers.display())])
        .include(SHARED)
        .file(source)
        .compile(&var("CARGO_PKG_NAME").expect("cargo names the package"));
}
