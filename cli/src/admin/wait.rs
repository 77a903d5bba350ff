//! Waits until a new member has caught up, and shows its progress.

use std::time::Duration;

use admin_client::{Dialer, Node, leader_now};
use proto::admin::v1::{NodeStatusResponse, RangeCounts};
use tokio::time::sleep;

use super::display::{Display, Progress, Task};
use crate::failure::Failure;
use crate::output::{Format, copied};
use crate::retry::while_unavailable;

/// The interval between looks at the member, which updates its figures every second.
pub const PERIOD: Duration = Duration::from_secs(1);
/// How long the member or the leader may be silent: longer than a restart or an election takes.
pub const SILENCE_TIMEOUT: Duration = Duration::from_secs(15);

/// Waits until the member with this node id has caught up. It has been added already, so every error says so.
pub async fn until_caught_up(
    endpoints: &[String],
    dialer: &Dialer,
    format: Format,
    member: &mut Node,
    node: u64,
) -> Result<(), Failure> {
    let mut display = Display::new(node, format);
    loop {
        let look = async || {
            let (_, leader) = leader_now(endpoints, dialer).await?;
            remaining(node, &leader, &member.status().await?)
        };
        let remaining =
            while_unavailable(dialer.timeout.max(SILENCE_TIMEOUT), look).await.map_err(|failure| {
                Failure::Unknown(format!("node {node} was added, but the wait for it has ended: {failure}"))
            })?;
        let Some(progress) = remaining else { return Ok(()) };
        display.show(&progress);
        sleep(PERIOD).await;
    }
}

/// Returns what a member is doing, according to the leader and to itself, or `None` if it has caught up.
fn remaining(
    node: u64,
    leader: &NodeStatusResponse,
    member: &NodeStatusResponse,
) -> Result<Option<Progress>, Failure> {
    let Some(listed) = leader.members.iter().find(|listed| listed.node == node) else {
        return Err(Failure::Refused("it was removed".to_owned()));
    };
    if !member.fault.is_empty() {
        return Err(Failure::Refused(format!("it has failed: {}", member.fault)));
    }
    let seen = listed.progress.unwrap_or_default();
    if !seen.answers {
        let what = format!("it does not answer the leader, which expects it at {}", listed.peer_address);
        return Err(Failure::Unavailable(what));
    }
    let (done, total) = (member.snapshot_bytes, member.snapshot_expected_bytes);
    if let Some(own) = member.ranges.filter(|own| own.behind > 0) {
        return Ok(Some(of_ranges(own, member)));
    }
    Ok(if let Some(text) = copied(done, total) {
        Some(Progress { task: Task::Copy, done, total, text })
    } else if seen.receives_snapshot || member.receiving_snapshot {
        let text = match &member.snapshot_failure {
            none if none.is_empty() => "waiting for the data".to_owned(),
            failure => format!("waiting for the data, the last attempt failed: {failure}"),
        };
        Some(Progress { task: Task::Wait, done: 0, total: 1, text })
    } else if seen.caught_up {
        None
    } else {
        let why = if seen.held_back { ", and low on disk space" } else { "" };
        let text = format!("{} log entries behind{why}", seen.lag_entries);
        let total = seen.matched + seen.lag_entries;
        Some(Progress { task: Task::Follow, done: seen.matched, total, text })
    })
}

/// Returns with how many of its ranges a member has caught up.
fn of_ranges(own: RangeCounts, member: &NodeStatusResponse) -> Progress {
    let total = own.replicas.max(own.behind);
    let done = total - own.behind;
    let mut text = format!("{done} of {total} ranges copied");
    if !member.snapshot_failure.is_empty() {
        text += &format!(", the last attempt failed: {}", member.snapshot_failure);
    }
    Progress { task: Task::Ranges, done: done.into(), total: total.into(), text }
}

#[cfg(test)]
mod tests {
    use proto::admin::v1::{Member, MemberProgress};

    use super::*;

    /// Returns the leader's view of node 4.
    fn leader(progress: MemberProgress) -> NodeStatusResponse {
        let member = Member { node: 4, peer_address: "n4:7401".to_owned(), ..Member::default() };
        let members = vec![Member { progress: Some(progress), ..member }];
        NodeStatusResponse { members, ..NodeStatusResponse::default() }
    }

    fn copying(bytes: u64, expected: u64) -> NodeStatusResponse {
        NodeStatusResponse {
            receiving_snapshot: true,
            snapshot_bytes: bytes,
            snapshot_expected_bytes: expected,
            ..NodeStatusResponse::default()
        }
    }

    #[test]
    fn a_member_copies_the_data_and_then_follows_the_log() {
        let behind = MemberProgress { answers: true, matched: 30, lag_entries: 70, ..Default::default() };
        let does = |seen, member: &NodeStatusResponse| remaining(4, &leader(seen), member).unwrap();
        let task = |member| {
            let progress = does(behind, &member).unwrap();
            (progress.task, progress.done, progress.total, progress.text)
        };
        assert_eq!(task(copying(0, 0)), (Task::Wait, 0, 1, "waiting for the data".to_owned()));
        let failed = NodeStatusResponse { snapshot_failure: "disk is full".to_owned(), ..copying(0, 0) };
        assert!(task(failed).3.ends_with("the last attempt failed: disk is full"));
        let copied = "25 % of 1.95 KiB copied".to_owned();
        assert_eq!(task(copying(500, 2_000)), (Task::Copy, 500, 2_000, copied));
        let follows = (Task::Follow, 30, 100, "70 log entries behind".to_owned());
        assert_eq!(task(NodeStatusResponse::default()), follows);
        let caught_up = MemberProgress { caught_up: true, ..behind };
        assert_eq!(does(caught_up, &NodeStatusResponse::default()), None);
        assert!(does(caught_up, &copying(500, 2_000)).is_some(), "the member is still copying");
    }

    #[test]
    fn a_member_that_cannot_catch_up_is_not_waited_for() {
        let well = MemberProgress { answers: true, ..MemberProgress::default() };
        let removed = remaining(5, &leader(well), &copying(1, 2));
        assert!(matches!(removed, Err(Failure::Refused(why)) if why.contains("removed")));
        let damaged = NodeStatusResponse { fault: "bad block".to_owned(), ..NodeStatusResponse::default() };
        let failed = remaining(4, &leader(well), &damaged);
        assert!(matches!(failed, Err(Failure::Refused(why)) if why.contains("bad block")));
        // It may just have been added, or be restarting.
        let silent = remaining(4, &leader(MemberProgress::default()), &copying(1, 2));
        assert!(matches!(silent, Err(Failure::Unavailable(why)) if why.contains("n4:7401")));
    }
}
