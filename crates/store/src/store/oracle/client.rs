//! The client of the timestamp oracle. It batches what all ranges that this node leads need, one request at a time.

use std::collections::BTreeSet;

use raft::{Boot, RangeId, Target, Time};

use crate::canary::{Canary, planted};
use crate::command::control::{RequestId, TimestampBlock, TimestampRequest};
use crate::command::request::{self, Reply, RequestError, Token};
use crate::replica::Settings;
use crate::types::Timestamp;

/// The requests of this boot.
#[derive(Debug, Default)]
pub(crate) struct OracleClient {
    /// The ranges that wait for the next request.
    waiting: BTreeSet<RangeId>,
    /// The clients that wait for it to begin a transaction. They share one timestamp.
    begins: Vec<Token>,
    in_flight: Option<InFlight>,
    last_number: u64,
    issued: Timestamp,
}

/// A request, and who waits for it.
#[derive(Debug)]
pub(super) struct InFlight {
    request: TimestampRequest,
    /// The ranges that have asked, each with the part of the request before its own.
    ranges: Vec<(RangeId, TimestampRequest)>,
    begins: Vec<Token>,
    since: Time,
    /// `None` if the request has to be sent, or sent again.
    sent_to: Option<Target>,
    block: Option<TimestampBlock>,
}

impl InFlight {
    /// Returns the ranges, each with its own part of the block.
    pub(super) fn shares(
        &self,
        block: Option<TimestampBlock>,
    ) -> impl Iterator<Item = (RangeId, Option<TimestampBlock>)> {
        let share = move |before| {
            block.map(|all| if planted(Canary::BlockNotDivided) { all } else { all.after(before) })
        };
        self.ranges.iter().map(move |(range, before)| (*range, share(before)))
    }
}

impl OracleClient {
    /// Returns the last timestamp that was used.
    pub(crate) fn issued(&self) -> Timestamp {
        self.issued
    }

    /// Adds ranges to the next request.
    pub(super) fn add_ranges(&mut self, ranges: impl Iterator<Item = RangeId>) {
        self.waiting.extend(ranges);
    }

    /// Adds a transaction that wants to begin, unless `limit` of them wait already. Returns whether it did.
    pub(super) fn add_begin(&mut self, token: Token, limit: usize) -> bool {
        let fits = self.begins.len() < limit;
        if fits {
            self.begins.push(token);
        }
        fits
    }

    pub(super) fn is_request_due(&self) -> bool {
        self.in_flight.is_none() && !(self.waiting.is_empty() && self.begins.is_empty())
    }

    /// Opens the request that is due. `ask` adds what a range needs. Returns false if nobody needs anything.
    pub(super) fn open(
        &mut self,
        now: Time,
        boot: Boot,
        mut ask: impl FnMut(RangeId, &mut TimestampRequest),
    ) -> bool {
        self.last_number += 1;
        let id = RequestId { boot, number: self.last_number };
        let begins = std::mem::take(&mut self.begins);
        let (mut request, mut ranges) = (TimestampRequest { id, timestamps: 0, ranges: 0 }, Vec::new());
        for range in std::mem::take(&mut self.waiting) {
            ranges.push((range, request));
            ask(range, &mut request);
        }
        request.timestamps += u32::from(!begins.is_empty());
        if request.timestamps > 0 {
            self.in_flight =
                Some(InFlight { request, ranges, begins, since: now, sent_to: None, block: None });
        }
        self.in_flight.is_some()
    }

    /// Returns the request if it is unanswered, and has yet to be sent to this `oracle`.
    pub(super) fn send_to(&mut self, oracle: Option<Target>) -> Option<TimestampRequest> {
        let open = self.in_flight.as_mut().filter(|open| open.block.is_none())?;
        (std::mem::replace(&mut open.sent_to, oracle) != oracle).then_some(open.request)
    }

    /// Returns whether the request has been open for an election timeout. Before that, it is sent again now and then.
    pub(super) fn check_timeout(&mut self, now: Time, settings: &Settings) -> bool {
        let Some(open) = &mut self.in_flight else { return false };
        let waited = now.since(open.since);
        if waited >= settings.raft.heartbeat / 2 {
            open.sent_to = None;
        }
        waited >= settings.raft.election_timeout
    }

    /// Takes a block, unless its request is over.
    pub(crate) fn granted(&mut self, block: TimestampBlock) {
        if let Some(open) = &mut self.in_flight
            && (open.request.id == block.id || planted(Canary::LateBlockCounts))
        {
            open.block.get_or_insert(block);
        }
    }

    pub(super) fn block(&self) -> Option<TimestampBlock> {
        self.in_flight.as_ref()?.block
    }

    /// Ends the request. Its ranges use their shares, and then [`OracleClient::finish`] follows.
    pub(super) fn close(&mut self) -> Option<InFlight> {
        self.in_flight.take()
    }

    /// Notes that the ranges have used the block. Returns the replies to the transactions, which begin at its last
    /// timestamp.
    pub(super) fn finish(
        &mut self,
        closed: InFlight,
        block: Option<TimestampBlock>,
    ) -> impl Iterator<Item = (Token, request::Result<Reply>)> {
        let last = block.map(|block| Timestamp(block.after(&closed.request).timestamp.0.saturating_sub(1)));
        self.issued = self.issued.max(last.unwrap_or_default());
        closed
            .begins
            .into_iter()
            .map(move |token| (token, last.map(Reply::Begun).ok_or(RequestError::NoLeader)))
    }
}
