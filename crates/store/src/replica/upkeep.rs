//! The periodic work of a replica: ends sessions, cuts the log, hands over the leadership when space is low, and drives
//! [`garbage`](super::garbage) collection.

use std::time::Duration;

use raft::{FollowerStatus, LogIndex, Time};

use super::Replica;
use super::error::StoreFault;
use super::host::{Gathered, Host, SnapshotEvent};
use super::jobs::Job;
use crate::canary::{Canary, planted};
use crate::effects::SessionUse;
use crate::engine::Engine;
use crate::range::{Evaluator, Proposal, RangeError, flushed_applied};
use crate::timestamp::Earliest;

/// The pause between two attempts to hand over the leadership, in election timeouts.
const HAND_OVER_PAUSE: u32 = 10;

/// If a timer fires later than this, the process or its machine was paused.
const LATE: Duration = Duration::from_millis(100);

impl Replica {
    /// Returns when [`Replica::tick`] has something to do.
    #[must_use]
    pub fn next_deadline(&self) -> Time {
        if !self.surveys.is_empty() {
            return Time::ZERO;
        }
        let core = (!self.is_resting).then(|| self.raft.next_deadline());
        let others = [
            core,
            self.awaited.deadline(self.outcome_timeout),
            self.parking.deadline(),
            self.transactions_due(),
        ];
        others.into_iter().flatten().fold(self.upkeep_due, Time::min)
    }

    /// Does everything that is due at the current time.
    ///
    /// # Errors
    /// Every error is fatal: the process must stop.
    pub fn tick<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        let now = host.now.time;
        let due = self.raft.next_deadline();
        if due <= now && !self.is_resting && self.state.is_child() {
            self.follow_role(host, out);
            self.look_at_description(host);
            self.look_at_merge(host, out);
            self.ask_applied(host, out);
            // Other ranges may be waiting for their turn to send a snapshot.
            self.look_at_transfers(host, out);
            self.rest_if_idle(host, out);
            self.nudge_leader(host);
        }
        if due <= now && !self.is_resting {
            self.role_may_differ = true;
            if now.since(due) > LATE {
                self.raft.slept(now);
            }
            self.raft.tick(now);
        }
        self.follow_role(host, out);
        let term = self.leadership.as_ref().map(|leadership| leadership.term);
        self.awaited.expire(now, self.outcome_timeout, term, out);
        self.tend_transactions(host, out);
        if self.upkeep_due <= now {
            self.upkeep_due = now + self.upkeep_interval(host);
            self.keep_up(host, out)?;
        }
        self.go_on_surveying(host, out)
    }

    fn keep_up<L, E: Engine>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) -> Result<(), StoreFault> {
        if self.installing || self.lost_disk || !self.state.is_born() {
            return Ok(());
        }
        let (now, applied) = (host.now.time, self.state.applied().timestamp);
        self.versions.observe(now, applied);
        self.activity.observe(now, applied);
        self.held.observe(now, self.state.holds());
        if self.leads() {
            self.hold_back(host);
            self.split_if_due(host, out)?;
            match host.system {
                Some(system) => {
                    self.measure(host, out)?;
                    out.session_uses.extend(self.state.unreported(system.state()));
                    if self.next_upkeep(host)?.is_some() {
                        self.queue(Job::Upkeep, out);
                    }
                    if self.resolved_commits().next().is_some() {
                        self.queue(Job::ForgetCommits, out);
                    }
                }
                None => self.keep_up_cluster(host)?,
            }
        }
        self.look_at_transfers(host, out);
        if self.may_have_garbage() {
            out.sweeps.push(self.state.range());
        }
        self.compact(host, out)
    }

    /// Does the periodic work of the first range's leader.
    fn keep_up_cluster<L, E: Engine>(&mut self, host: &Host<'_, L, E>) -> Result<(), StoreFault> {
        self.hand_over_if_short(host);
        self.end_sessions(host)?;
        self.end_holds(host)?;
        self.pass_ceiling(host)?;
        let (threshold, version) = (self.wanted_threshold(host), self.wanted_version(host));
        self.propose_unasked(host, |evaluator, clock| evaluator.raise_gc_threshold(threshold, clock))?;
        self.propose_unasked(host, |evaluator, clock| evaluator.set_cluster_version(version, clock))
    }

    /// Returns the next entry that the leader of a child should propose by itself. The rarest come first.
    pub(super) fn next_upkeep<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
    ) -> Result<Option<Proposal>, StoreFault> {
        let (threshold, version) = (self.wanted_threshold(host), self.wanted_version(host));
        let entry = self.evaluate(host, |evaluator, clock| {
            let rare = evaluator
                .set_cluster_version(version, clock)?
                .or(evaluator.raise_gc_threshold(threshold, clock)?);
            if rare.is_some() { Ok(rare) } else { evaluator.forget_sessions(clock) }
        })?;
        Ok(entry.unwrap_or_default())
    }

    /// Records in the system range what children have reported about sessions. They repeat it until it is applied.
    pub(crate) fn use_sessions<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        uses: Vec<SessionUse>,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        self.follow_role(host, out);
        self.propose_unasked(host, |evaluator, clock| evaluator.use_sessions(uses, clock))
    }

    /// Sends no entries to followers that are low on disk space.
    fn hold_back<L, E>(&mut self, host: &Host<'_, L, E>) {
        let window = host.settings.raft.election_timeout;
        let short = host.peers.nodes_to_hold_back(host.now, &self.configuration, window);
        self.raft.hold_back(&short.unwrap_or_default());
    }

    /// Hands over the leadership before this node's disk is full. Writes continue while a majority has space, but a
    /// leader cannot be held back like a follower, so a voter with space must take over.
    fn hand_over_if_short<L, E>(&mut self, host: &Host<'_, L, E>) {
        let (now, window) = (host.now.time, host.settings.raft.election_timeout);
        let Some(leadership) = &mut self.leadership else { return };
        if host.peers.spare_bytes() > 0 || now < leadership.hand_over_due {
            return;
        }
        let Some(short) = host.peers.nodes_to_hold_back(host.now, &self.configuration, window) else {
            return;
        };
        let may_lead = |of: &FollowerStatus| {
            of.caught_up
                && self.configuration.voters().any(|voter| voter == of.node)
                && !short.contains(&of.node)
        };
        let followers = self.raft.status(now).followers.into_iter();
        if let Some(next) = followers.filter(may_lead).max_by_key(|of| of.matched) {
            // Writes wait during an attempt, so a failed one is not repeated at once.
            leadership.hand_over_due = now + HAND_OVER_PAUSE * window;
            self.role_may_differ = true;
            // This fails while a membership change is in progress, and is tried again later.
            let _ = self.raft.transfer_leadership(now, next.node);
        }
    }

    /// Proposes an entry that no client waits for.
    pub(super) fn propose_unasked<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        call: impl FnOnce(&Evaluator<'_, E>, &mut Earliest) -> Result<Option<Proposal>, RangeError>,
    ) -> Result<(), StoreFault> {
        let proposal = self.evaluate(host, call)?;
        // If it is refused now, it is tried again later.
        let _ = proposal.and_then(|proposal| self.propose(host, proposal, None));
        Ok(())
    }

    /// Ends idle sessions by elapsed time alone. Their new floor is the timestamp that was applied one session expiry
    /// ago.
    fn end_sessions<L, E: Engine>(&mut self, host: &Host<'_, L, E>) -> Result<(), StoreFault> {
        let Some(floor) = self.activity.older_than(host.now.time, host.settings.session_expiry) else {
            return Ok(());
        };
        self.propose_unasked(host, |evaluator, clock| evaluator.expire_sessions(floor, clock))
    }

    /// Cuts the log. Each replica cuts its own, and only the part that is durable in its data engine.
    fn compact<L, E: Engine>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) -> Result<(), StoreFault> {
        self.log_size.set_policy(self.log_share(host));
        let pinned = self.transfers.pinned(&self.log_size, host.settings.raft.transfer_log_bytes);
        let mut failed = None;
        let cut = self.log_size.cut(|| {
            if planted(Canary::LogCutBeyondFlushed) {
                return self.state.applied().position.index;
            }
            flushed_applied(host.engine, self.state.range()).map_or_else(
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
            self.cut_log(host, upto, out);
        }
        Ok(())
    }

    /// Cuts the log up to an entry that is durable in the data engine.
    pub(crate) fn cut_log<L, E>(&mut self, host: &Host<'_, L, E>, upto: LogIndex, out: &mut Gathered) {
        if let Ok(base) = self.raft.compact(upto)
            && self.log_size.was_cut(base)
        {
            self.transfers.cut(base);
            let last = self.raft.status(host.now.time).last.index;
            out.snapshots.push(SnapshotEvent::LogCut { range: self.state.range(), base, last });
        }
    }
}
