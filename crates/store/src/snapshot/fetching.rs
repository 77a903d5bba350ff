//! Fetches a table: either all of it, in blocks, or only the parts that this node does not have.

use std::collections::BTreeMap;
use std::slice;

use bytes::Bytes;
use storage::engine::Span;
use storage::table::{Content, PartHash, part_hash};

use super::listing::Listed;
use super::message::Piece;
use crate::mutant::{Mutant, planted};

/// The transfer ends when a table has arrived completely with a wrong hash this many times.
const MAX_DAMAGED: u32 = 2;
/// If more than `1 / MOST` of the parts are missing, the whole table is fetched.
const MOST: usize = 2;

/// A table that is being fetched.
pub(super) struct Fetching {
    /// The index in the list.
    pub(super) index: u32,
    pub(super) of: Listed,
    /// The keys that the table covers: everything after the previous one.
    pub(super) span: Span,
    /// The pieces to request, in the order of the content.
    pieces: Vec<Wanted>,
    /// Similar data of this node. Only needed until the outline has arrived.
    own: Vec<Content>,
    /// All parts of the table, without those that are being fetched.
    parts: Vec<Option<Bytes>>,
    /// The approximate size of a part.
    part_bytes: u32,
    damaged: u32,
}

struct Wanted {
    piece: Piece,
    data: Option<Bytes>,
    /// The ticks since the request. `None` before that.
    age: Option<u32>,
}

impl Wanted {
    fn new(piece: Piece) -> Self {
        Self { piece, data: None, age: None }
    }
}

/// The result of putting a table together.
pub(super) enum Assembled {
    /// Some pieces have not arrived.
    Missing,
    Whole(Content),
    /// The content was wrong, and has to be fetched again.
    Again,
    /// The content was wrong repeatedly.
    Damaged,
}

impl Fetching {
    fn new(index: u32, of: Listed, span: Span) -> Self {
        Self {
            index,
            of,
            span,
            pieces: Vec::new(),
            own: Vec::new(),
            parts: Vec::new(),
            part_bytes: 0,
            damaged: 0,
        }
    }

    /// Begins to fetch a whole table.
    pub(super) fn whole(index: u32, of: Listed, span: Span, block_bytes: u32) -> Self {
        let mut fetching = Self::new(index, of, span);
        fetching.request_blocks(block_bytes);
        fetching
    }

    /// Begins to fetch a table that is similar to data of this node.
    pub(super) fn similar(index: u32, of: Listed, span: Span, own: Vec<Content>) -> Self {
        let pieces = vec![Wanted::new(Piece::Outline { table: index })];
        Self { pieces, own, ..Self::new(index, of, span) }
    }

    /// Uses data of this node, which has the hash of the table, as if it had arrived.
    pub(super) fn found(index: u32, of: Listed, span: Span, content: Content) -> Self {
        let piece = Piece::Block { table: index, block: 0 };
        let pieces = vec![Wanted { piece, data: Some(content.bytes().clone()), age: Some(0) }];
        Self { pieces, ..Self::new(index, of, span) }
    }

    fn request_blocks(&mut self, block_bytes: u32) {
        self.own.clear();
        let blocks = self.of.bytes.div_ceil(u64::from(block_bytes)) as u32;
        let piece = |block| Wanted::new(Piece::Block { table: self.index, block });
        self.pieces = (0..blocks).map(piece).collect();
    }

    /// Returns the number of pieces that were requested and have not arrived.
    pub(super) fn in_flight(&self) -> usize {
        self.pieces.iter().filter(|wanted| wanted.age.is_some() && wanted.data.is_none()).count()
    }

    /// Returns how much memory this takes, or will take.
    pub(super) fn held_bytes(&self) -> u64 {
        self.of.bytes + self.own.iter().map(Content::size).sum::<u64>()
    }

    /// Returns the next piece to request.
    pub(super) fn next_request(&mut self) -> Option<Piece> {
        let wanted = self.pieces.iter_mut().find(|wanted| wanted.age.is_none())?;
        wanted.age = Some(0);
        Some(wanted.piece.clone())
    }

    /// Counts a tick for every piece in flight, and returns those for which `is_late` returns `true`.
    pub(super) fn late(&mut self, mut is_late: impl FnMut(&mut u32) -> bool) -> Vec<Piece> {
        let missing = self.pieces.iter_mut().filter(|wanted| wanted.data.is_none());
        missing.filter_map(|wanted| is_late(wanted.age.as_mut()?).then(|| wanted.piece.clone())).collect()
    }

    /// Takes a piece. Returns whether it was in flight.
    pub(super) fn on_piece(&mut self, piece: &Piece, data: &Bytes) -> bool {
        let is_it =
            |wanted: &&mut Wanted| wanted.piece == *piece && wanted.age.is_some() && wanted.data.is_none();
        let Some(wanted) = self.pieces.iter_mut().find(is_it) else { return false };
        wanted.data = Some(data.clone());
        true
    }

    /// Once the outline has arrived, determines which parts this node does not have, so that they are requested next.
    pub(super) fn compare(&mut self, block_bytes: u32, part_bytes: u32) {
        let [Wanted { piece: Piece::Outline { .. }, data: Some(outline), .. }] = &self.pieces[..] else {
            return;
        };
        let (outline, parts) = (outline.clone(), own_parts(&self.own, part_bytes));
        let (hashes, rest) = outline.as_chunks::<{ size_of::<PartHash>() }>();
        let known: Vec<Option<Bytes>> = hashes.iter().map(|hash| parts.get(hash).cloned()).collect();
        let missing = known.iter().filter(|part| part.is_none()).count();
        if !rest.is_empty() || missing * MOST > known.len() {
            self.request_blocks(block_bytes);
            return;
        }
        let bits = |parts: &[Option<Bytes>]| {
            (0..).zip(parts).fold(0, |bits, (at, part)| bits | u8::from(part.is_none()) << at)
        };
        let wanted: Bytes = known.chunks(8).map(bits).collect();
        self.pieces = vec![Wanted::new(Piece::Parts { table: self.index, wanted })];
        (self.parts, self.part_bytes) = (known, part_bytes);
        self.own.clear();
    }

    /// Puts the table together if everything has arrived. `is_same` compares the content with its hash.
    pub(super) fn assemble(&mut self, block_bytes: u32, is_same: impl Fn(&Content) -> bool) -> Assembled {
        if self.pieces.iter().any(|wanted| wanted.data.is_none()) {
            return Assembled::Missing;
        }
        let pieces = self.pieces.iter().filter_map(|wanted| wanted.data.clone());
        let content = match &self.pieces[..] {
            [Wanted { piece: Piece::Parts { .. }, data: Some(data), .. }] => {
                // Whole parts end where they did in the table.
                let arrived = Content::of_parts(slice::from_ref(data)).parts(self.part_bytes);
                let mut arrived = arrived.into_iter();
                let parts = self.parts.drain(..).filter_map(|part| part.or_else(|| arrived.next()));
                Content::of_parts(&parts.collect::<Vec<_>>())
            }
            [Wanted { data: Some(whole), .. }] => Content::received(whole.clone()),
            _ => Content::received(pieces.collect::<Vec<_>>().concat().into()),
        };
        if is_same(&content) && content.is_valid(&self.span, &self.of.last)
            || planted(Mutant::OwnDataBelieved)
        {
            return Assembled::Whole(content);
        }
        self.damaged += 1;
        if self.damaged >= MAX_DAMAGED {
            return Assembled::Damaged;
        }
        self.request_blocks(block_bytes);
        Assembled::Again
    }
}

/// Returns the parts of some tables by their hashes.
fn own_parts(own: &[Content], part_bytes: u32) -> BTreeMap<PartHash, Bytes> {
    let parts = own.iter().flat_map(|content| content.parts(part_bytes));
    parts.map(|part| (part_hash(&part), part)).collect()
}
