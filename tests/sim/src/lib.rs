//! Deterministic simulation of KvCluster: a single event loop driven by one seed, without threads or a real
//! clock.
//!
//! ```text
//!   groups    Raft groups: consensus cores, with a model of everything around them
//!   nodes     whole nodes, as shipped
//!   planner   clusters of whole nodes, run by the planner and by operators that crash
//!   kit       shared by these three: runs, faults, random numbers, network, clocks
//!   monitor   invariants of Raft groups, checked after every event
//!   history   linearizability checker for client histories
//!   explore   exhaustive search of the states of small groups
//!   cli       the commands that run them
//! ```

pub mod cli;
pub mod explore;
pub mod groups;
pub mod history;
pub mod kit;
pub mod monitor;
pub mod nodes;
pub mod planner;
