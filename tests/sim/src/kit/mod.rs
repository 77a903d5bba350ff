//! Building blocks shared by all simulations.
//!
//! ```text
//!   run        one seed, from its plan to the verdict; shrink: minimizes the faults of a failing run
//!   rng        random numbers; queue: pending events in order; trace: record of a run; violation: a broken invariant
//!   fault      the faults that a seed schedules; network, clock, disk: what they affect
//!   settings   settings of the consensus core; size: steps that bring a group to its target size
//!   coverage   counts the faults injected and the rare paths reached
//! ```

mod clock;
pub mod coverage;
mod disk;
pub(crate) mod fault;
mod network;
mod queue;
mod rng;
pub mod run;
mod settings;
pub mod shrink;
pub(crate) mod size;
mod trace;
mod violation;

pub(crate) use clock::{Clock, TRUE_RATE};
pub use disk::Condition;
pub(crate) use disk::random_disk;
pub(crate) use fault::Armed;
pub use fault::Fault;
pub(crate) use network::{Network, Weather};
pub(crate) use queue::Queue;
pub use rng::Rng;
pub(crate) use rng::{Streams, mix};
pub(crate) use settings::core_settings;
pub use trace::Trace;
pub use violation::Violation;
