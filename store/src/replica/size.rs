//! Splits a range that has grown too large. Its leader weighs it whenever the writes may have taken it over the limit.

use bytes::Bytes;

use super::host::{Gathered, Host};
use super::{Replica, StoreFault};
use crate::engine::{Engine, Span, View};
use crate::key::user_span;
use crate::range::{Weighing, middle_key};

/// At least one part in so many of the limit is written between two weighings.
const LEAST_PART: u64 = 8;

/// What a replica knows about the size of its range, in bytes.
#[derive(Debug, Default)]
pub(super) struct Size {
    /// The result of the last weighing, if there was one since the start.
    weighed: Option<u64>,
    /// The size of the entries that were applied since then.
    written: u64,
    /// Whether the range is a half of a split, and has not been weighed as such.
    is_half: bool,
    progress: Progress,
    /// The result of a probe that nobody has asked for yet.
    probed: Option<u64>,
}

#[derive(Debug, Default)]
enum Progress {
    #[default]
    Idle,
    /// With the value of `written` at its beginning.
    Weighing(Box<Weighing>, u64),
    /// A weighing that only has to show whether the range is small.
    Probing(Box<Weighing>),
    /// The split is requested until it is applied.
    Splitting(Bytes),
}

impl Size {
    pub(super) fn after_split() -> Self {
        Self { is_half: true, ..Self::default() }
    }

    pub(super) fn applied(&mut self, bytes: usize) {
        self.written += bytes as u64;
    }

    /// Forgets the work of a leadership that has ended.
    pub(super) fn abandon(&mut self) {
        (self.progress, self.probed) = (Progress::Idle, None);
    }
}

impl Replica {
    /// Returns where the engine keeps the versions of this range.
    pub(super) fn span(&self) -> Span {
        user_span(&self.state.descriptor().start, &self.state.descriptor().end)
    }

    /// Takes the next step towards a split by size, if one is due.
    pub(super) fn look_at_size<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        let (limit, Size { weighed, written, is_half, .. }) = (host.settings.split_bytes, &self.size);
        match &self.size.progress {
            Progress::Idle if limit > 0 => {
                // A range above the limit had no middle, which takes as many bytes again to change.
                let room = weighed.map_or(0, |weighed| limit.checked_sub(weighed).unwrap_or(weighed));
                if *is_half
                    || *written > room.max(limit / LEAST_PART)
                    || weighed.is_none() && host.engine.estimate_bytes(&[self.span()])? > limit
                {
                    let weighing = Weighing::new(self.span(), limit.saturating_mul(2));
                    self.size.progress = Progress::Weighing(Box::new(weighing), *written);
                    out.sweeps.push(self.state.range());
                }
            }
            Progress::Splitting(key) => out.splits.push(key.clone()),
            Progress::Idle | Progress::Weighing(..) | Progress::Probing(_) => {}
        }
        Ok(())
    }

    /// Returns whether the range has at most `limit` bytes, or begins to find that out.
    pub(super) fn is_within(&mut self, limit: u64, out: &mut Gathered) -> Option<bool> {
        if self.size.probed.is_none() && matches!(self.size.progress, Progress::Idle) {
            self.size.progress = Progress::Probing(Box::new(Weighing::new(self.span(), limit)));
            out.sweeps.push(self.state.range());
        }
        self.size.probed.take().map(|bytes| bytes <= limit)
    }

    /// Takes the next step of a weighing. Returns whether there was one to take.
    pub(crate) fn weigh<L, E: Engine>(&mut self, host: &Host<'_, L, E>) -> Result<bool, StoreFault> {
        let (span, size) = (self.span(), &mut self.size);
        let (Progress::Weighing(weighing, _) | Progress::Probing(weighing)) = &mut size.progress else {
            return Ok(false);
        };
        if !weighing.step(&host.engine.view().in_passing(), host.settings.sweep_versions)? {
            return Ok(true);
        }
        let bytes = weighing.bytes();
        let Progress::Weighing(weighing, written) = &size.progress else {
            (size.progress, size.probed) = (Progress::Idle, Some(bytes));
            return Ok(true);
        };
        let mut middle = weighing.middle().filter(|_| weighing.bytes() > host.settings.split_bytes);
        if middle.is_some() && weighing.is_partial() {
            // Cutting one piece after the other off a huge range would make a long chain of parents.
            middle = middle.max(middle_key(host.engine, &span)?);
        }
        match middle {
            Some(key) => size.progress = Progress::Splitting(key),
            None => {
                let written = size.written - *written;
                *size = Size { weighed: Some(weighing.bytes()), written, ..Size::default() };
            }
        }
        Ok(true)
    }
}
