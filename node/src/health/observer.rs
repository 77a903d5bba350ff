//! Follows the state of the store: publishes whether the node is ready, and logs changes.

use std::time::{Duration, Instant};

use raft::RoleKind;
use store::store::SetBack;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};

use super::judge::{Judge, TORN};
use super::{OVERRULED, Readiness};
use crate::store_loop::Summary;

/// How often to judge if nothing changes, because readiness also depends on the time without a leader.
const PERIOD: Duration = Duration::from_secs(1);

/// Runs until the store stops. Once the readiness is `stopping`, it is left alone.
pub async fn observe(
    mut summaries: watch::Receiver<Summary>,
    readiness: watch::Sender<Readiness>,
    election_timeout: Duration,
) {
    let mut judge = Judge::new(election_timeout);
    let mut period = interval(PERIOD);
    period.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut before = summaries.borrow_and_update().clone();
    tracing::info!(
        disk = %crate::hex::write(before.identity.disk.0),
        node = before.identity.member.map(|(_, node)| node.0),
        boot = before.boot.counter,
        "the data folder is open"
    );
    loop {
        let summary = summaries.borrow_and_update().clone();
        log_changes(&before, &summary);
        let verdict = judge.judge(&summary, Instant::now());
        readiness.send_if_modified(|shown| {
            let changed = *shown != verdict && *shown != Readiness::stopping();
            if changed {
                if shown.ready != verdict.ready || shown.reason != verdict.reason {
                    tracing::info!(ready = verdict.ready, reason = verdict.reason, "readiness changed");
                }
                shown.clone_from(&verdict);
            }
            changed
        });
        before = summary;
        tokio::select! {
            biased;
            changed = summaries.changed() => if changed.is_err() { return },
            _ = period.tick() => {}
        }
    }
}

fn log_changes(before: &Summary, now: &Summary) {
    let (node, term) = (now.identity.member.map_or(0, |(_, node)| node.0), now.term.0);
    if before.identity.member != now.identity.member
        && let Some((cluster, node)) = now.identity.member
    {
        let cluster = crate::hex::write(cluster.0);
        tracing::info!(cluster, node = node.0, "this node has become a member");
    }
    if now.role == Some(RoleKind::LostDisk) && before.role != now.role {
        if now.overruled {
            tracing::error!(node, "this node takes no part: {OVERRULED}");
        } else {
            tracing::error!(node, "the disk lost acknowledged data: this node takes no part, replace it");
        }
    }
    match now.set_back.filter(|_| before.set_back != now.set_back) {
        Some(SetBack::Torn) => tracing::error!(node, "this node takes no part: {TORN}"),
        Some(SetBack::ServedTorn) => {
            tracing::error!(
                node,
                "disks from different moments are being served: transactions may be half done"
            );
        }
        Some(SetBack::NewestCounts) => {
            tracing::warn!(
                node,
                "the disks of the members were restored from different moments: the newest one counts"
            );
        }
        None => {}
    }
    if before.leader != now.leader || before.term != now.term {
        match now.leader {
            Some(leader) => tracing::info!(node, term, leader = leader.0, "the leader is known"),
            None if before.leader.is_some() => tracing::info!(node, term, "the leader was lost"),
            None => {}
        }
    }
    if before.configuration != now.configuration
        && let Some(configuration) = &now.configuration
    {
        let voters: Vec<u64> = configuration.voters().map(|voter| voter.0).collect();
        let members: Vec<u64> = configuration.members.keys().map(|member| member.0).collect();
        tracing::info!(node, ?voters, ?members, "the members changed");
    }
    match (before.receiving_snapshot, now.receiving_snapshot) {
        (false, true) => tracing::info!(node, "receiving a snapshot"),
        (true, false) => tracing::info!(node, "no longer receiving the snapshot"),
        _ => {}
    }
}
