//! Range feeds: loops of long polls, whose events all watches share that keep up.
//!
//! The keys are divided into *territories* at the ends of ranges, as far as pages have shown them. The feed of a territory
//! reads the smallest span that covers its watched keys. If an event waits for a quieter range, the feed of that range is
//! asked to close the event's timestamp, by a pass beside its poll.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::time::Duration;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::Time;

use super::pass::Pass;
use super::requests::{Asker, Purpose, Requests};
use super::spans::Spans;
use super::{Settings, WatchId};
use crate::command::request::{Changes, ChangesPage, Token};

/// A feed reads values while watches take at least one in this many of its events. Otherwise they read their own.
const USEFUL: usize = 4;
/// After a small page that no watch wants, a feed waits this long, so that it costs writers little.
const LULL: Duration = Duration::from_millis(5);
/// The maximum number of events on such a page.
const SMALL_PAGE: usize = 256;

#[derive(Debug, Default)]
struct Feed {
    /// What it reads. `None` if nothing in its territory is watched.
    keys: Option<Bounds>,
    /// The watches have got all events up to here, apart from those that their own passes cover.
    position: Timestamp,
    /// The position that some watch waits for.
    wanted: Timestamp,
    waiters: BTreeSet<WatchId>,
    keys_only: bool,
    /// The poll in progress. The answers to earlier ones are ignored.
    poll: Option<Token>,
    /// Whether the changes after the position did not fit on a page, so that polls have to wait for a pass.
    is_behind: bool,
    pass: Option<Pass>,
    /// The request in progress for that pass.
    page: Option<Token>,
    is_queued: bool,
    paused_until: Time,
    /// When it may next replace its poll with a wider one. Each that is given up still waits on the leader.
    widens_at: Time,
}

impl Feed {
    /// Returns a feed that goes on from `position`, without any requests in progress.
    fn at(keys: Option<Bounds>, position: Timestamp, wanted: Timestamp) -> Self {
        Self { keys, position, wanted, ..Self::default() }
    }
}

/// The feeds of a node.
#[derive(Debug)]
pub(super) struct Feeds {
    /// By the start of their territory. The first starts at the empty key.
    by_start: BTreeMap<Bytes, Feed>,
    /// Those that may have a request to make.
    due: BTreeSet<Bytes>,
    /// The watches whose feed has moved or changed.
    woken: Vec<WatchId>,
}

impl Default for Feeds {
    fn default() -> Self {
        Self { by_start: [(Bytes::new(), Feed::default())].into(), due: BTreeSet::new(), woken: Vec::new() }
    }
}

impl Feeds {
    pub(super) fn len(&self) -> usize {
        self.by_start.values().filter(|feed| feed.keys.is_some()).count()
    }

    pub(super) fn is_due(&self) -> bool {
        !self.due.is_empty()
    }

    pub(super) fn take_woken(&mut self) -> Vec<WatchId> {
        std::mem::take(&mut self.woken)
    }

    fn territory(&self, start: &Bytes) -> Bounds {
        let next = self.by_start.range::<Bytes, _>((Excluded(start), Unbounded)).next();
        Bounds { start: start.clone(), end: next.map(|(next, _)| next.clone()).unwrap_or_default() }
    }

    /// Returns the feeds whose territories have some of these keys, in order.
    fn overlapping<'a>(
        by_start: &'a mut BTreeMap<Bytes, Feed>,
        keys: &Bounds,
    ) -> impl Iterator<Item = (&'a Bytes, &'a mut Feed)> {
        let first = by_start.range::<Bytes, _>(..=&keys.start).next_back().map(|(start, _)| start.clone());
        let end = if keys.end.is_empty() { Unbounded } else { Excluded(keys.end.clone()) };
        by_start.range_mut((Included(first.unwrap_or_default()), end))
    }

    /// Makes the feeds read these keys. They deliver all events above `latest`, which none of them has passed.
    pub(super) fn cover(&mut self, keys: &Bounds, latest: Timestamp, now: Time, settings: &Settings) {
        let starts: Vec<_> =
            Self::overlapping(&mut self.by_start, keys).map(|(start, _)| start.clone()).collect();
        for start in starts {
            let part = self.territory(&start).intersection(keys);
            let Some((feed, part)) = self.by_start.get_mut(&start).zip(part) else { continue };
            match feed.keys.as_ref().map(|old| old.hull(&part)) {
                None => {
                    *feed = Feed { paused_until: feed.paused_until, ..Feed::at(Some(part), latest, latest) }
                }
                wider if wider == feed.keys => continue,
                wider => {
                    feed.keys = wider;
                    if feed.poll.take().is_some() {
                        feed.paused_until = feed.paused_until.max(feed.widens_at);
                        feed.widens_at = feed.paused_until.max(now) + settings.retry_pause;
                    }
                }
            }
            self.due.insert(start);
        }
    }

    /// Narrows the feeds to what is still watched, and forgets the territories without any.
    pub(super) fn narrow(&mut self, spans: &mut Spans) {
        for start in self.by_start.keys().cloned().collect::<Vec<_>>() {
            let keys = spans.watched_within(&self.territory(&start));
            if keys.is_some() {
                self.by_start.entry(start).and_modify(|feed| feed.keys = keys);
            } else if start.is_empty() {
                self.by_start.insert(start, Feed::default());
            } else {
                self.by_start.remove(&start);
            }
        }
    }

    /// Asks the feeds of these keys to reach a position.
    pub(super) fn want(&mut self, keys: &Bounds, position: Timestamp) {
        for (start, feed) in Self::overlapping(&mut self.by_start, keys) {
            if feed.position.max(feed.wanted) < position {
                feed.wanted = position;
                self.due.insert(start.clone());
            }
        }
    }

    /// Removes the first of these keys while their feeds have reached `target`, and lowers `lowest` to their positions.
    /// Returns whether all have. Otherwise the watch is woken when the next feed moves.
    pub(super) fn reach(
        &mut self,
        id: WatchId,
        keys: &mut Bounds,
        target: Timestamp,
        lowest: &mut Timestamp,
    ) -> bool {
        for (start, feed) in Self::overlapping(&mut self.by_start, &keys.clone()) {
            if feed.position < target {
                keys.start = start.max(&keys.start).clone();
                feed.waiters.insert(id);
                // A merge may have set it back since it was asked.
                feed.wanted = feed.wanted.max(target);
                self.due.insert(start.clone());
                return false;
            }
            *lowest = feed.position.min(*lowest);
        }
        true
    }

    /// Notes that the pause of a feed is over.
    pub(super) fn resume(&mut self, start: Bytes) {
        self.due.insert(start);
    }

    /// Sends the polls that are due, and queues the feeds that need a page for a pass.
    pub(super) fn advance(&mut self, now: Time, settings: &Settings, requests: &mut Requests) {
        while let Some(start) = self.due.pop_first() {
            let Some(feed) = self.by_start.get_mut(&start) else { continue };
            let Some(keys) = feed.keys.clone() else { continue };
            if now < feed.paused_until {
                requests.pause(Asker::Feed(start), feed.paused_until);
                continue;
            }
            if feed.poll.is_none() && !feed.is_behind {
                let (after, keys_only, wait) = (feed.position, feed.keys_only, settings.poll_wait);
                let poll = Changes { keys, after, keys_only, wait }.request(None);
                feed.poll = Some(requests.send(Purpose::Poll(start.clone()), poll));
            }
            if feed.position < feed.wanted && feed.page.is_none() && !feed.is_queued {
                feed.is_queued = true;
                requests.queue(Asker::Feed(start));
            }
        }
    }

    /// Asks for the next page of a pass, if the feed still needs one.
    pub(super) fn take_turn(&mut self, start: Bytes, settings: &Settings, requests: &mut Requests) {
        let Some(feed) = self.by_start.get_mut(&start) else { return };
        feed.is_queued = false;
        let Some(keys) = feed.keys.as_ref().filter(|_| feed.page.is_none() && feed.position < feed.wanted)
        else {
            return;
        };
        let pass = feed.pass.get_or_insert_with(|| Pass::new(keys.clone(), feed.position, feed.wanted));
        // It only waits for locks. The leader may be gone by then, so the wait is short.
        let request = pass.request(feed.keys_only, settings.poll_wait / 10);
        feed.page = request.map(|request| requests.send(Purpose::FeedPass(start), request));
    }

    /// Notes that a request has ended. Returns whether its feed was still waiting for it.
    pub(super) fn answered(&mut self, start: &Bytes, token: Token) -> bool {
        let Some(feed) = self.by_start.get_mut(start) else { return false };
        self.due.insert(start.clone());
        feed.poll.take_if(|own| *own == token).or(feed.page.take_if(|own| *own == token)).is_some()
    }

    /// Pauses a feed whose request has failed.
    pub(super) fn pause(&mut self, start: &Bytes, until: Time) {
        self.by_start.entry(start.clone()).and_modify(|feed| feed.paused_until = until);
    }

    /// Ends a feed that cannot go on, and returns its keys.
    pub(super) fn give_up(&mut self, start: &Bytes) -> Option<Bounds> {
        let feed = self.by_start.get_mut(start)?;
        std::mem::replace(feed, Feed { paused_until: feed.paused_until, ..Feed::default() }).keys
    }

    /// Notes that a poll has returned only some keys of its range. Other pages have to follow, so that is left to a pass.
    pub(super) fn fell_behind(&mut self, start: &Bytes, closed: Timestamp) {
        if let Some(feed) = self.by_start.get_mut(start) {
            (feed.wanted, feed.is_behind) = (feed.wanted.max(closed), closed > feed.position);
        }
    }

    /// Notes the page of a poll, whose events were delivered to watches this many times.
    pub(super) fn polled(
        &mut self,
        start: &Bytes,
        page: &ChangesPage,
        deliveries: usize,
        now: Time,
        spans: &mut Spans,
    ) {
        if let Some(boundary) = &page.resume {
            self.split(start, boundary, spans);
        }
        let end = self.territory(start).end;
        let Some(feed) = self.by_start.get_mut(start) else { return };
        if !page.events.is_empty() {
            feed.keys_only = deliveries * USEFUL < page.events.len();
        }
        if deliveries == 0 && page.events.len() < SMALL_PAGE && feed.wanted <= page.closed {
            feed.paused_until = now + LULL;
        }
        let has_merged =
            !page.ends_range && !end.is_empty() && feed.keys.as_ref().is_some_and(|keys| keys.end == end);
        self.moved(start, page.closed);
        if has_merged {
            self.merge(start, &end);
        }
    }

    /// Notes a page of a pass, whose events were delivered.
    pub(super) fn passed(&mut self, start: &Bytes, page: &ChangesPage) {
        let Some(pass) = self.by_start.get_mut(start).and_then(|feed| feed.pass.as_mut()) else { return };
        pass.advance(page);
        if pass.is_complete() {
            let until = pass.until();
            self.moved(start, until);
        }
    }

    fn moved(&mut self, start: &Bytes, position: Timestamp) {
        let Some(feed) = self.by_start.get_mut(start) else { return };
        (feed.position, feed.is_behind) = (feed.position.max(position), false);
        if feed.pass.take_if(|pass| pass.until() <= feed.position).is_some() {
            feed.page = None;
        }
        self.woken.extend(std::mem::take(&mut feed.waiters));
    }

    fn split(&mut self, start: &Bytes, boundary: &Bytes, spans: &mut Spans) {
        let (whole, boundary) = (self.territory(start), Bytes::copy_from_slice(boundary));
        let Some(old) = self.by_start.remove(start) else { return };
        for half in [Bounds { end: boundary.clone(), ..whole.clone() }, Bounds { start: boundary, ..whole }] {
            self.due.insert(half.start.clone());
            self.by_start
                .insert(half.start.clone(), Feed::at(spans.watched_within(&half), old.position, old.wanted));
        }
        self.woken.extend(old.waiters);
    }

    fn merge(&mut self, left: &Bytes, right: &Bytes) {
        let Some((one, other)) = self.by_start.remove(left).zip(self.by_start.remove(right)) else { return };
        let keys =
            [&one.keys, &other.keys].into_iter().flatten().cloned().reduce(|all, more| all.hull(&more));
        let position = if other.keys.is_some() { one.position.min(other.position) } else { one.position };
        self.by_start.insert(left.clone(), Feed::at(keys, position, one.wanted.max(other.wanted)));
        self.woken.extend(one.waiters.into_iter().chain(other.waiters));
    }
}
