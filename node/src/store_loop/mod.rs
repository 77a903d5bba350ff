//! The threads of a node's store.
//!
//! ```text
//!              Handle, RequestSender                               Outbound
//!                   │ inbox: system, foreground, elastic lane          ▲
//!              ┌────▼────┐ envelopes first ────────────────────────────┘
//! responses ◄──┤ "store" ├──────────► "log":    one synced write for all batches that wait ──► inbox
//!              │         ├──────────► "flush":  flushes of the data engine ──────────────────► inbox
//!              │         ├──────────► "placement": plans of where replicas should be ────────► inbox
//!              └─────────┘ ◄────────► "background": snapshots on their way
//!                                     "bulk":   the same at a low priority, while much is copied
//!                                     "space":  the free space of the disk ─────────────────► inbox
//!                                     "watchdog":   a disk that does not answer
//! ```
//!
//! The loop takes all waiting inputs at once, passes them to the [`Store`], and carries out the result. Inputs that
//! arrive during a write of the log share the next one. Busy threads cause no system calls for each piece of work: a
//! thread is only woken if it sleeps, and a runtime gets all responses of a turn with one wake-up.
//!
//! Further "store" threads share the steps in which several ranges have work, and "prefetch" threads wait for the disk
//! on behalf of requests.

mod applied;
mod background;
mod ballast;
mod capacity;
mod clock;
mod congestion_meter;
mod counters;
mod cpu_meter;
mod disk_sampler;
mod fault;
mod flusher;
mod folders;
mod handle;
mod inbox;
mod load_meter;
mod log_writer;
mod lookup;
mod offline;
mod pending;
mod plan_runner;
mod prefetch;
mod priority;
mod probe;
mod queue;
mod released;
mod requests;
mod run;
mod size;
mod space;
mod start;
mod summary;
mod surveyor;
#[cfg(test)]
mod tests;
mod waiting;
mod watchdog;
mod work_queue;
mod workers;
mod write_limit;

pub(crate) use applied::{Applied, EtcdApplied};
pub use background::SnapshotSummary;
pub(crate) use background::Task;
pub use clock::now;
pub(crate) use clock::uptime;
pub use counters::{Counter, Counters, Times};
pub(crate) use disk_sampler::DiskSampler;
pub use fault::Fault;
pub(crate) use folders::{ENGINE, LOG};
pub use handle::{AdminCallError, Handle};
pub(crate) use handle::{Databases, EtcdReader};
pub use inbox::InboxLimits;
pub(crate) use inbox::{Inbox, Input};
pub(crate) use offline::Offline;
pub(crate) use prefetch::POOL_THREADS as DISK_THREADS;
pub(crate) use queue::Queue;
pub use requests::RequestSender;
pub(crate) use requests::{Mailbox, distribute};
pub use run::Outbound;
pub use start::{Parts, Running, start};
pub use summary::Summary;
pub use watchdog::STUCK;
pub use workers::MAX_THREADS;

#[cfg(doc)]
use store::store::Store;
