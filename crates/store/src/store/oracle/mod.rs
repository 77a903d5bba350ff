//! Gets timestamps from the timestamp oracle, which is the leader of the system range.

mod client;

pub(super) use client::OracleClient;

use super::Store;
use super::scheduler::{Alone, Duty, Workers};
use crate::canary::{Canary, planted};
use crate::command::control::{ControlMessage, TimestampBlock};
use crate::command::request::{Reply, RequestError, Token};
use crate::replica::{Now, SHORT_MILLIS};
use crate::storage::engine::Engine;
use crate::storage::log_store::LogReader;

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Answers [`Request::Begin`](crate::command::request::Request::Begin) with a timestamp from the next request.
    pub(super) fn begin(&mut self, token: Token) {
        if planted(Canary::BeginsInThePast) {
            self.outbox.reply(token, Reply::Begun(self.oracle.issued()));
        } else if !self.oracle.add_begin(token, self.settings.waiting) {
            let what = "too many transactions are waiting to begin";
            self.outbox.refuse(token, RequestError::Busy { what, delay_millis: SHORT_MILLIS });
        }
    }

    /// Uses a block that has arrived, and sends the next request. If this node is the oracle and has a lease, the
    /// answer comes at once.
    pub(super) fn poll_oracle(&mut self, now: Now, workers: &mut dyn Workers<L, E>) {
        self.use_block(now, workers);
        self.oracle.add_ranges(self.outbox.asking.drain(..));
        if self.oracle.is_request_due() {
            let is_open = self.oracle.open(now.time, self.membership.boot(), |range, request| {
                if let Some((replica, ..)) = self.replicas.enter(range) {
                    replica.ask(request);
                }
            });
            self.counters.timestamp_requests += u64::from(is_open);
        }
        if let Some(request) = self.oracle.send_to(self.replicas.system_leader()) {
            self.tell_system_leader(now, ControlMessage::TimestampRequest(request));
            self.serve_first(now);
            self.use_block(now, workers);
        }
    }

    /// Returns whether [`Store::poll_oracle`] has more to do.
    pub(super) fn is_oracle_due(&mut self) -> bool {
        self.oracle.add_ranges(self.outbox.asking.drain(..));
        self.oracle.is_request_due() || self.usable_block().is_some()
    }

    /// Has a request repeated that may have been lost, or gives it up.
    pub(super) fn check_timestamp_request(&mut self, now: Now) {
        if self.oracle.check_timeout(now.time, &self.settings) {
            self.counters.timestamp_timeouts += 1;
            self.close_request(now, None, &mut Alone);
        }
    }

    /// Returns the block once the copy of the system range is as new. Jobs read sessions and members from it.
    fn usable_block(&self) -> Option<TimestampBlock> {
        let block = self.oracle.block()?;
        let applied = self.replicas.first()?.state().applied().position.index;
        (applied >= block.applied || planted(Canary::BlockBeforeSystemCopy)).then_some(block)
    }

    fn use_block(&mut self, now: Now, workers: &mut dyn Workers<L, E>) {
        if let Some(block) = self.usable_block() {
            self.close_request(now, Some(block), workers);
        }
    }

    /// Gives each range its own part of the block, or tells it that there is none.
    fn close_request(&mut self, now: Now, block: Option<TimestampBlock>, workers: &mut dyn Workers<L, E>) {
        let Some(request) = self.oracle.close() else { return };
        let duties = request.shares(block).map(|(range, share)| (range, Duty::UseBlock(share)));
        for done in self.work(now, duties, workers) {
            self.note_result(&done);
        }
        self.outbox.replies.extend(self.oracle.finish(request, block));
    }
}
