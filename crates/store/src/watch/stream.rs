//! One watch.
//!
//! Its *frontier* is the timestamp up to which it has every event, in its buffer or sent. A watch that follows the feeds
//! raises it in rounds: it waits until all of its feeds have reached its newest event. One that is behind first joins
//! the feeds, and then reads what they had already passed.
//!
//! A staged commit may have more events than fit into memory. The watch then first reads all that comes before it, and
//! sends its events page by page, in the order of their keys.

use std::sync::Arc;
use std::time::Duration;

use keys::{Bounds, Timestamp};
use raft::Time;

use super::buffer::{Buffer, Memory, Shared};
use super::feeds::Feeds;
use super::pass::Pass;
use super::requests::{Purpose, Requests};
use super::{LocalKeys, Response, Settings, WatchError, WatchId};
use crate::command::request::{ChangesPage, Consistency, Content, Event, Limits, Query, Read, Request};
use crate::mutant::{Mutant, planted};

/// What a watch needs to get on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Need {
    /// Nothing: it has a response.
    Reader,
    /// A turn to read a page, or the values of its next events.
    Turn,
    /// To join the feeds.
    Join,
    /// Its feeds have to move.
    Feeds,
}

/// A wait for all feeds of a watch.
#[derive(Debug)]
struct Round {
    target: Timestamp,
    /// The keys whose feeds have not been seen at the target yet.
    keys: Bounds,
    /// The lowest position of the others.
    lowest: Timestamp,
}

#[derive(Debug)]
pub(super) struct Stream {
    pub(super) keys: Bounds,
    /// The last checkpoint that was sent.
    checkpoint: Timestamp,
    frontier: Timestamp,
    buffer: Buffer,
    /// The pass that has to come before all else, if there are local writes.
    closing: Option<Pass>,
    follows: bool,
    pass: Option<Pass>,
    /// Whether that pass has run out of room for values.
    keys_only: bool,
    /// The timestamp of a commit that has to be sent page by page.
    large: Option<Timestamp>,
    round: Option<Round>,
    /// A checkpoint that has to be sent even without events, and since when.
    owed: Option<(Timestamp, Time)>,
    /// When the last response was sent. The first one tells the reader that a store has accepted the watch.
    responded_at: Option<Time>,
    /// Whether the reader has to hear from it, even if the checkpoint stays the same.
    is_heartbeat_due: bool,
}

impl Stream {
    pub(super) fn new(keys: Bounds, after: Timestamp, memory: Memory) -> Self {
        Self {
            keys,
            checkpoint: after,
            frontier: after,
            buffer: Buffer::new(memory),
            closing: None,
            follows: false,
            pass: None,
            keys_only: false,
            large: None,
            round: None,
            owed: None,
            responded_at: None,
            is_heartbeat_due: false,
        }
    }

    /// Closes the `present` in its local keys before it responds. Otherwise a local write that is sent after the first
    /// response could get a timestamp before the start of the watch.
    pub(super) fn close_first(&mut self, local: &LocalKeys, present: Timestamp) {
        self.closing =
            Pass::closing(local.within(&self.keys), present).filter(|_| !planted(Mutant::WatchStartsOpen));
    }

    pub(super) fn checkpoint(&self) -> Timestamp {
        self.checkpoint
    }

    pub(super) fn follows(&self) -> bool {
        self.follows
    }

    pub(super) fn buffered_bytes(&self) -> usize {
        self.buffer.bytes()
    }

    pub(super) fn lag(&self, now: Time) -> Duration {
        self.owed.map_or(Duration::ZERO, |(_, since)| now.since(since))
    }

    /// Asks for a checkpoint at this timestamp, unless an earlier one is still owed.
    pub(super) fn owe(&mut self, checkpoint: Timestamp, now: Time) {
        if self.responded_at.is_some() {
            self.owed.get_or_insert((checkpoint, now));
        }
    }

    /// Returns the timestamp up to which the buffered events may be sent.
    fn sendable(&self) -> Timestamp {
        let paged = self.large.filter(|large| self.pass.as_ref().is_some_and(|pass| pass.until() == *large));
        paged.unwrap_or(self.frontier)
    }

    /// Returns the next event to send, if the frontier has reached it.
    pub(super) fn next_event(&self) -> Option<&Event> {
        self.buffer.oldest().filter(|oldest| oldest.version <= self.sendable())
    }

    /// Begins the next pass towards a large commit, or the one over it.
    fn approach_large(&mut self) {
        self.large.take_if(|large| *large <= self.frontier);
        let Some(large) = self.large.filter(|_| self.pass.is_none()) else { return };
        let until = if self.frontier < large.previous() { large.previous() } else { large };
        (self.pass, self.keys_only) = (Some(Pass::new(self.keys.clone(), self.frontier, until)), false);
    }

    /// Drops the buffer if it has nothing but a commit that no single write could make, and that is not being sent yet.
    fn drop_large(&mut self, limits: &Limits) -> Option<Timestamp> {
        let most = limits.batch_operations.saturating_add(limits.delete_range_keys);
        let large = self.buffer.oldest()?.version;
        let is_large =
            self.buffer.len() > most && self.buffer.newest()?.version == large && large > self.sendable();
        if !is_large || planted(Mutant::LargeCommitBuffered) {
            return None;
        }
        self.buffer.clear();
        self.large = Some(large);
        Some(large)
    }

    pub(super) fn need(&self) -> Need {
        match self.next_event() {
            _ if self.closing.is_some() => Need::Turn,
            Some(Event { content: Content::Omitted { .. }, .. }) => Need::Turn,
            Some(_) => Need::Reader,
            None if self.is_heartbeat_due || self.owed.is_some_and(|(owed, _)| owed <= self.frontier) => {
                Need::Reader
            }
            None if self.pass.is_some() => Need::Turn,
            None if !self.follows => Need::Join,
            None => Need::Feeds,
        }
    }

    /// Notes that the feeds deliver its events above `latest`, and begins the pass for the others.
    pub(super) fn joined(&mut self, latest: Timestamp) {
        if planted(Mutant::JoinsAhead) {
            self.frontier = latest;
        }
        (self.follows, self.keys_only) = (true, false);
        self.pass = Some(Pass::new(self.keys.clone(), self.frontier, latest));
    }

    /// Notes that the feeds deliver nothing to it any more.
    pub(super) fn left(&mut self) {
        (self.follows, self.round) = (false, None);
    }

    /// Takes events, some of which it may have had before.
    pub(super) fn add(&mut self, events: &[Arc<Shared>]) {
        let is_new =
            |shared: &&Arc<Shared>| shared.event.version > self.frontier || planted(Mutant::RepeatsPage);
        events.iter().filter(is_new).for_each(|shared| self.buffer.insert(Arc::clone(shared)));
    }

    /// Keeps the buffer within `bytes`. Returns whether events were dropped, so that it has to leave the feeds.
    pub(super) fn limit(&mut self, bytes: usize, limits: &Limits) -> bool {
        if self.buffer.bytes() <= bytes {
            return false;
        }
        // A pass costs the same however few events it keeps, and most of their size is in the values.
        if self.pass.is_some() && !std::mem::replace(&mut self.keys_only, true) {
            self.buffer.omit_values();
        }
        let dropped = self.buffer.truncate(bytes).filter(|_| !planted(Mutant::DropKeepsFrontier));
        let Some(dropped) = self.drop_large(limits).or(dropped) else { return false };
        self.frontier = self.frontier.min(dropped.previous());
        self.pass.iter_mut().for_each(|pass| pass.shorten(dropped.previous()));
        self.approach_large();
        true
    }

    pub(super) fn omit_values(&mut self) {
        self.buffer.omit_values();
    }

    /// Asks for the values of its next response, or else for the next page of its pass.
    pub(super) fn take_turn(&self, id: WatchId, settings: &Settings, requests: &mut Requests) {
        let mut next = self.buffer.next_page(self.sendable(), &settings.limits).peekable();
        if next.peek().is_none() {
            // It does not wait for locks, because that would hold up the turns of others.
            let pass = self.closing.as_ref().or(self.pass.as_ref());
            let page = pass.and_then(|pass| pass.request(self.keys_only, Duration::ZERO));
            page.map(|page| requests.send(Purpose::Pass(id), page));
        }
        for shared in next.filter(|shared| matches!(shared.event.content, Content::Omitted { .. })) {
            let Event { key, version, .. } = &shared.event;
            let get =
                Read { query: Query::Get { key: key.clone() }, consistency: Consistency::Snapshot(*version) };
            requests.send(Purpose::Value(id, Arc::clone(shared)), Request::Read(get));
        }
    }

    /// Takes a page of its pass. Returns whether that has brought any progress.
    pub(super) fn passed(
        &mut self,
        page: &ChangesPage,
        memory: &Memory,
        now: Time,
        settings: &Settings,
    ) -> bool {
        if let Some(closing) = &mut self.closing {
            let has_advanced = closing.advance(page);
            self.closing.take_if(|closing| closing.is_complete());
            return has_advanced;
        }
        let Some(pass) = &mut self.pass else { return false };
        let (has_advanced, until) = (pass.advance(page), pass.until());
        let events = page.events.iter().filter(|event| event.version <= until);
        self.add(&events.map(|event| memory.share(event)).collect::<Vec<_>>());
        if self.pass.take_if(|pass| pass.is_complete()).is_some() {
            self.frontier = self.frontier.max(until);
            self.approach_large();
        }
        // A long pass must not look like a broken stream.
        self.is_heartbeat_due |=
            self.responded_at.is_none_or(|at| has_advanced && now.since(at) >= settings.checkpoint_interval);
        has_advanced
    }

    /// Takes an event whose value had been left out.
    pub(super) fn loaded(&mut self, event: &Event) {
        self.buffer.replace(event);
    }

    /// Raises the frontier as far as the feeds allow, if anything waits for that. Returns whether it got any further.
    pub(super) fn go_round(&mut self, id: WatchId, feeds: &mut Feeds) -> bool {
        let target = self.buffer.newest().map(|newest| newest.version).max(self.owed.map(|(owed, _)| owed));
        let Some(target) = target.filter(|target| *target > self.frontier) else { return false };
        let round = self.round.get_or_insert_with(|| {
            feeds.want(&self.keys, target);
            Round { target, keys: self.keys.clone(), lowest: Timestamp::MAX }
        });
        let start = round.keys.start.clone();
        if !feeds.reach(id, &mut round.keys, round.target, &mut round.lowest) {
            return round.keys.start != start;
        }
        (self.frontier, self.round) = (self.frontier.max(round.lowest), None);
        true
    }

    /// Returns the next response, which it must have, without the events after `until`.
    pub(super) fn respond(
        &mut self,
        now: Time,
        limits: &Limits,
        memory_budget: usize,
        until: Timestamp,
    ) -> Response {
        let limits = Limits { page_bytes: limits.page_bytes.min(memory_budget), ..*limits };
        let next = self.buffer.next_page(self.sendable().min(until), &limits);
        let count =
            next.take_while(|shared| !matches!(shared.event.content, Content::Omitted { .. })).count();
        let events = self.buffer.pop(count);
        let unsent = self.buffer.oldest().map_or(Timestamp::MAX, |oldest| oldest.version.previous());
        self.checkpoint = match events.last() {
            Some(last) if planted(Mutant::CheckpointTooEarly) => last.version,
            _ => self.frontier.min(unsent),
        };
        self.owed.take_if(|(owed, _)| *owed <= self.checkpoint);
        (self.responded_at, self.is_heartbeat_due) = (Some(now), false);
        Response { events, checkpoint: self.checkpoint }
    }
}

/// The stage of a watch.
#[derive(Debug)]
pub(super) enum Stage {
    /// It waits for the present timestamp, with its keys and the timestamp that it was asked to begin after.
    Opening(Bounds, Option<Timestamp>),
    Streaming(Box<Stream>),
    Ended(WatchError),
}
