//! In-memory models of a node's storage, for the simulator. The caller chooses what a crash loses and which faults
//! occur, so every run can be repeated.
//!
//! All of them are handles: clones refer to the same disk. After a failure, every later call fails in the same way
//! until [`MemoryEngine::crash`] or its equivalent, so that code which retries is caught.

mod engine;
mod log;
mod sorted;
#[cfg(test)]
mod tests;

pub use engine::{MemoryCursor, MemoryEngine, MemoryView};
pub use log::{MemoryLogReader, MemoryLogStore};

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Chooses a number below a bound, which is at least one. The numbers come from the simulator or a test.
pub type Choose<'a> = &'a mut dyn FnMut(usize) -> usize;

/// The kind of disk failure to inject.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskFault {
    /// The device or the file system returns an error.
    Io,
    /// The disk is full.
    NoSpace,
}

/// The fault that is due to occur, and the one that has occurred.
#[derive(Clone, Copy, Debug, Default)]
struct Faults {
    /// The number of further calls that will succeed, and the fault that follows. Only calls that change the disk
    /// count.
    armed: Option<(usize, DiskFault)>,
    struck: Option<DiskFault>,
}

impl Faults {
    /// Counts a call, and returns the fault if it fails.
    fn strike(&mut self) -> Option<DiskFault> {
        if self.struck.is_none()
            && let Some((left, fault)) = &mut self.armed
        {
            match left.checked_sub(1) {
                Some(fewer) => *left = fewer,
                None => {
                    self.struck = Some(*fault);
                    self.armed = None;
                }
            }
        }
        self.struck
    }
}

/// Locks a mutex even if another thread panicked while holding it: every change below is made in one piece, so the
/// data are consistent.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
