//! The single keys that a commit has to test. Unlike [`Reads`](super::reads::Reads), these are never merged, so they lock
//! no more than they must. A savepoint does not undo them.

use bytes::Bytes;
use sql_spill::{Tree, Workspace};
use sql_types::{Error, Result};

use crate::{Change, Check, Span};

const CHECKS: [Check; 3] = [Check::Unchanged, Check::Exists, Check::Absent];
/// The value that stands for each of those.
static CODES: [u8; 3] = [0, 1, 2];

type Checks = Vec<(Bytes, Check)>;

pub(super) struct Expected(Tree);

fn decode(value: Option<Bytes>) -> Result<Check> {
    let check = value.and_then(|value| CHECKS.get(usize::from(*value.first()?)).copied());
    check.ok_or_else(|| Error::internal("an expected key has no check"))
}

fn decode_all(changes: Vec<Change>) -> Result<Checks> {
    changes.into_iter().map(|(key, value)| Ok((key, decode(value)?))).collect()
}

impl Expected {
    pub fn new(workspace: Workspace) -> Self {
        Self(Tree::new(workspace))
    }

    /// Returns the number of its keys, and their size.
    pub fn volume(&self) -> (usize, usize) {
        self.0.volume()
    }

    pub fn get(&mut self, key: &[u8]) -> Result<Option<Check>> {
        self.0.get(key, 0)?.map(decode).transpose()
    }

    /// Sets the check of a key.
    pub fn insert(&mut self, key: &[u8], check: Check) -> Result<()> {
        let Some(at) = CHECKS.iter().position(|known| *known == check) else { return Ok(()) };
        // A key may be a slice of a large response, which it would keep in memory.
        self.0.set(Bytes::copy_from_slice(key), Some(Bytes::from_static(&CODES[at..=at])), 0)
    }

    /// Returns the first `most` keys of a span, and the key after them, if there is one.
    pub fn page(&mut self, span: &Span, most: usize) -> Result<(Checks, Option<Bytes>)> {
        let page = self.0.page(&span.start[..]..&span.end[..], false, 0, most)?;
        Ok((decode_all(page.changes)?, page.next))
    }

    /// Returns all keys of a span, of which there must be few enough for memory.
    pub fn all_in(&mut self, span: Span) -> Result<Checks> {
        decode_all(self.0.all_in(&span.start[..]..&span.end[..])?)
    }
}
