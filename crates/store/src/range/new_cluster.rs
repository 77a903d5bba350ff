//! The first state of the ranges of a cluster that begins with data.

use std::sync::Arc;

use bytes::Bytes;
use keys::{Bounds, LOWEST_KEY, Timestamp};
use raft::{Configuration, LogIndex, LogPosition, RangeId, SnapshotMeta, Term};
use storage::FIRST_RANGE;
use storage::engine::Batch;
use storage::key::{Local, local};

use super::state::codec;
use super::{Applied, Descriptor, FIRST_USER_RANGE, Policy, RangeKind, RangeState, SplitOrigin};
use crate::command::directory::{Description, Seat};
use crate::command::effects::Ceiling;
use crate::command::intent::Holder;
use crate::command::layout::Layout;
use crate::types::ClusterVersion;

/// What every log begins after. It is not the start of a log, so later members need a snapshot.
const BASE: LogPosition = LogPosition { index: LogIndex(1), term: Term(1) };
/// The epoch of all ranges, as after a first split.
const EPOCH: u64 = 2;

/// A cluster that begins with data, as if it had been split before its first election.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewCluster {
    /// Its members.
    pub members: Arc<Configuration>,
    /// Its first timestamp and its GC threshold. It is above all versions.
    pub opening: Timestamp,
    /// Its user ranges, in the order of their keys. Together they have all keys.
    pub ranges: Vec<NewRange>,
    /// Its encoded policy. Empty if it has none.
    pub policy: Bytes,
    /// Its layout.
    pub layout: Layout,
    /// Where its data come from. The store does not interpret this.
    pub origin: Bytes,
    /// Whether it gets an [etcd keyspace](super::etcd::NewKeyspace) before it starts.
    pub has_etcd: bool,
}

/// A user range of a [`NewCluster`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewRange {
    /// Its keys. The first range starts at [`LOWEST_KEY`].
    pub bounds: Bounds,
    /// Its voters.
    pub members: Arc<Configuration>,
    /// Whether it must not be merged into the range before it.
    pub is_pinned: bool,
    /// About the size of its versions.
    pub bytes: u64,
    /// The holders of the intents that it begins with. Its leader judges them by their records, as usual.
    pub holders: Vec<Holder>,
}

impl NewCluster {
    /// Returns the user ranges with their ids.
    pub(crate) fn user_ranges(&self) -> impl Iterator<Item = (RangeId, &NewRange)> {
        (FIRST_USER_RANGE.0..).map(RangeId).zip(&self.ranges)
    }

    /// Returns what the log of a range with these members begins after.
    pub(crate) fn base(members: &Arc<Configuration>) -> SnapshotMeta {
        SnapshotMeta { last: BASE, configuration: Arc::clone(members), configuration_at: BASE }
    }

    /// Returns the lowest cluster version that has everything in the first state. Each member writes that state by
    /// itself, so all releases must choose alike. The first leader then raises the version.
    fn first_version(&self) -> ClusterVersion {
        let (with_origin, with_regions, with_etcd) =
            (ClusterVersion(9), ClusterVersion(11), ClusterVersion(12));
        if self.ranges.iter().any(|range| !range.holders.is_empty()) {
            ClusterVersion::INTENTS
        } else if self.has_etcd {
            with_etcd
        } else if self.layout.regions.is_empty() {
            with_origin
        } else {
            with_regions
        }
    }

    fn state(&self, range: RangeId, kind: RangeKind, Bounds { start, end }: Bounds) -> RangeState {
        RangeState {
            applied: Applied { position: BASE, timestamp: self.opening, last_write: self.opening },
            descriptor: Descriptor { kind, epoch: EPOCH, start, end },
            cluster_version: self.first_version(),
            gc_threshold: self.opening,
            ..RangeState::empty(range, ClusterVersion::NEWEST)
        }
    }

    /// Returns the changes that store the state of a user range.
    pub(crate) fn user_state(&self, range: RangeId, of: &NewRange) -> Batch {
        let origin = SplitOrigin { parent: FIRST_RANGE, at: BASE, configuration: Arc::clone(&of.members) };
        let mut state = self.state(range, RangeKind::User, of.bounds.clone());
        of.holders.iter().for_each(|holder| state.holders.insert(holder.clone()));
        RangeState { origin: Some(origin), is_pinned: of.is_pinned, ..state }.stored()
    }

    /// Returns the changes that store the state of the system range.
    pub(crate) fn system_state(&self) -> Batch {
        let no_keys = Bounds { start: Bytes::new(), end: Bytes::from_static(LOWEST_KEY) };
        let mut batch = self.state(FIRST_RANGE, RangeKind::System, no_keys).stored();
        let mut put = |what, value| batch.put(local(FIRST_RANGE, what), value);
        let next_range = RangeId(FIRST_USER_RANGE.0 + self.ranges.len() as u64);
        put(Local::Ceiling, codec::encode_ceiling(Ceiling { timestamp: self.opening, next_range }));
        put(Local::Term(BASE.index), codec::encode_term(BASE.term));
        put(Local::SessionFloor, codec::encode_timestamp(self.opening));
        put(Local::Layout, codec::encode_layout(&self.layout));
        put(Local::ClusterOrigin, codec::encode_cluster_origin(&self.origin));
        if !self.policy.is_empty() {
            let policy = Policy { version: self.opening, content: self.policy.clone() };
            put(Local::Policy, codec::encode_policy(&policy));
        }
        for (range, of) in self.user_ranges() {
            put(Local::Description(range), codec::encode_description(&of.description(range)));
        }
        batch
    }
}

impl NewRange {
    fn description(&self, range: RangeId) -> Description {
        let seats = self.members.members.iter();
        Description {
            are_learners_fed: false,
            range,
            epoch: EPOCH,
            bounds: self.bounds.clone(),
            term: BASE.term,
            leader: self.members.voters().next().unwrap_or_default(),
            members_at: BASE.index,
            seats: seats.map(|(&node, of)| Seat { node, replica: of.replica, is_voter: true }).collect(),
            next_replica: self.members.next_replica,
            is_pinned: self.is_pinned,
            may_merge: false,
            bytes: self.bytes,
            stored_bytes: self.bytes,
            load: 0,
        }
    }
}
