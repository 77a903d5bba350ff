//! What was injected into whole nodes, and which rare paths the nodes and their clients reached.

use std::collections::BTreeSet;

use raft::Counters;
use store::command::effects::Body;
use store::command::intent::KeySet;
use store::command::request::{
    Consistency, Operation, Read, Request, RequestError, Response, Write, WriteOutcome,
};
use store::range::RangeKind;
use store::replica::ReplicaStatus;
use store::snapshot_worker;
use store::store::NodeStatus;

use super::history::{Done, Outcome};
use super::holders::is_expiry;
use super::model::Model;
use crate::kit::coverage::{Counts, Table};
use crate::marks;

marks! {
    Crash => "fault: crash",
    CrashBeforeSubmit => "fault: crash before a log batch was submitted",
    CrashAfterSubmit => "fault: crash after a log batch was submitted",
    CrashAfterSync => "fault: crash between a sync and its notice",
    CrashAfterNotice => "fault: crash after the notice of a sync",
    CrashAfterFlush => "fault: crash after a flush of the data",
    CrashBeforeIngest => "fault: crash between the removal of old data and the ingest",
    CrashAfterIngest => "fault: crash between a snapshot's ingest and the log reset",
    CrashMidTransfer => "fault: crash in the middle of a snapshot transfer",
    CrashSeveral => "fault: several processes crashed at once",
    CrashAll => "fault: all processes crashed at once",
    UnsyncedLost => "fault: crash with log batches not synced",
    UnflushedLost => "fault: crash with data not flushed",
    TornRecord => "fault: torn log record",
    Pause => "fault: pause",
    Suspend => "fault: all machines suspended for a minute or two",
    Partition => "fault: partition",
    PartitionOneWay => "fault: one-way partition",
    Storm => "fault: network storm",
    PacketLost => "fault: packet lost",
    PacketTwice => "fault: packet duplicated",
    PacketReordered => "fault: packet reordered",
    PacketOld => "fault: packet of an earlier process delivered",
    WireFlip => "fault: bit flipped on the wire",
    LaneStall => "fault: one stream stalled",
    Fade => "fault: late responses, then cut off",
    DiskStall => "fault: disk stall",
    SlowDisk => "fault: slow disk",
    Congested => "fault: compactions fall behind",
    FlushesBehind => "fault: flushes fall behind",
    Suspected => "fault: a host is reported as down",
    DiskFailed => "fault: sync, flush or write failed",
    LogFlip => "fault: log record damaged",
    EntryFlip => "fault: bit of an entry flipped below the log's checksum",
    DamageFound => "path: damage stopped a process",
    Wipe => "fault: disk wiped",
    Rollback => "fault: disk rolled back",
    DataLost => "fault: data older than the log, or lost",
    LostDisk => "path: disk that lost data recognised",
    ShortOfSpace => "fault: short of space",
    DiskReserve => "path: write refused, disk reserve",
    Drift => "fault: clock rate changed",
    WallJump => "fault: wall clock jump",
    Transfer => "operator: leadership transfer requested",
    Changed => "operator: change made",
    ChangeRefused => "operator: change refused",
    ChangeLost => "operator: leadership lost during a change",
    Replaced => "operator: destroyed member removed",
    Retired => "operator: removed member's disk deleted",
    BegunAgain => "operator: second bootstrap refused",
    Removed => "path: removed node learned of its removal",
    InputsBatched => "path: output taken later, after further inputs",
    Restarted => "path: restart with data",
    IntentFinished => "path: restart finished a snapshot install",
    Exported => "path: snapshot made",
    Received => "path: snapshot received",
    TransferFailed => "path: snapshot transfer failed",
    NoSpace => "path: snapshot refused, no space",
    Unneeded => "path: snapshot received but not needed",
    Installed => "path: snapshot installed",
    LogCut => "path: log cut",
    Collected => "path: GC threshold raised",
    Dropped => "path: version dropped by a compaction",
    Compared => "check: state compared with the model",
    DamagedMessage => "path: damaged message dropped",
    ClockJump => "path: wall clock jump noticed",
    Elected => "core: elections won",
    Truncated => "core: entries truncated",
    Written => "client: written",
    RangeDeleted => "client: DeleteRange",
    RangeDeletedBeside => "client: DeleteRange with other operations",
    ConditionFailed => "client: condition failed",
    Read => "client: linearizable read",
    SnapshotRead => "client: snapshot read",
    StaleRead => "client: stale read",
    Paged => "client: page with more rows to follow",
    Session => "client: session opened",
    SessionClosed => "client: session closed",
    SettledDone => "client: unknown write settled, executed",
    SettledNever => "client: unknown write settled, given up",
    NumberReused => "client: refused, another write had its number",
    Held => "client: hold",
    Unknown => "client: outcome unknown",
    Expired => "client: refused, session expired",
    TooOld => "client: refused, timestamp too old",
    InTheFuture => "client: refused, timestamp in the future",
    TooStale => "client: refused, too stale",
    Invalid => "client: refused, contradictory operations",
    TooLarge => "client: refused, too large",
    LatestRead => "client: plain get",
    EmptyPage => "client: empty page at the end of a range",
    Split => "ranges: split",
    ManyRanges => "ranges: split into more than eight",
    PowerLossAtSplit => "ranges: all processes crashed right after a split",
    WipeAtSplit => "ranges: disk wiped right after a split",
    SplitOnlyInLog => "ranges: start with a child's log but not its data",
    SplitOnlyInData => "ranges: start with a child's data but not its log",
    SplitBySnapshot => "ranges: parent skipped a split by a snapshot",
    InitializedBySnapshot => "ranges: user range initialized from a snapshot",
    UninitializedVoted => "ranges: uninitialized replica seen with a vote",
    Quiescent => "ranges: replica seen quiescent during the faults",
    RangeMessageLost => "ranges: message of one range lost",
    ControlLate => "ranges: control messages between nodes late",
    Relayed => "ranges: envelope sent around a cut link",
    LinkCut => "ranges: progress checked with a link cut",
    LinkCutOneWay => "ranges: progress checked with a link cut in one direction",
    OracleLinkCut => "ranges: progress checked with a link of the oracle cut",
    OracleTimeout => "ranges: request to the oracle ended without an answer",
    UserRangeTransfer => "ranges: leadership transfer of a user range requested",
    UserRangeRollback => "ranges: disk rolled back, visible only in a user range",
    RetriedAcrossSplit => "ranges: outcome repeated for a write that now spans ranges",
    Resigned => "ranges: process resigned",
    ChangedWithRanges => "ranges: members changed",
    RangesBehind => "ranges: removal refused, ranges have yet to leave",
    SessionsUsed => "ranges: use of sessions reported",
    SessionsForgotten => "ranges: records of sessions dropped",
    UserRangeCollected => "ranges: replica of a user range seen with a GC threshold",
    WorkShared => "ranges: step shared by several threads",
    SplitBySize => "ranges: split by size",
    SplitByLoad => "ranges: split by load",
    Moved => "moves: members of a user range changed",
    ReplicaRemoved => "moves: replica removed",
    Returned => "moves: replica created where one was removed",
    KeysCleared => "moves: keys without a replica cleared",
    MergeBegun => "moves: merge begun, or right half frozen",
    Merged => "moves: merged",
    MergeAborted => "moves: merge given up",
    Thawed => "moves: right half thawed",
    Begun => "transactions: begun",
    Claimed => "transactions: keys claimed",
    ClaimsReleased => "transactions: claims released",
    ClaimAbandoned => "transactions: claims abandoned",
    ClaimExpired => "transactions: claims expired",
    CommittedInOne => "transactions: commit proposed in one range",
    CommittedAcross => "transactions: committed over two ranges",
    CommittedAcrossMany => "transactions: committed over three or more ranges",
    Conflict => "transactions: conflict",
    ConflictRecorded => "transactions: conflict recorded in a session",
    Repeated => "transactions: committed after a repeat",
    SnapshotTooOld => "transactions: refused, snapshot too old",
    StartedOver => "transactions: coordinator started over",
    Waited => "transactions: request waited",
    WaitedTooLong => "transactions: request waited too long",
    LockDiscarded => "transactions: lock discarded",
    LockStranded => "transactions: refused, the anchor of a lock does not answer",
    LockCleared => "transactions: left lock cleared",
    LateLock => "transactions: lock written after its commit",
    LocksSplit => "transactions: child created with locks",
    CommitsSplit => "transactions: child created with commit records",
    StagedCommitted => "staging: committed at the first attempt",
    StagedReplayCommitted => "staging: committed after a replay under locks",
    DecidedTooLate => "staging: decision refused, the record had expired",
    OwnerDiedOpen => "staging: owner died before its decision",
    OwnerDiedCommitted => "staging: owner died after its decision",
    CommittedUnderLocks => "row locks: committed under them",
    RowLockRefused => "row locks: another session was in the way",
    RowLockLost => "row locks: lost before their commit",
    SpanStaged => "staging: span locked",
    IntentReplaced => "staging: intent replaced by a later attempt",
    IntentCommitted => "staging: intent turned into a version",
    IntentDiscarded => "staging: intent discarded",
    ResolvedInPart => "staging: only some intents of a holder resolved",
    LateIntent => "staging: intent stored after its commit",
    LockedOut => "staging: request refused because of an open owner",
    IntentsSplit => "staging: intents resolved on both sides of a split",
    IntentsInSnapshot => "staging: snapshot with intents installed",
    WatchedAcrossRanges => "watches: transaction over several ranges delivered",
    WatchBrokeInTransaction => "watches: stream broke in the middle of a transaction",
    WatchOverflowed => "watches: events dropped, to be read again",
    WatchTooOld => "watches: ended as too old",
    LeaseRenewed => "leases: kept alive",
    LeaseExpired => "leases: expired",
    FencedOut => "leases: write refused because its lock was lost",
    StepLate => "transactions: control message late",
    StepTwice => "transactions: control message duplicated",
    LeaderStruck => "transactions: leader crashed or cut off during a commit",
    RegionLost => "regions: a region was cut off or crashed",
    LocalWrite => "regions: a write took a prefetched timestamp",
    EtcdChangedTwice => "etcd: key changed twice in one revision",
    EtcdExpired => "etcd: lease with several keys expired",
    EtcdAged => "etcd: compacted by age",
    EtcdCollected => "etcd: GC threshold raised",
    EtcdFollowerRead => "etcd: linearizable read on a follower",
    EtcdWatched => "etcd: events delivered",
    EtcdProgress => "etcd: progress of several watches reported",
    EtcdNotified => "etcd: progress of a quiet watch reported",
    EtcdResumedBehind => "etcd: watch resumed on a node that is behind it",
    EtcdWatchOverflowed => "etcd: events dropped, to be read again",
    EtcdWatchOvertaken => "etcd: running watch ended as compacted",
}

/// Counts of every mark.
pub type Coverage = Counts<Mark>;

impl Coverage {
    /// Adds what a store that stops has counted.
    pub fn add_node(&mut self, status: &NodeStatus, replicas: &[ReplicaStatus]) {
        self.add(Mark::DamagedMessage, status.counters.damaged_messages);
        self.add(Mark::ClockJump, status.counters.clock_jumps);
        self.add(Mark::OracleTimeout, status.counters.timestamp_timeouts);
        self.add(Mark::LocalWrite, status.counters.local_writes);
        let transactions = &status.counters.transactions;
        self.add(Mark::CommittedInOne, transactions.commits_in_one_range);
        self.add(Mark::StartedOver, transactions.restarts);
        self.add(Mark::Waited, transactions.waits);
        self.add(Mark::WaitedTooLong, transactions.timeouts);
        self.add(Mark::LockCleared, transactions.locks_cleared);
        self.add(Mark::ClaimExpired, transactions.claims_expired);
        self.add(Mark::IntentCommitted, transactions.intents_committed);
        self.add(Mark::IntentDiscarded, transactions.intents_discarded);
        self.add(Mark::LockedOut, transactions.locked_out);
        for replica in replicas {
            self.hit_if(
                RangeKind::initial(replica.range).is_placed() && replica.gc_threshold.0 > 0,
                Mark::UserRangeCollected,
            );
            let Counters { elections_won, truncated, .. } = replica.counters;
            self.add(Mark::Elected, elections_won);
            self.add(Mark::Truncated, truncated);
        }
    }

    /// Adds what a snapshot worker that stops has counted.
    pub fn add_snapshot_worker(&mut self, counters: &snapshot_worker::Counters) {
        self.add(Mark::Exported, counters.exported);
        self.add(Mark::Received, counters.received);
        self.add(Mark::TransferFailed, counters.failed);
        self.add(Mark::NoSpace, counters.no_space);
    }

    /// Adds what the ranges have logged.
    pub fn add_commands(&mut self, model: &Model) {
        let (mut decided, mut ended) = (BTreeSet::new(), BTreeSet::new());
        for effects in model.commands.values() {
            decided.extend(model.decides(effects));
            self.hit(match &effects.body {
                Body::Stage(staged) if decided.contains(&staged.owner.opened) => Mark::LateIntent,
                Body::Stage(staged) if !staged.spans.is_empty() => Mark::SpanStaged,
                Body::Stage(staged) if staged.intents.iter().any(|new| new.replaces.is_some()) => {
                    Mark::IntentReplaced
                }
                Body::ResolveIntents(resolved) if resolved.left != Some(KeySet::default()) => {
                    Mark::ResolvedInPart
                }
                Body::ResolveIntents(resolved) if !ended.insert(resolved.holder) => Mark::IntentsSplit,
                Body::SessionsUsed(_) => Mark::SessionsUsed,
                Body::ForgetSessions(_) => Mark::SessionsForgotten,
                Body::Commit(_, commit) if commit.parts.len() > 1 => Mark::CommittedAcrossMany,
                Body::Commit(_, commit) if commit.parts.len() == 1 => Mark::CommittedAcross,
                Body::KeepAlive(_) => Mark::LeaseRenewed,
                body if is_expiry(body) => Mark::LeaseExpired,
                Body::Conflict(_) => Mark::ConflictRecorded,
                Body::Resolve { committed: None, .. } => Mark::LockDiscarded,
                Body::Lock(lock)
                    if model.committed(lock.transaction).is_some_and(|at| at < lock.written_at) =>
                {
                    Mark::LateLock
                }
                _ => continue,
            });
        }
    }

    /// Adds what clients met.
    pub fn add_history(&mut self, history: &[Done]) {
        for done in history {
            let mark = match (&done.request, &done.outcome) {
                (_, Outcome::Unknown) => Mark::Unknown,
                (_, Outcome::Refused(RequestError::SessionExpired { .. })) => Mark::Expired,
                (Request::Write(_), Outcome::Refused(RequestError::TooOld { .. })) => Mark::SnapshotTooOld,
                (_, Outcome::Refused(RequestError::TooOld { .. })) => Mark::TooOld,
                (_, Outcome::Refused(RequestError::InTheFuture { .. })) => Mark::InTheFuture,
                (_, Outcome::Refused(RequestError::TooStale)) => Mark::TooStale,
                (_, Outcome::Refused(RequestError::Invalid { .. })) => Mark::Invalid,
                (_, Outcome::Refused(_)) => continue,
                (Request::Begin, _) => Mark::Begun,
                (Request::Claim { .. }, _) => Mark::Claimed,
                (Request::ReleaseClaims { .. }, _) => Mark::ClaimsReleased,
                (_, Outcome::Answered(Response::Write(WriteOutcome::Conflict { .. }))) => Mark::Conflict,
                (_, Outcome::Answered(Response::Write(WriteOutcome::ConditionFailed { .. }))) => {
                    Mark::ConditionFailed
                }
                (Request::Write(Write { operations, .. }), _)
                    if operations.iter().any(|one| matches!(one, Operation::DeleteRange { .. })) =>
                {
                    if operations.len() > 1 {
                        Mark::RangeDeletedBeside
                    } else {
                        Mark::RangeDeleted
                    }
                }
                (Request::Write(_), _) => Mark::Written,
                (_, Outcome::Answered(Response::Page { page, .. })) if page.resume.is_some() => {
                    if page.rows.is_empty() { Mark::EmptyPage } else { Mark::Paged }
                }
                (Request::Read(Read { consistency: Consistency::Snapshot(_), .. }), _) => Mark::SnapshotRead,
                (Request::Read(Read { consistency: Consistency::Stale(_), .. }), _) => Mark::StaleRead,
                (Request::Read(Read { consistency: Consistency::Latest, .. }), _) => Mark::LatestRead,
                (Request::Read(_), _) => Mark::Read,
                (Request::OpenSession, _) => Mark::Session,
                (Request::CloseSession { .. }, _) => Mark::SessionClosed,
                _ => Mark::Held,
            };
            self.hit(mark);
        }
    }

    /// Every line of the table.
    pub fn table(&self) -> Table {
        Table(self.lines().collect())
    }
}
