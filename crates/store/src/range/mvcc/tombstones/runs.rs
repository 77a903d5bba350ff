//! Finds the longest run of deleted keys among the versions that a scan passes, in either direction. This is only an
//! estimate, because a scan may not see the newest version of a key.
//!
//! A run includes the tombstone spans next to it, and the start of the scan if no value lies in between. So the
//! tombstone spans of a queue touch each other, and also cover the keys that were already swept.

use keys::Timestamp;
use storage::engine::Span;
use storage::key::{after_versions, decode_value};

use super::{Hint, split};

/// Deleted keys in a row.
#[derive(Debug)]
pub(super) struct Run {
    pub(super) span: Span,
    /// How many of them the scan has passed. In a hint, this is 0 unless the store had to wait for that.
    pub(super) keys: usize,
}

/// Follows one cursor, and leaves its hint when that is dropped.
pub(super) struct Runs<'a> {
    hint: &'a Hint,
    /// The span of the cursor.
    scanned: Span,
    delays_store: bool,
    /// The prefix of the last version.
    key: Vec<u8>,
    /// The newest version of that key so far, and whether it is a tombstone.
    newest: Option<(Timestamp, bool)>,
    buffer: Vec<u8>,
    current: Option<Run>,
    longest: Option<Run>,
}

impl<'a> Runs<'a> {
    pub(super) fn new(hint: &'a Hint, scanned: &Span, delays_store: bool) -> Self {
        let (key, newest, buffer, current, longest) = Default::default();
        Self { hint, scanned: scanned.clone(), delays_store, key, newest, buffer, current, longest }
    }

    /// Notes a seek. Only one to a bound counts, because the others may aim between two versions of a key.
    pub(super) fn seek(&mut self, key: &[u8]) {
        if key == self.scanned.start || key == self.scanned.end {
            self.skip(key, key);
        }
    }

    /// Notes that the cursor skips a span without values.
    pub(super) fn skip(&mut self, start: &[u8], end: &[u8]) {
        self.end_key();
        extend(&mut self.current, start, end, 0);
    }

    /// Notes a version. Values outside a run are ignored, so that ordinary scans copy no keys. The first key of a run
    /// may therefore have one.
    pub(super) fn pass(&mut self, key: &[u8], stored: &[u8]) {
        let is_tombstone = decode_value(stored) == Ok(None);
        let is_needed = |runs: &Self| is_tombstone || runs.newest.is_some() || runs.current.is_some();
        // The scan itself reports damage.
        let Some(Ok((prefix, version))) = is_needed(self).then(|| split(key)) else { return };
        if self.key != prefix {
            self.end_key();
            prefix.clone_into(&mut self.key);
        }
        if is_needed(self) {
            self.newest = self.newest.max(Some((version, is_tombstone)));
        }
    }

    fn end_key(&mut self) {
        match self.newest.take() {
            Some((_, true)) => {
                after_versions(&self.key, &mut self.buffer);
                extend(&mut self.current, &self.key, &self.buffer, 1);
            }
            Some((_, false)) => self.end_run(),
            None => {}
        }
    }

    fn end_run(&mut self) {
        let least = self.longest.as_ref().map_or(self.hint.least_keys, |run| run.keys + 1);
        if let Some(run) = self.current.take().filter(|run| run.keys >= least) {
            self.longest = Some(run);
        }
    }
}

fn extend(run: &mut Option<Run>, start: &[u8], end: &[u8], more_keys: usize) {
    let new = || Run { span: Span { start: start.to_vec(), end: end.to_vec() }, keys: 0 };
    let Run { span, keys } = run.get_or_insert_with(new);
    *keys += more_keys;
    if *start < *span.start {
        start.clone_into(&mut span.start);
    }
    if *end > *span.end {
        end.clone_into(&mut span.end);
    }
}

impl Drop for Runs<'_> {
    fn drop(&mut self) {
        self.end_key();
        self.end_run();
        if let Some(Run { span, keys }) = self.longest.take() {
            *self.hint.run() = Some(Run { span, keys: if self.delays_store { keys } else { 0 } });
        }
    }
}
