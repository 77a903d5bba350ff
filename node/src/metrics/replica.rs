//! Metrics of the replicas on a node: those of the first range, and sums over the others.

use std::collections::HashMap;
use std::fmt;

use bytes::Bytes;
use raft::{Counters, FollowerState, RangeId, RoleKind};
use store::replica::ReplicaStatus;

use super::page::{Labels, Page};
use crate::store_loop::Handle;

/// The name, the help text and the value of a counter.
type Event = (&'static str, &'static str, fn(&Counters) -> u64);
/// The name, the help text and the value of a gauge.
type Level = (&'static str, &'static str, fn(&ReplicaStatus) -> f64);

const EVENTS: [Event; 22] = [
    ("raft_identity_drops", "Messages dropped because sender or receiver did not match the log", |of| {
        of.identity_drops
    }),
    ("raft_bad_messages", "Messages dropped because they were malformed or impossible", |of| of.bad_messages),
    (
        "raft_stale_replies",
        "Replies dropped because they belonged to another boot, campaign or round",
        |of| of.stale_replies,
    ),
    ("raft_overload_drops", "Appends dropped because too much was waiting for the disk", |of| {
        of.overload_drops
    }),
    ("raft_campaigns", "Campaigns started, including pre-votes", |of| of.campaigns),
    ("raft_elections_won", "Elections won", |of| of.elections_won),
    ("raft_quorum_lost", "Times that the leader stepped down because no quorum answered", |of| {
        of.quorum_lost
    }),
    ("raft_disk_stalls", "Times that the leader stepped down because its disk stalled", |of| of.disk_stalls),
    ("raft_slept", "Times that this node had been paused, and gave others time to respond", |of| of.slept),
    ("raft_lease_reads", "Reads served under the lease", |of| of.lease_reads),
    ("raft_index_reads", "Reads confirmed by a round of heartbeats", |of| of.index_reads),
    (
        "raft_reads_after_transfer",
        "Reads confirmed by a round because leadership was being handed over",
        |of| of.reads_after_transfer,
    ),
    ("raft_truncated_entries", "Log entries truncated", |of| of.truncated),
    ("raft_configuration_rollbacks", "Configurations rolled back", |of| of.configuration_rollbacks),
    ("raft_snapshots_installed", "Snapshots installed", |of| of.snapshots_installed),
    ("raft_snapshots_refused", "Snapshots offered and not needed", |of| of.snapshots_refused),
    ("raft_snapshots_overtaken", "Snapshot transfers that the log outgrew", |of| of.snapshots_overtaken),
    ("raft_transfers_sent", "Leadership transfers started", |of| of.transfers_sent),
    ("raft_disputes", "Leaders whose log contradicted committed entries of this node", |of| of.disputes),
    ("raft_lost_disks", "Peers told that their disk lost data", |of| of.lost_disks),
    ("raft_log_reads", "Reads of log entries from disk", |of| of.log_reads),
    ("raft_clock_jumps", "Leases voided by a clock jump", |of| of.clock_jumps),
];

const LEVELS: [Level; 13] = [
    ("raft_term", "Current term", |of| of.raft.term.0 as f64),
    ("raft_leader", "Node id of the leader, 0 if unknown", |of| {
        of.raft.leader.map_or(0.0, |leader| leader.0 as f64)
    }),
    ("raft_is_leader", "1 if this node is the leader", |of| flag(of.raft.role == RoleKind::Leader)),
    (
        "raft_lost_disk",
        "1 if this node takes no part because its disk lost data, or others replaced what it holds",
        |of| flag(of.raft.role == RoleKind::LostDisk),
    ),
    ("raft_lease_held", "1 if the lease would serve a read now", |of| flag(of.raft.lease)),
    ("raft_commit_index", "Index up to which the log is known to be committed", |of| of.raft.commit.0 as f64),
    ("raft_applied_index", "Index up to which the log is applied", |of| of.raft.applied.0 as f64),
    ("raft_persisted_index", "Index up to which this node's log is durable", |of| of.raft.persisted.0 as f64),
    ("raft_last_index", "Index of the last log entry", |of| of.raft.last.index.0 as f64),
    ("raft_base_index", "Index after which the log begins", |of| of.raft.base.index.0 as f64),
    ("raft_members", "Members, including learners", |of| of.raft.configuration.members.len() as f64),
    ("raft_voters", "Voters", |of| of.raft.configuration.voters().count() as f64),
    ("store_sessions", "Open sessions", |of| of.sessions as f64),
];

/// The gauges that can be added up.
const AMOUNTS: [Level; 10] = [
    ("raft_uncommitted_bytes", "Size of own proposals that are not committed yet", |of| {
        of.raft.uncommitted_bytes as f64
    }),
    ("raft_receiving_snapshot", "1 if a snapshot is being fetched or installed", |of| {
        flag(of.raft.receiving_snapshot)
    }),
    ("store_waiting_writes", "Writes waiting for their result", |of| of.waiting_writes as f64),
    ("store_waiting_reads", "Reads and answers that are waiting", |of| of.waiting_reads as f64),
    ("store_log_entries", "Applied entries in the log", |of| of.log.0 as f64),
    ("store_log_bytes", "Size of the applied entries in the log", |of| of.log.1 as f64),
    ("leases", "Keys that were put with a TTL and have not ended", |of| of.leases as f64),
    ("transaction_locks", "Locks of writes over several ranges", |of| of.locks as f64),
    ("transaction_records", "Records of commits whose locks may not be resolved yet", |of| of.commits as f64),
    ("transaction_owners", "Transactions with staged locks, counted once for each replica", |of| {
        of.holders as f64
    }),
];

/// The values of the counters, in the order of `EVENTS`.
type Events = [u64; EVENTS.len()];

/// The sums over this node's replicas of ranges with keys.
pub(super) struct Sums {
    events: Events,
    amounts: [f64; AMOUNTS.len()],
}

/// Adds up counters so that the sums do not fall when a replica leaves. Prometheus would take that for a restart, and
/// count all earlier events again.
#[derive(Default)]
pub(super) struct Totals {
    sums: Events,
    /// What each replica had counted when it was last seen.
    seen: HashMap<RangeId, Events>,
}

impl Totals {
    /// Asks the store for one page of ranges at a time, so that it can serve requests in between.
    pub(super) async fn gather(&mut self, handle: &Handle) -> Option<Sums> {
        let (mut seen, mut amounts, mut next) = (HashMap::new(), [0.0; AMOUNTS.len()], Some(Bytes::new()));
        while let Some(from) = next {
            let (page, resume) = handle.ranges(from, 0).await?;
            for replica in page.iter().filter_map(|listed| listed.replica.as_ref()) {
                // After a merge, a page may begin with the range that ended the one before.
                if seen.insert(replica.range, EVENTS.map(|(.., value)| value(&replica.counters))).is_none() {
                    amounts.iter_mut().zip(AMOUNTS).for_each(|(sum, (.., value))| *sum += value(replica));
                }
            }
            next = resume;
        }
        Some(Sums { events: self.advance(seen), amounts })
    }

    fn advance(&mut self, seen: HashMap<RangeId, Events>) -> Events {
        for (range, events) in &seen {
            let before = self.seen.get(range).copied().unwrap_or_default();
            for ((sum, now), before) in self.sums.iter_mut().zip(events).zip(before) {
                // A range that has left and come back counts from 0 again.
                *sum += now.checked_sub(before).unwrap_or(*now);
            }
        }
        self.seen = seen;
        self.sums
    }
}

fn flag(holds: bool) -> f64 {
    f64::from(u8::from(holds))
}

/// Returns the samples for a value of the first range, and for the sum over the others.
pub(super) fn by_range(first: Option<f64>, others: Option<f64>) -> impl Iterator<Item = (Labels, f64)> {
    let samples = [("1", first), ("user", others)].into_iter();
    samples.filter_map(|(range, value)| Some((vec![("range", range.to_owned())], value?)))
}

pub(super) fn write(page: &mut Page<'_>, first: &ReplicaStatus, sums: Option<&Sums>) -> fmt::Result {
    for (at, (name, help, value)) in EVENTS.into_iter().enumerate() {
        let sum = sums.map(|sums| sums.events[at] as f64);
        page.counters(name, help, by_range(Some(value(&first.counters) as f64), sum))?;
    }
    for (name, help, value) in LEVELS {
        page.gauges(name, help, by_range(Some(value(first)), None))?;
    }
    for (at, (name, help, value)) in AMOUNTS.into_iter().enumerate() {
        page.gauges(name, help, by_range(Some(value(first)), sums.map(|sums| sums.amounts[at])))?;
    }
    let age = first.staleness.map(|age| age.as_secs_f64());
    page.gauges("store_staleness_seconds", "Maximum age of data read from this node", by_range(age, None))?;
    write_peers(page, first)
}

fn write_peers(page: &mut Page<'_>, first: &ReplicaStatus) -> fmt::Result {
    let about =
        |name, node: raft::NodeId| vec![("range", first.range.0.to_string()), (name, node.to_string())];
    let clocks = first.clocks.iter().map(|(node, millis)| (about("node", *node), *millis as f64 / 1e3));
    page.gauges("clock_offset_seconds", "Offset of a voter's clock from the median", clocks)?;
    let short = first.short_of_space.iter().map(|node| (about("node", *node), 1.0));
    page.gauges(
        "disk_reserve_node",
        "1 if writes are refused because this voter is low on disk space",
        short,
    )?;
    let followers = || first.raft.followers.iter();
    let matched = followers().map(|of| (about("follower", of.node), of.matched.0 as f64));
    page.gauges(
        "raft_follower_matched_index",
        "Index up to which a follower's log is durable, on the leader",
        matched,
    )?;
    let silent = followers().map(|of| (about("follower", of.node), of.silent_for.as_secs_f64()));
    page.gauges(
        "raft_follower_silent_seconds",
        "Time since a follower was last heard from, on the leader",
        silent,
    )?;
    let snapshots =
        followers().map(|of| (about("follower", of.node), flag(of.state == FollowerState::Snapshot)));
    page.gauges(
        "raft_follower_snapshot",
        "1 if a follower is being sent a snapshot, on the leader",
        snapshots,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_keep_the_events_of_replicas_that_have_left() {
        let mut totals = Totals::default();
        let mut sum = |counted: &[(u64, u64)]| {
            let seen = counted.iter().map(|(range, count)| (RangeId(*range), [*count; EVENTS.len()]));
            totals.advance(seen.collect())[0]
        };
        assert_eq!(sum(&[(2, 5), (3, 7)]), 12);
        assert_eq!(sum(&[(2, 6)]), 13);
        assert_eq!(sum(&[(2, 1), (3, 2)]), 16, "both are new replicas");
    }
}
