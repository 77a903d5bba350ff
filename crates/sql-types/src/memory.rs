//! Accounts for the memory that grows with what clients ask for.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::{Result, error};

/// A number of bytes that may be in use at once. Clones share it.
#[derive(Clone, Debug)]
pub struct Budget(Arc<Account>);

#[derive(Debug)]
struct Account {
    owner: &'static str,
    limit: usize,
    used: AtomicUsize,
    parent: Option<Budget>,
}

impl Budget {
    /// Returns the budget of a gateway.
    #[must_use]
    pub fn new(limit: usize) -> Self {
        Self(Arc::new(Account { owner: "All sessions together", limit, used: 0.into(), parent: None }))
    }

    /// Returns the budget of one session: half of this one, against which it also counts.
    #[must_use]
    pub fn for_session(&self) -> Self {
        let (limit, parent) = (self.0.limit / 2, Some(self.clone()));
        Self(Arc::new(Account { owner: "One session", limit, used: 0.into(), parent }))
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

    fn take(&self, bytes: usize) -> Result<()> {
        let Account { owner, limit, used, parent } = &*self.0;
        if used
            .fetch_update(Relaxed, Relaxed, |used| used.checked_add(bytes).filter(|sum| sum <= limit))
            .is_err()
        {
            return Err(error!(OUT_OF_MEMORY, "out of memory")
                .with_detail(format!("{owner} may use {} KiB for rows, plans and writes.", limit >> 10))
                .with_hint("Work on fewer rows at a time, or raise --memory-bytes of kv-sql."));
        }
        parent.iter().try_for_each(|parent| parent.take(bytes)).inspect_err(|_| {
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
    /// Reserves more bytes, or fails with `53200`.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.budget.take(bytes)?;
        self.bytes += bytes;
        Ok(())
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
