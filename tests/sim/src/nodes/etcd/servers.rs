//! The streams of watches that a process serves from its own copy of the keyspace.

use raft::Time;
use store::command::etcd::Revisions;
use store::command::request::{self, Response, Token};
use store::range::RangeError;
use store::watch::etcd::Streams;

use super::Event;
use crate::kit::Violation;
use crate::nodes::coverage::Mark;
use crate::nodes::world::World;

#[derive(Debug)]
pub struct Server {
    pub process: u64,
    pub streams: Streams,
    /// The newest revisions that its store has had.
    pub revisions: Revisions,
    /// Whether the process has ever stood still, or been without a copy.
    pub was_disturbed: bool,
    driven_at: u64,
    timer: Option<u64>,
}

impl World {
    /// Lets the process of a host serve streams, unless it already does.
    pub(super) fn start_server(&mut self, host: usize) -> Result<(), Violation> {
        let process = self.hosts[host].process;
        if let Some(settings) = self.plan.etcd.filter(|_| self.server(host, process).is_none()) {
            let (streams, revisions) = (Streams::new(settings), Revisions::default());
            let server = Server {
                process,
                streams,
                revisions,
                was_disturbed: false,
                driven_at: self.now,
                timer: None,
            };
            self.etcd.servers.insert(host, server);
        }
        self.drive_streams(host)
    }

    /// Returns the streams of a process that still runs.
    pub(super) fn server(&mut self, host: usize, process: u64) -> Option<&mut Server> {
        let runs = self.runs(host, process);
        self.etcd.servers.get_mut(&host).filter(|server| runs && server.process == process)
    }

    pub(super) fn tick_streams(&mut self, host: usize) -> Result<(), Violation> {
        let timer = self.etcd.servers.get_mut(&host).and_then(|of| of.timer.take_if(|at| *at <= self.now));
        timer.map_or(Ok(()), |_| self.drive_streams(host))
    }

    pub(super) fn history_read(
        &mut self,
        host: usize,
        process: u64,
        token: Token,
        answer: request::Result<Response>,
    ) -> Result<(), Violation> {
        let now = Time::from_nanos(self.now);
        let Some(Server { streams, .. }) = self.server(host, process) else { return Ok(()) };
        let before = streams.status(now).1.overflows;
        streams.answered(now, token, answer);
        let has_overflowed = streams.status(now).1.overflows > before;
        self.coverage.hit_if(has_overflowed, Mark::EtcdWatchOverflowed);
        self.drive_streams(host)
    }

    /// Tells the streams of a host what its store has applied, reads for them, wakes their readers, and sets their timer.
    pub(in crate::nodes) fn drive_streams(&mut self, host: usize) -> Result<(), Violation> {
        let (state, now) = (&self.hosts[host], Time::from_nanos(self.now));
        let server =
            self.etcd.servers.get_mut(&host).filter(|of| of.process == state.process && !state.paused);
        let Some((server, store)) = server.zip(state.store.as_ref()) else { return Ok(()) };
        let (revisions, mut events) = (store.etcd_revisions(), Vec::new());
        server.was_disturbed |=
            self.now - std::mem::replace(&mut server.driven_at, self.now) > self.plan.election;
        if revisions.current >= server.revisions.current {
            server.revisions = revisions;
        }
        server.streams.observe(now, revisions, store.first_leader().is_some());
        for (token, read) in server.streams.poll_reads(now) {
            let reader = store.etcd_reader().inspect_err(|_| server.was_disturbed = true);
            let answer = match reader.map_err(RangeError::from).and_then(|reader| read.answer(&reader)) {
                Ok(response) => Box::new(Ok(response)),
                Err(RangeError::Refused(error)) => Box::new(Err(error)),
                Err(RangeError::Fatal(error)) => {
                    return Err(Violation::new(
                        "the data can be read",
                        format!("h{host}, {read:?}: {error}"),
                    ));
                }
            };
            let longest = if self.rng.client.per_mille(30) { self.plan.election / 2 } else { 500_000 };
            events.push((
                self.rng.client.below(longest),
                Event::Answered { host, process: state.process, token, answer },
            ));
        }
        for id in server.streams.take_ready() {
            let mut watchers = self.etcd.watchers.iter_mut();
            let woken = watchers.position(|watcher| watcher.wake((host, state.process, id)));
            events.extend(woken.map(|watcher| (0, Event::Read { watcher })));
        }
        let due = server.streams.next_deadline().map(|due| due.as_nanos().max(self.now + 1));
        if let Some(due) = due.filter(|due| server.timer.is_none_or(|timer| *due < timer)) {
            server.timer = Some(due);
            events.push((due - self.now, Event::Tick { host }));
        }
        events.into_iter().for_each(|(pause, event)| self.etcd_after(pause, event));
        Ok(())
    }
}
