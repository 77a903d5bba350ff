//! Connections, and limits on the memory that requests and responses use in transit.

mod authority;
mod connection;
mod deadline;
mod drain;
mod listener;
mod log_throttle;
mod memory_budget;
mod memory_budgets;
mod open_files;
mod preface;
mod request_memory;
mod responses;
mod unpacked;

pub use connection::{Connection, Remote};
pub(crate) use deadline::Deadline;
pub(crate) use drain::stop_begins;
pub use listener::{Accepted, Listener, Occupancy};
pub(crate) use log_throttle::LogThrottle;
pub use memory_budget::MemoryBudget;
pub use memory_budgets::MemoryBudgets;
pub(crate) use open_files::{ConnectionLimits, raise_open_files};
pub use request_memory::RequestMemory;
pub(crate) use request_memory::{Bounded, Reservation};
pub(crate) use responses::{PREFIX, SHARE_BYTES, Streamed, Unread, counted, put_message, with_messages};
pub use responses::{ResponseMemory, Responses};
pub(crate) use unpacked::{parts_of, parts_of_etcd};

/// What a client may send on a stream before the node reads it, in bytes.
pub(crate) const CLIENT_WINDOW: u32 = 64 << 10;
