//! The rows of a span at a timestamp, in either direction.
//!
//! A key may have any number of versions that the read does not need. The first few are skipped one by one, which is
//! cheap; the cursor then seeks past the rest.

use std::ops::ControlFlow;

use bytes::Bytes;
use keys::Timestamp;
use storage::Ttl;
use storage::engine::{Cursor, STEPS_BEFORE_SEEK, Span, View};
use storage::key::{after_versions, decode_ttl, decode_value, seek_version, split_version, user_key};

use crate::mutant::{Mutant, planted};
use crate::range::{ReadBudget, StateError};

/// A row at the requested timestamp.
pub(crate) struct FoundRow<'a> {
    pub(crate) key: &'a [u8],
    pub(crate) version: Timestamp,
    pub(crate) value: &'a [u8],
    pub(crate) ttl: Option<Ttl>,
}

/// What remains after the last visited row.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Left {
    /// Nothing remains.
    Nothing,
    /// Entries remain, but they may not contain any rows.
    Entries,
    /// The budget is used up. This is the next key to examine.
    From(Vec<u8>),
}

impl Left {
    fn of(cursor: &impl Cursor) -> Self {
        if cursor.entry().is_some() { Left::Entries } else { Left::Nothing }
    }
}

/// Passes the rows of `span` at `at` to `visit` in order, until it breaks or `budget` is used up. Calls `opened` once
/// the cursor is open.
pub(crate) fn forward<V: View, E: From<StateError>>(
    view: &V,
    span: &Span,
    at: Timestamp,
    budget: &mut ReadBudget,
    opened: impl FnOnce() -> Result<(), E>,
    mut visit: impl FnMut(FoundRow<'_>) -> ControlFlow<()>,
) -> Result<Left, E> {
    let mut cursor = view.cursor_at(span, at);
    cursor.seek(&span.start).map_err(StateError::from)?;
    opened()?;
    Ok(forward_from(&mut cursor, at, budget, &mut visit)?)
}

fn forward_from<C: Cursor>(
    cursor: &mut C,
    at: Timestamp,
    budget: &mut ReadBudget,
    visit: &mut impl FnMut(FoundRow<'_>) -> ControlFlow<()>,
) -> Result<Left, StateError> {
    let (mut prefix, mut target, mut buffer) = (Vec::new(), Vec::new(), Vec::new());
    while let Some((key, _)) = cursor.entry() {
        let (found, newest) = split_version(key)?;
        found.clone_into(&mut prefix);
        if !budget.takes_key() {
            return Ok(Left::From(user_key(&prefix, &mut buffer)?.to_vec()));
        }
        // The newest version at or below `at` is the first that is not above it.
        if newest > at && !pass(cursor, &prefix, budget, |version| version > at)? {
            seek_version(&prefix, at, &mut target);
            cursor.seek(&target)?;
        }
        let Some((version, stored)) = of_key(cursor, &prefix)? else { continue };
        let flow = match decode_value(stored)? {
            Some(value) => visit(FoundRow {
                key: user_key(&prefix, &mut buffer)?,
                version,
                value,
                ttl: decode_ttl(stored),
            }),
            None => ControlFlow::Continue(()),
        };
        budget.read(stored.len());
        cursor.next()?;
        if !pass(cursor, &prefix, budget, |_| true)? {
            after_versions(&prefix, &mut target);
            cursor.seek(&target)?;
        }
        if flow.is_break() {
            break;
        }
    }
    Ok(Left::of(cursor))
}

/// The result of a search for changes.
#[derive(Clone, Debug)]
pub(crate) enum Changed {
    Nothing,
    /// The first key that has changed, and its newest version.
    Key(Bytes, Timestamp),
    /// The budget is used up. Nothing has changed before this key.
    NothingBefore(Bytes),
}

/// Returns whether a version counts as a change after `since`. A tombstone does.
pub(super) fn is_change(version: Timestamp, has_value: bool, since: Timestamp) -> bool {
    version > since && (has_value || !planted(Mutant::DeletionIsNoChange))
}

/// Finds the first key in `span` that was set or deleted after `since`, which must not be below the GC threshold. Adds
/// the number of unchanged keys that have a value to `present`.
pub(crate) fn first_change<V: View>(
    view: &V,
    span: &Span,
    since: Timestamp,
    budget: &mut ReadBudget,
    present: &mut usize,
) -> Result<Changed, StateError> {
    let mut cursor = view.cursor_at(span, since);
    cursor.seek(&span.start)?;
    let (mut prefix, mut target) = (Vec::new(), Vec::new());
    while let Some((key, stored)) = cursor.entry() {
        let (found, version) = split_version(key)?;
        let key = || user_key(found, &mut Vec::new()).map(Bytes::copy_from_slice);
        if !budget.takes_key() {
            return Ok(Changed::NothingBefore(key()?));
        }
        budget.read(stored.len());
        let has_value = decode_value(stored)?.is_some();
        if is_change(version, has_value, since) {
            return Ok(Changed::Key(key()?, version));
        }
        *present += usize::from(has_value);
        found.clone_into(&mut prefix);
        cursor.next()?;
        if !pass(&mut cursor, &prefix, budget, |_| true)? {
            after_versions(&prefix, &mut target);
            cursor.seek(&target)?;
        }
    }
    Ok(Changed::Nothing)
}

/// Moves forward while the cursor is at an `unwanted` version of the key with `prefix`. Returns false if more of them
/// may remain after the allowed number of steps.
pub(super) fn pass<C: Cursor>(
    cursor: &mut C,
    prefix: &[u8],
    budget: &mut ReadBudget,
    unwanted: impl Fn(Timestamp) -> bool,
) -> Result<bool, StateError> {
    for _ in 0..STEPS_BEFORE_SEEK {
        match of_key(cursor, prefix)? {
            Some((version, stored)) if unwanted(version) => {
                budget.read(stored.len());
                cursor.next()?;
            }
            _ => return Ok(true),
        }
    }
    Ok(false)
}

/// Returns the version at the cursor, if it belongs to the key with `prefix`.
pub(super) fn of_key<'a, C: Cursor>(
    cursor: &'a C,
    prefix: &[u8],
) -> Result<Option<(Timestamp, &'a [u8])>, StateError> {
    let Some((key, stored)) = cursor.entry() else { return Ok(None) };
    let (found, version) = split_version(key)?;
    Ok((found == prefix).then_some((version, stored)))
}

/// The same as [`forward`], but in descending order.
pub(crate) fn reverse<V: View, E: From<StateError>>(
    view: &V,
    span: &Span,
    at: Timestamp,
    budget: &mut ReadBudget,
    opened: impl FnOnce() -> Result<(), E>,
    mut visit: impl FnMut(FoundRow<'_>) -> ControlFlow<()>,
) -> Result<Left, E> {
    let mut cursor = view.cursor_at(span, at);
    cursor.seek_before(&span.end).map_err(StateError::from)?;
    opened()?;
    Ok(reverse_from(&mut cursor, at, budget, &mut visit)?)
}

fn reverse_from<C: Cursor>(
    cursor: &mut C,
    at: Timestamp,
    budget: &mut ReadBudget,
    visit: &mut impl FnMut(FoundRow<'_>) -> ControlFlow<()>,
) -> Result<Left, StateError> {
    let (mut prefix, mut target, mut buffer) = (Vec::new(), Vec::new(), Vec::new());
    let mut newest = Newest::default();
    while let Some((key, _)) = cursor.entry() {
        // The cursor is at the oldest version of a key.
        prefix.clear();
        prefix.extend(split_version(key)?.0);
        if !budget.takes_key() {
            return Ok(Left::From(user_key(&prefix, &mut buffer)?.to_vec()));
        }
        if !newest.climb(cursor, &prefix, at, budget)? {
            // The cursor is still at this key: some versions are too new, or there are too many to read one by one.
            if newest.steps > STEPS_BEFORE_SEEK {
                seek_version(&prefix, at, &mut target);
                cursor.seek(&target)?;
                newest.take(of_key(cursor, &prefix)?);
            }
            cursor.seek_before(&prefix)?;
        }
        let Some(version) = newest.version else { continue };
        let ttl = decode_ttl(&newest.stored);
        if let Some(value) = decode_value(&newest.stored)?
            && visit(FoundRow { key: user_key(&prefix, &mut buffer)?, version, value, ttl }).is_break()
        {
            break;
        }
    }
    Ok(Left::of(cursor))
}

/// The newest version found so far that is not above the timestamp. It is copied, because reversing the cursor costs
/// more.
#[derive(Default)]
struct Newest {
    version: Option<Timestamp>,
    stored: Vec<u8>,
    steps: usize,
}

impl Newest {
    fn take(&mut self, found: Option<(Timestamp, &[u8])>) {
        if let Some((version, stored)) = found {
            self.version = Some(version);
            self.stored.clear();
            self.stored.extend(stored);
        }
    }

    /// Reads the versions of a key from old to new. Returns whether the cursor has left the key.
    fn climb<C: Cursor>(
        &mut self,
        cursor: &mut C,
        prefix: &[u8],
        at: Timestamp,
        budget: &mut ReadBudget,
    ) -> Result<bool, StateError> {
        (self.version, self.steps) = (None, 0);
        while let Some(found) = of_key(cursor, prefix)? {
            self.steps += 1;
            budget.read(found.1.len());
            if found.0 > at || self.steps > STEPS_BEFORE_SEEK {
                return Ok(false);
            }
            self.take(Some(found));
            cursor.prev()?;
        }
        Ok(true)
    }
}
