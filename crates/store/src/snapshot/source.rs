//! A snapshot that is cut from a view, table by table, while it is being sent. Nothing is written to the disk.

use std::collections::VecDeque;

use bytes::{BufMut, Bytes, BytesMut};
use keys::Timestamp;
use raft::{LogIndex, SnapshotId, SnapshotMeta};
use storage::engine::{EngineError, Span, View};
use storage::table::{self, Content, Cut, behind, part_hash};

use super::Settings;
use super::head::Head;
use super::listing::{self, Listed};
use super::message::{ChunkContent, Piece};
use crate::mutant::{Mutant, planted};

/// How many tables are cut in advance, before a receiver has seen them in the list.
const AHEAD: usize = 16;
/// The maximum size of the tables that are kept in memory. Others are read again when they are requested.
const RECENT_BYTES: u64 = 32 << 20;

/// A snapshot that is being cut and sent.
pub(super) struct Source<V> {
    view: V,
    /// The GC threshold of the range in that view.
    threshold: Timestamp,
    head: Head,
    /// The spans that are still to be cut.
    rest: Vec<Span>,
    /// The last key of each table that is cut.
    tables: Vec<Vec<u8>>,
    /// The part of the list that receivers may read.
    list: Vec<u8>,
    /// The id that the snapshot is offered under.
    id: SnapshotId,
    /// The number of tables that were in the list when a receiver last read it.
    listed: usize,
    /// The tables in memory, with their numbers.
    recent: VecDeque<(usize, Content)>,
    recent_bytes: u64,
}

/// The answer to a request.
pub(super) enum Served {
    Content(ChunkContent),
    /// The piece does not exist yet.
    Later,
}

impl<V: View> Source<V> {
    /// Begins to cut `view`, which contains what `head` says.
    pub(super) fn begin(view: V, threshold: Timestamp, head: Head) -> Self {
        let (mut list, id) = (Vec::new(), head.id());
        listing::add_head(&head, &mut list);
        Self {
            view,
            threshold: if planted(Mutant::SnapshotSkipsRetained) { Timestamp::MAX } else { threshold },
            rest: head.spans(),
            head,
            tables: Vec::new(),
            list,
            id,
            listed: 0,
            recent: VecDeque::new(),
            recent_bytes: 0,
        }
    }

    pub(super) fn meta(&self) -> &SnapshotMeta {
        &self.head.meta
    }

    pub(super) fn index(&self) -> LogIndex {
        self.head.meta.last.index
    }

    /// Returns the id under which the snapshot is offered.
    pub(super) fn id(&self) -> SnapshotId {
        self.id
    }

    fn is_whole(&self) -> bool {
        self.rest.is_empty()
    }

    /// Returns whether the next table should be cut now.
    pub(super) fn is_due(&self) -> bool {
        !self.is_whole() && self.tables.len() < self.listed + AHEAD
    }

    /// Cuts the next table. Returns its size, or zero if there is none.
    pub(super) fn cut(&mut self, settings: &Settings) -> Result<u64, EngineError> {
        loop {
            let Some(rest) = self.rest.first_mut() else { return Ok(0) };
            if let Some(cut) = table::cut(&self.view, rest, self.threshold, settings.table_bytes)? {
                rest.start = behind(&cut.last);
                let bytes = cut.content.size();
                self.add(cut);
                return Ok(bytes);
            }
            self.rest.remove(0);
            if self.rest.is_empty() {
                listing::add_end(&mut self.list);
            }
        }
    }

    fn add(&mut self, Cut { last, content, .. }: Cut) {
        let is_local = self.head.is_local(&last);
        let listed = Listed { is_local, last, bytes: content.size(), hash: content.hash() };
        listing::add_table(&listed, &mut self.list);
        self.remember(self.tables.len(), content);
        self.tables.push(listed.last);
    }

    fn remember(&mut self, table: usize, content: Content) {
        self.recent_bytes += content.size();
        self.recent.push_back((table, content));
        while self.recent_bytes > RECENT_BYTES
            && self.recent.len() > 1
            && let Some((_, oldest)) = self.recent.pop_front()
        {
            self.recent_bytes -= oldest.size();
        }
    }

    fn forget(&mut self, table: usize) {
        if let Some(at) = self.recent.iter().position(|(of, _)| *of == table)
            && let Some((_, content)) = self.recent.remove(at)
        {
            self.recent_bytes -= content.size();
        }
    }

    /// Reads a piece of the snapshot.
    pub(super) fn read(&mut self, piece: &Piece) -> Result<Served, EngineError> {
        let table = match piece {
            Piece::List { offset } => return Ok(self.read_list(*offset)),
            Piece::Block { table, .. } | Piece::Outline { table } | Piece::Parts { table, .. } => {
                *table as usize
            }
        };
        let Some(content) = self.content(table)? else {
            return Ok(if self.is_whole() { Served::Content(ChunkContent::Gone) } else { Served::Later });
        };
        let total = content.size();
        let data = match piece {
            Piece::List { .. } => None,
            Piece::Block { block, .. } => {
                let start = u64::from(*block) * u64::from(self.head.block_bytes);
                let end = (start + u64::from(self.head.block_bytes)).min(total);
                if end == total {
                    // The table is rarely needed again: only if this response is lost, or for another receiver.
                    self.forget(table);
                }
                (start < end).then(|| content.bytes().slice(start as usize..end as usize))
            }
            Piece::Outline { .. } => {
                let hashes =
                    content.parts(self.head.part_bytes).into_iter().flat_map(|part| part_hash(&part));
                Some(hashes.collect())
            }
            Piece::Parts { wanted, .. } => {
                let parts = content.parts(self.head.part_bytes);
                Some(joined(parts.iter().enumerate().filter(|(part, _)| is_set(wanted, *part))))
            }
        };
        let content = data.map_or(ChunkContent::Gone, |data| {
            let crc = crc32fast::hash(&data);
            ChunkContent::Chunk { data, crc, total }
        });
        Ok(Served::Content(content))
    }

    fn read_list(&mut self, offset: u64) -> Served {
        let start = usize::try_from(offset).unwrap_or(usize::MAX).min(self.list.len());
        if start == self.list.len() && !self.is_whole() {
            return Served::Later;
        }
        let end = self.list.len().min(start + self.head.block_bytes as usize);
        self.listed = self.tables.len();
        let data = Bytes::copy_from_slice(&self.list[start..end]);
        let crc = crc32fast::hash(&data);
        Served::Content(ChunkContent::Chunk { data, crc, total: self.list.len() as u64 })
    }

    /// Returns the content of a table, or `None` if it is not cut yet.
    fn content(&mut self, table: usize) -> Result<Option<Content>, EngineError> {
        if let Some((_, content)) = self.recent.iter().find(|(of, _)| *of == table) {
            return Ok(Some(content.clone()));
        }
        let Some(last) = self.tables.get(table) else { return Ok(None) };
        let before = table.checked_sub(1).and_then(|before| self.tables.get(before));
        let span = self.head.span_of_table(before.map(Vec::as_slice), last);
        let content = table::read(&self.view, &span, self.threshold, u64::MAX)?;
        if let Some(content) = &content {
            self.remember(table, content.clone());
        }
        Ok(content)
    }
}

/// Returns a bit of [`Piece::Parts`].
fn is_set(bits: &[u8], bit: usize) -> bool {
    bits.get(bit / 8).is_some_and(|byte| byte >> (bit % 8) & 1 == 1)
}

fn joined<'a>(parts: impl Iterator<Item = (usize, &'a Bytes)>) -> Bytes {
    let mut data = BytesMut::new();
    parts.for_each(|(_, part)| data.put_slice(part));
    data.freeze()
}
