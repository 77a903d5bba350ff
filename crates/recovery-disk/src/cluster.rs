//! Makes a disk that of a member of the planned cluster.

use std::sync::Arc;

use bytes::Bytes;
use keys::{Bounds, LOWEST_KEY, Timestamp};
use prost::Message;
use proto::admin::v1::{Founder, FoundingPlan, KeySpan, PlannedRange, SurveyedIntents};
use raft::{ClusterId, Configuration, DiskId, MemberRole, NodeId};
use recovery::plan::{self, InvalidPlan};
use storage::engine::Engine;
use storage::log_store::LogStore;
use store::command::etcd::MAX_FIRST_REVISION;
use store::command::intent::{Holder, KeySet, LockOwner, Mode};
use store::range::{NewCluster, NewRange};

use crate::{Error, etcd, layout};

/// Checks that a cluster can be created by a plan.
///
/// # Errors
/// Returns the first problem.
pub fn check(plan: &FoundingPlan) -> Result<(), InvalidPlan> {
    read(plan).map(drop)
}

/// Writes the first state of the node `me`, durably. `log` must be empty, and `engine` must have the data of the node's
/// ranges, and the [loaded](etcd::load) rows of the etcd keyspace, which are used up. `boot` is the last boot counter of the disk.
///
/// # Errors
/// The disk has failed, or the plan is invalid.
pub fn found<S: LogStore, E: Engine>(
    log: &mut S,
    engine: &E,
    plan: &FoundingPlan,
    me: u64,
    boot: u64,
) -> Result<(), Error> {
    let (id, cluster) = read(plan)?;
    store::store::initialize_disk(log, engine, (id, NodeId(me)), boot, &cluster)?;
    if cluster.has_etcd { etcd::build(engine, plan) } else { Ok(()) }
}

fn id(text: &str) -> Result<u128, InvalidPlan> {
    let id = u128::from_str_radix(text, 16).ok().filter(|id| *id > 0 && format!("{id:032x}") == text);
    id.ok_or(InvalidPlan::Malformed("an id does not have 32 hexadecimal digits"))
}

fn holder(intents: &SurveyedIntents) -> Option<Holder> {
    let KeySpan { start, end } = intents.keys.clone()?;
    Some(Holder {
        id: Timestamp(intents.holder),
        owner: LockOwner { record: intents.record.clone(), opened: Timestamp(intents.opened) },
        strongest: Mode::Update,
        extents: KeySet::of(vec![Bounds { start, end }])?,
        spans: KeySet::default(),
    })
}

fn read(plan: &FoundingPlan) -> Result<(ClusterId, NewCluster), InvalidPlan> {
    plan::check(plan)?;
    let disk = |founder: &Founder| Ok((NodeId(founder.node), DiskId(id(&founder.disk_id)?)));
    let disks = plan.founders.iter().map(disk).collect::<Result<Vec<_>, InvalidPlan>>()?;
    let mut members = Configuration { next_node: NodeId(plan.next_node), ..Configuration::bootstrap(disks) };
    for (member, _) in members.members.values_mut().zip(&plan.founders).filter(|(_, founder)| !founder.voter)
    {
        member.role = MemberRole::Learner;
    }
    if !members.is_sound() {
        return Err(InvalidPlan::Malformed("it has too many members"));
    }
    if !(0..=MAX_FIRST_REVISION).contains(&plan.etcd_revision) {
        return Err(InvalidPlan::Malformed("the revision of the etcd keyspace is out of range"));
    }
    let range = |(KeySpan { start, end }, range): (KeySpan, &PlannedRange)| {
        let voter = |node: &u64| Some((NodeId(*node), members.members.get(&NodeId(*node))?.disk));
        let bounds = Bounds { start: start.max(Bytes::from_static(LOWEST_KEY)), end };
        NewRange {
            holders: range.intents.iter().filter_map(|intents| holder(intents)?.within(&bounds)).collect(),
            bounds,
            members: Arc::new(Configuration::bootstrap(range.voters.iter().filter_map(voter))),
            is_pinned: range.pinned,
            bytes: range.bytes,
        }
    };
    let cluster = NewCluster {
        ranges: plan::ranges(plan).map(range).collect(),
        members: Arc::new(members),
        opening: Timestamp(plan.opening),
        policy: plan.policy.clone(),
        layout: plan.layout.as_ref().map(layout::read).unwrap_or_default(),
        origin: plan.origin.as_ref().map(Message::encode_to_vec).unwrap_or_default().into(),
        has_etcd: plan.etcd_revision > 0,
    };
    Ok((ClusterId(id(&plan.cluster_id)?), cluster))
}
