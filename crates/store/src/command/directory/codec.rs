//! Encoding of descriptions, as in [`effects`](crate::command::effects).

use bytes::Bytes;
use keys::Bounds;
use raft::{LogIndex, NodeId, RangeId, ReplicaId, Term};

use super::{Description, Seat};
use crate::types::codec::{Malformed, Reader, Sink, Writer};

/// The bits of the byte before the size. The stored size only follows that if it differs.
const MAY_MERGE: u8 = 1;
const COMPRESSED: u8 = 2;
const LEARNERS_FED: u8 = 4;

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
        let is_compressed = of.stored_bytes != of.bytes;
        let bit = |is_set, bit| if is_set { bit } else { 0 };
        self.byte(
            bit(of.may_merge, MAY_MERGE)
                | bit(is_compressed, COMPRESSED)
                | bit(of.are_learners_fed, LEARNERS_FED),
        );
        self.number(of.bytes);
        if is_compressed {
            self.number(of.stored_bytes);
        }
        self.number(of.load);
    }
}

impl Reader<'_> {
    pub(crate) fn description(&mut self) -> Result<Description, Malformed> {
        let (range, epoch) = (RangeId(self.number()?), self.number()?);
        let bounds = Bounds { start: self.copied()?, end: self.copied()? };
        let (term, leader, members_at) =
            (Term(self.number()?), NodeId(self.number()?), LogIndex(self.number()?));
        let (seats, next_replica) = (self.list(Self::seat)?, ReplicaId(self.number()?));
        let (is_pinned, flags) = (self.flag()?, self.byte()?);
        if flags & !(MAY_MERGE | COMPRESSED | LEARNERS_FED) != 0 {
            return Err(Malformed::UnknownFlag { found: flags });
        }
        let bytes = self.number()?;
        let stored = (flags & COMPRESSED != 0).then(|| self.number()).transpose()?;
        if stored == Some(bytes) {
            return Err(Malformed::NotCanonical { what: "a size is given twice" });
        }
        Ok(Description {
            range,
            epoch,
            bounds,
            term,
            leader,
            members_at,
            seats,
            are_learners_fed: flags & LEARNERS_FED != 0,
            next_replica,
            is_pinned,
            may_merge: flags & MAY_MERGE != 0,
            bytes,
            stored_bytes: stored.unwrap_or(bytes),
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
