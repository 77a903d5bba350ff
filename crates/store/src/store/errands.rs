//! Requests that no client has made: the steps of transactions, splits, and changes of the layout. The reply to a step goes back to its sender.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raft::{RangeId, Target};

use super::Store;
use super::admission::Admission;
use crate::engine::Engine;
use crate::log_store::LogReader;
use crate::note::Note;
use crate::replica::Now;
use crate::request::{self, Call, Place, Reply, Request, Token};
use crate::timestamp::Timestamp;
use crate::transaction::{Message, Step, Vote};

/// The steps in progress.
#[derive(Debug, Default)]
pub(super) struct Errands {
    count: u64,
    by_token: BTreeMap<Token, Errand>,
    /// The same, to recognise repeated messages.
    open: BTreeSet<Errand>,
    /// The budget for new locks. It is not that of clients, whose writes may use all of theirs while they wait for these.
    admission: Admission,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Errand {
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
}

impl Errands {
    fn token(&mut self) -> Token {
        self.count += 1;
        Token(Token::FIRST_OWN.0 + self.count)
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Passes on what the replicas have for each other, until nothing is left.
    pub(super) fn run_errands(&mut self, now: Now) {
        let mut seen = 0;
        loop {
            self.take_replies(now, seen);
            seen = self.gathered.replies.len();
            for key in std::mem::take(&mut self.gathered.splits) {
                self.send_errand(Request::Split { key });
            }
            if self.gathered.returned.is_empty() && self.gathered.steps.is_empty() {
                return;
            }
            for message in std::mem::take(&mut self.gathered.steps) {
                self.send_step(now, self.leader_at(&message.to), message);
            }
            self.route_returned(now);
        }
    }

    /// Makes a request whose reply nobody waits for.
    pub(super) fn send_errand(&mut self, request: Request) {
        self.gathered.returned.push(Call::new(self.errands.token(), request));
    }

    /// Returns the leader for a key, or else this node, where a step waits a moment for a leader.
    fn leader_at(&self, key: &[u8]) -> Target {
        let leader = match self.holdings.find(Place::at(key)).and_then(|range| self.replicas.get(range)) {
            Some(replica) => replica.leader_target(),
            None => self.holder_of(Place::at(key)).and_then(|node| self.target(node)),
        };
        leader.unwrap_or(self.peers.me())
    }

    fn send_step(&mut self, now: Now, to: Target, message: Message) {
        if to == self.peers.me() {
            self.take_step(now, to, Box::new(message));
        } else {
            self.gathered.notes.push((to, Note::Transaction(Box::new(message))));
        }
    }

    /// Takes a message for a range. If it cannot be served, it is dropped, and its sender repeats it.
    pub(super) fn take_step(&mut self, now: Now, sender: Target, message: Box<Message>) {
        let Some(range) = self.replicas.system().and_then(|_| self.holdings.find(Place::at(&message.to)))
        else {
            return;
        };
        let Some(message) =
            self.with(now, range, |replica, host, out| replica.hear(host, message, out)).flatten()
        else {
            return;
        };
        let kind = match message.step {
            Step::Prepare(..) => Kind::Prepare,
            Step::Inquire { aborts } => Kind::Inquire { aborts },
            _ => Kind::Resolve,
        };
        let (from, to) = (message.from.clone(), message.to.clone());
        let errand = Errand { transaction: message.transaction, kind, sender, from, to };
        let (token, errands) = (self.errands.token(), &mut self.errands);
        // New locks leave room for the steps that remove old ones.
        let fits = !errands.open.contains(&errand)
            && match kind {
                Kind::Prepare => errands.admission.enter(token, range, message.step.size(), &self.settings),
                _ => errands.open.len() / 4 < self.settings.waiting,
            };
        if fits {
            errands.open.insert(errand.clone());
            errands.by_token.insert(token, errand);
            self.gathered.returned.push(Call::new(token, Request::Step(message)));
        }
    }

    /// Acts on the replies from the index `first` on, and removes those that are not for clients.
    fn take_replies(&mut self, now: Now, mut first: usize) {
        while first < self.gathered.replies.len() {
            let replies = &mut self.gathered.replies;
            let own: Vec<_> = replies.extract_if(first.., |(token, _)| *token >= Token::FIRST_OWN).collect();
            let mut refused = BTreeMap::<RangeId, BTreeSet<Token>>::new();
            for (token, reply) in &replies[first..] {
                if let Some(range) = self.admission.leave(*token).filter(|_| reply.is_err()) {
                    refused.entry(range).or_default().insert(*token);
                }
            }
            first = replies.len();
            for (range, tokens) in refused {
                self.with(now, range, |replica, _, out| {
                    replica.abort_refused(|token| tokens.contains(&token), out)
                });
            }
            for (token, reply) in own {
                self.answer_step(now, token, reply);
            }
        }
    }

    fn answer_step(&mut self, now: Now, token: Token, reply: request::Result<Reply>) {
        let Some(errand) = self.errands.by_token.remove(&token) else { return };
        self.errands.open.remove(&errand);
        self.errands.admission.leave(token);
        let step = match reply {
            Ok(Reply::Step(step)) => Some(*step),
            Err(error) if errand.kind == Kind::Prepare => Vote::refusing(error).map(Step::Vote),
            _ => None,
        };
        if let Some(step) = step {
            let Errand { transaction, sender, from, to, .. } = errand;
            self.send_step(now, sender, Message { transaction, from: to, to: from, step });
        }
    }
}
