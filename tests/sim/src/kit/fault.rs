//! Faults and their schedule. A seed draws the whole schedule before the run, so a failing run can be shrunk
//! by leaving out faults.

use super::{Rng, TRUE_RATE, Weather};

/// The point in its work at which a process crashes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum CrashPoint {
    /// Immediately.
    Now,
    /// Before it submits its next write to the disk. Messages may have been sent already.
    BeforeSubmit,
    /// After it submitted a write to the disk.
    AfterSubmit,
    /// Between the end of a sync and its completion notice.
    AfterSync,
    /// After it handled the completion notice of a sync.
    AfterNotice,
    /// Before it applies entries.
    BeforeApply,
    /// After it applied some of them.
    MidApply,
    /// After it flushed the state machine.
    AfterFlush,
    /// After the intent to install a snapshot became durable, before the snapshot is ingested.
    BeforeIngest,
    /// After the snapshot was ingested into the state machine, before the log is reset.
    AfterIngest,
    /// After it received a part of a snapshot.
    MidTransfer,
}

/// All crash points.
pub const CRASH_POINTS: [CrashPoint; 11] = [
    CrashPoint::Now,
    CrashPoint::BeforeSubmit,
    CrashPoint::AfterSubmit,
    CrashPoint::AfterSync,
    CrashPoint::AfterNotice,
    CrashPoint::BeforeApply,
    CrashPoint::MidApply,
    CrashPoint::AfterFlush,
    CrashPoint::BeforeIngest,
    CrashPoint::AfterIngest,
    CrashPoint::MidTransfer,
];

/// A crash that triggers when the process reaches a crash point.
#[derive(Clone, Copy, Debug)]
pub struct Armed {
    /// The crash point.
    pub point: CrashPoint,
    /// Time from the crash to the restart.
    pub down: u64,
    /// Time at which the crash is cancelled if it has not triggered.
    pub until: u64,
}

/// The shape of a partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Shape {
    /// Two sides that cannot reach each other.
    Symmetric,
    /// Two sides; messages pass in one direction only.
    OneWay,
    /// One host is cut off from all others.
    Isolate,
    /// One host is cut off in one direction only.
    IsolateOneWay,
    /// Two sides, and one host that reaches both.
    Bridge,
    /// Only the link between two hosts is cut.
    Pair,
}

impl Shape {
    /// Returns the directed links to cut, as (from, to), among `all` hosts. The partition is chosen from
    /// `hosts`.
    #[must_use]
    pub fn cuts(self, all: usize, hosts: &[usize], pick: u32) -> Vec<(usize, usize)> {
        if hosts.len() < 2 {
            return Vec::new();
        }
        let one = hosts[pick as usize % hosts.len()];
        let other = hosts[(pick as usize / hosts.len()) % hosts.len()];
        let bit = |h: usize| pick >> (8 + h % 24) & 1 == 1;
        let both = |a: bool, b: bool| a != b;
        let cut = |from: usize, to: usize| match self {
            Shape::Symmetric => both(bit(from), bit(to)),
            Shape::OneWay => bit(from) && !bit(to),
            Shape::Isolate => both(from == one, to == one),
            Shape::IsolateOneWay => {
                if bit(one) {
                    from == one
                } else {
                    to == one
                }
            }
            Shape::Bridge => from != one && to != one && both(bit(from), bit(to)),
            Shape::Pair => (from, to) == (one, other) || (to, from) == (one, other),
        };
        (0..all)
            .flat_map(|from| (0..all).map(move |to| (from, to)))
            .filter(|(from, to)| from != to && cut(*from, *to))
            .collect()
    }
}

/// Membership operations that the operator performs besides repairs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum MemberOp {
    /// Change the target size of the group.
    Scale {
        /// Target number of voters.
        voters: usize,
        /// Target number of learners.
        learners: usize,
    },
    /// Remove the leader.
    RemoveLeader,
    /// Demote the leader.
    DemoteLeader,
    /// Send several changes in one call: promote a learner and demote a voter, or demote a voter and promote
    /// it again.
    List,
    /// Send a call planned on a configuration that is no longer in force.
    StaleFence,
    /// Send a call whose changes are already in force.
    Repeat,
    /// Abandon a reservation.
    Abandon,
}

/// Faults specific to clusters under the planner: actions of users, and failures of Kubernetes and of the
/// operators.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum KubeFault {
    /// The user changes the number of members.
    Scale {
        /// The new number of members.
        replicas: u32,
    },
    /// The user changes the size of the volumes.
    VolumeSize {
        /// The new size in GiB.
        gib: u64,
    },
    /// The user pauses or resumes the operator.
    Pause {
        /// True to pause, which makes the operator only observe.
        paused: bool,
    },
    /// The user changes the pod template.
    Template {
        /// If set, pods of this template cannot run until the user corrects it, after this time in
        /// nanoseconds.
        bad_for: Option<u64>,
    },
    /// The user asks for a member to be replaced.
    Replace,
    /// The user changes the retention policy for volumes of removed members.
    Retention,
    /// The user changes when silent members are replaced.
    ReplaceAfter {
        /// Timeout in milliseconds on the planner's clock; `None` to never replace them.
        millis: Option<u64>,
    },
    /// A pod is deleted.
    DeletePod,
    /// A StatefulSet is deleted.
    DeleteSet,
    /// A StatefulSet is edited to have two pods and another template.
    EditSet {
        /// How often the edit is repeated.
        again: u32,
    },
    /// A volume claim is deleted, along with the pod that uses it.
    DeleteClaim,
    /// A volume is replaced by an empty one.
    WipeVolume,
    /// The machine that holds a volume is lost for good, so its pod cannot run anywhere else.
    LoseMachine,
    /// The active operator is killed.
    KillOperator,
    /// The active operator is stopped and resumes later.
    StopOperator {
        /// Duration of the stop.
        length: u64,
    },
    /// The API server is unreachable.
    Outage {
        /// Duration of the outage.
        length: u64,
    },
}

/// A fault that strikes right after a host has applied a split.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Blow {
    /// All hosts crash.
    PowerLoss,
    /// That host crashes.
    Crash,
    /// Another host crashes before it learns of the commit, and stays down while logs are cut.
    Strand,
    /// The messages of that host no longer arrive.
    Isolate,
    /// It loses its disk.
    Wipe,
    /// The operator removes the leader of the first range.
    RemoveLeader,
}

/// A part of the traffic between nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Traffic {
    /// All messages of one range are lost.
    Range,
    /// The appends of one range are lost, so its leader keeps its leadership but commits nothing.
    Appends,
    /// The control messages between nodes are late, including the answers of the timestamp oracle.
    Control,
}

/// Faults specific to clusters that split.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RangeFault {
    /// An administrator asks for splits.
    Split {
        /// The number of splits.
        count: usize,
        /// The fault that follows one of them.
        then: Option<Blow>,
    },
    /// A part of a host's traffic is disturbed.
    Filter {
        /// That part.
        traffic: Traffic,
        /// Duration of the disturbance.
        length: u64,
    },
    /// The clients start no requests, so ranges quiesce.
    Idle {
        /// Duration of the pause.
        length: u64,
    },
    /// A process hands over its ranges and restarts.
    Resign {
        /// Time until it stops.
        after: u64,
    },
}

/// A fault. `pick` selects the victim at the moment of injection; times are in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub enum FaultKind {
    /// A process crashes at a certain point of its work and restarts.
    Crash {
        /// The victim.
        pick: u32,
        /// The crash point.
        point: CrashPoint,
        /// Time from the crash to the restart.
        down: u64,
    },
    /// Several processes crash at once; all of them if every bit of the mask is set.
    CrashMany {
        /// The victims, one bit per host.
        mask: u32,
        /// Time from the crash to the restart.
        down: u64,
    },
    /// A process is paused and resumes later.
    Pause {
        /// The victim.
        pick: u32,
        /// Duration of the pause.
        length: u64,
    },
    /// Links between hosts are cut.
    Partition {
        /// The shape.
        shape: Shape,
        /// Selects the hosts on each side.
        pick: u32,
        /// Duration of the partition.
        length: u64,
    },
    /// The network gets worse for some time.
    Storm {
        /// The network conditions.
        weather: Weather,
        /// Duration of the storm.
        length: u64,
    },
    /// One stream between two hosts stalls.
    LaneStall {
        /// Selects the pair of hosts.
        pick: u32,
        /// The stream that stalls.
        lane: usize,
        /// Duration of the stall.
        length: u64,
    },
    /// Replies to a host arrive late, and then its peers stop receiving its messages.
    Fade {
        /// The victim.
        pick: u32,
        /// Delay of the replies.
        late: u64,
        /// Time until its messages stop arriving.
        after: u64,
        /// Time for which its messages do not arrive.
        length: u64,
    },
    /// A disk completes no requests for some time.
    DiskStall {
        /// The victim.
        pick: u32,
        /// Duration of the stall.
        length: u64,
    },
    /// The next sync of a disk fails.
    FsyncError {
        /// The victim.
        pick: u32,
        /// Time from the failure to the restart.
        down: u64,
    },
    /// A bit flips in a log record and the process stops. The restart detects the damage.
    BitFlip {
        /// The victim.
        pick: u32,
        /// Time from the stop to the restart.
        down: u64,
    },
    /// A host restarts with an empty disk.
    Wipe {
        /// The victim.
        pick: u32,
        /// Time from the stop to the restart.
        down: u64,
    },
    /// A disk is rolled back to an earlier state, in a way that a leader can recognise.
    Rollback {
        /// The victim.
        pick: u32,
        /// Time between the copy of the disk and the restart with it.
        age: u64,
    },
    /// The rate of a clock changes.
    Drift {
        /// The victim.
        pick: u32,
        /// The new rate, in parts per million.
        rate: u64,
    },
    /// The wall clock of a host jumps.
    WallJump {
        /// The victim.
        pick: u32,
    },
    /// The leader is asked to transfer its leadership.
    Transfer {
        /// Selects the target.
        pick: u32,
    },
    /// A node campaigns for no reason.
    Campaign {
        /// Selects the node.
        pick: u32,
    },
    /// A membership operation.
    Member {
        /// The operation.
        op: MemberOp,
        /// Selects the group and the member.
        pick: u32,
    },
    /// Whole nodes only: a disk becomes many times slower.
    SlowDisk {
        /// The victim.
        pick: u32,
        /// Duration of the slowdown.
        length: u64,
    },
    /// Whole nodes only: hosts report little free space.
    ShortOfSpace {
        /// The victims, one bit per host.
        mask: u32,
        /// Duration of the shortage.
        length: u64,
    },
    /// Whole nodes only: the data directory comes back older than the log beside it, or empty.
    DataLost {
        /// The victim.
        pick: u32,
        /// Time between the copy of the data and the restart with it.
        age: u64,
    },
    /// Whole nodes only: all processes sleep while the clocks continue.
    Suspend {
        /// Duration of the sleep.
        length: u64,
    },
    /// Clusters that split only.
    Ranges {
        /// The fault.
        fault: RangeFault,
        /// Selects the key, the range and the host.
        pick: u32,
    },
    /// Clusters under the planner only.
    Kube {
        /// The fault.
        fault: KubeFault,
        /// Selects the member.
        pick: u32,
    },
}

/// A fault and the time of its injection.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    /// Time of the injection, in nanoseconds.
    pub at: u64,
    /// The fault.
    pub kind: FaultKind,
}

/// Families of faults. Each seed leaves some of them out.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Family {
    Crash,
    CrashMany,
    Pause,
    Partition,
    Storm,
    LaneStall,
    Fade,
    DiskStall,
    FsyncError,
    BitFlip,
    Wipe,
    Rollback,
    Drift,
    WallJump,
    Transfer,
    Campaign,
    Member,
    SlowDisk,
    ShortOfSpace,
    DataLost,
    Suspend,
    Scale,
    User,
    Destroy,
    Operator,
    Split,
    Filter,
    Idle,
    Resign,
}

/// Faults for groups of cores, with their relative frequencies.
pub const OF_GROUPS: [(Family, u64); 17] = [
    (Family::Crash, 8),
    (Family::CrashMany, 2),
    (Family::Pause, 3),
    (Family::Partition, 6),
    (Family::Storm, 2),
    (Family::LaneStall, 2),
    (Family::Fade, 3),
    (Family::DiskStall, 3),
    (Family::FsyncError, 1),
    (Family::BitFlip, 1),
    (Family::Wipe, 2),
    (Family::Rollback, 2),
    (Family::Drift, 1),
    (Family::WallJump, 1),
    (Family::Transfer, 3),
    (Family::Campaign, 1),
    (Family::Member, 6),
];

/// Faults for whole nodes, with their relative frequencies.
pub const OF_NODES: [(Family, u64); 20] = [
    (Family::Crash, 8),
    (Family::CrashMany, 3),
    (Family::Pause, 3),
    (Family::Partition, 6),
    (Family::Storm, 2),
    (Family::LaneStall, 1),
    (Family::Fade, 3),
    (Family::DiskStall, 2),
    (Family::FsyncError, 2),
    (Family::BitFlip, 2),
    (Family::Wipe, 2),
    (Family::Rollback, 2),
    (Family::Drift, 1),
    (Family::WallJump, 3),
    (Family::Transfer, 4),
    (Family::Member, 5),
    (Family::SlowDisk, 2),
    (Family::ShortOfSpace, 1),
    (Family::DataLost, 1),
    (Family::Suspend, 2),
];

/// Additional faults for whole nodes that split, with their relative frequencies.
pub const OF_RANGES: [(Family, u64); 8] = [
    (Family::Split, 8),
    (Family::Filter, 8),
    (Family::Transfer, 5),
    (Family::Idle, 2),
    (Family::Pause, 4),
    (Family::Rollback, 3),
    (Family::Member, 1),
    (Family::Resign, 1),
];

/// Faults for clusters under the planner, with their relative frequencies.
pub const OF_CLUSTERS: [(Family, u64); 20] = [
    (Family::Scale, 16),
    (Family::User, 16),
    (Family::Destroy, 8),
    (Family::Operator, 8),
    (Family::Crash, 5),
    (Family::CrashMany, 2),
    (Family::Pause, 3),
    (Family::Partition, 4),
    (Family::Storm, 1),
    (Family::LaneStall, 1),
    (Family::Fade, 2),
    (Family::DiskStall, 1),
    (Family::FsyncError, 1),
    (Family::BitFlip, 2),
    (Family::Rollback, 2),
    (Family::Drift, 1),
    (Family::WallJump, 1),
    (Family::SlowDisk, 1),
    (Family::ShortOfSpace, 1),
    (Family::DataLost, 1),
];

/// Draws `count` faults of `families` between the times `from` and `to`. All durations scale with `election`.
#[must_use]
pub fn schedule(
    rng: &mut Rng,
    families: &[(Family, u64)],
    count: usize,
    (from, to): (u64, u64),
    election: u64,
) -> Vec<Fault> {
    let mut weights: Vec<(Family, u64)> = Vec::new();
    for (family, weight) in families.iter().copied() {
        if rng.per_mille(650) {
            weights.push((family, weight * rng.range(1, 3)));
        }
    }
    if weights.is_empty() {
        weights.push((Family::Crash, 1));
    }
    let total = weights.iter().map(|(_, w)| w).sum();
    let mut faults: Vec<Fault> = (0..count)
        .map(|_| {
            let mut at = rng.below(total);
            let mut family = Family::Crash;
            for (candidate, weight) in &weights {
                family = *candidate;
                if at < *weight {
                    break;
                }
                at -= weight;
            }
            Fault { at: rng.range(from, to), kind: draw(rng, family, election) }
        })
        .collect();
    faults.sort_by_key(|f| f.at);
    faults
}

fn draw(rng: &mut Rng, family: Family, election: u64) -> FaultKind {
    let pick = rng.next() as u32;
    let length = rng.range(election / 10, election * 4);
    let down = if rng.coin() { rng.range(0, election / 2) } else { rng.range(election / 2, election * 4) };
    match family {
        Family::Crash => FaultKind::Crash { pick, point: rng.pick(&CRASH_POINTS), down },
        Family::CrashMany => {
            let mask = if rng.coin() { u32::MAX } else { rng.next() as u32 };
            FaultKind::CrashMany { mask, down }
        }
        Family::Pause => FaultKind::Pause { pick, length },
        Family::Partition => {
            let shapes = [
                Shape::Symmetric,
                Shape::OneWay,
                Shape::Isolate,
                Shape::Isolate,
                Shape::IsolateOneWay,
                Shape::Bridge,
                Shape::Pair,
            ];
            FaultKind::Partition { shape: rng.pick(&shapes), pick, length: length * 2 }
        }
        Family::Storm => {
            let weather = Weather {
                delay: rng.range(100_000, election / 20),
                jitter: rng.range(0, election / 4),
                loss: rng.range(0, 300),
                duplicate: rng.range(0, 300),
                reorder: rng.range(0, 500),
                straggle: rng.range(0, 100),
            };
            FaultKind::Storm { weather, length: length * 2 }
        }
        Family::LaneStall => FaultKind::LaneStall { pick, lane: rng.index(2), length },
        Family::Fade => FaultKind::Fade {
            pick,
            late: rng.range(election / 4, election),
            after: rng.range(0, election / 3),
            length: rng.range(election, election * 4),
        },
        Family::DiskStall => FaultKind::DiskStall { pick, length: rng.range(election / 4, election * 4) },
        Family::FsyncError => FaultKind::FsyncError { pick, down },
        Family::BitFlip => FaultKind::BitFlip { pick, down },
        Family::Wipe => FaultKind::Wipe { pick, down },
        Family::Rollback => FaultKind::Rollback { pick, age: rng.range(election / 20, election) },
        Family::Drift => FaultKind::Drift { pick, rate: drift(rng) },
        Family::WallJump => FaultKind::WallJump { pick },
        Family::Transfer => FaultKind::Transfer { pick },
        Family::Campaign => FaultKind::Campaign { pick },
        Family::Member => FaultKind::Member { op: member_op(rng), pick },
        Family::SlowDisk => FaultKind::SlowDisk { pick, length: length * 2 },
        Family::ShortOfSpace => FaultKind::ShortOfSpace { mask: rng.next() as u32, length },
        Family::DataLost => FaultKind::DataLost { pick, age: rng.range(election / 4, election * 6) },
        Family::Scale | Family::User | Family::Destroy | Family::Operator => {
            FaultKind::Kube { fault: kube(rng, family, election), pick }
        }
        Family::Suspend => FaultKind::Suspend { length: rng.range(58_000, 140_000) * 1_000_000 },
        Family::Split => {
            let blows = [
                Blow::PowerLoss,
                Blow::PowerLoss,
                Blow::Crash,
                Blow::Strand,
                Blow::Strand,
                Blow::Isolate,
                Blow::Wipe,
                Blow::RemoveLeader,
            ];
            let then = rng.per_mille(400).then(|| rng.pick(&blows));
            FaultKind::Ranges { fault: RangeFault::Split { count: rng.pick(&[1, 1, 1, 3]), then }, pick }
        }
        Family::Filter => {
            let traffic = rng.pick(&[Traffic::Range, Traffic::Range, Traffic::Appends, Traffic::Control]);
            FaultKind::Ranges { fault: RangeFault::Filter { traffic, length: length * 3 / 2 }, pick }
        }
        Family::Idle => FaultKind::Ranges { fault: RangeFault::Idle { length: election + length }, pick },
        Family::Resign => FaultKind::Ranges { fault: RangeFault::Resign { after: length / 4 }, pick },
    }
}

fn kube(rng: &mut Rng, family: Family, election: u64) -> KubeFault {
    match (family, rng.below(8)) {
        (Family::Scale, 0) => KubeFault::VolumeSize { gib: rng.range(1, 8) },
        (Family::Scale, _) => KubeFault::Scale { replicas: rng.range(1, 5) as u32 },
        (Family::User, 0) => KubeFault::Pause { paused: rng.coin() },
        (Family::User, 1..=3) => {
            let bad_for = rng.per_mille(300).then(|| rng.range(election * 2, election * 20));
            KubeFault::Template { bad_for }
        }
        (Family::User, 4 | 5) => KubeFault::Replace,
        (Family::User, 6) => KubeFault::Retention,
        (Family::User, _) => {
            KubeFault::ReplaceAfter { millis: rng.pick(&[None, Some(15_000), Some(40_000)]) }
        }
        (Family::Destroy, 0 | 1) => KubeFault::DeletePod,
        (Family::Destroy, 2) => KubeFault::EditSet { again: rng.pick(&[0, 0, 12]) },
        (Family::Destroy, 3) => KubeFault::DeleteSet,
        (Family::Destroy, 4) => KubeFault::DeleteClaim,
        (Family::Destroy, 5) => KubeFault::LoseMachine,
        (Family::Destroy, _) => KubeFault::WipeVolume,
        (_, 0..=2) => KubeFault::StopOperator { length: rng.range(election / 2, election * 12) },
        (_, 3 | 4) => KubeFault::Outage { length: rng.range(election / 2, election * 10) },
        _ => KubeFault::KillOperator,
    }
}

/// Draws a clock rate within the bound: any two clocks differ by less than the drift margin of 10 %.
pub fn drift(rng: &mut Rng) -> u64 {
    match rng.below(4) {
        0 => TRUE_RATE - 45_000,
        1 => TRUE_RATE + 45_000,
        _ => rng.range(TRUE_RATE - 45_000, TRUE_RATE + 45_000),
    }
}

fn member_op(rng: &mut Rng) -> MemberOp {
    match rng.below(12) {
        0..=4 => MemberOp::Scale { voters: rng.range(1, 7) as usize, learners: rng.index(3) },
        5 => MemberOp::RemoveLeader,
        6 => MemberOp::DemoteLeader,
        7 | 8 => MemberOp::List,
        9 => MemberOp::StaleFence,
        10 => MemberOp::Repeat,
        _ => MemberOp::Abandon,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schedule_is_sorted_and_every_family_is_drawn() {
        let mut drawn = std::collections::BTreeSet::new();
        for seed in 0..200 {
            let families = [&OF_GROUPS[..], &OF_NODES, &OF_CLUSTERS, &OF_RANGES][seed as usize % 4];
            let faults = schedule(&mut Rng::new(seed, 9), families, 20, (5, 5_000), 100_000);
            assert_eq!(faults.len(), 20);
            assert!(faults.is_sorted_by_key(|f| f.at));
            drawn.extend(faults.iter().map(|f| format!("{:?}", f.kind).split(' ').next().map(str::to_owned)));
        }
        assert_eq!(drawn.len(), OF_GROUPS.len() + 6);
    }
}
