//! Gets timestamps from the timestamp oracle, which is the leader of the system range.

mod client;
mod stock;

pub(super) use client::OracleClient;

use std::sync::Arc;

use raft::RangeId;
use storage::engine::Engine;
use storage::log_store::LogReader;

use super::Store;
use super::replicas::Replicas;
use super::scheduler::{Alone, Duty, Workers};
use crate::command::control::{ControlMessage, TimestampBlock};
use crate::command::layout::Layout;
use crate::command::request::{RequestError, Response, Token};
use crate::mutant::{Mutant, planted};
use crate::replica::{Now, SHORT_MILLIS};

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Answers [`Request::Begin`](crate::command::request::Request::Begin) with a timestamp from the next request.
    pub(super) fn begin(&mut self, token: Token) {
        if planted(Mutant::BeginsInThePast) {
            self.outbox.respond(token, Response::Begun(self.oracle.issued()));
        } else if !self.oracle.add_begin(token, self.settings.waiting) {
            let what = "too many transactions are waiting to begin";
            self.outbox.refuse(token, RequestError::Busy { what, delay_millis: SHORT_MILLIS });
        }
    }

    /// Uses a block that has arrived, and sends the next request. If this node is the oracle and has a lease, the
    /// answer comes at once.
    pub(super) fn poll_oracle(&mut self, now: Now, workers: &mut dyn Workers<L, E>) {
        self.use_block(now, workers);
        self.oracle.add_ranges(self.outbox.need_timestamps.drain(..));
        let layout = self.layout_for_prefetch();
        if let Some(layout) = &layout {
            self.use_prefetched(now, layout);
        }
        if self.is_request_due(now) {
            let prefetch_for = layout.filter(|_| self.oracle.stock.has_ranges());
            let is_open =
                self.oracle.open(now.time, self.membership.boot(), prefetch_for, |range, request| {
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
    pub(super) fn is_oracle_due(&mut self, now: Now) -> bool {
        // Jobs that have just been queued may find prefetched timestamps.
        let may_find_prefetched = !self.outbox.need_timestamps.is_empty() && self.oracle.stock.has_ranges();
        self.oracle.add_ranges(self.outbox.need_timestamps.drain(..));
        may_find_prefetched || self.is_request_due(now) || self.usable_block().is_some()
    }

    fn is_request_due(&self, now: Now) -> bool {
        self.oracle.request_due().is_some_and(|due| due <= now.time)
    }

    /// Has a request repeated that may have been lost, or gives it up. Also keeps the prefetched timestamps fresh.
    pub(super) fn tend_oracle_client(&mut self, now: Now) {
        if let Some(number) = self.oracle.check_timeout(now.time, &self.settings) {
            self.counters.timestamp_timeouts += 1;
            self.close_requests(now, number, None, &mut Alone);
        }
        let layout = self.layout_for_prefetch();
        let needs = |range| layout.as_ref().is_some_and(|layout| leads_local(&self.replicas, range, layout));
        self.oracle.stock.renew(needs);
    }

    /// Returns the layout if it has local rules, and the oracle is not in the region of this node.
    fn layout_for_prefetch(&self) -> Option<Arc<Layout>> {
        let system = self.replicas.system()?;
        let layout = Some(system.state().layout()).filter(|layout| layout.regions.has_local())?;
        let region = layout.regions.of(self.membership.node());
        system.leader().is_none_or(|oracle| layout.regions.of(oracle) != region).then(|| Arc::clone(layout))
    }

    /// Does the local writes that wait for the next request.
    fn use_prefetched(&mut self, now: Now, layout: &Arc<Layout>) {
        let waiting = self.oracle.waiting().iter().copied();
        for range in waiting.filter(|range| leads_local(&self.replicas, *range, layout)).collect::<Vec<_>>() {
            self.oracle.stock.add_range(range);
            let lifetime = self.settings.raft.election_timeout;
            let Some(before) = self.oracle.stock.get(now.time, layout, lifetime) else { continue };
            let mut rest = before;
            let used = self
                .with(now, range, |replica, context, out| replica.use_prefetched(context, &mut rest, out));
            self.fail(used.unwrap_or(Ok(())));
            if rest.left < before.left {
                self.counters.local_writes += u64::from(before.left - rest.left);
                self.oracle.prefetched_used(rest);
            }
        }
    }

    /// Returns a block once the copy of the system range is as new. Jobs read sessions and members from it.
    fn usable_block(&mut self) -> Option<(u64, TimestampBlock)> {
        let applied = self.replicas.first()?.state().applied().position.index;
        self.oracle.block(|block| applied >= block.applied || planted(Mutant::BlockBeforeSystemCopy))
    }

    fn use_block(&mut self, now: Now, workers: &mut dyn Workers<L, E>) {
        if let Some((number, block)) = self.usable_block() {
            self.close_requests(now, number, Some(block), workers);
        }
    }

    /// Gives each range its own part of the block, or tells it that there is none.
    fn close_requests(
        &mut self,
        now: Now,
        number: u64,
        block: Option<TimestampBlock>,
        workers: &mut dyn Workers<L, E>,
    ) {
        let closed = self.oracle.close(number, block);
        let duties =
            closed.shares.iter().map(|&(range, share)| (range, Duty::UseBlock(closed.number, share)));
        for done in self.work(now, duties, workers) {
            self.note_result(&done);
        }
        self.outbox.clients.responses.extend(self.oracle.finish(closed));
    }
}

/// Returns whether this node leads a range that lies under a local rule.
fn leads_local(replicas: &Replicas, range: RangeId, layout: &Layout) -> bool {
    replicas
        .get(range)
        .is_some_and(|of| of.leads() && layout.regions.is_local(&of.state().descriptor().bounds()))
}
