//! State machines: applying the same entries in the same order yields the same state on every replica.

use std::collections::BTreeMap;

use raft::{Entry, LogIndex, NodeId, SnapshotMeta, Status};

use super::Breach;
use super::group::Group;
use super::replica::chain_in;

/// The hash of the state at each index, as reported by the first replica that reached it.
#[derive(Clone, Debug, Default)]
pub(super) struct Hashes {
    known: BTreeMap<LogIndex, u64>,
}

impl Group {
    /// The state machine of a replica applied an entry.
    pub(super) fn applied(&mut self, node: NodeId, entry: &Entry) -> Result<(), Breach> {
        let at = entry.position();
        let replica = self.running(node)?;
        must!(
            replica.installing.is_none(),
            "no apply during an install",
            "{at:?} is applied before the log has been reset to the snapshot"
        );
        let in_order = match replica.applied {
            Some(applied) => at.index == applied.next(),
            // After a start, the state machine resumes where it was flushed, which is at most as far as it
            // ever got.
            None => at.index > replica.accepted.base().index && at.index <= replica.applied_ever.next(),
        };
        must!(
            in_order,
            "applied in order",
            "{at:?} is applied after {:?}; the highest index ever applied is {:?}",
            replica.applied,
            replica.applied_ever
        );
        replica.applied = Some(at.index);
        replica.applied_ever = replica.applied_ever.max(at.index);
        self.committed(node, at.index)?;
        must!(
            self.ledger.contains(at) && self.ledger.registry.holds(entry),
            "applied entries are committed",
            "{entry:?} is applied but is not the committed entry"
        );
        let durable = &self.running(node)?.durable;
        must!(
            durable.term(at.index) == Some(at.term),
            "applied entries are durable",
            "{at:?} is applied, but the log on disk ranges from {:?} to {:?}",
            durable.base(),
            durable.last()
        );
        Ok(())
    }

    /// The state machine of a replica was replaced by a snapshot.
    pub(super) fn installed(&mut self, node: NodeId, meta: &SnapshotMeta) -> Result<(), Breach> {
        let replica = self.running(node)?;
        let index = meta.last.index;
        must!(
            replica.leadership.is_none(),
            "a leader installs nothing",
            "{:?} is installed on the leader of {:?}",
            meta.last,
            replica.leadership
        );
        must!(
            replica.commit < index && replica.applied.is_none_or(|applied| applied < index),
            "an install goes forward",
            "{:?} is installed over {:?}; {:?} was committed",
            meta.last,
            replica.applied,
            replica.commit
        );
        replica.installing = Some(index);
        replica.applied = Some(index);
        replica.applied_ever = replica.applied_ever.max(index);
        self.ledger.check_meta(meta)
    }

    /// Records the hash of a state machine that has applied everything up to `index`.
    pub(super) fn state_hash(&mut self, index: LogIndex, hash: u64) -> Result<(), Breach> {
        let first = *self.hashes.known.entry(index).or_insert(hash);
        must!(
            first == hash,
            "state machines agree",
            "at {index:?}, one replica has the hash {hash:016x} and another had {first:016x}"
        );
        Ok(())
    }

    /// Checks the applied index in a status.
    pub(super) fn check_applied(&mut self, node: NodeId, status: &Status) -> Result<(), Breach> {
        let replica = self.running(node)?;
        let most = replica.applied.unwrap_or(replica.applied_ever);
        must!(
            status.applied <= most && status.applied <= status.commit,
            "applied entries are committed",
            "the status shows {:?} as applied; applied is {most:?}, and {:?} is committed",
            status.applied,
            status.commit
        );
        replica.applied.get_or_insert(status.applied);
        Ok(())
    }

    /// Returns whether a replica's disk holds the committed entry at `index`.
    pub(super) fn has_committed(&self, node: NodeId, index: LogIndex) -> bool {
        let chain = self.ledger.chain(index);
        let durable = self.replicas.get(&node).map(|replica| &replica.durable);
        chain.is_some() && durable.and_then(|durable| chain_in(durable, index, &self.ledger)) == chain
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{Stage, breaks, command, noop, snapshot};
    use super::*;

    #[test]
    fn entries_are_applied_one_after_the_other() {
        let mut stage = Stage::led();
        let group = &mut stage.group;
        breaks(group.clone().applied(NodeId(2), &noop(2, 2)), "applied in order");
        group.applied(NodeId(2), &Stage::first_entry()).unwrap();
        breaks(group.clone().applied(NodeId(2), &Stage::first_entry()), "applied in order");
        group.applied(NodeId(2), &noop(2, 2)).unwrap();
    }

    #[test]
    fn a_start_resumes_no_further_than_the_state_machine_ever_got() {
        let mut stage = Stage::led();
        stage.group.applied(NodeId(2), &Stage::first_entry()).unwrap();
        stage.stop(2);
        let hard = stage.hard(2, Some(1));
        stage.boot(2, 2, hard, &SnapshotMeta::empty(), &[Stage::first_entry(), noop(2, 2)]).unwrap();
        stage.group.clone().applied(NodeId(2), &Stage::first_entry()).unwrap();
        stage.group.clone().applied(NodeId(2), &noop(2, 2)).unwrap();
        let mut status = stage.follower_status(2);
        (status.commit, status.applied) = (LogIndex(2), LogIndex(2));
        breaks(stage.show(2, &status), "applied entries are committed");
        stage.commit(&[2, 3], &[command(3, 2, "a")]).unwrap();
        breaks(stage.group.applied(NodeId(2), &command(3, 2, "a")), "applied in order");
    }

    #[test]
    fn only_committed_and_durable_entries_are_applied() {
        let mut stage = Stage::led();
        for node in 2..=3 {
            stage.group.applied(NodeId(node), &Stage::first_entry()).unwrap();
        }
        breaks(stage.group.clone().applied(NodeId(2), &command(2, 2, "b")), "applied entries are committed");
        for node in 2..=3 {
            stage.group.applied(NodeId(node), &noop(2, 2)).unwrap();
        }
        let next = command(3, 2, "a");
        stage.submit(3, None, None, std::slice::from_ref(&next)).unwrap();
        let mut early = stage.clone();
        early.sync(3);
        breaks(early.group.applied(NodeId(3), &next), "only a leader commits");
        stage.commit(&[2], std::slice::from_ref(&next)).unwrap();
        stage.group.applied(NodeId(2), &next).unwrap();
        breaks(stage.group.applied(NodeId(3), &next), "applied entries are durable");
    }

    #[test]
    fn nothing_is_applied_while_an_install_is_open() {
        let mut stage = Stage::led();
        stage.commit(&[2], &[command(3, 2, "a")]).unwrap();
        stage.group.installed(NodeId(3), &snapshot(3, 2)).unwrap();
        breaks(stage.group.applied(NodeId(3), &command(4, 2, "b")), "no apply during an install");
    }

    #[test]
    fn only_committed_and_newer_snapshots_are_installed() {
        let mut stage = Stage::led();
        stage.commit(&[2], &[command(3, 2, "a")]).unwrap();
        breaks(stage.group.clone().installed(NodeId(1), &snapshot(3, 2)), "a leader installs nothing");
        breaks(stage.group.clone().installed(NodeId(3), &snapshot(2, 2)), "an install goes forward");
        breaks(
            stage.group.clone().installed(NodeId(3), &snapshot(4, 2)),
            "snapshot metadata matches the log",
        );
    }

    #[test]
    fn the_same_index_has_the_same_state() {
        let mut group = Group::default();
        group.state_hash(LogIndex(1), 7).unwrap();
        group.state_hash(LogIndex(2), 8).unwrap();
        group.state_hash(LogIndex(1), 7).unwrap();
        breaks(group.state_hash(LogIndex(2), 7), "state machines agree");
    }

    #[test]
    fn the_applied_index_in_a_status_is_checked() {
        let mut stage = Stage::led();
        stage.group.applied(NodeId(2), &Stage::first_entry()).unwrap();
        let mut status = stage.follower_status(2);
        stage.show(2, &status).unwrap();
        status.applied = LogIndex(2);
        breaks(stage.show(2, &status), "applied entries are committed");
    }
}
