//! The invariants of Raft groups, checked after every event.
//!
//! The monitor observes each replica from the outside: what it hands to its disk, which of that becomes
//! durable, what it sends, what it applies, and its status. It never looks inside. Each file holds one family
//! of invariants, and the first violation ends the run.
//!
//! | file | invariants |
//! |---|---|
//! | `boot` | starts, and what they find on the disk |
//! | `disk` | the order of writes, and what may never be removed |
//! | `chain`, `ledger` | log matching, by payload; the one committed log |
//! | `commit` | who may commit which entries, and who must hold them |
//! | `election` | one leadership per term, votes, leader completeness |
//! | `replies` | what each message has to wait for |
//! | `apply` | state machines |
//! | `membership` | configurations and ids |
//! | `lease` | leases and read indexes |
//!
//! The simulation must call the methods in this order: `booted` before it handles the first output of a boot;
//! for each output `sent`, then `submitted`, before anything is applied; `durable` before the core is
//! notified; `status` after it has handled all output of the event. On a crash, `durable` for the writes that
//! survived, then `stopped`.

use std::collections::BTreeMap;
use std::fmt;

use raft::{
    Boot, ChangeResult, Entry, HardState, LogIndex, LogPosition, LogWrite, NodeId, Outgoing, RangeId, Round,
    SnapshotMeta, Status, Time,
};

/// Returns a breach of the invariant unless the condition holds.
macro_rules! must {
    ($condition:expr, $invariant:expr, $($detail:tt)+) => {
        if !$condition {
            return Err($crate::monitor::Breach::new($invariant, format!($($detail)+)));
        }
    };
}

mod apply;
mod boot;
mod chain;
mod commit;
mod disk;
mod election;
mod group;
mod lease;
mod ledger;
mod membership;
mod replica;
mod replies;
#[cfg(test)]
mod testing;

use crate::kit::Violation;
use group::Group;

/// A violated invariant.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Breach {
    /// The name of the invariant.
    pub invariant: &'static str,
    /// The observation that contradicts it.
    pub detail: String,
}

impl Breach {
    fn new(invariant: &'static str, detail: String) -> Self {
        Self { invariant, detail }
    }
}

impl From<Breach> for Violation {
    fn from(breach: Breach) -> Self {
        Self::new(breach.invariant, breach.to_string())
    }
}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.detail)
    }
}

impl std::error::Error for Breach {}

/// The state of a replica on disk when it starts.
#[derive(Clone, Copy, Debug)]
pub struct OnDisk<'a> {
    /// Term, vote and the rest of the hard state.
    pub hard: &'a HardState,
    /// The snapshot that the log begins after.
    pub base: &'a SnapshotMeta,
    /// The entries in the log.
    pub entries: &'a [Entry],
}

/// Everything observed of all groups in a run.
#[derive(Clone, Debug)]
pub struct Monitor {
    groups: BTreeMap<RangeId, Group>,
}

impl Monitor {
    /// Creates a monitor for these groups.
    #[must_use]
    pub fn new(groups: &[RangeId]) -> Self {
        Self { groups: groups.iter().map(|range| (*range, Group::default())).collect() }
    }

    fn check(
        &mut self,
        group: RangeId,
        node: NodeId,
        rule: impl FnOnce(&mut Group) -> Result<(), Breach>,
    ) -> Result<(), Breach> {
        rule(self.groups.entry(group).or_default())
            .map_err(|breach| Breach::new(breach.invariant, format!("{group:?} {node:?}: {}", breach.detail)))
    }

    /// A replica starts with this state on its disk, after any open install was finished. Its clock shows
    /// `now`.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn booted(
        &mut self,
        group: RangeId,
        node: NodeId,
        boot: Boot,
        now: Time,
        disk: &OnDisk<'_>,
    ) -> Result<(), Breach> {
        self.check(group, node, |g| g.booted(node, boot, now, disk))
    }

    /// A replica stopped or crashed and lost its memory. Writes in flight that survived were reported with
    /// `durable` before.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn stopped(&mut self, group: RangeId, node: NodeId) -> Result<(), Breach> {
        self.check(group, node, |g| g.stopped(node))
    }

    /// A fault destroyed, corrupted or is about to roll back a replica's disk. From now on the replica may
    /// start with any state, and it still counts as a holder of everything that it held.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn destroyed(&mut self, group: RangeId, node: NodeId) -> Result<(), Breach> {
        self.check(group, node, |g| g.destroyed(node))
    }

    /// The core sends a message. The clock of its node shows `now`.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn sent(
        &mut self,
        group: RangeId,
        node: NodeId,
        outgoing: &Outgoing,
        now: Time,
    ) -> Result<(), Breach> {
        self.check(group, node, |g| g.sent(node, outgoing, now))
    }

    /// A heartbeat arrives at a replica, whose clock shows `now`.
    pub fn heard(&mut self, group: RangeId, node: NodeId, from: NodeId, round: Round, now: Time) {
        self.groups.entry(group).or_default().heard(node, from, round, now);
    }

    /// A write is handed to the disk. The clock of its node shows `now`.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn submitted(
        &mut self,
        group: RangeId,
        node: NodeId,
        write: &LogWrite,
        now: Time,
    ) -> Result<(), Breach> {
        self.check(group, node, |g| g.submitted(node, write, now))
    }

    /// A write became durable; the core does not know it yet.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn durable(&mut self, group: RangeId, node: NodeId, write: &LogWrite) -> Result<(), Breach> {
        self.check(group, node, |g| g.durable(node, write))
    }

    /// The state machine applied an entry.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn applied(&mut self, group: RangeId, node: NodeId, entry: &Entry) -> Result<(), Breach> {
        self.check(group, node, |g| g.applied(node, entry))
    }

    /// The state machine was replaced by a snapshot whose intent is durable; the core does not know it yet.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn installed(&mut self, group: RangeId, node: NodeId, meta: &SnapshotMeta) -> Result<(), Breach> {
        self.check(group, node, |g| g.installed(node, meta))
    }

    /// Returns the highest index that any replica has committed: a read that arrives now must see it.
    #[must_use]
    pub fn committed(&self, group: RangeId) -> LogIndex {
        self.groups.get(&group).map_or(LogIndex::ZERO, |group| group.ledger.last())
    }

    /// Reports the hash of a state machine that has applied everything up to `index`.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn state_hash(
        &mut self,
        group: RangeId,
        node: NodeId,
        index: LogIndex,
        hash: u64,
    ) -> Result<(), Breach> {
        self.check(group, node, |g| g.state_hash(index, hash))
    }

    /// Reports the status of a replica at the end of an event that affected it, after all output was handled.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn status(
        &mut self,
        group: RangeId,
        node: NodeId,
        real_now_ns: u64,
        status: &Status,
    ) -> Result<(), Breach> {
        self.check(group, node, |g| g.status(node, real_now_ns, status))
    }

    /// A client is told that the write at this position succeeded.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn acknowledged(&mut self, group: RangeId, at: LogPosition) -> Result<(), Breach> {
        self.check(group, NodeId(0), |g| g.acknowledged(at))
    }

    /// A leader is about to be asked for a membership change.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn change_asked(&mut self, group: RangeId, node: NodeId) -> Result<(), Breach> {
        self.check(group, node, |g| g.change_asked(node))
    }

    /// A membership call ended.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn change_result(
        &mut self,
        group: RangeId,
        node: NodeId,
        result: &ChangeResult,
    ) -> Result<(), Breach> {
        self.check(group, node, |g| g.change_result(node, result))
    }

    /// Reports which nodes of a group would serve a read by lease at this instant. It can be called at any
    /// time and must include all running nodes.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn lease_check(
        &mut self,
        group: RangeId,
        real_now_ns: u64,
        leases: &[(NodeId, bool)],
    ) -> Result<(), Breach> {
        self.check(group, NodeId(0), |g| g.lease_check(real_now_ns, leases))
    }
}
