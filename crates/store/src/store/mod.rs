//! The store: all replicas of a node. It takes input from peers, clients, administrators, the disk and the clock, and
//! returns outputs that say what to send, write and reply.
//!
//! ```text
//! receive · request · admin · tick · log_persisted · flushed · snapshot_call
//!                │
//!            ┌───▼───┐ poll_output  ┌─ envelopes: send first, in parallel with the write
//!            │ Store ├─────────────►├─ log:       one synced batch ──► log_persisted
//!            └───────┘              ├─ replies:   to clients and administrators
//!                                   ├─ flush:     the data engine ──► flushed
//!                                   ├─ snapshots: for the carrier ──► snapshot_call
//!                                   └─ fault:     stop the process
//! ```
//!
//! The caller passes in all pending input, then takes one output, which is how batches form. The store is
//! deterministic: it has no clock, threads or source of randomness. A caller that has threads can lend them as
//! [`Workers`].

mod admin;
mod admission;
mod asking;
mod belonging;
mod births;
mod catching_up;
mod comparing;
mod deadlines;
mod departure;
mod envelope;
mod errands;
mod flushing;
mod inputs;
mod join;
mod links;
mod listing;
mod log_writes;
mod merges;
mod mirror;
mod notes;
mod open;
mod output;
mod placing;
mod removals;
mod replay;
mod replicas;
mod rounds;
mod router;
mod snapshots;
mod spread;
mod status;
mod strays;
mod sweeps;
mod tolerance;
mod waking;
mod work;

pub use admin::{AdminError, AdminReply, AdminRequest};
pub use belonging::Roster;
pub use comparing::SetBack;
pub use deadlines::SLOT;
pub use envelope::NodeEnvelope;
pub use listing::{Listed, Route};
pub use log_writes::BatchSeq;
pub use output::Output;
pub use placement::{Move, Plan, RangeSample, Reason, Step, Tolerance};
pub use placing::{NodeShare, PlacementStatus};
pub use replicas::RangeCounts;
pub use snapshots::StoreCall;
pub use status::{NodeCounters, NodeStatus};
pub use work::{Alone, Work, Workers};

pub use crate::range_id::FIRST_RANGE;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use raft::{Boot, DiskId, LogPosition, NodeId, Peer, RangeId, ReplicaId, SnapshotId, Target};

use self::admission::Admission;
use self::asking::Asking;
use self::belonging::Belonging;
use self::catching_up::CatchingUp;
use self::comparing::Comparing;
use self::deadlines::Deadlines;
use self::departure::Departure;
use self::errands::Errands;
use self::flushing::Flushing;
use self::join::Joining;
use self::links::Links;
use self::log_writes::LogWrites;
use self::merges::Merges;
use self::placing::Placing;
use self::removals::Removals;
use self::replicas::Replicas;
use self::rounds::Rounds;
use self::spread::Spread;
use self::sweeps::Sweeps;
use self::waking::Waking;
use crate::directory::Directory;
use crate::key_owners::KeyOwners;
use crate::log_store::DiskIdentity;
use crate::replica::{Gathered, History, Host, Now, Peers, Replica, Settings, StoreFault};
use crate::request::Token;
use crate::transaction::Bounds;

/// The environment of a start.
#[derive(Clone, Copy, Debug)]
pub struct Start {
    /// The current time.
    pub now: Now,
    /// A random id, used if the disk is empty.
    pub disk: DiskId,
    /// A random number that tells this boot from one of a copied disk.
    pub nonce: u64,
    /// The seed for election timeouts.
    pub seed: u64,
    /// Free space on the disk.
    pub free_bytes: u64,
}

/// The replicas of a node.
#[derive(Debug)]
pub struct Store<L, E> {
    log: L,
    engine: E,
    settings: Settings,
    seed: u64,
    identity: DiskIdentity,
    belonging: Belonging,
    boot: Boot,
    joining: Joining,
    replicas: Replicas,
    holdings: KeyOwners,
    removals: Removals,
    /// Where keys may be left that no replica has.
    strays: BTreeSet<Bounds>,
    merges: Merges,
    placing: Placing,
    /// Rises when the bounds, the members or the leader of a range may have changed.
    routes_version: u64,
    admission: Admission,
    asking: Asking,
    errands: Errands,
    rounds: Rounds,
    spread: Spread,
    sweeps: Sweeps,
    waking: Waking,
    /// The child to serve first. They take turns, because the size of the replies in an output is limited.
    turn: RangeId,
    departure: Option<Departure>,
    /// The position of the configuration of the first range that the children have been told about.
    members_at: LogPosition,
    /// Whether a leader of the first range has accepted this boot. Until then, the disk may be an old copy.
    is_accepted: bool,
    comparing: Comparing,
    /// Whether any replica has found that the disk lost data.
    has_lost_disk: bool,
    /// Received snapshots that wait until their replica has applied its own log.
    received: BTreeMap<RangeId, (SnapshotId, History)>,
    peers: Peers,
    links: Links,
    /// The time of the last input.
    last: Now,
    /// The ranges that may have work to do.
    dirty: BTreeSet<RangeId>,
    deadlines: Deadlines,
    gathered: Gathered,
    admin_replies: Vec<(Token, Result<AdminReply, AdminError>)>,
    writes: LogWrites,
    /// Intents to install snapshots, with the batch that makes each durable.
    intents: Vec<(BatchSeq, RangeId)>,
    flushing: Flushing,
    catching_up: CatchingUp,
    counters: NodeCounters,
    fault: Option<StoreFault>,
    fault_reported: bool,
}

impl<L, E> Store<L, E> {
    #[expect(clippy::too_many_arguments, reason = "the parts of a store")]
    fn empty(
        log: L,
        engine: E,
        settings: Settings,
        seed: u64,
        now: Now,
        (identity, belonging): (DiskIdentity, Belonging),
        boot: Boot,
        peers: Peers,
    ) -> Self {
        let catching_up = CatchingUp::new(now.time, settings.catch_up_bytes_per_second);
        Self {
            log,
            engine,
            settings,
            seed,
            identity,
            belonging,
            boot,
            joining: Joining::default(),
            replicas: Replicas::default(),
            holdings: KeyOwners::default(),
            removals: Removals::default(),
            strays: BTreeSet::new(),
            merges: Merges::default(),
            placing: Placing::default(),
            routes_version: 0,
            admission: Admission::default(),
            asking: Asking::default(),
            errands: Errands::default(),
            rounds: Rounds::default(),
            spread: Spread::default(),
            sweeps: Sweeps::default(),
            waking: Waking::default(),
            turn: FIRST_RANGE,
            departure: None,
            members_at: LogPosition::default(),
            is_accepted: false,
            comparing: Comparing::new(),
            has_lost_disk: false,
            received: BTreeMap::new(),
            peers,
            links: Links::default(),
            last: now,
            dirty: BTreeSet::new(),
            deadlines: Deadlines::default(),
            gathered: Gathered::default(),
            admin_replies: Vec::new(),
            writes: LogWrites::new(),
            intents: Vec::new(),
            flushing: Flushing::new(now.time),
            catching_up,
            counters: NodeCounters::default(),
            fault: None,
            fault_reported: false,
        }
    }

    fn peer(&self) -> Peer {
        let (_, node) = self.identity.member.unwrap_or_default();
        Peer { node, disk: self.identity.disk, boot: self.boot }
    }

    /// Returns this node's copy of the directory.
    fn directory(&self) -> &Directory {
        static EMPTY: LazyLock<Directory> = LazyLock::new(Directory::default);
        self.replicas.first().map_or(&EMPTY, |first| first.state().directory())
    }

    /// Returns where messages for a member of the cluster go.
    fn target(&self, node: NodeId) -> Option<Target> {
        Some(Target { node, disk: self.replicas.first()?.configuration().members.get(&node)?.disk })
    }

    fn is_alive(&self, node: NodeId) -> bool {
        node == self.peer().node || self.peers.presence.is_alive(node)
    }

    fn add(&mut self, range: RangeId, id: ReplicaId, replica: Replica) {
        self.deadlines.schedule(range, replica.next_deadline());
        self.holdings.update(replica.state());
        self.holdings.raise(range, id);
        self.merges.note(range, replica.state().merging().is_some());
        self.routes_version += 1;
        let standing = replica.standing(&self.host(self.last, range));
        self.replicas.insert(range, replica, standing);
        self.dirty.insert(range);
    }

    /// Calls a replica, and marks it as possibly having work to do.
    fn with<T>(
        &mut self,
        now: Now,
        range: RangeId,
        call: impl FnOnce(&mut Replica, &Host<'_, L, E>, &mut Gathered) -> T,
    ) -> Option<T> {
        let result = self.visit(now, range, call)?;
        self.dirty.insert(range);
        Some(result)
    }

    /// Calls a replica.
    fn visit<T>(
        &mut self,
        now: Now,
        range: RangeId,
        call: impl FnOnce(&mut Replica, &Host<'_, L, E>, &mut Gathered) -> T,
    ) -> Option<T> {
        let Self { log, engine, settings, peers, gathered, replicas, holdings, .. } = self;
        let (issued, (children, busy)) = (self.asking.issued(), replicas.sharing());
        let (replica, system) = replicas.with_system(range)?;
        Some(call(
            replica,
            &Host { now, log, engine, settings, peers, system, issued, children, busy, holdings },
            gathered,
        ))
    }

    /// Returns the environment of a replica.
    fn host(&self, now: Now, range: RangeId) -> Host<'_, L, E> {
        let Self { log, engine, settings, peers, replicas, holdings, .. } = self;
        let (issued, (children, busy)) = (self.asking.issued(), replicas.sharing());
        let system = replicas.first().filter(|_| range != FIRST_RANGE);
        Host { now, log, engine, settings, peers, system, issued, children, busy, holdings }
    }

    /// Calls every replica.
    fn each(&mut self, now: Now, call: impl Fn(&mut Replica, &Host<'_, L, E>)) {
        for range in self.replicas.ids().collect::<Vec<_>>() {
            self.with(now, range, |replica, host, _| call(replica, host));
        }
    }

    fn fail(&mut self, result: Result<(), StoreFault>) {
        if let Err(fault) = result {
            // The first fault is the cause of the others.
            self.fault.get_or_insert(fault);
        }
    }
}
