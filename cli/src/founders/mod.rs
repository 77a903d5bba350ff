//! Takes the steps of a founding on its nodes. Each is safe to repeat, and goes to the nodes in the order of their ids.
//! So the first node decides between two commands that run at once, and no node has opened unless that one has.

mod node;

pub use node::Founder;

use founding::plan::Beginning;
use futures_util::future::{join_all, try_join_all};
use proto::admin::v1::{BeginFoundingRequest, FoundingPlan, NodeState, OpenRequest};

use crate::admin::call::patiently;
use crate::channel::Dialer;
use crate::failure::Failure;
use crate::wall_time;

/// Chooses what is new about a cluster.
pub fn beginning(clock_above: Option<u64>) -> Beginning {
    Beginning {
        cluster_id: backup::random_id(),
        wall_millis: wall_time().0,
        clock_above: clock_above.unwrap_or(0),
    }
}

/// Returns the plan that an interrupted command has left on some of the nodes.
pub async fn stored_plan(nodes: &mut [Founder]) -> Result<Option<FoundingPlan>, Failure> {
    match nodes.iter_mut().find(|node| !node.status.founds.is_empty()) {
        Some(node) => Ok(node.survey().await?.plan),
        None => Ok(None),
    }
}

/// The nodes of a plan, in its order.
pub struct Founders {
    pub plan: FoundingPlan,
    pub nodes: Vec<Founder>,
}

impl Founders {
    /// Finds the nodes of a plan by their disks: among those that were reached, or else at their addresses.
    pub async fn of(plan: FoundingPlan, mut reached: Vec<Founder>, dialer: &Dialer) -> Result<Self, Failure> {
        let mut nodes = Vec::new();
        for founder in &plan.founders {
            let node = match reached.iter().position(|node| node.status.disk_id == founder.disk_id) {
                Some(at) => reached.swap_remove(at),
                None => Founder::reach(&founder.peer_address, dialer).await?,
            };
            if node.status.disk_id != founder.disk_id {
                return Err(Failure::Refused(format!(
                    "{0} no longer has the disk of node {1}: run `kvctl recover cancel --lost {1}`, and begin anew",
                    node.endpoint, founder.node
                )));
            }
            nodes.push(node);
        }
        Ok(Self { plan, nodes })
    }

    /// Returns whether the new cluster has been opened on some nodes. All are prepared then.
    pub fn is_opening(&self) -> bool {
        self.nodes.iter().any(|node| node.has_opened(&self.plan))
    }

    /// Fails unless a plan that was found on the nodes can be carried on. The first one loses it first.
    pub fn check_resumable(&self) -> Result<(), Failure> {
        if self.is_opening()
            || self.nodes.first().is_some_and(|first| first.status.founds == self.plan.cluster_id)
        {
            return Ok(());
        }
        Err(Failure::Refused(
            "an earlier attempt was only cancelled in part: run `kvctl recover cancel`".to_owned(),
        ))
    }

    /// Halts all nodes, and stores the plan on them.
    pub async fn begin(&mut self) -> Result<(), Failure> {
        try_join_all(self.nodes.iter_mut().map(Founder::halt)).await?;
        let request = BeginFoundingRequest { plan: Some(self.plan.clone()) };
        for node in &self.nodes {
            node.call(async |mut node| node.begin(request.clone()).await).await?;
        }
        Ok(())
    }

    /// Opens all nodes, which must be prepared, and waits until every range has a leader.
    pub async fn open(&mut self) -> Result<(), Failure> {
        let request = OpenRequest { cluster_id: self.plan.cluster_id.clone() };
        for node in &self.nodes {
            node.call(async |mut node| node.open(request.clone()).await).await?;
        }
        let plan = &self.plan;
        let serve = async |node: &mut Founder| {
            patiently(node.patience, async || {
                node.refresh().await?;
                let leaderless = node.status.ranges.map_or(0, |ranges| ranges.leaderless);
                if node.has_opened(plan) && node.status.ready && leaderless == 0 {
                    return Ok(());
                }
                let why = &node.status.not_ready_reason;
                Err(Failure::Unavailable(format!(
                    "{} is not ready, with {leaderless} ranges without a leader: {why}",
                    node.endpoint
                )))
            })
            .await
        };
        let served = join_all(self.nodes.iter_mut().map(serve)).await;
        served.into_iter().collect::<Result<(), _>>().map_err(|failure| {
            Failure::Unknown(format!(
                "cluster {} was opened, but does not serve yet: {failure}",
                plan.cluster_id
            ))
        })
    }
}

impl Founder {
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
