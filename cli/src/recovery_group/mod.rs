//! Takes the steps of a restore or a recovery on its nodes. Each is safe to repeat. The plan and the opening go to the
//! nodes in the order of their ids, so the first one decides between two commands that run at once.

mod load;
mod node;

pub use load::ATTEMPTS;
pub use node::RecoveryNode;

use admin_client::Dialer;
use backup::worker::MAX_CLOCK_SKEW;
use futures_util::future::{join_all, try_join_all};
use proto::admin::v1::{BeginFoundingRequest, FoundingPlan, NodeState, OpenRequest};
use recovery::plan::Beginning;

use crate::failure::Failure;
use crate::moment::wall_time;
use crate::retry::while_unavailable;

/// Chooses what is new about a cluster. Fails unless the clock of this machine agrees with the lower median of the nodes'
/// clocks. A time that is ahead would stay in the timestamps for good. With one that is behind, a restored cluster would
/// seem older than the last backup of the old one.
pub fn beginning(nodes: &[RecoveryNode], clock_above: Option<u64>) -> Result<Beginning, Failure> {
    let own = wall_time();
    let mut clocks: Vec<_> = nodes.iter().filter_map(RecoveryNode::wall_time).collect();
    clocks.sort_unstable();
    if let Some(&cluster) = clocks.get(clocks.len().saturating_sub(1) / 2)
        && cluster.0.abs_diff(own.0) > MAX_CLOCK_SKEW
    {
        return Err(backup::Error::ClockSkew { own, cluster }.into());
    }
    Ok(Beginning {
        cluster_id: backup::random_id(),
        wall_millis: own.0,
        clock_above: clock_above.unwrap_or(0),
    })
}

/// Returns the plan that an interrupted command has left on some of the nodes.
pub async fn stored_plan(nodes: &mut [RecoveryNode]) -> Result<Option<FoundingPlan>, Failure> {
    match nodes.iter_mut().find(|node| !node.status.founds.is_empty()) {
        Some(node) => Ok(node.survey().await?.plan),
        None => Ok(None),
    }
}

/// Waits until every range of these nodes has a leader.
pub async fn wait_until_serving(nodes: &mut [RecoveryNode]) -> Result<(), Failure> {
    let serve = async |node: &mut RecoveryNode| {
        while_unavailable(node.timeout, async || {
            node.refresh().await?;
            let leaderless = node.status.ranges.map_or(0, |ranges| ranges.leaderless);
            if node.status.ready && node.status.leader > 0 && leaderless == 0 {
                return Ok(());
            }
            let (endpoint, why) = (&node.endpoint, &node.status.not_ready_reason);
            Err(Failure::Unavailable(format!(
                "{endpoint} is not ready, with {leaderless} ranges without a leader: {why}"
            )))
        })
        .await
    };
    let served: Result<(), _> = join_all(nodes.iter_mut().map(serve)).await.into_iter().collect();
    served.map_err(|failure| {
        Failure::Unknown(format!("the new cluster was opened, but does not serve yet: {failure}"))
    })
}

/// The nodes of a plan, in its order.
pub struct RecoveryGroup {
    pub plan: FoundingPlan,
    /// Once the cluster is opening, those that do not answer are left out.
    pub nodes: Vec<RecoveryNode>,
    /// Their ids, and why they are.
    missing: Vec<(u64, String)>,
}

impl RecoveryGroup {
    /// Finds the nodes of a plan by their disks. It takes them from those that were reached, or else calls their
    /// addresses.
    pub async fn of(
        plan: FoundingPlan,
        reached: &mut Vec<RecoveryNode>,
        dialer: &Dialer,
    ) -> Result<Self, Failure> {
        let (mut nodes, mut missing) = (Vec::new(), Vec::new());
        for member in &plan.founders {
            let node = match reached.iter().position(|node| node.status.disk_id == member.disk_id) {
                Some(at) => Ok(reached.swap_remove(at)),
                None => RecoveryNode::reach(&member.peer_address, dialer).await,
            };
            match node {
                Ok(node) if node.status.disk_id == member.disk_id => nodes.push(node),
                Ok(node) => missing.push((member.node, format!("{} has another disk now", node.endpoint))),
                Err(failure) => missing.push((member.node, failure.to_string())),
            }
        }
        let group = Self { plan, nodes, missing };
        match group.missing.first().filter(|_| !group.is_opening()) {
            Some((node, why)) => Err(Failure::Refused(format!(
                "node {node} is missing ({why}). If it is gone for good, run `kvctl recover cancel --lost {node}`, and begin anew"
            ))),
            None => Ok(group),
        }
    }

    /// Finds the nodes of a plan that an interrupted command has left on them, unless it cannot be carried on.
    pub async fn resume(
        plan: FoundingPlan,
        reached: &mut Vec<RecoveryNode>,
        dialer: &Dialer,
        clock_above: Option<u64>,
    ) -> Result<Self, Failure> {
        let group = Self::of(plan, reached, dialer).await?;
        // The first node loses the plan first.
        let is_whole = group.nodes.first().is_some_and(|first| first.status.founds == group.plan.cluster_id);
        let why = if clock_above >= Some(group.plan.opening) {
            "an earlier attempt has set a lower clock than --clock-above"
        } else if !is_whole && !group.is_opening() {
            "an earlier attempt was only cancelled in part"
        } else {
            return Ok(group);
        };
        Err(Failure::Refused(format!("{why}: run `kvctl recover cancel`")))
    }

    /// Returns whether the new cluster has been opened on some nodes. All are prepared then.
    pub fn is_opening(&self) -> bool {
        self.nodes.iter().any(|node| node.has_opened(&self.plan))
    }

    /// Halts all nodes, and stores the plan on them.
    pub async fn begin(&mut self) -> Result<(), Failure> {
        try_join_all(self.nodes.iter_mut().map(RecoveryNode::halt)).await?;
        let request = BeginFoundingRequest { plan: Some(self.plan.clone()) };
        for node in &self.nodes {
            node.call(async |mut node| node.begin(request.clone()).await).await?;
        }
        Ok(())
    }

    /// Opens the nodes, which must all be prepared, and waits until every range has a leader.
    pub async fn open(&mut self) -> Result<(), Failure> {
        // This is the last moment at which the loss of a node can be undone.
        try_join_all(self.nodes.iter_mut().map(RecoveryNode::refresh)).await?;
        let (request, mut opened) =
            (OpenRequest { cluster_id: self.plan.cluster_id.clone() }, self.is_opening());
        for node in &self.nodes {
            let id = self
                .plan
                .founders
                .iter()
                .find(|of| of.disk_id == node.status.disk_id)
                .map_or(0, |of| of.node);
            match node.call(async |mut node| node.open(request.clone()).await).await {
                Ok(_) => opened = true,
                Err(failure) if opened => self.missing.push((id, failure.to_string())),
                Err(failure) => return Err(failure),
            }
        }
        if let Some((node, why)) = self.missing.first() {
            return Err(Failure::Unknown(format!(
                "the new cluster was opened, but not on node {node} ({why}). Repeat the command once it is back. If it is \
                 gone for good, it is a lost member of the new cluster: run `kvctl recover plan --lost {node}`"
            )));
        }
        wait_until_serving(&mut self.nodes).await
    }
}

impl RecoveryNode {
    pub fn is_halted(&self) -> bool {
        self.status.state() == NodeState::Halted
    }

    pub fn has_opened(&self, plan: &FoundingPlan) -> bool {
        self.status.cluster_id == plan.cluster_id
    }
}

/// Says what to do about a failure that has left nodes halted.
pub fn left_halted(failure: Failure) -> Failure {
    match failure {
        Failure::Unknown(_) => failure,
        _ => Failure::Unknown(format!(
            "{failure}\nThe nodes stay halted, and serve nothing. Repeat the command, or undo it with `kvctl recover cancel`"
        )),
    }
}
