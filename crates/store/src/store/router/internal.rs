//! Requests that no client has made: the steps of two-phase commit, reads of records, splits, and changes of the layout.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use keys::Timestamp;
use raft::{RangeId, Target};

use super::admission::Admission;
use crate::command::intent::Verdict;
use crate::command::request::{self, Response, Token};
use crate::command::transaction::{Message, TxnStep, Vote};
use crate::replica::Settings;

/// The internal requests in progress. Only steps are remembered, because their responses go back to their senders.
#[derive(Debug, Default)]
pub(crate) struct InternalRequests {
    count: u64,
    by_token: BTreeMap<Token, OpenStep>,
    /// The same, to recognise repeated messages.
    open: BTreeSet<OpenStep>,
    /// The budget for new locks. It is not that of clients, whose writes may use all of theirs while they wait for these.
    admission: Admission,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct OpenStep {
    transaction: Timestamp,
    kind: Kind,
    sender: Target,
    from: Bytes,
    to: Bytes,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Kind {
    Prepare,
    Inquire { aborts: bool },
    Resolve,
    ReadRecord,
}

impl InternalRequests {
    /// Returns a token that no client uses.
    pub(super) fn token(&mut self) -> Token {
        self.count += 1;
        Token(Token::FIRST_OWN.0 + self.count)
    }

    /// Returns the token for a step in `range`, unless the step is already in progress or there is no room for it.
    pub(super) fn admit(
        &mut self,
        sender: Target,
        range: RangeId,
        message: &Message,
        settings: &Settings,
    ) -> Option<Token> {
        let kind = match message.step {
            TxnStep::Prepare(..) => Kind::Prepare,
            TxnStep::Inquire { aborts } => Kind::Inquire { aborts },
            TxnStep::ReadRecord => Kind::ReadRecord,
            _ => Kind::Resolve,
        };
        let (from, to) = (message.from.clone(), message.to.clone());
        let (token, step) =
            (self.token(), OpenStep { transaction: message.transaction, kind, sender, from, to });
        // New locks leave room for the steps that remove old ones.
        let fits = !self.open.contains(&step)
            && match kind {
                Kind::Prepare => self.admission.enter(token, range, message.step.size(), settings),
                _ => self.open.len() / 4 < settings.waiting,
            };
        fits.then(|| {
            self.open.insert(step.clone());
            self.by_token.insert(token, step);
            token
        })
    }

    /// Takes the response to an internal request, and returns the message that its sender gets, if any.
    pub(super) fn finish(
        &mut self,
        token: Token,
        response: request::Result<Response>,
    ) -> Option<(Target, Message)> {
        let open = self.by_token.remove(&token)?;
        self.open.remove(&open);
        self.admission.leave(token);
        let OpenStep { transaction, kind, sender, from, to } = open;
        let step = match response {
            Ok(Response::TxnStep(step)) => *step,
            Ok(Response::Value { timestamp, found }) => {
                TxnStep::Verdict(Verdict::of(transaction, timestamp, found.as_ref()))
            }
            Err(error) if kind == Kind::Prepare => TxnStep::Vote(Vote::refusing(error)?),
            _ => return None,
        };
        Some((sender, Message { transaction, from: to, to: from, step }))
    }
}
