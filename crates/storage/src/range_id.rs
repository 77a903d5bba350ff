//! Range ids with a fixed meaning.

use raft::RangeId;

/// The range that every cluster starts with. The first split turns it into the system range.
pub const FIRST_RANGE: RangeId = RangeId(1);
