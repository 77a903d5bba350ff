//! What [`RequestError::TooLarge`](super::RequestError::TooLarge) names, where several places check or encode a limit.

pub(crate) const ENTRY: &str = "the log entry of the request";
pub(crate) const READ_KEYS: &str = "the number of keys in the spans that were read";
pub(crate) const PASSED: &str = "the number of keys in a DeleteRange, counted up to the limit,";
pub(crate) const DELETED: &str = "the number of keys that a DeleteRange deletes, counted up to the limit,";
pub(crate) const REMOVAL_BYTES: &str = "the log entry of a DeleteRange, counted up to the limit,";
pub(crate) const LEASES: &str = "the number of leases in one range";
pub(crate) const LEASE_BYTES: &str = "the memory of the leases on one node";

/// What a range may find too large about its part of a write. Votes contain the index, so the order must not change.
pub(crate) const LIMITED: [&str; 8] =
    ["a part of the request", ENTRY, READ_KEYS, PASSED, DELETED, REMOVAL_BYTES, LEASES, LEASE_BYTES];
