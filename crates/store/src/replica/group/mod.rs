//! The replica as a member of its Raft group.
//!
//! ```text
//!   raft_group  the Raft core, and a cached view of its role
//!   members     changes of the members, by order of the balancer
//!   quiescence  how active the range is; quiesce: when it stops and resumes its heartbeats
//!   log_size    how far the log may be cut; shares: its part of the node's budgets
//! ```

mod log_size;
mod members;
mod quiesce;
mod quiescence;
mod raft_group;
mod shares;

pub(super) use log_size::LogSize;
pub(super) use quiescence::Quiescence;
pub(super) use raft_group::RaftGroup;
