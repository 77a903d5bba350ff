//! Carries [internal requests](super::internal) between ranges, on this node or to another one, and their responses
//! back.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use keys::KeyPosition;
use raft::{RangeId, Target};
use storage::engine::Engine;
use storage::log_store::LogReader;

use crate::command::control::ControlMessage;
use crate::command::request::{Call, Consistency, Query, Request, Token};
use crate::command::transaction::{Message, TxnStep};
use crate::mutant::{Mutant, planted};
use crate::replica::Now;
use crate::store::Store;

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Passes on what the replicas have for each other, until nothing is left.
    pub(crate) fn run_internal_requests(&mut self, now: Now) {
        let mut seen = 0;
        loop {
            self.take_responses(now, seen);
            seen = self.outbox.clients.responses.len();
            for key in std::mem::take(&mut self.outbox.router.splits) {
                self.send_internal(Request::Split { key });
            }
            if self.outbox.router.returned.is_empty() && self.outbox.router.steps.is_empty() {
                return;
            }
            for message in std::mem::take(&mut self.outbox.router.steps) {
                self.send_step(now, self.leader_at(&message.to), message);
            }
            self.route_returned(now);
        }
    }

    /// Makes a request whose response nobody waits for.
    pub(crate) fn send_internal(&mut self, request: Request) {
        self.outbox.router.returned.push(Call::new(self.internal.token(), request));
    }

    /// Returns the leader for a key, or else this node, where a step waits a moment for a leader.
    fn leader_at(&self, key: &[u8]) -> Target {
        let leader = match self
            .replicas
            .key_owners()
            .find(KeyPosition::at(key))
            .and_then(|range| self.replicas.get(range))
        {
            Some(replica) => replica.leader_target(),
            None => self.holder_of(KeyPosition::at(key)).and_then(|node| self.replicas.target(node)),
        };
        leader.unwrap_or(self.peers.me())
    }

    fn send_step(&mut self, now: Now, to: Target, message: Message) {
        if to == self.peers.me() || planted(Mutant::OldAnswerEndsOwner) && message.step == TxnStep::ReadRecord
        {
            self.take_step(now, to, Box::new(message));
        } else {
            self.outbox.network.control_messages.push((to, ControlMessage::Transaction(Box::new(message))));
        }
    }

    /// Takes a message for a range. If it cannot be served, it is dropped, and its sender repeats it.
    pub(crate) fn take_step(&mut self, now: Now, sender: Target, message: Box<Message>) {
        if self.throttle.is_stopped()
            && matches!(message.step, TxnStep::Prepare(..))
            && !planted(Mutant::CongestedTakesLocks)
        {
            return;
        }
        let Some(range) = self
            .replicas
            .system()
            .and_then(|_| self.replicas.key_owners().find(KeyPosition::at(&message.to)))
        else {
            return;
        };
        let Some(message) =
            self.with(now, range, |replica, context, out| replica.hear(context, message, out)).flatten()
        else {
            return;
        };
        if let Some(token) = self.internal.admit(sender, range, &message, &self.settings) {
            self.outbox.router.returned.push(match message.step {
                TxnStep::ReadRecord if planted(Mutant::OldAnswerEndsOwner) => {
                    Call::read(token, Query::Get { key: message.to }, Consistency::Stale(Duration::MAX))
                }
                TxnStep::ReadRecord => {
                    Call::read(token, Query::Get { key: message.to }, Consistency::Linearizable)
                }
                _ => Call::new(token, Request::TxnStep(message)),
            });
        }
    }

    /// Acts on the responses from the index `first` on, and removes those that are not for clients.
    fn take_responses(&mut self, now: Now, mut first: usize) {
        while first < self.outbox.clients.responses.len() {
            let responses = &mut self.outbox.clients.responses;
            let own: Vec<_> =
                responses.extract_if(first.., |(token, _)| *token >= Token::FIRST_OWN).collect();
            let mut refused = BTreeMap::<RangeId, BTreeSet<Token>>::new();
            for (token, response) in &responses[first..] {
                if let Some(range) = self.admission.leave(*token).filter(|_| response.is_err()) {
                    refused.entry(range).or_default().insert(*token);
                }
            }
            first = responses.len();
            for (range, tokens) in refused {
                self.with(now, range, |replica, _, out| {
                    replica.abort_refused(|token| tokens.contains(&token), out)
                });
            }
            for (token, response) in own {
                if let Some((sender, message)) = self.internal.finish(token, response) {
                    self.send_step(now, sender, message);
                }
            }
        }
    }
}
