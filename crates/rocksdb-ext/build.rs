//! Compiles the C++ in `cpp` against the headers of the RocksDB that is linked.

use std::env::var_os;
use std::fs::read_dir;
use std::path::PathBuf;

/// Also tells librocksdb-sys where the headers are, if they are not its own. Some extensions need private headers too,
/// so this must be the folder `include` of RocksDB's sources.
const INCLUDE: &str = "ROCKSDB_INCLUDE_DIR";

fn main() {
    let bindings = var_os("DEP_ROCKSDB_CARGO_MANIFEST_DIR").expect("librocksdb-sys names its folder");
    let headers = PathBuf::from(bindings).join(var_os(INCLUDE).unwrap_or_else(|| "rocksdb/include".into()));
    println!("cargo::rerun-if-changed=cpp");
    println!("cargo::rerun-if-changed=include");
    println!("cargo::rerun-if-env-changed={INCLUDE}");
    let files = read_dir("cpp").expect("the crate has sources").map(|file| file.expect("a source").path());
    let mut sources: Vec<_> = files.filter(|path| path.extension().is_some_and(|of| of == "cc")).collect();
    sources.sort();
    let mutant = var_os("CARGO_FEATURE_MUTANT").map(|_| "-DMUTANT");
    cc::Build::new()
        .cpp(true)
        .std("c++23")
        .flag("-includeinclude/build_flags.h")
        .flags(mutant)
        // Hides the warnings about RocksDB's headers.
        .flags([format!("-isystem{}", headers.display()), format!("-isystem{}/..", headers.display())])
        .files(sources)
        .compile("rocksdb-ext");
}
