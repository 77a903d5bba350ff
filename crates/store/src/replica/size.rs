//! Counts the bytes of a range, and splits it when it has grown too large.
//!
//! The engine's estimates cannot tell which range its large values belong to. So a leader weighs its range once, and counts
//! what is written and removed from there on. It weighs again whenever the writes may have taken the range over the limit.

use bytes::Bytes;

use super::host::{Gathered, Host};
use super::{Replica, StoreFault};
use crate::engine::{Batch, Change, Engine, Span, View};
use crate::key::{Tag, user_span};
use crate::range::{Weighing, middle_key};

/// At least one part in so many of the limit is written between two weighings.
const LEAST_PART: u64 = 8;

/// What a replica knows about the size of its range: that of the keys and values of all versions, in bytes.
#[derive(Debug, Default)]
pub(super) struct Size {
    /// The current size. Until the first weighing, it starts from a guess.
    bytes: Option<u64>,
    /// The result of the last weighing, if there was one since the start.
    weighed: Option<u64>,
    /// What was written since then.
    written: u64,
    progress: Progress,
}

#[derive(Debug, Default)]
enum Progress {
    #[default]
    Idle,
    Weighing(Box<Weighing>),
    /// The split is requested until it is applied.
    Splitting(Bytes),
}

impl Size {
    /// Counts the versions in a batch.
    pub(super) fn applied(&mut self, batch: &Batch) {
        for change in &batch.changes {
            if let Change::Put { key, value } = change
                && key.first() == Some(&(Tag::User as u8))
            {
                let bytes = (key.len() + value.len()) as u64;
                self.written += bytes;
                self.changed(key, bytes.cast_signed());
            }
        }
    }

    /// Counts the garbage that a step of a sweep has removed, from the engine key `from` on.
    pub(super) fn swept(&mut self, from: &[u8], bytes: u64) {
        self.changed(from, -bytes.cast_signed());
    }

    fn changed(&mut self, key: &[u8], by: i64) {
        self.bytes = self.bytes.map(|bytes| bytes.saturating_add_signed(by));
        if let Progress::Weighing(weighing) = &mut self.progress {
            weighing.changed(key, by);
        }
    }

    /// Returns the current size, unless it goes back to a guess.
    pub(super) fn counted(&self) -> Option<u64> {
        self.weighed.and(self.bytes)
    }

    /// Forgets the work of a leadership that has ended.
    pub(super) fn abandon(&mut self) {
        self.progress = Progress::Idle;
    }
}

impl Replica {
    /// Returns where the engine keeps the versions of this range.
    pub(super) fn span(&self) -> Span {
        user_span(&self.state.descriptor().start, &self.state.descriptor().end)
    }

    /// Returns the size of a child, if this replica has counted it.
    pub(crate) fn counted_bytes(&self) -> Option<u64> {
        self.size.counted().filter(|_| self.state.is_child())
    }

    /// Returns the size of the range. Until it has been weighed, this goes by what the last leader has `reported`, or by the
    /// engine's estimate.
    pub(super) fn bytes<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        reported: Option<u64>,
    ) -> Result<u64, StoreFault> {
        let bytes = match self.size.bytes.or(reported) {
            Some(bytes) => bytes,
            None => host.engine.estimate(&[self.span()])?.content_bytes,
        };
        Ok(*self.size.bytes.insert(bytes))
    }

    /// Returns whether the range has twice the size at which it should be split.
    pub(super) fn is_far_too_large<L, E>(&self, host: &Host<'_, L, E>) -> bool {
        self.size.bytes.is_some_and(|bytes| bytes / 2 >= split_limit(host))
    }

    /// Begins a weighing if there is no result to count from.
    pub(super) fn keep_count<L, E>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) {
        let (limit, size) = (split_limit(host), &self.size);
        let has_shrunk = size.bytes.is_some_and(|bytes| bytes <= limit);
        let is_due = match size.progress {
            // A result above twice the limit only covers a part of the range.
            Progress::Idle => size.weighed.is_none_or(|weighed| has_shrunk && weighed / 2 >= limit),
            Progress::Splitting(_) => has_shrunk,
            Progress::Weighing(_) => false,
        };
        if is_due {
            self.begin_weighing(host, out);
        }
    }

    fn begin_weighing<L, E>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) {
        let weighing = Weighing::new(self.span(), split_limit(host).saturating_mul(2));
        self.size.progress = Progress::Weighing(Box::new(weighing));
        out.sweeps.push(self.state.range());
    }

    /// Takes the next step towards a split by size, if one is due.
    pub(super) fn look_at_size<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        let (limit, Size { weighed, written, .. }) = (split_limit(host), &self.size);
        match &self.size.progress {
            Progress::Idle if limit < u64::MAX => {
                // A range above the limit had no middle, which takes as many bytes again to change.
                let room = weighed.map_or(0, |weighed| limit.checked_sub(weighed).unwrap_or(weighed));
                // A child is weighed in any case, for its description.
                let is_unknown = weighed.is_none() && !self.state.is_child();
                if *written > room.max(limit / LEAST_PART)
                    || is_unknown && host.engine.estimate(&[self.span()])?.stored_bytes > limit
                {
                    self.begin_weighing(host, out);
                }
            }
            Progress::Weighing(_) if self.size.bytes.is_some_and(|bytes| bytes > limit) => {
                out.overgrown.push(self.state.range());
            }
            Progress::Splitting(key) => out.splits.push(key.clone()),
            Progress::Idle | Progress::Weighing(_) => {}
        }
        Ok(())
    }

    /// Takes the next step of a weighing. Returns whether there was one to take.
    pub(crate) fn weigh<L, E: Engine>(&mut self, host: &Host<'_, L, E>) -> Result<bool, StoreFault> {
        let (span, size) = (self.span(), &mut self.size);
        let Progress::Weighing(weighing) = &mut size.progress else { return Ok(false) };
        if !weighing.step(&host.engine.view().in_passing(), host.settings.sweep_versions)? {
            return Ok(true);
        }
        let mut middle = weighing.middle().filter(|_| weighing.bytes() > split_limit(host));
        let mut bytes = weighing.current_bytes();
        if weighing.is_partial() {
            bytes = bytes.max(size.bytes.unwrap_or(0));
            if middle.is_some() {
                // Cutting one piece after the other off a huge range would make a long chain of parents.
                middle = middle.max(middle_key(host.engine, &span)?);
            }
        }
        size.bytes = Some(bytes);
        match middle {
            Some(key) => size.progress = Progress::Splitting(key),
            None => {
                let written = weighing.current_bytes().saturating_sub(weighing.bytes());
                *size =
                    Size { bytes: Some(bytes), weighed: Some(weighing.bytes()), written, ..Size::default() };
            }
        }
        Ok(true)
    }
}

fn split_limit<L, E>(host: &Host<'_, L, E>) -> u64 {
    if host.settings.split_bytes == 0 { u64::MAX } else { host.settings.split_bytes }
}
