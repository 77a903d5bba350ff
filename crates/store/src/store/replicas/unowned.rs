//! Keys that no replica owns any more: those of a removed replica, and those that a replica has lost by a split whose child
//! is not created here.

use std::collections::BTreeSet;

use bytes::Bytes;
use keys::Bounds;
use raft::NodeId;
use storage::engine::Span;
use storage::key::user_span;

use crate::command::directory::Directory;
use crate::mutant::{Mutant, planted};
use crate::replica::KeyOwners;

/// Where such keys may be left.
#[derive(Debug, Default)]
pub(super) struct UnownedSpans(BTreeSet<Bounds>);

enum Fate {
    /// A replica has the keys.
    Owned,
    /// One may get them.
    Undecided,
    Unowned,
}

impl UnownedSpans {
    pub(super) fn add(&mut self, bounds: Option<Bounds>) {
        self.0.extend(bounds);
    }

    /// Returns the spans that can be cleared now. The keys of a range that this node is a member of stay, because its
    /// snapshot then only has to bring what has changed.
    pub(super) fn take_clearable(
        &mut self,
        owners: &KeyOwners,
        directory: &Directory,
        me: NodeId,
    ) -> Vec<Span> {
        let mut cleared: Vec<Span> = Vec::new();
        for bounds in std::mem::take(&mut self.0) {
            let mut start = Some(bounds.start.clone());
            while let Some(from) = start {
                let (piece, fate) =
                    first_piece(Bounds { start: from, end: bounds.end.clone() }, owners, directory, me);
                start = piece.end_before(&bounds.end).then(|| piece.end.clone());
                match fate {
                    Fate::Owned => {}
                    Fate::Undecided => {
                        self.0.insert(piece);
                    }
                    Fate::Unowned => {
                        // The engine compacts each span on its own.
                        let span = user_span(&piece.start, &piece.end);
                        let joined = cleared.pop_if(|last| last.end == span.start);
                        cleared.push(Span {
                            start: joined.map_or(span.start, |last| last.start),
                            end: span.end,
                        });
                    }
                }
            }
        }
        cleared
    }
}

/// Returns the first keys within `bounds` that have the same fate.
fn first_piece(bounds: Bounds, owners: &KeyOwners, directory: &Directory, me: NodeId) -> (Bounds, Fate) {
    let until = |end: &Bytes| {
        let is_earlier = !end.is_empty() && bounds.contains(end);
        Bounds { start: bounds.start.clone(), end: if is_earlier { end } else { &bounds.end }.clone() }
    };
    let next = owners.first_overlapping(&bounds).filter(|_| !planted(Mutant::HeldKeysCleared));
    if let Some((of, range)) = next.filter(|(of, _)| of.start <= bounds.start) {
        return (until(&of.end), if owners.is_reserved(range) { Fate::Undecided } else { Fate::Owned });
    }
    let free = next.map_or_else(|| bounds.clone(), |(of, _)| until(&of.start));
    let Some((described, of)) = directory.bounds_at(&free.start).zip(directory.from(&free.start).next())
    else {
        return (free, Fate::Undecided);
    };
    let fate = if of.seat(me).is_some() { Fate::Undecided } else { Fate::Unowned };
    (if described.end_before(&free.end) { until(&described.end) } else { free }, fate)
}
