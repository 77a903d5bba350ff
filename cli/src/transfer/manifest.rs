//! The `manifest.json` of an export. It is written last, so an export that has one is complete.

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::files::{self, Reader, at};
use crate::failure::Failure;

const NAME: &str = "manifest.json";
/// The format of an export without TTLs, which every release can import.
const PLAIN: u32 = 1;
/// The format of an export with TTLs. Releases that would lose them refuse it by this number.
const WITH_TTLS: u32 = 2;
/// The format of an export of the etcd keyspace.
const ETCD: u32 = 3;

#[derive(Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    format: u32,
    cluster_id: String,
    /// The timestamp of the exported state, or its revision in the etcd keyspace.
    pub timestamp: u64,
    pub files: Vec<File>,
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
#[serde(deny_unknown_fields)]
pub struct File {
    pub name: String,
    pub rows: u64,
    pub bytes: u64,
    /// The SHA-256 of the file as hexadecimal digits.
    pub sha256: String,
}

impl Manifest {
    pub fn new(cluster_id: String, timestamp: u64, files: Vec<File>, has_ttls: bool) -> Self {
        Self { format: if has_ttls { WITH_TTLS } else { PLAIN }, cluster_id, timestamp, files }
    }

    /// Marks the rows as those of the etcd keyspace.
    pub fn of_etcd(self) -> Self {
        Self { format: ETCD, ..self }
    }

    pub fn is_of_etcd(&self) -> bool {
        self.format == ETCD
    }

    /// Returns a number that stands for the exported state.
    pub fn id(&self) -> u64 {
        let mut hash = Sha256::new_with_prefix(self.timestamp.to_be_bytes());
        self.files.iter().for_each(|file| hash.update(&file.sha256));
        let hash = hash.finalize();
        u64::from_be_bytes(std::array::from_fn(|at| hash[at]))
    }

    /// Returns the number of keys in all files.
    pub fn rows(&self) -> u64 {
        self.files.iter().map(|file| file.rows).sum()
    }

    /// Writes the manifest atomically. Even after a power loss, it is either complete or missing.
    pub fn write(&self, folder: &Path) -> Result<(), Failure> {
        let (name, partial) = (folder.join(NAME), folder.join("manifest.partial"));
        let write = || {
            let mut file = fs::File::create_new(&partial)?;
            serde_json::to_writer_pretty(&mut file, self)?;
            file.write_all(b"\n")?;
            file.sync_all()?;
            fs::rename(&partial, &name)?;
            fs::File::open(folder)?.sync_all()
        };
        write().map_err(at("writing", &name))
    }

    pub fn read(folder: &Path) -> Result<Self, Failure> {
        let name = folder.join(NAME);
        let contents = fs::read(&name).map_err(at("reading", &name))?;
        let damaged = |why: String| Failure::Local(format!("{}: {why}", name.display()));
        let text = user_input::file_text(&contents).map_err(|error| damaged(error.to_string()))?;
        let manifest: Self = serde_json::from_str(&text).map_err(|error| damaged(error.to_string()))?;
        if ![PLAIN, WITH_TTLS, ETCD].contains(&manifest.format) {
            return Err(damaged(format!(
                "format {} is not supported, only formats {PLAIN} to {ETCD}",
                manifest.format
            )));
        }
        match manifest.files.iter().find(|file| file.name.contains('/') || file.name.contains("..")) {
            Some(file) => Err(damaged(format!("{:?} is not a valid file name in an export", file.name))),
            None => Ok(manifest),
        }
    }

    /// Checks that all files exist and match their checksums. Returns the shortest and the longest TTL, if any.
    pub fn verify(&self, folder: &Path) -> Result<Option<[Duration; 2]>, Failure> {
        let mut ttls = None;
        for file in &self.files {
            let (bytes, sha256) = files::checksum(&folder.join(&file.name))?;
            if (bytes, &sha256) != (file.bytes, &file.sha256) {
                let name = &file.name;
                let found = format!("{name} is damaged: it has {bytes} bytes and the SHA-256 {sha256}");
                let expected = format!("{} bytes and {}", file.bytes, file.sha256);
                return Err(Failure::Local(format!("{found}, but the manifest says {expected}")));
            }
            // Reads all rows, which fails if their number differs from that in the manifest.
            let mut reader = Reader::open(folder, file)?;
            while let Some(row) = reader.next()? {
                if let Some(ttl) = row.ttl {
                    let [shortest, longest] = ttls.unwrap_or([ttl; 2]);
                    ttls = Some([shortest.min(ttl), longest.max(ttl)]);
                }
            }
        }
        Ok(ttls)
    }
}
