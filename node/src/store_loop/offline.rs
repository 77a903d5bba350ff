//! Opens the databases of a data folder, for a store or for a restore or a recovery.

use std::path::{Path, PathBuf};

use raft::DiskId;
use storage::engine::Engine;
use storage::log_store::{LogReader, LogStore};
use store::range::Policy;
use store::replica::Settings;
use store::snapshot_worker::finish_open_intents;
use store::store::{NodeStatus, Start, Store};

use super::clock;
use super::fault::Fault;
use super::folders::{self, Folders};
use super::released::ReleasedSnapshots;
use super::space::free_bytes;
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
        Ok(DiskLogStore::open(&self.data.join(folders::LOG), &self.log)?)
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
