//! Checks the free disk space. This has a thread of its own: the installation of a snapshot can wait minutes for a
//! compaction, and clients could fill the disk in the meantime.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use storage::engine::Engine;

use super::Databases;
use super::ballast::Ballast;
use super::fault::Fault;
use super::inbox::Input;
use super::start::Shared;
use crate::config::cpu_limit;
use storage_rocks::disk;

/// The interval between checks, normally and when little is left: clients can write hundreds of megabytes per second.
pub(super) const PERIOD: Duration = Duration::from_secs(1);
const SHORT_PERIOD: Duration = Duration::from_millis(100);
/// If fewer bytes than this are left above the reserve, space is checked more often.
const LITTLE: u64 = 2 << 30;

/// The volume of a node's data.
pub(super) struct Volume {
    /// A folder on it.
    pub(super) data: PathBuf,
    /// The free space that clients may not use.
    pub(super) reserve: u64,
    /// What compactions needed beyond the reserve at the last check.
    compaction_bytes: AtomicU64,
}

impl Volume {
    pub(super) fn new(data: PathBuf, reserve: u64) -> Self {
        Self { data, reserve, compaction_bytes: AtomicU64::new(0) }
    }

    /// Returns the free space, less what compactions need beyond the reserve.
    pub(super) fn free_bytes(&self) -> Result<u64, Fault> {
        Ok(free_bytes(&self.data)?.saturating_sub(self.compaction_bytes.load(Ordering::Relaxed)))
    }

    /// Returns how soon to check again if this many bytes are `free`.
    pub(super) fn period(&self, free: u64) -> Duration {
        if free.saturating_sub(self.reserve) < LITTLE { SHORT_PERIOD } else { PERIOD }
    }
}

/// The state of the space thread.
pub(super) struct SpaceChecker<E> {
    pub(super) volume: Arc<Volume>,
    /// The databases on that volume.
    pub(super) databases: Databases,
    pub(super) engine: E,
    pub(super) ballast: Ballast,
    pub(super) shared: Shared,
}

impl<E: Engine> SpaceChecker<E> {
    /// Runs until the sender of `ended` is dropped, or a check fails.
    pub(super) fn run(mut self, ended: &Receiver<()>) {
        let mut period = PERIOD;
        while ended.recv_timeout(period) == Err(RecvTimeoutError::Timeout) {
            match self.check() {
                Ok(free) => period = self.volume.period(free),
                Err(fault) => return self.shared.faults.raise(fault),
            }
        }
    }

    /// Tells the store how much space is free, and returns that.
    fn check(&mut self) -> Result<u64, Fault> {
        let needed =
            self.databases.iter().map(|(_, database)| database.look_for_space()).sum::<Result<_, _>>()?;
        self.volume.compaction_bytes.store(needed, Ordering::Relaxed);
        let free = self.volume.free_bytes()?;
        self.ballast.keep(free, self.engine.flush_scale());
        self.shared.inbox.send_now(Input::FreeBytes(free));
        // It may change while the process runs, as when a pod is resized.
        self.shared.inbox.send_now(Input::CpuLimit(cpu_limit()));
        Ok(free)
    }
}

/// Returns the number of bytes that can still be written.
pub(super) fn free_bytes(folder: &Path) -> Result<u64, Fault> {
    disk::free_bytes(folder).map_err(|error| Fault::NoFreeSpace { detail: error.to_string() })
}
