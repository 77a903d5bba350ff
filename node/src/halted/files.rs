//! What a restore or a recovery keeps in the data folder.
//!
//! ```text
//!   founding/halted     the node runs no store
//!   founding/plan       the plan
//!   founding/etcd       the digest of the rows that the etcd keyspace was built from
//!   founding/prepared   the new databases are complete; has the response of that step
//!   founding/opening    they are replacing the old ones, which every start finishes first
//!   log/new, engine/new        the new databases
//!   log/former, engine/former  the old ones after a recovery, until it is finished
//!   engine/former/discarded    a copy of founding/prepared, which has the changes that the recovery has discarded
//! ```
//!
//! The log and the engine may be on different volumes, so each has its other versions inside its own folder.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use prost::Message;
use proto::admin::v1::{FoundingPlan, PrepareResponse};
use recovery::plan::is_recovery;

use crate::store_loop::{ENGINE, LOG};
use storage_rocks::disk::{create_folder, delete, replace, sync_folder};
use storage_rocks::{DATABASE_PARTS, STAGED, link_copy};

const HALTED: &str = "halted";
const PLAN: &str = "plan";
const ETCD: &str = "etcd";
const PREPARED: &str = "prepared";
const OPENING: &str = "opening";
const NEW: &str = "new";
const FORMER: &str = "former";
const DISCARDED: &str = "discarded";

/// The files of a restore or a recovery in a data folder.
#[derive(Clone, Debug)]
pub(crate) struct Files {
    data: PathBuf,
}

fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    [to, from].into_iter().filter_map(Path::parent).try_for_each(sync_folder)
}

fn read<T: Message + Default>(path: &Path) -> io::Result<Option<T>> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read?,
    };
    let content =
        bytes.split_last_chunk().filter(|(content, crc)| crc32fast::hash(content).to_le_bytes() == **crc);
    let damaged = || io::Error::other(format!("{} is damaged", path.display()));
    content.and_then(|(content, _)| T::decode(content).ok()).ok_or_else(damaged).map(Some)
}

impl Files {
    pub(crate) fn of(data: &Path) -> Self {
        Self { data: data.to_owned() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.data.join("founding").join(name)
    }

    fn write(&self, name: &str, content: &[u8]) -> io::Result<()> {
        create_folder(&self.data.join("founding"))?;
        replace(&self.path(name), &[content, &crc32fast::hash(content).to_le_bytes()].concat())
    }

    fn read<T: Message + Default>(&self, name: &str) -> io::Result<Option<T>> {
        read(&self.path(name))
    }

    pub(crate) fn is_halted(&self) -> io::Result<bool> {
        self.path(HALTED).try_exists()
    }

    pub(crate) fn halt(&self) -> io::Result<()> {
        self.write(HALTED, &[])
    }

    pub(super) fn plan(&self) -> io::Result<Option<FoundingPlan>> {
        self.read(PLAN)
    }

    pub(super) fn store_plan(&self, plan: &FoundingPlan) -> io::Result<()> {
        self.write(PLAN, &plan.encode_to_vec())
    }

    pub(super) fn prepared(&self) -> io::Result<Option<PrepareResponse>> {
        self.read(PREPARED)
    }

    /// Returns the digest that a prepared node was given for the etcd keyspace.
    pub(super) fn etcd_digest(&self) -> io::Result<Bytes> {
        self.read(ETCD).map(Option::unwrap_or_default)
    }

    pub(super) fn store_prepared(&self, response: &PrepareResponse, etcd_digest: &Bytes) -> io::Result<()> {
        self.write(ETCD, &etcd_digest.encode_to_vec())?;
        self.write(PREPARED, &response.encode_to_vec())
    }

    /// Returns the folder for the new data engine.
    pub(super) fn new_engine(&self) -> PathBuf {
        self.data.join(ENGINE).join(NEW)
    }

    /// Makes the new data engine a copy of the old one, which must be closed. They share all large files.
    pub(super) fn copy_engine(&self) -> io::Result<()> {
        delete(&self.new_engine())?;
        link_copy(&self.data.join(ENGINE), &self.new_engine())
    }

    /// Returns an empty folder for the new log.
    pub(super) fn empty_new_log(&self) -> io::Result<PathBuf> {
        let folder = self.data.join(LOG).join(NEW);
        delete(&folder).map(|_| folder)
    }

    /// Deletes the new databases and then the records, those of the later steps first. The node is no longer halted.
    pub(super) fn release(&self) -> io::Result<()> {
        delete(&self.path(PREPARED))?;
        [LOG, ENGINE].iter().try_for_each(|folder| delete(&self.data.join(folder).join(NEW)).map(drop))?;
        [ETCD, PLAN, HALTED].iter().try_for_each(|name| delete(&self.path(name)).map(drop))
    }

    /// Decides for good that the new databases replace the old ones.
    pub(super) fn begin_opening(&self) -> io::Result<()> {
        self.delete_former_state()?;
        self.write(OPENING, &[])
    }

    /// Lets the new databases replace the old ones, if that was decided. Both must be closed. Safe to repeat.
    pub(crate) fn finish_opening(&self) -> io::Result<()> {
        if !self.path(OPENING).try_exists()? {
            return Ok(());
        }
        for folder in [LOG, ENGINE].map(|folder| self.data.join(folder)) {
            for part in DATABASE_PARTS {
                let (current, new) = (folder.join(part), folder.join(NEW).join(part));
                if !new.try_exists()? {
                    continue;
                }
                if current.try_exists()? {
                    create_folder(&folder.join(FORMER))?;
                    rename(&current, &folder.join(FORMER).join(part))?;
                }
                rename(&new, &current)?;
            }
        }
        // The new ranges have the ids of old ones, whose snapshots may be staged there.
        delete(&self.data.join(ENGINE).join(STAGED))?;
        if self.plan()?.is_some_and(|plan| !is_recovery(&plan)) {
            self.delete_former_state()?;
        } else if self.path(PREPARED).try_exists()? {
            create_folder(&self.data.join(ENGINE).join(FORMER))?;
            replace(&self.discarded_path(), &fs::read(self.path(PREPARED))?)?;
        }
        self.release()?;
        delete(&self.path(OPENING)).map(drop)
    }

    fn discarded_path(&self) -> PathBuf {
        self.data.join(ENGINE).join(FORMER).join(DISCARDED)
    }

    /// Returns what the last recovery has discarded on this node, until that recovery is finished.
    pub(crate) fn discarded(&self) -> io::Result<Option<PrepareResponse>> {
        read(&self.discarded_path())
    }

    pub(crate) fn keeps_former_state(&self) -> bool {
        self.data.join(ENGINE).join(FORMER).exists()
    }

    /// Returns whether there was any.
    pub(crate) fn delete_former_state(&self) -> io::Result<bool> {
        Ok(delete(&self.data.join(LOG).join(FORMER))? | delete(&self.data.join(ENGINE).join(FORMER))?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each rename can be the last before a crash.
    #[test]
    fn an_interrupted_opening_is_finished() {
        let places =
            || [LOG, ENGINE].into_iter().flat_map(|folder| DATABASE_PARTS.map(|part| (folder, part)));
        for done in 0..=2 * places().count() {
            let data = tempfile::tempdir().unwrap();
            let (files, mut renames) = (Files::of(data.path()), Vec::new());
            files.halt().unwrap();
            files.begin_opening().unwrap();
            for (folder, part) in places() {
                let [current, new, former] = ["", NEW, FORMER].map(|of| data.path().join(folder).join(of));
                [&new, &former].into_iter().for_each(|folder| create_folder(folder).unwrap());
                fs::write(current.join(part), "old").unwrap();
                fs::write(new.join(part), "new").unwrap();
                renames
                    .extend([(current.join(part), former.join(part)), (new.join(part), current.join(part))]);
            }
            renames.iter().take(done).for_each(|(from, to)| rename(from, to).unwrap());
            files.finish_opening().unwrap();
            for (folder, part) in places() {
                let read = |of| fs::read_to_string(data.path().join(folder).join(of).join(part)).unwrap();
                assert_eq!([read(""), read(FORMER)], ["new", "old"], "{done}");
            }
            assert!(!files.is_halted().unwrap() && files.keeps_former_state());
        }
    }
}
