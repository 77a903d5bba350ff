//! The keys that begin with one of several prefixes.

use bytes::Bytes;

use crate::mutant::{Mutant, planted};

/// The keys with one prefix.
#[derive(Debug)]
pub(crate) struct Span {
    prefix: Bytes,
    /// The first key after them; `None` if there is none.
    pub(crate) end: Option<Vec<u8>>,
}

/// Spans in order. None of them lies within another.
#[derive(Debug)]
pub(crate) struct Spans(Vec<Span>);

impl Spans {
    pub(crate) fn new(prefixes: &[Bytes]) -> Self {
        let mut prefixes = prefixes.to_vec();
        prefixes.sort();
        prefixes.dedup_by(|longer, shorter| longer.starts_with(shorter));
        Self(prefixes.into_iter().map(|prefix| Span { end: end_of(&prefix), prefix }).collect())
    }

    /// Returns the span that contains `key`.
    pub(crate) fn around(&self, key: &[u8]) -> Option<&Span> {
        let after = self.0.partition_point(|span| span.prefix[..] <= *key);
        let span = self.0.get(after.checked_sub(1)?)?;
        let as_text = || String::from_utf8_lossy(key).starts_with(&*String::from_utf8_lossy(&span.prefix));
        (key.starts_with(&span.prefix) || planted(Mutant::PrefixAsText) && as_text()).then_some(span)
    }

    /// Returns the lowest key of any span that is not below `from`.
    pub(crate) fn first_from<'a>(&'a self, from: &'a [u8]) -> Option<&'a [u8]> {
        if self.around(from).is_some() {
            return Some(from);
        }
        self.0.get(self.0.partition_point(|span| span.prefix[..] <= *from)).map(|span| &span.prefix[..])
    }
}

fn end_of(prefix: &[u8]) -> Option<Vec<u8>> {
    Some(keys::prefix_end(prefix)).filter(|end| !end.is_empty())
}
