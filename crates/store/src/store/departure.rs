//! Changes of the cluster's members. In a split cluster, a node leaves only after it has left every user range: it is demoted
//! in the system range, marked as leaving, emptied, and then removed. Only one that is gone for certain leaves at once.

use raft::{Change, ChangeError, ChangeResult, LogPosition, NodeId, Time};

use super::admin::{AdminError, AdminReply};
use super::{FIRST_RANGE, Store};
use crate::canary::{Canary, planted};
use crate::engine::Engine;
use crate::layout::{Drain, LayoutChange};
use crate::log_store::LogReader;
use crate::replica::Now;
use crate::request::{Request, Token};

/// How long a call waits for the user ranges, in election timeouts.
const PATIENCE: u32 = 3;

/// When the nodes that a call removes leave.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Removal {
    /// Once their ranges have moved.
    Drained,
    /// At once, if every range has a majority without them.
    Gone,
    /// At once.
    Forced,
}

/// A call in progress that removes nodes.
#[derive(Debug)]
pub(super) struct Departure {
    token: Token,
    changes: Vec<Change>,
    stage: Stage,
    /// Whether the layout has shown the nodes as leaving. If that is called off afterwards, it stays so.
    is_marked: bool,
}

#[derive(Debug)]
enum Stage {
    Demoting,
    /// The user ranges are leaving the nodes. The demotions have led to the configuration at `at`.
    Waiting {
        at: LogPosition,
        until: Time,
    },
    Removing,
}

fn is_removal(change: &Change) -> bool {
    matches!(change, Change::Remove { .. })
}

impl Departure {
    /// Returns the result of the whole call, given the result of its last stage.
    fn result(&self, last: ChangeResult) -> ChangeResult {
        let before = self.changes.iter().take_while(|change| !is_removal(change)).count();
        let committed = match (&last.error, &self.stage) {
            (None, _) => self.changes.len(),
            (Some(_), Stage::Demoting) => before.min(last.committed),
            (Some(_), _) => before + last.committed,
        };
        ChangeResult { committed, ..last }
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Starts to change the members. The result follows with `token`.
    pub(super) fn change_members(
        &mut self,
        now: Now,
        token: Token,
        planned_on: LogPosition,
        changes: Vec<Change>,
        removal: Removal,
    ) -> Result<(), AdminError> {
        // What is decided below must rest on the current role, members and splits.
        self.serve_first(now);
        let system = self.replicas.system().filter(|system| system.leads_since().is_some());
        let Some(system) = system.filter(|system| system.members().0 == planned_on) else {
            // The cluster is not split, or the core will change nothing.
            return self.propose_change(now, token, planned_on, changes);
        };
        if removal == Removal::Gone {
            self.check_dispensable(system, &changes)?;
        }
        let (members, are_gone) = (system.members().1, removal != Removal::Drained);
        // A removal that waits for its ranges must not delay that of a lost node.
        let waits = |departure: &Departure| matches!(departure.stage, Stage::Waiting { .. });
        if let Some(waiting) = self.departure.take_if(|departure| are_gone && waits(departure)) {
            self.admin_replies.push((waiting.token, Err(ChangeError::InProgress.into())));
        }
        if self.departure.is_some() {
            return Err(ChangeError::InProgress.into());
        }
        let mut demotions = Vec::new();
        for change in changes.iter().copied() {
            demotions.push(match change {
                Change::Promote { node }
                    if members.members.contains_key(&node)
                        && !members.is_voter(node)
                        && !self.peers.presence.is_caught_up(node) =>
                {
                    return Err(ChangeError::NotCaughtUp {
                        node,
                        window: self.settings.raft.election_timeout,
                    }
                    .into());
                }
                Change::Remove { node }
                    if members.members.contains_key(&node)
                        && !are_gone
                        && !planted(Canary::RemovedWhileVoting) =>
                {
                    Change::Demote { node }
                }
                other => other,
            });
        }
        let departs = demotions != changes;
        self.propose_change(now, token, planned_on, demotions)?;
        self.departure =
            departs.then_some(Departure { token, changes, stage: Stage::Demoting, is_marked: false });
        Ok(())
    }

    fn propose_change(
        &mut self,
        now: Now,
        token: Token,
        planned_on: LogPosition,
        changes: Vec<Change>,
    ) -> Result<(), AdminError> {
        let proposed =
            self.with(now, FIRST_RANGE, |first, _, _| first.change(now, token, planned_on, changes));
        Ok(proposed.ok_or(AdminError::NoReplica { range: FIRST_RANGE })??)
    }

    /// Takes the result of changes that the first range has made.
    pub(super) fn members_changed(&mut self, now: Now, token: Token, mut result: ChangeResult) {
        if let Some(departure) = self.departure.take_if(|departure| departure.token == token) {
            if let (Stage::Demoting, None, Some((at, _))) =
                (&departure.stage, &result.error, &result.configuration)
            {
                let until = now.time + PATIENCE * self.settings.raft.election_timeout;
                self.departure = Some(Departure { stage: Stage::Waiting { at: *at, until }, ..departure });
                return;
            }
            result = departure.result(result);
        }
        self.admin_replies.push((token, Ok(AdminReply::Changed(result))));
    }

    /// Removes the nodes of a waiting call once all user ranges have left them, or gives the call up.
    pub(super) fn look_at_departure(&mut self, now: Now) {
        let (Some(departure), Some(system)) = (&mut self.departure, self.replicas.system()) else { return };
        let (token, Stage::Waiting { at, until }) = (departure.token, &departure.stage) else { return };
        let (at, until) = (*at, *until);
        let removals: Vec<_> = departure.changes.iter().copied().filter(is_removal).collect();
        let leaves = |node: NodeId| removals.contains(&Change::Remove { node });
        // A learner is only promoted after the directory has shown it. So a node that a complete directory does not show
        // votes nowhere, and is not about to.
        let directory = system.state().directory();
        let left = directory.iter().filter(|of| of.seats.iter().any(|seat| leaves(seat.node))).count();
        let ranges = left.max(usize::from(!directory.is_complete() && !planted(Canary::LeavesWithHoles)));
        let is_unmarked = |node: &NodeId| {
            leaves(*node) && system.state().layout().drains.get(node) != Some(&Drain::Leaving)
        };
        let unmarked: Vec<_> = system.members().1.members.keys().copied().filter(is_unmarked).collect();
        departure.is_marked |= unmarked.is_empty();
        let votes =
            |change: &Change| matches!(change, Change::Remove { node } if system.members().1.is_voter(*node));
        let started = if system.leads_since().is_none() {
            Err(ChangeError::LeadershipLost.into())
        } else if removals.iter().any(votes) {
            Err(AdminError::Voters { what: "the changes promote a node that they also remove" })
        } else if ranges == 0 && system.is_ready_to_lead() {
            departure.stage = Stage::Removing;
            self.propose_change(now, token, at, removals)
        } else if now.time < until {
            for node in if departure.is_marked { Vec::new() } else { unmarked } {
                self.send_errand(Request::ChangeLayout(LayoutChange::Drain(node, Some(Drain::Leaving))));
            }
            return;
        } else {
            Err(AdminError::RangesBehind { ranges })
        };
        if let Err(error) = started {
            self.departure = None;
            self.admin_replies.push((token, Err(error)));
        }
    }
}
