//! What a collection needs from its session.

use std::sync::Arc;

use sql_types::{Budget, Error, Reservation, Result};

use crate::{Limits, Scratch};

/// The session that sorts or spills, either of which can take seconds.
pub trait Host: Send + Sync {
    /// Runs a long computation in such a way that other sessions go on.
    fn block(&self, work: &mut dyn FnMut());

    /// Fails if the running statement must stop.
    fn check_interrupt(&self) -> Result<()>;

    /// Notes that the running statement has written more of its large data.
    fn note_progress(&self);
}

/// Memory, and the scratch space for what does not fit into it. Clones are cheap.
#[derive(Clone)]
pub struct Workspace {
    /// The memory.
    pub budget: Budget,
    /// The scratch space.
    pub scratch: Scratch,
    /// The session, unless the work is the gateway's own.
    pub host: Option<Arc<dyn Host>>,
}

impl Workspace {
    /// Returns one that has other memory.
    #[must_use]
    pub fn with_budget(&self, budget: &Budget) -> Self {
        Self { budget: budget.clone(), scratch: self.scratch.clone(), host: self.host.clone() }
    }

    /// Returns the limits of the scratch space.
    #[must_use]
    pub fn limits(&self) -> &Limits {
        self.scratch.limits()
    }

    /// Returns an allowance of no bytes.
    #[must_use]
    pub fn allowance(&self) -> Allowance {
        Allowance { memory: self.budget.reserve(), most: self.limits().buffer_bytes }
    }

    /// Runs a long computation in such a way that other sessions go on.
    pub fn block<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let Some(host) = &self.host else { return work() };
        let (mut work, mut result) = (Some(work), None);
        host.block(&mut || result = work.take().map(|work| work()));
        result.unwrap_or_else(|| Err(Error::internal("a computation did not run")))
    }

    /// Fails if the running statement must stop.
    pub fn check_interrupt(&self) -> Result<()> {
        self.host.iter().try_for_each(|host| host.check_interrupt())
    }

    /// Notes that the running statement has written more of its large data.
    pub fn note_progress(&self) {
        self.host.iter().for_each(|host| host.note_progress());
    }
}

/// The memory of something that can spill.
pub struct Allowance {
    memory: Reservation,
    most: usize,
}

impl Allowance {
    /// Returns how many bytes it has.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.memory.bytes()
    }

    /// Reserves more bytes, or returns false if it is time to spill.
    #[must_use]
    pub fn try_grow(&mut self, bytes: usize) -> bool {
        self.bytes().saturating_add(bytes) <= self.most && self.memory.grow_if_spare(bytes)
    }

    /// Reserves bytes that cannot spill, or fails with `53200`.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.memory.grow(bytes)
    }

    /// Gives back up to `bytes`.
    pub fn shrink(&mut self, bytes: usize) {
        self.memory.shrink(bytes);
    }

    /// Gives back all bytes.
    pub fn clear(&mut self) {
        self.memory.clear();
    }
}
