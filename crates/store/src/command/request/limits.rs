//! Limits of requests.

/// What a request may hold and a response may return. `docs/reference/configuration.md` lists the limits that can be
/// set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The maximum length of a key in bytes.
    pub key_bytes: usize,
    /// The maximum length of a value in bytes.
    pub value_bytes: usize,
    /// The maximum total length of the keys and values in a request.
    pub request_bytes: usize,
    /// The maximum number of operations in a write, and also the maximum number of conditions.
    pub batch_operations: usize,
    /// The maximum number of keys that a write deletes by `DeleteRange`.
    pub delete_range_keys: usize,
    /// The maximum number of keys on a page of a scan.
    pub page_keys: usize,
    /// The maximum total length of the keys and values on a page of a scan. A single row may exceed it.
    pub page_bytes: usize,
    /// The maximum number of keys that a page of a scan examines, including deleted ones. Also the maximum number
    /// of keys with a value in the `DeleteRange`s of a write in one range, and in the spans that it tests there.
    pub looked_at: usize,
    /// The maximum size of a log entry in bytes.
    pub entry_bytes: usize,
    /// The maximum number of writes of a session that the client has not acknowledged yet.
    pub session_writes: usize,
    /// The maximum number of open sessions. Opening another one closes the least used session.
    pub sessions: usize,
    /// The maximum number of holds.
    pub holds: usize,
    /// The maximum duration of a hold in milliseconds.
    pub hold_millis: u64,
    /// The maximum number of leases in one range.
    pub leases: usize,
    /// The memory for all leases of a node. Beyond it, the ranges that it leads refuse puts with a TTL.
    pub lease_bytes: usize,
    /// The memory for the row locks of all ranges that a node leads, and for their queues.
    pub row_lock_bytes: usize,
    /// The minimum TTL in milliseconds. A lease has to outlast the failure of a leader.
    pub shortest_ttl_millis: u32,
    /// The maximum TTL in milliseconds.
    pub longest_ttl_millis: u32,
    /// The maximum number of keys that a write of etcd's API examines, and that one of its leases has.
    pub etcd_keys: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            key_bytes: 4 << 10,
            value_bytes: 1 << 20,
            request_bytes: 4 << 20,
            batch_operations: 10_000,
            delete_range_keys: 10_000,
            page_keys: 1_000,
            page_bytes: 1 << 20,
            looked_at: 20_000,
            entry_bytes: 8 << 20,
            session_writes: 256,
            sessions: 10_000,
            holds: 100,
            hold_millis: 24 * 60 * 60 * 1_000,
            leases: 100_000,
            lease_bytes: 128 << 20,
            row_lock_bytes: 128 << 20,
            shortest_ttl_millis: 2_000,
            longest_ttl_millis: 24 * 60 * 60 * 1_000,
            etcd_keys: 100_000,
        }
    }
}
