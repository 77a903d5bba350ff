//! Writes runs.
//!
//! A run is a B-tree that is written from its leaves up. Its index is in the file too, so a run takes no memory however
//! long it is. An entry of the index has the last key of the block below it.

use std::sync::Arc;

use sql_types::Result;

use crate::Workspace;
use crate::block::{Builder, Payload};
use crate::scratch::{Extent, Spool};

/// How many bytes are written to the file at once.
const BUFFER_BYTES: usize = 128 << 10;

/// Entries in the order of their keys, in scratch space. Each has a *stamp*, which is a number for its owner's use, and
/// perhaps a value. Clones are cheap.
#[derive(Clone)]
pub struct Run {
    pub(crate) spool: Arc<Spool>,
    pub(crate) root: Extent,
    /// The number of blocks on the way from the root to an entry.
    pub(crate) height: usize,
}

/// What a run is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    /// It is only read from start to end, so its index needs no keys.
    Sequential,
    ByKey,
}

pub(crate) struct Writer<'a> {
    workspace: &'a Workspace,
    spool: Arc<Spool>,
    access: Access,
    /// What has yet to be appended to the file.
    buffer: Vec<u8>,
    /// The unfinished block of each level, from the leaves up.
    levels: Vec<Builder>,
}

impl<'a> Writer<'a> {
    /// Begins a run in a file of its own.
    pub fn new(workspace: &'a Workspace, access: Access) -> Result<Self> {
        Ok(Self::appending(workspace, Spool::create(&workspace.scratch)?, access))
    }

    /// Begins a run at the end of a file.
    pub fn appending(workspace: &'a Workspace, spool: Arc<Spool>, access: Access) -> Self {
        Self { workspace, spool, access, buffer: Vec::new(), levels: vec![Builder::default()] }
    }

    /// Adds an entry, whose key is not below that of the last.
    pub fn add(&mut self, key: &[u8], stamp: u64, value: Option<&[u8]>) -> Result<()> {
        let payload = match value {
            None => Payload::None,
            // A merge holds a block of each run, but only one large value at a time.
            Some(value) if value.len() > self.workspace.limits().block_bytes => {
                Payload::Elsewhere(self.put(value)?)
            }
            Some(value) => Payload::Inline(value),
        };
        self.add_at(0, key, stamp, payload)
    }

    fn add_at(&mut self, level: usize, key: &[u8], stamp: u64, payload: Payload<'_>) -> Result<()> {
        if level == self.levels.len() {
            self.levels.push(Builder::default());
        }
        let builder = &mut self.levels[level];
        builder.add(key, stamp, payload);
        // With one long key in each block, the index would never end in a root.
        if builder.size() >= self.workspace.limits().block_bytes && builder.len() > 1 {
            self.end_block(level)?;
        }
        Ok(())
    }

    fn end_block(&mut self, level: usize) -> Result<()> {
        let block = self.levels[level].finish();
        let extent = self.put(&block.bytes)?;
        let key = if self.access == Access::ByKey { block.key(block.len() - 1) } else { &[] };
        self.add_at(level + 1, key, 0, Payload::Elsewhere(extent))
    }

    fn put(&mut self, bytes: &[u8]) -> Result<Extent> {
        let offset = self.spool.len() + self.buffer.len() as u64;
        if self.buffer.len() + bytes.len() > BUFFER_BYTES {
            self.flush()?;
        }
        if bytes.len() > BUFFER_BYTES {
            self.spool.append(bytes)?;
        } else {
            self.buffer.extend_from_slice(bytes);
        }
        Ok(Extent { offset, length: bytes.len(), checksum: crc32fast::hash(bytes) })
    }

    fn flush(&mut self) -> Result<()> {
        self.workspace.note_progress();
        self.workspace.check_interrupt()?;
        self.spool.append(&self.buffer)?;
        self.buffer.clear();
        Ok(())
    }

    pub fn finish(mut self) -> Result<Run> {
        let mut level = 0;
        while level + 1 < self.levels.len() {
            if self.levels[level].len() > 0 {
                self.end_block(level)?;
            }
            level += 1;
        }
        let root = self.levels[level].finish();
        let root = self.put(&root.bytes)?;
        self.flush()?;
        Ok(Run { spool: self.spool, root, height: self.levels.len() })
    }
}
