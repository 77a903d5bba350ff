//! Turns a disk with user data into that of a first member of a new cluster.

use std::sync::Arc;

use raft::{BaseWrite, ClusterId, Configuration, HardState, LogWrite, NodeId, RangeId, WriteSeq};
use storage::FIRST_RANGE;
use storage::engine::{Engine, Span};
use storage::key::{Tag, all_intents_span, user_span};
use storage::log_store::{DiskIdentity, LogBatch, LogItem, LogStore, LogStoreError};

use super::disk::mirror;
use crate::command::intent::Holder;
use crate::range::NewCluster;
use crate::replica::StoreFault;

/// Writes the first state and the empty logs of all replicas that `member` has in a new cluster, durably. `log` must be
/// empty. Of `engine`, only the versions and intents of these ranges remain. `boot` is the last boot counter of the disk.
///
/// # Errors
/// The disk has failed, or the cluster has no such member. The call can be repeated with another empty log.
pub fn initialize_disk<S: LogStore, E: Engine>(
    log: &mut S,
    engine: &E,
    member: (ClusterId, NodeId),
    boot: u64,
    cluster: &NewCluster,
) -> Result<(), StoreFault> {
    let (_, me) = member;
    let stranger = || LogStoreError::Refused { detail: format!("node {me} is not in the new cluster") };
    let disk = cluster.members.members.get(&me).ok_or_else(stranger)?.disk;
    engine.remove(&unneeded(cluster, me))?;

    let voters = cluster.members.members.iter().filter(|(node, _)| cluster.members.is_voter(**node));
    let mut items = vec![
        LogItem::Identity(DiskIdentity { disk, member: Some(member) }),
        LogItem::Boot(boot + 1),
        LogItem::FirstVoters(voters.map(|(node, of)| (*node, of.disk)).collect()),
    ];
    engine.write(cluster.system_state())?;
    begin_log(FIRST_RANGE, &cluster.members, me, &mut items);
    for (range, of) in cluster.user_ranges().filter(|(_, of)| of.members.is_voter(me)) {
        engine.write(cluster.user_state(range, of))?;
        begin_log(range, &of.members, me, &mut items);
    }
    mirror::write(engine, member)?;
    Ok(log.write(&LogBatch { items })?)
}

/// Returns the spans of all range-local state, of the intents without a holder, and of the keys that a node has no range
/// for.
fn unneeded(cluster: &NewCluster, me: NodeId) -> Vec<Span> {
    let mut spans = vec![Span { start: vec![Tag::Local as u8], end: vec![Tag::Local as u8 + 1] }];
    let holders = cluster.ranges.iter().filter(|of| of.members.is_voter(me)).flat_map(|of| &of.holders);
    let (mut kept, mut rest): (Vec<_>, _) =
        (holders.flat_map(Holder::intent_spans).collect(), all_intents_span());
    kept.sort_unstable_by(|one, other| one.start.cmp(&other.start));
    for Span { start, end } in kept {
        spans.push(Span { start: std::mem::replace(&mut rest.start, end), end: start });
    }
    spans.push(rest);
    spans.retain(|span| !span.is_empty());
    for of in cluster.ranges.iter().filter(|of| !of.members.is_voter(me)) {
        // The engine compacts each span on its own.
        let Span { start, end } = user_span(&of.bounds.start, &of.bounds.end);
        let joined = spans.pop_if(|last| last.end == start);
        spans.push(Span { start: joined.map_or(start, |last| last.start), end });
    }
    spans
}

fn begin_log(range: RangeId, members: &Arc<Configuration>, me: NodeId, items: &mut Vec<LogItem>) {
    let meta = NewCluster::base(members);
    let hard_state =
        Some(HardState { term: meta.last.term, commit: meta.last.index, ..HardState::default() });
    let base = Some(BaseWrite { meta, reset: true });
    let write = LogWrite { seq: WriteSeq(0), hard_state, base, truncate_from: None, entries: Vec::new() };
    items.extend(members.members.get(&me).map(|member| LogItem::Create(range, member.replica)));
    items.push(LogItem::Write(range, write));
}
