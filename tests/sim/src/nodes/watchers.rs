//! Clients that watch spans of keys. They read at their own pace, lose their streams, and resume on another node.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::Time;
use store::command::request::{
    self, Content, Event as Change, Query, Read, Request, RequestError, Token, WriteOutcome,
};
use store::watch::{Response, Settings, WatchError, WatchId, Watches};

use super::check::ensure;
use super::coverage::Mark;
use super::event::Event;
use super::history::{Done, Outcome};
use super::model::Model;
use super::plan::Plan;
use super::workload::{KEYS, key, range};
use super::world::World;
use crate::kit::{Rng, Violation};

/// The number of nodes that serve watches. Faults reach them through the stores, and by the loss of streams.
const NODES: usize = 2;

/// The watchers, and the nodes that serve them.
#[derive(Debug)]
pub struct Watchers {
    nodes: Vec<Node>,
    all: Vec<Watcher>,
    /// The requests of the nodes, by the token that the stores see.
    pending: BTreeMap<u64, (usize, Token)>,
    /// What the watchers have released, checkpoint by checkpoint.
    released: Vec<Released>,
    /// Whether they end once they have seen all changes.
    are_stopping: bool,
}

#[derive(Debug)]
struct Node {
    watches: Watches,
    timer: Option<u64>,
}

#[derive(Debug, Default)]
struct Watcher {
    /// The keys, and the last checkpoint if there has been one.
    position: Option<(Bounds, Option<Timestamp>)>,
    stream: Option<(usize, WatchId)>,
    /// The events that no checkpoint covers yet.
    held: Vec<Change>,
    is_waiting: bool,
    is_done: bool,
}

#[derive(Debug)]
struct Released {
    keys: Bounds,
    after: Timestamp,
    checkpoint: Timestamp,
    events: Vec<Change>,
    at: u64,
}

impl Watchers {
    pub fn new(plan: &Plan) -> Self {
        Self {
            nodes: (0..NODES).map(|_| Node { watches: Watches::new(plan.watches), timer: None }).collect(),
            all: (0..plan.watchers).map(|_| Watcher::default()).collect(),
            pending: BTreeMap::new(),
            released: Vec::new(),
            are_stopping: false,
        }
    }

    pub fn stop(&mut self) {
        self.are_stopping = true;
    }

    /// Returns a watcher that has yet to see all changes.
    pub fn behind(&self) -> Option<usize> {
        self.all.iter().position(|watcher| !watcher.is_done)
    }

    /// Checks that the events up to each checkpoint are the committed history of their span, and that a write which is
    /// sent after a checkpoint lies above it.
    pub fn check(&self, model: &Model, history: &[Done]) -> Result<(), Violation> {
        let written = |done: &Done| match done.outcome {
            Outcome::Answered(request::Response::Write(WriteOutcome::Written { timestamp, .. })) => {
                Some((timestamp, done.invoked_at))
            }
            _ => None,
        };
        let sent: BTreeMap<_, _> = history.iter().filter_map(written).collect();
        self.released.iter().try_for_each(|released| {
            let mut late = sent.range(..=released.checkpoint).filter(|(_, sent)| **sent > released.at);
            let missed = late.find(|(at, _)| !model.events(&released.keys, at.previous(), **at).is_empty());
            ensure(missed.is_none(), "a watch gets what is sent after its response", || {
                format!("{released:?} misses {missed:?}")
            })?;
            let expected = model.events(&released.keys, released.after, released.checkpoint);
            ensure(released.events == expected, "a watch delivers the history of its span", || {
                format!("{released:?}, expected {expected:?}")
            })
        })
    }
}

impl World {
    /// A watcher reads its next response, or waits for it.
    pub(super) fn read_watch(&mut self, at: usize) -> Result<(), Violation> {
        let (node, id) = match self.watchers.all[at].stream {
            Some(stream) => stream,
            None => self.open_watch(at)?,
        };
        let response =
            self.watchers.nodes[node].watches.poll_response(Time::from_nanos(self.now), id, usize::MAX);
        self.watchers.all[at].is_waiting = response.is_none();
        if let Some(response) = response {
            self.trace
                .note(self.now, [30, at as u64, 0, 0], || format!("watcher {at} receives {response:?}"));
            let goes_on = match response {
                Ok(response) => self.take_response(at, response)?,
                Err(error) => self.take_error(at, error).map(|()| false)?,
            };
            self.pause_watcher(at, goes_on);
        }
        self.drive_watches(node);
        Ok(())
    }

    fn open_watch(&mut self, at: usize) -> Result<(usize, WatchId), Violation> {
        let (rng, keys) = (&mut self.rng.client, &KEYS[..self.plan.keys]);
        let watcher = &mut self.watchers.all[at];
        let (span, after) = watcher.position.get_or_insert_with(|| {
            let (start, end) = match range(rng, keys) {
                (start, end) if start < end || end.is_empty() => (start, end),
                _ if rng.coin() => Default::default(),
                _ => {
                    let key = key(rng, keys);
                    (key.clone(), Bytes::from([&key[..], &[0]].concat()))
                }
            };
            let past = self.monitor.model.commands.keys().rev().nth(rng.pick(&[0, 3, 30]));
            (Bounds { start, end }, past.copied().filter(|_| rng.per_mille(800)))
        });
        let node = rng.index(NODES);
        self.trace.note(self.now, [31, at as u64, node as u64, 0], || {
            format!("watcher {at} watches {span:?} after {after:?}")
        });
        let id = self.watchers.nodes[node].watches.open(span, *after);
        let id = id.map_err(|error| Violation::new("clients are refused for a reason", error.to_string()))?;
        Ok(*watcher.stream.insert((node, id)))
    }

    /// Releases the events that a checkpoint covers. Returns whether the stream goes on.
    fn take_response(
        &mut self,
        at: usize,
        Response { events, checkpoint }: Response,
    ) -> Result<bool, Violation> {
        let watcher = &mut self.watchers.all[at];
        let Some((keys, last)) = &mut watcher.position else { return Ok(false) };
        let begins = events.first().map_or(checkpoint, |first| first.version.previous().min(checkpoint));
        let after = last.replace(checkpoint).unwrap_or(begins);
        let is_whole = |event: &Change| !matches!(event.content, Content::Omitted { .. });
        ensure(checkpoint >= after && events.iter().all(is_whole), "a response is well-formed", || {
            format!("watcher {at} at {after:?} receives {events:?} and {checkpoint:?}")
        })?;
        watcher.held.extend(events);
        let events: Vec<_> = watcher.held.extract_if(.., |event| event.version <= checkpoint).collect();
        let ranges = events.iter().map(|event| (event.version, self.monitor.range_of(&event.key)));
        let across = |pair: &[(Timestamp, _)]| pair[0].0 == pair[1].0 && pair[0].1 != pair[1].1;
        self.coverage.hit_if(ranges.collect::<Vec<_>>().windows(2).any(across), Mark::WatchedAcrossRanges);
        self.watchers.released.push(Released { keys: keys.clone(), after, checkpoint, events, at: self.now });

        let has_seen_all = self.monitor.model.events(keys, checkpoint, Timestamp::MAX).is_empty();
        watcher.is_done = self.watchers.are_stopping && has_seen_all;
        let breaks = self.healing.is_none()
            && self.rng.client.per_mille(if watcher.held.is_empty() { 50 } else { 200 });
        self.coverage.hit_if(breaks && !watcher.held.is_empty(), Mark::WatchBrokeInTransaction);
        if breaks && self.rng.client.per_mille(300) {
            watcher.position = None;
        }
        Ok(!breaks && !watcher.is_done)
    }

    fn take_error(&mut self, at: usize, error: WatchError) -> Result<(), Violation> {
        let is_justified = match &error {
            WatchError::Refused(RequestError::TooOld { oldest, .. }) => {
                self.coverage.hit(Mark::WatchTooOld);
                // Without a checkpoint, it has begun at a timestamp that the watcher does not know.
                let after = self.watchers.all[at].position.take().and_then(|(_, after)| after);
                self.monitor.rules.is_too_old(after.unwrap_or_default(), *oldest)
            }
            WatchError::Refused(RequestError::InTheFuture { .. } | RequestError::Invalid { .. }) => false,
            WatchError::Refused(_) | WatchError::Unavailable => true,
        };
        ensure(is_justified, "clients are refused for a reason", || format!("watcher {at} receives: {error}"))
    }

    /// Schedules the next read of a watcher, after closing its stream unless that `goes_on`.
    fn pause_watcher(&mut self, at: usize, goes_on: bool) {
        let (watcher, rng) = (&mut self.watchers.all[at], &mut self.rng.client);
        if let Some((node, id)) = watcher.stream.take_if(|_| !goes_on) {
            self.watchers.nodes[node].watches.close(id);
            watcher.held.clear();
        }
        let longest = match self.healing {
            None if rng.per_mille(30) => 3 * self.plan.election,
            _ if goes_on => 1_000_000,
            _ => self.plan.election / 4,
        };
        if !watcher.is_done {
            self.queue.push(self.now + rng.below(longest), Event::ReadWatch { watcher: at });
        }
    }

    /// The timer of a node that serves watches fires.
    pub(super) fn tick_watches(&mut self, node: usize) {
        if self.watchers.nodes[node].timer.take_if(|timer| *timer <= self.now).is_some() {
            self.drive_watches(node);
        }
    }

    /// Sends the requests of a node's watches, wakes their readers, and sets its timer.
    fn drive_watches(&mut self, node: usize) {
        for (own, request) in self.watchers.nodes[node].watches.poll_requests(Time::from_nanos(self.now)) {
            let wait = match &request {
                Request::Read(Read { query: Query::Changes(changes), .. }) => changes.wait,
                _ => Duration::ZERO,
            };
            let token = self.send_once(request, wait.as_nanos() as u64 + self.plan.election);
            self.watchers.pending.insert(token, (node, own));
        }
        let Node { watches, timer } = &mut self.watchers.nodes[node];
        for id in watches.take_ready() {
            let waits = |watcher: &Watcher| watcher.stream == Some((node, id)) && watcher.is_waiting;
            if let Some(watcher) = self.watchers.all.iter().position(waits) {
                self.watchers.all[watcher].is_waiting = false;
                self.queue.push(self.now, Event::ReadWatch { watcher });
            }
        }
        let due = watches.next_deadline().map(|due| due.as_nanos().max(self.now + 1));
        if let Some(due) = due.filter(|due| timer.is_none_or(|timer| *due < timer)) {
            *timer = Some(due);
            self.queue.push(due, Event::TickWatches { node });
        }
    }

    /// Passes on an answer if it is for a watch. Returns whether it is.
    pub(super) fn watch_answered(
        &mut self,
        token: u64,
        answer: &Result<request::Response, RequestError>,
    ) -> bool {
        let Some((node, own)) = self.watchers.pending.remove(&token) else { return false };
        let (watches, now) = (&mut self.watchers.nodes[node].watches, Time::from_nanos(self.now));
        // Another host has been removed, not the one that serves the watches.
        let answer = answer
            .clone()
            .map_err(|error| if error == RequestError::Removed { RequestError::NoLeader } else { error });
        watches.set_local_keys(self.monitor.model.local.keys.clone());
        let overflows = watches.status(now).overflows;
        watches.answered(now, own, answer);
        self.coverage.hit_if(watches.status(now).overflows > overflows, Mark::WatchOverflowed);
        self.drive_watches(node);
        true
    }
}

/// Draws settings with which watches run out of room.
pub fn settings(plan: &Plan, rng: &mut Rng) -> Settings {
    let election = Duration::from_nanos(plan.election);
    let checkpoint_interval = election * rng.pick(&[1, 4]);
    Settings {
        limits: plan.settings.limits,
        buffer_bytes: rng.pick(&[1, 600, 1 << 20]),
        total_bytes: rng.pick(&[1_500, 1 << 20]),
        checkpoint_interval,
        timeout: 3 * checkpoint_interval,
        poll_wait: election * rng.pick(&[1, 4]),
        retry_pause: election / 10,
        closings_per_second: rng.pick(&[200, 5_000]),
        ..Settings::default()
    }
}
