//! The process: its threads, its memory, its data folder, its log, and the reason for its exit.

mod data_lock;
mod huge_pages;
mod logging;
mod privacy;
mod restart;
mod termination;
mod threads;

pub(crate) use data_lock::lock;
pub(crate) use huge_pages::limit as limit_huge_pages;
pub use logging::start as start_log;
pub use privacy::create_private_files;
pub use restart::Restart;
pub use termination::{DamageMark, Termination, number as exit_number};
pub use threads::RuntimeThread;
