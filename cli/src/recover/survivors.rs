//! Finds the nodes that are left, and judges their disks.

use std::collections::{BTreeMap, BTreeSet};

use admin_client::Dialer;
use futures_util::future::{join_all, try_join_all};
use proto::admin::v1::NodeState;
use recovery::recovery::Assessment;

use crate::failure::Failure;
use crate::output::{ids, tell};
use crate::recovery_group::RecoveryNode;

pub struct Survivors {
    /// The nodes that answer and whose disks are sound, in the order of their ids.
    pub nodes: Vec<RecoveryNode>,
    /// Why the other addresses are of no use.
    failures: BTreeMap<String, String>,
}

/// Surveys the disks of some nodes, and judges them.
pub async fn assess(nodes: &[RecoveryNode]) -> Result<Assessment, Failure> {
    let surveys = try_join_all(nodes.iter().map(RecoveryNode::survey)).await?;
    recovery::recovery::assess(&surveys).map_err(|error| Failure::Refused(error.to_string()))
}

impl Survivors {
    /// Asks the endpoints, and all members that any of them knows.
    pub async fn find(endpoints: &[String], dialer: &Dialer) -> Result<Self, Failure> {
        let mut found = Self { nodes: Vec::new(), failures: BTreeMap::new() };
        // For an address that a member has named: the disk that should be there.
        let mut next: BTreeMap<_, Option<String>> =
            endpoints.iter().map(|endpoint| (endpoint.clone(), None)).collect();
        let (mut asked, mut has_responses) = (BTreeSet::new(), false);
        while !next.is_empty() {
            let responses = join_all(next.keys().map(|address| RecoveryNode::reach(address, dialer))).await;
            for ((address, disk_id), response) in next.into_iter().zip(responses) {
                asked.insert(address.clone());
                has_responses |= response.is_ok();
                match response {
                    Err(Failure::Unavailable(why)) => _ = found.failures.insert(address, why),
                    response => found.add(response?, disk_id),
                }
            }
            let members = found.nodes.iter().flat_map(|node| &node.status.members);
            let missing =
                members.filter(|of| found.nodes.iter().all(|node| node.status.disk_id != of.disk_id));
            let new = missing.filter(|of| !of.peer_address.is_empty() && !asked.contains(&of.peer_address));
            next = new.map(|of| (of.peer_address.clone(), Some(of.disk_id.clone()))).collect();
        }
        found.nodes.sort_by_key(|node| node.status.node);
        match found.failures.values().next().filter(|_| !has_responses) {
            Some(why) => Err(Failure::Unavailable(format!("no node answers: {why}"))),
            None => Ok(found),
        }
    }

    fn add(&mut self, node: RecoveryNode, expected_disk: Option<String>) {
        let status = &node.status;
        let why = match status.state() {
            _ if expected_disk.is_some_and(|disk_id| disk_id != status.disk_id) => "has another disk now",
            _ if !status.superseded_by.is_empty() => "belongs to a cluster that a recovery has replaced",
            NodeState::LostDisk | NodeState::Corruption => "has a disk that is damaged or has lost data",
            NodeState::Waiting if status.cluster_id.is_empty() => "has an empty disk",
            // It is one process under two addresses.
            _ if self.nodes.iter().any(|known| known.status.boot_nonce == status.boot_nonce) => return,
            _ => return self.nodes.push(node),
        };
        self.failures.insert(node.endpoint.clone(), format!("{} {why}", node.endpoint));
    }

    pub async fn assess(&self) -> Result<Assessment, Failure> {
        match self.failures.values().next().filter(|_| self.nodes.is_empty()) {
            Some(why) => Err(Failure::Refused(format!("no node with a sound disk answers: {why}"))),
            None => assess(&self.nodes).await,
        }
    }

    /// Checks that exactly the members that are named as lost do not answer. Otherwise a partition could be taken for a
    /// loss, and two clusters would serve.
    pub fn check_lost(&self, assessment: &Assessment, named: &BTreeSet<u64>) -> Result<(), Failure> {
        if let Some(node) = self.nodes.iter().find(|node| named.contains(&node.status.node)) {
            let (id, endpoint) = (node.status.node, &node.endpoint);
            return Err(Failure::Refused(format!("node {id} is not lost: it answers at {endpoint}")));
        }
        self.failures.values().for_each(tell);
        let silent = Vec::from_iter(assessment.lost.difference(named).copied());
        if !silent.is_empty() {
            return Err(Failure::Refused(format!(
                "the members {} do not answer. Start them, or add their addresses to --admin-endpoint. If their disks are \
                 gone for good, switch them off, and set --lost {}",
                ids(&silent),
                ids(&Vec::from_iter(assessment.lost.iter().copied()))
            )));
        }
        match named.difference(&assessment.lost).find(|node| **node >= assessment.cluster.next_node) {
            Some(node) => Err(Failure::Usage(format!("no survivor knows of a node {node}: check --lost"))),
            None => Ok(()),
        }
    }
}
