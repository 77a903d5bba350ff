//! The leader's member list, and the numbers of members and voters that the spec asks for.

use std::collections::BTreeMap;

use crate::action::{Action, Change};
use crate::ids::{ClusterId, NodeId, Template};
use crate::layout::Layout;
use crate::mutant::{Mutant, planted};
use crate::observed::{
    Claim, LeaderView, MemberObjects, MemberView, Observed, Pod, Recorded, Report, ReportedState, Role,
    VolumeSize,
};

/// Additional voters would slow down writes and add no safety.
pub const MOST_VOTERS: u32 = 7;

/// Maximum number of changes that a leader accepts in one call.
pub(crate) const MOST_CHANGES: usize = 16;

/// Returns the number of voters for this number of members: the largest odd number that fits, but at least one.
pub fn voters_of(replicas: u32) -> usize {
    let most = replicas.clamp(1, MOST_VOTERS);
    (most - (most + 1) % 2) as usize
}

/// The members, if there is a leader whose list can be trusted.
pub(crate) struct Members<'a> {
    /// The leader's view. `None` if there is no leader, or if it does not know the latest list yet.
    pub view: Option<&'a LeaderView>,
    observed: &'a Observed,
}

impl<'a> Members<'a> {
    pub fn of(observed: &'a Observed) -> Self {
        let latest = observed.recorded.configuration_at;
        let is_latest =
            |view: &&LeaderView| view.configuration_at >= latest || planted(Mutant::OlderListBelieved);
        Self { view: observed.leader.as_ref().filter(is_latest), observed }
    }

    pub fn iter(&self) -> impl Iterator<Item = &'a MemberView> + use<'a> {
        self.view.map(|view| view.members.as_slice()).unwrap_or_default().iter()
    }

    pub fn len(&self) -> usize {
        self.iter().count()
    }

    pub fn get(&self, node: NodeId) -> Option<&'a MemberView> {
        self.iter().find(|member| member.node == node)
    }

    pub fn voters(&self) -> usize {
        self.view.map_or(0, LeaderView::voters)
    }

    /// Returns a view that changes may be based on: it is committed, and its leader hears a majority, so that no other
    /// leader can have changed the members since.
    pub fn changeable(&self) -> Option<&'a LeaderView> {
        let is_firm = |view: &&LeaderView| view.committed && self.has_quorum();
        self.view.filter(|view| is_firm(view) || planted(Mutant::UncommittedBelieved))
    }

    pub fn has_quorum(&self) -> bool {
        let answering = self.iter().filter(|member| member.role == Role::Voter && member.answers).count();
        answering * 2 > self.voters()
    }

    /// Whether the member is fully able to serve as a voter.
    pub fn is_well(&self, member: &MemberView) -> bool {
        member.answers && member.caught_up && self.observed.is_ready(member.node)
    }

    /// Returns the members that cannot serve all keys.
    pub fn down(&self) -> impl Iterator<Item = &'a MemberView> + use<'a> {
        let observed = self.observed;
        self.iter().filter(move |member| {
            !member.answers || !observed.is_ready(member.node) || observed.keeps_lacking_ranges(member.node)
        })
    }

    /// Whether a majority of the voters answers after each of these changes. The leader would refuse any others, again
    /// and again.
    pub fn survives(&self, changes: &[Change]) -> bool {
        if planted(Mutant::QuorumUnguarded) {
            return true;
        }
        let mut voters: BTreeMap<NodeId, bool> = self
            .iter()
            .filter(|member| member.role == Role::Voter)
            .map(|member| (member.node, member.answers))
            .collect();
        changes.iter().all(|change| {
            match change {
                Change::Promote(node) => {
                    voters.insert(*node, self.get(*node).is_some_and(|member| member.answers));
                }
                Change::Demote(node) | Change::Remove(node) => {
                    voters.remove(node);
                }
            }
            voters.values().filter(|answers| **answers).count() * 2 > voters.len()
        })
    }

    pub fn layout(&self) -> Option<&'a Layout> {
        self.view?.layout.as_ref()
    }

    /// Whether an administrator drains the member.
    pub fn is_draining(&self, node: NodeId) -> bool {
        self.layout().is_some_and(|layout| layout.draining.contains(&node))
    }

    /// Whether the removal of the member has begun.
    pub fn is_decommissioning(&self, node: NodeId) -> bool {
        self.layout().is_some_and(|layout| layout.decommissioning.contains(&node))
    }

    /// Returns the members whose removal has begun.
    pub fn decommissioning(&self) -> impl Iterator<Item = &'a MemberView> {
        self.iter().filter(|member| self.is_decommissioning(member.node))
    }

    /// Returns all other members.
    pub fn staying(&self) -> impl Iterator<Item = &'a MemberView> {
        self.iter().filter(|member| !self.is_decommissioning(member.node))
    }

    /// Returns the voters among them.
    pub fn staying_voters(&self) -> Vec<&'a MemberView> {
        self.staying().filter(|member| member.role == Role::Voter).collect()
    }

    /// Returns the members that are being replaced. Each keeps its place until another member has taken it.
    pub fn leaving(&self) -> impl Iterator<Item = &'a MemberView> {
        self.staying().filter(|member| self.observed.is_leaving(member.node))
    }

    /// Returns how many members should stay for now: one extra while a member is being replaced.
    pub fn wanted(&self) -> usize {
        self.observed.spec.replicas.max(1) as usize + usize::from(self.leaving().next().is_some())
    }

    /// Whether another member is to be added. That never makes more than one extra, including those that depart.
    pub fn lacks_one(&self) -> bool {
        self.staying().count() < self.wanted() && self.len() <= self.observed.spec.replicas.max(1) as usize
    }

    /// Returns the best next leader among the voters for which `stays` holds and that are not being replaced.
    pub fn successor(&self, stays: impl Fn(NodeId) -> bool) -> Option<NodeId> {
        self.staying()
            .filter(|member| {
                member.role == Role::Voter && member.caught_up && member.answers && stays(member.node)
            })
            .filter(|member| !self.observed.is_leaving(member.node) || planted(Mutant::TransferToLeaving))
            .min_by_key(|member| {
                let rank = self.rank(member.node);
                (rank, std::cmp::Reverse(member.matched), member.node)
            })
            .map(|member| member.node)
    }
}

impl MemberObjects {
    pub(crate) fn ready(&self) -> bool {
        self.pod.as_ref().is_some_and(|pod| pod.ready && !pod.deleting)
    }

    /// Whether its volume disappears as soon as no pod uses it. The deletion of a claim cannot be undone.
    pub(crate) fn is_doomed(&self) -> bool {
        self.claim.as_ref().is_some_and(|claim| claim.deleting)
    }

    pub(crate) fn stuck(&self) -> Option<&str> {
        match &self.pod {
            Some(pod) => pod.stuck.as_deref().filter(|_| !pod.deleting),
            None => self.no_pod.as_deref(),
        }
    }

    /// Returns the pod if it was created from another template and is not being deleted yet.
    pub(crate) fn outdated_pod(&self, template: &Template) -> Option<&Pod> {
        self.pod.as_ref().filter(|pod| pod.template != *template && !pod.deleting)
    }
}

impl Report {
    pub(crate) fn has_empty_disk(&self) -> bool {
        self.state == ReportedState::Waiting && self.cluster_id.is_none()
    }
}

impl Recorded {
    /// Whether this is the id of the cluster. `None` is the id of no cluster.
    pub(crate) fn is_own_id(&self, id: Option<&ClusterId>) -> bool {
        id.is_some() && id == self.cluster_id.as_ref()
    }

    /// Whether the cluster may keep using the volume of this claim.
    pub(crate) fn may_use(&self, claim: &Claim) -> bool {
        self.is_own_id(claim.cluster_id.as_ref()) && !claim.removed && !claim.deleting
    }
}

impl Observed {
    /// Whether another member is to replace this one: the user requested it, its volume is about to be deleted, or its
    /// volume must not be used again.
    pub(crate) fn is_leaving(&self, node: NodeId) -> bool {
        let Some(objects) = self.objects.get(&node) else { return false };
        let is_asked_for = objects.set.as_ref().is_some_and(|set| set.replace && !set.deleting);
        is_asked_for || objects.is_doomed() || objects.claim.as_ref().is_some_and(|claim| claim.removed)
    }

    /// Whether the cluster has matched its spec at least once since the spec was last changed.
    pub(crate) fn is_fulfilled(&self) -> bool {
        self.recorded.available_at == Some(self.spec.generation)
    }

    /// Returns why this action was refused recently, if it was.
    pub(crate) fn refusal(&self, action: &Action) -> Option<&str> {
        let refused = self.remembered.refused.iter().find(|refused| refused.action == *action)?;
        (!planted(Mutant::RefusalStarves)).then_some(&refused.why)
    }

    /// Returns the report of a member's node. Another node may answer at the address of a deleted pod; its report names
    /// another member or another cluster.
    pub(crate) fn report(&self, node: NodeId) -> Option<&Report> {
        let report = self.objects.get(&node)?.report.as_ref()?;
        let is_own = report.node.is_none_or(|named| named == node)
            && (report.cluster_id.is_none() || report.cluster_id.as_ref() == self.recorded.id_of_nodes());
        (is_own || planted(Mutant::ForeignReportBelieved)).then_some(report)
    }

    /// Whether the member's node is running. One that has just been added reports, but does not answer its leader yet.
    pub(crate) fn runs(&self, member: &MemberView) -> bool {
        member.answers || self.report(member.node).is_some()
    }

    /// Whether Kubernetes considers the member's node ready to serve.
    pub(crate) fn is_ready(&self, node: NodeId) -> bool {
        self.objects.get(&node).is_some_and(MemberObjects::ready)
    }

    /// Whether at least one pod is ready with the current template, which means that others fail for another reason.
    pub(crate) fn is_template_proven(&self) -> bool {
        let has_it = |pod: &Pod| pod.template == self.spec.template;
        self.objects.values().any(|objects| objects.ready() && objects.pod.as_ref().is_some_and(has_it))
    }

    /// Returns why the pod of a member cannot run, as a suffix for messages about the member. Empty if it can run.
    pub(crate) fn why_stuck(&self, node: NodeId) -> String {
        let reason = self.objects.get(&node).and_then(MemberObjects::stuck);
        reason.map(|reason| format!(": {reason}")).unwrap_or_default()
    }

    /// Returns why a member is not ready, as a suffix for messages about the member: its pod cannot run, or it is
    /// copying the data. Empty if neither is known. The share is rounded to tens, because each new message is written
    /// to the status.
    pub(crate) fn why_down(&self, node: NodeId) -> String {
        // A snapshot holds a single range.
        let (copied, what) = match self.is_split() {
            true => (self.copied_ranges_percent(node), "its ranges"),
            false => (self.objects.get(&node).and_then(|objects| objects.copied_percent), "the data"),
        };
        match (self.why_stuck(node), copied) {
            (why, Some(percent)) if why.is_empty() => {
                format!(": it has copied {} % of {what}", percent / 10 * 10)
            }
            (why, _) => why,
        }
    }

    /// Whether the volume of a member is in this state.
    pub(crate) fn has_volume(&self, node: NodeId, size: VolumeSize) -> bool {
        let claim = self.objects.get(&node).and_then(|objects| objects.claim.as_ref());
        claim.is_some_and(|claim| claim.size == size)
    }

    /// Returns the claim of a member if this cluster may keep using it.
    pub(crate) fn usable_claim<'a>(&self, objects: &'a MemberObjects) -> Option<&'a Claim> {
        objects.claim.as_ref().filter(|claim| self.recorded.may_use(claim))
    }

    /// Returns the voters seen at the last look at a leader. Before the first look, this is the member that
    /// bootstrapped the cluster or, for an adopted cluster, every member with a volume.
    pub(crate) fn known_voters(&self) -> Vec<NodeId> {
        let recorded = &self.recorded;
        match (recorded.voters.as_slice(), &recorded.first) {
            ([], Some((first, _))) => vec![*first],
            ([], None) => {
                let kept = |objects: &MemberObjects| {
                    objects.claim.as_ref().is_some_and(|claim| self.owns(claim) && !claim.removed)
                };
                self.objects.iter().filter(|(_, objects)| kept(objects)).map(|(node, _)| *node).collect()
            }
            (voters, _) => voters.to_vec(),
        }
    }

    /// Whether the claim was created for this cluster.
    pub(crate) fn owns(&self, claim: &Claim) -> bool {
        self.recorded.is_own_id(claim.cluster_id.as_ref())
    }
}
