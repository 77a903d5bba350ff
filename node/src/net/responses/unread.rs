//! A response that counts as unread.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use tokio::sync::OwnedSemaphorePermit;

use super::Responses;
use super::memory::Kind;

/// Counts memory for a connection until it is dropped, and shows whether the client reads.
#[derive(Debug)]
pub(crate) struct Unread {
    responses: Responses,
    bytes: AtomicUsize,
    holding: Holding,
    /// When the client last read a part of it, or else when it began to count, by the clock of shortages.
    moved_at: AtomicU64,
}

#[derive(Debug)]
pub(super) enum Holding {
    /// A response that the client could read now.
    Response,
    /// Room for a response that is being made.
    Reservation,
    /// A response that is too large for the memory of all others, and has its own room.
    Apart { _permit: OwnedSemaphorePermit },
}

impl Unread {
    pub(super) fn new(responses: Responses, holding: Holding) -> Self {
        let moved_at = AtomicU64::new(responses.0.all.shortage_millis());
        Self { responses, bytes: AtomicUsize::new(0), holding, moved_at }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Changes its size, whether or not there is room.
    pub(crate) fn set(&self, bytes: usize) {
        let before = self.bytes.swap(bytes, Ordering::Relaxed);
        if before == bytes {
            return;
        }
        if before == 0 || matches!(self.holding, Holding::Reservation) {
            self.moved_at.store(self.responses.0.all.shortage_millis(), Ordering::Relaxed);
        }
        for total in [&self.responses.0.bytes, &self.responses.0.all.bytes] {
            // The sum wraps around, which subtracts if it has shrunk.
            total.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
        }
    }

    /// Notes that the client has read a part of it.
    pub(crate) fn moved(&self) {
        self.moved_at.store(self.responses.0.all.shortage_millis(), Ordering::Relaxed);
        self.responses.note_progress();
    }

    pub(super) fn moved_at(&self) -> u64 {
        self.moved_at.load(Ordering::Relaxed)
    }

    pub(super) fn is_reservation(&self) -> bool {
        matches!(self.holding, Holding::Reservation)
    }

    /// Returns the kind of memory that it holds, if any.
    pub(super) fn kind(&self) -> Option<Kind> {
        match self.holding {
            Holding::Apart { .. } => Some(Kind::Apart),
            Holding::Response | Holding::Reservation => (self.bytes() > 0).then_some(Kind::Shared),
        }
    }
}

impl Drop for Unread {
    fn drop(&mut self) {
        self.set(0);
    }
}
