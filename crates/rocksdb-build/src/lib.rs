//! Compiles the C++ that extends RocksDB, with the headers of the RocksDB that is linked.

#![allow(clippy::expect_used, reason = "this is how a build script fails")]

use std::env::{var, var_os};
use std::fs::read_dir;
use std::path::PathBuf;

/// Also tells librocksdb-sys where the headers are, if they are not its own. Some extensions need private ones too, so
/// this must be the folder `include` of RocksDB's sources.
const INCLUDE: &str = "ROCKSDB_INCLUDE_DIR";
/// The headers that the extensions share. A build script runs in the folder of its own crate.
const SHARED: &str = "../rocksdb-build/include";

/// Compiles and links the C++ in the folder `src` for the calling build script. `MUTANT` is defined if its crate has that
/// feature on.
///
/// # Panics
/// If that fails, or its crate does not depend on librocksdb-sys.
pub fn compile() {
    let bindings = var_os("DEP_ROCKSDB_CARGO_MANIFEST_DIR").expect("librocksdb-sys names its folder");
    let headers = PathBuf::from(bindings).join(var_os(INCLUDE).unwrap_or_else(|| "rocksdb/include".into()));
    println!("cargo::rerun-if-changed=src");
    println!("cargo::rerun-if-changed={SHARED}");
    println!("cargo::rerun-if-env-changed={INCLUDE}");
    let files = read_dir("src").expect("the crate has sources").map(|file| file.expect("a source").path());
    let mut sources: Vec<_> = files.filter(|path| path.extension().is_some_and(|of| of == "cc")).collect();
    sources.sort();
    let mutant = var_os("CARGO_FEATURE_MUTANT").map(|_| "-DMUTANT");
    cc::Build::new()
        .cpp(true)
        .std("c++23")
        .flag(format!("-include{SHARED}/build_flags.h"))
        .flags(mutant)
        // Hides the warnings about these headers.
        .flags([format!("-isystem{}", headers.display()), format!("-isystem{}/..", headers.display())])
        .include(SHARED)
        .files(sources)
        .compile(&var("CARGO_PKG_NAME").expect("cargo names the package"));
}
