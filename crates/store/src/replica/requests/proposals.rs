//! Clients that wait until their proposal is applied.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::{LogIndex, LogPosition, NodeId, Term, Time};

use crate::command::request::{self, RequestError, Response, Token};
use crate::range;
use crate::replica::Outbox;

/// What a client waits for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::replica) enum Awaits {
    Write(Token),
    /// A write that is to be given up.
    GivenUp(Token),
    Session(Token),
    Hold(Token),
    Done(Token),
    /// A response that the evaluation has already determined.
    Response(Token, Box<Response>),
}

impl Awaits {
    fn token(&self) -> Token {
        match *self {
            Awaits::Write(token)
            | Awaits::GivenUp(token)
            | Awaits::Session(token)
            | Awaits::Hold(token)
            | Awaits::Done(token)
            | Awaits::Response(token, _) => token,
        }
    }

    fn size(&self) -> usize {
        if let Awaits::Response(_, response) = self { response.size() } else { 0 }
    }

    fn answer(self, applied: &range::AppliedCommand) -> request::Result<Response> {
        match self {
            // The entry of a write always has an outcome. Without one, nothing is known about the write.
            Awaits::Write(_) => {
                applied.outcome.clone().map(Response::Write).ok_or(RequestError::OutcomeUnknown)
            }
            Awaits::GivenUp(_) => Ok(Response::Settled(None)),
            Awaits::Session(_) => Ok(Response::Session(applied.timestamp)),
            Awaits::Hold(_) => Ok(Response::Hold { id: applied.timestamp.0 }),
            Awaits::Done(_) => Ok(Response::Done),
            Awaits::Response(_, response) => Ok(*response),
        }
    }
}

/// The waiting clients, by the position of their proposal. They stay after the leadership has ended, because the next
/// leader may commit the entries.
#[derive(Clone, Debug)]
pub(super) struct Proposals {
    by_position: BTreeMap<(LogIndex, Term), Awaits>,
    /// The size of the responses that are already determined.
    response_bytes: usize,
    /// When the leadership ended, if clients of that time still wait.
    lost_at: Option<Time>,
    /// How long they wait from then on.
    timeout: Duration,
}

impl Proposals {
    pub(super) fn new(timeout: Duration) -> Self {
        Self { by_position: BTreeMap::new(), response_bytes: 0, lost_at: None, timeout }
    }

    pub(super) fn len(&self) -> usize {
        self.by_position.len()
    }

    pub(super) fn response_bytes(&self) -> usize {
        self.response_bytes
    }

    pub(super) fn add(&mut self, position: LogPosition, awaits: Awaits) {
        self.response_bytes += awaits.size();
        self.by_position.insert((position.index, position.term), awaits);
    }

    /// Responds to the clients whose positions are applied. `commands` are the applied commands up to `index`, in
    /// order. If another entry took the place of a proposal, the proposal was not applied and never will be.
    pub(super) fn settle(
        &mut self,
        index: LogIndex,
        commands: &[range::AppliedCommand],
        leader: Option<NodeId>,
        out: &mut Outbox,
    ) {
        while let Some(entry) = self.by_position.first_entry().filter(|entry| entry.key().0 <= index) {
            let ((index, term), awaits) = entry.remove_entry();
            let (token, position) = (awaits.token(), LogPosition::new(index, term));
            self.response_bytes -= awaits.size();
            let found = commands.binary_search_by_key(&index, |response| response.position.index);
            let response =
                found.ok().and_then(|at| commands.get(at)).filter(|response| response.position == position);
            let answer = match response {
                Some(response) => awaits.answer(response),
                None => Err(RequestError::NotLeader { leader }),
            };
            out.clients.responses.push((token, answer));
        }
        if self.by_position.is_empty() {
            self.lost_at = None;
        }
    }

    /// Notes that the leadership has ended.
    pub(super) fn step_down(&mut self, now: Time) {
        if !self.by_position.is_empty() {
            // Keep the earlier time if another leadership has ended before, so that no client waits longer.
            self.lost_at.get_or_insert(now);
        }
    }

    /// Returns when to give up on the proposals of an ended leadership.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.lost_at.filter(|_| !self.by_position.is_empty()).map(|at| at + self.timeout)
    }

    /// Reports unknown outcomes to clients that have waited too long since their leadership ended.
    pub(super) fn expire(&mut self, now: Time, term: Option<Term>, out: &mut Outbox) {
        if self.deadline().is_some_and(|deadline| deadline <= now) {
            self.lost_at = None;
            for (_, awaits) in self.by_position.extract_if(.., |(_, of), _| Some(*of) != term) {
                self.response_bytes -= awaits.size();
                out.refuse(awaits.token(), RequestError::OutcomeUnknown);
            }
        }
    }

    /// Reports unknown outcomes after a snapshot has replaced the entries, because nobody can tell which ones were
    /// applied.
    pub(super) fn overtaken(&mut self, out: &mut Outbox) {
        self.response_bytes = 0;
        while let Some((_, awaits)) = self.by_position.pop_first() {
            out.refuse(awaits.token(), RequestError::OutcomeUnknown);
        }
    }
}

#[cfg(test)]
mod tests {
    use keys::Timestamp;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(1);

    fn position(index: u64, term: u64) -> LogPosition {
        LogPosition::new(LogIndex(index), Term(term))
    }

    fn applied(index: u64, term: u64) -> range::AppliedCommand {
        range::AppliedCommand { position: position(index, term), timestamp: Timestamp(index), outcome: None }
    }

    #[test]
    fn a_replaced_proposal_is_reported_as_not_done() {
        let (mut proposals, mut out) = (Proposals::new(TIMEOUT), Outbox::default());
        for (index, term, token) in [(5, 2, 1), (6, 2, 2), (7, 2, 3), (6, 3, 4)] {
            proposals.add(position(index, term), Awaits::Session(Token(token)));
        }
        proposals.settle(LogIndex(6), &[applied(5, 2), applied(6, 3)], Some(NodeId(9)), &mut out);
        let refused = || Err(RequestError::NotLeader { leader: Some(NodeId(9)) });
        let session = |at| Ok(Response::Session(Timestamp(at)));
        let expected = [(Token(1), session(5)), (Token(2), refused()), (Token(4), session(6))];
        assert_eq!(out.clients.responses, expected);
        assert_eq!(proposals.len(), 1, "7 is not applied");
    }

    #[test]
    fn an_entry_without_a_command_replaces_a_proposal() {
        let (mut proposals, mut out) = (Proposals::new(TIMEOUT), Outbox::default());
        proposals.add(position(5, 2), Awaits::Done(Token(1)));
        proposals.settle(LogIndex(5), &[], None, &mut out);
        assert_eq!(out.clients.responses, [(Token(1), Err(RequestError::NotLeader { leader: None }))]);
    }

    #[test]
    fn waiting_ends_after_the_leadership_is_lost() {
        let (mut proposals, mut out) = (Proposals::new(TIMEOUT), Outbox::default());
        proposals.add(position(5, 2), Awaits::Done(Token(1)));
        assert_eq!(proposals.deadline(), None);
        proposals.step_down(Time::ZERO);
        proposals.add(position(6, 4), Awaits::Done(Token(2)));
        proposals.expire(Time::from_nanos(1), Some(Term(4)), &mut out);
        assert!(out.clients.responses.is_empty());
        proposals.expire(Time::ZERO + TIMEOUT, Some(Term(4)), &mut out);
        assert_eq!(out.clients.responses, [(Token(1), Err(RequestError::OutcomeUnknown))]);
        assert_eq!(proposals.len(), 1, "the proposal of the current leadership stays");
    }

    #[test]
    fn a_snapshot_makes_outcomes_unknown() {
        let (mut proposals, mut out) = (Proposals::new(TIMEOUT), Outbox::default());
        proposals.add(position(5, 2), Awaits::Done(Token(1)));
        proposals.overtaken(&mut out);
        assert_eq!(out.clients.responses, [(Token(1), Err(RequestError::OutcomeUnknown))]);
    }
}
