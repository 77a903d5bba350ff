//! The ranges of one node as deterministic state machines. A range, which TiKV calls a region, is a span of keys with a
//! Raft group of its own. Its leader evaluates requests and replicates their effects through [`raft`], and every
//! replica applies them to its [`Engine`](storage::engine::Engine).
//!
//! The modules are layers. None imports one above it, which `tests/layers.rs` checks.
//!
//! ```text
//!   watch            the watches of a node, as a client of the stores: turns pages of changes into ordered streams
//!   snapshot_worker  transfers the snapshots of all ranges of a node, on a thread of its own
//!   store            all ranges of a node: takes envelopes and requests, returns envelopes, one log batch and responses
//!   replica          one range on one node: its Raft group, waiting clients, the timestamp oracle, two-phase commit
//!   snapshot         a range on its way to another node: cut from a view, paced, staged, installed
//!   range            one range without Raft: evaluation on the leader, application everywhere, MVCC, sessions
//!   command          requests, their effects in the log, locks, the directory, control messages
//!   mutant           planted bugs that the simulator must catch
//!   types            clocks, cluster versions, and the encoding of basic values
//! ```

pub mod command;
pub mod mutant;
pub mod range;
pub mod replica;
pub mod snapshot;
pub mod snapshot_worker;
pub mod store;
pub mod types;
pub mod watch;
