//! Clears keys that no replica has any more: those of a removed replica, and those that a replica has lost by a split whose
//! child is not born here.

use bytes::Bytes;

use super::Store;
use crate::canary::{Canary, planted};
use crate::engine::{Engine, Span};
use crate::key::user_span;
use crate::log_store::LogReader;
use crate::replica::SnapshotEvent;
use crate::transaction::Bounds;

impl<L: LogReader, E: Engine> Store<L, E> {
    pub(super) fn clear_strays(&mut self) {
        let keys = self.take_strays();
        if !keys.is_empty() {
            self.gathered.snapshots.push(SnapshotEvent::Clear { ranges: Vec::new(), keys });
        }
    }

    /// Returns the spans that can be cleared now. The keys of a range that this node is a member of stay, because its
    /// snapshot then only has to bring what has changed.
    pub(super) fn take_strays(&mut self) -> Vec<Span> {
        let mut cleared: Vec<Span> = Vec::new();
        for stray in std::mem::take(&mut self.strays) {
            let mut start = Some(stray.start.clone());
            while let Some(from) = start {
                let (piece, fate) = self.first_piece(Bounds { start: from, end: stray.end.clone() });
                start = piece.end_before(&stray.end).then(|| piece.end.clone());
                match fate {
                    Fate::Held => {}
                    Fate::Undecided => {
                        self.strays.insert(piece);
                    }
                    Fate::Stray => {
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

    /// Returns the first keys within `bounds` that have the same fate.
    fn first_piece(&self, bounds: Bounds) -> (Bounds, Fate) {
        let until = |end: &Bytes| {
            let is_earlier = !end.is_empty() && bounds.contains(end);
            Bounds { start: bounds.start.clone(), end: if is_earlier { end } else { &bounds.end }.clone() }
        };
        let next = self.holdings.first_overlapping(&bounds).filter(|_| !planted(Canary::HeldKeysCleared));
        if let Some((of, range)) = next.filter(|(of, _)| of.start <= bounds.start) {
            return (
                until(&of.end),
                if self.holdings.is_reserved(range) { Fate::Undecided } else { Fate::Held },
            );
        }
        let free = next.map_or_else(|| bounds.clone(), |(of, _)| until(&of.start));
        let directory = self.directory();
        let Some((described, of)) = directory.bounds_at(&free.start).zip(directory.from(&free.start).next())
        else {
            return (free, Fate::Undecided);
        };
        let fate = if of.seat(self.peer().node).is_some() { Fate::Undecided } else { Fate::Stray };
        (if described.end_before(&free.end) { until(&described.end) } else { free }, fate)
    }
}

enum Fate {
    /// A replica has the keys.
    Held,
    /// One may get them.
    Undecided,
    Stray,
}
