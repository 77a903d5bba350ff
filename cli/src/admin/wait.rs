//! Waits until a new member has caught up, and shows its progress.

use std::time::{Duration, Instant};

use indicatif::{HumanDuration, ProgressBar, ProgressFinish};
use proto::admin::v1::NodeStatusResponse;
use tokio::time::sleep;

use super::call::{Node, leader_now, patiently};
use crate::channel::Dialer;
use crate::failure::Failure;
use crate::output::{Format, copied, progress, tell};

/// The interval between looks at the member, which updates its figures every second.
const PERIOD: Duration = Duration::from_secs(1);
/// The interval between lines if there is no progress bar.
const LINE_PERIOD: Duration = Duration::from_secs(10);
/// How long the member or the leader may be silent: longer than a restart or an election takes.
pub const PATIENCE: Duration = Duration::from_secs(15);

/// What a member does until it has caught up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Task {
    /// Waits for a snapshot, whose size is not known yet.
    Wait,
    /// Copies the snapshot. This is measured in bytes.
    Copy,
    /// Receives the log, or what was written since the snapshot. This is measured in entries.
    Follow,
    /// Gets the ranges of a cluster that has been split. This is measured in ranges.
    Ranges,
}

/// How far a member is with its task.
#[derive(PartialEq, Eq, Debug)]
struct Progress {
    task: Task,
    done: u64,
    total: u64,
    text: String,
}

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
        let remaining = patiently(dialer.timeout.max(PATIENCE), look).await.map_err(|failure| {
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
    if let Some(ranges) = leader.ranges.filter(|ranges| ranges.split) {
        return Ok((!seen.caught_up).then(|| of_ranges(ranges.total, member)));
    }
    // With a short log, a leader of version 0.1.0 counts a member as caught up before it has copied the snapshot.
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

/// Returns how many of the `total` ranges a member has.
fn of_ranges(total: u32, member: &NodeStatusResponse) -> Progress {
    let own = member.ranges.filter(|own| own.split).unwrap_or_default();
    let done = own.total.saturating_sub(own.behind).min(total);
    let mut text = format!("{done} of {total} ranges copied");
    if !member.snapshot_failure.is_empty() {
        text += &format!(", the last attempt failed: {}", member.snapshot_failure);
    }
    Progress { task: Task::Ranges, done: done.into(), total: total.into(), text }
}

/// What the user sees: a progress bar on a terminal, and otherwise a line now and then. Programs see neither.
struct Display {
    node: u64,
    bar: ProgressBar,
    has_lines: bool,
    /// The last task, and when a line about it was last due.
    last: Option<(Task, Instant)>,
}

impl Display {
    fn new(node: u64, format: Format) -> Self {
        let bar = if format.json { ProgressBar::hidden() } else { progress("{prefix} {bar:30} {msg}") };
        let bar = bar.with_prefix(format!("node {node}")).with_finish(ProgressFinish::AndClear);
        Self { node, has_lines: !format.json && bar.is_hidden(), bar, last: None }
    }

    fn show(&mut self, progress: &Progress) {
        let Progress { task, done, total, text } = progress;
        self.bar.set_length(*total);
        self.bar.set_position(*done);
        let last_line = self.last.filter(|(last, _)| last == task).map(|(_, at)| at);
        if last_line.is_none() {
            // What was done before says nothing about the speed.
            self.bar.reset_eta();
        }
        // From the speed of about the last 15 s. It is 0 while that is unknown.
        let left = self.bar.eta();
        let text = match left.as_secs() {
            0 => text.clone(),
            _ => format!("{text}, {:#} left", HumanDuration(left)),
        };
        if last_line.is_none_or(|at| at.elapsed() >= LINE_PERIOD) {
            self.last = Some((*task, Instant::now()));
            if self.has_lines {
                tell(format!("node {}: {text}", self.node));
            }
        }
        self.bar.set_message(text);
    }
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
        assert!(does(caught_up, &copying(500, 2_000)).is_some(), "the leader has version 0.1.0");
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

    #[test]
    fn the_time_left_ignores_what_was_there_from_the_start() {
        let mut display = Display::new(4, Format { json: true, hex: false });
        let mut show = |done| {
            display.show(&Progress { task: Task::Copy, done, total: 1_000, text: "copied".to_owned() });
            display.bar.message()
        };
        assert_eq!(show(500), "copied");
        std::thread::sleep(Duration::from_millis(100));
        let text = show(501);
        assert!(text.starts_with("copied, ") && text.ends_with(" left"), "{text}");
    }
}
