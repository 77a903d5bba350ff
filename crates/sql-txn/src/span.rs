//! Spans of keys.

use bytes::Bytes;
use keys::prefix_end;

/// The keys from `start` (inclusive) to `end` (exclusive).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Span {
    /// The first key.
    pub start: Bytes,
    /// The first key after the span.
    pub end: Bytes,
}

impl Span {
    /// Returns the span of one key.
    #[must_use]
    pub fn key(key: Bytes) -> Self {
        Self { end: after(&key), start: key }
    }

    /// Returns the span of all keys with a prefix.
    pub fn prefix(prefix: impl Into<Bytes>) -> Self {
        let start = prefix.into();
        Self { end: prefix_end(&start).into(), start }
    }

    /// Returns whether it is the span of one key.
    #[must_use]
    pub fn is_key(&self) -> bool {
        self.end.split_last() == Some((&0, &self.start))
    }

    /// Returns what remains for a scan whose next key is `next`.
    #[must_use]
    pub fn resume_at(self, next: &Bytes, reverse: bool) -> Self {
        if reverse { Self { end: after(next), ..self } } else { Self { start: next.clone(), ..self } }
    }

    /// Returns what remains for a scan that has `rest` left of the first part of this span.
    pub(crate) fn resume_from(&self, rest: Self, reverse: bool) -> Self {
        if reverse {
            Self { start: self.start.clone(), ..rest }
        } else {
            Self { end: self.end.clone(), ..rest }
        }
    }

    /// Returns the part that a scan has covered when `rest` remains.
    pub(crate) fn before(&self, rest: Option<&Self>, reverse: bool) -> Self {
        match rest {
            Some(rest) if reverse => Self { start: rest.end.clone(), end: self.end.clone() },
            Some(rest) => Self { start: self.start.clone(), end: rest.start.clone() },
            None => self.clone(),
        }
    }

    /// Returns a span with the same keys of at most `key_bytes`, whose bounds are no longer than that.
    pub(crate) fn fit(self, key_bytes: usize) -> Self {
        let fit = |bound: Bytes| {
            if bound.len() > key_bytes { prefix_end(&bound[..key_bytes]).into() } else { bound }
        };
        Self { start: fit(self.start), end: fit(self.end) }
    }
}

/// Returns the key that follows directly.
pub(crate) fn after(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}
