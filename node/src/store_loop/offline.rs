//! Opens the databases of a data folder, for a store or for a restore or a recovery.

use std::path::{Path, PathBuf};

use raft::DiskId;
use storage::engine::Engine;
use storage::log_store::{LogReader, LogStore, LogStoreError};
use store::range::Policy;
use store::replica::Settings;
use store::snapshot_worker::finish_open_intents;
use store::store::{NodeStatus, Start, Store};

use super::fault::Fault;
use super::folders::{self, Folders};
use super::released::ReleasedSnapshots;
use super::space::free_bytes;
use super::{ballast, clock};
use storage_rocks::log_store::{DiskLogStore, LogSettings};
use storage_rocks::{EngineSettings, RocksEngine};

/// A data folder on which no store runs.
pub(crate) struct Offline {
    pub(crate) data: PathBuf,
    pub(crate) engine: EngineSettings,
    pub(crate) log: LogSettings,
}

impl Offline {
    pub(crate) fn open_log(&self) -> Result<DiskLogStore, Fault> {
        let open = || DiskLogStore::open(&self.data.join(folders::LOG), &self.log);
        match open() {
            Err(LogStoreError::NoSpaceToMigrate { needed, free }) if ballast::release(&self.data)? => {
                tracing::warn!(
                    needed_bytes = needed,
                    free_bytes = free,
                    "the disk is nearly full: this node converts its log with space that it had set aside"
                );
                Ok(open()?)
            }
            opened => Ok(opened?),
        }
    }

    pub(crate) fn open(&self) -> Result<(DiskLogStore, RocksEngine), Fault> {
        let folders = Folders::of(&self.data);
        folders.check_log()?;
        let log = self.open_log()?;
        folders.check_engine(!log.reader().replicas()?.is_empty())?;
        Ok((log, RocksEngine::open(&self.data.join(folders::ENGINE), &self.engine)?))
    }

    /// Completes what a crash has interrupted, as a start does. Returns the status and the policy of the store.
    pub(crate) fn inspect(&self, settings: Settings) -> Result<(NodeStatus, Policy), Fault> {
        let (mut log, engine) = self.open()?;
        let (store, start) = open_store(&mut log, &engine, &self.data, settings)?;
        Ok((store.status(start.now), store.policy().cloned().unwrap_or_default()))
    }
}

/// Finishes interrupted installs, and begins a new boot of the store.
pub(super) fn open_store<S: LogStore, E: Engine>(
    log: &mut S,
    engine: &E,
    data: &Path,
    settings: Settings,
) -> Result<(Store<S::Reader, E>, Start), Fault> {
    let released = ReleasedSnapshots::of(data);
    finish_open_intents(log, engine, settings.supported, &|name| released.read(name))?;
    released.delete()?;
    let start = Start {
        free_bytes: free_bytes(data)?,
        now: clock::now(),
        disk: DiskId(rand::random()),
        nonce: rand::random(),
        seed: rand::random(),
    };
    Ok((Store::open(log, engine.clone(), settings, start)?, start))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;

    use testing::SmallDisk;

    use super::*;

    /// Set on machines that cannot mount file systems.
    const NO_MOUNT: &str = "KV_NODE_TEST_NO_MOUNT";

    /// Creates an empty log in RocksDB, as earlier releases did. Its conversion needs 4 MiB.
    fn create_legacy_log(folder: &Path) {
        let db = rocksdb::DB::open_default(folder.join("db")).unwrap();
        let (key, format) = ([0], 1_u32.to_le_bytes());
        db.put(key, [crc32fast::hash(&[&key[..], &format].concat()).to_le_bytes(), format].concat()).unwrap();
        let mark = db.latest_sequence_number().to_le_bytes();
        fs::write(folder.join("mark"), [&mark[..], &crc32fast::hash(&mark).to_le_bytes()].concat()).unwrap();
    }

    #[test]
    fn the_ballast_is_released_if_the_conversion_of_the_log_needs_its_space() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().to_owned();
        let options = ["-t", "tmpfs", "-o", "size=16m", "tmpfs"];
        if !Command::new("mount").args(options).arg(&data).status().is_ok_and(|status| status.success()) {
            assert!(
                std::env::var_os(NO_MOUNT).is_some(),
                "run as root, or set {NO_MOUNT}=1 to skip this test"
            );
            return;
        }
        let _disk = SmallDisk { folder: data.clone() };
        let (log, ballast) = (data.join(folders::LOG), data.join("ballast"));
        create_legacy_log(&log);
        fs::write(&ballast, vec![0; 3 << 20]).unwrap();
        fs::write(data.join("filler"), vec![0; free_bytes(&data).unwrap() as usize - (3 << 20)]).unwrap();
        let offline = Offline { data, engine: EngineSettings::default(), log: LogSettings::default() };
        let refused = DiskLogStore::open(&log, &offline.log).err();
        assert!(matches!(refused, Some(LogStoreError::NoSpaceToMigrate { .. })), "{refused:?}");

        offline.open_log().unwrap();
        assert!(!ballast.exists() && log.join("db/segments").exists());
    }
}
