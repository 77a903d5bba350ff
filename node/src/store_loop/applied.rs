//! What other threads have to know about the system range to interpret a response.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use storage::engine::Engine;
use store::command::etcd::Revisions;
use store::store::Store;
use store::watch::LocalKeys;
use tokio::sync::watch;

use super::uptime;

/// It is updated before any response that depends on a later entry.
#[derive(Debug, Default)]
pub(crate) struct Applied {
    barrier: AtomicU64,
    local_keys: Mutex<LocalKeys>,
    etcd: watch::Sender<EtcdApplied>,
}

/// The state of the etcd keyspace on this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct EtcdApplied {
    pub(crate) revisions: Revisions,
    /// The uptime since which this node has had no leader.
    leader_lost: Option<Duration>,
    /// Whether it has failed to catch up with its leader for an election timeout.
    pub(crate) is_stalled: bool,
}

impl EtcdApplied {
    /// Returns whether this node has a leader that it can follow.
    pub(crate) fn has_leader(&self) -> bool {
        self.leader_lost.is_none() && !self.is_stalled
    }

    pub(crate) fn leaderless_for(&self) -> Duration {
        self.leader_lost.map_or(Duration::ZERO, |lost| uptime().saturating_sub(lost))
    }
}

impl Applied {
    /// A learner knows its last leader for ever, so that only counts if it `hears_leader`.
    pub(super) fn update<L, E: Engine>(&self, store: &Store<L, E>, hears_leader: bool) {
        let has_leader = hears_leader && store.first_leader().is_some();
        self.change_etcd(|before| {
            let leader_lost = (!has_leader).then(|| before.leader_lost.unwrap_or_else(uptime));
            EtcdApplied { revisions: store.etcd_revisions(), leader_lost, ..before }
        });
        self.barrier.fetch_max(store.barrier(), Ordering::SeqCst);
        if let Some(layout) = store.layout().filter(|layout| layout.regions.has_local()) {
            self.local_keys().add(layout);
        }
    }

    pub(crate) fn set_stalled(&self, is_stalled: bool) {
        self.change_etcd(|before| EtcdApplied { is_stalled, ..before });
    }

    fn change_etcd(&self, change: impl FnOnce(EtcdApplied) -> EtcdApplied) {
        self.etcd.send_if_modified(|etcd| std::mem::replace(etcd, change(*etcd)) != *etcd);
    }

    pub(crate) fn etcd(&self) -> EtcdApplied {
        *self.etcd.borrow()
    }

    pub(crate) fn watch_etcd(&self) -> watch::Receiver<EtcdApplied> {
        self.etcd.subscribe()
    }

    pub(crate) fn barrier(&self) -> u64 {
        self.barrier.load(Ordering::SeqCst)
    }

    pub(crate) fn local_keys(&self) -> MutexGuard<'_, LocalKeys> {
        self.local_keys.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
