//! Decides which range works when, and paces the work that can wait.

mod background;
mod catch_up;
mod deadlines;
mod rounds;
mod state;
mod sweeps;
mod unquiesce;
mod work;

pub(super) use catch_up::CatchUp;
pub use deadlines::SLOT;
pub(super) use state::Scheduler;
pub use work::{Alone, Work, Workers};
pub(super) use work::{Done, Duty};
