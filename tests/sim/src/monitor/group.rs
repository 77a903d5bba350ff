//! The monitor's view of one group: its committed log, its elections and its replicas.

use std::collections::BTreeMap;

use raft::{LogPosition, NodeId, RoleKind, Status, Term};

use super::Breach;
use super::apply::Hashes;
use super::election::Elections;
use super::ledger::Ledger;
use super::replica::Replica;

/// Everything observed of one group.
#[derive(Clone, Debug, Default)]
pub(super) struct Group {
    pub(super) ledger: Ledger,
    pub(super) elections: Elections,
    pub(super) replicas: BTreeMap<NodeId, Replica>,
    pub(super) hashes: Hashes,
    /// The entry that a leader committed in this event, until a quorum for it is found.
    pub(super) unproven: Option<(NodeId, LogPosition)>,
}

impl Group {
    /// Returns a running replica.
    pub(super) fn running(&mut self, node: NodeId) -> Result<&mut Replica, Breach> {
        match self.replicas.get_mut(&node) {
            Some(replica) if replica.boot.is_some() => Ok(replica),
            _ => Err(Breach::new("only running replicas act", "this replica is not running".to_owned())),
        }
    }

    /// Records that `at` was committed by the leader of `term`.
    pub(super) fn decide(&mut self, at: LogPosition, term: Term) -> Result<(), Breach> {
        if self.ledger.decide(at, term)? {
            self.elections.check_late(&self.ledger, at, term)?;
        }
        Ok(())
    }

    /// Checks the status of a replica at the end of an event.
    pub(super) fn status(&mut self, node: NodeId, real_now_ns: u64, status: &Status) -> Result<(), Breach> {
        self.check_shown(node, status)?;
        if status.role == RoleKind::Leader {
            self.leadership(node, status.term)?;
        }
        self.check_commit(node, status)?;
        self.check_applied(node, status)?;
        self.check_configuration(node, status)?;
        if status.lease {
            self.check_lease(node, real_now_ns, status)?;
        }
        // No fault in this simulation rolls back a majority of the disks.
        must!(
            !status.overruled,
            "committed entries are kept",
            "entries that it knows to be committed were replaced"
        );
        let replica = self.running(node)?;
        replica.lost |= status.role == RoleKind::LostDisk;
        if status.role != RoleKind::Leader {
            replica.leadership = None;
        }
        Ok(())
    }

    /// Checks that the state in memory was written, or is being written.
    fn check_shown(&mut self, node: NodeId, status: &Status) -> Result<(), Breach> {
        let replica = self.running(node)?;
        let hard = replica.hard_submitted;
        // Everything that must survive a crash has been handed to the disk by the end of the event.
        must!(
            (hard.term, hard.vote) == (status.term, status.vote),
            "changes in memory are written",
            "it is in {:?} with vote {:?}, but wrote {hard:?}",
            status.term,
            status.vote
        );
        must!(
            status.last == replica.accepted.last() && status.base == replica.accepted.base(),
            "changes in memory are written",
            "its log ranges from {:?} to {:?}, but it wrote {:?} to {:?}",
            status.base,
            status.last,
            replica.accepted.base(),
            replica.accepted.last()
        );
        // What it considers durable is durable with the same content as in memory: an overwritten entry does
        // not count ("ABA", `docs/internals/raft.md#what-waits-for-what`).
        let persisted = status.persisted;
        must!(
            persisted < replica.accepted.base().index
                || replica.accepted.chain(persisted) == replica.durable.chain(persisted),
            "persisted entries are durable",
            "it considers index {persisted} durable; the log on disk ends with {:?}, and index \
             {persisted} has {:?} in memory and {:?} on disk",
            replica.durable.last(),
            replica.accepted.term(persisted),
            replica.durable.term(persisted)
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{Stage, breaks, noop};
    use raft::{LogIndex, NodeId, Term};

    #[test]
    fn a_stopped_replica_does_nothing() {
        let mut stage = Stage::led();
        stage.stop(2);
        let status = stage.leader_status();
        breaks(stage.show(2, &status), "only running replicas act");
    }

    #[test]
    fn unwritten_state_is_detected() {
        let stage = Stage::led();
        let status = stage.leader_status();
        for wrong in 0..4 {
            let (mut stage, mut status) = (stage.clone(), status.clone());
            match wrong {
                0 => status.term = Term(3),
                1 => status.vote = Some(NodeId(2)),
                2 => status.last.index = LogIndex(9),
                _ => status.base.index = LogIndex(1),
            }
            breaks(stage.show(1, &status), "changes in memory are written");
        }
    }

    #[test]
    fn persisted_is_compared_with_the_disk() {
        let mut stage = Stage::led();
        // Entry 3 of term 2 is durable on node 3. A newer leader replaces it, and the replacement is not
        // durable yet.
        stage.write(3, None, &[noop(3, 2)]);
        let hard = stage.hard(3, None);
        stage.submit(3, Some(hard), Some(3), &[noop(3, 3)]).unwrap();
        let mut status = stage.follower_status(3);
        status.persisted = LogIndex(2);
        stage.show(3, &status).unwrap();
        status.persisted = LogIndex(3);
        breaks(stage.show(3, &status), "persisted entries are durable");
    }
}
