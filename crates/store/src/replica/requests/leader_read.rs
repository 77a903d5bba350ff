//! Reads of a user range that only its leader can serve, because only it knows which writes have asked for a timestamp.
//! They need no log entry.

use keys::Timestamp;
use raft::LogIndex;
use storage::engine::Engine;

use super::read_queue::Waiting;
use crate::command::request::{Call, Consistency, Query, Read, RequestError, Token};
use crate::mutant::{Mutant, planted};
use crate::replica::oracle::Job;
use crate::replica::{Context, Outbox, Replica, StoreFault};

impl Replica {
    /// Returns whether this is such a read.
    pub(super) fn is_for_leader<L, E>(
        &self,
        context: &Context<'_, L, E>,
        query: &Query,
        consistency: Consistency,
    ) -> bool {
        if !self.state.kind().uses_oracle() {
            return false;
        }
        let applied = self.state.applied().timestamp;
        match (query, consistency) {
            (Query::Changes(_), _) | (_, Consistency::Linearizable | Consistency::Latest) => true,
            (_, Consistency::Snapshot(at)) => at > applied,
            (Query::Get { .. }, Consistency::Stale(_)) => false,
            // The applied timestamp of an idle range is too old for the pages of other ranges, and for a hold.
            (Query::Scan(scan), Consistency::Stale(_)) => {
                self.state.descriptor().left_by(scan).is_some()
                    || context.system.is_some_and(|system| applied < system.state().gc_threshold())
            }
        }
    }

    pub(super) fn read_as_leader<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        Read { query, consistency }: Read,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        match (&query, consistency) {
            (Query::Get { key }, Consistency::Latest) => {
                if self.leadership.as_mut().is_some_and(|of| of.timestamps.hold_get(token, key, &self.state))
                {
                    return Ok(());
                }
            }
            (_, Consistency::Snapshot(at))
                if at <= context.issued || planted(Mutant::SnapshotWithoutOracle) => {}
            (Query::Changes(_), _) if planted(Mutant::ClosesOverAsked) => {}
            (_, Consistency::Linearizable) if planted(Mutant::ReadNotFresh) => {}
            _ => {
                self.queue(Job::Call(Call::read(token, query, consistency)), out);
                return Ok(());
            }
        }
        self.read_when_confirmed(context, token, query, consistency, out)
    }

    /// Continues a read that has got a `fresh` timestamp.
    pub(super) fn read_granted<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        Read { query, consistency }: Read,
        fresh: Timestamp,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let timestamp = if let Consistency::Snapshot(at) = consistency { at } else { fresh };
        if timestamp > fresh {
            out.refuse(token, RequestError::InTheFuture { timestamp, latest: fresh });
            return Ok(());
        }
        self.read_when_confirmed(context, token, query, Consistency::Snapshot(timestamp), out)
    }

    /// Continues a read once every write that it must show has been proposed. It waits until those are applied, and
    /// until the leadership is confirmed: a later leader then asks for higher timestamps.
    pub(in crate::replica) fn read_when_confirmed<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        query: Query,
        consistency: Consistency,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let Some(overlay) = self.overlay() else {
            out.refuse(token, self.not_ready());
            return Ok(());
        };
        let on = if planted(Mutant::ReadMissesInFlight) { LogIndex::ZERO } else { overlay.affecting(&query) };
        let is_unconfirmed = match query {
            Query::Changes(_) => planted(Mutant::ClosesUnconfirmed),
            Query::Get { .. } if token >= Token::FIRST_OWN && planted(Mutant::RecordReadUnconfirmed) => true,
            Query::Get { .. } | Query::Scan(_) => planted(Mutant::ReadWithoutLeadership),
        };
        if is_unconfirmed && on <= self.state.applied().position.index {
            return self.serve_read(context, token, query, consistency, out);
        }
        if let Err(error) =
            self.confirm(context, Waiting::LeaderRead { token, read: Read { query, consistency }, on })
        {
            out.refuse(token, error);
        }
        Ok(())
    }
}
