//! Mistakes of administrators, and removed nodes: a cluster is bootstrapped once and serves only through its
//! members.

use std::collections::BTreeMap;

use raft::{DiskId, NodeId, Status};
use store::store::{AdminRequest, Roster};

use super::coverage::Mark;
use super::world::World;
use crate::kit::Violation;

/// Number of operator checks between two mistakes.
const MISTAKES: u64 = 16;

impl World {
    /// An administrator who wants to add a member bootstraps the cluster a second time, including an empty
    /// disk.
    pub(super) fn begin_again(&mut self, leader: usize, status: &Status) -> Result<(), Violation> {
        if !self.tokens.is_multiple_of(MISTAKES) {
            return Ok(());
        }
        let Some(spare) = self.spare_host() else { return Ok(()) };
        let members = status.configuration.members.iter();
        let mut voters: Vec<(NodeId, DiskId)> = members.map(|(node, member)| (*node, member.disk)).collect();
        voters.push((status.configuration.next_node, self.hosts[spare].disk.id));
        let token = self.admin(leader, AdminRequest::Bootstrap { cluster: self.cluster, voters })?;
        if self.operator.has_agreed(token) {
            let detail = format!("h{leader} accepts a second bootstrap, with h{spare}");
            return Err(Violation::new("a cluster begins once", detail));
        }
        self.coverage.hit(Mark::BegunAgain);
        Ok(())
    }

    /// Tells the members to every node that knows no leader, as if it had asked for them.
    pub(super) fn tell_members(&mut self, leader: &Status) -> Result<(), Violation> {
        if self.known_nodes().is_none() {
            return Ok(());
        }
        let members = leader.configuration.members.iter();
        let members: BTreeMap<_, _> = members.map(|(node, member)| (*node, member.disk)).collect();
        for host in 0..self.hosts.len() {
            let Some(status) = self.status(host).map(|status| status.raft) else { continue };
            if !self.hosts[host].is_live() || status.leader.is_some() {
                continue;
            }
            let roster =
                Roster { cluster: self.cluster, at: leader.configuration_at, members: members.clone() };
            let state = &mut self.hosts[host];
            let now = state.now(self.now);
            let Some(store) = &mut state.store else { continue };
            store.told_members(now, roster);
            let removed = store.status(now).removed;
            let is_member = members.get(&status.node) == Some(&state.disk.id);
            let knows_less = status.configuration_at.index <= leader.configuration_at.index;
            if removed && is_member || !removed && !is_member && knows_less {
                let detail =
                    format!("h{host} considers itself removed: {removed}; the members are {members:?}");
                return Err(Violation::new("who was removed knows it, and nobody else", detail));
            }
            self.coverage.hit_if(removed, Mark::Removed);
        }
        Ok(())
    }
}
