//! Bookmarks: holds with a name, which keep old versions from one backup to the next.

use bytes::Bytes;
use keys::Timestamp;

use crate::types::codec::{Malformed, Reader, Sink, Writer};

/// A hold with a name. The id of the hold is the timestamp of the entry that set the bookmark.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Bookmark {
    /// The name. A bookmark replaces the one with the same name.
    pub name: Bytes,
    /// Everything that can be read at this timestamp is kept.
    pub timestamp: Timestamp,
    /// What its owner needs to go on. The store does not interpret it.
    pub content: Bytes,
}

impl<S: Sink> Writer<'_, S> {
    pub(crate) fn bookmark(&mut self, bookmark: &Bookmark) {
        self.sized(&bookmark.name);
        self.timestamp(bookmark.timestamp);
        self.sized(&bookmark.content);
    }
}

impl Reader<'_> {
    pub(crate) fn bookmark(&mut self) -> Result<Bookmark, Malformed> {
        Ok(Bookmark { name: self.sized()?, timestamp: self.timestamp()?, content: self.sized()? })
    }
}
