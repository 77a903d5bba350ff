//! Opens the data, exports and backups that each release has stored. `dev/samples` has made them with the programs of
//! that release, and has recorded its answers as the expected contents.

mod backups;
mod contents;
mod data;
mod exports;
mod site;
mod sql;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

/// The folder with the samples of a release.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Release(&'static str);

/// The first release. It has one range, and no access policy.
const ONE_RANGE: Release = Release("cbc25bb");
/// The second release. It adds ranges, transactions and the access policy.
const RANGES: Release = Release("c61ad86");
/// Version 0.2.0. It adds leases, SQL, etcd's keys and backups.
const V0_2: Release = Release("e38aaa30");

impl Release {
    fn path(self, name: &str) -> PathBuf {
        Path::new("samples").join(self.0).join(name)
    }

    fn json(self, name: &str) -> Value {
        serde_json::from_slice(&fs::read(self.path(name)).unwrap()).unwrap()
    }

    fn unpack(self, archive: &str) -> TempDir {
        let folder = TempDir::new().unwrap();
        let mut tar = Command::new("tar");
        tar.arg("-xzf").arg(self.path(archive)).arg("-C").arg(folder.path());
        assert!(tar.status().unwrap().success(), "{tar:?}");
        folder
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}
