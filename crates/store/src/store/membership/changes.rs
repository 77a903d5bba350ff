//! Changes of the cluster's members. In a split cluster, a removal is a [decommission](super::decommission), unless the
//! node is gone for certain.

use raft::{Change, ChangeError, ChangeResult, LogPosition};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::LogReader;

use super::decommission::Action;
use crate::command::layout::{Drain, LayoutChange};
use crate::command::request::{Request, Token};
use crate::mutant::{Mutant, planted};
use crate::replica::Now;
use crate::store::balancer::check_dispensable;
use crate::store::{AdminError, AdminResponse, Store};

/// How long a call waits for the user ranges, in election timeouts.
const TIMEOUT_ELECTIONS: u32 = 3;

/// When the nodes that a call removes leave.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Removal {
    /// Once their ranges have moved.
    Drained,
    /// At once, if every range has a majority without them.
    Gone,
    /// At once.
    Forced,
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Starts to change the members. The result follows with `token`.
    pub(crate) fn change_members(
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
            check_dispensable(system, &self.peers, &changes)?;
        }
        let (members, are_gone) = (system.members().1, removal != Removal::Drained);
        // A removal that waits for its ranges must not delay that of a lost node.
        if are_gone && let Some(waiting) = self.decommission.abandon_if_waiting() {
            self.admin_responses.push((waiting, Err(ChangeError::InProgress.into())));
        }
        if self.decommission.is_running() {
            return Err(ChangeError::InProgress.into());
        }
        let mut demotions = Vec::new();
        for change in changes.iter().copied() {
            demotions.push(match change {
                Change::Promote { node }
                    if members.members.contains_key(&node)
                        && !members.is_voter(node)
                        && !self.peers.liveness.is_caught_up(node) =>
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
                        && !planted(Mutant::RemovedWhileVoting) =>
                {
                    Change::Demote { node }
                }
                other => other,
            });
        }
        let decommissions = demotions != changes;
        self.propose_change(now, token, planned_on, demotions)?;
        if decommissions {
            self.decommission.begin(token, changes);
        }
        Ok(())
    }

    fn propose_change(
        &mut self,
        now: Now,
        token: Token,
        planned_on: LogPosition,
        changes: Vec<Change>,
    ) -> Result<(), AdminError> {
        let proposed = self
            .with(now, FIRST_RANGE, |first, context, _| first.change(context, token, planned_on, changes));
        Ok(proposed.ok_or(AdminError::NoReplica { range: FIRST_RANGE })??)
    }

    /// Takes the result of changes that the first range has made.
    pub(crate) fn members_changed(&mut self, now: Now, token: Token, result: ChangeResult) {
        let until = now.time + TIMEOUT_ELECTIONS * self.settings.raft.election_timeout;
        if let Some(result) = self.decommission.changed(token, result, until) {
            self.admin_responses.push((token, Ok(AdminResponse::Changed(result))));
        }
    }

    /// Removes the nodes of a waiting call once all user ranges have left them, or gives the call up.
    pub(crate) fn advance_decommission(&mut self, now: Now) {
        let Some(system) = self.replicas.system() else { return };
        let Some(action) = self.decommission.poll(now.time, system) else { return };
        let result = match action {
            Action::Mark(nodes) => {
                for node in nodes {
                    self.send_internal(Request::ChangeLayout(LayoutChange::Drain(
                        node,
                        Some(Drain::Leaving),
                    )));
                }
                Ok(())
            }
            Action::Remove { token, at, removals } => self.propose_change(now, token, at, removals),
            Action::Fail(error) => Err(error),
        };
        if let Err(error) = result {
            self.admin_responses.extend(self.decommission.abandon().map(|token| (token, Err(error))));
        }
    }
}
