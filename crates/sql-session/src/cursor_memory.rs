//! Limits the memory that cursors and suspended portals hold while they wait for their clients.
//!
//! A client may leave a cursor open for as long as it likes. Without a limit of their own, a few cursors that have
//! sorted or hashed would fill the gateway's budget, and the queries of other sessions would fail.

use sql_types::{Budget, Reservation, Result, error};

use crate::lock;
use crate::scope::Identity;

/// The memory of a portal that returns its rows in several parts.
pub(crate) struct CursorMemory {
    /// What the portal's operators and values reserve from.
    pub budget: Budget,
    /// Its part of the share for idle cursors. It keeps this while it runs, so that no other cursor takes its place.
    idle: Reservation,
}

impl CursorMemory {
    pub fn new(session: &Identity) -> Self {
        let share = &session.gateway.idle_cursors;
        Self { budget: session.budget.for_cursor(share), idle: share.reserve() }
    }

    /// Counts what the portal now holds as idle, or fails with `53200`.
    pub fn suspend(&mut self, session: &Identity) -> Result<()> {
        lock(&session.large_values).sweep();
        let (held, counted) = (self.budget.used(), self.idle.bytes());
        if held <= counted {
            self.idle.shrink(counted - held);
            return Ok(());
        }
        self.idle.grow(held - counted).map_err(|_| {
            error!(OUT_OF_MEMORY, "out of memory for open cursors")
                .with_detail(format!(
                    "This cursor needs {} KiB between fetches, and other cursors hold the rest of the share for them.",
                    held >> 10
                ))
                .with_hint("Close other cursors, fetch all rows at once, or raise --memory-bytes of kv-sql.")
        })
    }
}
