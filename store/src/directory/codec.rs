//! Encoding of descriptions, as in [`effects`](crate::effects).

use bytes::Bytes;
use raft::{LogIndex, NodeId, RangeId, ReplicaId, Term};

use super::{Description, Seat};
use crate::effects::Malformed;
use crate::effects::reader::Reader;
use crate::effects::writer::{Sink, Writer};
use crate::transaction::Bounds;

impl<S: Sink> Writer<'_, S> {
    pub(crate) fn description(&mut self, of: &Description) {
        self.number(of.range.0);
        self.number(of.epoch);
        self.sized(&of.bounds.start);
        self.sized(&of.bounds.end);
        self.number(of.term.0);
        self.number(of.leader.0);
        self.number(of.members_at.0);
        self.list(&of.seats, |out, seat| {
            out.number(seat.node.0);
            out.number(seat.replica.0);
            out.flag(seat.is_voter);
        });
        self.number(of.next_replica.0);
        self.flag(of.is_pinned);
        self.flag(of.may_merge);
        self.number(of.bytes);
        self.number(of.stored_bytes);
        self.number(of.load);
    }
}

impl Reader<'_> {
    pub(crate) fn description(&mut self) -> Result<Description, Malformed> {
        Ok(Description {
            range: RangeId(self.number()?),
            epoch: self.number()?,
            bounds: Bounds { start: self.copied()?, end: self.copied()? },
            term: Term(self.number()?),
            leader: NodeId(self.number()?),
            members_at: LogIndex(self.number()?),
            seats: self.list(Self::seat)?,
            next_replica: ReplicaId(self.number()?),
            is_pinned: self.flag()?,
            may_merge: self.flag()?,
            bytes: self.number()?,
            stored_bytes: self.number()?,
            load: self.number()?,
        })
    }

    fn seat(&mut self) -> Result<Seat, Malformed> {
        Ok(Seat { node: NodeId(self.number()?), replica: ReplicaId(self.number()?), is_voter: self.flag()? })
    }

    /// Reads a key that is kept for long, and must not keep its whole message in memory.
    pub(crate) fn copied(&mut self) -> Result<Bytes, Malformed> {
        self.sized().map(|key| Bytes::copy_from_slice(&key))
    }
}
