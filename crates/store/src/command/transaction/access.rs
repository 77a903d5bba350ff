//! The keys that a request reads and writes.

use bytes::Bytes;
use keys::{Bounds, KeyPosition, LOWEST_KEY};

use crate::command::intent::behind;
use crate::command::request::{Condition, Operation, Test, Write};
use crate::mutant::{Mutant, planted};

/// One key, or a span of keys.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Keys {
    /// The key, or the start of the span (inclusive).
    pub start: Bytes,
    /// The end of the span (exclusive), which is empty for no upper bound. `None` for a single key.
    pub end: Option<Bytes>,
}

impl Keys {
    /// Returns whether `key` is one of them.
    #[must_use]
    pub fn contains(&self, key: &[u8]) -> bool {
        self.end.as_ref().map_or(self.start == key, |end| KeyPosition::At(key).is_within(&self.start, end))
    }

    pub(super) fn overlap(&self, other: &Keys) -> bool {
        let first = (&self.start).max(&other.start);
        self.contains(first) && other.contains(first)
    }

    /// Returns those that lie within `bounds`, if there are any.
    pub(crate) fn within(&self, bounds: &Bounds) -> Option<Keys> {
        let start = (&self.start).max(&bounds.start).clone().max(Bytes::from_static(LOWEST_KEY));
        let end = self.end.as_ref().map(|end| if bounds.end_before(end) { &bounds.end } else { end });
        (self.contains(&start) && bounds.contains(&start)).then(|| Keys { start, end: end.cloned() })
    }

    /// Returns where they go on beyond `bounds`, if they do.
    pub(crate) fn beyond(&self, bounds: &Bounds) -> Option<Bytes> {
        self.end.as_ref().filter(|end| bounds.end_before(end)).map(|_| bounds.end.clone())
    }
}

impl From<&Bounds> for Keys {
    fn from(span: &Bounds) -> Self {
        Self { start: span.start.clone(), end: Some(span.end.clone()) }
    }
}

impl From<&Keys> for Bounds {
    fn from(Keys { start, end }: &Keys) -> Self {
        Self { start: start.clone(), end: end.clone().unwrap_or_else(|| behind(start)) }
    }
}

/// The use of some keys. Two accesses collide if their keys overlap and one of them is exclusive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Access {
    /// The keys.
    pub keys: Keys,
    /// Whether they are written.
    pub is_exclusive: bool,
}

impl Access {
    pub(crate) fn within(&self, bounds: &Bounds) -> Option<Access> {
        Some(Access { keys: self.keys.within(bounds)?, is_exclusive: self.is_exclusive })
    }

    /// Returns a copy that does not keep the message in memory in which the keys arrived.
    pub(crate) fn detached(&self) -> Access {
        let (start, end) =
            (Bytes::copy_from_slice(&self.keys.start), self.keys.end.as_deref().map(Bytes::copy_from_slice));
        Access { keys: Keys { start, end }, is_exclusive: self.is_exclusive }
    }

    /// Returns about how many bytes it takes in memory.
    pub(crate) fn size(&self) -> usize {
        2 * size_of::<Self>() + self.keys.start.len() + self.keys.end.as_ref().map_or(0, Bytes::len)
    }
}

impl Condition {
    /// Returns the keys that it tests.
    #[must_use]
    pub fn keys(&self) -> Keys {
        let end = if let Test::Unchanged { end, .. } = &self.test { end.clone() } else { None };
        Keys { start: self.key.clone(), end }
    }
}

impl Operation {
    /// Returns the keys that it may change.
    #[must_use]
    pub fn keys(&self) -> Keys {
        match self {
            Operation::Put { key, .. } | Operation::PutWithTtl { key, .. } | Operation::Delete { key } => {
                Keys { start: key.clone(), end: None }
            }
            Operation::DeleteRange { start, end } => Keys { start: start.clone(), end: Some(end.clone()) },
        }
    }
}

impl Write {
    pub(crate) fn accesses(&self) -> impl Iterator<Item = Access> {
        // A prepared part stands in for its row locks, which a new leader may not have.
        let tested = self.conditions.iter().map(|of| match of.test {
            Test::Held(held) if !planted(Mutant::PreparedLockIsShared) => held.mode.access(&of.key),
            _ => Access { keys: of.keys(), is_exclusive: false },
        });
        tested.chain(self.operations.iter().map(|of| Access { keys: of.keys(), is_exclusive: true }))
    }
}
