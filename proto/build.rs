//! Generates Rust types from the protobuf files. This does not need `protoc`.

use std::error::Error;
use std::path::PathBuf;

const FILES: [&str; 11] = [
    "kvcluster/v1/kv.proto",
    "kvcluster/v1/cluster.proto",
    "kvcluster/peer/v1/peer.proto",
    "kvcluster/admin/v1/admin.proto",
    "kvcluster/admin/v1/bookmarks.proto",
    "kvcluster/admin/v1/etcd.proto",
    "kvcluster/admin/v1/founding.proto",
    "kvcluster/admin/v1/origin.proto",
    "kvcluster/admin/v1/ranges.proto",
    "kvcluster/admin/v1/security.proto",
    "kvcluster/backup/v1/backup.proto",
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=proto");
    let mut compiler = protox::Compiler::new(["proto"])?;
    compiler.include_imports(true).include_source_info(true).open_files(FILES)?;
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    // The nodes serve these descriptors by reflection, so they include the comments.
    std::fs::write(out.join("descriptors.bin"), compiler.encode_file_descriptor_set())?;
    // With `Bytes`, keys, values and envelopes share the memory of the received message.
    // The boxes keep rare fields from making every result larger.
    tonic_prost_build::configure()
        .bytes(".")
        .btree_map(".")
        .boxed(".kvcluster.v1.ErrorDetail.denied")
        .boxed(".kvcluster.v1.ErrorDetail.spans_ranges")
        .boxed(".kvcluster.v1.ErrorDetail.locked")
        .boxed(".kvcluster.v1.ErrorDetail.locked_by")
        .boxed(".kvcluster.v1.ErrorDetail.row_locked")
        .compile_fds(compiler.file_descriptor_set())?;
    Ok(())
}
