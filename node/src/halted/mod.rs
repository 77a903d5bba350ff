//! A node that a restore or a recovery has halted. It runs no store, and builds the data of a new cluster beside the old
//! ones. These stay as they are until the node opens.

mod files;
mod steps;

pub(crate) use files::Files;
pub(crate) use steps::{Halted, Refusal};
