//! The ranges of one node as deterministic state machines. The leader evaluates requests and replicates their effects
//! through [`raft`], and every replica applies them to its [`Engine`](engine::Engine).
//!
//! ```text
//!   request      requests, replies and errors
//!   range        one range: evaluation on the leader, application everywhere, reads, sessions, garbage collection
//!   effects      the effects of a command, as stored in the log
//!   key          keys of the engine: order-preserving, newest version first
//!   table        runs of sorted entries, cut so that equal data have equal hashes
//!   snapshot     a range on its way to another node: cut from a view, staged, installed
//!   carrier      transfers the snapshots of all ranges of a node on a thread of its own
//!   pace         the rate of copies to members that lack data, so that clients hardly notice them
//!   engine       storage for the data; log_store: storage for the logs
//!   key_owners   which replica of a node owns which keys
//!   replica      one range on one node: the Raft core, the range, and the waiting clients
//!   store        all ranges of a node: takes envelopes and requests, returns envelopes, one log batch and replies
//!   directory    where each range is; layout: where administrators want them
//!   note         what the nodes of a split cluster tell each other outside of Raft
//!   transaction  locks, commits, and the messages of a write over several ranges
//!   memory       in-memory models of both kinds of storage, which lose unsynced data in a crash
//!   canary       planted bugs that the simulator must catch
//!   conformance  the tests that every implementation of the storage traits must pass
//! ```

mod allowance;
pub mod canary;
pub mod carrier;
pub mod conformance;
pub mod directory;
pub mod effects;
pub mod engine;
pub mod key;
mod key_owners;
pub mod layout;
pub mod log_store;
pub mod memory;
pub mod note;
pub mod pace;
pub mod range;
mod range_id;
pub mod replica;
pub mod request;
pub mod snapshot;
pub mod store;
pub mod table;
pub mod timestamp;
pub mod transaction;
