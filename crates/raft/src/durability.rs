//! Keeps track of what is durable, which writes are in flight, and which replies wait for them (§10.2.1).
//!
//! Writes complete in order. An entry that is overwritten while its write is in flight must not count as
//! durable when that write completes, even if index and term look right again by then ("ABA"). So each write
//! in flight remembers up to which index it still counts.

use std::collections::VecDeque;

use crate::output::{HardState, Outgoing};
use crate::types::{LogIndex, Time, WriteSeq};

/// The maximum number of withheld replies. Further ones are dropped, and the requests are repeated.
const MAX_WITHHELD: usize = 16 * 1024;

/// The maximum number of writes in flight. Later changes wait and join the next write.
const MAX_IN_FLIGHT: usize = 1024;

/// A write that was handed out and is not reported as durable yet.
#[derive(Clone, Debug)]
struct InFlight {
    seq: WriteSeq,
    /// The last index up to which this write makes the log durable.
    last: LogIndex,
    /// The size of the entries in it.
    bytes: usize,
    hard_state: HardState,
    since: Time,
}

/// The writes in flight, and the replies that wait for them.
#[derive(Clone, Debug)]
#[repr(C)]
pub(crate) struct Durability {
    next: WriteSeq,
    completed: WriteSeq,
    /// The write that holds, or will hold, the latest term, vote and promise.
    hard_state_in: WriteSeq,
    /// The write that holds, or will hold, the latest change to the log.
    log_in: WriteSeq,
    /// The last index up to which the log on disk is the same as in memory.
    persisted: LogIndex,
    in_flight: VecDeque<InFlight>,
    in_flight_bytes: usize,
    /// When the disk last completed a sync, as far as the caller has reported it.
    synced_at: Time,
    /// The hard state that is known to be durable.
    durable: HardState,
    withheld: Vec<(WriteSeq, Outgoing)>,
    /// For the planted bug `AppendAba`: completions ignore truncations.
    pub(crate) aba: bool,
}

/// What has to be durable before a reply may leave.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Gate {
    /// Term, vote and promise.
    HardState,
    /// Term, vote, promise, and every change to the log.
    Log,
}

impl Durability {
    pub(crate) fn new(durable: HardState, persisted: LogIndex) -> Self {
        Self {
            next: WriteSeq(1),
            completed: WriteSeq(0),
            persisted,
            durable,
            hard_state_in: WriteSeq(0),
            log_in: WriteSeq(0),
            in_flight: VecDeque::new(),
            in_flight_bytes: 0,
            synced_at: Time::ZERO,
            withheld: Vec::new(),
            aba: false,
        }
    }

    pub(crate) fn persisted(&self) -> LogIndex {
        self.persisted
    }

    pub(crate) fn durable(&self) -> &HardState {
        &self.durable
    }

    /// Notes that the hard state has changed in memory.
    pub(crate) fn hard_state_changed(&mut self) {
        self.hard_state_in = self.next;
    }

    /// Notes that entries were added or the base has moved.
    pub(crate) fn log_changed(&mut self) {
        self.log_in = self.next;
    }

    /// Notes that the entries from `from` on were deleted. Writes in flight no longer make them durable.
    pub(crate) fn truncated(&mut self, from: LogIndex) {
        self.log_in = self.next;
        if self.aba {
            return;
        }
        self.persisted = self.persisted.min(from.prev());
        for write in &mut self.in_flight {
            write.last = write.last.min(from.prev());
        }
    }

    pub(crate) fn hard_state_is_dirty(&self) -> bool {
        self.hard_state_in == self.next
    }

    pub(crate) fn is_done(&self, gate: Gate) -> bool {
        let wanted = match gate {
            Gate::HardState => self.hard_state_in,
            Gate::Log => self.hard_state_in.max(self.log_in),
        };
        wanted <= self.completed
    }

    /// Withholds a reply until its gate opens.
    pub(crate) fn withhold(&mut self, gate: Gate, reply: Outgoing) {
        if self.withheld.len() >= MAX_WITHHELD {
            return;
        }
        let until = match gate {
            Gate::HardState => self.hard_state_in,
            Gate::Log => self.hard_state_in.max(self.log_in),
        };
        self.withheld.push((until, reply));
    }

    /// Returns whether no further write may be handed out for now.
    pub(crate) fn is_full(&self) -> bool {
        self.in_flight.len() >= MAX_IN_FLIGHT
    }

    pub(crate) fn next_seq(&self) -> WriteSeq {
        self.next
    }

    /// Notes that a write was handed out, after which the log ends with `last`.
    pub(crate) fn submitted(&mut self, now: Time, last: LogIndex, bytes: usize, hard_state: HardState) {
        self.in_flight.push_back(InFlight { seq: self.next, last, bytes, hard_state, since: now });
        self.in_flight_bytes += bytes;
        self.next = WriteSeq(self.next.0 + 1);
    }

    /// Notes that all writes up to `seq` are durable.
    pub(crate) fn completed(&mut self, seq: WriteSeq) {
        assert!(seq < self.next, "a write completed that was never handed out");
        while self.in_flight.front().is_some_and(|write| write.seq <= seq) {
            if let Some(write) = self.in_flight.pop_front() {
                self.persisted = if self.aba { self.persisted.max(write.last) } else { write.last };
                self.durable = write.hard_state;
                self.in_flight_bytes -= write.bytes;
            }
        }
        self.completed = self.completed.max(seq);
    }

    /// Takes the replies whose gates are open.
    pub(crate) fn release(&mut self) -> impl Iterator<Item = Outgoing> {
        let completed = self.completed;
        self.withheld.extract_if(.., move |(until, _)| *until <= completed).map(|(_, reply)| reply)
    }

    /// Numbers writes from the last completed one on, and removes duplicate withheld replies.
    #[cfg(feature = "mutant")]
    pub(crate) fn forget_history(&mut self) {
        let done = self.completed.0;
        let since = |seq: &mut WriteSeq| *seq = WriteSeq(seq.0.saturating_sub(done));
        let own = [&mut self.next, &mut self.completed, &mut self.hard_state_in, &mut self.log_in];
        own.into_iter().for_each(since);
        self.in_flight.iter_mut().for_each(|write| since(&mut write.seq));
        self.withheld.iter_mut().for_each(|(until, _)| since(until));
        let replies = std::mem::take(&mut self.withheld);
        for reply in replies {
            if !self.withheld.contains(&reply) {
                self.withheld.push(reply);
            }
        }
    }

    pub(crate) fn disk_synced(&mut self, at: Time) {
        self.synced_at = at;
    }

    /// Returns since when a write has been in flight without any sync completing.
    pub(crate) fn no_progress_since(&self) -> Option<Time> {
        self.in_flight.front().map(|write| write.since.max(self.synced_at))
    }

    /// Reads the fields that are used even when nothing changes.
    pub(crate) fn warm(&self) -> u64 {
        self.next.0 ^ self.in_flight.len() as u64
    }

    /// Returns the size of the entries in flight to the disk.
    pub(crate) fn in_flight_bytes(&self) -> usize {
        self.in_flight_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overwritten_writes_do_not_count() {
        let mut d = Durability::new(HardState::default(), LogIndex(4));
        d.log_changed();
        d.submitted(Time::ZERO, LogIndex(5), 1, HardState::default()); // entry 5 of term 1
        d.truncated(LogIndex(5));
        d.submitted(Time::ZERO, LogIndex(5), 1, HardState::default()); // entry 5 of term 2
        d.truncated(LogIndex(5));
        d.submitted(Time::ZERO, LogIndex(6), 1, HardState::default()); // entry 5 of term 1 again
        d.completed(WriteSeq(1));
        assert_eq!(d.persisted(), LogIndex(4));
        d.completed(WriteSeq(2));
        assert_eq!(d.persisted(), LogIndex(4));
        d.completed(WriteSeq(3));
        assert_eq!(d.persisted(), LogIndex(6));
    }
}
