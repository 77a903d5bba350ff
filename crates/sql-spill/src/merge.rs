//! Reads several runs as one, and decides when to merge runs.

use std::cmp::Ordering;

use sql_types::Result;

use crate::mutant::{Mutant, planted};
use crate::{Cursor, Run, Workspace};

pub(crate) struct Merge {
    /// Of entries with equal keys, those of an earlier cursor come first.
    cursors: Vec<Cursor>,
    /// The cursors that are at an entry. The last of them has the next entry.
    order: Vec<usize>,
    reverse: bool,
}

impl Merge {
    /// Merges from the entries that the cursors are at.
    pub fn new(cursors: Vec<Cursor>, reverse: bool) -> Self {
        let mut merge = Self { order: Vec::with_capacity(cursors.len()), cursors, reverse };
        (0..merge.cursors.len()).for_each(|cursor| merge.insert(cursor));
        merge
    }

    /// Merges whole runs.
    pub fn of<'a>(runs: impl Iterator<Item = &'a Run>, workspace: &Workspace) -> Result<Self> {
        let mut cursors = Vec::from_iter(runs.map(|run| run.cursor(&workspace.budget)));
        cursors.iter_mut().try_for_each(Cursor::rewind)?;
        Ok(Self::new(cursors, false))
    }

    /// Returns the cursor that is at the next entry.
    pub fn head(&self) -> Option<&Cursor> {
        self.order.last().map(|cursor| &self.cursors[*cursor])
    }

    /// Moves past the next entry.
    pub fn advance(&mut self) -> Result<()> {
        let reverse = self.reverse;
        self.move_head(|cursor| cursor.step(reverse))
    }

    /// Moves past all entries with the next key, without reading each of them.
    pub fn skip(&mut self, key: &[u8]) -> Result<()> {
        let reverse = self.reverse;
        while self.head().and_then(Cursor::key) == Some(key) {
            self.move_head(|cursor| {
                cursor.step(reverse)?;
                match cursor.key() == Some(key) {
                    true if reverse => cursor.seek_before(key),
                    true => cursor.seek(&[key, &[0]].concat()),
                    false => Ok(()),
                }
            })?;
        }
        Ok(())
    }

    fn move_head(&mut self, movement: impl FnOnce(&mut Cursor) -> Result<()>) -> Result<()> {
        let Some(cursor) = self.order.pop() else { return Ok(()) };
        movement(&mut self.cursors[cursor])?;
        self.insert(cursor);
        Ok(())
    }

    fn insert(&mut self, cursor: usize) {
        let Some(key) = self.cursors[cursor].key() else { return };
        let comes_later = |other: &usize| match self.cursors[*other].key().cmp(&Some(key)) {
            Ordering::Equal => (*other > cursor) != planted(Mutant::MergeSwapsTies),
            order => order.is_gt() != self.reverse,
        };
        // Runs of input that was nearly sorted hardly overlap, so the same cursor often stays ahead.
        let place = match self.order.last().is_none_or(comes_later) {
            true => self.order.len(),
            false => self.order.partition_point(comes_later),
        };
        self.order.insert(place, cursor);
    }
}

/// Given how often each run has been merged, oldest first, returns where the runs begin that are now to be merged into one.
///
/// So an entry is rewritten a logarithmic number of times, and the number of runs stays logarithmic too.
pub(crate) fn due(
    tiers: impl DoubleEndedIterator<Item = u32> + ExactSizeIterator,
    fan_in: usize,
) -> Option<usize> {
    let start = tiers.len().checked_sub(fan_in)?;
    let mut newest = tiers.rev().take(fan_in);
    let tier = newest.next()?;
    newest.all(|other| other == tier).then_some(start)
}
