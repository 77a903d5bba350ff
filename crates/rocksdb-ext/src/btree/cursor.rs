//! Reads entries in order, while others are inserted.

use super::tree::Run;
use super::{Entry, Gap, Position, Tree};

/// How many entries a scan asks the CPU to load ahead.
const PREFETCHED: usize = 4;

/// A place in a tree. It shows all entries from before its last seek, and may or may not show later ones. It locks the tree
/// only to copy a leaf.
pub struct Cursor<'a, E> {
    tree: &'a Tree<E>,
    run: Run<E>,
    /// The place in the run. Past its end if the cursor is at no entry.
    at: usize,
}

impl<'a, E: Entry> Cursor<'a, E> {
    /// Creates a cursor that is at no entry.
    pub fn new(tree: &'a Tree<E>) -> Self {
        Self { tree, run: Run::new(), at: 0 }
    }

    /// Returns the entry that it is at.
    pub fn entry(&self) -> Option<E> {
        self.run.get(self.at).copied()
    }

    /// Moves to the first entry.
    pub fn seek_to_first(&mut self) {
        self.forward_from(Gap::Start);
    }

    /// Moves to the last entry.
    pub fn seek_to_last(&mut self) {
        self.back_from(Gap::End);
    }

    /// Moves to the first entry at or after a position.
    pub fn seek(&mut self, position: Position<'_>) {
        self.forward_from(Gap::Before(position));
    }

    /// Moves to the last entry at or before a position.
    pub fn seek_for_prev(&mut self, position: Position<'_>) {
        self.back_from(Gap::After(position));
    }

    /// Moves to the next entry, if it is at one.
    pub fn next(&mut self) {
        let Some(entry) = self.entry() else { return };
        self.at += 1;
        if self.at == self.run.len() {
            self.forward_from(Gap::After(entry.position()));
        }
        self.run[self.at..].iter().take(PREFETCHED).for_each(Entry::prefetch);
    }

    /// Moves to the previous entry, if it is at one.
    pub fn prev(&mut self) {
        match self.entry() {
            Some(entry) if self.at == 0 => self.back_from(Gap::Before(entry.position())),
            Some(_) => self.at -= 1,
            None => {}
        }
    }

    fn forward_from(&mut self, gap: Gap<'_>) {
        self.at = self.tree.copy_run(gap, &mut self.run);
    }

    fn back_from(&mut self, gap: Gap<'_>) {
        self.at = self.tree.copy_run(gap, &mut self.run).checked_sub(1).unwrap_or(self.run.len());
    }
}
