//! The timers of a replica, and its periodic maintenance: it ends sessions, cuts the log, hands over the leadership
//! when space is low, and drives [garbage collection](super::gc).

use raft::{FollowerStatus, LogIndex, Time};
use storage::engine::Engine;

use super::Replica;
use super::context::{Context, SnapshotEvent};
use super::error::StoreFault;
use super::oracle::Job;
use super::outbox::Outbox;
use super::sweeping::{SweepPriority, SweepProgress};
use crate::command::effects::SessionUse;
use crate::mutant::{Mutant, planted};
use crate::range::{Evaluator, Proposal, RangeError, RangeKind, flushed_applied};
use crate::types::Earliest;

/// The pause between two attempts to hand over the leadership, in election timeouts.
const HAND_OVER_PAUSE: u32 = 10;

impl Replica {
    /// Returns when [`Replica::tick`] has something to do.
    #[must_use]
    pub fn next_deadline(&self) -> Time {
        let core = (!self.quiescence.is_quiescent()).then(|| self.group.raft().next_deadline());
        let polls = self.leadership.as_ref().and_then(|leadership| leadership.polls.deadline());
        let others = [core, self.pending.deadline(), self.transactions_due(), polls, self.expiry_due()];
        others.into_iter().flatten().fold(self.quiescence.maintenance_due(), Time::min)
    }

    /// Does everything that is due at the current time.
    ///
    /// # Errors
    /// Every error is fatal: the process must stop.
    pub fn tick<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let now = context.now.time;
        let due = self.group.raft().next_deadline();
        if due <= now && !self.quiescence.is_quiescent() && self.state.kind().may_quiesce() {
            self.follow_role(context, out);
            self.look_at_description(context);
            self.look_at_merge(context, out);
            self.ask_applied(context, out);
            // Other ranges may be waiting for their turn to send a snapshot.
            self.look_at_transfers(context, out);
            self.quiesce_if_idle(context, out);
            self.nudge_leader(context);
        }
        if due <= now && !self.quiescence.is_quiescent() {
            self.group.tick(now, due, context.synced_at);
        }
        self.follow_role(context, out);
        let term = self.leadership.as_ref().map(|leadership| leadership.term);
        self.pending.expire(now, term, out);
        self.tend_transactions(context, out)?;
        self.tend_leases(context, out)?;
        self.leadership.iter_mut().for_each(|leadership| leadership.polls.expire(now, out));
        if self.quiescence.maintenance_due() <= now {
            self.quiescence.schedule_maintenance(now, context.user_ranges, context.settings);
            self.maintain(context, out)?;
        }
        self.go_on_prescanning(context, out)
    }

    fn maintain<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        if self.snapshots.is_installing() || self.group.has_lost_disk() || !self.state.is_initialized() {
            return Ok(());
        }
        self.gc.observe(context.now.time, &self.state);
        if self.state.kind().holds_cluster_state() {
            self.etcd_gc.observe(context.now.time, self.state.etcd().revisions());
        }
        // The left half of a merge may have taken over the keys.
        if !self.state.is_frozen() {
            self.gc.count_dropped(context, &self.state, &mut self.size)?;
            self.gc.tell_engine(context, &self.state)?;
        }
        self.limit_recent_changes(context);
        self.write_checkpoint(context, out)?;
        if self.leads() {
            self.hold_back(context);
            self.split_if_due(context, out)?;
            match self.state.kind() {
                RangeKind::Unsplit | RangeKind::System => self.maintain_cluster(context)?,
                RangeKind::User => self.maintain_user_range(context, out)?,
            }
        }
        self.look_at_transfers(context, out);
        let priority = self
            .gc
            .sweep_priority(&self.state)
            .max(self.has_etcd_garbage().then_some(SweepPriority::Garbage));
        out.scheduler.sweeps.extend(priority.map(|priority| (self.state.range(), priority)));
        self.compact(context, out)
    }

    /// Removes the garbage among about `budget` versions.
    pub(crate) fn sweep<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        budget: usize,
        out: &mut Outbox,
    ) -> Result<SweepProgress, StoreFault> {
        if self.snapshots.is_installing() || self.group.has_lost_disk() || self.state.is_frozen() {
            return Ok(SweepProgress::Ended(0));
        }
        let sweeps_etcd = self.has_etcd_garbage();
        if sweeps_etcd {
            self.sweep_etcd(context, budget, out)?;
        }
        let progress = self.gc.sweep(context, &self.state, &mut self.size, budget, out)?;
        // A step of etcd's sweep always counts in full. The next one finds out whether it was the last.
        Ok(if sweeps_etcd { SweepProgress::GoesOn } else { progress })
    }

    /// Does the periodic work of a user range's leader.
    fn maintain_user_range<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        self.measure(context, out)?;
        if let Some(system) = context.system {
            out.scheduler.session_uses.extend(self.state.unreported(system.state()));
        }
        if self.next_maintenance(context)?.is_some() {
            self.queue(Job::Maintenance, out);
        }
        if self.resolved_commits().next().is_some() {
            self.queue(Job::ForgetCommits, out);
        }
        Ok(())
    }

    /// Does the periodic work of the first range's leader.
    fn maintain_cluster<L, E: Engine>(&mut self, context: &Context<'_, L, E>) -> Result<(), StoreFault> {
        self.hand_over_if_short(context);
        self.follow_system_rule(context);
        self.end_sessions(context)?;
        let mut ended = self.gc.expired_holds(context.now.time, self.state.holds());
        ended.extend(self.bookmarks_without_space(context));
        for id in ended {
            self.propose_unasked(context, |evaluator, clock| evaluator.release_hold(id, clock))?;
        }
        self.pass_ceiling(context)?;
        self.collect_etcd(context)?;
        let (threshold, version) =
            (self.gc.wanted_threshold(context, self.group.configuration()), self.wanted_version(context));
        self.propose_unasked(context, |evaluator, clock| evaluator.raise_gc_threshold(threshold, clock))?;
        self.propose_unasked(context, |evaluator, clock| evaluator.set_cluster_version(version, clock))
    }

    /// Returns all bookmarks if a member is short of space. Otherwise backups that fail would fill the disks.
    fn bookmarks_without_space<L, E>(&self, context: &Context<'_, L, E>) -> Vec<u64> {
        let window = context.settings.raft.election_timeout;
        let is_short = context.peers.spare_bytes() == 0
            || !context.peers.without_space(context.now, self.group.configuration(), window).is_empty();
        let ends = is_short && !planted(Mutant::BookmarksFillDisks);
        self.state.bookmarks().keys().copied().filter(|_| ends).collect()
    }

    /// Returns the next entry that the leader of a user range should propose by itself. The rarest come first.
    pub(super) fn next_maintenance<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
    ) -> Result<Option<Proposal>, StoreFault> {
        let (threshold, version) =
            (self.gc.wanted_threshold(context, self.group.configuration()), self.wanted_version(context));
        let entry = self.evaluate(context, |evaluator, clock| {
            let rare = evaluator
                .set_cluster_version(version, clock)?
                .or(evaluator.raise_gc_threshold(threshold, clock)?);
            if rare.is_some() { Ok(rare) } else { evaluator.forget_sessions(clock) }
        })?;
        Ok(entry.unwrap_or_default())
    }

    /// Records in the system range what user ranges have reported about sessions. They repeat it until it is applied.
    pub(crate) fn use_sessions<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        uses: Vec<SessionUse>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        self.follow_role(context, out);
        self.propose_unasked(context, |evaluator, clock| evaluator.use_sessions(uses, clock))
    }

    /// Sends no entries to followers that are low on disk space.
    fn hold_back<L, E>(&mut self, context: &Context<'_, L, E>) {
        let window = context.settings.raft.election_timeout;
        let short = context.peers.nodes_to_hold_back(context.now, self.group.configuration(), window);
        self.group.hold_back(&short.unwrap_or_default());
    }

    /// Hands over the leadership before this node's disk is full. Writes continue while a majority has space, but a
    /// leader cannot be held back like a follower, so a voter with space must take over.
    fn hand_over_if_short<L, E: Engine>(&mut self, context: &Context<'_, L, E>) {
        let (now, window) = (context.now.time, context.settings.raft.election_timeout);
        let Some(leadership) = &mut self.leadership else { return };
        if context.peers.spare_bytes() > 0 || now < leadership.hand_over_due {
            return;
        }
        let Some(short) = context.peers.nodes_to_hold_back(context.now, self.group.configuration(), window)
        else {
            return;
        };
        let may_lead = |of: &FollowerStatus| {
            of.caught_up
                && self.group.configuration().voters().any(|voter| voter == of.node)
                && !short.contains(&of.node)
        };
        let followers = self.group.raft().status(now).followers.into_iter();
        if let Some(next) = followers.filter(may_lead).max_by_key(|of| of.matched) {
            // Writes wait during an attempt, so a failed one is not repeated at once.
            leadership.hand_over_due = now + HAND_OVER_PAUSE * window;
            // This fails while a membership change is in progress, and is tried again later.
            let _ = self.transfer_leadership(context, next.node);
        }
    }

    /// Proposes an entry that no client waits for.
    pub(super) fn propose_unasked<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        call: impl FnOnce(&Evaluator<'_, E>, &mut Earliest) -> Result<Option<Proposal>, RangeError>,
    ) -> Result<(), StoreFault> {
        let proposal = self.evaluate(context, call)?;
        // If it is refused now, it is tried again later.
        let _ = proposal.and_then(|proposal| self.propose(context, proposal, None));
        Ok(())
    }

    /// Ends idle sessions by elapsed time alone. Their new floor is the timestamp that was applied one session expiry
    /// ago.
    fn end_sessions<L, E: Engine>(&mut self, context: &Context<'_, L, E>) -> Result<(), StoreFault> {
        let Some(floor) = self.gc.session_floor(context.now.time, context.settings) else {
            return Ok(());
        };
        self.propose_unasked(context, |evaluator, clock| evaluator.expire_sessions(floor, clock))
    }

    /// Cuts the log. Each replica cuts its own, and only the part that is durable in its data engine.
    fn compact<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        self.log_size.set_policy(self.log_share(context));
        let pinned = self.snapshots.pinned(&self.log_size, context.settings.raft.transfer_log_bytes);
        let mut failed = None;
        let cut = self.log_size.cut(|| {
            if planted(Mutant::LogCutBeyondFlushed) {
                return self.state.applied().position.index;
            }
            flushed_applied(context.engine, self.state.range()).map_or_else(
                |error| {
                    failed = Some(error);
                    LogIndex::ZERO
                },
                |applied| applied.position.index.min(pinned),
            )
        });
        if let Some(error) = failed {
            return Err(error.into());
        }
        if let Some(upto) = cut {
            self.cut_log(context, upto, out);
        }
        Ok(())
    }

    /// Cuts the log up to an entry that is durable in the data engine.
    pub(crate) fn cut_log<L, E>(&mut self, context: &Context<'_, L, E>, upto: LogIndex, out: &mut Outbox) {
        if let Ok(base) = self.group.compact(upto)
            && self.log_size.was_cut(base)
        {
            self.snapshots.log_cut(base);
            let last = self.group.raft().status(context.now.time).last.index;
            out.snapshots.push(SnapshotEvent::LogCut { range: self.state.range(), base, last });
        }
    }
}
