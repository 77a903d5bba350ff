//! Deletes what killed writers leave in a folder. A file is written as `NAME#1` and then renamed, and the object store
//! neither lists nor deletes such names. Buckets have no half-written objects.

use std::fs::{self, DirEntry};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::Storage;
use super::listing::is_id;
use crate::{Error, Time};

impl Storage {
    /// Deletes the half-written files of a cluster that were last written to before a time.
    pub(crate) async fn delete_half_written(&self, cluster_id: &str, before: Time) -> Result<(), Error> {
        let Some(cluster) = self.directory.as_ref().map(|directory| directory.join(cluster_id)) else {
            return Ok(());
        };
        let before = UNIX_EPOCH + Duration::from_millis(before.0);
        let deleted = tokio::task::spawn_blocking(move || delete_in_backups(&cluster, before)).await;
        deleted.unwrap_or_else(|stopped| Err(stopped.into())).map_err(|cause| {
            let cause = object_store::Error::Generic { store: "backup", source: cause.into() };
            self.failed("delete half-written files in", &cluster_id.into(), cause)
        })
    }
}

/// Goes on after an error, and returns the first one.
fn delete_in_backups(cluster: &Path, before: SystemTime) -> io::Result<()> {
    let is_backup = |entry: &DirEntry| entry.file_name().to_str().is_some_and(is_id) && entry.path().is_dir();
    let backups = entries(cluster)?.into_iter().filter(is_backup);
    backups.map(|backup| delete_in_backup(&backup.path(), before)).fold(Ok(()), Result::and)
}

fn delete_in_backup(backup: &Path, before: SystemTime) -> io::Result<()> {
    for file in entries(backup)?.into_iter().filter(is_half_written) {
        let is_old = file.metadata().and_then(|of| Ok(of.is_file() && of.modified()? < before));
        let path = file.path();
        if unless_gone(&path, is_old)? {
            unless_gone(&path, fs::remove_file(&path))?;
            // This only succeeds if the file was the last one.
            let _ = fs::remove_dir(backup);
        }
    }
    Ok(())
}

fn is_half_written(file: &DirEntry) -> bool {
    let name = file.file_name();
    let number = name.to_str().and_then(|name| Some(name.split_once('#')?.1));
    number.is_some_and(|number| !number.is_empty() && number.bytes().all(|digit| digit.is_ascii_digit()))
}

fn entries(directory: &Path) -> io::Result<Vec<DirEntry>> {
    unless_gone(directory, fs::read_dir(directory).and_then(Iterator::collect))
}

/// Other workers rename and delete files meanwhile.
fn unless_gone<T: Default>(path: &Path, result: io::Result<T>) -> io::Result<T> {
    result.or_else(|error| match error.kind() {
        ErrorKind::NotFound => Ok(T::default()),
        kind => Err(io::Error::new(kind, format!("{}: {error}", path.display()))),
    })
}
