//! The writes of a transaction, with the earlier values that marks can still see.

use bytes::Bytes;
use sql_spill::{Tree, Workspace};
use sql_types::{Result, bail};

use super::Mark;
use crate::{Change, Limits, Span, too_large};

/// What a commit needs for the version of the catalog, in bytes.
const VERSION_BYTES: usize = 32;

pub(super) struct Writes {
    limits: Limits,
    tree: Tree,
}

impl Writes {
    pub fn new(limits: Limits, workspace: Workspace) -> Self {
        Self { limits, tree: Tree::new(workspace) }
    }

    pub fn is_empty(&self) -> bool {
        self.tree.is_empty()
    }

    /// Returns how many keys it has changed, or more.
    pub fn count(&self) -> usize {
        self.tree.volume().0
    }

    /// Returns the bytes that a commit has left for the conditions of the transaction.
    pub fn spare_bytes(&self) -> usize {
        self.limits.request_bytes.saturating_sub(self.tree.volume().1 + VERSION_BYTES)
    }

    pub fn get(&mut self, key: &[u8], from: Mark) -> Result<Option<Option<Bytes>>> {
        self.tree.get(key, from.0)
    }

    /// Returns whether a key has a change that a mark does not see, or any change.
    pub fn has_changed(&mut self, key: &[u8], after: Option<Mark>) -> Result<bool> {
        self.tree.has_changed_since(key, after.map_or(0, |mark| mark.0.saturating_add(1)))
    }

    /// Returns the changes among the first `most` keys of a span, or the last, and what remains of the span.
    pub fn page(
        &mut self,
        span: Span,
        reverse: bool,
        from: Mark,
        most: usize,
    ) -> Result<(Vec<Change>, Option<Span>)> {
        let page = self.tree.page(&span.start[..]..&span.end[..], reverse, from.0, most)?;
        Ok((page.changes, page.next.map(|next| span.resume_at(&next, reverse))))
    }

    /// Returns the latest changes in a span, of which there must be few enough for memory.
    pub fn all_in(&mut self, span: Span) -> Result<Vec<Change>> {
        self.tree.all_in(&span.start[..]..&span.end[..])
    }

    /// Returns whether it may have a change in a span.
    pub fn touches(&mut self, span: Span) -> Result<bool> {
        Ok(self.page(span, false, Mark::LATEST, 0)?.1.is_some())
    }

    /// Fails unless one write can have all changes, and so many `more`.
    pub fn check_fit(&self, more: usize) -> Result<()> {
        let (Limits { request_bytes, operations, .. }, (keys, bytes)) = (self.limits, self.tree.volume());
        if keys + more > operations {
            return Err(too_large(format!("It may change {operations} rows and index entries in all.")));
        }
        if bytes + VERSION_BYTES > request_bytes {
            return Err(too_large(format!("It may write {request_bytes} bytes of rows and index entries.")));
        }
        Ok(())
    }

    /// Adds a change.
    pub fn set(&mut self, key: Bytes, change: Option<Bytes>, now: Mark) -> Result<()> {
        check_key(&key, &self.limits)?;
        self.tree.set(key, change, now.0)
    }

    /// Undoes the changes that a mark does not see. No more changes must be made at `now`.
    pub fn roll_back_to(&mut self, mark: Mark, now: Mark) {
        self.tree.roll_back_to(mark.0, now.0);
    }
}

/// Fails unless the store accepts a key.
pub(super) fn check_key(key: &[u8], &Limits { key_bytes, .. }: &Limits) -> Result<()> {
    if key.len() > key_bytes {
        bail!(PROGRAM_LIMIT_EXCEEDED, "index row size {} exceeds maximum {key_bytes}", key.len());
    }
    Ok(())
}
