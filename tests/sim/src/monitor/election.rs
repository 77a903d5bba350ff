//! Votes and leaderships: at most one leadership per term, based on durable votes of a majority, and with all
//! committed entries in the log (§3.4, §3.6).

use std::collections::{BTreeMap, BTreeSet};

use raft::{Boot, LogPosition, NodeId, Term, VoteRequest};

use super::Breach;
use super::group::Group;
use super::ledger::Ledger;
use super::replica::chain_in;

/// A leadership.
#[derive(Clone, Copy, Debug)]
struct Leadership {
    node: NodeId,
    boot: Boot,
    /// The end of the leader's log when it was elected.
    last: LogPosition,
}

/// All elections of a group.
#[derive(Clone, Debug, Default)]
pub(super) struct Elections {
    leaderships: BTreeMap<Term, Leadership>,
    /// Durable votes: term, voter, candidate.
    votes: BTreeSet<(Term, NodeId, NodeId)>,
    /// The last log position of each candidate, as sent in its vote requests.
    campaigns: BTreeMap<(Term, NodeId), LogPosition>,
    /// Campaigns that the previous leader asked for.
    forced: BTreeSet<(Term, NodeId)>,
    /// Nodes that a leader told to campaign, with the term of that leader.
    handovers: BTreeSet<(Term, NodeId)>,
}

impl Elections {
    /// Returns the highest term that has a leader.
    pub(super) fn newest(&self) -> Option<Term> {
        self.leaderships.last_key_value().map(|(term, _)| *term)
    }

    /// Records a durable vote.
    pub(super) fn voted(&mut self, term: Term, voter: NodeId, candidate: NodeId) {
        self.votes.insert((term, voter, candidate));
    }

    /// Records that a leader told a follower to campaign.
    pub(super) fn handed_over(&mut self, term: Term, to: NodeId) {
        self.handovers.insert((term, to));
    }

    /// A candidate asks for votes.
    pub(super) fn campaigned(
        &mut self,
        term: Term,
        node: NodeId,
        request: &VoteRequest,
    ) -> Result<(), Breach> {
        self.campaigns.insert((term, node), request.last);
        if request.forced {
            self.forced.insert((term, node));
        }
        // A forced vote is valid for one campaign, in exactly the next term (§3.10, §4.2.3).
        must!(
            !request.forced || self.handovers.contains(&(Term(term.0.saturating_sub(1)), node)),
            "votes are forced only on request",
            "it asks for forced votes in {term:?}, but the previous leader did not hand over to it"
        );
        Ok(())
    }

    /// Returns whether the previous leader asked for this campaign.
    pub(super) fn is_forced(&self, term: Term, candidate: NodeId) -> bool {
        self.forced.contains(&(term, candidate))
    }

    /// Checks a vote granted by a node whose log ends with `own` (§3.6.1).
    pub(super) fn check_log(&self, term: Term, candidate: NodeId, own: LogPosition) -> Result<(), Breach> {
        let asked = self.campaigns.get(&(term, candidate));
        // A log with entries of this term already follows the elected candidate.
        must!(
            own.term == term || asked.is_some_and(|last| *last >= own),
            "votes go to complete logs",
            "{candidate:?} gets a vote in {term:?}; its log ends with {asked:?}, the voter's with {own:?}"
        );
        Ok(())
    }

    /// The leader of `term` committed `at`. Leaders of later terms may have been elected before this was
    /// observed; their logs must contain it as well (§3.6.3).
    pub(super) fn check_late(&self, ledger: &Ledger, at: LogPosition, term: Term) -> Result<(), Breach> {
        for (later, leadership) in self.leaderships.range(term.next()..) {
            let mut place = Some(leadership.last);
            while let Some(here) = place.filter(|here| here.index > at.index) {
                place = ledger.registry.before(here);
            }
            must!(
                place == Some(at),
                "leader completeness",
                "{at:?} is committed in {term:?}, but {:?}, elected in {later:?}, has {place:?} there",
                leadership.node
            );
        }
        Ok(())
    }
}

impl Group {
    /// A replica acts as the leader of a term.
    pub(super) fn leadership(&mut self, node: NodeId, term: Term) -> Result<(), Breach> {
        let replica = self.running(node)?;
        if replica.leadership == Some(term) {
            return Ok(());
        }
        let boot = replica.boot;
        let other =
            self.elections.leaderships.get(&term).map(|leadership| (leadership.node, leadership.boot));
        must!(
            other.is_none(),
            "one leadership per term",
            "it leads {term:?} as {boot:?}, but {other:?} already leads it"
        );
        self.check_elected(node, term)?;
        let replica = self.running(node)?;
        replica.leadership = Some(term);
        let leadership = Leadership { node, boot: boot.unwrap_or_default(), last: replica.accepted.last() };
        self.elections.leaderships.insert(term, leadership);
        Ok(())
    }

    fn check_elected(&self, node: NodeId, term: Term) -> Result<(), Breach> {
        let Some(replica) = self.replicas.get(&node) else { return Ok(()) };
        // Otherwise it could vote for another candidate in the same term after a crash.
        must!(
            (replica.hard.term, replica.hard.vote) == (term, Some(node)),
            "a leader's own vote is durable",
            "it leads {term:?}, but {:?} is on disk",
            replica.hard
        );
        let (at, configuration) = replica.accepted.configuration();
        // A non-voter may be the only node that holds what the next leader needs: an entry, or the change
        // that removed it (§4.2.2).
        let (_, committed) = replica.accepted.configuration_as_of(replica.commit);
        must!(
            configuration.members.contains_key(&node) || committed.members.contains_key(&node),
            "only members lead",
            "it leads {term:?} but is not a member in {at:?}"
        );
        let voters = configuration.voters().count();
        let granted =
            configuration.voters().filter(|v| self.elections.votes.contains(&(term, *v, node))).count();
        must!(
            granted * 2 > voters,
            "a leader has the votes of a majority",
            "it leads {term:?} with durable votes from {granted} of the {voters} voters in {at:?}"
        );
        if let Some((index, chain)) = self.ledger.last_before(term) {
            must!(
                chain_in(&replica.accepted, index, &self.ledger) == Some(chain),
                "leader completeness",
                "it leads {term:?}, but its log from {:?} to {:?} lacks the committed {index:?}",
                replica.accepted.base(),
                replica.accepted.last()
            );
        }
        Ok(())
    }

    /// Checks that a granted vote is durable, which also makes it the only one in its term.
    pub(super) fn check_vote(&mut self, node: NodeId, term: Term, to: NodeId) -> Result<(), Breach> {
        let replica = self.running(node)?;
        must!(
            (replica.hard.term, replica.hard.vote) == (term, Some(to)),
            "a vote is durable",
            "it votes for {to:?} in {term:?}, but {:?} is on disk",
            replica.hard
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{Stage, breaks, command, configuration_entry, noop};
    use super::*;
    use raft::{Body, Change, LogIndex, RoleKind, SnapshotMeta, TimeoutNow};

    #[test]
    fn a_term_has_one_leadership() {
        let mut stage = Stage::led();
        stage.elect(2, 3, &[3]);
        stage.group.leadership(NodeId(2), Term(3)).unwrap();
        stage.group.leadership(NodeId(2), Term(3)).unwrap();
        breaks(stage.clone().group.leadership(NodeId(3), Term(3)), "one leadership per term");
        // The next boot of the same node counts as another leadership.
        stage.stop(2);
        let hard = stage.hard(3, Some(2));
        let log = [Stage::first_entry(), noop(2, 2)];
        stage.boot(2, 2, hard, &SnapshotMeta::empty(), &log).unwrap();
        breaks(stage.group.leadership(NodeId(2), Term(3)), "one leadership per term");
    }

    #[test]
    fn a_leader_needs_its_own_vote_on_disk() {
        let mut stage = Stage::led();
        let hard = stage.hard(3, Some(2));
        stage.submit(2, Some(hard), None, &[]).unwrap();
        breaks(stage.clone().group.leadership(NodeId(2), Term(3)), "a leader's own vote is durable");
        stage.sync(2);
        breaks(stage.group.leadership(NodeId(2), Term(3)), "a leader has the votes of a majority");
        stage.ask(2, 3, 3, false).unwrap();
        stage.submit(3, Some(hard), None, &[]).unwrap();
        breaks(stage.group.leadership(NodeId(2), Term(3)), "a leader has the votes of a majority");
        stage.sync(3);
        stage.group.leadership(NodeId(2), Term(3)).unwrap();
    }

    #[test]
    fn the_vote_of_a_learner_does_not_count() {
        let mut stage = Stage::led_with_learner();
        stage.elect(2, 3, &[4]);
        breaks(stage.clone().group.leadership(NodeId(2), Term(3)), "a leader has the votes of a majority");
        stage.elect(4, 4, &[2]);
        breaks(stage.clone().group.leadership(NodeId(4), Term(4)), "a leader has the votes of a majority");
        stage.elect(4, 4, &[2, 3]);
        stage.group.leadership(NodeId(4), Term(4)).unwrap();
    }

    #[test]
    fn a_voter_may_lead_until_its_removal_is_committed() {
        let mut stage = Stage::led();
        let removed = configuration_entry(3, 2, stage.changed(Change::Remove { node: NodeId(2) }));
        stage.write(2, None, std::slice::from_ref(&removed));
        stage.elect(2, 3, &[3]);
        // Its own vote does not count.
        breaks(stage.clone().group.leadership(NodeId(2), Term(3)), "a leader has the votes of a majority");
        stage.elect(2, 3, &[1]);
        stage.clone().group.leadership(NodeId(2), Term(3)).unwrap();
        let mut stage = Stage::led();
        stage.commit(&[2, 3], &[removed]).unwrap();
        stage.group.committed(NodeId(2), LogIndex(3)).unwrap();
        stage.elect(2, 3, &[1, 3]);
        breaks(stage.group.leadership(NodeId(2), Term(3)), "only members lead");
    }

    #[test]
    fn the_configuration_in_the_candidates_log_counts() {
        let mut stage = Stage::led();
        let two = configuration_entry(3, 2, stage.changed(Change::Demote { node: NodeId(3) }));
        stage.write(2, None, &[two]);
        stage.elect(2, 3, &[3]);
        breaks(stage.group.leadership(NodeId(2), Term(3)), "a leader has the votes of a majority");
    }

    #[test]
    fn a_leader_has_what_was_committed_before() {
        let mut stage = Stage::led();
        stage.commit(&[2], &[command(3, 2, "a")]).unwrap();
        stage.elect(3, 3, &[]);
        stage.group.elections.voted(Term(3), NodeId(1), NodeId(3));
        breaks(stage.group.leadership(NodeId(3), Term(3)), "leader completeness");
    }

    #[test]
    fn a_commit_observed_late_must_be_in_the_logs_of_later_leaders() {
        let mut stage = Stage::led();
        for node in 1..=2 {
            stage.write(node, None, &[command(3, 2, "a")]);
        }
        // Node 3 is elected without entry 3, which a majority already holds.
        stage.elect(3, 3, &[]);
        stage.group.elections.voted(Term(3), NodeId(2), NodeId(3));
        stage.group.leadership(NodeId(3), Term(3)).unwrap();
        breaks(stage.group.committed(NodeId(1), LogIndex(3)), "leader completeness");
    }

    #[test]
    fn a_commit_observed_late_passes_if_the_later_leader_has_it() {
        let mut stage = Stage::led();
        for node in 1..=2 {
            stage.write(node, None, &[command(3, 2, "a")]);
        }
        stage.elect(2, 3, &[3]);
        stage.group.leadership(NodeId(2), Term(3)).unwrap();
        stage.group.committed(NodeId(1), LogIndex(3)).unwrap();
    }

    #[test]
    fn votes_go_to_logs_that_are_at_least_as_complete() {
        let mut stage = Stage::led();
        stage.write(2, None, &[command(3, 2, "a")]);
        stage.ask(3, 2, 3, false).unwrap();
        let hard = stage.hard(3, Some(3));
        breaks(stage.clone().submit(2, Some(hard), None, &[]), "votes go to complete logs");
        stage.submit(1, Some(hard), None, &[]).unwrap();
        // A vote that no candidate asked for.
        let hard = stage.hard(3, Some(2));
        breaks(stage.submit(3, Some(hard), None, &[]), "votes go to complete logs");
    }

    #[test]
    fn votes_are_forced_only_after_a_transfer_in_the_term_before() {
        let mut stage = Stage::led();
        breaks(stage.ask(2, 3, 3, true), "votes are forced only on request");
        stage.send(1, 2, 2, Body::TimeoutNow(TimeoutNow)).unwrap();
        stage.ask(2, 3, 3, true).unwrap();
        breaks(stage.ask(2, 3, 4, true), "votes are forced only on request");
        breaks(stage.ask(3, 2, 3, true), "votes are forced only on request");
    }

    #[test]
    fn a_granted_vote_is_durable() {
        let mut stage = Stage::led();
        stage.ask(2, 3, 3, false).unwrap();
        let hard = stage.hard(3, Some(2));
        stage.submit(3, Some(hard), None, &[]).unwrap();
        breaks(stage.clone().grant(3, 2, 3), "a reply's term is durable");
        stage.sync(3);
        stage.grant(3, 2, 3).unwrap();
        breaks(stage.grant(3, 1, 3), "a vote is durable");
    }

    #[test]
    fn a_leader_is_also_recognised_by_its_status() {
        let mut stage = Stage::led();
        let status = stage.status(2, RoleKind::Leader);
        breaks(stage.show(2, &status), "one leadership per term");
    }
}
