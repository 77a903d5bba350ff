//! The timestamps of a leader that makes its own. In a split cluster, the leader of the system range is the timestamp
//! oracle: it hands out timestamps and range ids without a log entry for each. It stays below a ceiling in its log,
//! above which the next leader begins.
//!
//! It corresponds to the TSO of TiKV's placement driver (PD), and its ceiling to the time window that PD persists.

use std::collections::BTreeMap;
use std::time::Duration;

use keys::Timestamp;
use raft::{Configuration, Entry, LogIndex, RangeId, Target, Time};
use storage::engine::Engine;

use crate::command::control::{ControlMessage, TimestampBlock, TimestampRequest};
use crate::command::effects::{Body, Ceiling, is_etcd};
use crate::mutant::{Mutant, planted};
use crate::range::{RangeState, Tick};
use crate::replica::leadership::Leadership;
use crate::replica::requests::Waiting;
use crate::replica::{Context, Outbox, Replica, StoreFault};
use crate::types::{Earliest, MedianClock, TimestampSource};

/// How far a new ceiling is ahead of physical time, in election timeouts. It is raised again halfway there.
const AHEAD: u32 = 3;
/// How many timestamps a new ceiling leaves at least, if the clock is ahead of physical time.
const SPARE: u64 = 1 << 22;

/// The clock of one leadership, and what it has handed out.
#[derive(Debug)]
pub(in crate::replica) struct Oracle {
    clock: MedianClock,
    /// When the clock was last updated.
    clock_at: Option<Time>,
    used: Ceiling,
    /// The last applied entry that user ranges depend on. They need not wait for those of the etcd keyspace.
    last_native: LogIndex,
    /// The last request of each node, once the leadership was confirmed after it had arrived.
    confirmed: BTreeMap<Target, TimestampRequest>,
}

impl Oracle {
    /// Begins above everything that earlier leaders may have handed out.
    pub(super) fn after(mut used: Ceiling) -> Self {
        if planted(Mutant::OracleForgetsCeiling) {
            used.timestamp = Timestamp::ZERO;
        }
        let (clock, last_native) = (MedianClock::default(), LogIndex::ZERO);
        Self { clock, clock_at: None, used, last_native, confirmed: BTreeMap::new() }
    }

    /// Notes applied entries. The first entry of the term is among them before anything is handed out.
    pub(super) fn applied(&mut self, entries: &[Entry]) {
        let is_native = |entry: &&Entry| !is_etcd(entry);
        self.last_native = entries.iter().rfind(is_native).map_or(self.last_native, |entry| entry.index);
    }

    /// Begins again above a later ceiling, with the same clock.
    pub(super) fn restart_after(&mut self, used: Ceiling) {
        *self = Self { clock: std::mem::take(&mut self.clock), clock_at: self.clock_at, ..Self::after(used) };
    }

    /// Returns the lowest timestamp that is neither in the past nor in use.
    pub(super) fn earliest<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        configuration: &Configuration,
    ) -> Earliest {
        if self.clock_at != Some(context.now.time) {
            self.clock_at = Some(context.now.time);
            let clocks = context.peers.clocks(context.now, configuration);
            let mut millis: Vec<_> = clocks.into_iter().map(|(_, millis)| millis).collect();
            self.clock.observe(&mut millis);
        }
        Earliest(self.clock.physical().max(self.used.timestamp.next()))
    }

    /// Answers the confirmed requests that fit below the applied ceiling. Returns the ceiling that all of them need.
    fn issue(&mut self, earliest: Timestamp, state: &RangeState, out: &mut Outbox) -> Ceiling {
        let (ceiling, applied) = (state.ceiling(), self.last_native);
        let mut needed = self.used;
        for (to, request) in std::mem::take(&mut self.confirmed) {
            let (timestamp, used) = self.with(&request, earliest);
            needed = Ceiling {
                timestamp: needed.timestamp.max(used.timestamp),
                next_range: needed.next_range.max(used.next_range),
            };
            let has_timestamps = used.timestamp <= ceiling.timestamp || planted(Mutant::OracleAboveCeiling);
            if has_timestamps && used.next_range <= ceiling.next_range {
                let range = std::mem::replace(&mut self.used, used).next_range;
                out.network.control_messages.push((
                    to,
                    ControlMessage::TimestampBlock(TimestampBlock {
                        id: request.id,
                        timestamp,
                        range,
                        applied,
                    }),
                ));
            } else {
                self.confirmed.insert(to, request);
            }
        }
        needed
    }

    /// Returns a higher ceiling, if the `proposed` one leaves too little room above what is `needed`.
    fn raised(&self, proposed: Ceiling, needed: Ceiling, election_timeout: Duration) -> Option<Ceiling> {
        let ahead = u64::try_from((AHEAD * election_timeout).as_millis()).unwrap_or(u64::MAX);
        let physical = self.clock.physical().millis();
        let room = |part: u64| {
            Timestamp::from_millis(physical.saturating_add(ahead / part))
                .max(Timestamp(needed.timestamp.0.saturating_add(SPARE / part)))
        };
        (proposed.timestamp < room(2) || proposed.next_range < needed.next_range).then(|| Ceiling {
            timestamp: proposed.timestamp.max(room(1)),
            next_range: proposed.next_range.max(needed.next_range),
        })
    }

    /// Returns what is used once a request has got timestamps from `earliest` on.
    fn with(&self, request: &TimestampRequest, earliest: Timestamp) -> (Timestamp, Ceiling) {
        let first = earliest.max(self.used.timestamp.next());
        let timestamp = Timestamp(first.0.saturating_add(request.timestamps.into()) - 1);
        (
            first,
            Ceiling {
                timestamp,
                next_range: RangeId(self.used.next_range.0.saturating_add(request.ranges.into())),
            },
        )
    }
}

impl Replica {
    /// Takes a request to the oracle. If this replica cannot answer it, the node that asks will repeat it.
    pub(crate) fn request_timestamps<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        from: Target,
        request: TimestampRequest,
        out: &mut Outbox,
    ) {
        self.follow_role(context, out);
        if self.leadership.is_none() || !self.state.kind().is_oracle() {
            return;
        }
        if planted(Mutant::OracleUnconfirmed) {
            return self.timestamp_request_confirmed(from, request);
        }
        let _ = self.confirm(context, Waiting::TimestampRequest(from, request));
    }

    pub(in crate::replica) fn timestamp_request_confirmed(
        &mut self,
        from: Target,
        request: TimestampRequest,
    ) {
        if let Some(oracle) = self.leadership.as_mut().and_then(|of| of.timestamps.oracle_mut()) {
            // The later request covers all jobs of the earlier one.
            let waiting = oracle.confirmed.entry(from).or_insert(request);
            if waiting.id.boot != request.id.boot || waiting.id.number < request.id.number {
                *waiting = request;
            }
        }
    }

    /// Answers the confirmed requests that fit below the ceiling, and raises it in time for the next ones.
    pub(in crate::replica) fn issue<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let Some(Leadership { overlay: Some(overlay), timestamps, .. }) = &mut self.leadership else {
            return Ok(());
        };
        let Some(oracle) = timestamps.oracle_mut().filter(|oracle| !oracle.confirmed.is_empty()) else {
            return Ok(());
        };
        let earliest = oracle.earliest(context, self.group.configuration()).next(overlay.timestamp());
        // A node uses its block only once it has applied what is committed here.
        oracle.confirmed.keys().for_each(|to| self.group.announce_commit(to.node));
        let needed = oracle.issue(earliest, &self.state, out);
        let Some(raised) =
            oracle.raised(overlay.ceiling(&self.state), needed, context.settings.raft.election_timeout)
        else {
            return Ok(());
        };
        self.propose_unasked(context, |evaluator, clock| {
            evaluator.propose(Body::Ceiling(raised), clock).map(Some)
        })
    }

    /// Advances the log past the ceiling once the oracle is idle. The GC threshold follows the log, so the last writes
    /// would otherwise never become garbage.
    pub(in crate::replica) fn pass_ceiling<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
    ) -> Result<(), StoreFault> {
        let ceiling = self.state.ceiling().timestamp;
        self.propose_unasked(context, |evaluator, clock| {
            Ok(match evaluator.tick(ceiling, clock)? {
                Tick::Propose(proposal) if clock.0 > ceiling => Some(proposal),
                Tick::Propose(_) | Tick::InFlight(_) => None,
            })
        })
    }
}
