//! Clients of the etcd keyspace.
//!
//! ```text
//!   model     the keyspace as a list of revisions, and what etcd does with a command
//!   workload  draws commands, reads and watches
//!   clients   send commands, and read the copy of any host
//!   check     compares their answers and the log with the model
//!   servers   the streams of watches that each process serves
//!   watchers  clients with several watches on a stream
//! ```

mod check;
mod clients;
mod model;
mod servers;
mod watchers;
mod workload;

pub(super) use model::Model;

use std::collections::BTreeMap;

use storage::engine::{Cursor, Engine, View};
use storage::key::etcd::tables_span;
use store::command::request::{self, Response, Token};

use super::event;
use super::world::World;
use crate::kit::Violation;

/// The number of clients that watch.
const WATCHERS: usize = 2;

/// The clients, and the parts of the processes that serve them.
#[derive(Debug, Default)]
pub struct Etcd {
    clients: clients::Clients,
    /// By host.
    servers: BTreeMap<usize, servers::Server>,
    watchers: [watchers::Watcher; WATCHERS],
}

/// Something that happens to them.
#[derive(Clone, Debug)]
pub enum Event {
    /// The clients make their next requests.
    Send,
    /// A watcher opens a stream, or makes a request on it.
    Act { watcher: usize },
    /// A watcher reads its next response.
    Read { watcher: usize },
    /// The timer of a host's streams fires.
    Tick { host: usize },
    /// Another thread has read the history for those streams.
    Answered { host: usize, process: u64, token: Token, answer: Box<request::Result<Response>> },
}

impl World {
    /// Starts the clients, if the plan has any.
    pub(super) fn schedule_etcd(&mut self) {
        if self.plan.etcd.is_some() {
            self.etcd_after(self.plan.election, Event::Send);
            (0..WATCHERS).for_each(|watcher| self.etcd_after(self.plan.election, Event::Act { watcher }));
        }
    }

    fn etcd_after(&mut self, pause: u64, event: Event) {
        self.queue.push(self.now + pause, event::Event::Etcd(event));
    }

    pub(super) fn dispatch_etcd(&mut self, event: Event) -> Result<(), Violation> {
        match event {
            Event::Send => self.send_etcd(),
            Event::Act { watcher } => self.act_on_stream(watcher),
            Event::Read { watcher } => self.read_stream(watcher),
            Event::Tick { host } => self.tick_streams(host),
            Event::Answered { host, process, token, answer } => {
                self.history_read(host, process, token, *answer)
            }
        }
    }

    /// Returns whether no more keys will change.
    fn is_etcd_quiet(&self) -> bool {
        self.etcd.clients.are_done() && self.monitor.etcd.present().leases.is_empty()
    }

    /// Returns what is missing before the run can end on these members.
    pub(super) fn etcd_unsettled(&self, mut members: impl Iterator<Item = usize>) -> Option<String> {
        self.plan.etcd?;
        let (model, state) = (&self.monitor.etcd, self.monitor.etcd.present());
        if !self.is_etcd_quiet() {
            return Some(format!("etcd's clients are not served, or leases have not ended: {state:?}"));
        }
        if let Some(watcher) = self.etcd.watchers.iter().find(|watcher| !watcher.is_done) {
            return Some(format!("{watcher:?} has not reached revision {}", state.revision));
        }
        if state.threshold < state.compacted - 1 {
            return Some(format!("the GC threshold does not follow the compaction: {state:?}"));
        }
        let needed = model.records();
        members.find_map(|host| {
            let (view, span) = (self.hosts[host].disk.engine.view(), tables_span());
            let (mut cursor, mut records) = (view.cursor(&span), 0);
            let mut moved = cursor.seek(&span.start);
            while moved.is_ok() && cursor.entry().is_some() {
                (records, moved) = (records + 1, cursor.next());
            }
            (records != needed).then(|| format!("h{host} has {records} records instead of {needed}"))
        })
    }
}
