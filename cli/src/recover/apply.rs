//! Carries out a recovery.

use admin_client::Dialer;
use clap::Args as ClapArgs;
use futures_util::future::try_join_all;
use proto::admin::v1::FoundingPlan;
use recovery::plan::{Beginning, is_recovery};
use recovery::recovery::Assessment;

use super::prepare::prepare;
use super::report;
use super::survivors::{Survivors, assess};
use crate::admin::bootstrap::peer_address;
use crate::failure::Failure;
use crate::output::{Object, ids, tell};
use crate::recovery_group::{
    RecoveryGroup, RecoveryNode, beginning, left_halted, stored_plan, wait_until_serving,
};

#[derive(ClapArgs, Debug)]
pub struct Apply {
    /// The hash that `kvctl recover plan` has printed
    #[arg(value_parser = |hash: &str| Ok::<_, String>(hash.trim().to_lowercase()))]
    hash: String,
    /// Go on although some keys have no copy left. They are gone afterwards
    #[arg(long)]
    accept_empty: bool,
    /// Open the clock above this timestamp, such as the highest fencing token that other systems have seen
    #[arg(long, value_name = "TIMESTAMP")]
    clock_above: Option<u64>,
}

impl Apply {
    pub async fn run(&self, endpoints: &[String], dialer: &Dialer) -> Result<(Object, String), Failure> {
        let mut survivors = Survivors::find(endpoints, dialer).await?;
        let is_meant = |origin: &proto::admin::v1::Origin| origin.assessment == self.hash;
        let is_done =
            |node: &RecoveryNode| !node.is_halted() && node.status.origin.as_ref().is_some_and(is_meant);
        let mut group = match stored_plan(&mut survivors.nodes).await? {
            Some(plan) if is_recovery(&plan) && plan.origin.as_ref().is_some_and(is_meant) => {
                let group =
                    RecoveryGroup::resume(plan, &mut survivors.nodes, dialer, self.clock_above).await?;
                // They may have accepted writes since. That includes lost nodes that have returned.
                let running = group.nodes.iter().chain(&survivors.nodes).find(|node| !node.is_halted());
                if let Some(node) = running.filter(|_| !group.is_opening()) {
                    return Err(outdated(&format!("{} is running", node.endpoint)));
                }
                group
            }
            Some(_) => {
                let advice = "complete it, or undo it with `kvctl recover cancel`";
                return Err(Failure::Refused(format!(
                    "these nodes are halted for another recovery or a restore: {advice}"
                )));
            }
            None if !survivors.nodes.is_empty() && survivors.nodes.iter().all(is_done) => {
                wait_until_serving(&mut survivors.nodes).await?;
                let members: Vec<_> = survivors.nodes.iter().map(|node| node.status.node).collect();
                return Ok(result(&survivors.nodes[0].status.cluster_id, &members, "was already recovered"));
            }
            None => RecoveryGroup::of(self.halt(&mut survivors).await?, &mut survivors.nodes, dialer).await?,
        };
        if !group.is_opening() {
            group.begin().await.map_err(left_halted)?;
            // Until it had the plan, a node may have been released and halted again. From now on, that undoes the plan.
            if !assess(&group.nodes).await.map_err(left_halted)?.agrees_with(&group.plan) {
                return Err(outdated("the disks have changed"));
            }
            let prepared = prepare(&group).await.map_err(left_halted)?;
            // The changes themselves stay on the nodes, because this output often ends up in a log.
            if prepared.iter().any(|of| !of.discarded.is_empty()) {
                check_version(&group.nodes).map_err(left_halted)?;
                tell("doubtful transactions are discarded: `kvctl recover discarded` prints their changes");
            }
        }
        group.open().await.map_err(left_halted)?;
        let members: Vec<_> = group.plan.founders.iter().map(|member| member.node).collect();
        Ok(result(&group.plan.cluster_id, &members, "was recovered"))
    }

    /// Halts the survivors, and plans from what their disks hold then. Releases them if that is less than was shown.
    async fn halt(&self, survivors: &mut Survivors) -> Result<FoundingPlan, Failure> {
        let shown = survivors.assess().await?;
        self.check(&shown)?;
        // The clocks are only checked before the halt. Afterwards, a leader no longer corrects its own by the other voters'.
        let beginning = beginning(&survivors.nodes, self.clock_above)?;
        self.plan(&beginning, &shown, survivors)?;
        try_join_all(survivors.nodes.iter_mut().map(RecoveryNode::halt)).await.map_err(left_halted)?;
        let assessment = survivors.assess().await.map_err(left_halted)?;
        if assessment.is_worse_than(&shown) {
            try_join_all(survivors.nodes.iter_mut().map(RecoveryNode::release)).await.map_err(left_halted)?;
            let why = "more would be lost than the plan has shown, so the nodes were released: plan again";
            return Err(Failure::Refused(why.to_owned()));
        }
        self.plan(&beginning, &assessment, survivors).map_err(left_halted)
    }

    fn check(&self, assessment: &Assessment) -> Result<(), Failure> {
        let why = if !assessment.is_needed() {
            report::UNNEEDED
        } else if assessment.hash() != self.hash {
            "that is not the hash of the present plan: other nodes answer, or other keys are affected. Run `kvctl recover plan` again"
        } else if !self.accept_empty && assessment.loses_keys() {
            "some keys have no copy left: restore a backup, or give them up with --accept-empty"
        } else {
            return Ok(());
        };
        Err(Failure::Refused(why.to_owned()))
    }

    fn plan(
        &self,
        beginning: &Beginning,
        assessment: &Assessment,
        survivors: &Survivors,
    ) -> Result<FoundingPlan, Failure> {
        let plan = assessment.plan(beginning, &self.hash);
        let mut plan = plan.map_err(|error| Failure::Usage(error.to_string()))?;
        for (member, node) in plan.founders.iter_mut().zip(&survivors.nodes) {
            member.peer_address = peer_address(&node.endpoint, &node.status);
        }
        Ok(plan)
    }
}

/// Nodes of another version may not keep what they discard.
fn check_version(nodes: &[RecoveryNode]) -> Result<(), Failure> {
    match nodes.iter().find(|node| node.status.version != env!("CARGO_PKG_VERSION")) {
        Some(RecoveryNode { endpoint, status, .. }) => Err(Failure::Refused(format!(
            "{endpoint} runs version {}: repeat this with the kvctl of that version, so that the changes of doubtful \
             transactions are not lost",
            status.version
        ))),
        None => Ok(()),
    }
}

fn outdated(why: &str) -> Failure {
    Failure::Refused(format!(
        "the plan of this recovery is out of date, because {why}: run `kvctl recover cancel`, and plan again"
    ))
}

fn result(cluster_id: &str, members: &[u64], what: &str) -> (Object, String) {
    let text = format!(
        "cluster {cluster_id} {what}, members: {}\nRestart its clients, add nodes with `kvctl admin add`, and take a \
         backup. Once you have checked the data, run `kvctl recover finish`",
        ids(members)
    );
    (Object::default().with("cluster_id", cluster_id).with("members", members), text)
}
