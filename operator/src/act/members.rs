//! Changes of the members and of the layout, which the leader carries out.

use operator_plan::{Change, ClusterId, DiskId, LayoutChange, NodeId, Position, RegionsChange, Rule, Site};
use proto::admin::v1 as pb;
use proto::admin::v1::set_layout_request::{Keys, Sites};

use super::Act;
use crate::admin::{AdminError, Node};
use crate::error::Error;
use crate::objects::names;

impl Act<'_> {
    /// Awaits a change by a node, if the lease is held and only while it is.
    async fn under_claim<T>(self, change: impl Future<Output = Result<T, AdminError>>) -> Result<T, Error> {
        Ok(self.live.kube.claim().during(change).await??)
    }

    /// Returns the node in the pod of a member.
    fn node(&self, node: NodeId) -> Result<Node, Error> {
        let found = self.observations.members.get(&node).and_then(|observation| observation.node.clone());
        found.ok_or_else(|| Error::Outdated { what: format!("the pod of member {node}") })
    }

    pub(super) fn leader(&self) -> Result<Node, Error> {
        let leader =
            self.observations.leader_at().ok_or_else(|| Error::Outdated { what: "the leader".to_owned() })?;
        self.node(leader)
    }

    pub(super) async fn bootstrap(
        self,
        cluster: &ClusterId,
        node: NodeId,
        disk: &DiskId,
    ) -> Result<(), Error> {
        let voter = pb::FirstVoter {
            node: node.0,
            disk_id: disk.0.clone(),
            peer_address: names::peer_address(self.live.cluster, node.0),
        };
        let request = pb::BootstrapRequest { cluster_id: cluster.0.clone(), voters: vec![voter] };
        self.under_claim(self.node(node)?.bootstrap(request)).await
    }

    pub(super) async fn reserve(self, planned_on: Position, abandon: Option<NodeId>) -> Result<(), Error> {
        let abandon = abandon.map_or(0, |node| node.0);
        let request = pb::ReserveMemberRequest { planned_on: Some(position(planned_on)), abandon };
        let node = self.under_claim(self.leader()?.reserve(request)).await?;
        tracing::info!(node, "node id reserved");
        Ok(())
    }

    pub(super) async fn add_learner(
        self,
        planned_on: Position,
        node: NodeId,
        disk: &DiskId,
        boot: u64,
    ) -> Result<(), Error> {
        let request = pb::AddLearnerRequest {
            planned_on: Some(position(planned_on)),
            node: node.0,
            disk_id: disk.0.clone(),
            boot_counter: boot,
            peer_address: names::peer_address(self.live.cluster, node.0),
        };
        self.under_claim(self.leader()?.add_learner(request)).await
    }

    pub(super) async fn change_members(
        self,
        planned_on: Position,
        changes: &[Change],
        gone: bool,
    ) -> Result<(), Error> {
        let changes = changes.iter().map(|change| pb::Change { kind: Some(kind(*change)) }).collect();
        let request = pb::ChangeMembersRequest {
            planned_on: Some(position(planned_on)),
            changes,
            gone,
            // Even a disk that Kubernetes has lost may be found again. Only a person gives up ranges.
            accept_data_loss: false,
        };
        let wanted = request.changes.len();
        let changed = self.under_claim(self.leader()?.change(request)).await?;
        let pb::ChangeResponse { committed, error, .. } = changed;
        tracing::info!(committed, wanted, error, "members changed");
        Ok(())
    }

    pub(super) async fn set_layout(self, change: LayoutChange) -> Result<(), Error> {
        let LayoutChange { replication, merges, split_keys, sites } = change;
        let site = |(node, Site { zone, host }): (NodeId, Site)| pb::Site { node: node.0, zone, host };
        let request = pb::SetLayoutRequest {
            replication,
            merges,
            split_keys: split_keys.map(|keys| Keys { keys: keys.into_iter().map(Into::into).collect() }),
            sites: sites.map(|sites| Sites { sites: sites.into_iter().map(site).collect() }),
        };
        self.under_claim(self.leader()?.set_layout(request)).await
    }

    pub(super) async fn set_regions(self, change: RegionsChange) -> Result<(), Error> {
        let member = |(node, region): (NodeId, String)| pb::MemberRegion { node: node.0, region };
        let rule = |Rule { prefix, regions, readers, local }| pb::Rule {
            prefix: prefix.into(),
            regions,
            readers,
            local,
        };
        let request = pb::SetRegionsRequest {
            members: change.members.into_iter().map(member).collect(),
            rules: change.rules.into_iter().map(rule).collect(),
            removed_rules: change.removed_rules.into_iter().map(Into::into).collect(),
        };
        self.under_claim(self.leader()?.set_regions(request)).await
    }

    pub(super) async fn cancel_removal(self, node: NodeId) -> Result<(), Error> {
        self.under_claim(self.leader()?.cancel_drain(node.0)).await
    }

    pub(super) async fn transfer(self, to: NodeId) -> Result<(), Error> {
        self.under_claim(self.leader()?.transfer(to.0)).await
    }
}

fn kind(change: Change) -> pb::change::Kind {
    match change {
        Change::Promote(node) => pb::change::Kind::Promote(node.0),
        Change::Demote(node) => pb::change::Kind::Demote(node.0),
        Change::Remove(node) => pb::change::Kind::Remove(node.0),
    }
}

fn position(at: Position) -> pb::LogPosition {
    pb::LogPosition { index: at.index, term: at.term }
}
