//! One stream, with any number of watches.
//!
//! A client takes a report of progress as the place to resume from, for all watches of the stream. So at that moment all
//! of them must have sent every event up to its revision, and none after it. The stream first waits until they have reached
//! the revision that was asked for. It then holds back the fastest ones until the others have caught up with them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use keys::Timestamp;
use raft::Time;

use super::watcher::Watcher;
use super::{Create, Demand, NO_WATCH, News, Request, Response, Settings, StreamId};
use crate::command::etcd::{Error, EventId, KeyRange, Revision, Revisions};
use crate::command::request::RequestError;
use crate::mutant::{Mutant, planted};
use crate::watch::{WatchError, WatchId, Watches};

/// The maximum number of answers to requests that the client has not read yet.
const UNREAD_ANSWERS: usize = 128;

/// What the streams of a node share.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) settings: Settings,
    pub(super) watches: Watches,
    /// The stream of each native watch, and its id there.
    pub(super) owners: BTreeMap<WatchId, (StreamId, i64)>,
    /// What this node has applied.
    pub(super) revisions: Revisions,
}

/// A request for progress.
#[derive(Debug)]
struct Progress {
    revision: Revision,
    /// The watches that have not reached it.
    behind: BTreeSet<i64>,
    /// Whether events after it are held back.
    is_limit: bool,
}

#[derive(Debug)]
pub(super) struct Stream {
    id: StreamId,
    pub(super) requires_leader: bool,
    watchers: BTreeMap<i64, Watcher>,
    next_id: i64,
    answers: VecDeque<Response>,
    /// The watches that may have something to send, and the last one that had its turn.
    due: BTreeSet<i64>,
    turn: i64,
    /// The watch that holds events. Nothing else is sent until it holds none, so fragments follow each other, and only one
    /// revision takes memory.
    holder: Option<i64>,
    /// The highest revision that the client may resume after.
    reported: Revision,
    progress: Option<Progress>,
    /// Whether progress was asked for again meanwhile.
    is_asked_again: bool,
    /// The memory for the next response, in bytes, as far as the last poll has found its events.
    needed: usize,
    pub(super) failure: Option<WatchError>,
}

impl Stream {
    pub(super) fn new(id: StreamId, requires_leader: bool) -> Self {
        Self {
            id,
            requires_leader,
            watchers: BTreeMap::new(),
            next_id: 0,
            answers: VecDeque::new(),
            due: BTreeSet::new(),
            turn: 0,
            holder: None,
            reported: 0,
            progress: None,
            is_asked_again: false,
            needed: 0,
            failure: None,
        }
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &KeyRange> {
        self.watchers.values().map(|watcher| &watcher.request.keys)
    }

    pub(super) fn accepts_request(&self) -> bool {
        self.holder.is_none() && self.answers.len() < UNREAD_ANSWERS
    }

    /// Notes that the native watch of a watch has a response.
    pub(super) fn wake(&mut self, id: i64) {
        self.due.insert(id);
    }

    pub(super) fn close(mut self, shared: &mut Shared) {
        while let Some(&id) = self.watchers.keys().next() {
            self.remove(id, shared);
        }
    }

    pub(super) fn request(&mut self, request: Request, shared: &mut Shared) {
        let revision = shared.revisions.current;
        let refused = |reason| Response { id: NO_WATCH, revision, news: News::Refused(reason) };
        match request {
            Request::Create(create) => {
                if let Err(reason) = self.create(create, shared) {
                    self.answers.push_back(refused(reason));
                }
            }
            Request::Refuse(reason) => self.answers.push_back(refused(reason)),
            Request::Cancel(id) if self.remove(id, shared) => {
                self.answers.push_back(Response { id, revision, news: News::Canceled(String::new()) });
            }
            Request::Cancel(_) => {}
            // The first request must not starve.
            Request::Progress if self.progress.is_some() => self.is_asked_again = true,
            Request::Progress => self.await_progress(revision, false),
        }
    }

    fn create(&mut self, mut create: Create, shared: &mut Shared) -> Result<(), String> {
        let Revisions { current, compacted, .. } = shared.revisions;
        if create.start < 0 {
            return Err(Error::Compacted.to_string());
        }
        // Copies, so that the watch does not keep the message of its request in memory.
        let key = Bytes::copy_from_slice(if create.keys.key.is_empty() { &[0] } else { &create.keys.key });
        create.keys = KeyRange { key, end: Bytes::copy_from_slice(&create.keys.end) };
        let keys = create.keys.bounds().ok_or("mvcc: watcher range is empty")?;
        let id = self.choose_id(create.id)?;
        let revision = current + Revision::from(planted(Mutant::CreatedAhead));
        let created = Response { id, revision, news: News::Created };
        if create.start != 0 && create.start < compacted {
            self.answers.extend([created, Response { id, revision: 0, news: News::Compacted(compacted) }]);
            return Ok(());
        }
        let after = if create.start == 0 { current } else { current.min(create.start - 1) };
        let inner = shared.watches.open(&keys, Some(EventId::end_of(after).packed()));
        let inner = inner.map_err(|error| error.to_string())?;
        shared.owners.insert(inner, (self.id, id));
        self.watchers.insert(id, Watcher::new(inner, create, compacted, after));
        self.answers.push_back(created);
        self.reported = self.reported.max(after);
        self.due.insert(id);
        if let Some(progress) = self.progress.as_mut().filter(|progress| progress.revision > after) {
            progress.behind.insert(id);
        }
        Ok(())
    }

    fn choose_id(&mut self, wanted: i64) -> Result<i64, &'static str> {
        match wanted {
            0 => {
                while self.watchers.contains_key(&self.next_id) {
                    self.next_id += 1;
                }
                self.next_id += 1;
                Ok(self.next_id - 1)
            }
            NO_WATCH => Err("the watch ID -1 is reserved for responses that concern all watches"),
            id if self.watchers.contains_key(&id) => {
                Err("mvcc: duplicate watch ID provided on the WatchStream")
            }
            id => Ok(id),
        }
    }

    /// Ends a watch. Returns whether there was one.
    fn remove(&mut self, id: i64, shared: &mut Shared) -> bool {
        let Some(watcher) = self.watchers.remove(&id) else { return false };
        shared.watches.close(watcher.inner);
        shared.owners.remove(&watcher.inner);
        self.due.remove(&id);
        self.holder.take_if(|holder| *holder == id);
        self.progress.iter_mut().for_each(|progress| _ = progress.behind.remove(&id));
        true
    }

    /// Has the watches report their progress that have asked for it and were quiet. Returns whether there are any.
    pub(super) fn tick(&mut self, current: Revision) -> bool {
        let mut is_any_due = false;
        for (id, watcher) in self.watchers.iter_mut().filter(|(_, watcher)| watcher.request.with_progress) {
            let has_begun = current >= watcher.request.start || planted(Mutant::ProgressBeforeStart);
            if std::mem::replace(&mut watcher.is_quiet, true) && has_begun {
                watcher.owed.get_or_insert(current);
                self.due.insert(*id);
                is_any_due = true;
            }
        }
        is_any_due
    }

    fn await_progress(&mut self, revision: Revision, is_limit: bool) {
        let behind = self.watchers.iter().filter(|(_, watcher)| watcher.covered < revision);
        let behind: BTreeSet<_> =
            behind.map(|(id, _)| *id).filter(|_| !planted(Mutant::ProgressBeforeEvents)).collect();
        self.due.extend(&behind);
        self.progress = Some(Progress { revision, behind, is_limit });
    }

    /// Goes on with a request for progress that no watch is behind. Returns the report if it can be sent.
    fn report_progress(
        &mut self,
        Progress { revision, is_limit, .. }: Progress,
        current: Revision,
    ) -> Option<Response> {
        if is_limit {
            self.due.extend(self.watchers.keys());
        }
        let last_start = self.watchers.values().map(|watcher| watcher.request.start).max();
        let last_start = last_start.map(|start| if planted(Mutant::ProgressBeforeStart) { 0 } else { start });
        let needed = last_start.map(|start| start.max(self.reported));
        // As in etcd, there is no report without a watch, or while one waits for a future revision.
        let needed = needed.filter(|needed| *needed <= current.max(self.reported));
        if let Some(needed) = needed.filter(|needed| *needed > revision) {
            self.await_progress(needed, true);
            return None;
        }
        if std::mem::take(&mut self.is_asked_again) {
            self.await_progress(current, false);
        }
        needed?;
        self.reported = revision;
        Some(Response { id: NO_WATCH, revision, news: News::Progress })
    }

    pub(super) fn demand(&self) -> Demand {
        let held = self.holder.and_then(|id| self.watchers.get(&id)).map_or(0, Watcher::held_bytes);
        Demand { held, needed: self.needed.max(held) }
    }

    pub(super) fn poll(
        &mut self,
        now: Time,
        memory_budget: usize,
        shared: &mut Shared,
    ) -> Option<Result<Response, WatchError>> {
        self.needed = 0;
        while self.needed <= memory_budget {
            if let Some(failure) = &self.failure {
                return Some(Err(failure.clone()));
            }
            let response = if let Some(holder) = self.holder {
                self.due.take(&holder).map(|id| self.take_turn(now, id, memory_budget, shared))?
            } else if let Some(answer) = self.answers.pop_front() {
                Some(answer)
            } else if let Some(progress) = self.progress.take_if(|progress| progress.behind.is_empty()) {
                self.report_progress(progress, shared.revisions.current)
            } else {
                let after = (std::ops::Bound::Excluded(self.turn), std::ops::Bound::Unbounded);
                self.turn = *self.due.range(after).next().or(self.due.first())?;
                self.due.remove(&self.turn);
                self.take_turn(now, self.turn, memory_budget, shared)
            };
            if let Some(response) = response {
                return Some(Ok(response));
            }
        }
        None
    }

    /// Lets a watch take one step. It is due again unless it has to wait.
    fn take_turn(
        &mut self,
        now: Time,
        id: i64,
        memory_budget: usize,
        shared: &mut Shared,
    ) -> Option<Response> {
        let watcher = self.watchers.get_mut(&id)?;
        let limit =
            self.progress.as_ref().filter(|progress| progress.is_limit).map(|progress| progress.revision);
        let mut news = watcher.release();
        self.holder = watcher.holds().map(|_| id);
        if news.is_none() && self.holder.is_none() && limit.is_none() {
            let covered = watcher.covered;
            news = watcher.owed.take_if(|owed| *owed <= covered).map(|_| (covered, News::Progress));
        }
        if let Some(progress) = self.progress.as_mut().filter(|progress| progress.revision <= watcher.covered)
        {
            progress.behind.remove(&id);
        }
        if let Some((revision, news)) = news {
            self.reported = self.reported.max(revision);
            self.due.insert(id);
            return Some(Response { id, revision, news });
        }
        if limit.is_some_and(|limit| limit <= watcher.covered) {
            return None;
        }
        self.read(now, id, limit, memory_budget, shared).err().and_then(|error| self.end(id, error, shared))
    }

    /// Passes the next response of the native watch to a watch, if there is one.
    fn read(
        &mut self,
        now: Time,
        id: i64,
        limit: Option<Revision>,
        memory_budget: usize,
        shared: &mut Shared,
    ) -> Result<(), WatchError> {
        let Some(watcher) = self.watchers.get_mut(&id) else { return Ok(()) };
        let (size, most) = (watcher.held_bytes(), shared.settings.revision_bytes);
        if size > most {
            let what = "the size in bytes of one revision's events, for a watch without fragments,";
            return Err(RequestError::TooLarge { what, size, limit: most }.into());
        }
        let wanted =
            [watcher.holds(), watcher.owed, self.progress.as_ref().map(|progress| progress.revision)];
        if let Some(wanted) = wanted.into_iter().flatten().filter(|wanted| *wanted > watcher.covered).min() {
            shared.watches.ask_checkpoint(now, watcher.inner, EventId::end_of(wanted).packed());
        }
        // A holder only completes its revision, so that the others get their turn.
        let until = watcher.holds().or(limit).map_or(Timestamp::MAX, |until| EventId::end_of(until).packed());
        let left = memory_budget.saturating_sub(size);
        let Some(response) = shared.watches.poll_until(now, watcher.inner, left, until) else {
            let next = shared.watches.next_bytes_until(watcher.inner, until);
            if next > 0 {
                self.needed = self.needed.max(size + next);
            }
            if next > left {
                // It keeps its turn, or watches with smaller events would use up each room that is found for it.
                self.turn = id.wrapping_sub(1);
                self.due.insert(id);
            }
            return Ok(());
        };
        watcher.take(&response?).ok_or(WatchError::Unavailable)?;
        self.holder = watcher.holds().map(|_| id);
        self.due.insert(id);
        Ok(())
    }

    /// Ends a watch that has failed. If another attempt may succeed, it ends the stream, so that the client resumes.
    fn end(&mut self, id: i64, error: WatchError, shared: &mut Shared) -> Option<Response> {
        let start = self.watchers.get(&id).map_or(0, |watcher| watcher.request.start);
        self.remove(id, shared);
        let news = match error {
            // Its node was behind its start, and has skipped only revisions that it does not need.
            WatchError::Refused(RequestError::TooOld { oldest, .. })
                if start > EventId::unpacked(oldest).revision && !planted(Mutant::CancelsFutureWatch) =>
            {
                let what = "this node has skipped a part of the history to catch up";
                self.failure = Some(RequestError::Busy { what, delay_millis: 0 }.into());
                return None;
            }
            WatchError::Refused(RequestError::TooOld { oldest, .. }) => {
                News::Compacted(shared.revisions.compacted.max(EventId::unpacked(oldest).revision + 1))
            }
            WatchError::Refused(error @ RequestError::TooLarge { .. }) => News::Canceled(error.to_string()),
            error => {
                self.failure = Some(error);
                return None;
            }
        };
        // The client must not take a revision in this response for progress.
        Some(Response { id, revision: 0, news })
    }
}
