//! Accounts for the memory that grows with what clients ask for.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::{Result, error};

/// Whoever has more bytes than this must leave an eighth of the gateway's budget to the others.
const MODEST_BYTES: usize = 256 << 10;
/// Whoever can spill may still have this fraction of the budget when memory is short, or its runs would be tiny.
const LEAST_SHARE: usize = 64;

/// A number of bytes that may be in use at once. Clones share it.
#[derive(Clone, Debug)]
pub struct Budget(Arc<Account>);

#[derive(Debug)]
struct Account {
    owner: &'static str,
    limit: usize,
    used: AtomicUsize,
    parent: Option<Budget>,
    /// For a cursor, the share that its memory will count against between fetches.
    idle: Option<Budget>,
}

impl Budget {
    fn with(owner: &'static str, limit: usize, parent: Option<&Self>, idle: Option<&Self>) -> Self {
        Self(Arc::new(Account { owner, limit, used: 0.into(), parent: parent.cloned(), idle: idle.cloned() }))
    }

    /// Returns the budget of a gateway.
    #[must_use]
    pub fn new(limit: usize) -> Self {
        Self::with("All sessions together", limit, None, None)
    }

    /// Returns the budget of one session: half of this one, against which it also counts.
    #[must_use]
    pub fn for_session(&self) -> Self {
        Self::with("One session", self.0.limit / 2, Some(self), None)
    }

    /// Returns a budget that tells how much of a session's memory one cursor uses. It adds no limit of its own, but the
    /// cursor spills sooner the more of the `idle` share is taken.
    #[must_use]
    pub fn for_cursor(&self, idle: &Self) -> Self {
        Self::with(self.0.owner, self.0.limit, Some(self), Some(idle))
    }

    /// Returns the share of a gateway's budget that idle cursors may hold. It is counted separately.
    ///
    /// Large cursors can use seven eighths of the share, which is as much as one session may use.
    #[must_use]
    pub fn for_idle_cursors(&self) -> Self {
        Self::with("Idle cursors", self.0.limit / 7 * 4, None, None)
    }

    /// Returns a reservation of no bytes.
    #[must_use]
    pub fn reserve(&self) -> Reservation {
        Reservation { budget: self.clone(), bytes: 0 }
    }

    /// Returns the bytes in use.
    #[must_use]
    pub fn used(&self) -> usize {
        self.0.used.load(Relaxed)
    }

    /// Returns the bytes that may be in use.
    #[must_use]
    pub fn limit(&self) -> usize {
        self.0.limit
    }

    /// Returns whether so many bytes are free beyond the quarter that is left to those who cannot spill.
    fn has_spare(&self, bytes: usize) -> bool {
        self.used().saturating_add(bytes) <= self.0.limit / 4 * 3
            && self.0.parent.iter().all(|parent| parent.has_spare(bytes))
            && self.0.idle.iter().all(|idle| idle.has_spare(self.used().saturating_add(bytes)))
    }

    /// Takes bytes for somebody who already `holds` some.
    fn take(&self, bytes: usize, holds: usize) -> Result<()> {
        let Account { owner, limit, used, parent, .. } = &*self.0;
        let is_modest = holds.saturating_add(bytes) <= MODEST_BYTES;
        let room = if parent.is_none() && !is_modest { limit - limit / 8 } else { *limit };
        let taken =
            used.try_update(Relaxed, Relaxed, |used| used.checked_add(bytes).filter(|sum| *sum <= room));
        let Ok(holds) = taken else {
            return Err(error!(OUT_OF_MEMORY, "out of memory")
                .with_detail(format!("{owner} may use {} KiB for statements, rows and writes.", limit >> 10))
                .with_hint("Work on fewer rows at a time, or raise --memory-bytes of kv-sql."));
        };
        parent.iter().try_for_each(|parent| parent.take(bytes, holds)).inspect_err(|_| {
            used.fetch_sub(bytes, Relaxed);
        })
    }

    fn give_back(&self, bytes: usize) {
        self.0.used.fetch_sub(bytes, Relaxed);
        if let Some(parent) = &self.0.parent {
            parent.give_back(bytes);
        }
    }
}

/// Bytes of a [`Budget`], which it gets back when this is dropped.
#[derive(Debug)]
pub struct Reservation {
    budget: Budget,
    bytes: usize,
}

impl Reservation {
    /// Returns how many bytes it has.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Reserves more bytes, or fails with `53200`.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.budget.take(bytes, self.bytes)?;
        self.bytes += bytes;
        Ok(())
    }

    /// Reserves more bytes for an owner that spills if this returns false. Such an owner leaves at least as much spare
    /// memory as it has, so that the next one gets some too.
    #[must_use]
    pub fn grow_if_spare(&mut self, bytes: usize) -> bool {
        let total = self.bytes.saturating_add(bytes);
        (total <= self.budget.limit() / LEAST_SHARE || self.budget.has_spare(total.saturating_add(bytes)))
            && self.grow(bytes).is_ok()
    }

    /// Gives back up to `bytes`.
    pub fn shrink(&mut self, bytes: usize) {
        let bytes = bytes.min(self.bytes);
        self.budget.give_back(bytes);
        self.bytes -= bytes;
    }

    /// Gives back all bytes.
    pub fn clear(&mut self) {
        self.shrink(self.bytes);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_statements_leave_room_for_small_ones() {
        let gateway = Budget::new(16 << 20);
        let [mut first, mut second, mut third] = [(); 3].map(|()| gateway.for_session().reserve());
        while first.grow(1024).is_ok() | second.grow(1024).is_ok() {}
        assert_eq!(gateway.used(), 14 << 20);
        assert!(third.grow(MODEST_BYTES).is_ok() && third.grow(1).is_err());
    }

    #[test]
    fn those_who_can_spill_leave_room_for_those_who_cannot() {
        let session = Budget::new(128 << 20).for_session();
        let owners = [(); 8].map(|()| {
            let mut memory = session.reserve();
            while memory.grow_if_spare(1 << 18) {}
            memory
        });
        assert_eq!(owners.each_ref().map(|memory| memory.bytes() >> 20), [24, 12, 6, 3, 1, 1, 1, 1]);
        assert_eq!(session.reserve().grow(14 << 20), Ok(()));
    }
}
