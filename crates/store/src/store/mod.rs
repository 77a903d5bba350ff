//! The store: all replicas of a node. It takes input from peers, clients, administrators, the disk and the clock, and
//! returns outputs that say what to send and write.
//!
//! ```text
//! receive · request · admin · tick · log_persisted · flushed · snapshot_call · planned
//!                │
//!            ┌───▼───┐ poll_output  ┌─ envelopes: send first, in parallel with the write
//!            │ Store ├─────────────►├─ log:       one synced batch ──► log_persisted
//!            └───────┘              ├─ responses:   to clients and administrators
//!                                   ├─ flush:     the data engine ──► flushed
//!                                   ├─ snapshots: for the snapshot worker ──► snapshot_call
//!                                   ├─ plan:      where replicas should be ──► planned
//!                                   └─ fault:     stop the process
//! ```
//!
//! The caller passes in all pending input, then takes one output, which is how batches form. The store is
//! deterministic: it has no clock, threads or source of randomness. A caller that has threads can lend them as
//! [`Workers`].
//!
//! The state is in parts. Each keeps its fields private, is told of events, and does not know the [`Store`]. The store
//! coordinates them, and is the only one to call the replicas. A folder has a part and the coordination around it:
//!
//! ```text
//! disk        the log store and the data engine, log batches in flight, flushes
//! membership  whose disk this is, joining, decommissioning, the check after a restore
//! replicas    the replicas and the keys they own: creation, snapshots, merges, removal
//! scheduler   which range works when: deadlines, worker threads, paced background work
//! router      requests to their ranges, admission control and throttling, requests between ranges
//! oracle      the client of the timestamp oracle
//! network     envelopes, and detours around cut links
//! balancer    where replicas and leaders should be
//! ```

mod admin;
mod balancer;
mod control;
mod disk;
mod inputs;
mod listing;
mod membership;
mod network;
mod new_disk;
mod open;
mod oracle;
mod output;
mod replicas;
mod router;
mod routes;
mod scheduler;
mod status;

pub use admin::{AdminError, AdminRequest, AdminResponse};
pub use balancer::{NodeShare, PlacementStatus, PlanJob, Planned};
pub use disk::BatchSeq;
pub use listing::Listed;
pub use membership::{Roster, SetBack};
pub use network::{NodeEnvelope, PeerTooOld};
pub use new_disk::initialize_disk;
pub use output::Output;
pub use placement::{Move, MoveStep, Plan, RangeSample, Reason, RuleState, RuleStatus, Tolerance};
pub use replicas::{RangeCounts, StoreCall};
pub use router::{OVERRUN_PERCENT, STOPPED_PERCENT};
pub use routes::{Route, Routes};
pub use scheduler::{Alone, SLOT, Work, Workers};
pub use status::{NodeCounters, NodeStatus};

use raft::{DiskId, RangeId};

use self::balancer::{Balancer, LeaderBalancer};
use self::disk::Disk;
use self::membership::{Decommission, Membership, RestoreCheck};
use self::network::Links;
use self::oracle::OracleClient;
use self::replicas::Replicas;
use self::router::{Admission, InternalRequests, Throttle};
use self::scheduler::{CatchUp, Scheduler};
use crate::command::request::Token;
use crate::replica::{Context, Now, Outbox, Peers, Replica, Settings, StoreFault};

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
    settings: Settings,
    /// The time of the last input.
    last: Now,

    disk: Disk<L, E>,
    membership: Membership,
    decommission: Decommission,
    restore_check: RestoreCheck,
    replicas: Replicas,
    scheduler: Scheduler,
    catch_up: CatchUp,
    admission: Admission,
    throttle: Throttle,
    internal: InternalRequests,
    oracle: OracleClient,
    peers: Peers,
    links: Links,
    balancer: Balancer,
    leaders: LeaderBalancer,

    outbox: Outbox,
    admin_responses: Vec<(Token, Result<AdminResponse, AdminError>)>,
    counters: NodeCounters,
    fault: Option<StoreFault>,
    fault_reported: bool,
}

impl<L, E> Store<L, E> {
    fn empty(disk: Disk<L, E>, membership: Membership, settings: Settings, start: &Start) -> Self {
        Self {
            last: start.now,
            disk,
            membership,
            decommission: Decommission::default(),
            restore_check: RestoreCheck::new(),
            replicas: Replicas::new(start.seed),
            scheduler: Scheduler::default(),
            catch_up: CatchUp::new(start.now.time, settings.catch_up_bytes_per_second),
            admission: Admission::default(),
            throttle: Throttle::default(),
            internal: InternalRequests::default(),
            oracle: OracleClient::default(),
            peers: Peers::new(start.free_bytes, settings.reserve_bytes, settings.supported),
            links: Links::default(),
            balancer: Balancer::default(),
            leaders: LeaderBalancer::default(),
            outbox: Outbox::default(),
            admin_responses: Vec::new(),
            counters: NodeCounters::default(),
            fault: None,
            fault_reported: false,
            settings,
        }
    }

    /// Calls a replica, and marks it as possibly having work to do.
    fn with<T>(
        &mut self,
        now: Now,
        range: RangeId,
        call: impl FnOnce(&mut Replica, &Context<'_, L, E>, &mut Outbox) -> T,
    ) -> Option<T> {
        let result = self.visit(now, range, call)?;
        self.scheduler.mark(range);
        Some(result)
    }

    /// Calls a replica.
    fn visit<T>(
        &mut self,
        now: Now,
        range: RangeId,
        call: impl FnOnce(&mut Replica, &Context<'_, L, E>, &mut Outbox) -> T,
    ) -> Option<T> {
        let Self { disk, settings, peers, outbox, replicas, .. } = self;
        let (log, engine) = (disk.log(), disk.engine());
        let issued = self.oracle.issued();
        let RangeCounts { replicas: user_ranges, busy, lease_bytes, row_lock_bytes, .. } = replicas.sharing();
        let (replica, system, key_owners) = replicas.enter(range)?;
        Some(call(
            replica,
            &Context {
                now,
                log,
                synced_at: disk.synced_at(),
                engine,
                settings,
                peers,
                system,
                issued,
                user_ranges,
                busy,
                lease_bytes,
                row_lock_bytes,
                key_owners,
            },
            outbox,
        ))
    }

    /// Returns the environment of a replica.
    fn context(&self, now: Now, range: RangeId) -> Context<'_, L, E> {
        let Self { disk, settings, peers, replicas, .. } = self;
        let (log, engine) = (disk.log(), disk.engine());
        let issued = self.oracle.issued();
        let RangeCounts { replicas: user_ranges, busy, lease_bytes, row_lock_bytes, .. } = replicas.sharing();
        let (system, key_owners) = (replicas.system_for(range), replicas.key_owners());
        Context {
            now,
            log,
            synced_at: disk.synced_at(),
            engine,
            settings,
            peers,
            system,
            issued,
            user_ranges,
            busy,
            lease_bytes,
            row_lock_bytes,
            key_owners,
        }
    }

    /// Calls every replica.
    fn each(&mut self, now: Now, call: impl Fn(&mut Replica, &Context<'_, L, E>)) {
        for range in self.replicas.ids().collect::<Vec<_>>() {
            self.with(now, range, |replica, context, _| call(replica, context));
        }
    }

    fn fail(&mut self, result: Result<(), StoreFault>) {
        if let Err(fault) = result {
            // The first fault is the cause of the others.
            self.fault.get_or_insert(fault);
        }
    }
}
