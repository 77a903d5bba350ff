//! Counts the bytes of a range, and splits it when it has grown too large.
//!
//! The engine's estimates cannot tell which range its large values belong to. So a leader scans its range once, and
//! counts what is written and removed from there on, in a histogram. That shows the middle, and a split passes it on to
//! the halves. A range over the limit is scanned again if no bucket begins near its middle. The histogram stays with its
//! replica, and is lost in a restart, a snapshot, a merge or a split within a bucket.
//!
//! What compactions drop is only known roughly. It comes in groups that may span several buckets, so the histogram is
//! given up after many drops. A version is also subtracted twice if a compaction drops it before it meets the removal of
//! a sweep. So a range is scanned again once its count may be much too low.

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::{Engine, Span, View};
use storage::garbage::Dropped;
use storage::key::{decode_version, version_prefix};

use crate::mutant::{Mutant, planted};
use crate::range::gc::Sweep;
use crate::range::{AppliedChange, AppliedIntent, Histogram, SizeScan, StateError, middle_key};
use crate::replica::{Context, Outbox, Replica, StoreFault, SweepPriority};

/// At least one part in so many of the limit is written between two scans.
const LEAST_PART: u64 = 16;
/// A split needs no scan if each half gets at least this share of the range.
const BALANCED_PERCENT: u64 = 40;
/// The count may be too low by one part in so many.
const ERROR_PART: u64 = 5;
/// One part in so many of what compactions drop is assumed to be counted twice, because a start forgets earlier sweeps.
const DOUBTED_PART: u64 = 10;
/// The histogram ends once compactions have dropped one part in so many of the range.
const BLURRED_PART: u64 = 16;

/// What a replica knows about the size of its range: that of the keys and values of all versions and intents, in
/// bytes.
#[derive(Debug, Default)]
pub(in crate::replica) struct Size {
    /// The current size. Until the first scan, it starts from a guess.
    bytes: Option<u64>,
    /// The result of the last scan, if there was one since the start.
    scanned: Option<u64>,
    /// What was written since then.
    written: u64,
    removed: Removed,
    /// Where the bytes are, if that scan covered the whole range.
    histogram: Option<Histogram>,
    progress: Progress,
}

/// The bytes that may be subtracted twice.
#[derive(Clone, Copy, Debug, Default)]
struct Removed {
    /// By sweeps, also before the last scan, as long as compactions may not have dropped them again.
    swept: u64,
    /// By compactions, since the last scan.
    dropped: u64,
}

impl Removed {
    fn after_scan(self) -> Self {
        Self { swept: self.swept.saturating_sub(self.dropped), dropped: 0 }
    }

    /// Returns how many bytes are likely to be subtracted twice, at most.
    fn twice(self) -> u64 {
        self.swept.min(self.dropped).max(self.dropped / DOUBTED_PART)
    }
}

#[derive(Debug, Default)]
enum Progress {
    #[default]
    Idle,
    Scanning(Box<SizeScan>),
    /// Estimates suggest the key `estimated`. It replaces the key `scanned` if `above` finds enough data from there on.
    Checking {
        above: Box<SizeScan>,
        estimated: Bytes,
        scanned: Bytes,
    },
    /// The split is requested until it is applied.
    Splitting(Bytes),
}

impl Size {
    fn from_histogram(histogram: Histogram, removed: Removed, limit: u64) -> Self {
        let bytes = histogram.bytes();
        // A result above the limit would mean that a scan has found no middle.
        let scanned = (bytes <= limit).then_some(bytes);
        Self { bytes: Some(bytes), scanned, removed, histogram: Some(histogram), ..Self::default() }
    }

    /// Counts new versions.
    pub(in crate::replica) fn applied(&mut self, changes: &[AppliedChange]) {
        for change in changes {
            self.written += change.stored_bytes;
            self.changed(&change.key, change.version, change.stored_bytes.cast_signed());
        }
    }

    /// Counts the intents that were stored or removed.
    pub(in crate::replica) fn intents_applied(&mut self, intents: &[AppliedIntent]) {
        for intent in intents.iter().filter(|_| !planted(Mutant::IntentsNotCounted)) {
            self.written += intent.bytes.max(0).cast_unsigned();
            self.changed(&intent.key, intent.holder, intent.bytes);
        }
    }

    /// Counts the garbage that a step of a sweep removes.
    pub(in crate::replica) fn swept(&mut self, step: &Sweep) -> Result<(), StateError> {
        if planted(Mutant::SizeKeepsGarbage) {
            return Ok(());
        }
        let swept = step.sizes.iter().sum();
        self.removed.swept += swept;
        if self.histogram.is_none() && !matches!(self.progress, Progress::Scanning(_)) {
            // Nothing needs the keys, as on most followers.
            self.bytes = self.bytes.map(|before| before.saturating_sub(swept));
            return Ok(());
        }
        let mut buffer = Vec::new();
        for (removal, bytes) in step.batch.changes.iter().zip(&step.sizes) {
            let (key, version) = decode_version(removal.key(), &mut buffer)?;
            self.changed(key, version, -bytes.cast_signed());
        }
        Ok(())
    }

    /// Counts the garbage that compactions have dropped.
    pub(in crate::replica) fn dropped(&mut self, groups: &[Dropped]) -> Result<(), StateError> {
        let mut buffer = Vec::new();
        for group in groups.iter().filter(|_| !planted(Mutant::SizeKeepsDropped)) {
            let (key, version) = decode_version(&group.first, &mut buffer)?;
            self.removed.dropped += group.bytes;
            self.changed(key, version, -group.bytes.cast_signed());
        }
        self.histogram.take_if(|_| self.removed.dropped > self.bytes.unwrap_or(0) / BLURRED_PART);
        Ok(())
    }

    /// Returns whether too many versions may have been counted twice.
    fn may_be_too_low(&self) -> bool {
        self.counted().is_some_and(|bytes| self.removed.twice() > bytes / ERROR_PART)
    }

    fn changed(&mut self, key: &[u8], version: Timestamp, bytes: i64) {
        self.bytes = self.bytes.map(|before| before.saturating_add_signed(bytes));
        if let Some(histogram) = &mut self.histogram {
            histogram.add(key, bytes);
        }
        if let Progress::Scanning(scan) = &mut self.progress {
            scan.changed(key, version, bytes);
        }
    }

    /// Returns where to split, if the range is over the limit and the histogram has a good place.
    fn known_middle(&self, limit: u64) -> Option<Bytes> {
        let bytes =
            self.bytes.filter(|bytes| *bytes > limit && !matches!(self.progress, Progress::Splitting(_)))?;
        self.histogram.as_ref()?.middle(bytes * BALANCED_PERCENT / 100)
    }

    /// Gives up a split if the range is known to be within the limit again.
    fn cancel_needless_split(&mut self, limit: u64) {
        if matches!(self.progress, Progress::Splitting(_))
            && let Some(histogram) = self.histogram.take_if(|histogram| histogram.bytes() <= limit)
        {
            *self = Self::from_histogram(histogram, self.removed, limit);
        }
    }

    /// Returns the current size, if it goes back to a scan of the whole range.
    pub(in crate::replica) fn exact(&self) -> Option<u64> {
        self.histogram.as_ref().map(Histogram::bytes)
    }

    /// Returns the current size, unless it goes back to a guess.
    pub(super) fn counted(&self) -> Option<u64> {
        self.scanned.and(self.bytes)
    }

    /// Forgets the work of a leadership that has ended.
    pub(in crate::replica) fn step_down(&mut self) {
        self.progress = Progress::Idle;
    }
}

impl Replica {
    /// Returns the size of a user range, if this replica has counted it.
    pub(crate) fn counted_bytes(&self) -> Option<u64> {
        self.size.counted().filter(|_| self.state.kind().is_placed())
    }

    /// Keeps what is known about the keys below a split, and returns what is known about the others.
    pub(super) fn split_size<L, E>(&mut self, context: &Context<'_, L, E>, key: &Bytes) -> Size {
        let halves = self.size.histogram.take().and_then(|histogram| histogram.split(key));
        let size = |half| Size::from_histogram(half, self.size.removed, split_limit(context));
        let sizes = halves.map(|halves| halves.map(size));
        let [lower, upper] = sizes.unwrap_or_default();
        let (lower, upper) = if planted(Mutant::SizesSwapped) { (upper, lower) } else { (lower, upper) };
        self.size = lower;
        upper
    }

    /// Returns the size of the range. Until it has been scanned, this goes by what the last leader has `reported`, or
    /// by the engine's estimate.
    pub(super) fn bytes<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        reported: Option<u64>,
    ) -> Result<u64, StoreFault> {
        let bytes = match self.size.bytes.or(reported) {
            Some(bytes) => bytes,
            None => context.engine.estimate(&self.state.data_spans())?.content_bytes,
        };
        Ok(*self.size.bytes.insert(bytes))
    }

    /// Returns whether the range has twice the size at which it should be split.
    pub(super) fn is_far_too_large<L, E>(&self, context: &Context<'_, L, E>) -> bool {
        self.size.bytes.is_some_and(|bytes| bytes / 2 >= split_limit(context))
    }

    /// Begins a scan if there is no result to count from.
    pub(super) fn keep_count<L, E>(&mut self, context: &Context<'_, L, E>, out: &mut Outbox) {
        let (limit, size) = (split_limit(context), &mut self.size);
        size.cancel_needless_split(limit);
        let has_shrunk = size.bytes.is_some_and(|bytes| bytes <= limit);
        let is_due = match size.progress {
            // A result above twice the limit only covers a part of the range.
            Progress::Idle => {
                size.may_be_too_low() || size.scanned.is_none_or(|scanned| has_shrunk && scanned / 2 >= limit)
            }
            Progress::Checking { .. } | Progress::Splitting(_) => has_shrunk,
            Progress::Scanning(_) => false,
        };
        if is_due {
            self.begin_scan(context, out);
        }
    }

    fn begin_scan<L, E>(&mut self, context: &Context<'_, L, E>, out: &mut Outbox) {
        let scan = SizeScan::new(self.state.span(), split_limit(context).saturating_mul(2));
        self.size.progress = Progress::Scanning(Box::new(scan));
        out.scheduler.sweeps.push((self.state.range(), SweepPriority::Leisurely));
    }

    /// Takes the next step towards a split by size, if one is due.
    pub(super) fn look_at_size<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let limit = split_limit(context);
        if let Some(middle) = self.size.known_middle(limit) {
            self.size.progress = Progress::Splitting(middle);
        }
        let Size { scanned, written, .. } = &self.size;
        match &self.size.progress {
            Progress::Idle if limit < u64::MAX => {
                // A range above the limit had no middle, which takes as many bytes again to change.
                let room = scanned.map_or(0, |scanned| limit.checked_sub(scanned).unwrap_or(scanned));
                // A user range is scanned in any case, for its description.
                let is_unknown = scanned.is_none() && !self.state.kind().is_placed();
                let may_be_over = self.size.counted().is_none_or(|bytes| bytes > limit);
                if may_be_over && *written > room.max(limit / LEAST_PART)
                    || self.size.may_be_too_low()
                    || is_unknown && context.engine.estimate(&self.state.data_spans())?.stored_bytes > limit
                {
                    self.begin_scan(context, out);
                }
            }
            Progress::Scanning(_) | Progress::Checking { .. }
                if self.size.bytes.is_some_and(|bytes| bytes > limit) =>
            {
                out.scheduler.sweeps.push((self.state.range(), SweepPriority::Split));
            }
            Progress::Splitting(key) => out.router.splits.push(key.clone()),
            Progress::Idle | Progress::Scanning(_) | Progress::Checking { .. } => {}
        }
        Ok(())
    }

    /// Takes the next step of a scan, of about `budget` versions. Returns whether there was one to take.
    pub(crate) fn scan_size<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        budget: usize,
    ) -> Result<bool, StoreFault> {
        if matches!(self.size.progress, Progress::Scanning(_)) {
            // Later, it would seem that this step has counted what is already gone.
            self.gc.count_dropped(context, &self.state, &mut self.size)?;
        }
        let (span, intents, size) = (self.state.span(), self.state.intent_spans(), &mut self.size);
        if let Progress::Checking { above, estimated, scanned } = &mut size.progress {
            if above.step(&context.engine.view().in_passing(), &intents, budget)? {
                let key = if above.is_partial() { estimated } else { scanned };
                size.progress = Progress::Splitting(key.clone());
            }
            return Ok(true);
        }
        let Progress::Scanning(scan) = &mut size.progress else { return Ok(false) };
        if !scan.step(&context.engine.view().in_passing(), &intents, budget)? {
            return Ok(true);
        }
        let middle = scan.middle().filter(|_| scan.bytes() > split_limit(context));
        let (mut bytes, mut estimated) = (scan.current_bytes(), None);
        if scan.is_partial() {
            bytes = bytes.max(size.bytes.unwrap_or(0));
            if let Some(middle) = &middle {
                // Cutting one piece after the other off a huge range would make a long chain of parents.
                estimated = middle_key(context.engine, &span)?.filter(|key| key > middle);
            }
        }
        let (scanned, written) = (scan.remaining_bytes(), scan.current_bytes().saturating_sub(scan.bytes()));
        (size.bytes, size.histogram, size.removed) =
            (Some(bytes), scan.take_histogram(), size.removed.after_scan());
        match (middle, estimated) {
            (Some(scanned), Some(estimated)) => {
                // The engine counts a block at its last key, so with large values nearly all data may seem to be at the top.
                let above = Span { start: version_prefix(&estimated), end: span.end };
                let above = Box::new(SizeScan::new(above, split_limit(context) / 2));
                size.progress = Progress::Checking { above, estimated, scanned };
            }
            (Some(key), None) => size.progress = Progress::Splitting(key),
            (None, _) => {
                (size.scanned, size.written, size.progress) = (Some(scanned), written, Progress::Idle);
            }
        }
        Ok(true)
    }
}

fn split_limit<L, E>(context: &Context<'_, L, E>) -> u64 {
    if context.settings.split_bytes == 0 { u64::MAX } else { context.settings.split_bytes }
}

#[cfg(test)]
mod tests {
    use storage::engine::Batch;
    use storage::key::version;

    use super::*;

    #[test]
    fn a_range_that_shrinks_before_its_split_keeps_its_count() {
        let mut size = Size::from_histogram(Histogram::default(), Removed::default(), 100);
        size.progress = Progress::Splitting("m".into());
        for (bytes, splits) in [(101, true), (-1, false)] {
            size.changed(b"a", Timestamp(1), bytes);
            size.cancel_needless_split(100);
            assert_eq!(matches!(size.progress, Progress::Splitting(_)), splits);
        }
        assert_eq!(size.counted(), Some(100));
    }

    /// Returns a size of 1,000 bytes, after these were removed.
    fn after_removals(swept: u64, dropped: u64) -> Size {
        let mut size = Size::from_histogram(Histogram::default(), Removed::default(), 9_000);
        size.changed(b"a", Timestamp(1), (1_000 + swept + dropped).cast_signed());
        let (first, mut batch) = (version(b"a", Timestamp(1)), Batch::default());
        batch.delete(first.clone());
        size.swept(&Sweep { batch, sizes: vec![swept], next: None, effort: 1, removed: 1 }).unwrap();
        size.dropped(&[Dropped { first, versions: 1, bytes: dropped }]).unwrap();
        assert_eq!(size.counted(), Some(1_000));
        size
    }

    #[test]
    fn a_count_is_doubted_once_much_may_have_been_subtracted_twice() {
        let is_doubted = |(swept, dropped)| after_removals(swept, dropped).may_be_too_low();
        assert_eq!([(5_000, 200), (200, 2_000)].map(is_doubted), [false; 2]);
        assert_eq!([(201, 201), (0, 2_010)].map(is_doubted), [true; 2]);
    }

    #[test]
    fn what_was_swept_before_a_scan_can_be_dropped_after_it() {
        let removed = after_removals(1_000, 300).removed.after_scan();
        assert_eq!([0, 500, 900].map(|dropped| Removed { dropped, ..removed }.twice()), [0, 500, 700]);
    }

    #[test]
    fn a_histogram_does_not_outlast_many_drops() {
        assert_eq!([62, 63].map(|dropped| after_removals(0, dropped).exact()), [Some(1_000), None]);
    }
}
