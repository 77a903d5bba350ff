//! The monitor's view of one replica.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use raft::{
    Boot, BootStart, Configuration, HardState, LogIndex, LogPosition, NodeId, ReadId, Round, SnapshotMeta,
    Term, Time, WriteSeq,
};

use super::chain::{Link, LogView, ORIGIN};
use super::ledger::Ledger;

/// A write in flight to the disk.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    pub(super) seq: WriteSeq,
    pub(super) links: Vec<Link>,
    /// For a reset of the log: the chain at the new base.
    pub(super) base_chain: u64,
}

/// The highest log position acknowledged to the leader of a term.
#[derive(Clone, Copy, Debug)]
pub(super) struct Acked {
    pub(super) term: Term,
    pub(super) matched: LogIndex,
}

/// A replica: the state of its disk, and the actions of its current boot.
#[derive(Clone, Debug)]
pub(super) struct Replica {
    /// The current boot, if the replica is running.
    pub(super) boot: Option<Boot>,
    pub(super) last_boot: Boot,
    /// The log as handed to the disk, which equals the log in memory.
    pub(super) accepted: LogView,
    /// The log as synced.
    pub(super) durable: LogView,
    pub(super) hard_submitted: HardState,
    pub(super) hard: HardState,
    pub(super) pending: VecDeque<Pending>,
    pub(super) last_seq: WriteSeq,
    /// The logs of disks that faults have destroyed.
    pub(super) graves: Vec<LogView>,
    /// A fault destroyed the disk, so the next start may find any state.
    pub(super) destroyed: bool,
    pub(super) acked: Option<Acked>,
    /// The highest index that the state machine on this disk ever reached.
    pub(super) applied_ever: LogIndex,

    // ---- state of the current boot
    /// The commit index, as revealed by its status, messages or writes.
    pub(super) commit: LogIndex,
    /// The commit index in the last status.
    pub(super) shown_commit: LogIndex,
    pub(super) applied: Option<LogIndex>,
    /// The term in which it leads.
    pub(super) leadership: Option<Term>,
    /// The state of the disk at the start of this boot.
    pub(super) start: BootStart,
    /// The index of a snapshot that is in the state machine while the log has not been reset yet.
    pub(super) installing: Option<LogIndex>,
    /// Until this time, promises of earlier boots may be in force.
    pub(super) embargo_until: Time,
    /// Arrival times of recent heartbeat rounds, by leader.
    pub(super) heartbeats: VecDeque<(NodeId, Round, Time)>,
    /// For each leader, the time until which it promised to help no other node.
    pub(super) promises: BTreeMap<NodeId, Time>,
    /// The longest promise given by this boot.
    pub(super) promised: Duration,
    /// The replica no longer takes part.
    pub(super) lost: bool,
    /// The term in which it sent `TimeoutNow`.
    pub(super) handed_over_in: Option<Term>,
    /// For each read request it sent, the index that was committed at that moment.
    pub(super) reads: BTreeMap<ReadId, LogIndex>,
    /// As a leader: the latest heartbeat round that it sent.
    pub(super) round: Round,
    /// The latest round at the time of the last request for a membership change.
    pub(super) round_when_asked: Option<Round>,
    /// The latest round that it acked, with the term. Kept across restarts, because an ack may still be in
    /// flight.
    pub(super) acked_round: (Term, Round),
    /// Committed configurations returned by membership calls in this event.
    pub(super) told: Vec<(LogPosition, Arc<Configuration>)>,
}

impl Replica {
    pub(super) fn new() -> Self {
        let empty = LogView::after(&SnapshotMeta::empty(), ORIGIN);
        Self {
            boot: None,
            last_boot: Boot::default(),
            accepted: empty.clone(),
            durable: empty,
            hard_submitted: HardState::default(),
            hard: HardState::default(),
            pending: VecDeque::new(),
            last_seq: WriteSeq(0),
            graves: Vec::new(),
            destroyed: false,
            acked: None,
            applied_ever: LogIndex::ZERO,
            commit: LogIndex::ZERO,
            shown_commit: LogIndex::ZERO,
            applied: None,
            leadership: None,
            start: BootStart::default(),
            installing: None,
            embargo_until: Time::ZERO,
            heartbeats: VecDeque::new(),
            promises: BTreeMap::new(),
            promised: Duration::ZERO,
            lost: false,
            handed_over_in: None,
            reads: BTreeMap::new(),
            round: Round(0),
            round_when_asked: None,
            acked_round: (Term(0), Round(0)),
            told: Vec::new(),
        }
    }

    /// Another disk, or another state of the same disk, takes the place of the known one. Only the log of a
    /// destroyed disk is remembered.
    pub(super) fn take_disk(&mut self, log: LogView) {
        let grave = std::mem::replace(&mut self.durable, log.clone());
        if self.destroyed {
            self.graves.push(grave);
        }
        self.destroyed = false;
        self.accepted = log;
        self.acked = None;
    }

    /// Forgets everything that was in memory.
    pub(super) fn forget_boot(&mut self) {
        self.boot = None;
        self.accepted = self.durable.clone();
        self.hard_submitted = self.hard;
        self.pending.clear();
        self.last_seq = WriteSeq(0);
        self.commit = LogIndex::ZERO;
        self.shown_commit = LogIndex::ZERO;
        self.applied = None;
        self.leadership = None;
        self.installing = None;
        self.heartbeats.clear();
        self.promises.clear();
        self.promised = Duration::ZERO;
        self.lost = false;
        self.handed_over_in = None;
        self.reads.clear();
        self.round = Round(0);
        self.round_when_asked = None;
        self.told.clear();
    }

    /// Returns whether its disk holds the entry at `index` with this chain, or held it before a fault
    /// destroyed it.
    pub(super) fn holds(&self, index: LogIndex, chain: u64, ledger: &Ledger) -> bool {
        let in_view = |view: &LogView| chain_in(view, index, ledger) == Some(chain);
        in_view(&self.durable) || self.graves.iter().any(in_view)
    }
}

/// Returns the chain of a log at `index`. Compacted entries are committed, so the ledger has their chain.
pub(super) fn chain_in(view: &LogView, index: LogIndex, ledger: &Ledger) -> Option<u64> {
    if index < view.base().index { ledger.chain(index) } else { view.chain(index) }
}
