//! Outputs of the store.

use raft::RangeId;

use super::Store;
use super::admin::{AdminError, AdminReply};
use super::envelope::{self, NodeEnvelope};
use super::log_writes::BatchSeq;
use crate::engine::Engine;
use crate::log_store::{LogBatch, LogReader};
use crate::replica::{Gathered, Host, Now, SnapshotEvent, StoreFault};
use crate::request::{self, Reply, Token};

/// Work for the caller. All parts may run in parallel; a caller that runs them one by one should keep this order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Output {
    /// Envelopes to send. None of them has to wait for `log`.
    pub envelopes: Vec<NodeEnvelope>,
    /// A log batch to make durable, in the order of the sequence numbers. Then call [`Store::log_persisted`].
    pub log: Option<(BatchSeq, LogBatch)>,
    /// Replies to clients.
    pub replies: Vec<(Token, request::Result<Reply>)>,
    /// Replies to administrators.
    pub admin: Vec<(Token, Result<AdminReply, AdminError>)>,
    /// Events for the snapshot carrier.
    pub snapshots: Vec<SnapshotEvent>,
    /// Flush the data engine, which may overlap with further calls to the store. Then call [`Store::flushed`].
    pub flush: bool,
    /// Stop the process. The output contains nothing else, and no output follows it.
    pub fault: Option<StoreFault>,
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Returns the work that has come up since the last call, or `None` if there is none. Call this until it returns
    /// `None`, passing in any new input between calls.
    pub fn poll_output(&mut self, now: Now) -> Option<Output> {
        for range in std::mem::take(&mut self.dirty) {
            if self.fault.is_some() {
                break;
            }
            self.serve(now, range);
        }
        self.read_for_followers(now);
        if let Some(fault) = &self.fault {
            let fault = (!std::mem::replace(&mut self.fault_reported, true)).then(|| fault.clone());
            return fault.map(|fault| Output { fault: Some(fault), ..Output::default() });
        }
        let output = self.take(now);
        (!self.dirty.is_empty() || output != Output::default()).then_some(output)
    }

    /// The range stays dirty if it has more work to do.
    fn serve(&mut self, now: Now, range: RangeId) {
        let Self { log, engine, settings, peers, gathered, .. } = self;
        let Some(replica) = self.replicas.get_mut(&range) else { return };
        let served = replica.serve(&Host { now, log, engine, settings, peers }, gathered);
        self.deadlines.schedule(range, replica.next_deadline());
        match served {
            Ok(true) => {}
            Ok(false) => {
                self.dirty.insert(range);
            }
            Err(fault) => self.fail(Err(fault)),
        }
    }

    fn take(&mut self, now: Now) -> Output {
        let gathered = std::mem::take(&mut self.gathered);
        let Gathered {
            messages,
            mut items,
            writes,
            replies,
            changes,
            snapshots,
            applied_entries,
            applied_bytes,
            access_changed,
            ..
        } = gathered;
        self.flushing.applied(applied_entries, applied_bytes);
        if access_changed {
            // After a crash, the node must not let in callers that it has already locked out.
            self.flushing.hurry();
        }
        let cluster = self.identity.member.unwrap_or_default().0;
        let reported = (now.wall_millis, self.peers.spare_bytes(), self.settings.supported);
        let changed = changes.into_iter().map(|(token, result)| (token, Ok(AdminReply::Changed(result))));
        self.admin_replies.extend(changed);
        self.belonging.note(&mut items);
        let log = (!items.is_empty()).then(|| (self.writes.submit(writes), LogBatch { items }));
        Output {
            envelopes: envelope::close(messages, (cluster, self.peer()), reported),
            log,
            replies,
            admin: std::mem::take(&mut self.admin_replies),
            snapshots,
            flush: self.flushing.is_due(now.time, &self.settings, reported.1 == 0),
            fault: None,
        }
    }
}
