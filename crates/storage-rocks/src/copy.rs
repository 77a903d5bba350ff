//! Copies a database that is closed.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::path::Path;

use crate::disk::{create_folder, sync_folder};

/// What belongs to a database in its folder: the files of RocksDB, and its mark.
pub const DATABASE_PARTS: [&str; 2] = ["db", "mark"];

/// Copies the database in the folder `from` to `to`, durably. Files that never change are shared, if the volume has
/// hard links.
pub fn link_copy(from: &Path, to: &Path) -> io::Result<()> {
    let [files, mark] = DATABASE_PARTS;
    create_folder(&to.join(files))?;
    for file in fs::read_dir(from.join(files))? {
        let file = file?;
        let (original, linked) = (file.path(), to.join(files).join(file.file_name()));
        let never_changes = matches!(original.extension().and_then(OsStr::to_str), Some("sst" | "blob"));
        if file.file_type()?.is_file() && !(never_changes && fs::hard_link(&original, &linked).is_ok()) {
            copy(&original, &linked)?;
        }
    }
    copy(&from.join(mark), &to.join(mark))?;
    sync_folder(&to.join(files))?;
    sync_folder(to)
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::copy(from, to)?;
    File::open(to)?.sync_all()
}
