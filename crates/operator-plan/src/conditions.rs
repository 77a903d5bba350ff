//! The conditions of a cluster. Messages contain no figures that change by themselves in an idle cluster, so that it
//! causes no status updates.

use crate::ids::NodeId;
use crate::members::{Members, voters_of};
use crate::observed::{MemberView, Observed, Report, ReportedState, Role, VolumeSize};
use crate::security::{self, HANDSHAKE_REFUSED};
use crate::{complete, ranges, recover, regions, restore, retained, tolerance, zones};

/// Time without a leader after which it no longer counts as an election, in milliseconds.
pub(crate) const LEADERLESS_MILLIS: u64 = 30_000;

/// Time at the same step after which a pending change is reported as overdue, in milliseconds: the default progress
/// deadline of a Deployment.
pub(crate) const DEADLINE_MILLIS: u64 = 600_000;

/// What to do about a lost majority.
const RUNBOOK: &str = "docs/operate/runbooks.md#datalost";

/// A condition of the status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    /// The type of the condition.
    pub kind: Kind,
    /// Whether it holds.
    pub status: Truth,
    /// Machine-readable reason in camel case.
    pub reason: &'static str,
    /// Message for people: what is wrong and what to do.
    pub message: String,
}

/// Whether a condition holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Truth {
    /// The condition holds.
    True,
    /// The condition does not hold.
    False,
    /// The state is currently unknown.
    Unknown,
}

/// The condition types of a KvCluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// The cluster matches its spec, so that the next change can begin.
    Ready,
    /// Clients are served.
    Available,
    /// The operator is making a change or waiting for something.
    Progressing,
    /// A member is missing or cannot serve.
    Degraded,
    /// There are too few members or copies to tolerate the loss of a member.
    NotHighlyAvailable,
    /// The loss of one zone would leave a range without a majority.
    ZoneHoldsMajority,
    /// Members and ranges are in the regions that the spec asks for. Absent unless it has any.
    Placed,
    /// A disk lost data or is damaged, and its member is being replaced.
    LostDisk,
    /// The disks of a majority of some range are gone. The operator does not start over by itself.
    DataLost,
    /// The backup in the spec cannot be restored. The cluster does not start empty instead.
    RestoreFailed,
    /// The log repeatedly overtakes the snapshots sent to a member.
    CatchUpStalled,
    /// Ranges have to move for a repair or a drain, but no member can take them.
    RangesBlocked,
    /// There are volumes of removed members or of an earlier cluster of this name.
    RetainedVolumes,
    /// Writes are refused because a disk is nearly full.
    DiskReserve,
    /// Volumes are smaller than the spec requires and cannot be expanded.
    VolumesTooSmall,
    /// The clock of a member is wrong.
    ClockSkew,
    /// A certificate is refused, cannot be renewed, or expires soon.
    CertificateTrouble,
    /// Callers get in without TLS or without a grant.
    Open,
    /// No majority of the voters can be reached.
    QuorumLost,
    /// The operator makes no changes.
    Paused,
    /// The operator is working on something. For tools that know this condition.
    Reconciling,
    /// There is no progress until a person intervenes. For tools that know this condition.
    Stalled,
}

impl Kind {
    /// Returns the condition type as it appears in the status.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ready => "Ready",
            Self::Available => "Available",
            Self::Progressing => "Progressing",
            Self::Degraded => "Degraded",
            Self::NotHighlyAvailable => "NotHighlyAvailable",
            Self::ZoneHoldsMajority => "ZoneHoldsMajority",
            Self::Placed => "Placed",
            Self::LostDisk => "LostDisk",
            Self::DataLost => "DataLost",
            Self::RestoreFailed => "RestoreFailed",
            Self::CatchUpStalled => "CatchUpStalled",
            Self::RangesBlocked => "RangesBlocked",
            Self::RetainedVolumes => "RetainedVolumes",
            Self::DiskReserve => "DiskReserve",
            Self::VolumesTooSmall => "VolumesTooSmall",
            Self::ClockSkew => "ClockSkew",
            Self::CertificateTrouble => "CertificateTrouble",
            Self::Open => "Open",
            Self::QuorumLost => "QuorumLost",
            Self::Paused => "Paused",
            Self::Reconciling => "Reconciling",
            Self::Stalled => "Stalled",
        }
    }
}

pub(crate) fn all(
    observed: &Observed,
    members: &Members<'_>,
    doing: &[String],
    settled: bool,
) -> Vec<Condition> {
    let mut conditions = vec![
        complete::ready(observed, members, doing, settled),
        available(observed, members),
        progressing(observed, doing),
        degraded(observed, members, doing),
        not_highly_available(observed),
        zones::condition(observed, members, doing),
        damaged(observed),
        data_lost(observed, members),
        restore::condition(observed),
        listed(Kind::CatchUpStalled, members.view.map(|view| &view.catch_up_stalled), |nodes| {
            format!(
                "the log overtakes the snapshots sent to member {nodes}: write less, or raise spec.snapshotBytesPerSecond if it is set"
            )
        }),
        ranges::blocked(observed, members),
        retained::condition(observed),
        disk_reserve(observed, members),
        volumes_too_small(observed, members),
        listed(Kind::ClockSkew, members.view.map(|view| &view.skewed_clocks), |nodes| {
            format!(
                "the clock of member {nodes} is off by more than a second: correct the clock of its machine"
            )
        }),
        security::condition(observed),
        security::open(observed),
        quorum_lost(observed, members),
        when(Kind::Paused, observed.spec.paused, "Asked", "NotAsked", || {
            "spec.paused is set: the operator makes no changes".to_owned()
        }),
    ];
    conditions.extend(regions::placed::condition(observed, members));
    let stalled = complete::stalled(&conditions);
    conditions.extend([complete::reconciling(doing, &stalled), stalled]);
    conditions
}

pub(crate) fn when(
    kind: Kind,
    holds: bool,
    reason: &'static str,
    otherwise: &'static str,
    message: impl FnOnce() -> String,
) -> Condition {
    match holds {
        true => Condition { kind, status: Truth::True, reason, message: message() },
        false => Condition { kind, status: Truth::False, reason: otherwise, message: String::new() },
    }
}

/// Returns a condition that only a leader could determine.
pub(crate) fn unknown(kind: Kind) -> Condition {
    Condition {
        kind,
        status: Truth::Unknown,
        reason: "NoLeader",
        message: "there is no leader to ask".to_owned(),
    }
}

fn listed(kind: Kind, nodes: Option<&Vec<NodeId>>, message: impl FnOnce(String) -> String) -> Condition {
    match nodes {
        None => unknown(kind),
        Some(nodes) => when(kind, !nodes.is_empty(), "Reported", "NotReported", || message(join(nodes))),
    }
}

pub(crate) fn join(nodes: &[NodeId]) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")
}

fn is_overdue(observed: &Observed, doing: &[String]) -> bool {
    !doing.is_empty() && observed.remembered.doing_millis >= DEADLINE_MILLIS
}

fn progressing(observed: &Observed, doing: &[String]) -> Condition {
    let is_overdue = is_overdue(observed, doing);
    let reason = if is_overdue { "DeadlineExceeded" } else { "Working" };
    let otherwise = if observed.spec.paused { "Paused" } else { "AtRest" };
    when(Kind::Progressing, !doing.is_empty(), reason, otherwise, || match is_overdue {
        true => {
            format!("not done after {} minutes: {}", DEADLINE_MILLIS / 60_000, doing.join("; "))
        }
        false => doing.join("; "),
    })
}

fn available(observed: &Observed, members: &Members<'_>) -> Condition {
    let not = |reason, message: &str| Condition {
        kind: Kind::Available,
        status: Truth::False,
        reason,
        message: message.to_owned(),
    };
    if !observed.recorded.became_available {
        return not("Starting", "not all voters have been ready yet");
    }
    if members.view.is_none() {
        return match observed.refused_handshake() {
            // The members may well have a leader, and serve.
            Some(why) => Condition { status: Truth::Unknown, ..not(HANDSHAKE_REFUSED, &why) },
            None => not("NoLeader", "no leader can be reached"),
        };
    }
    if !members.has_quorum() {
        return not("NoQuorum", "the leader cannot reach a majority of the voters");
    }
    if observed.are_ranges_down() {
        return not(
            "RangesWithoutLeader",
            "some ranges have no leader: only the keys of the others are served",
        );
    }
    if let Some(why) = &observed.misled {
        return not("ClientsMisled", &format!("a leader serves, but clients cannot reach it: {why}"));
    }
    let message = "a leader serves reads and writes".to_owned();
    Condition { kind: Kind::Available, status: Truth::True, reason: "Serving", message }
}

fn not_highly_available(observed: &Observed) -> Condition {
    let has_few_voters = voters_of(observed.spec.replicas) < 3;
    let (reason, field) =
        if has_few_voters { ("FewVoters", "replicas") } else { ("SingleCopy", "replication") };
    let holds = has_few_voters || observed.spec.replication == Some(1);
    when(Kind::NotHighlyAvailable, holds, reason, "EnoughVoters", || {
        format!(
            "a write is acknowledged with a single copy, so the loss of one member interrupts service, and that of its \
             disk loses data: set spec.{field} to 3 or more"
        )
    })
}

fn degraded(observed: &Observed, members: &Members<'_>, doing: &[String]) -> Condition {
    // A member that never existed cannot be missing: the first start is reported by Available and Progressing.
    if !observed.recorded.became_available {
        return when(Kind::Degraded, false, "", "Starting", String::new);
    }
    // Members that never existed count as being added, unless that takes too long.
    let are_missed = observed.is_fulfilled() || is_overdue(observed, doing);
    // Copying a lot of data takes time. A new member that replaces a lost one counts as missing until it has caught up.
    let is_on_its_way = |member: &&MemberView| {
        let is_new = member.answers || member.matched == 0 && !are_missed;
        member.role == Role::Learner && !member.caught_up && is_new && !observed.is_fulfilled()
    };
    let down: Vec<NodeId> = match members.view {
        Some(_) => members.down().filter(|member| !is_on_its_way(member)).map(|member| member.node).collect(),
        None => observed.recorded.voters.iter().copied().filter(|node| !observed.is_ready(*node)).collect(),
    };
    let missing =
        are_missed && members.view.is_some() && members.len() < observed.spec.replicas.max(1) as usize;
    let is_short = are_missed && observed.placement().is_some_and(|placement| placement.short_of_copies > 0);
    match (down.as_slice(), missing) {
        ([], false) if is_short => when(Kind::Degraded, true, "RangesShortOfCopies", "", || {
            "some ranges have too few copies: status.ranges shows the progress of the repair".to_owned()
        }),
        ([], false) => when(Kind::Degraded, false, "", "AllMembersServe", String::new),
        ([], true) => when(Kind::Degraded, true, "MembersMissing", "", || {
            "there are fewer members than spec.replicas".to_owned()
        }),
        (nodes, _) => {
            let down = |node: &NodeId| format!("member {node} cannot serve{}", observed.why_down(*node));
            when(Kind::Degraded, true, "MembersDown", "", || {
                nodes.iter().map(down).collect::<Vec<_>>().join("; ")
            })
        }
    }
}

fn is_damaged(observed: &Observed, node: NodeId) -> bool {
    let state = observed.report(node).map(|report| report.state);
    matches!(state, Some(ReportedState::LostDisk | ReportedState::Corruption))
}

fn damaged(observed: &Observed) -> Condition {
    let nodes: Vec<NodeId> =
        observed.objects.keys().copied().filter(|node| is_damaged(observed, *node)).collect();
    when(Kind::LostDisk, !nodes.is_empty(), "Reported", "NotReported", || {
        format!("the disk of member {} lost data or is damaged: the member is being replaced", join(&nodes))
    })
}

/// Whether the data of a member is certainly gone.
pub(crate) fn has_lost_data(observed: &Observed, node: NodeId) -> bool {
    let claim = observed.objects.get(&node).and_then(|objects| objects.claim.as_ref());
    let is_empty = observed.report(node).is_some_and(Report::has_empty_disk);
    claim.is_none_or(|claim| claim.lost) || is_empty || is_damaged(observed, node)
}

/// Whether there is no leader, and `is_lost` holds for at least half of the voters.
fn lost_half(observed: &Observed, members: &Members<'_>, is_lost: impl Fn(NodeId) -> bool) -> bool {
    let voters = observed.known_voters();
    let lost = voters.iter().filter(|node| is_lost(**node)).count();
    observed.recorded.bootstrapped && members.view.is_none() && lost * 2 >= voters.len()
}

fn data_lost(observed: &Observed, members: &Members<'_>) -> Condition {
    let recorded = &observed.recorded;
    if let (false, Some((node, first))) = (recorded.bootstrapped, &recorded.first) {
        let objects = observed.objects.get(node);
        let disk = objects.and_then(|objects| objects.report.as_ref()?.disk.as_ref());
        let lost =
            objects.is_none_or(|objects| objects.claim.is_none()) || disk.is_some_and(|disk| disk != first);
        return when(Kind::DataLost, lost, "FirstDiskGone", "NotLost", || {
            format!(
                "the disk of member {node}, recorded to bootstrap the cluster, is gone: delete the KvCluster and apply it again"
            )
        });
    }
    if has_adopted_nothing(observed) {
        return when(Kind::DataLost, true, "AdoptedDisksEmpty", "", || {
            "all adopted disks are empty: delete the KvCluster and its volume claims, and apply it again"
                .to_owned()
        });
    }
    let (reason, what) = lost_majority(observed, members).unzip();
    when(Kind::DataLost, reason.is_some(), reason.unwrap_or_default(), "NotLost", || {
        let (what, advice) = (what.unwrap_or_default(), recover::advice(observed, members));
        format!("{what}: bring back a volume, restore a backup or recover, see {RUNBOOK}. {advice}")
    })
}

/// Returns a reason and a description if the disks of a majority of some range are gone.
pub(crate) fn lost_majority(observed: &Observed, members: &Members<'_>) -> Option<(&'static str, String)> {
    let lost = tolerance::lost_with_ranges(observed, members);
    if !lost.is_empty() {
        let what = format!("some ranges have no majority without the lost disk of member {}", join(&lost));
        return Some(("RangeDisksGone", what));
    }
    lost_half(observed, members, |node| has_lost_data(observed, node))
        .then(|| ("MajorityOfDisksGone", "the disks of at least half of the voters are gone".to_owned()))
}

/// Whether the adopted volumes belong to an earlier cluster that was never bootstrapped. Only adopted clusters have no
/// first member.
fn has_adopted_nothing(observed: &Observed) -> bool {
    let (recorded, voters) = (&observed.recorded, observed.known_voters());
    let is_empty = |node: &NodeId| observed.report(*node).is_some_and(Report::has_empty_disk);
    let is_adopted = recorded.bootstrapped && recorded.first.is_none() && recorded.voters.is_empty();
    is_adopted && !voters.is_empty() && voters.iter().all(is_empty)
}

fn disk_reserve(observed: &Observed, members: &Members<'_>) -> Condition {
    let mut short: Vec<NodeId> = members.view.map(|view| view.short_of_space.clone()).unwrap_or_default();
    let is_below = |node: &NodeId| observed.report(*node).is_some_and(|report| report.below_reserve);
    short.extend(observed.objects.keys().copied().filter(is_below));
    short.sort();
    short.dedup();
    when(Kind::DiskReserve, !short.is_empty(), "NearlyFull", "EnoughSpace", || {
        format!(
            "the disk of member {} is nearly full, and writes may be refused: delete data or use larger volumes",
            join(&short)
        )
    })
}

fn volumes_too_small(observed: &Observed, members: &Members<'_>) -> Condition {
    let nodes = members.iter().map(|member| member.node);
    let fixed: Vec<NodeId> = nodes.filter(|node| observed.has_volume(*node, VolumeSize::Fixed)).collect();
    let refusal = fixed.iter().find_map(|node| observed.objects[node].claim.as_ref()?.not_grown.as_ref());
    let (reason, why) = match refusal {
        Some(refusal) => ("Refused", format!(": {refusal}")),
        None => (
            "CannotGrow",
            ", because its storage does not support expansion: replace the members one by one".to_owned(),
        ),
    };
    when(Kind::VolumesTooSmall, !fixed.is_empty(), reason, "AsWanted", || {
        format!("the volume of member {} cannot be expanded to spec.storage.size{why}", join(&fixed))
    })
}

fn quorum_lost(observed: &Observed, members: &Members<'_>) -> Condition {
    // Without a leader no member stays ready for long. A ready one has a leader that only the operator cannot reach.
    let unreachable = |node| {
        let takes_part = observed.report(node).is_some_and(|report| report.state == ReportedState::Member);
        let runs = observed.objects.get(&node).is_some_and(|objects| objects.refused_handshake.is_some());
        !observed.is_ready(node) && (!(takes_part || runs) || has_lost_data(observed, node))
    };
    let long = observed.leaderless_millis >= LEADERLESS_MILLIS;
    let holds = long && lost_half(observed, members, unreachable);
    when(Kind::QuorumLost, holds, "VotersUnreachable", "QuorumReachable", || {
        format!(
            "at least half of the voters cannot be reached: the cluster cannot serve until they are back, and no member is \
             removed. If their disks are gone for good, see {RUNBOOK}"
        )
    })
}
