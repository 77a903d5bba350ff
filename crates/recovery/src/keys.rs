//! Spans of keys. An empty end means that there is no upper bound.

use bytes::Bytes;
use proto::admin::v1::KeySpan;
use proto::backup::v1::Span;

/// Something that has a span of keys.
pub trait Keys {
    /// Returns the start (inclusive) and the end (exclusive).
    fn bounds(&self) -> (&Bytes, &Bytes);

    /// Returns the span.
    fn keys(&self) -> KeySpan {
        let (start, end) = self.bounds();
        KeySpan { start: start.clone(), end: end.clone() }
    }

    /// Returns whether a key is in the span.
    fn contains(&self, key: &[u8]) -> bool {
        let (start, end) = self.bounds();
        **start <= *key && (end.is_empty() || *key < **end)
    }

    /// Returns the keys that both spans have, if there are any.
    fn intersection(&self, other: &impl Keys) -> Option<KeySpan> {
        let ((start, end), (other_start, other_end)) = (self.bounds(), other.bounds());
        let end =
            if end.is_empty() || other_end.is_empty() { end.max(other_end) } else { end.min(other_end) };
        let both = KeySpan { start: start.max(other_start).clone(), end: end.clone() };
        both.contains(&both.start).then_some(both)
    }

    /// Returns whether the spans have a key in common.
    fn overlaps(&self, other: &impl Keys) -> bool {
        self.intersection(other).is_some()
    }
}

impl Keys for KeySpan {
    fn bounds(&self) -> (&Bytes, &Bytes) {
        (&self.start, &self.end)
    }
}

impl Keys for Span {
    fn bounds(&self) -> (&Bytes, &Bytes) {
        (&self.start, &self.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_end_is_the_highest() {
        let span = |start: &'static str, end: &'static str| KeySpan { start: start.into(), end: end.into() };
        assert_eq!(span("a", "").intersection(&span("", "c")), Some(span("a", "c")));
        assert_eq!(span("a", "").intersection(&span("b", "")), Some(span("b", "")));
        assert_eq!(span("a", "c").intersection(&span("b", "d")), Some(span("b", "c")));
        assert_eq!(span("a", "b").intersection(&span("b", "")), None);
    }
}
