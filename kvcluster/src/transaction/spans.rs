//! Sets of keys.

use std::collections::BTreeMap;

use bytes::Bytes;

/// Returns the lowest key above this one.
pub(super) fn after(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

/// Returns true if a key is below the end of a span. An empty end is above all keys.
pub(super) fn below(key: &[u8], end: &[u8]) -> bool {
    end.is_empty() || key < end
}

/// Spans that do not overlap, as their ends by their starts. Spans that only touch stay apart, because different grants
/// may cover them.
#[derive(Clone, Debug, Default)]
pub(super) struct Spans(BTreeMap<Bytes, Bytes>);

impl Spans {
    pub(super) fn add_key(&mut self, key: &Bytes) {
        self.add(key.clone(), after(key));
    }

    pub(super) fn add(&mut self, start: Bytes, mut end: Bytes) {
        if !below(&start, &end) {
            return;
        }
        let start = self.start_of(&start).cloned().unwrap_or(start);
        while let Some((next, next_end)) = self.0.range::<Bytes, _>(&start..).next()
            && below(next, &end)
        {
            if !end.is_empty() && below(&end, next_end) {
                end = next_end.clone();
            }
            self.0.remove(&next.clone());
        }
        self.0.insert(start, end);
    }

    pub(super) fn contains(&self, key: &Bytes) -> bool {
        self.start_of(key).is_some()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn bounds(&self) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        self.0.iter()
    }

    /// Returns the spans as the API takes them: a single key has no end.
    pub(super) fn parts(&self) -> impl Iterator<Item = (Bytes, Option<Bytes>)> {
        self.bounds().map(|(start, end)| {
            let single = !start.is_empty() && end.strip_suffix(&[0]) == Some(start);
            (start.clone(), (!single).then(|| end.clone()))
        })
    }

    fn start_of(&self, key: &Bytes) -> Option<&Bytes> {
        let (start, end) = self.0.range::<Bytes, _>(..=key).next_back()?;
        below(key, end).then_some(start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_overlapping_spans_are_merged() {
        let mut spans = Spans::default();
        ["a", "c", "g", "z"].map(Bytes::from).iter().for_each(|key| spans.add_key(key));
        for (start, end) in
            [("b", "d"), ("e", "g"), ("c", "f"), ("k", "k"), ("n", "m"), ("x", ""), ("w", "y")]
        {
            spans.add(start.into(), end.into());
        }
        let expected = [("a", None), ("b", Some("g")), ("g", None), ("w", Some(""))];
        assert_eq!(
            Vec::from_iter(spans.parts()),
            expected.map(|(key, end)| (key.into(), end.map(Bytes::from)))
        );
    }
}
