//! One look at a cluster: which node is believed to lead, and the resulting input of a plan.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::{ClusterId, NodeId};
use crate::memory::{Memory, millis};
use crate::observed::{LeaderView, MemberObjects, Observed, Recorded, Remembered, Report, Spec};
use crate::ranges::{self, Ranges};
use crate::security::Findings;
use crate::volumes;

/// The response of a node to a status request.
#[derive(Clone, Debug)]
pub struct StatusResponse {
    /// What the node reports about itself.
    pub report: Report,
    /// The node's view of the members, if it leads.
    pub leads: Option<LeaderView>,
}

/// Whether a response from a node that reports the address `said` comes from the member at `asked`. The IP address of a
/// deleted pod may already belong to another pod, so nodes report their address. Early versions do not.
#[must_use]
pub fn is_from(said: &str, asked: &str) -> bool {
    said.is_empty() || said == asked
}

/// The responses of one look at the nodes, combined with what is remembered of earlier looks.
#[derive(Clone, Debug)]
pub struct NodeObservations {
    /// The node that leads, as far as is known.
    pub leader: Option<NodeId>,
    /// The member at whose address the leader answers. An early version does not report its address, so this may be a
    /// member whose deleted pod had the address before.
    pub leader_at: Option<NodeId>,
    responses: BTreeMap<NodeId, Option<StatusResponse>>,
    cluster_id: Option<ClusterId>,
    view: Option<LeaderView>,
    leaderless: Duration,
    remembered: Remembered,
}

impl NodeObservations {
    /// Creates a look at the cluster with this id. `responses` contains every member that has objects, whether or not its
    /// node answered.
    pub fn new(
        responses: BTreeMap<NodeId, Option<StatusResponse>>,
        cluster_id: Option<&ClusterId>,
        memory: &mut Memory,
        now: Duration,
    ) -> Self {
        let leader_at = leader(&responses, cluster_id);
        // The view is the leader's own, no matter at whose address it answers.
        let mut view = leader_at.and_then(|node| responses.get(&node)?.as_ref()?.leads.clone());
        let leader = view.as_ref().map(|view| view.leader);
        for member in view.iter_mut().flat_map(|view| &mut view.members) {
            let by_leader = Duration::from_millis(member.silent_millis);
            member.silent_millis = millis(memory.silence(member.node, member.answers, by_leader, now));
        }
        let unled = view.as_mut().map_or(0, |view| add_ranges(view, &responses, cluster_id, memory, now));
        memory.ranges_leaderless(unled > 0, now);
        #[cfg(feature = "mutant")]
        crate::mutant::age(&mut view, memory);
        let leaderless = memory.leaderless(view.is_some(), now);
        let is_member =
            |node| view.as_ref().is_some_and(|view| view.members.iter().any(|one| one.node == node));
        memory.keep(|node| responses.contains_key(&node) || is_member(node));
        let cluster_id = cluster_id.cloned();
        Self {
            leader,
            leader_at,
            responses,
            cluster_id,
            view,
            leaderless,
            remembered: memory.remembered(now),
        }
    }

    /// Returns the input of a plan for this spec and status. `objects` are the listed objects, by member.
    #[must_use]
    pub fn observed(
        &self,
        spec: Spec,
        recorded: Recorded,
        mut objects: BTreeMap<NodeId, MemberObjects>,
    ) -> Observed {
        for (node, member) in &mut objects {
            let response = self.responses.get(node).and_then(Option::as_ref);
            member.report = response.map(|response| response.report.clone());
            let Some(claim) = &mut member.claim else { continue };
            if response.is_some() {
                // The node runs on this volume, whatever is said about the machine.
                claim.lost = false;
            }
            volumes::compare(*node, claim, &spec, &recorded, &self.remembered);
        }
        // The status may have been read again since, and name the successor of the cluster that was looked at.
        let is_replaced =
            recorded.recovery.cluster_id.is_some() && recorded.recovery.cluster_id != self.cluster_id;
        Observed {
            spec,
            recorded,
            remembered: self.remembered.clone(),
            leader: self.view.clone().filter(|_| !is_replaced),
            leaderless_millis: millis(self.leaderless),
            objects,
            misled: None,
            not_kept: None,
            security: Findings::default(),
            jobs: None,
        }
    }
}

/// Adds what members report about their own replicas to the view of the leader, which hears of it only later. Returns
/// the number of ranges without a leader.
fn add_ranges(
    view: &mut LeaderView,
    responses: &BTreeMap<NodeId, Option<StatusResponse>>,
    cluster_id: Option<&ClusterId>,
    memory: &mut Memory,
    now: Duration,
) -> u64 {
    if view.ranges.is_none() {
        return 0;
    }
    let report = |node: NodeId| {
        let report = &responses.get(&node)?.as_ref()?.report;
        (report.node == Some(node) && report.cluster_id.as_ref() == cluster_id).then_some(report)
    };
    for member in &mut view.members {
        let Some(Report { ranges, .. }) = report(member.node) else { continue };
        let is_caught_up = ranges.is_some_and(Ranges::is_caught_up);
        member.caught_up &= is_caught_up;
        memory.behind(member.node, !is_caught_up, now);
    }
    memory.backlog(ranges::backlog(view, |node| report(node)?.ranges));
    ranges::leaderless(view, |node| report(node)?.ranges)
}

/// Returns the member at whose address the leader of this cluster answers. If several claim to, the one with the latest
/// term does: the others do not know yet that they were deposed.
fn leader(
    responses: &BTreeMap<NodeId, Option<StatusResponse>>,
    cluster_id: Option<&ClusterId>,
) -> Option<NodeId> {
    let leads = |response: &StatusResponse| {
        let term = response.leads.as_ref()?.term;
        (cluster_id.is_some() && response.report.cluster_id.as_ref() == cluster_id).then_some(term)
    };
    let leaders = responses.iter().filter_map(|(node, response)| Some((leads(response.as_ref()?)?, *node)));
    leaders.max().map(|(_, node)| node)
}
