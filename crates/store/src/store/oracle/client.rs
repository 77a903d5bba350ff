//! The client of the timestamp oracle. It batches what all ranges that this node leads need.
//!
//! Requests overlap, so that a job waits for one round trip however far the oracle is. Each asks for all jobs that wait,
//! so its block also stands in for those of earlier requests that are lost or late.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use keys::Timestamp;
use raft::{Boot, RangeId, Target, Time};

use super::stock::{PREFETCH_COUNT, Stock};
use crate::command::control::{RequestId, TimestampBlock, TimestampRequest};
use crate::command::layout::Layout;
use crate::command::request::{self, RequestError, Response, Token};
use crate::mutant::{Mutant, planted};
use crate::replica::{Prefetched, Settings};

/// How long new jobs wait for the answer to the last request before they get one of their own.
const PAUSE: Duration = Duration::from_millis(5);
/// The most requests in flight. With that pause, they span more than any round trip.
const MAX_IN_FLIGHT: usize = 256;

/// The requests of this boot.
#[derive(Debug, Default)]
pub(crate) struct OracleClient {
    /// The ranges that wait for the next request.
    waiting: BTreeSet<RangeId>,
    /// The clients that wait for it to begin a transaction. They share one timestamp.
    begins: Vec<Token>,
    /// The oldest first.
    in_flight: VecDeque<InFlight>,
    /// Where the last of them went. `None` if it has to be sent, or sent again.
    sent_to: Option<Target>,
    last_number: u64,
    issued: Timestamp,
    pub(super) stock: Stock,
}

/// A request, and those who first asked with it.
#[derive(Debug)]
struct InFlight {
    request: TimestampRequest,
    ranges: Vec<(RangeId, Demand)>,
    /// The sum of what those need.
    demand: Demand,
    begins: Vec<Token>,
    /// If the request ends with prefetched timestamps: the layout at the time.
    prefetch_for: Option<Arc<Layout>>,
    since: Time,
    block: Option<TimestampBlock>,
}

/// Some timestamps and ids for new ranges.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Demand {
    timestamps: u32,
    ranges: u32,
}

impl Demand {
    fn plus(self, other: Self) -> Self {
        Self { timestamps: self.timestamps + other.timestamps, ranges: self.ranges + other.ranges }
    }

    /// Returns what is left of a block when this is taken from it.
    fn taken_from(self, block: TimestampBlock) -> TimestampBlock {
        TimestampBlock {
            timestamp: Timestamp(block.timestamp.0.saturating_add(self.timestamps.into())),
            range: RangeId(block.range.0.saturating_add(self.ranges.into())),
            ..block
        }
    }
}

/// Requests that have ended together, with the block of the last one or without any.
#[derive(Debug)]
pub(super) struct Closed {
    pub(super) number: u64,
    /// The ranges that have asked, each with its own part of the block.
    pub(super) shares: Vec<(RangeId, Option<TimestampBlock>)>,
    begins: Vec<Token>,
    /// The timestamp after those of the ranges.
    present: Option<Timestamp>,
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

    pub(super) fn waiting(&self) -> &BTreeSet<RangeId> {
        &self.waiting
    }

    /// Adds a transaction that wants to begin, unless `limit` of them wait already. Returns whether it did.
    pub(super) fn add_begin(&mut self, token: Token, limit: usize) -> bool {
        let fits = self.begins.len() < limit;
        if fits {
            self.begins.push(token);
        }
        fits
    }

    /// Returns when the next request is due. None overlaps with one for a split, because it would waste a range id.
    pub(crate) fn request_due(&self) -> Option<Time> {
        if self.waiting.is_empty() && self.begins.is_empty() && !self.stock.is_wanted() {
            return None;
        }
        let Some(last) = self.in_flight.back() else { return Some(Time::ZERO) };
        (last.request.ranges == 0 && self.in_flight.len() < MAX_IN_FLIGHT).then_some(last.since + PAUSE)
    }

    /// Opens the request that is due. `ask` adds what a range needs. With a layout, the request ends with prefetched
    /// timestamps for its local ranges. Returns false if nobody needs anything new.
    pub(super) fn open(
        &mut self,
        now: Time,
        boot: Boot,
        prefetch_for: Option<Arc<Layout>>,
        mut ask: impl FnMut(RangeId, &mut TimestampRequest),
    ) -> bool {
        self.last_number += 1;
        self.stock.asked();
        let id = RequestId { boot, number: self.last_number };
        let (begins, mut ranges, mut demand) =
            (std::mem::take(&mut self.begins), Vec::new(), Demand::default());
        for range in std::mem::take(&mut self.waiting) {
            let mut own = TimestampRequest { id, timestamps: 0, ranges: 0 };
            ask(range, &mut own);
            let own = Demand { timestamps: own.timestamps, ranges: own.ranges };
            ranges.extend((own.timestamps > 0).then_some((range, own)));
            demand = demand.plus(own);
        }
        if ranges.is_empty() && begins.is_empty() && prefetch_for.is_none() {
            return false;
        }
        let all = self.in_flight.iter().fold(demand, |all, earlier| all.plus(earlier.demand));
        // One more is the present, for the transactions that begin.
        let timestamps = all.timestamps + 1 + if prefetch_for.is_some() { PREFETCH_COUNT } else { 0 };
        let request = TimestampRequest { id, timestamps, ranges: all.ranges };
        self.in_flight.push_back(InFlight {
            request,
            ranges,
            demand,
            begins,
            prefetch_for,
            since: now,
            block: None,
        });
        self.sent_to = None;
        true
    }

    /// Returns the last request if it is unanswered, and has yet to be sent to this `oracle`.
    pub(super) fn send_to(&mut self, oracle: Option<Target>) -> Option<TimestampRequest> {
        let last = self.in_flight.back().filter(|last| last.block.is_none())?;
        (std::mem::replace(&mut self.sent_to, oracle) != oracle).then_some(last.request)
    }

    /// Returns the last request that has been in flight for an election timeout. Before that, the last one of all is
    /// sent again now and then.
    pub(super) fn check_timeout(&mut self, now: Time, settings: &Settings) -> Option<u64> {
        if now.since(self.in_flight.back()?.since) >= settings.raft.heartbeat / 2 {
            self.sent_to = None;
        }
        let is_late = |open: &&InFlight| now.since(open.since) >= settings.raft.election_timeout;
        self.in_flight.iter().take_while(is_late).last().map(|open| open.request.id.number)
    }

    /// Takes a block, unless its request is over.
    pub(crate) fn granted(&mut self, block: TimestampBlock) {
        let own = self.in_flight.iter().position(|open| open.request.id == block.id);
        let is_misplaced =
            planted(if own.is_some() { Mutant::GrantServesLater } else { Mutant::LateBlockCounts });
        let at = if is_misplaced { self.in_flight.len().checked_sub(1) } else { own };
        if let Some(open) = at.map(|at| &mut self.in_flight[at]) {
            open.block.get_or_insert(block);
        }
    }

    /// Returns the last request whose block `is_usable`, with that block. One that has been overtaken is dropped: this
    /// node may have served a read above it.
    pub(super) fn block(
        &mut self,
        is_usable: impl Fn(&TimestampBlock) -> bool,
    ) -> Option<(u64, TimestampBlock)> {
        self.in_flight.iter_mut().rev().find_map(|open| {
            if open
                .block
                .take_if(|block| block.timestamp <= self.issued && !planted(Mutant::OldGrantUsed))
                .is_some()
            {
                self.sent_to = None;
            }
            Some((open.request.id.number, open.block.filter(&is_usable)?))
        })
    }

    /// Ends the requests up to `number`. Their ranges use their shares, and then [`OracleClient::finish`] follows.
    pub(super) fn close(&mut self, number: u64, block: Option<TimestampBlock>) -> Closed {
        let (mut demands, mut begins) = (BTreeMap::<RangeId, Demand>::new(), Vec::new());
        while let Some(mut open) = self.in_flight.pop_front_if(|open| open.request.id.number <= number) {
            for (range, demand) in open.ranges {
                let all = demands.entry(range).or_default();
                *all = all.plus(demand);
            }
            begins.append(&mut open.begins);
            if let Some(block) = block.filter(|_| open.request.id.number == number) {
                let others =
                    Demand { timestamps: open.request.timestamps.saturating_sub(PREFETCH_COUNT), ranges: 0 };
                let prefetched = Prefetched { next: others.taken_from(block), left: PREFETCH_COUNT };
                self.stock.replace(open.prefetch_for.map(|layout| (prefetched, layout, open.since)));
            }
        }
        let (mut shares, mut taken) = (Vec::with_capacity(demands.len()), Demand::default());
        for (range, demand) in demands {
            let share = |all| if planted(Mutant::BlockNotDivided) { all } else { taken.taken_from(all) };
            shares.push((range, block.map(share)));
            taken = taken.plus(demand);
        }
        Closed { number, shares, begins, present: block.map(|all| taken.taken_from(all).timestamp) }
    }

    /// Notes that the ranges have used the block. Returns the responses to the transactions that begin.
    pub(super) fn finish(
        &mut self,
        closed: Closed,
    ) -> impl Iterator<Item = (Token, request::Result<Response>)> {
        let Closed { begins, present, .. } = closed;
        self.issued = self.issued.max(present.unwrap_or_default());
        begins
            .into_iter()
            .map(move |token| (token, present.map(Response::Begun).ok_or(RequestError::NoLeader)))
    }

    /// Notes that a range has taken the prefetched timestamps before these.
    pub(super) fn prefetched_used(&mut self, rest: Prefetched) {
        self.issued = self.issued.max(rest.next.timestamp.previous());
        self.stock.used(rest);
    }
}
