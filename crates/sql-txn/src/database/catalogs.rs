//! The cached catalog, and until when it is known to be the present one.
//!
//! A transaction picks the cached catalog before it has a snapshot, so that version was committed before the snapshot.
//! Versions only grow. So the catalog is that of the snapshot if its version is seen again at the same time or later.
//!
//! Every schema change first raises the store's barrier to its version. So a barrier that is no higher than the picked
//! version shows the same, and that comes with each read for free.

use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared, try_join};
use futures_util::lock::Mutex as AsyncMutex;
use sql_catalog::{Catalog, keys};
use sql_types::Result;

use super::{decode_number, descriptors, encode_number};
use crate::mutant::{Mutant, planted};
use crate::{Change, Condition, Moment, Store, lock};

const VERSION: Bytes = Bytes::from_static(keys::VERSION);

/// The version of the catalog at a timestamp.
#[derive(Clone, Copy)]
pub(crate) struct Observation {
    pub version: u64,
    pub timestamp: u64,
}

/// A linearizable read of the version, which all sessions share that ask before it is sent.
struct Probe {
    response: Shared<BoxFuture<'static, Result<Observation>>>,
    is_sent: Arc<AtomicBool>,
}

#[derive(Clone)]
struct Cached {
    catalog: Arc<Catalog>,
    /// The latest timestamp at which its version was seen.
    until: u64,
}

pub(crate) struct Catalogs {
    store: Arc<dyn Store>,
    cached: Mutex<Cached>,
    /// The highest barrier that was seen.
    barrier: Arc<AtomicU64>,
    probe: Mutex<Option<Probe>>,
    /// Whether the last snapshot was no later than `until`, as happens while nobody writes.
    is_quiet: AtomicBool,
    /// Lets one session load a catalog for all.
    loading: AsyncMutex<()>,
}

impl Catalogs {
    pub fn new(store: Arc<dyn Store>) -> Self {
        let cached = Mutex::new(Cached { catalog: Arc::new(Catalog::new()), until: 0 });
        let (barrier, probe, is_quiet, loading) = Default::default();
        Self { store, cached, barrier, probe, is_quiet, loading }
    }

    pub fn cached(&self) -> Arc<Catalog> {
        lock(&self.cached).catalog.clone()
    }

    pub fn barrier(&self) -> u64 {
        self.barrier.load(Relaxed)
    }

    /// Returns whether the barrier is likely to vouch for a version.
    pub fn is_settled(&self, version: u64) -> bool {
        vouches(self.barrier(), version)
    }

    /// Returns the condition that the catalog still has a version. The barrier involves no further range in a commit.
    pub fn still(&self, version: u64) -> Condition {
        if self.is_settled(version) { Condition::BarrierAtMost(version) } else { version_is(version) }
    }

    /// Raises the barrier for a change of a catalog, and returns the version that this may then commit.
    pub async fn announce(&self, version: u64) -> Result<u64> {
        // After its data was replaced, the barrier of a cluster may be far ahead.
        let next = version.max(self.barrier()).saturating_add(1);
        if !planted(Mutant::BarrierIsRaisedLate) {
            self.raise_barrier(next).await?;
        }
        Ok(next)
    }

    pub async fn raise_barrier(&self, barrier: u64) -> Result<()> {
        self.store.raise_barrier(barrier).await?;
        self.barrier.fetch_max(barrier, Relaxed);
        Ok(())
    }

    /// Returns whether a version that was picked before a snapshot is known to be that of the snapshot.
    fn holds(&self, version: u64, snapshot: u64) -> bool {
        let cached = lock(&self.cached);
        cached.catalog.version() == version && snapshot <= cached.until
    }

    /// Notes that a version was the present one at a timestamp.
    pub fn saw(&self, observation: Observation) {
        let mut cached = lock(&self.cached);
        if cached.catalog.version() == observation.version {
            cached.until = cached.until.max(observation.timestamp);
        }
    }

    /// Caches the catalog of a timestamp, unless a newer one is cached.
    pub fn install(&self, catalog: Arc<Catalog>, timestamp: u64) {
        let version = catalog.version();
        let mut cached = lock(&self.cached);
        if cached.catalog.version() < version {
            *cached = Cached { catalog, until: timestamp };
        } else if cached.catalog.version() == version {
            cached.until = cached.until.max(timestamp);
        }
    }

    /// Returns the version at a fresh timestamp.
    pub async fn probe(&self) -> Result<Observation> {
        let observation = self.join_probe().await?;
        self.saw(observation);
        Ok(observation)
    }

    fn join_probe(&self) -> Shared<BoxFuture<'static, Result<Observation>>> {
        let mut probe = lock(&self.probe);
        if let Some(Probe { response, is_sent }) = &*probe
            && (!is_sent.load(SeqCst) || planted(Mutant::SharesEarlierProbe) && response.peek().is_none())
        {
            return response.clone();
        }
        let (store, is_sent) = (self.store.clone(), Arc::new(AtomicBool::new(false)));
        let (sending, barrier) = (is_sent.clone(), self.barrier.clone());
        let response = async move {
            // The other sessions that are ready to run can join meanwhile.
            store.sleep(Duration::ZERO).await;
            sending.store(true, SeqCst);
            let (version, moment) = read_version(&*store, None).await?;
            barrier.fetch_max(moment.barrier, Relaxed);
            Ok(Observation { version, timestamp: moment.timestamp })
        };
        probe.insert(Probe { response: response.boxed().shared(), is_sent }).response.clone()
    }

    /// Makes the first read of a transaction that has picked a `version`. Unless that is likely to be needless, a probe is
    /// sent beside it, which saves [`Catalogs::at`] a round trip.
    pub async fn first_read<T>(
        &self,
        version: u64,
        read: impl Future<Output = Result<T>>,
        moment: impl Fn(&T) -> Moment,
    ) -> Result<(T, Option<Observation>)> {
        let (result, observation) = if self.is_settled(version) {
            (read.await?, None)
        } else {
            // The box keeps this rare case from making the future of every read larger.
            Box::pin(self.beside_probe(read, |result| moment(result).timestamp)).await?
        };
        self.vouch(version, moment(&result));
        Ok((result, observation))
    }

    /// Notes that a version which was picked before a fresh moment still holds then, if the barrier says so.
    pub fn vouch(&self, version: u64, Moment { timestamp, barrier }: Moment) {
        if vouches(barrier, version) || planted(Mutant::ReadIgnoresBarrier) {
            self.saw(Observation { version, timestamp });
        }
    }

    /// Makes sure that the cached catalog has all changes up to a fresh moment.
    pub async fn catch_up_with(&self, moment: Moment) -> Result<()> {
        if !vouches(moment.barrier, self.cached().version()) {
            self.present().await?;
        }
        Ok(())
    }

    async fn beside_probe<T>(
        &self,
        read: impl Future<Output = Result<T>>,
        timestamp: impl Fn(&T) -> u64,
    ) -> Result<(T, Option<Observation>)> {
        let until = lock(&self.cached).until;
        let (result, observation) = if self.is_quiet.load(Relaxed) {
            (read.await?, None)
        } else {
            try_join(read, self.probe().map(|observation| observation.map(Some))).await?
        };
        self.is_quiet.store(timestamp(&result) <= until, Relaxed);
        Ok((result, observation))
    }

    /// Returns the catalog of a snapshot, unless that has the `version` which was picked before the snapshot was taken.
    pub async fn at(&self, snapshot: u64, version: u64) -> Result<Option<Arc<Catalog>>> {
        if self.holds(version, snapshot) {
            return Ok(None);
        }
        let present = self.probe().await?;
        if present.version == version && present.timestamp >= snapshot {
            return Ok(None);
        }
        Box::pin(async {
            match read_version(&*self.store, Some(snapshot)).await?.0 {
                same if same == version => Ok(None),
                version => self.load(Observation { version, timestamp: snapshot }).await.map(Some),
            }
        })
        .await
    }

    /// Returns the catalog of any timestamp.
    pub async fn stored_at(&self, timestamp: u64) -> Result<Arc<Catalog>> {
        self.load(Observation { version: read_version(&*self.store, Some(timestamp)).await?.0, timestamp })
            .await
    }

    /// Returns the catalog at a fresh timestamp.
    pub async fn present(&self) -> Result<Arc<Catalog>> {
        self.reach(self.probe().await?).await
    }

    /// Returns the catalog whose version was seen, or a later one.
    pub async fn reach(&self, seen: Observation) -> Result<Arc<Catalog>> {
        Ok(self.advance(seen).await?.catalog)
    }

    /// Returns the catalog whose version was seen.
    pub async fn load(&self, seen: Observation) -> Result<Arc<Catalog>> {
        let Cached { catalog, until } = self.advance(seen).await?;
        if catalog.version() == seen.version {
            return Ok(catalog);
        }
        Ok(Arc::new(Box::pin(descriptors::read(&*self.store, &catalog, until, seen)).await?))
    }

    /// Brings the cache up to a version that was seen, unless it is further.
    async fn advance(&self, seen: Observation) -> Result<Cached> {
        let cached = || lock(&self.cached).clone();
        let known = cached();
        if known.catalog.version() >= seen.version {
            return Ok(known);
        }
        let _turn = self.loading.lock().await;
        let known = cached();
        if known.catalog.version() >= seen.version {
            return Ok(known);
        }
        let catalog =
            Arc::new(Box::pin(descriptors::read(&*self.store, &known.catalog, known.until, seen)).await?);
        self.install(catalog.clone(), seen.timestamp);
        Ok(Cached { catalog, until: seen.timestamp })
    }
}

/// Returns whether a barrier shows that nothing has followed a version.
fn vouches(barrier: u64, version: u64) -> bool {
    (1..=version).contains(&barrier)
}

async fn read_version(store: &dyn Store, at: Option<u64>) -> Result<(u64, Moment)> {
    let read = store.get(VERSION, at).await?;
    Ok((read.value.as_deref().map_or(Ok(0), decode_number)?.cast_unsigned(), read.moment))
}

/// Returns the changes that lead from one version to the next.
pub(crate) fn version_changes(old: u64, new: u64) -> impl Iterator<Item = Change> {
    [version_value(new)].into_iter().chain((old == 0).then(|| (keys::BIRTH.into(), Some(Bytes::new()))))
}

/// Returns the key and the value that store a version. Version 0 is not stored.
pub(crate) fn version_value(version: u64) -> (Bytes, Option<Bytes>) {
    (VERSION, (version > 0).then(|| encode_number(version.cast_signed())))
}

/// Returns the condition that the catalog has a version.
pub(crate) fn version_is(version: u64) -> Condition {
    let (key, value) = version_value(version);
    Condition::Is(key, value)
}
