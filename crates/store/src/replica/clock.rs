//! The clock of a split cluster. The leader of the system range hands out timestamps and range ids without a log entry
//! for each. It stays below a ceiling in its log, above which the next leader begins.

use std::collections::BTreeMap;

use raft::{RangeId, Target};

use super::Replica;
use super::error::StoreFault;
use super::host::{Gathered, Host};
use super::leadership::ready;
use super::read::Waiting;
use crate::canary::{Canary, planted};
use crate::effects::{Body, Ceiling};
use crate::engine::Engine;
use crate::note::{Grant, Note, Question};
use crate::range::Tick;
use crate::timestamp::{Timestamp, TimestampSource};

/// How far a new ceiling is ahead of physical time, in election timeouts. It is raised again halfway there.
const AHEAD: u32 = 3;
/// How many timestamps a new ceiling leaves at least, if the clock is ahead of physical time.
const SPARE: u64 = 1 << 22;

/// What one leadership has handed out.
#[derive(Debug)]
pub(super) struct Issuer {
    used: Ceiling,
    /// The last question of each node, once the leadership was confirmed after it had arrived.
    confirmed: BTreeMap<Target, Question>,
}

impl Issuer {
    /// Begins above everything that earlier leaders may have handed out.
    pub(super) fn after(mut used: Ceiling) -> Self {
        if planted(Canary::ClockForgetsCeiling) {
            used.timestamp = Timestamp::ZERO;
        }
        Self { used, confirmed: BTreeMap::new() }
    }

    /// Returns the highest timestamp that may be in use.
    pub(super) fn issued(&self) -> Timestamp {
        self.used.timestamp
    }

    /// Returns what is used once a question has got timestamps from `earliest` on.
    fn with(&self, question: &Question, earliest: Timestamp) -> (Timestamp, Ceiling) {
        let first = earliest.max(self.used.timestamp.next());
        let timestamp = Timestamp(first.0.saturating_add(question.timestamps.into()) - 1);
        (
            first,
            Ceiling {
                timestamp,
                next_range: RangeId(self.used.next_range.0.saturating_add(question.ranges.into())),
            },
        )
    }
}

impl Replica {
    /// Takes a question to the clock. If this replica cannot answer it, the node that asks will repeat it.
    pub(crate) fn question<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        from: Target,
        question: Question,
        out: &mut Gathered,
    ) {
        self.follow_role(host, out);
        if self.leadership.is_none() || !self.state.is_system() {
            return;
        }
        if planted(Canary::ClockUnconfirmed) {
            return self.question_confirmed(from, question);
        }
        let _ = self.confirm(host, Waiting::Question(from, question));
    }

    pub(super) fn question_confirmed(&mut self, from: Target, question: Question) {
        if let Some(leadership) = &mut self.leadership {
            leadership.issuer.confirmed.insert(from, question);
        }
    }

    /// Answers the confirmed questions that fit below the ceiling, and raises it in time for the next ones.
    pub(super) fn issue<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        let Some(leadership) = self.leadership.as_mut().filter(|of| !of.issuer.confirmed.is_empty()) else {
            return Ok(());
        };
        let Some((overlay, mut clock)) = ready(Some(leadership), host, &self.configuration) else {
            return Ok(());
        };
        let (earliest, proposed) = (clock.next(overlay.timestamp()), overlay.ceiling(&self.state));
        let (ceiling, applied) = (self.state.ceiling(), self.state.applied().position.index);
        let issuer = &mut leadership.issuer;
        let mut needed = issuer.used;
        for (to, question) in std::mem::take(&mut issuer.confirmed) {
            let (timestamp, used) = issuer.with(&question, earliest);
            needed = Ceiling {
                timestamp: needed.timestamp.max(used.timestamp),
                next_range: needed.next_range.max(used.next_range),
            };
            let has_timestamps = used.timestamp <= ceiling.timestamp || planted(Canary::ClockAboveCeiling);
            if has_timestamps && used.next_range <= ceiling.next_range {
                let range = std::mem::replace(&mut issuer.used, used).next_range;
                out.notes.push((to, Note::Grant(Grant { id: question.id, timestamp, range, applied })));
            } else {
                issuer.confirmed.insert(to, question);
            }
        }

        let ahead =
            u64::try_from((AHEAD * host.settings.raft.election_timeout).as_millis()).unwrap_or(u64::MAX);
        let physical = leadership.clock.physical().millis();
        let room = |part: u64| {
            Timestamp::from_millis(physical.saturating_add(ahead / part))
                .max(Timestamp(needed.timestamp.0.saturating_add(SPARE / part)))
        };
        if proposed.timestamp >= room(2) && proposed.next_range >= needed.next_range {
            return Ok(());
        }
        let raised = Ceiling {
            timestamp: proposed.timestamp.max(room(1)),
            next_range: proposed.next_range.max(needed.next_range),
        };
        self.propose_unasked(host, |evaluator, clock| {
            evaluator.propose(Body::Ceiling(raised), clock).map(Some)
        })
    }

    /// Advances the log past the ceiling once the clock is idle. The GC threshold follows the log, so the last writes
    /// would otherwise never become garbage.
    pub(super) fn pass_ceiling<L, E: Engine>(&mut self, host: &Host<'_, L, E>) -> Result<(), StoreFault> {
        let ceiling = self.state.ceiling().timestamp;
        self.propose_unasked(host, |evaluator, clock| {
            Ok(match evaluator.tick(ceiling, clock)? {
                Tick::Propose(proposal) if clock.0 > ceiling => Some(proposal),
                Tick::Propose(_) | Tick::InFlight(_) => None,
            })
        })
    }
}
