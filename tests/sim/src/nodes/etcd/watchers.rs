//! Clients with several watches on one stream. They read at their own pace, ask for progress, lose their streams, and
//! resume on any host, as etcd's clients do.

use std::collections::BTreeMap;

use raft::Time;
use store::command::etcd::Revision;
use store::command::request::RequestError;
use store::watch::WatchError;
use store::watch::etcd::{Create, NO_WATCH, News, Request, Response, StreamId};

use super::Event;
use super::model::Model;
use crate::kit::Violation;
use crate::nodes::check::ensure;
use crate::nodes::coverage::Mark;
use crate::nodes::world::World;

/// The maximum number of watches on a stream.
const WATCHES: usize = 4;

/// A host, its process, and a stream there.
type Stream = (usize, u64, StreamId);

#[derive(Debug, Default)]
pub struct Watcher {
    watches: BTreeMap<i64, Watch>,
    last_id: i64,
    stream: Option<Stream>,
    is_waiting: bool,
    pub is_done: bool,
}

#[derive(Debug)]
struct Watch {
    create: Create,
    /// The revision that it would resume from.
    next: Revision,
    /// The revision of its host at its creation, until the response to that has arrived.
    unconfirmed: Option<Revision>,
    /// The last compaction by then, and whether that had passed its start.
    compacted: Revision,
    is_late: bool,
    is_canceled: bool,
}

impl Watch {
    /// Notes that all events up to a revision have arrived. Returns those that it has not had before.
    fn advance(&mut self, revision: Revision, model: &Model) -> Option<Vec<store::range::etcd::Event>> {
        let is_sound = self.unconfirmed.is_none()
            && !self.is_late
            && (self.create.start.max(self.next - 1)..=model.present().revision).contains(&revision);
        let first = std::mem::replace(&mut self.next, revision + 1);
        is_sound.then(|| model.events(&self.create, self.compacted, first, revision))
    }
}

impl Watcher {
    /// Returns whether it has waited for this stream.
    pub fn wake(&mut self, stream: Stream) -> bool {
        self.stream == Some(stream) && std::mem::take(&mut self.is_waiting)
    }

    /// Takes a response. Returns whether it is right, and the rule for it.
    fn take(&mut self, Response { id, revision, news }: &Response, model: &Model) -> (bool, &'static str) {
        let is_complete = |watch: &mut Watch| watch.advance(*revision, model).is_some_and(|of| of.is_empty());
        let progress = "etcd progress follows all events up to it, and the start of the watch";
        match (news, self.watches.get_mut(id)) {
            (News::Progress, None) if *id == NO_WATCH => {
                (self.watches.values_mut().all(is_complete), progress)
            }
            (News::Progress, Some(watch)) => (watch.create.with_progress && is_complete(watch), progress),
            (News::Created, Some(watch)) => (
                watch.unconfirmed.take() == Some(*revision),
                "an etcd watch begins at the revision of its node",
            ),
            (News::Events { events, is_fragment: false }, Some(watch)) => (
                !events.is_empty() && watch.advance(*revision, model).as_ref() == Some(events),
                "an etcd watch delivers the history of its keys",
            ),
            (News::Compacted(oldest), Some(watch)) => {
                let state = model.present();
                let is_gone = (watch.is_late || watch.next <= state.threshold)
                    && (watch.next + 1..=state.compacted).contains(oldest);
                self.watches.remove(id);
                (is_gone, "an etcd watch only ends if its events are gone")
            }
            (News::Canceled(reason), Some(watch)) if reason.is_empty() && watch.is_canceled => {
                (self.watches.remove(id).is_some(), "")
            }
            _ => (false, "an answer fits its request"),
        }
    }
}

impl World {
    /// A watcher opens a stream, or makes a request on it.
    pub(super) fn act_on_stream(&mut self, at: usize) -> Result<(), Violation> {
        let (is_ending, watcher) = (self.is_etcd_quiet(), &self.etcd.watchers[at]);
        if is_ending && watcher.watches.is_empty() {
            self.close_stream(at);
            self.etcd.watchers[at].is_done = true;
            return Ok(());
        }
        let stream = watcher.stream;
        let pause = self.rng.client.below(self.plan.election / 2);
        self.etcd_after(pause, Event::Act { watcher: at });
        let Some((host, process, id)) = stream else { return self.open_stream(at) };
        let members = &self.monitor.first().members.members;
        let breaks = match self.healing {
            None => self.rng.client.per_mille(100),
            Some(_) => self.hosts[host].disk.node().is_none_or(|node| !members.contains_key(&node)),
        };
        if breaks || !self.runs(host, process) {
            self.close_stream(at);
            return self.open_stream(at);
        }
        if self.hosts[host].paused {
            return Ok(());
        }
        self.drive_streams(host)?;
        let (now, is_waiting) = (Time::from_nanos(self.now), self.etcd.watchers[at].is_waiting);
        let Some(server) = self.server(host, process) else { return Ok(()) };
        let overslept = is_waiting.then(|| server.streams.poll_response(now, id)).flatten();
        ensure(overslept.is_none(), "an etcd stream wakes its reader", || format!("{overslept:?}"))?;
        if server.streams.accepts_request(id) {
            let request = self.choose_on_stream(at, is_ending);
            self.request_on_stream(at, request);
        }
        self.drive_streams(host)
    }

    fn choose_on_stream(&mut self, at: usize, is_ending: bool) -> Request {
        let (watcher, revision) = (&mut self.etcd.watchers[at], self.monitor.etcd.present().revision);
        let count = watcher.watches.len();
        let choice = if is_ending { None } else { Some(self.rng.client.below(10)) };
        let may_end =
            |watch: &Watch| !watch.is_canceled && choice.map_or(watch.next > revision, |of| of == 0);
        if let Some((id, watch)) = watcher.watches.iter_mut().find(|(_, watch)| may_end(watch)) {
            watch.is_canceled = true;
            return Request::Cancel(*id);
        }
        if choice.is_none_or(|choice| count >= WATCHES || count > 0 && choice > 4) {
            return Request::Progress;
        }
        watcher.last_id += 1;
        let id = watcher.last_id;
        Request::Create(self.draw_etcd().watch(id))
    }

    fn request_on_stream(&mut self, at: usize, request: Request) {
        let watcher = &mut self.etcd.watchers[at];
        let Some(stream @ (host, _, id)) = watcher.stream else { return };
        let Some(server) = self.etcd.servers.get_mut(&host) else { return };
        self.trace.note(self.now, [33, at as u64, host as u64, 0], || {
            format!("etcd watcher {at} sends to h{host}: {request:?}")
        });
        if let Request::Create(create) = &request {
            let (start, has) = (create.start, server.revisions);
            let watch = Watch {
                create: create.clone(),
                next: if start == 0 { has.current + 1 } else { start },
                unconfirmed: Some(has.current),
                compacted: has.compacted,
                is_late: start != 0 && start < has.compacted,
                is_canceled: false,
            };
            watcher.watches.insert(create.id, watch);
        }
        server.streams.request(id, request);
        if watcher.wake(stream) {
            self.etcd_after(0, Event::Read { watcher: at });
        }
    }

    fn open_stream(&mut self, at: usize) -> Result<(), Violation> {
        let hosts: Vec<_> = (0..self.hosts.len())
            .filter(|host| self.hosts[*host].is_live() && self.status(*host).is_some())
            .collect();
        let Some(&host) = hosts.get(self.rng.client.index(hosts.len())) else { return Ok(()) };
        self.start_server(host)?;
        let (now, process) = (Time::from_nanos(self.now), self.hosts[host].process);
        let requires_leader = self.rng.client.coin();
        let Some(server) = self.server(host, process) else { return Ok(()) };
        let id = server.streams.open(now, requires_leader);
        let id = id.map_err(|error| Violation::new("clients are refused for a reason", error.to_string()))?;
        let watcher = &mut self.etcd.watchers[at];
        (watcher.stream, watcher.is_waiting) = (Some((host, process, id)), true);
        for watch in std::mem::take(&mut watcher.watches).into_values().filter(|watch| !watch.is_canceled) {
            let is_behind = self.etcd.servers[&host].revisions.current < watch.next - 1;
            self.coverage.hit_if(is_behind, Mark::EtcdResumedBehind);
            self.request_on_stream(at, Request::Create(Create { start: watch.next, ..watch.create }));
        }
        self.drive_streams(host)
    }

    fn close_stream(&mut self, at: usize) {
        if let Some((host, process, id)) = self.etcd.watchers[at].stream.take()
            && let Some(server) = self.server(host, process)
        {
            server.streams.close(id);
        }
    }

    /// A watcher reads its next response, or waits for it.
    pub(super) fn read_stream(&mut self, at: usize) -> Result<(), Violation> {
        let Some((host, process, id)) = self.etcd.watchers[at].stream else { return Ok(()) };
        if self.hosts[host].paused {
            self.etcd_after(self.plan.election / 4, Event::Read { watcher: at });
            return Ok(());
        }
        let now = Time::from_nanos(self.now);
        let Some(server) = self.server(host, process) else { return Ok(()) };
        let (response, was_disturbed) = (server.streams.poll_response(now, id), server.was_disturbed);
        self.etcd.watchers[at].is_waiting = response.is_none();
        if let Some(response) = &response {
            self.trace
                .note(self.now, [34, at as u64, 0, 0], || format!("etcd watcher {at} receives {response:?}"));
        }
        match response {
            None => {}
            Some(Ok(response)) => self.take_from_stream(at, &response)?,
            Some(Err(error)) => {
                let is_justified = match &error {
                    WatchError::Unavailable => was_disturbed,
                    WatchError::Refused(error) => {
                        matches!(
                            error,
                            RequestError::NoLeader | RequestError::Busy { .. } | RequestError::Removed
                        )
                    }
                };
                ensure(is_justified, "an etcd stream ends for a reason", || {
                    format!("{:?} receives: {error}", self.etcd.watchers[at])
                })?;
                self.close_stream(at);
            }
        }
        self.drive_streams(host)
    }

    fn take_from_stream(&mut self, at: usize, response: &Response) -> Result<(), Violation> {
        let (watcher, model) = (&mut self.etcd.watchers[at], &self.monitor.etcd);
        let (is_running, watches) =
            (watcher.watches.get(&response.id).is_some_and(|watch| !watch.is_late), watcher.watches.len());
        let (is_right, rule) = watcher.take(response, model);
        ensure(is_right, rule, || format!("{response:?} leads to {watcher:?} in {:?}", model.present()))?;
        match response.news {
            News::Events { .. } => self.coverage.hit(Mark::EtcdWatched),
            News::Progress if response.id == NO_WATCH => {
                self.coverage.hit_if(watches > 1, Mark::EtcdProgress)
            }
            News::Progress => self.coverage.hit(Mark::EtcdNotified),
            News::Compacted(_) => self.coverage.hit_if(is_running, Mark::EtcdWatchOvertaken),
            _ => {}
        }
        let is_slow = self.healing.is_none() && self.rng.client.per_mille(30);
        let pause = self.rng.client.below(if is_slow { 3 * self.plan.election } else { 1_000_000 });
        self.etcd_after(pause, Event::Read { watcher: at });
        Ok(())
    }
}
