//! State that a replica has only while it leads.

use raft::{Configuration, FollowerState, LogIndex, NodeId, RoleKind, Status, Target, Term, Time};

use super::Replica;
use super::clock::Issuer;
use super::describing::Describing;
use super::error::SHORT_MILLIS;
use super::growth::Growth;
use super::host::{Gathered, Host};
use super::jobs::Jobs;
use super::merge::Attempt;
use super::peers::Now;
use super::settings::Settings;
use super::transactions::Transactions;
use crate::canary::{Canary, planted};
use crate::range::Overlay;
use crate::request::RequestError;
use crate::timestamp::{Earliest, MedianClock, Timestamp};

/// The state of one leadership.
#[derive(Debug)]
pub(super) struct Leadership {
    pub(super) term: Term,
    /// `None` until the first entry of the term is applied. No request is evaluated before.
    pub(super) overlay: Option<Overlay>,
    /// Whether requests wait for the version of a new cluster.
    pub(super) is_beginning: bool,
    pub(super) clock: MedianClock,
    /// When the clock was last updated.
    clock_at: Option<Time>,
    /// The earliest time of the next attempt to hand over the leadership because of low disk space.
    pub(super) hand_over_due: Time,
    /// When the leadership began.
    since: Time,
    /// When this leader last asked how far others have applied, or else when it began.
    pub(super) asked_at: Time,
    /// In the system range: the clock.
    pub(super) issuer: Issuer,
    /// In a child: the work that waits for timestamps.
    pub(super) jobs: Jobs,
    /// In a child: the timestamp of the job that is being done.
    pub(super) granted: Option<Timestamp>,
    pub(super) transactions: Transactions,
    pub(super) growth: Growth,
    pub(super) describing: Describing,
    pub(super) merge: Option<Attempt>,
}

impl Replica {
    /// Starts or ends a leadership after the role of the core has changed.
    pub(super) fn follow_role<L, E>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) {
        if !std::mem::take(&mut self.role_may_differ) {
            return;
        }
        let status = self.raft.status(host.now.time);
        // A child that rests does not miss the heartbeats of a dead leader.
        let is_alive = |node: &NodeId| *node == status.node || host.peers.presence.is_alive(*node);
        self.leader = status.leader.filter(|leader| !self.state.is_child() || is_alive(leader));
        self.lost_disk = status.role == RoleKind::LostDisk;
        self.configuration = status.configuration;
        self.members = status.committed_configuration;
        self.lags = status.behind.unwrap_or(self.lags);
        let leads = (status.role == RoleKind::Leader).then_some(status.term);
        if self.leadership.as_ref().map(|leadership| leadership.term) == leads {
            return;
        }
        if leads.is_none() && planted(Canary::OverlaySurvives) {
            return;
        }
        let before = self.end_leadership(host, out);
        self.leadership = leads.map(|term| Leadership {
            term,
            overlay: match before.and_then(|before| before.overlay) {
                Some(overlay) if planted(Canary::OverlaySurvives) => Some(overlay.survive(term)),
                _ => Overlay::begin(term, &self.state),
            },
            is_beginning: self.is_new(host),
            clock: MedianClock::default(),
            clock_at: None,
            hand_over_due: Time::default(),
            since: host.now.time,
            asked_at: host.now.time,
            issuer: Issuer::after(self.state.ceiling()),
            jobs: Jobs::default(),
            granted: None,
            transactions: Transactions::default(),
            growth: Growth::default(),
            describing: Describing::default(),
            merge: None,
        });
        self.abandon_surveys(out);
    }

    pub(super) fn end_leadership<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        out: &mut Gathered,
    ) -> Option<Leadership> {
        let mut ended = self.leadership.take()?;
        ended.jobs.abandon(out);
        ended.transactions.start_over(out);
        self.end_transfers(self.transfers.followers(), out);
        self.awaited.lost(host.now.time);
        self.abandon_reads(out);
        self.transfers.lost();
        self.size.abandon();
        Some(ended)
    }

    /// Removes applied entries from the overlay, or starts the overlay once the first entry of the term is applied.
    pub(super) fn overlay_applied(&mut self, index: LogIndex) {
        let Some(leadership) = &mut self.leadership else { return };
        match &mut leadership.overlay {
            Some(overlay) => overlay.applied(index),
            None => {
                leadership.overlay = Overlay::begin(leadership.term, &self.state);
                leadership.issuer = Issuer::after(self.state.ceiling());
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
        self.raft.status(now.time).term
    }

    /// Notes that a node has fallen silent or returned.
    pub(crate) fn look_at_leader<L, E>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) {
        self.role_may_differ = true;
        self.follow_role(host, out);
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// Returns where messages for the leader go.
    pub(crate) fn leader_target(&self) -> Option<Target> {
        let node = self.leader?;
        Some(Target { node, disk: self.configuration.members.get(&node)?.disk })
    }

    /// Returns since when this replica leads, if it does.
    pub(crate) fn leads_since(&self) -> Option<Time> {
        self.leadership.as_ref().map(|leadership| leadership.since)
    }

    /// Starts to transfer the leadership if that will be quick. Returns whether it did.
    pub(crate) fn hand_over<L, E>(&mut self, host: &Host<'_, L, E>, to: NodeId) -> bool {
        self.configuration.is_voter(to)
            && !self.is_unsettled()
            && is_near(&self.raft.status(host.now.time), to, host.settings)
            && self.transfer_leadership(host, to).is_ok()
    }

    /// Returns the reason why this replica cannot evaluate requests.
    pub(super) fn not_ready(&self) -> RequestError {
        let leader = self.leader;
        if self.leads() {
            let what = "the new leader is still applying earlier log entries";
            RequestError::Busy { what, delay_millis: SHORT_MILLIS }
        } else if leader.is_none() && !self.lost_disk {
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
    follower.is_some_and(|of| of.state == FollowerState::Replicate && of.matched.0 >= least && !of.held_back)
}

/// Returns what a leader needs for evaluation, with an up-to-date clock. `None` if this replica does not lead, or is
/// not ready yet.
pub(super) fn ready<'a, L, E>(
    leadership: Option<&'a mut Leadership>,
    host: &Host<'_, L, E>,
    configuration: &Configuration,
) -> Option<(&'a Overlay, Earliest)> {
    let Leadership { overlay, clock, clock_at, issuer, granted, .. } = leadership?;
    let overlay = overlay.as_ref()?;
    if host.system.is_some() {
        // Without a grant, a child only evaluates to see whether there is anything to do.
        return Some((overlay, Earliest(granted.unwrap_or_default())));
    }
    if *clock_at != Some(host.now.time) {
        *clock_at = Some(host.now.time);
        let clocks = host.peers.clocks(host.now, configuration);
        let mut millis: Vec<_> = clocks.into_iter().map(|(_, millis)| millis).collect();
        clock.observe(&mut millis);
    }
    Some((overlay, Earliest(clock.physical().max(issuer.issued().next()))))
}
