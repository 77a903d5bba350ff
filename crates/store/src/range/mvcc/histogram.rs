//! How the bytes of a range are distributed over its keys.

use bytes::Bytes;

/// The size of the keys and values of all versions, in buckets of adjacent user keys.
#[derive(Debug)]
pub(crate) struct Histogram {
    /// The user keys at which all buckets but the first begin.
    starts: Vec<Bytes>,
    /// The size of each bucket.
    buckets: Vec<u64>,
}

impl Default for Histogram {
    fn default() -> Self {
        Self { starts: Vec::new(), buckets: vec![0] }
    }
}

impl Histogram {
    /// Begins a bucket at a key above all that were counted.
    pub(super) fn begin_bucket(&mut self, key: &[u8]) {
        self.starts.push(Bytes::copy_from_slice(key));
        self.buckets.push(0);
    }

    /// Counts a version in the last bucket.
    pub(super) fn append(&mut self, bytes: u64) {
        self.buckets[self.starts.len()] += bytes;
    }

    /// Counts a version of this key. Its `bytes` are negative if it was removed.
    pub(crate) fn add(&mut self, key: &[u8], bytes: i64) {
        let bucket = &mut self.buckets[self.starts.partition_point(|start| &start[..] <= key)];
        *bucket = bucket.saturating_add_signed(bytes);
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.buckets.iter().sum()
    }

    /// Returns the start of a bucket that comes closest to halving the bytes, if each half gets `least_bytes`.
    pub(crate) fn middle(&self, least_bytes: u64) -> Option<Bytes> {
        let (all, mut below) = (self.bytes(), 0);
        let smaller_halves = self.buckets.iter().map(|bytes| {
            below += bytes;
            below.min(all - below)
        });
        let (smaller, key) = smaller_halves.zip(&self.starts).min_by_key(|(smaller, _)| all - smaller)?;
        (smaller >= least_bytes).then(|| key.clone())
    }

    /// Returns the halves below and from this key. `None` unless a bucket begins there.
    pub(crate) fn split(mut self, key: &Bytes) -> Option<[Self; 2]> {
        let at = self.starts.binary_search(key).ok()? + 1;
        let upper = Self { starts: self.starts.split_off(at), buckets: self.buckets.split_off(at) };
        self.starts.pop();
        Some([self, upper])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns buckets of 1, 2, 4 and 8 bytes.
    fn histogram() -> Histogram {
        let mut histogram = Histogram::default();
        [b"b", b"d", b"f"].into_iter().for_each(|key| histogram.begin_bucket(key));
        for (key, bytes) in [(b"a", 1), (b"b", 2), (b"d", 1), (b"e", 3), (b"z", 8)] {
            histogram.add(key, bytes);
        }
        histogram
    }

    #[test]
    fn the_middle_follows_the_changes() {
        let mut histogram = histogram();
        assert_eq!([7, 8].map(|least| histogram.middle(least)), [Some("f".into()), None]);
        histogram.add(b"z", -8);
        assert_eq!(histogram.middle(3), Some("d".into()));
        assert_eq!(Histogram::default().middle(0), None);
    }

    #[test]
    fn it_only_splits_between_buckets() {
        let [lower, upper] = histogram().split(&"d".into()).unwrap();
        assert_eq!((lower.starts, lower.buckets), (vec!["b".into()], vec![1, 2]));
        assert_eq!((upper.starts, upper.buckets), (vec!["f".into()], vec![4, 8]));
        assert!(histogram().split(&"e".into()).is_none());
    }
}
