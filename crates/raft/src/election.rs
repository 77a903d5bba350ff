//! Campaigns and votes: PreVote (§9.6), RequestVote (§3.4), leader stickiness (§4.2.3).

use std::collections::BTreeMap;
use std::time::Duration;

use crate::commit_notice::CommitNotice;
use crate::durability::Gate;
use crate::entry::Payload;
use crate::lease::Rounds;
use crate::message::{Body, Message, VoteReply, VoteRequest};
use crate::mutant::Mutant;
use crate::progress::Progress;
use crate::quorum::is_majority;
use crate::raft::Raft;
use crate::reads::LeaderReads;
use crate::role::{Leader, ReplyTo, Role};
use crate::types::{CampaignId, NodeId, Term, Time};

/// One round of asking for pre-votes or votes.
#[derive(Clone, Debug)]
pub(crate) struct Campaign {
    id: CampaignId,
    /// The replies of the other members.
    answers: BTreeMap<NodeId, bool>,
}

impl Raft {
    /// Starts a campaign now instead of after an election timeout. Promises to other nodes still hold.
    pub fn campaign(&mut self, now: Time) {
        self.advance(now);
        if !matches!(self.role, Role::Leader(_) | Role::LostDisk) {
            self.on_election_timeout();
        }
    }

    pub(crate) fn on_election_timeout(&mut self) {
        let early_retry = self.early_retry;
        self.reset_election_timer();
        let me = self.me.peer.node;
        if !self.promises.allow(self.now, me) {
            let spread = u64::try_from(self.settings.election_timeout.as_nanos()).unwrap_or(u64::MAX);
            self.election_due = self.promises.free_at(me) + Duration::from_nanos(self.rng.below(spread));
            return;
        }
        if !self.can_campaign() {
            if matches!(self.role, Role::PreCandidate(_) | Role::Candidate(_)) {
                self.become_follower(self.term());
            }
            return;
        }
        self.start_pre_vote();
        if let Some(pause) = early_retry {
            self.retry_early(pause);
        }
    }

    /// Returns whether this replica may campaign now. In the middle of a snapshot install it has no log to
    /// lead with, and with a stalled disk it could not become leader.
    fn can_campaign(&self) -> bool {
        self.may_lead() && !self.inbound.is_installing() && !self.disk_is_stalled()
    }

    /// Returns whether this replica may lead. A voter may. So may two kinds of replicas that may be the only
    /// ones left with entries that the next leader must have: one that was a voter until a change that is not
    /// known to be committed (§4.2.2), and a learner that had to refuse a candidate because its own log holds
    /// more. Neither counts its own vote.
    fn may_lead(&self) -> bool {
        let me = self.me.peer.node;
        self.is_voter()
            || self.log.configuration_as_of(self.commit).1.is_voter(me)
            || self.holds_more && self.configuration().members.contains_key(&me)
    }

    fn new_campaign(&mut self) -> Campaign {
        self.counters.campaigns += 1;
        self.last_campaign = CampaignId(self.last_campaign.0 + 1);
        Campaign { id: self.last_campaign, answers: BTreeMap::new() }
    }

    fn start_pre_vote(&mut self) {
        let campaign = self.new_campaign();
        let request = VoteRequest { campaign: campaign.id, last: self.log.last(), forced: false };
        let old = std::mem::replace(&mut self.role, Role::PreCandidate(campaign));
        self.end_role(old);
        self.ask_voters(self.term().next(), Body::PreVote(request));
        self.campaign_if_pre_elected();
    }

    /// Makes a pre-candidate ignore the replies to its pre-vote.
    pub(crate) fn abandon_pre_vote(&mut self) {
        if let Role::PreCandidate(campaign) = &mut self.role {
            self.last_campaign = CampaignId(self.last_campaign.0 + 1);
            *campaign = Campaign { id: self.last_campaign, answers: BTreeMap::new() };
        }
    }

    fn campaign_if_pre_elected(&mut self) {
        if let Role::PreCandidate(campaign) = &self.role
            && self.has_majority(campaign)
        {
            let forced = self.stale_force && self.planted(Mutant::ForcedVoteOutlivesTerm);
            self.start_vote(forced);
        }
    }

    fn start_vote(&mut self, forced: bool) {
        let campaign = self.new_campaign();
        let term = if forced { self.term().next() } else { self.next_own_term() };
        self.enter_term(term, Some(self.me.peer.node));
        self.reset_election_timer();
        let request = VoteRequest { campaign: campaign.id, last: self.log.last(), forced };
        let old = std::mem::replace(&mut self.role, Role::Candidate(campaign));
        self.end_role(old);
        self.ask_voters(self.term(), Body::Vote(request));
        self.become_leader_if_elected();
    }

    /// Returns the term for the next campaign, which skips a random number of terms. If disks were rolled
    /// back to an older state, the very next term may already have had a leader, and nobody could tell the
    /// entries of the two leaders apart.
    fn next_own_term(&mut self) -> Term {
        let steps = self.settings.term_steps;
        let skipped = if steps > 1 { self.rng.below(steps) } else { 0 };
        Term(self.term().0 + 1 + skipped)
    }

    fn ask_voters(&mut self, term: Term, body: Body) {
        let (_, configuration) = self.log.configuration().clone();
        for (node, member) in &configuration.members {
            if *node != self.me.peer.node && configuration.is_voter(*node) {
                let target = crate::identity::Target { node: *node, disk: member.disk };
                self.send(target, member.replica, term, body.clone());
            }
        }
    }

    /// Returns whether a majority granted this campaign. Only voters in the configuration in force count,
    /// including this replica if it is one.
    fn has_majority(&self, campaign: &Campaign) -> bool {
        let configuration = self.configuration();
        let all = self.planted(Mutant::LearnerCounts);
        let counts =
            |node: NodeId| configuration.is_voter(node) || all && configuration.members.contains_key(&node);
        let granted = campaign.answers.iter().filter(|(node, granted)| **granted && counts(**node)).count();
        let voters = configuration.voters().count();
        is_majority(granted + usize::from(self.is_voter()), voters)
    }

    /// Returns whether this replica may support `candidate`: it has made no promise to another node, and has
    /// not just heard from a leader.
    pub(crate) fn may_help(&self, candidate: NodeId) -> bool {
        if !self.promises.allow(self.now, candidate) || self.has_other_history(candidate) {
            return false;
        }
        let recent = |at: Time| self.now.since(at) < self.settings.election_timeout;
        match &self.role {
            Role::Follower(follower) => {
                let is_leader = follower.leader.is_some_and(|leader| leader.target.node == candidate);
                is_leader || follower.suspects_leader || !follower.heard_at.is_some_and(recent)
            }
            Role::Leader(leader) => {
                let heard = leader.majority(self.now, |p| p.heard_at.unwrap_or_default(), |p| p.voter);
                !recent(heard.max(leader.elected_at))
            }
            Role::PreCandidate(_) | Role::Candidate(_) => true,
            Role::LostDisk => false,
        }
    }

    /// Returns whether a candidate's log is at least as up to date as the one here (§3.6.1), and long enough
    /// to hold everything that is known to be committed.
    fn judge_log(&mut self, request: &VoteRequest) -> bool {
        let complete = request.last >= self.log.last() && request.last.index >= self.commit;
        self.holds_more |= !complete;
        complete || self.planted(Mutant::VoteForShorterLog)
    }

    pub(crate) fn on_pre_vote(&mut self, from: &ReplyTo, term: Term, request: VoteRequest) {
        let granted = term > self.term() && self.may_help(from.target.node) && self.judge_log(&request);
        if granted {
            self.give_way(from.target.node);
        }
        // A refusal names this replica's own term, so that a candidate that is behind learns it.
        let term = if granted { term } else { self.term() };
        let reply = VoteReply { to_boot: from.boot, campaign: request.campaign, granted };
        self.reply_in(from, Gate::HardState, term, Body::PreVoteReply(reply));
    }

    /// Returns whether `node` is a member. Votes of other nodes are not even stored.
    fn is_member(&self, node: NodeId) -> bool {
        self.configuration().members.contains_key(&node)
    }

    pub(crate) fn on_pre_vote_reply(&mut self, from: &ReplyTo, reply: VoteReply) {
        let member = self.is_member(from.target.node);
        let Role::PreCandidate(campaign) = &mut self.role else { return };
        if campaign.id != reply.campaign || !member {
            self.counters.stale_replies += 1;
            return;
        }
        campaign.answers.insert(from.target.node, reply.granted);
        self.campaign_if_pre_elected();
    }

    pub(crate) fn refuse_vote(&mut self, from: &ReplyTo, message: &Message, campaign: CampaignId) {
        let reply = VoteReply { to_boot: from.boot, campaign, granted: false };
        let body = match message.body {
            Body::PreVote(_) => Body::PreVoteReply(reply),
            _ => Body::VoteReply(reply),
        };
        self.reply_in(from, Gate::HardState, self.term(), body);
    }

    /// Handles a vote request. The terms have been compared, so the request is from the current term.
    pub(crate) fn on_vote(&mut self, from: &ReplyTo, request: VoteRequest) {
        let candidate = from.target.node;
        let free = match &self.role {
            Role::Follower(follower) => follower.leader.is_none(),
            Role::PreCandidate(_) => true,
            Role::Candidate(_) | Role::Leader(_) | Role::LostDisk => false,
        };
        let first =
            self.hard_state.vote.is_none_or(|vote| vote == candidate) || self.planted(Mutant::VoteTwice);
        // The leader itself asked for a forced vote, and gave up its lease for it (§4.2.3, §6.4.1).
        let helps = request.forced || self.may_help(candidate);
        let granted = free && first && helps && self.judge_log(&request);
        if granted {
            if self.hard_state.vote != Some(candidate) {
                self.hard_state.vote = Some(candidate);
                self.durability.hard_state_changed();
            }
            self.reset_election_timer();
        }
        self.reply(from, Gate::HardState, |to_boot| {
            Body::VoteReply(VoteReply { to_boot, campaign: request.campaign, granted })
        });
    }

    pub(crate) fn on_vote_reply(&mut self, from: &ReplyTo, reply: VoteReply) {
        let member = self.is_member(from.target.node);
        let Role::Candidate(campaign) = &mut self.role else { return };
        if campaign.id != reply.campaign || !member {
            self.counters.stale_replies += 1;
            return;
        }
        campaign.answers.insert(from.target.node, reply.granted);
        self.become_leader_if_elected();
    }

    /// Becomes leader if elected, but only once its own term and vote are durable. Otherwise it could vote
    /// for another candidate in the same term after a crash, however many others had voted for it.
    pub(crate) fn become_leader_if_elected(&mut self) {
        let Role::Candidate(campaign) = &self.role else { return };
        let durable = self.durability.is_done(Gate::HardState) || self.planted(Mutant::LeadsBeforeDurability);
        if durable && self.has_majority(campaign) && self.may_lead() {
            self.become_leader();
        }
    }

    fn become_leader(&mut self) {
        self.counters.elections_won += 1;
        // A snapshot transfer in progress continues until the caller reports its end. Ids are unique only to
        // their sender, so the next transfer may have the same id.
        assert!(!self.inbound.is_installing(), "an install ends every campaign");
        let next = self.log.last().index.next();
        let (_, configuration) = self.log.configuration().clone();
        let others = configuration.members.iter().filter(|(node, _)| **node != self.me.peer.node);
        let progress = others.map(|(node, member)| {
            let voter = configuration.is_voter(*node);
            Progress { voter, ..Progress::new(*node, member, next) }
        });
        self.role = Role::Leader(Box::new(Leader {
            progress: progress.collect(),
            votes: configuration.is_voter(self.me.peer.node),
            term_start: next,
            awaited: next,
            notice: CommitNotice::new(self.commit),
            applied_elsewhere: None,
            elected_at: self.now,
            rounds: Rounds::new(),
            heartbeat_due: self.now + self.settings.heartbeat,
            uncommitted_bytes: 0,
            change: None,
            transfer: None,
            timeout_now_sent: false,
            reads: LeaderReads::default(),
            replicate_due: true,
        }));
        // Entries of earlier terms are not committed by counting replicas. They are committed along with the
        // no-op (§3.6.2).
        self.append_entry(Payload::Noop);
        self.begin_round();
        self.try_commit();
    }

    /// Handles the leader's request to take over (§3.10). The vote is forced only for this one campaign, in
    /// exactly the next term. A retry goes through PreVote.
    pub(crate) fn on_timeout_now(&mut self, from: &ReplyTo) {
        let from_leader = match &self.role {
            Role::Follower(follower) => follower.leader.is_none_or(|leader| leader.target == from.target),
            Role::PreCandidate(_) => true,
            Role::Candidate(_) | Role::Leader(_) | Role::LostDisk => false,
        };
        if from_leader && self.can_campaign() {
            self.stale_force = true;
            self.start_vote(true);
        }
    }
}
