//! Compares a recovered cluster with everything that the old one has applied.

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use proto::admin::v1::{CopyId, KeySpan, RangeCopy, Replayed, SurveyResponse, SurveyedLock};
use raft::RangeId;
use recovery::recovery::Condition;
use recovery::{Keys, plan};
use storage::engine::{Cursor, Engine, View};
use storage::key::{decode_ttl, decode_value, decode_version, user_span};
use store::command::effects::Body;
use store::command::request::{Content, Event};

use crate::drill::{Drill, failed};
use sim::kit::Violation;
use sim::nodes::check::ensure;
use sim::nodes::host::Disk;
use sim::nodes::monitor::Monitor;

/// The newest version of each key. It has no value if the key is deleted.
type Newest = BTreeMap<Bytes, (Timestamp, Option<Bytes>)>;

/// Returns how many keys were compared.
pub(crate) fn check(monitor: &Monitor, drill: &Drill) -> Result<u64, Violation> {
    let recovered = recovered(drill)?;
    let all = Bounds { start: Bytes::new(), end: Bytes::new() };
    let mut applied = Newest::new();
    for Event { key, version, content } in monitor.model.events(&all, Timestamp::ZERO, Timestamp::MAX) {
        // Leases end with their keys.
        let value = if let Content::Value { value, ttl: None } = content { Some(value) } else { None };
        if let Some((_, found)) = recovered.get(&key).filter(|(found, _)| *found == version) {
            ensure(*found == value, "a recovered version has its value", || {
                format!("{key:?} at {version:?}")
            })?;
        }
        applied.insert(key, (version, value));
    }
    for (key, (version, value)) in &applied {
        let found = recovered.get(key);
        let is_there = found.is_some_and(|(found, _)| found >= version)
            || value.is_none() && found.is_none_or(|(_, value)| value.is_none());
        if !is_there {
            check_reported(monitor, drill, key, *version)?;
        }
    }
    let highest = recovered.values().map(|(version, _)| version.0).max();
    ensure(highest < Some(drill.plan.opening), "the clock opens above all versions", || {
        format!("{highest:?}")
    })?;
    check_intact(monitor, drill)?;
    check_majorities(drill)?;
    check_epochs(monitor, drill)?;
    Ok(applied.len() as u64)
}

/// Checks that the plan has warned of the loss of a version.
fn check_reported(
    monitor: &Monitor,
    drill: &Drill,
    key: &Bytes,
    version: Timestamp,
) -> Result<(), Violation> {
    let Drill { assessment, surveys, .. } = drill;
    let detail = || format!("{key:?} lacks {version:?}: {assessment:#?}\n{surveys:#?}");
    let effects = &monitor.model.commands[&version];
    let transaction = match &effects.body {
        Body::Commit(_, commit) => Some(commit.transaction.0),
        _ => None,
    };
    let owner = monitor.model.decides(effects).map(|opened| opened.0);
    let is_doubtful = transaction.into_iter().chain(owner).any(|id| assessment.doubtful.contains_key(&id));
    if assessment.condition_at(key) == Condition::Intact {
        return ensure(is_doubtful, "intact spans keep every acknowledged write", detail);
    }
    // Staged changes are no part of the write that decides on them.
    let transaction = transaction.filter(|_| owner.is_none() || !monitor.model.staged_keys.contains(key));
    let is_locked = locks_at(drill, key).any(|lock| Some(lock.transaction) == transaction);
    ensure(is_doubtful || !is_locked, "discarded locks of committed transactions are reported", detail)?;
    let states = surveys.iter().flat_map(|survey| &survey.replicas).flat_map(|replica| &replica.committed);
    let mut records = states.flat_map(|state| &state.commits).filter(|commit| !commit.parts.is_empty());
    let is_known = records.any(|commit| Some(commit.transaction) == transaction);
    let is_reported = assessment.torn.iter().any(|commit| Some(commit.transaction) == transaction);
    ensure(is_reported || !is_known, "known commits that lack a part are reported", detail)
}

/// Returns the locks around a key in the copy that it is taken from.
fn locks_at<'a>(drill: &'a Drill, key: &'a Bytes) -> impl Iterator<Item = &'a SurveyedLock> {
    let source =
        plan::ranges(&drill.plan).find(|(keys, _)| keys.contains(key)).and_then(|(_, range)| range.source);
    let copy = drill
        .surveys
        .iter()
        .flat_map(copies_in)
        .find(|of| Some(CopyId { range: of.range, epoch: of.epoch, timestamp: of.timestamp }) == source);
    let locks = copy.into_iter().flat_map(|copy| &copy.locks);
    locks.filter(move |lock| lock.keys.as_ref().is_some_and(|keys| keys.contains(key)))
}

/// Checks that a range counts as intact if most of its voters survive with its latest bounds and members.
fn check_intact(monitor: &Monitor, drill: &Drill) -> Result<(), Violation> {
    let ranges = monitor.ranges.iter().filter(|(_, of)| !of.is_merged && of.state.kind().has_keys());
    for (range, reference) in ranges {
        let voters: Vec<u64> = reference.members.voters().map(|voter| voter.0).collect();
        let logs = drill.surveys.iter().flat_map(|survey| {
            let log = survey.replicas.iter().find(|replica| replica.range == range.0)?;
            Some((survey.node, log.whole.as_ref().filter(|_| !log.blocked)?.copies.first()?))
        });
        let is_current = |(_, copy): &(u64, &RangeCopy)| {
            (copy.epoch, copy.frozen_for) == (reference.descriptor().epoch, 0)
                && copy.voters.keys().eq(&voters)
        };
        let votes = |(node, copy): &(u64, &RangeCopy)| copy.voters.get(node) == Some(&copy.replica);
        if reference.state.merging().is_none()
            && logs.clone().all(|of| is_current(&of))
            && 2 * logs.filter(votes).count() > voters.len()
        {
            let condition = drill.assessment.condition_at(&reference.descriptor().start);
            ensure(condition == Condition::Intact, "a range with a majority is intact", || {
                format!("range {range}: {:#?}\n{:#?}", drill.assessment, drill.surveys)
            })?;
        }
    }
    Ok(())
}

/// Checks the converse: an intact span comes from a range most of whose voters have a copy. A loss would rarely show that
/// they do not.
fn check_majorities(drill: &Drill) -> Result<(), Violation> {
    for (keys, range) in plan::ranges(&drill.plan) {
        let Some(source) =
            range.source.filter(|_| drill.assessment.condition_at(&keys.start) == Condition::Intact)
        else {
            continue;
        };
        let copies = || {
            drill
                .surveys
                .iter()
                .flat_map(|survey| copies_in(survey).map(|copy| (survey.node, copy)))
                .filter(|(_, copy)| copy.range == source.range)
        };
        let has_copy = |voter: &(&u64, &u64)| copies().any(|(node, copy)| (&node, &copy.replica) == *voter);
        let has_majority =
            copies().any(|(_, of)| 2 * of.voters.iter().filter(has_copy).count() > of.voters.len());
        ensure(has_majority, "an intact range has a majority", || {
            format!("{range:?}: {:#?}", drill.surveys)
        })?;
    }
    Ok(())
}

fn copies_in(survey: &SurveyResponse) -> impl Iterator<Item = &RangeCopy> {
    survey.replicas.iter().flat_map(|log| log.whole.iter().chain(&log.committed)).flat_map(|of| &of.copies)
}

/// Checks that no copy has an epoch that its range has not reached. It would win against copies with later writes.
fn check_epochs(monitor: &Monitor, drill: &Drill) -> Result<(), Violation> {
    let logs = drill.surveys.iter().flat_map(|survey| &survey.replicas);
    let own = |replayed: &Option<Replayed>| Some(replayed.as_ref()?.copies.first()?.epoch);
    for (log, reference) in logs.filter_map(|log| Some((log, monitor.ranges.get(&RangeId(log.range))?))) {
        let reached = own(&log.committed).max(Some(reference.descriptor().epoch));
        ensure(own(&log.whole) <= reached, "only committed splits and merges count", || format!("{log:#?}"))?;
    }
    Ok(())
}

/// Returns the keys of the new cluster, after checking that the voters of each range agree, and that others have none.
fn recovered(drill: &Drill) -> Result<Newest, Violation> {
    let mut all = Newest::new();
    for (keys, range) in plan::ranges(&drill.plan) {
        let mut copies = Vec::new();
        for (disk, survey) in drill.disks.iter().zip(&drill.surveys) {
            let copy = newest(disk, &keys)?;
            if range.voters.contains(&survey.node) {
                copies.push(copy);
            } else {
                ensure(copy.is_empty(), "a node only has the keys of its ranges", || format!("{copy:?}"))?;
            }
        }
        // Each replica sweeps its tombstones by itself.
        let live = |copy: &Newest| copy.clone().into_iter().filter(|(_, (_, value))| value.is_some());
        let agree = copies.windows(2).all(|pair| live(&pair[0]).eq(live(&pair[1])));
        ensure(agree, "the voters of a new range have the same keys", || format!("{range:?}: {copies:?}"))?;
        all.extend(copies.into_iter().flatten());
    }
    Ok(all)
}

fn newest(disk: &Disk, keys: &impl Keys) -> Result<Newest, Violation> {
    let (KeySpan { start, end }, view) = (keys.keys(), disk.engine.view());
    let span = user_span(&start, &end);
    let (mut cursor, mut newest, mut buffer) = (view.cursor(&span), Newest::new(), Vec::new());
    cursor.seek(&span.start).map_err(failed)?;
    while let Some((key, stored)) = cursor.entry() {
        let (key, version) = decode_version(key, &mut buffer).map_err(failed)?;
        if !newest.contains_key(key) {
            ensure(decode_ttl(stored).is_none(), "leases end with their keys", || format!("{key:?}"))?;
            let value = decode_value(stored).map_err(failed)?.map(Bytes::copy_from_slice);
            newest.insert(Bytes::copy_from_slice(key), (version, value));
        }
        cursor.next().map_err(failed)?;
    }
    Ok(newest)
}
