//! What the sessions of one gateway share.

mod barrier;
mod catalogs;
mod counters;
mod descriptors;
mod gateways;
mod groups;
mod jobs;
mod loads;
mod old_commits;
mod owners;
mod records;
mod repair;
mod sequences;
mod series;
mod setval;
mod snapshots;
mod temporaries;
mod watches;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{join, join5};
use futures_util::lock::Mutex as AsyncMutex;
use sql_catalog::Catalog;
use sql_spill::Scratch;
use sql_types::{Budget, Error, Oid, Result};

use crate::locks::{self, Locks};
use crate::{Limits, Priority, Read, Store, Transaction, lock};
use catalogs::Catalogs;
pub(crate) use catalogs::{Observation, version_changes, version_is, version_value};
use counters::Block;
use groups::Group;
pub(crate) use groups::Slot;
pub(crate) use loads::LoadRecord;
pub(crate) use owners::OpenRecord;
use owners::Owners;
pub use records::Records;
pub use repair::Findings;
use repair::Gate;
pub(crate) use repair::Survey;
use sequences::Counter;
pub(crate) use sequences::{Lot, Source};
pub(crate) use series::{Run, Series};
pub(crate) use setval::Setting;
pub use snapshots::Snapshot;
use snapshots::Snapshots;
pub use temporaries::Temporaries;
pub(crate) use temporaries::{Revision, Stamp};

/// The stored data of all databases as one gateway sees it. Clones are cheap.
#[derive(Clone)]
pub struct Database(Arc<Shared>);

struct Shared {
    store: Arc<dyn Store>,
    scratch: Scratch,
    gateway: u64,
    /// How many unique numbers were handed out.
    numbers: AtomicU64,
    catalogs: Catalogs,
    ids: AsyncMutex<Block>,
    row_ids: AsyncMutex<Block>,
    /// The sequences that are in use or have lately been, by their storage.
    sequences: Mutex<BTreeMap<Oid, Arc<Counter>>>,
    gate: Gate,
    dead_gateways: Mutex<Vec<u64>>,
    owners: Owners,
    locks: Locks,
    snapshots: Snapshots,
    /// The groups of materialized views that are in use or have lately been, by their keys.
    groups: Mutex<BTreeMap<Bytes, Group>>,
    /// The keys of the records of its loads.
    loads: Mutex<BTreeSet<Bytes>>,
    /// The numbers of its sessions, and the number for the next one.
    sessions: Mutex<BTreeSet<u64>>,
    next_session: AtomicU64,
}

impl Database {
    /// Returns the database in a store. `gateway` is a random number that identifies this run of the program.
    pub fn new(store: Arc<dyn Store>, scratch: Scratch, gateway: u64) -> Self {
        Self(Arc::new(Shared {
            catalogs: Catalogs::new(store.clone()),
            store,
            scratch,
            gateway,
            numbers: AtomicU64::default(),
            ids: AsyncMutex::default(),
            row_ids: AsyncMutex::default(),
            sequences: Mutex::default(),
            gate: Gate::default(),
            dead_gateways: Mutex::default(),
            owners: Owners::default(),
            locks: Locks::default(),
            snapshots: Snapshots::default(),
            groups: Mutex::default(),
            loads: Mutex::default(),
            sessions: Mutex::default(),
            next_session: AtomicU64::default(),
        }))
    }

    /// Returns the id of this gateway, for its temporary schemas.
    #[must_use]
    pub fn gateway(&self) -> u64 {
        self.0.gateway
    }

    /// Begins a transaction with the cached catalog of all databases. Its first read chooses the snapshot.
    #[must_use]
    pub fn begin(&self, budget: &Budget) -> Transaction {
        Transaction::new(self.clone(), None, budget, None)
    }

    /// Returns the newest catalog that the gateway has seen.
    #[must_use]
    pub fn latest_catalog(&self) -> Arc<Catalog> {
        self.catalogs().cached()
    }

    /// Brings the cached catalog up to date, and returns it.
    pub async fn refresh(&self) -> Result<Catalog> {
        Ok(Arc::unwrap_or_clone(self.catalogs().present().await?))
    }

    /// Keeps snapshots, locks and staged commits alive, runs the jobs that delete, folds groups, and tidies up after gateways that have died. It never returns.
    pub async fn maintain(&self) {
        let watchers = join5(
            gateways::watch(self),
            old_commits::watch(self),
            barrier::watch(self),
            groups::watch(self),
            loads::watch(self),
        );
        join5(
            jobs::run(self),
            watchers,
            sequences::watch(self),
            join(owners::watch(self), locks::watch(self)),
            snapshots::watch(self),
        )
        .await;
    }

    /// Returns the timestamp of the write that has set a key, if that has a value now.
    pub async fn written(&self, key: Bytes) -> Result<Option<u64>> {
        Ok(self.store().get(key, None).await?.written)
    }

    /// Returns the scratch space of the gateway.
    #[must_use]
    pub fn scratch(&self) -> &Scratch {
        &self.0.scratch
    }

    /// See [`Store::sleep`].
    pub async fn sleep(&self, duration: Duration) {
        self.store().sleep(duration).await;
    }

    /// Returns the gateways that have temporary objects, and have been silent for a minute.
    #[must_use]
    pub fn dead_gateways(&self) -> Vec<u64> {
        lock(&self.0.dead_gateways).clone()
    }

    pub(crate) fn store(&self) -> &dyn Store {
        &*self.0.store
    }

    /// Returns the limits of one commit.
    #[must_use]
    pub fn limits(&self) -> Limits {
        self.0.store.limits()
    }

    pub(crate) fn catalogs(&self) -> &Catalogs {
        &self.0.catalogs
    }

    /// Returns the priority of a transaction whose first snapshot has this timestamp.
    pub(crate) fn priority(&self, timestamp: u64) -> Priority {
        Priority { age: timestamp.max(1), id: self.unique_number() }
    }

    /// Returns a number that this gateway never returns again, and that others are unlikely to.
    pub(crate) fn unique_number(&self) -> u64 {
        self.0.gateway.wrapping_add(self.0.numbers.fetch_add(1, Relaxed))
    }

    pub(crate) fn locks(&self) -> &Locks {
        &self.0.locks
    }
}

/// Returns the stored form of a version or of a counter.
pub(crate) fn encode_number(number: i64) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

fn decode_number(value: &[u8]) -> Result<i64> {
    value.try_into().map(i64::from_be_bytes).map_err(|_| Error::corrupt("a counter"))
}

/// Returns the number that a counter has, unless its key is absent.
fn number_in(read: &Read) -> Result<Option<i64>> {
    read.value.as_deref().map(decode_number).transpose()
}
