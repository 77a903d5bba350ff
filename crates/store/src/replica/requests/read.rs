//! Serves reads from the MVCC versions of a range, once their consistency allows it.

use keys::Timestamp;
use raft::ReadError;
use storage::engine::{Engine, View};

use super::read_queue::{HeldResponse, Waiting};
use crate::command::request::{
    Call, Consistency, Limits, Query, Read, Request, RequestError, Response, Scan, Token,
};
use crate::mutant::{Mutant, planted};
use crate::range::read::{Admission, Current, Reader, admit};
use crate::range::{RangeError, Tick};
use crate::replica::error::{not_read, refusal};
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, StoreFault};

/// Examining a key delays other requests about as much as returning this many bytes.
const LOOKED_AT_BYTES: usize = 64;

impl Replica {
    pub(in crate::replica) fn read<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        Read { query, consistency }: Read,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        if let Err(error) = self.check_read(context, &query) {
            out.refuse(token, error);
            return Ok(());
        }
        let applied = self.state.applied().timestamp;
        if let Query::Changes(changes) = &query {
            if let Err(error) = self.check_changes(context, changes) {
                out.refuse(token, error);
                return Ok(());
            }
            if !matches!(consistency, Consistency::Snapshot(until) if until > applied.max(changes.after)) {
                return self.serve_read(context, token, query, consistency, out);
            }
        }
        if self.is_for_leader(context, &query, consistency) {
            return self.read_as_leader(context, token, Read { query, consistency }, out);
        }
        let at_once = match consistency {
            Consistency::Linearizable | Consistency::Latest => false,
            Consistency::Snapshot(at) if at > applied && self.leads() => {
                return self.read_after_tick(context, token, query, at, out);
            }
            Consistency::Snapshot(at) if at > applied && planted(Mutant::FollowerTellsFuture) => {
                out.refuse(token, RequestError::InTheFuture { timestamp: at, latest: applied });
                return Ok(());
            }
            Consistency::Snapshot(at) => at <= applied || planted(Mutant::FollowerReadsAhead),
            Consistency::Stale(bound) => {
                self.pending.reads.staleness(context.now.time).is_some_and(|staleness| staleness <= bound)
            }
        };
        if at_once {
            if let Consistency::Stale(bound) = consistency
                && !self.leads()
                && self.pending.reads.begin_renewal(context.now.time, bound)
            {
                // If this fails, a later read asks for itself.
                let _ = self.confirm(context, Waiting::Renewal);
            }
            return self.serve_read(context, token, query, consistency, out);
        }
        if let Err(error) = self.confirm(context, Waiting::Read { token, query, consistency }) {
            out.refuse(token, error);
        }
        Ok(())
    }

    /// Checks that the engine has the data of this replica. Only a planted bug `ignores_install`.
    pub(in crate::replica) fn check_readable(&self, ignores_install: bool) -> Result<(), RequestError> {
        if self.group.has_lost_disk() {
            return Err(RequestError::NotLeader { leader: None });
        }
        if self.snapshots.is_installing() && !ignores_install {
            let what = "this node is installing a snapshot";
            return Err(RequestError::Busy { what, delay_millis: 1_000 });
        }
        Ok(())
    }

    fn check_read<L, E>(&self, context: &Context<'_, L, E>, query: &Query) -> Result<(), RequestError> {
        self.check_readable(planted(Mutant::ReadDuringInstall))?;
        if self.pending.reads.len() >= context.settings.waiting {
            return Err(RequestError::Busy {
                what: "too many reads are waiting",
                delay_millis: SHORT_MILLIS,
            });
        }
        let limit = context.settings.limits.key_bytes;
        match query {
            Query::Get { key } if key.is_empty() => {
                Err(RequestError::Invalid { what: "a key is empty: keys have at least one byte".into() })
            }
            Query::Get { key } if key.len() > limit => {
                Err(RequestError::TooLarge { what: "a key", size: key.len(), limit })
            }
            _ => Ok(()),
        }
    }

    /// Requests a confirmed read index.
    pub(in crate::replica) fn confirm<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        waiting: Waiting,
    ) -> Result<(), RequestError> {
        let id = self.pending.reads.admit(&waiting, context.settings)?;
        self.wake(context);
        self.group
            .read_index(context.now.time, id, waiting.confirmation())
            .map_err(|error| not_read(error, self.group.leader()))?;
        self.pending.reads.await_index(id, context.now.time, waiting);
        Ok(())
    }

    /// Serves a read on the leader at a timestamp that is not applied yet, once an entry at or above it is applied.
    fn read_after_tick<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        query: Query,
        at: Timestamp,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let tick = self.evaluate(context, |evaluator, clock| {
            // A follower with a faster disk may already have returned what is still in flight here.
            Ok(match admit(at, evaluator.overlay.timestamp(), clock.0)? {
                Admission::Now => None,
                Admission::AfterTick if planted(Mutant::ReadAhead) => None,
                Admission::AfterTick => match evaluator.tick(at, clock)? {
                    Tick::Propose(proposal) => Some(proposal),
                    Tick::InFlight(_) => None,
                },
            })
        })?;
        match tick.and_then(|proposal| self.propose(context, proposal, None)) {
            Ok(()) if planted(Mutant::ReadAhead) => {
                self.serve_read(context, token, query, Consistency::Snapshot(at), out)?;
            }
            Ok(()) => self.pending.reads.await_timestamp(at, token, query),
            Err(refused) => self.refuse(context, token, refused, out),
        }
        Ok(())
    }

    /// Continues a read or response whose read index is confirmed and applied.
    pub(in crate::replica) fn read_ready<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        id: u64,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let Some((asked, waiting)) = self.pending.reads.take_confirmed(id, context.now.time) else {
            return Ok(());
        };
        let (token, query, consistency) = match waiting {
            Waiting::Response(response) => {
                self.pending.reads.hold_as(id, response, self.state.applied().position.index, out);
                return Ok(());
            }
            Waiting::LeaderRead { token, read, on } if on <= self.state.applied().position.index => {
                return self.serve_read(context, token, read.query, read.consistency, out);
            }
            Waiting::LeaderRead { token, read, on } => {
                self.pending.reads.await_entry(id, on, token, read);
                return Ok(());
            }
            Waiting::CatchUp(token) => {
                out.respond(token, Response::Done);
                return Ok(());
            }
            Waiting::Begin(token) => {
                // After the first split, only the oracle knows the present.
                if self.state.kind().is_oracle() {
                    out.router.returned.push(Call::new(token, Request::Begin));
                } else {
                    out.respond(token, Response::Begun(self.state.applied().timestamp));
                }
                return Ok(());
            }
            Waiting::TimestampRequest(from, request) => {
                self.timestamp_request_confirmed(from, request);
                return Ok(());
            }
            Waiting::Renewal => return Ok(()),
            Waiting::Read { token, query, consistency } => (token, query, consistency),
        };
        let refused = match consistency {
            Consistency::Linearizable | Consistency::Latest => None,
            Consistency::Snapshot(at) if at > self.state.applied().timestamp => {
                // Only a leader can tell whether the timestamp is too far ahead.
                Some(RequestError::NotLeader { leader: self.group.leader() })
            }
            Consistency::Snapshot(_) => None,
            Consistency::Stale(bound) => {
                (context.now.time.since(asked) > bound).then_some(RequestError::TooStale)
            }
        };
        match refused {
            Some(error) => {
                out.refuse(token, error);
                Ok(())
            }
            None => self.serve_read(context, token, query, consistency, out),
        }
    }

    /// Handles a read that the core gave up.
    pub(in crate::replica) fn read_failed(&mut self, id: u64, error: ReadError, out: &mut Outbox) {
        let Some((_, waiting)) = self.pending.reads.take(id) else { return };
        match waiting {
            Waiting::Response(response) => {
                out.refuse(response.token, RequestError::NotLeader { leader: self.group.leader() });
            }
            Waiting::Read { token, consistency: Consistency::Stale(_), .. } => {
                out.refuse(token, RequestError::TooStale)
            }
            Waiting::Read { token, .. }
            | Waiting::LeaderRead { token, .. }
            | Waiting::CatchUp(token)
            | Waiting::Begin(token) => out.refuse(token, not_read(error, self.group.leader())),
            Waiting::TimestampRequest(..) | Waiting::Renewal => {}
        }
    }

    /// Releases the responses and reads that waited for the entries that are now applied.
    pub(in crate::replica) fn reads_applied<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let applied = self.state.applied();
        self.pending.reads.release_responses(applied.position.index, out);
        while let Some((token, read)) = self.pending.reads.pop_applied(applied) {
            self.serve_read(context, token, read.query, read.consistency, out)?;
        }
        Ok(())
    }

    /// Responds when the entries that the response depends on are applied, without confirming the leadership.
    pub(in crate::replica) fn respond_when_applied(&mut self, response: HeldResponse, out: &mut Outbox) {
        self.pending.reads.hold(response, self.state.applied().position.index, out);
    }

    /// Serves a read, or keeps it for the next output if this one is full.
    pub(super) fn serve_read<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        query: Query,
        consistency: Consistency,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        if self.pending.reads.are_late() || !out.clients.response_bytes.has_room(context.settings) {
            self.pending.reads.push_late(token, query, consistency);
            return Ok(());
        }
        self.answer_read(context, token, &query, consistency, out)
    }

    /// Serves the reads that did not fit into the last output, as far as they fit into this one.
    pub(in crate::replica) fn serve_late_reads<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        while out.clients.response_bytes.has_room(context.settings) {
            let Some((token, query, consistency)) = self.pending.reads.pop_late() else { break };
            // The confirmation is still valid, but the data may be gone by now, for example while a snapshot is
            // installed.
            match self.check_read(context, &query) {
                Ok(()) => self.answer_read(context, token, &query, consistency, out)?,
                Err(error) => out.refuse(token, error),
            }
        }
        Ok(())
    }

    fn answer_read<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        query: &Query,
        consistency: Consistency,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        // The range may have been split or frozen while the read waited.
        let has_left = !self.state.descriptor().contains(query.position())
            || self.is_frozen()
            || matches!(consistency, Consistency::Stale(_))
                && self.is_for_leader(context, query, consistency);
        if has_left && !planted(Mutant::BoundsOnlyOnArrival) {
            out.router.returned.push(Call::read(token, query.clone(), consistency));
            return Ok(());
        }
        let timestamp = match consistency {
            Consistency::Snapshot(at) => at,
            Consistency::Linearizable | Consistency::Latest | Consistency::Stale(_) => {
                self.state.applied().timestamp
            }
        };
        let mut looked_at = 0;
        let threshold = || self.state.gc_threshold();
        let read = match query {
            Query::Get { key } => Reader::new(&Current(context.engine), timestamp, threshold)
                .get(key)
                .map(|found| Response::Value { timestamp, found }),
            Query::Scan(scan) => {
                let view = self.tombstone_spans.view(context.engine.view());
                self.scan(&view, scan, timestamp, &context.settings.limits, &mut looked_at)
            }
            Query::Changes(changes) => {
                let looked_at = self.answer_changes(context, token, changes, consistency, out)?;
                out.clients.response_bytes.add(looked_at * LOOKED_AT_BYTES);
                return Ok(());
            }
        };
        match read {
            Ok(response) => match &self.locks_over(query, consistency, &response)[..] {
                [] => self.respond_unless_hidden(context, token, (query, consistency), response, out)?,
                locks => {
                    self.read_after(context, locks, token, Read { query: query.clone(), consistency }, out)
                }
            },
            Err(error) => out.refuse(token, refusal(error)?),
        }
        out.clients.response_bytes.add(looked_at * LOOKED_AT_BYTES);
        Ok(())
    }

    /// Reads a page, which ends with the range.
    fn scan<V: View>(
        &self,
        view: &V,
        scan: &Scan,
        timestamp: Timestamp,
        limits: &Limits,
        looked_at: &mut usize,
    ) -> Result<Response, RangeError> {
        let bound = self.state.descriptor().left_by(scan).filter(|_| !planted(Mutant::PageBeyondRange));
        let within = match bound.cloned() {
            Some(start) if scan.reverse => Scan { start, ..scan.clone() },
            Some(end) => Scan { end, ..scan.clone() },
            None => scan.clone(),
        };
        let reader = Reader::new(view, timestamp, || self.state.gc_threshold());
        let mut page = reader.scan(&within, limits, looked_at)?;
        page.resume = page.resume.or_else(|| bound.cloned());
        Ok(Response::Page { timestamp, page })
    }
}
