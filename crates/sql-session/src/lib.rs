//! SQL sessions: transaction blocks, replay, portals and settings.
//!
//! A [`Session`] takes the messages of PostgreSQL's protocol, and responds through a [`Client`]. It does no I/O of its own
//! and reads no clock, so it runs unchanged in the simulation.

mod activity;
mod cache;
mod client;
mod copy;
mod cursor_memory;
mod detached;
mod gateway;
mod inputs;
mod jobs;
mod large_values;
mod literals;
pub mod mutant;
mod notify;
mod output;
mod oversight;
mod parsing;
mod peers;
mod portal;
mod role;
mod scope;
mod sequences;
mod session;
mod settings;
mod statement;
mod stretch;
mod utility;

pub use client::{Client, Event, Login};
pub use gateway::Gateway;
pub use session::Session;
pub use sql_functions::{Pause, Signal};

/// Locks a mutex. What the mutexes of this crate guard stays valid if a holder panics.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

/// Reserves memory, or fails with `53200`.
fn reserve(budget: &sql_types::Budget, bytes: usize) -> sql_types::Result<sql_types::Reservation> {
    let mut memory = budget.reserve();
    memory.grow(bytes)?;
    Ok(memory)
}
