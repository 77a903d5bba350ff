//! State that a replica has only while it leads.

use std::collections::BTreeMap;

use raft::{Configuration, FollowerState, LogIndex, NodeId, Status, Target, Term, Time};
use storage::engine::Engine;

use super::Replica;
use super::context::Context;
use super::error::SHORT_MILLIS;
use super::leases::{Expiry, KeepAlives, Timers};
use super::oracle::Timestamps;
use super::outbox::Outbox;
use super::peers::Now;
use super::requests::Polls;
use super::reshape::{Describing, LoadSplitter, MergeAttempt};
use super::settings::Settings;
use super::txn::Transactions;
use crate::command::request::RequestError;
use crate::mutant::{Mutant, planted};
use crate::range::Overlay;
use crate::types::Earliest;

/// The state of one leadership.
#[derive(Debug)]
pub(super) struct Leadership {
    pub(super) term: Term,
    /// `None` until the first entry of the term is applied. No request is evaluated before.
    pub(super) overlay: Option<Overlay>,
    /// The earliest time of the next attempt to hand over the leadership because of low disk space.
    pub(super) hand_over_due: Time,
    /// In the first range: since when each voter in a better region has been fit to take over.
    pub(super) fit_since: BTreeMap<NodeId, Time>,
    /// When the leadership began.
    since: Time,
    /// When this leader last asked how far others have applied, or else when it began.
    pub(super) asked_at: Time,
    pub(super) timestamps: Timestamps,
    pub(super) transactions: Transactions,
    pub(super) polls: Polls,
    pub(super) keep_alives: KeepAlives,
    pub(super) expiry: Expiry,
    pub(super) load_splitter: LoadSplitter,
    pub(super) describing: Describing,
    pub(super) merge: Option<MergeAttempt>,
}

impl Leadership {
    /// Returns what evaluation needs: the effects in flight, and the lowest timestamp for the next entry. `None` until
    /// the first entry of the term is applied.
    pub(super) fn ready<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        configuration: &Configuration,
    ) -> Option<(&Overlay, Earliest)> {
        Some((self.overlay.as_ref()?, self.timestamps.earliest(context, configuration)))
    }
}

impl Replica {
    /// Starts or ends a leadership after the role of the core has changed.
    pub(super) fn follow_role<L, E>(&mut self, context: &Context<'_, L, E>, out: &mut Outbox) {
        // A quiescent range does not miss the heartbeats of a dead leader.
        let is_alive = |node| !self.state.kind().may_quiesce() || context.peers.liveness.is_alive(node);
        if !self.group.refresh(is_alive) {
            return;
        }
        let leads = self.group.leading_term();
        if self.leadership.as_ref().map(|leadership| leadership.term) == leads {
            return;
        }
        if leads.is_none() && planted(Mutant::OverlaySurvives) {
            return;
        }
        let mut ended = self.leadership.take();
        self.leadership = leads.map(|term| Leadership {
            term,
            overlay: match ended.as_mut().and_then(|ended| ended.overlay.take()) {
                Some(overlay) if planted(Mutant::OverlaySurvives) => Some(overlay.survive(term)),
                _ => Overlay::begin(term, &self.state),
            },
            hand_over_due: Time::default(),
            fit_since: BTreeMap::new(),
            since: context.now.time,
            asked_at: context.now.time,
            timestamps: Timestamps::new(&self.state),
            transactions: Transactions::default(),
            polls: Polls::default(),
            keep_alives: KeepAlives::default(),
            expiry: Expiry::new(context.now.time, context.settings),
            load_splitter: LoadSplitter::default(),
            describing: Describing::default(),
            merge: None,
        });
        if leads.is_some() && planted(Mutant::ElectionRenews) {
            self.timers = Timers::start(&self.state, context.now.time);
        }
        if let Some(ended) = ended {
            self.step_down(ended, context.now.time, out);
        }
    }

    /// Tells every part that a leadership has ended.
    pub(super) fn step_down(&mut self, mut ended: Leadership, now: Time, out: &mut Outbox) {
        ended.timestamps.step_down(out);
        ended.transactions.start_over(out);
        ended.polls.end_all(out);
        ended.keep_alives.step_down(out);
        self.snapshots.step_down(&self.state, out);
        let not_ready = self.not_ready();
        self.pending.step_down(now, self.group.leader(), &not_ready, out);
        self.size.step_down();
    }

    /// Removes applied entries from the overlay, or starts the overlay once the first entry of the term is applied.
    pub(super) fn overlay_applied(&mut self, index: LogIndex) {
        let Some(leadership) = &mut self.leadership else { return };
        match &mut leadership.overlay {
            Some(overlay) => overlay.applied(index),
            None => {
                leadership.overlay = Overlay::begin(leadership.term, &self.state);
                leadership.timestamps.caught_up(self.state.ceiling());
            }
        }
    }

    /// Returns the effects in flight, if this replica leads and is ready to evaluate requests.
    pub(super) fn overlay(&self) -> Option<&Overlay> {
        self.leadership.as_ref()?.overlay.as_ref()
    }

    pub(crate) fn is_ready_to_lead(&self) -> bool {
        self.overlay().is_some()
    }

    pub(crate) fn term(&self, now: Now) -> Term {
        self.group.raft().status(now.time).term
    }

    /// Notes that a node has fallen silent or returned.
    pub(crate) fn look_at_leader<L, E>(&mut self, context: &Context<'_, L, E>, out: &mut Outbox) {
        self.group.liveness_changed();
        self.follow_role(context, out);
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.group.leader()
    }

    /// Returns where messages for the leader go.
    pub(crate) fn leader_target(&self) -> Option<Target> {
        self.group.leader_target()
    }

    /// Returns since when this replica leads, if it does.
    pub(crate) fn leads_since(&self) -> Option<Time> {
        self.leadership.as_ref().map(|leadership| leadership.since)
    }

    /// Starts to transfer the leadership if that will be quick. Returns whether it did.
    pub(crate) fn hand_over<L, E: Engine>(&mut self, context: &Context<'_, L, E>, to: NodeId) -> bool {
        self.group.configuration().is_voter(to)
            && !self.is_unsettled()
            && is_near(&self.group.raft().status(context.now.time), to, context.settings)
            && self.transfer_leadership(context, to).is_ok()
    }

    /// Returns the reason why this replica cannot evaluate requests.
    pub(super) fn not_ready(&self) -> RequestError {
        let leader = self.group.leader();
        if self.leads() {
            let what = "the new leader is still applying earlier log entries";
            RequestError::Busy { what, delay_millis: SHORT_MILLIS }
        } else if leader.is_none() && !self.group.has_lost_disk() {
            RequestError::NoLeader
        } else {
            RequestError::NotLeader { leader }
        }
    }
}

/// Returns whether a follower lacks only a few entries, and is being sent them.
pub(super) fn is_near(leader: &Status, node: NodeId, settings: &Settings) -> bool {
    let least = leader.commit.0.saturating_sub(settings.raft.caught_up_entries);
    let follower = leader.followers.iter().find(|of| of.node == node);
    follower.is_some_and(|of| {
        of.state == FollowerState::Replicate && of.matched.0 + of.in_transit >= least && !of.held_back
    })
}
