//! What was injected into groups, and which rare paths were reached.

use raft::Counters;

use crate::kit::coverage::{Counts, Table};
use crate::marks;

marks! {
    Crash => "fault: crash",
    CrashBeforeSubmit => "fault: crash before a write was submitted",
    CrashAfterSubmit => "fault: crash after a write was submitted",
    CrashAfterSync => "fault: crash between a sync and its notice",
    CrashAfterNotice => "fault: crash after the notice of a sync",
    CrashBeforeApply => "fault: crash before an apply",
    CrashMidApply => "fault: crash in the middle of an apply",
    CrashAfterFlush => "fault: crash after a flush of the state machine",
    CrashBeforeIngest => "fault: crash between a snapshot's intent and its ingest",
    CrashAfterIngest => "fault: crash between a snapshot's ingest and the log reset",
    CrashMidTransfer => "fault: crash in the middle of a snapshot transfer",
    CrashSeveral => "fault: several processes crashed at once",
    CrashAll => "fault: all processes crashed at once",
    UnsyncedLost => "fault: unsynced writes lost",
    UnsyncedKept => "fault: unsynced writes survived",
    TornRecord => "fault: torn record",
    PartialSend => "fault: crash with only some messages sent",
    Pause => "fault: pause",
    PartitionSymmetric => "fault: symmetric partition",
    PartitionOneWay => "fault: asymmetric partition",
    PartitionBridge => "fault: bridge partition",
    PartitionIsolate => "fault: isolated host",
    PartitionPair => "fault: link between two hosts cut",
    Storm => "fault: network storm",
    PacketLost => "fault: packet lost",
    PacketTwice => "fault: packet duplicated",
    PacketReordered => "fault: packet reordered",
    PacketOld => "fault: packet of an earlier process delivered",
    LaneStall => "fault: one stream stalled",
    Fade => "fault: late replies, then cut off",
    DiskStall => "fault: disk stall",
    FsyncError => "fault: fsync error",
    BitFlip => "fault: bit flip found at restart",
    Wipe => "fault: disk wiped",
    Rollback => "fault: disk rolled back",
    Drift => "fault: clock rate changed",
    WallJump => "fault: wall clock jump",
    Campaign => "fault: campaign without reason",
    Suspected => "fault: a host is reported as down",
    Transfer => "operator: leadership transfer requested",
    Reserve => "operator: reservation",
    Abandon => "operator: reservation abandoned",
    AddLearner => "operator: learner added",
    Promote => "operator: learner promoted",
    Demote => "operator: voter demoted",
    Remove => "operator: member removed",
    RemoveLeader => "operator: leader removed",
    DemoteLeader => "operator: leader demoted",
    List => "operator: several changes in one call",
    Fenced => "operator: stale fence refused",
    Repeated => "operator: repeated call succeeded",
    Rival => "operator: change refused, another in progress",
    ChangeLost => "operator: leadership lost during a change",
    NoQuorum => "operator: change refused for lack of a quorum",
    NotCaughtUp => "operator: promotion refused, not caught up",
    Replaced => "operator: destroyed member removed",
    Retired => "operator: removed member's disk deleted",
    Busy => "path: proposal refused, budget used up",
    TooLarge => "path: proposal refused, too large",
    Overwritten => "path: write definitely failed, overwritten",
    Unknown => "path: write with unknown outcome",
    ReadByLease => "path: read by lease",
    ReadByRound => "path: read by a round on the leader",
    ReadOnFollower => "path: read on a follower",
    ReadOnLearner => "path: read on a learner",
    ReadFailed => "path: read failed",
    LostDisk => "path: rolled back disk recognised",
    IntentFinished => "path: restart finished a snapshot install",
    TransferResumed => "path: snapshot transfer resumed",
    TransferFailed => "path: snapshot transfer given up",
    SnapshotReused => "path: snapshot offered again",
    Replayed => "path: restart replays entries",
    StaleLogRead => "path: log read completed late",
    ManyGroups => "path: several groups on one host",
    Compacted => "path: log compacted",
}

/// Counts of every mark and of the cores' own counters.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    marks: Counts<Mark>,
    core: Counters,
}

impl Coverage {
    /// Counts once.
    pub fn hit(&mut self, mark: Mark) {
        self.marks.hit(mark);
    }

    /// Counts once if `condition` holds.
    pub fn hit_if(&mut self, condition: bool, mark: Mark) {
        self.marks.hit_if(condition, mark);
    }

    /// Adds the counters of a core that stops.
    pub fn add_core(&mut self, c: &Counters) {
        let sum = &mut self.core;
        sum.identity_drops += c.identity_drops;
        sum.bad_messages += c.bad_messages;
        sum.stale_replies += c.stale_replies;
        sum.overload_drops += c.overload_drops;
        sum.campaigns += c.campaigns;
        sum.elections_won += c.elections_won;
        sum.quorum_lost += c.quorum_lost;
        sum.disk_stalls += c.disk_stalls;
        sum.slept += c.slept;
        sum.lease_reads += c.lease_reads;
        sum.index_reads += c.index_reads;
        sum.reads_after_transfer += c.reads_after_transfer;
        sum.truncated += c.truncated;
        sum.configuration_rollbacks += c.configuration_rollbacks;
        sum.snapshots_installed += c.snapshots_installed;
        sum.snapshots_refused += c.snapshots_refused;
        sum.snapshots_overtaken += c.snapshots_overtaken;
        sum.transfers_sent += c.transfers_sent;
        sum.lost_disks += c.lost_disks;
        sum.log_reads += c.log_reads;
        sum.clock_jumps += c.clock_jumps;
    }

    /// Every line of the table, and whether a zero there is a hole.
    #[must_use]
    pub fn table(&self) -> Table {
        let c = &self.core;
        // Messages between replicas of one version are never malformed.
        let core = [
            ("core: messages dropped for their identity", c.identity_drops, true),
            ("core: malformed messages", c.bad_messages, false),
            ("core: stale replies", c.stale_replies, true),
            ("core: appends dropped, disk behind", c.overload_drops, true),
            ("core: campaigns", c.campaigns, true),
            ("core: elections won", c.elections_won, true),
            ("core: leader stepped down, no quorum", c.quorum_lost, true),
            ("core: leader stepped down, disk stall", c.disk_stalls, true),
            ("core: timers extended after a pause", c.slept, true),
            ("core: reads by lease", c.lease_reads, true),
            ("core: reads by a round", c.index_reads, true),
            ("core: reads by a round after TimeoutNow", c.reads_after_transfer, true),
            ("core: entries truncated", c.truncated, true),
            ("core: configurations rolled back", c.configuration_rollbacks, true),
            ("core: snapshots installed", c.snapshots_installed, true),
            ("core: snapshots not needed", c.snapshots_refused, true),
            ("core: snapshot transfers overtaken", c.snapshots_overtaken, true),
            ("core: TimeoutNow sent", c.transfers_sent, true),
            ("core: lost disks reported", c.lost_disks, true),
            ("core: log reads", c.log_reads, true),
            ("core: clock jumps", c.clock_jumps, true),
        ];
        Table(self.marks.lines().chain(core).collect())
    }
}
