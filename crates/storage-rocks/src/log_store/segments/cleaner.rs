//! Frees old segments. Busy ranges soon cut their logs, but a quiet one keeps its entries for long. Those are moved to the
//! newest segment, a few with each batch.

use std::collections::VecDeque;

use raft::{LogIndex, RangeId};

use super::State;
use super::change::{Encoder, Location, verify};
use super::reader::Window;
use crate::disk::Cause;

/// The oldest segment is always cleaned if at most one part in so many is live.
const SPARSE: u64 = 8;
/// Otherwise only if all segments take this many times the size of the live entries, and as many segments on top.
const WASTE: u64 = 2;
/// Even the smallest batch moves this many bytes.
const STEP_BYTES: usize = 16 << 10;

/// Returns how many bytes to move with a batch that appends `entry_bytes`, so that writers cannot outrun the cleaner.
pub(super) fn share(entry_bytes: usize) -> usize {
    STEP_BYTES + WASTE as usize * entry_bytes
}

#[derive(Default)]
pub(super) struct Cleaner {
    /// The entries that are to be moved, in the order of their locations.
    queue: VecDeque<(Location, RangeId, LogIndex)>,
}

impl Cleaner {
    /// Looks for entries to move, unless some are still waiting. Returns whether any are.
    pub(super) fn plan(&mut self, state: &State, segment_bytes: usize) -> bool {
        if self.queue.is_empty() {
            self.queue = entries_to_move(state, segment_bytes as u64).into();
        }
        !self.queue.is_empty()
    }

    /// Moves entries until they have `left` bytes.
    pub(super) fn step(
        &mut self,
        state: &State,
        mut left: usize,
        changes: &mut Encoder<'_>,
    ) -> Result<(), Cause> {
        let mut window = Window::default();
        while left > 0
            && let Some((location, range, index)) = self.queue.pop_front()
        {
            // The entry may have been deleted or replaced since.
            if state.index.log(range).and_then(|log| log.places_from(index).next()) != Some((index, location))
            {
                continue;
            }
            let stored =
                window.read(&state.segments, location, self.queue.iter().map(|(location, ..)| *location))?;
            verify(range, index, stored)?;
            changes.moved(range, index, stored);
            left = left.saturating_sub(stored.len());
        }
        Ok(())
    }
}

/// Returns the live entries of the segments that should be freed next, which would fill about one segment at most.
fn entries_to_move(state: &State, segment_bytes: u64) -> Vec<(Location, RangeId, LogIndex)> {
    let State { index, segments } = state;
    let Some(oldest) = index.oldest_segment() else { return Vec::new() };
    let mut total: u64 = segments.range(oldest..).map(|(_, segment)| u64::from(segment.bytes)).sum();
    let (allowed, mut kept) = (WASTE * (index.live_bytes(..) + segment_bytes), oldest);
    // The newest segment has no size yet.
    for (&number, segment) in segments.range(oldest..).take_while(|(_, segment)| segment.bytes > 0) {
        let (bytes, live) = (u64::from(segment.bytes), index.live_bytes(number..=number));
        if live * SPARSE > bytes && total <= allowed || index.live_bytes(..number) >= segment_bytes {
            break;
        }
        (total, kept) = (total - bytes + live, number + 1);
    }
    if kept == oldest {
        return Vec::new();
    }
    let old = index.entries().filter(|(.., location)| location.segment < kept);
    let mut planned: Vec<_> = old.map(|(range, index, location)| (location, range, index)).collect();
    planned.sort_unstable();
    planned
}
