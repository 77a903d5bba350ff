//! The checks of foreign keys that wait for the commit, and `SET CONSTRAINTS`. Savepoints undo both.

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use sql_catalog::{Deferral, ForeignKey};
use sql_spill::{Item, Position, Tape, Workspace};
use sql_types::{Oid, Reservation, Result, Value};

use super::{Mark, Transaction};

/// A check that no row refers to a key unless that exists.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Deferred {
    /// The referencing table.
    pub table: Oid,
    /// Its foreign key.
    pub constraint: Oid,
    /// Whether the key was removed from the parent. Otherwise a child was written.
    pub is_removed: bool,
    /// The key of that child. It is empty if the key was removed.
    pub child: Bytes,
    /// The values of the key, in the order of the constraint.
    pub values: Vec<Value>,
}

impl Item for Deferred {
    fn size(&self) -> usize {
        self.child.len() + self.values.size()
    }

    fn pack(&self, out: &mut Vec<u8>) {
        [self.table, self.constraint, self.is_removed.into()]
            .into_iter()
            .for_each(|number| out.put_u32(number));
        out.put_u64(self.child.len() as u64);
        out.extend_from_slice(&self.child);
        self.values.pack(out);
    }

    fn unpack(mut bytes: Bytes) -> Result<Self> {
        let (table, constraint, is_removed) = (bytes.get_u32(), bytes.get_u32(), bytes.get_u32() == 1);
        let length = bytes.get_u64() as usize;
        Ok(Self {
            table,
            constraint,
            is_removed,
            child: bytes.split_to(length),
            values: Item::unpack(bytes)?,
        })
    }
}

/// A check, with the first mark that sees it.
#[derive(Clone)]
struct Entry(Mark, Deferred);

impl Item for Entry {
    fn size(&self) -> usize {
        self.1.size()
    }

    fn pack(&self, out: &mut Vec<u8>) {
        out.put_u64(self.0.0);
        self.1.pack(out);
    }

    fn unpack(mut bytes: Bytes) -> Result<Self> {
        Ok(Self(Mark(bytes.get_u64()), Deferred::unpack(bytes)?))
    }
}

pub(super) struct Deferrals {
    entries: Tape<Entry>,
    /// The mark of the last entry.
    latest: Mark,
    /// The marks whose entries were rolled back, in ascending order.
    hidden: Vec<Range<Mark>>,
    /// When the checks of a constraint, or all, were taken, and how many entries there were then.
    taken: Vec<(Mark, Option<Oid>, u64)>,
    /// Whether a constraint, or all, were set to be deferred, oldest first.
    modes: Vec<(Mark, Option<Oid>, bool)>,
    memory: Reservation,
}

/// The memory of an element of `taken` or of `modes`, in bytes.
const ELEMENT_BYTES: usize = 2 * size_of::<(Mark, Option<Oid>, u64)>();

impl Deferrals {
    pub fn new(workspace: Workspace) -> Self {
        let (hidden, taken, modes, memory) = (Vec::new(), Vec::new(), Vec::new(), workspace.budget.reserve());
        Self { entries: Tape::new(workspace), latest: Mark(0), hidden, taken, modes, memory }
    }

    /// Undoes what has happened after a mark. Nothing more must happen at `now`.
    pub fn roll_back_to(&mut self, mark: Mark, now: Mark) {
        if self.latest > mark {
            while self.hidden.pop_if(|earlier| earlier.start > mark).is_some() {}
            self.hidden.push(Mark(mark.0 + 1)..Mark(now.0 + 1));
            self.latest = mark;
        }
        while self.taken.pop_if(|(made, ..)| *made > mark).is_some()
            || self.modes.pop_if(|(made, ..)| *made > mark).is_some()
        {
            self.memory.shrink(ELEMENT_BYTES);
        }
    }

    /// Returns the number of the first entry that may still wait, of a constraint or of all.
    fn first_waiting(&self, constraint: Option<Oid>) -> u64 {
        let taken = self.taken.iter().rev().find(|(_, taken, _)| taken.is_none() || *taken == constraint);
        taken.map_or(0, |(.., entries)| *entries)
    }

    /// Passes the waiting checks of a constraint, or of all, to `visit`.
    fn visit(&self, constraint: Option<Oid>, mut visit: impl FnMut(Deferred) -> Result<()>) -> Result<()> {
        let mut position = Position::at(self.first_waiting(constraint));
        while let Some(Entry(mark, check)) = self.entries.read(&mut position)? {
            let hidden = self.hidden.get(self.hidden.partition_point(|marks| marks.end <= mark));
            if constraint.is_none_or(|id| id == check.constraint)
                && hidden.is_none_or(|marks| !marks.contains(&mark))
                && position.number() > self.first_waiting(Some(check.constraint))
            {
                visit(check)?;
            }
        }
        Ok(())
    }
}

impl Transaction {
    /// Returns whether the checks of a foreign key wait for the commit.
    #[must_use]
    pub fn is_deferred(&self, key: &ForeignKey) -> bool {
        let mut modes = self.this.deferrals.modes.iter().rev();
        let mode = modes.find(|(_, constraint, _)| constraint.is_none_or(|id| id == key.id));
        key.deferral != Deferral::NotDeferrable
            && mode.map_or(key.deferral == Deferral::InitiallyDeferred, |(.., deferred)| *deferred)
    }

    /// Sets whether a constraint is deferred, or all that can be.
    pub fn set_deferred(&mut self, constraint: Option<Oid>, deferred: bool) -> Result<()> {
        self.this.deferrals.memory.grow(ELEMENT_BYTES)?;
        self.this.deferrals.modes.push((self.this.now, constraint, deferred));
        Ok(())
    }

    /// Keeps a check for later.
    pub fn defer(&mut self, check: Deferred) -> Result<()> {
        self.this.deferrals.latest = self.this.now;
        self.this.deferrals.entries.push(Entry(self.this.now, check))
    }

    /// Returns whether any waiting check passes a test.
    pub fn any_deferred(&self, test: impl Fn(&Deferred) -> bool) -> Result<bool> {
        let mut found = false;
        let visit = |check| {
            found |= test(&check);
            Ok(())
        };
        self.this.deferrals.visit(None, visit).map(|()| found)
    }

    /// Passes the waiting checks of a constraint, or of all, to `take`. The caller has to run them.
    pub fn take_deferred(
        &mut self,
        constraint: Option<Oid>,
        take: impl FnMut(Deferred) -> Result<()>,
    ) -> Result<()> {
        let deferrals = &mut self.this.deferrals;
        if deferrals.first_waiting(constraint) < deferrals.entries.len() {
            deferrals.visit(constraint, take)?;
            deferrals.memory.grow(ELEMENT_BYTES)?;
            deferrals.taken.push((self.this.now, constraint, deferrals.entries.len()));
        }
        Ok(())
    }
}
