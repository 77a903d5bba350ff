//! Bounded exhaustive exploration: visits every reachable state of small groups of two or three nodes. It complements
//! random schedules, which go far but see only a sample, by covering everything close to the start.
//!
//! [`Model`] defines which inputs may happen and how often, and `models` lists the models to explore. A state of the
//! group (`state`) consists of the states of its nodes (`replica`, `local`) and of the messages in the network.
//! `search` visits all states, `properties` checks each of them, `forget` merges states that need not be told apart,
//! `table` remembers the states seen, and `report` prints the results.

mod forget;
mod local;
mod model;
mod models;
mod properties;
mod replica;
mod report;
mod search;
mod state;
mod table;

pub use model::{Cost, Model, Start};
pub use report::run_all;
