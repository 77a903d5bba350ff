//! The replica itself: its state, its inputs and its outputs.

use std::sync::Arc;
use std::time::Duration;

use crate::configuration::Configuration;
use crate::durability::{Durability, Gate};
use crate::entry::Entry;
use crate::error::ProposeError;
use crate::history::Dispute;
use crate::identity::{Boot, Header, Identity, Peer, Target};
use crate::log::Log;
use crate::message::{Body, BootStart, Message, is_sound};
use crate::mutant::Mutant;
use crate::output::{Gathered, HardState, LogRead, Outgoing, Output, ReadPurpose, ReadReady};
use crate::peers::{self, Peers};
use crate::progress::Sending;
use crate::promise::Promises;
use crate::rng::Rng;
use crate::role::{Follower, Leader, ReplyTo, Role};
use crate::settings::Settings;
use crate::snapshot::Inbound;
use crate::status::Counters;
use crate::types::{CampaignId, LogIndex, LogPosition, NodeId, ReadId, ReplicaId, Term, Time, WriteSeq};

/// One replica of one group.
///
/// The fields are ordered by how often they are used. There may be ten thousand idle groups, and the cost of
/// a heartbeat is the number of cache lines it touches.
#[derive(Clone, Debug)]
#[repr(C)]
pub struct Raft {
    pub(crate) me: Identity,
    pub(crate) role: Role,
    pub(crate) now: Time,
    /// The time to campaign, unless a leader is heard from first.
    pub(crate) election_due: Time,
    /// After a call to `slept`, a leader does not step down before this time. Zero if the next call takes
    /// effect again.
    pub(crate) patient_until: Time,
    /// While the leader is [suspected](Raft::suspect): how soon the next pre-vote is repeated.
    pub(crate) early_retry: Option<Duration>,
    pub(crate) rng: Rng,
    pub(crate) settings: Arc<Settings>,
    pub(crate) out: Gathered,
    /// Whether entries to be applied are being read back from disk.
    pub(crate) reading_apply: bool,
    pub(crate) commit: LogIndex,
    /// The log is known to match that of the current term's leader up to this index, whatever roles this
    /// replica has had in the meantime.
    pub(crate) verified: LogIndex,
    /// The last index handed out to be applied.
    pub(crate) handed: LogIndex,
    /// `handed` before the last batch.
    pub(crate) handed_before: LogIndex,
    /// The last index reported as applied.
    pub(crate) applied: LogIndex,
    /// Confirmed reads that wait for their index to be applied, each with the time of its confirmation,
    /// oldest first.
    pub(crate) confirmed_reads: Vec<(Time, ReadReady)>,
    pub(crate) inbound: Inbound,
    /// The hard state in memory; `durability` knows how much of it is durable.
    pub(crate) hard_state: HardState,
    pub(crate) durability: Durability,
    pub(crate) log: Log,
    pub(crate) promises: Promises,
    pub(crate) peers: Peers,
    /// What was durable when this boot began.
    pub(crate) start: BootStart,
    pub(crate) last_campaign: CampaignId,
    /// Whether a candidate was refused because this replica holds entries that it lacks, and no leader has
    /// been heard from since.
    pub(crate) holds_more: bool,
    pub(crate) last_read: ReadId,
    pub(crate) dispute: Option<Dispute>,
    /// The commit index at the last heartbeat.
    commit_at_heartbeat: LogIndex,
    /// Whether to write the commit index even if there is nothing else to write.
    commit_due: bool,
    pub(crate) counters: Counters,
    #[cfg(feature = "mutant")]
    mutants: Vec<Mutant>,
    /// For the planted bug `ForcedVoteOutlivesTerm`: a forced vote that was not forgotten.
    pub(crate) stale_force: bool,
}

impl Raft {
    pub(crate) fn from_parts(
        now: Time,
        seed: u64,
        me: Identity,
        settings: Arc<Settings>,
        hard_state: HardState,
        log: Log,
        applied: LogIndex,
    ) -> Self {
        let last = log.last();
        let mut raft = Self {
            me,
            settings,
            now,
            rng: Rng::new(seed),
            hard_state,
            commit: hard_state.commit.max(applied),
            verified: LogIndex::ZERO,
            handed: applied,
            handed_before: applied,
            applied,
            reading_apply: false,
            durability: Durability::new(hard_state, last.index),
            promises: Promises::after_restart(now, hard_state.promise),
            peers: Peers::default(),
            start: BootStart { term: hard_state.term, last },
            role: Role::Follower(Follower::default()),
            last_campaign: CampaignId(0),
            holds_more: false,
            last_read: ReadId(0),
            dispute: None,
            commit_at_heartbeat: LogIndex::ZERO,
            commit_due: false,
            election_due: Time::ZERO,
            patient_until: Time::ZERO,
            early_retry: None,
            inbound: Inbound::Idle,
            confirmed_reads: Vec::new(),
            out: Gathered::default(),
            counters: Counters::default(),
            #[cfg(feature = "mutant")]
            mutants: Vec::new(),
            stale_force: false,
            log,
        };
        if hard_state.lost_disk {
            raft.role = Role::LostDisk;
        }
        raft.reset_election_timer();
        raft
    }

    /// Plants a known bug.
    #[cfg(feature = "mutant")]
    pub fn plant(&mut self, mutant: Mutant) {
        self.mutants.push(mutant);
        self.durability.aba |= mutant == Mutant::AppendAba;
        if mutant == Mutant::VoteAfterRestart {
            self.promises = Promises::after_restart(self.now, Duration::ZERO);
        }
    }

    /// Resets what no rule depends on, so that equal states compare equal however they were reached:
    /// counters, random numbers and the number of past writes. Writes in flight are numbered from 1 again.
    /// May be called only between two outputs.
    #[cfg(feature = "mutant")]
    pub fn forget_history(&mut self) {
        self.counters = Counters::default();
        self.rng = Rng::new(0);
        // Do not write the commit index alone: that would only give the next boot more information.
        (self.commit_at_heartbeat, self.commit_due) = (LogIndex::ZERO, false);
        self.durability.forget_history();
        self.peers.forget_history();
    }

    #[cfg(feature = "mutant")]
    pub(crate) fn planted(&self, mutant: Mutant) -> bool {
        self.mutants.contains(&mutant)
    }

    #[cfg(not(feature = "mutant"))]
    #[expect(clippy::unused_self, reason = "the same call as with the feature")]
    pub(crate) fn planted(&self, _: Mutant) -> bool {
        false
    }

    pub(crate) fn advance(&mut self, now: Time) {
        self.now = self.now.max(now);
    }

    pub(crate) fn term(&self) -> Term {
        self.hard_state.term
    }

    pub(crate) fn configuration(&self) -> &Configuration {
        &self.log.configuration().1
    }

    /// Returns the configuration that a sender is checked against. A replica that counts acks or votes uses
    /// the configuration in force. One that might follow the sender uses the committed one: a change by an
    /// earlier leader that never commits must not cut it off from its leader.
    fn known_members(&self, body: &Body) -> &Configuration {
        let counts = matches!(self.role, Role::Leader(_))
            || matches!(body, Body::VoteReply(_) | Body::PreVoteReply(_));
        if counts { self.configuration() } else { &self.log.configuration_as_of(self.commit).1 }
    }

    /// Returns whether this replica votes in the configuration in force.
    #[must_use]
    pub fn is_voter(&self) -> bool {
        self.configuration().is_voter(self.me.peer.node)
    }

    pub(crate) fn known_leader(&self) -> Option<NodeId> {
        match &self.role {
            Role::Leader(_) => Some(self.me.peer.node),
            Role::Follower(follower) => follower.leader.map(|leader| leader.target.node),
            Role::PreCandidate(_) | Role::Candidate(_) | Role::LostDisk => None,
        }
    }

    // ---- inputs -------------------------------------------------------------------------------------

    /// Handles a message from an envelope with this header. Remote input never panics: a message that is
    /// malformed, not addressed to this replica or out of date is counted and dropped.
    pub fn step(&mut self, now: Time, header: &Header, message: Message) {
        self.advance(now);
        if matches!(self.role, Role::LostDisk) {
            return;
        }
        let for_me = peers::is_for(&self.me, header, &message) || self.planted(Mutant::EmptyDiskAnswers);
        let settled = self.settled_configuration();
        let recognised = settled.is_some_and(|at| self.peers.recognise(header.from, message.from, at));
        if !for_me || !recognised && !self.may_come_from(header, &message) {
            self.counters.identity_drops += 1;
            if for_me {
                self.tell_if_rolled_back(header.from);
            }
            return;
        }
        if !is_sound(&message) || header.from.node == self.me.peer.node {
            self.counters.bad_messages += 1;
            return;
        }
        if !recognised {
            let (_, configuration) = self.log.configuration();
            self.peers.accept(header.from, message.from, settled, configuration);
        }
        if message.body.to_boot().is_some_and(|boot| boot != self.me.peer.boot) {
            self.counters.stale_replies += 1;
            return;
        }
        let from = ReplyTo {
            target: Target { node: header.from.node, disk: header.from.disk },
            replica: message.from,
            boot: header.from.boot,
        };
        if self.settle_term(&from, &message) {
            self.note_contact(&from);
            self.dispatch(&from, message);
        }
    }

    /// Returns the position of the configuration in force if it is committed. Every check of a sender then
    /// uses this one.
    fn settled_configuration(&self) -> Option<LogPosition> {
        let (at, _) = self.log.configuration();
        (at.index <= self.commit).then_some(*at)
    }

    /// Returns whether the sender is who the configuration says it is, running a boot that is not outdated.
    fn may_come_from(&self, header: &Header, message: &Message) -> bool {
        let Peer { node, boot, .. } = header.from;
        let rolled_back =
            self.peers.is_past(node, boot) || peers::is_below_recorded(self.configuration(), node, boot);
        let known = peers::is_known_or_new(self.known_members(&message.body), header, message);
        known && (!rolled_back || self.planted(Mutant::RolledBackDisk))
            || self.planted(Mutant::EmptyDiskAnswers)
    }

    /// Compares terms (§3.3). Returns whether the message needs further handling.
    fn settle_term(&mut self, from: &ReplyTo, message: &Message) -> bool {
        if message.term > self.term() {
            match &message.body {
                // A pre-vote names a term that nobody has entered yet, and a granted reply repeats it.
                Body::PreVote(_) => return true,
                Body::PreVoteReply(reply) if reply.granted => return true,
                // Leader stickiness (§4.2.3): while there is a leader, a vote request has no effect, not even
                // on the term.
                Body::Vote(vote) if !vote.forced && !self.may_help(from.target.node) => return false,
                // `TimeoutNow` is valid in its own term only.
                Body::TimeoutNow(_) => {
                    self.counters.stale_replies += 1;
                    return false;
                }
                _ => self.become_follower(message.term),
            }
            return true;
        }
        if message.term == self.term() {
            return true;
        }
        match &message.body {
            // Tell a deposed leader, or a candidate that is behind, the current term.
            Body::Append(_) | Body::Heartbeat(_) | Body::SnapshotOffer(_) => {
                let (rejected, hint) = (LogIndex::ZERO, LogPosition::default());
                self.reply(from, Gate::HardState, |to_boot| {
                    Body::AppendReject(crate::message::AppendReject { to_boot, rejected, hint })
                });
                false
            }
            Body::PreVote(request) | Body::Vote(request) => {
                self.refuse_vote(from, message, request.campaign);
                false
            }
            Body::PreVoteReply(_) => true,
            _ => {
                self.counters.stale_replies += 1;
                false
            }
        }
    }

    /// Notes that a member was heard from, and whether it was restarted.
    fn note_contact(&mut self, from: &ReplyTo) {
        let now = self.now;
        if let Role::Leader(leader) = &mut self.role
            && let Some(progress) = leader.progress_of(from.target.node)
            && progress.boots.heard(from.boot)
        {
            // A snapshot transfer continues: the snapshot is offered to the new boot as well (§5).
            if !matches!(progress.sending, Sending::Snapshot(_)) {
                let next = progress.next;
                progress.probe_from(next);
            }
            leader.heartbeat_due = now;
        }
    }

    fn dispatch(&mut self, from: &ReplyTo, message: Message) {
        match message.body {
            Body::PreVote(request) => self.on_pre_vote(from, message.term, request),
            Body::PreVoteReply(reply) => self.on_pre_vote_reply(from, reply),
            Body::Vote(request) => self.on_vote(from, request),
            Body::VoteReply(reply) => self.on_vote_reply(from, reply),
            Body::Append(append) => self.on_append(from, append),
            Body::AppendAck(ack) => self.on_append_ack(from, ack),
            Body::AppendReject(reject) => self.on_append_reject(from, reject),
            Body::Heartbeat(heartbeat) => self.on_heartbeat(from, heartbeat),
            Body::HeartbeatAck(ack) => self.on_heartbeat_ack(from, ack),
            Body::Commit(commit) => self.on_commit(from, commit),
            Body::TimeoutNow(_) => self.on_timeout_now(from),
            Body::SnapshotOffer(offer) => self.on_snapshot_offer(from, offer),
            Body::SnapshotReply(reply) => self.on_snapshot_reply(from, reply),
            Body::ReadRequest(request) => self.on_read_request(from, request),
            Body::ReadReply(reply) => self.on_read_reply(from, reply),
            Body::LostDisk(lost) => self.on_lost_disk(lost),
        }
    }

    /// Advances the time and does what is due. Call this at [`Raft::next_deadline`]; calling it more often
    /// does no harm.
    pub fn tick(&mut self, now: Time) {
        self.advance(now);
        self.relax_promise();
        match &mut self.role {
            Role::LostDisk => {}
            Role::Leader(_) => self.tick_leader(),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                self.expire_reads();
                if self.election_due <= self.now {
                    self.on_election_timeout();
                }
            }
        }
    }

    /// Reports that this node did not run until now, for example because the machine was paused. The silence
    /// of the other replicas during that time proves nothing, and their messages may still be waiting to be
    /// received. So for three more heartbeats this replica neither campaigns nor steps down. It gets this
    /// extra time only once until another replica is heard from, so that a node that always runs late is no
    /// exception.
    pub fn slept(&mut self, now: Time) {
        self.advance(now);
        if self.patient_until == Time::ZERO {
            self.counters.slept += 1;
            self.patient_until = now + 3 * self.settings.heartbeat;
            self.election_due = self.election_due.max(self.patient_until);
        }
    }

    fn tick_leader(&mut self) {
        if self.now >= self.patient_until && self.gives_up() {
            return;
        }
        let now = self.now;
        let Role::Leader(leader) = &mut self.role else { return };
        if leader.transfer.as_ref().is_some_and(|transfer| transfer.deadline <= now) {
            leader.transfer = None;
        }
        if leader.heartbeat_due <= now {
            // Set the next deadline only here: rounds of heartbeats that reads begin must not postpone the
            // checks above or the steps below.
            leader.heartbeat_due = now + self.settings.heartbeat;
            self.begin_round();
            self.keep_commit();
            // The configuration may have shrunk, and a majority of it may have answered already.
            self.confirm_reads();
            self.recheck_change();
            self.push_transfer();
        }
    }

    /// Schedules a write of the commit index if no other write has made it durable for a heartbeat. After a
    /// restart, a replica has to know which entries were committed in order to notice that others replaced
    /// them.
    pub(crate) fn keep_commit(&mut self) {
        let quiet = std::mem::replace(&mut self.commit_at_heartbeat, self.commit) == self.commit;
        self.commit_due = quiet && self.hard_state.commit < self.commit;
    }

    /// Steps down if this leader can do nothing for its followers any longer, and returns whether it did.
    fn gives_up(&mut self) -> bool {
        let timeout = self.settings.election_timeout;
        if self.disk_is_stalled() {
            // A leader that cannot write must not keep its followers from electing another one.
            self.counters.disk_stalls += 1;
            self.become_follower(self.term());
            return true;
        }
        let now = self.now;
        let Role::Leader(leader) = &mut self.role else { return false };
        // CheckQuorum (§6.2): nobody should wait for a leader that cannot reach a majority.
        let heard = leader.majority(now, |p| p.heard_at.unwrap_or_default(), |p| p.voter);
        if now.since(heard.max(leader.elected_at)) >= timeout {
            self.counters.quorum_lost += 1;
            self.become_follower(self.term());
            return true;
        }
        self.patient_until = Time::ZERO;
        false
    }

    /// Returns when `tick` next has something to do.
    #[must_use]
    pub fn next_deadline(&self) -> Time {
        let role = match &self.role {
            Role::LostDisk => Time::from_nanos(u64::MAX),
            Role::Leader(leader) => leader.heartbeat_due,
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                self.reads_expire_at().map_or(self.election_due, |at| at.min(self.election_due))
            }
        };
        if self.promise_may_relax() { role.min(self.promises.embargo_until()) } else { role }
    }

    /// Proposes a command and returns its position in the log. The command is committed once it appears in
    /// [`Output::apply`] at this position. If another entry appears at this index, the command will never be
    /// committed.
    ///
    /// # Errors
    /// Returns an error if the proposal was refused, in which case nothing was appended.
    pub fn propose(&mut self, now: Time, command: bytes::Bytes) -> Result<LogPosition, ProposeError> {
        self.advance(now);
        self.append_command(command)
    }

    /// Like [`Raft::propose`], for a command that no follower is waiting to apply. They learn of such commits in
    /// batches: at the latest with the first heartbeat after their ack, or when one of them reads.
    ///
    /// # Errors
    /// The same as for [`Raft::propose`].
    pub fn propose_quietly(&mut self, now: Time, command: bytes::Bytes) -> Result<LogPosition, ProposeError> {
        let awaited = if let Role::Leader(leader) = &self.role { leader.awaited } else { LogIndex::ZERO };
        let position = self.propose(now, command)?;
        if let Role::Leader(leader) = &mut self.role {
            leader.awaited = awaited;
        }
        Ok(position)
    }

    /// Reports that the write `seq` and all writes before it are durable.
    pub fn log_persisted(&mut self, now: Time, seq: WriteSeq) {
        self.advance(now);
        let term = self.term();
        self.durability.completed(seq);
        let has_lost_disk = matches!(self.role, Role::LostDisk);
        // Replies from earlier terms are of no use to anyone.
        for reply in self.durability.release().filter(|reply| reply.message.term >= term && !has_lost_disk) {
            self.out.add().messages.push(reply);
        }
        if has_lost_disk {
            return;
        }
        self.finish_install();
        self.become_leader_if_elected();
        self.try_commit();
    }

    /// Reports when the disk last completed a sync, for this replica or any other. A write that was queued behind that
    /// sync shows a busy disk, not a stalled one. Each sync must take all queued writes, so that none waits for more than
    /// two.
    pub fn disk_synced(&mut self, at: Time) {
        self.durability.disk_synced(at);
    }

    /// Answers one of [`Output::log_reads`] with the entries from `read.first` on, or with none if they are
    /// gone.
    pub fn log_read(&mut self, now: Time, read: LogRead, entries: Vec<Entry>) {
        self.advance(now);
        match read.purpose {
            ReadPurpose::Apply => self.hand_out_read_back(read.first, entries),
            ReadPurpose::Send(node) => self.send_read_back(node, read.first, entries),
        }
    }

    // ---- outputs ------------------------------------------------------------------------------------

    /// Returns everything that is to be done since the last call.
    pub fn take_output(&mut self, now: Time) -> Output {
        self.poll_output(now).map(|output| *output).unwrap_or_default()
    }

    /// Like [`Raft::take_output`], but boxed, and `None` if there is nothing to do, as after most messages.
    pub fn poll_output(&mut self, now: Time) -> Option<Box<Output>> {
        self.advance(now);
        self.send_reads();
        self.replicate();
        self.submit_write();
        self.hand_out_committed();
        self.release_reads();
        self.evict();
        self.out.take()
    }

    fn submit_write(&mut self) {
        let dirty = self.log.is_dirty() || self.durability.hard_state_is_dirty();
        if self.durability.is_full() || !dirty && !self.commit_due {
            return;
        }
        self.commit_due = false;
        let mut write = self.log.take_write(self.durability.next_seq());
        let previous_commit = self.hard_state.commit;
        self.hard_state.commit = self.commit;
        if self.durability.hard_state_is_dirty() || previous_commit != self.commit {
            write.hard_state = Some(self.hard_state);
        }
        let bytes = write.entries.iter().map(Entry::size).sum();
        self.durability.submitted(self.now, self.log.last().index, bytes, self.hard_state);
        self.out.add().write = Some(write);
    }

    // ---- shared helpers -----------------------------------------------------------------------------

    pub(crate) fn send(&mut self, target: Target, replica: ReplicaId, term: Term, body: Body) {
        let message = Message { range: self.me.range, from: self.me.replica, to: replica, term, body };
        self.out.add().messages.push(Outgoing { to: target, message });
    }

    /// Sends a reply in the current term as soon as `gate` is open.
    pub(crate) fn reply(&mut self, to: &ReplyTo, gate: Gate, body: impl FnOnce(Boot) -> Body) {
        let term = self.term();
        self.reply_in(to, gate, term, body(to.boot));
    }

    pub(crate) fn reply_in(&mut self, to: &ReplyTo, gate: Gate, term: Term, body: Body) {
        if self.durability.is_done(gate) || self.skips_the_wait(&body) {
            self.send(to.target, to.replica, term, body);
            return;
        }
        let message = Message { range: self.me.range, from: self.me.replica, to: to.replica, term, body };
        self.durability.withhold(gate, Outgoing { to: to.target, message });
    }

    /// Returns whether a planted bug makes this reply leave too early.
    fn skips_the_wait(&self, body: &Body) -> bool {
        match body {
            Body::VoteReply(_) => self.planted(Mutant::VoteBeforeSync),
            Body::AppendAck(_) | Body::AppendReject(_) => self.planted(Mutant::AppendAckBeforeSync),
            Body::HeartbeatAck(_) => {
                self.planted(Mutant::HeartbeatAckBeforeSync)
                    || (self.planted(Mutant::PromiseBeforeSync)
                        && self.durability.durable().term == self.term())
            }
            _ => false,
        }
    }

    /// Becomes or remains a follower in `term`, and ends everything that belonged to the old role.
    pub(crate) fn become_follower(&mut self, term: Term) {
        if term > self.term() {
            self.enter_term(term, None);
        }
        let old = std::mem::replace(&mut self.role, Role::Follower(Follower::default()));
        self.end_role(old);
        self.reset_election_timer();
    }

    pub(crate) fn enter_term(&mut self, term: Term, vote: Option<NodeId>) {
        self.hard_state.term = term;
        self.hard_state.vote = vote;
        self.verified = LogIndex::ZERO;
        self.durability.hard_state_changed();
    }

    pub(crate) fn end_role(&mut self, old: Role) {
        match old {
            Role::Leader(leader) => self.end_leadership(*leader),
            Role::Follower(follower) => self.abort_reads(follower.reads.into_tokens()),
            Role::PreCandidate(_) | Role::Candidate(_) | Role::LostDisk => {}
        }
    }

    fn end_leadership(&mut self, leader: Leader) {
        if let Some(call) = leader.change {
            self.out.add().changes.push(call.lost());
        }
        self.abort_reads(leader.reads.into_tokens());
        // Reads that a leader has confirmed wait for its own disk without a time limit, so some may be
        // overdue.
        self.expire_reads();
    }

    pub(crate) fn reset_election_timer(&mut self) {
        let timeout = self.settings.election_timeout;
        let spread = u64::try_from(timeout.as_nanos()).unwrap_or(u64::MAX);
        self.election_due = self.now + timeout + Duration::from_nanos(self.rng.below(spread));
        (self.patient_until, self.early_retry) = (Time::ZERO, None);
    }

    /// Returns whether the disk has had a write to do, and completed no sync, for longer than an election timeout.
    pub(crate) fn disk_is_stalled(&self) -> bool {
        self.durability
            .no_progress_since()
            .is_some_and(|since| self.now.since(since) > self.settings.election_timeout)
    }

    fn promise_may_relax(&self) -> bool {
        self.hard_state.promise > self.promises.longest_of_boot()
            && self.promises.embargo_until() > Time::ZERO
    }

    /// Lowers the durable promise to the longest one of this boot, once the promises of earlier boots have
    /// expired.
    fn relax_promise(&mut self) {
        if self.promise_may_relax() && self.promises.embargo_until() <= self.now {
            self.hard_state.promise = self.promises.longest_of_boot();
            self.durability.hard_state_changed();
        }
    }
}
