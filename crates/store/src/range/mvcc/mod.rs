//! Multi-version concurrency control (MVCC): everything that walks the versions of user keys.
//!
//! ```text
//!   read        reads at a timestamp
//!   tombstones  spans of deleted keys, which scans skip
//!   gc          removes the versions that no read can see
//!   hash        a hash of what replicas must agree on
//!   size_scan   the size and the middle of a range; middle: an estimate from the engine; merged: what it reads
//!   histogram   what such a scan finds, kept current
//!   effort      the cost of reading, by which long work is cut into steps
//! ```

pub(super) mod effort;
pub mod gc;
pub(super) mod hash;
pub(super) mod histogram;
mod merged;
pub(super) mod middle;
pub mod read;
pub(super) mod size_scan;
pub(super) mod tombstones;
