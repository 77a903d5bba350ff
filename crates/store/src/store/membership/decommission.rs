//! Decommissioning. In a split cluster, a node leaves only after it has left every user range: it is demoted in the system
//! range, marked as leaving, emptied, and then removed. It counts as empty once the directory no longer names it. A
//! learner is only promoted after the directory has shown it, so the node cannot be about to get a vote.

use raft::{Change, ChangeError, ChangeResult, LogPosition, NodeId, Time};

use crate::command::layout::Drain;
use crate::command::request::Token;
use crate::mutant::{Mutant, planted};
use crate::replica::Replica;
use crate::store::AdminError;

/// The call that decommissions nodes, if there is one. Only one runs at a time.
#[derive(Debug, Default)]
pub(crate) struct Decommission {
    call: Option<Call>,
}

#[derive(Debug)]
struct Call {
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

/// What has to be done next for a call that waits for the user ranges.
#[derive(Debug)]
pub(super) enum Action {
    /// Mark these nodes as leaving in the layout.
    Mark(Vec<NodeId>),
    /// Propose the removals. They are planned on the configuration at `at`.
    Remove { token: Token, at: LogPosition, removals: Vec<Change> },
    /// Abandon the call.
    Fail(AdminError),
}

fn is_removal(change: &Change) -> bool {
    matches!(change, Change::Remove { .. })
}

impl Decommission {
    pub(super) fn is_running(&self) -> bool {
        self.call.is_some()
    }

    /// Begins a call whose demotions have been proposed.
    pub(super) fn begin(&mut self, token: Token, changes: Vec<Change>) {
        self.call = Some(Call { token, changes, stage: Stage::Demoting, is_marked: false });
    }

    /// Ends the call, and returns whom to tell.
    pub(super) fn abandon(&mut self) -> Option<Token> {
        self.call.take().map(|call| call.token)
    }

    /// Like [`Decommission::abandon`], but only if the call waits for the user ranges.
    pub(super) fn abandon_if_waiting(&mut self) -> Option<Token> {
        self.call.take_if(|call| matches!(call.stage, Stage::Waiting { .. })).map(|call| call.token)
    }

    /// Takes the result of any change of the members, and returns the answer for `token`. There is none yet if the call
    /// goes on to wait for the user ranges, at most `until` then.
    pub(super) fn changed(
        &mut self,
        token: Token,
        result: ChangeResult,
        until: Time,
    ) -> Option<ChangeResult> {
        let Some(call) = self.call.take_if(|call| call.token == token) else { return Some(result) };
        if let (Stage::Demoting, None, Some((at, _))) = (&call.stage, &result.error, &result.configuration) {
            self.call = Some(Call { stage: Stage::Waiting { at: *at, until }, ..call });
            return None;
        }
        Some(call.result(result))
    }

    /// Checks whether all user ranges have left the nodes of a waiting call.
    pub(super) fn poll(&mut self, now: Time, system: &Replica) -> Option<Action> {
        let call = self.call.as_mut()?;
        let Stage::Waiting { at, until } = call.stage else { return None };
        let removals: Vec<_> = call.changes.iter().copied().filter(is_removal).collect();
        let leaves = |node: NodeId| removals.contains(&Change::Remove { node });
        // A learner is only promoted after the directory has shown it. So a node that a complete directory does not show
        // votes nowhere, and is not about to.
        let directory = system.state().directory();
        let left = || directory.iter().filter(|of| of.seats.iter().any(|seat| leaves(seat.node)));
        let are_empty =
            left().next().is_none() && (directory.is_complete() || planted(Mutant::LeavesWithHoles));
        let is_unmarked = |node: &NodeId| {
            leaves(*node) && system.state().layout().drains.get(node) != Some(&Drain::Leaving)
        };
        let unmarked: Vec<_> = system.members().1.members.keys().copied().filter(is_unmarked).collect();
        call.is_marked |= unmarked.is_empty();
        let votes =
            |change: &Change| matches!(change, Change::Remove { node } if system.members().1.is_voter(*node));
        Some(if system.leads_since().is_none() {
            Action::Fail(ChangeError::LeadershipLost.into())
        } else if removals.iter().any(votes) {
            Action::Fail(AdminError::Voters { what: "the changes promote a node that they also remove" })
        } else if are_empty && system.is_ready_to_lead() {
            call.stage = Stage::Removing;
            Action::Remove { token: call.token, at, removals }
        } else if now < until {
            Action::Mark(if call.is_marked { Vec::new() } else { unmarked })
        } else {
            Action::Fail(AdminError::RangesBehind { ranges: left().count().max(1) })
        })
    }
}

impl Call {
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
