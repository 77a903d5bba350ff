//! Judges what the surviving disks of a cluster hold, and plans a new cluster from that.
//!
//! ```text
//!   logs          which logs are applied to their end, and which ranges cannot have lost a write
//!   spans         which copy each key is taken from
//!   transactions  what becomes of the locks in these copies
//! ```

mod logs;
mod spans;
mod transactions;

pub use spans::{Condition, Span};

use std::collections::{BTreeMap, BTreeSet};

use proto::admin::v1::{
    ClusterState, CommittedTransaction, Founder, FoundingPlan, KeySpan, Layout, MemberRole, Origin,
    PlannedRange, SurveyResponse,
};
use thiserror::Error;

use crate::keys::Keys;
use crate::mutant::{Mutant, planted};
use crate::plan::{Beginning, InvalidPlan, check};
use logs::Logs;

/// The id of the range that knows the members.
const FIRST_RANGE: u64 = 1;
/// The number of hexadecimal digits in the hash of an assessment, which people type.
const HASH_DIGITS: usize = 12;
/// How many of the clusters that it replaces a cluster remembers.
const MOST_SUPERSEDED: usize = 16;

/// Why some surveys cannot be judged.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Unjudgeable {
    /// None of the disks has data.
    #[error("none of the nodes that answer has any data: restore a backup")]
    NoData,
    /// The disks have different cluster ids.
    #[error("the nodes belong to different clusters, {0} and {1}: name only those of one")]
    SeveralClusters(String, String),
    /// Two disks have the same node id.
    #[error("two processes answer as node {0}, so one has a copy of the other's disk: stop the older one")]
    Twice(u64),
}

/// What a recovery would keep and lose.
#[derive(Clone, PartialEq, Debug)]
pub struct Assessment {
    /// The id of the old cluster.
    pub cluster_id: String,
    /// The members that were not surveyed.
    pub lost: BTreeSet<u64>,
    /// The newest state of the cluster as a whole.
    pub cluster: ClusterState,
    /// Whether that state has every acknowledged change.
    pub is_cluster_intact: bool,
    /// All keys, in order.
    pub spans: Vec<Span>,
    /// The transactions whose locks are discarded although they may have been committed, and where these locks are. A
    /// staged commit is among them if its intents or its record are in a damaged span.
    pub doubtful: BTreeMap<u64, Vec<KeySpan>>,
    /// The committed transactions that have keys in damaged spans, so that only a part of them may be left.
    pub torn: Vec<CommittedTransaction>,
    /// The highest revision of the etcd keyspace that any survivor has seen. 0 if it is not in use.
    pub etcd_revision: i64,
    etcd_source: u64,
    committed: BTreeMap<u64, u64>,
    /// The survivors, without addresses or votes.
    founders: Vec<Founder>,
    highest_timestamp: u64,
}

/// Judges the surveys of all disks that are left.
///
/// # Errors
/// They are not those of one cluster.
pub fn assess(surveys: &[SurveyResponse]) -> Result<Assessment, Unjudgeable> {
    let mut survivors = BTreeMap::new();
    let cluster_id = &surveys.first().ok_or(Unjudgeable::NoData)?.cluster_id;
    for survey in surveys {
        if survey.cluster_id != *cluster_id {
            return Err(Unjudgeable::SeveralClusters(cluster_id.clone(), survey.cluster_id.clone()));
        }
        if survivors.insert(survey.node, survey).is_some() {
            return Err(Unjudgeable::Twice(survey.node));
        }
    }
    let logs = Logs::of(surveys);
    let mut cluster = logs.cluster().ok_or(Unjudgeable::NoData)?.clone();
    let spans = spans::divide(&logs);
    let outcomes = transactions::decide(&logs, &spans);

    // The ranges may know of members that were added after the last surviving state of the cluster.
    let voters = logs.copies().flat_map(|held| held.copy.voters.keys());
    let later: BTreeSet<u64> =
        voters.chain(survivors.keys()).copied().filter(|id| *id >= cluster.next_node).collect();
    cluster.next_node = later.last().map_or(cluster.next_node, |last| last.saturating_add(1));
    let members = cluster.members.iter().map(|member| member.node).chain(later);
    let founder = |survey: &SurveyResponse| Founder {
        node: survey.node,
        disk_id: survey.disk_id.clone(),
        whole_logs: logs.whole_on(survey.node),
        ..Founder::default()
    };
    Ok(Assessment {
        cluster_id: cluster_id.clone(),
        lost: members.filter(|node| !survivors.contains_key(node)).collect(),
        is_cluster_intact: logs.has_majority(FIRST_RANGE),
        highest_timestamp: logs.copies().map(|held| held.copy.timestamp).fold(cluster.ceiling, u64::max),
        founders: survivors.into_values().map(founder).collect(),
        doubtful: outcomes.doubtful,
        torn: outcomes.torn,
        etcd_revision: logs.etcd_revision(),
        etcd_source: logs.cluster_holder().filter(|_| logs.etcd_revision() > 0).unwrap_or(0),
        committed: outcomes.committed,
        cluster,
        spans,
    })
}

impl Assessment {
    /// Returns whether any range has lost its majority. If none has, the cluster can repair itself.
    #[must_use]
    pub fn is_needed(&self) -> bool {
        !self.is_cluster_intact || self.damaged().next().is_some()
    }

    /// Returns the spans that are not intact.
    pub fn damaged(&self) -> impl Iterator<Item = &Span> {
        self.spans.iter().filter(|span| span.condition != Condition::Intact)
    }

    /// Returns whether some keys are given up. Those of an unfinished import into the etcd keyspace are.
    #[must_use]
    pub fn loses_keys(&self) -> bool {
        self.cluster.etcd_importing || self.damaged().any(|span| span.condition == Condition::Lost)
    }

    /// Returns a short hash of the cluster, its lost members, and the damage. Writes to intact spans do not change it.
    #[must_use]
    pub fn hash(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        let mut add = |bytes: &[u8]| _ = hasher.update(&(bytes.len() as u64).to_le_bytes()).update(bytes);
        add(self.cluster_id.as_bytes());
        self.lost.iter().chain(self.doubtful.keys()).for_each(|id| add(&id.to_le_bytes()));
        for Span { keys, condition, .. } in self.damaged() {
            [&keys.start[..], &keys.end, &[*condition as u8]].into_iter().for_each(&mut add);
        }
        if self.cluster.etcd_importing {
            add(b"etcd");
        }
        hasher.finalize().to_hex()[..HASH_DIGITS].to_owned()
    }

    /// Returns whether this loses anything that `shown` did not.
    #[must_use]
    pub fn is_worse_than(&self, shown: &Self) -> bool {
        let is_worse =
            |now: &Span| spans::within(&shown.spans, &now.keys).any(|of| of.condition < now.condition);
        self.damaged().any(is_worse)
            || self.etcd_revision > 0 && shown.is_cluster_intact && !self.is_cluster_intact
            || self.cluster.etcd_importing && !shown.cluster.etcd_importing
            || !self.lost.is_subset(&shown.lost)
            || self.doubtful.keys().any(|transaction| !shown.doubtful.contains_key(transaction))
    }

    /// Returns the plan for a cluster of the survivors, without their addresses. `accepted` is the hash that was shown.
    ///
    /// # Errors
    /// The surveys allow no valid plan.
    pub fn plan(&self, beginning: &Beginning, accepted: &str) -> Result<FoundingPlan, InvalidPlan> {
        let founders = self.members_with_votes();
        let mut layout = self.cluster.layout.clone().unwrap_or_default();
        let survives = |node| founders.iter().any(|founder| founder.node == node);
        layout.sites.retain(|site| survives(site.node));
        layout.regions.retain(|member| survives(member.node));
        let voters: Vec<_> = founders.iter().filter(|of| of.voter).map(|of| of.node).collect();
        let range = |span: &Span| PlannedRange {
            start: span.keys.start.clone(),
            voters: if span.source.is_some() { &span.holders } else { &voters }.clone(),
            pinned: span.is_pinned,
            bytes: span.bytes,
            source: span.source,
            intents: span.intents.iter().filter(|_| !planted(Mutant::IntentsDropped)).cloned().collect(),
        };
        let earlier = self.cluster.origin.iter().flat_map(|origin| &origin.superseded);
        let mut superseded: Vec<_> = earlier.chain([&self.cluster_id]).cloned().collect();
        superseded.drain(..superseded.len().saturating_sub(MOST_SUPERSEDED));
        let plan = FoundingPlan {
            cluster_id: beginning.cluster_id.clone(),
            origin: Some(Origin {
                cluster_id: self.cluster_id.clone(),
                wall_millis: beginning.wall_millis,
                superseded,
                assessment: accepted.to_owned(),
                ..Origin::default()
            }),
            next_node: self.cluster.next_node,
            opening: beginning.opening(self.highest_timestamp),
            ranges: self.spans.iter().map(range).collect(),
            policy: self.cluster.policy.clone(),
            layout: Some(Layout { draining: Vec::new(), leaving: Vec::new(), ..layout }),
            committed: self.committed.clone(),
            doubtful: self.doubtful.keys().copied().collect(),
            etcd_revision: self.etcd_revision,
            etcd_source: self.etcd_source,
            founders,
        };
        check(&plan).map(|()| plan)
    }

    /// Returns whether a plan that was made earlier takes from these disks what a new one would.
    #[must_use]
    pub fn agrees_with(&self, plan: &FoundingPlan) -> bool {
        let logs = |of: &Founder| (of.disk_id.clone(), of.whole_logs.clone());
        let sources = self.spans.iter().map(|span| (&span.keys.start, span.source));
        self.founders.iter().map(logs).eq(plan.founders.iter().map(logs))
            && sources.eq(plan.ranges.iter().map(|range| (&range.start, range.source)))
            && (&self.committed, &self.cluster.policy) == (&plan.committed, &plan.policy)
            && (self.etcd_revision, self.etcd_source) == (plan.etcd_revision, plan.etcd_source)
            && self.highest_timestamp < plan.opening
    }

    /// Returns the survivors, with as many voters as before if there are enough. By default, ranges have as many
    /// copies, so fewer voters would make the cluster drop some. New voters are spread over the regions.
    fn members_with_votes(&self) -> Vec<Founder> {
        let role = |node| self.cluster.members.iter().find(|of| of.node == node).map(|of| of.role());
        let voters = self.cluster.members.iter().filter(|of| of.role() == MemberRole::Voter).count();
        let regions = self.cluster.layout.as_ref().map_or(&[][..], |layout| &layout.regions);
        let region = |node| regions.iter().find(|of| of.node == node).map(|of| &of.region);
        let (mut founders, mut chosen) = (self.founders.clone(), Vec::new());
        for _ in 0..voters.max(1) {
            let next = founders.iter_mut().filter(|of| !of.voter).min_by_key(|of| {
                let neighbours = chosen.iter().filter(|other| **other == region(of.node)).count();
                (role(of.node) != Some(MemberRole::Voter), role(of.node).is_none(), neighbours)
            });
            let Some(next) = next else { break };
            next.voter = true;
            chosen.push(region(next.node));
        }
        founders.sort_by_key(|founder| founder.node);
        founders
    }

    /// Returns the condition of a key.
    #[must_use]
    pub fn condition_at(&self, key: &[u8]) -> Condition {
        spans::at(&self.spans, key)
            .filter(|span| span.keys.contains(key))
            .map_or(Condition::Lost, |of| of.condition)
    }
}

#[cfg(test)]
mod tests {
    use proto::admin::v1::{Member, MemberRegion};

    use super::*;

    #[test]
    fn lost_voters_are_replaced_from_other_regions() {
        let voters = |regions: &[&str]| {
            let member = |node| {
                let role = if node <= 3 { MemberRole::Voter } else { MemberRole::Learner };
                Member { node, role: role.into(), ..Member::default() }
            };
            let regions =
                (1..).zip(regions).map(|(node, region)| MemberRegion { node, region: (*region).into() });
            let assessment = Assessment {
                cluster: ClusterState {
                    members: (1..=7).map(member).collect(),
                    layout: Some(Layout { regions: regions.collect(), ..Layout::default() }),
                    ..ClusterState::default()
                },
                founders: [1, 4, 5, 6, 7].map(|node| Founder { node, ..Founder::default() }).into(),
                cluster_id: String::new(),
                lost: [2, 3].into(),
                is_cluster_intact: false,
                highest_timestamp: 0,
                doubtful: BTreeMap::new(),
                torn: Vec::new(),
                etcd_revision: 0,
                etcd_source: 0,
                committed: BTreeMap::new(),
                spans: Vec::new(),
            };
            Vec::from_iter(
                assessment.members_with_votes().into_iter().filter(|of| of.voter).map(|of| of.node),
            )
        };
        assert_eq!(voters(&[]), [1, 4, 5]);
        assert_eq!(voters(&["eu", "us", "ap", "eu", "us", "us", "ap"]), [1, 5, 7]);
    }
}
