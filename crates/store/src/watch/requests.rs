//! The requests of watches and feeds: those in progress, and those that have to wait.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft::Time;

use super::buffer::Shared;
use super::{Settings, WatchId};
use crate::command::request::{Request, Token};

/// How many watches may read pages or values of their own at a time. It bounds their memory, and what they cost others.
const READERS: usize = 8;
/// The rate of closings may be saved up for this long.
const BURST: Duration = Duration::from_millis(100);

/// What a request is for. A feed is named by the start of its territory.
#[derive(Debug)]
pub(super) enum Purpose {
    /// The present, for these new watches and for checkpoints.
    Begin(Vec<WatchId>),
    Poll(Bytes),
    FeedPass(Bytes),
    Pass(WatchId),
    /// The value of an event.
    Value(WatchId, Arc<Shared>),
}

/// A feed or a watch.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Asker {
    Feed(Bytes),
    Watch(WatchId),
}

/// Hands out turns for requests, and remembers those in progress.
#[derive(Debug, Default)]
pub(super) struct Requests {
    last: u64,
    in_progress: BTreeMap<Token, Purpose>,
    unsent: Vec<(Token, Request)>,
    /// The number of requests in progress of each watch that has any.
    readers: BTreeMap<WatchId, usize>,
    /// Those that wait for their turn.
    feeds: VecDeque<Bytes>,
    watches: VecDeque<WatchId>,
    /// Whether a watch has had the last turn. They alternate, so that neither starves the other.
    was_watch: bool,
    /// When the next turn is due at a steady rate.
    next_turn: Time,
    /// Those that pause, with the end of the pause.
    paused: BTreeSet<(Time, Asker)>,
}

impl Purpose {
    fn reader(&self) -> Option<WatchId> {
        match self {
            Purpose::Pass(id) | Purpose::Value(id, _) => Some(*id),
            Purpose::Begin(_) | Purpose::Poll(_) | Purpose::FeedPass(_) => None,
        }
    }
}

impl Requests {
    pub(super) fn send(&mut self, purpose: Purpose, request: Request) -> Token {
        self.last += 1;
        let token = Token(self.last);
        purpose.reader().into_iter().for_each(|id| *self.readers.entry(id).or_default() += 1);
        self.in_progress.insert(token, purpose);
        self.unsent.push((token, request));
        token
    }

    pub(super) fn take_unsent(&mut self) -> Vec<(Token, Request)> {
        std::mem::take(&mut self.unsent)
    }

    pub(super) fn answered(&mut self, token: Token) -> Option<Purpose> {
        let purpose = self.in_progress.remove(&token)?;
        if let Some(id) = purpose.reader() {
            self.readers.entry(id).and_modify(|count| *count -= 1);
            self.readers.retain(|_, count| *count > 0);
        }
        Some(purpose)
    }

    /// Returns whether a watch has a request of its own in progress.
    pub(super) fn is_reading(&self, id: WatchId) -> bool {
        self.readers.contains_key(&id)
    }

    pub(super) fn queue(&mut self, asker: Asker) {
        match asker {
            Asker::Feed(start) => self.feeds.push_back(start),
            Asker::Watch(id) => self.watches.push_back(id),
        }
    }

    fn has_watch(&self) -> bool {
        !self.watches.is_empty() && self.readers.len() < READERS
    }

    /// Returns whose turn it is now, if it is anybody's.
    pub(super) fn next_turn(&mut self, now: Time, settings: &Settings) -> Option<Asker> {
        if self.next_turn > now + BURST {
            return None;
        }
        self.was_watch = self.has_watch() && (!self.was_watch || self.feeds.is_empty());
        let asker = match self.was_watch {
            true => Asker::Watch(self.watches.pop_front()?),
            false => Asker::Feed(self.feeds.pop_front()?),
        };
        self.next_turn = self.next_turn.max(now) + Duration::from_secs(1) / settings.closings_per_second;
        Some(asker)
    }

    pub(super) fn pause(&mut self, asker: Asker, until: Time) {
        self.paused.insert((until, asker));
    }

    /// Returns one whose pause is over.
    pub(super) fn resume(&mut self, now: Time) -> Option<Asker> {
        self.paused.first().filter(|(until, _)| *until <= now)?;
        self.paused.pop_first().map(|(_, asker)| asker)
    }

    /// Returns when the next pause ends, or the next turn is due.
    pub(super) fn deadline(&self) -> Option<Time> {
        let wait = self.next_turn.since(Time::ZERO).saturating_sub(BURST);
        let turn = (self.has_watch() || !self.feeds.is_empty()).then(|| Time::ZERO + wait);
        self.paused.first().map(|(until, _)| *until).into_iter().chain(turn).min()
    }
}
