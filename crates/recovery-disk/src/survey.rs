//! Reports what a disk holds.

use bytes::Bytes;
use keys::LOWEST_KEY;
use prost::Message;
use proto::admin::v1 as pb;
use raft::{Configuration, LogIndex, LogPosition, NodeId};
use storage::engine::{Engine, View};
use storage::key::user_span;
use storage::log_store::LogReader;
use storage::table::behind;
use store::command::intent::Holder;
use store::command::transaction::{Commit, Lock};
use store::range::{Merging, RangeState};

use crate::replay::{Replica, replicas};
use crate::{Error, etcd, layout};

/// Surveys a disk without changing it. Its interrupted installs and splits must be finished, as they are by a start. If
/// the store runs meanwhile, the survey may lack the latest changes.
///
/// # Errors
/// The disk cannot be read.
pub fn survey<L: LogReader, E: Engine>(log: &L, engine: &E) -> Result<pb::SurveyResponse, Error> {
    let Some((identity, _)) = log.identity()? else { return Ok(pb::SurveyResponse::default()) };
    let disk_id = format!("{:032x}", identity.disk.0);
    let Some((cluster, me)) = identity.member else {
        return Ok(pb::SurveyResponse { disk_id, ..Default::default() });
    };
    // In this order, no log is cut beyond what the view has applied.
    let (stored, view) = (log.replicas()?, engine.view());
    let replicas = replicas(log, &view, stored).map(|replica| surveyed(&replica?, engine, me));
    Ok(pb::SurveyResponse {
        node: me.0,
        disk_id,
        cluster_id: format!("{:032x}", cluster.0),
        replicas: replicas.collect::<Result<_, _>>()?,
        plan: None,
    })
}

/// Decodes the origin that a cluster has stored, if it has one.
#[must_use]
pub fn origin(stored: &Bytes) -> Option<pb::Origin> {
    pb::Origin::decode(stored.clone()).ok().filter(|_| !stored.is_empty())
}

fn surveyed<L: LogReader, V: View, E: Engine>(
    replica: &Replica<'_, L, V>,
    engine: &E,
    me: NodeId,
) -> Result<pb::SurveyedReplica, Error> {
    let position = |at: &LogPosition| pb::LogPosition { index: at.index.0, term: at.term.0 };
    let (committed, _) = replayed(replica, replica.committed, engine, me)?;
    let (whole, blocked) = replayed(replica, replica.whole, engine, me)?;
    Ok(pb::SurveyedReplica {
        range: replica.state.range().0,
        last: Some(position(&replica.last)),
        terms: replica.terms.iter().map(position).collect(),
        committed: Some(committed),
        whole: Some(whole),
        blocked,
    })
}

/// Describes what results from the log up to `end`, and returns whether that could not be reached.
fn replayed<L: LogReader, V: View, E: Engine>(
    replica: &Replica<'_, L, V>,
    end: LogIndex,
    engine: &E,
    me: NodeId,
) -> Result<(pb::Replayed, bool), Error> {
    let replayed = replica.replay(end, |_| Ok(()))?;
    let mut described = pb::Replayed::default();
    for state in &replayed.states {
        let (members, id) = match state.origin().filter(|_| state.range() != replica.state.range()) {
            Some(split) => (&split.configuration, split.configuration.members.get(&me).map(|of| of.replica)),
            None => (&replica.members, Some(replica.stored.replica)),
        };
        described
            .copies
            .push(pb::RangeCopy { replica: id.map_or(0, |id| id.0), ..copy(state, members, engine)? });
        described.commits.extend(state.commits().values().map(commit));
        if state.kind().holds_cluster_state() {
            described.cluster = Some(cluster(state, members));
        }
    }
    described.commits.extend(replayed.resolved.iter().map(|(transaction, version)| {
        pb::CommittedTransaction { transaction: transaction.0, timestamp: version.0, parts: Vec::new() }
    }));
    Ok((described, replayed.is_blocked))
}

fn keys(start: &Bytes, end: Bytes) -> pb::KeySpan {
    pb::KeySpan { start: if start == LOWEST_KEY { Bytes::new() } else { start.clone() }, end }
}

fn copy<E: Engine>(state: &RangeState, members: &Configuration, engine: &E) -> Result<pb::RangeCopy, Error> {
    let (descriptor, applied) = (state.descriptor(), state.applied());
    let voters = members.members.iter().filter(|(node, _)| members.is_voter(**node));
    Ok(pb::RangeCopy {
        range: state.range().0,
        epoch: descriptor.epoch,
        timestamp: applied.timestamp.0,
        keys: state.kind().has_keys().then(|| keys(&descriptor.start, descriptor.end.clone())),
        replica: 0,
        voters: voters.map(|(node, member)| (node.0, member.replica.0)).collect(),
        last_write: applied.last_write.0,
        pinned: state.is_pinned(),
        frozen_for: if let Some(Merging::Right { left, .. }) = state.merging() { left.0 } else { 0 },
        locks: state.locks().iter().filter_map(|of| lock(of)).collect(),
        intents: state.holders().iter().filter_map(intents).collect(),
        bytes: engine.estimate(&[user_span(&descriptor.start, &descriptor.end)])?.stored_bytes,
    })
}

fn lock(lock: &Lock) -> Option<pb::SurveyedLock> {
    let keys = keys(&lock.changes.first()?.key, behind(&lock.changes.last()?.key).into());
    Some(pb::SurveyedLock { transaction: lock.transaction.0, anchor: lock.anchor.clone(), keys: Some(keys) })
}

/// Mere locks need not survive, because no owner is open after a recovery.
fn intents(holder: &Holder) -> Option<pb::SurveyedIntents> {
    let hull = holder.extents.hull().filter(|_| holder.has_changes())?;
    Some(pb::SurveyedIntents {
        holder: holder.id.0,
        record: holder.owner.record.clone(),
        opened: holder.owner.opened.0,
        keys: Some(keys(&hull.start, hull.end)),
    })
}

fn commit(commit: &Commit) -> pb::CommittedTransaction {
    let anchor = keys(&commit.anchor, behind(&commit.anchor).into());
    let others = commit.parts.iter().map(|part| keys(&part.start, part.end.clone()));
    pb::CommittedTransaction {
        transaction: commit.transaction.0,
        timestamp: commit.timestamp.0,
        parts: [anchor].into_iter().chain(others).collect(),
    }
}

fn cluster(state: &RangeState, members: &Configuration) -> pb::ClusterState {
    let member = |(node, member): (&NodeId, &raft::Member)| pb::Member {
        node: node.0,
        disk_id: format!("{:032x}", member.disk.0),
        role: if members.is_voter(*node) { pb::MemberRole::Voter } else { pb::MemberRole::Learner }.into(),
        ..pb::Member::default()
    };
    pb::ClusterState {
        members: members.members.iter().map(member).collect(),
        next_node: members.next_node.0,
        policy: state.policy().content.clone(),
        policy_version: state.policy().version.0,
        layout: Some(layout::describe(state.layout())),
        ceiling: state.ceiling().timestamp.0,
        origin: origin(state.cluster_origin()),
        bookmarked: state.bookmarks().values().map(|bookmark| bookmark.timestamp.0).max().unwrap_or(0),
        etcd_revision: etcd::if_used(state.etcd().revisions().current, state.etcd().leases().len()),
        etcd_importing: state.etcd().revisions().import.is_some(),
    }
}
