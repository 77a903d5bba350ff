//! Reads a run, in either direction and from any key.

use bytes::Bytes;
use sql_types::{Budget, Error, Reservation, Result};

use crate::Run;
use crate::block::{Block, Payload};
use crate::scratch::Extent;

/// A place in a [`Run`]. It keeps the blocks on the way to its entry, so keys that are close together are cheap to find.
pub struct Cursor {
    run: Run,
    /// From the root down.
    path: Vec<Level>,
    /// Whether it is at an entry.
    is_valid: bool,
    memory: Reservation,
}

struct Level {
    extent: Extent,
    block: Block,
    position: usize,
}

impl Run {
    /// Returns a cursor that is at no entry yet.
    #[must_use]
    pub fn cursor(&self, budget: &Budget) -> Cursor {
        Cursor { run: self.clone(), path: Vec::new(), is_valid: false, memory: budget.reserve() }
    }
}

fn first(_: &Block) -> usize {
    0
}

fn last(block: &Block) -> usize {
    block.len().saturating_sub(1)
}

impl Cursor {
    fn leaf(&self) -> Option<&Level> {
        self.path.last().filter(|_| self.is_valid)
    }

    /// Returns the key of its entry, if it is at one.
    #[must_use]
    pub fn key(&self) -> Option<&[u8]> {
        self.leaf().map(|leaf| leaf.block.key(leaf.position))
    }

    /// Returns the stamp of its entry, or 0.
    #[must_use]
    pub fn stamp(&self) -> u64 {
        self.leaf().map_or(0, |leaf| leaf.block.rest(leaf.position).0)
    }

    /// Returns the value of its entry, if it is at an entry that has one.
    pub fn value(&self) -> Result<Option<Bytes>> {
        let Some(Level { block, position, .. }) = self.leaf() else { return Ok(None) };
        match block.rest(*position).1 {
            Payload::None => Ok(None),
            Payload::Inline(value) => Ok(Some(block.bytes.slice_ref(value))),
            Payload::Elsewhere(extent) => self.run.spool.read(extent).map(Some),
        }
    }

    /// Moves to the first entry whose key is not below this key.
    pub fn seek(&mut self, key: &[u8]) -> Result<()> {
        self.descend(0, |block| block.search(key))
    }

    /// Moves to the last entry whose key is below this key.
    pub(crate) fn seek_before(&mut self, key: &[u8]) -> Result<()> {
        self.seek(key)?;
        if self.is_valid { self.step(true) } else { self.descend(0, last) }
    }

    /// Moves to the first entry.
    pub(crate) fn rewind(&mut self) -> Result<()> {
        self.descend(0, first)
    }

    /// Moves to the next entry.
    pub fn advance(&mut self) -> Result<()> {
        self.step(false)
    }

    /// Moves to the next entry, or to the previous one.
    pub(crate) fn step(&mut self, reverse: bool) -> Result<()> {
        let has_more =
            |level: &Level| if reverse { level.position > 0 } else { level.position + 1 < level.block.len() };
        let Some(depth) = self.path.iter().rposition(has_more).filter(|_| self.is_valid) else {
            self.is_valid = false;
            return Ok(());
        };
        let position = &mut self.path[depth].position;
        *position = if reverse { *position - 1 } else { *position + 1 };
        self.descend(depth + 1, if reverse { last } else { first })
    }

    /// Picks an entry in each block from a depth on.
    fn descend(&mut self, from: usize, pick: impl Fn(&Block) -> usize) -> Result<()> {
        self.is_valid = false;
        for depth in from..self.run.height {
            self.load(depth)?;
            let level = &mut self.path[depth];
            level.position = pick(&level.block);
            if level.position == level.block.len() {
                return Ok(());
            }
        }
        self.is_valid = true;
        Ok(())
    }

    /// Makes the block at a depth the one that the level above points to.
    fn load(&mut self, depth: usize) -> Result<()> {
        let extent = match self.path[..depth].last().map(|above| above.block.rest(above.position).1) {
            None => self.run.root,
            Some(Payload::Elsewhere(extent)) => extent,
            Some(_) => return Err(Error::internal("the index of a run has a value")),
        };
        if self.path.get(depth).is_none_or(|level| level.extent != extent) {
            self.memory.shrink(self.path.drain(depth..).map(|level| level.extent.length).sum());
            let block = Block::new(self.run.spool.read(extent)?);
            self.memory.grow(extent.length)?;
            self.path.push(Level { extent, block, position: 0 });
        }
        Ok(())
    }
}
