//! Settings of a node's replicas.

use std::sync::Arc;
use std::time::Duration;

use crate::command::request::Limits;
use crate::types::ClusterVersion;

/// All settings of a store.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The settings of the Raft core, for every range.
    pub raft: Arc<raft::Settings>,
    /// The longest round trip between two members. Zero if they are all near.
    pub round_trip: Duration,
    /// The limits of requests.
    pub limits: Limits,
    /// The newest cluster version that this program supports.
    pub supported: ClusterVersion,
    /// When and how far the log is compacted.
    pub compaction: Compaction,
    /// After this many bytes of clients' writes, further ones wait for a sync of the log.
    pub sync_bytes: usize,
    /// Flush the data engine after this many bytes of applied entries.
    pub flush_bytes: usize,
    /// Flush the data engine after this many applied entries.
    pub flush_entries: usize,
    /// How long a version can be read after it was replaced.
    pub retention: Duration,
    /// How long the history of the etcd keyspace is kept if no client compacts it. Zero: for ever.
    pub etcd_retention: Duration,
    /// How long running watches and streams can still read what a compaction has passed.
    pub etcd_sweep_delay: Duration,
    /// How long a session lives after its last write.
    pub session_expiry: Duration,
    /// How long a row lock lasts unless it is renewed.
    pub lock_lifetime: Duration,
    /// The interval between checks for expired sessions, garbage and other periodic work.
    pub maintenance_interval: Duration,
    /// The limit of waiting requests of one range, for each kind of request.
    pub waiting: usize,
    /// The limit of data that is read for one output. Further reads wait for the next output.
    pub response_bytes: usize,
    /// The memory for the keys of recent changes, which all ranges share. Watches that are further behind have to scan.
    pub recent_bytes: usize,
    /// The rate at which followers that are behind are sent old entries, which rises with what clients write. If
    /// `None`, it only adapts to the writes of the log.
    pub catch_up_bytes_per_second: Option<u64>,
    /// The disk space to keep free. With less, the node reports that it is low on space.
    pub reserve_bytes: u64,
    /// How many versions a step of a sweep examines, or one of a prescan or a survey of tombstone spans. Large versions
    /// count as several. The steps that writers pay for are larger.
    pub sweep_versions: usize,
    /// The minimum pause between two steps of a sweep that writers have not paid for.
    pub sweep_pause: Duration,
    /// Once a scan has passed this many deleted keys in a row, later ones skip them.
    pub tombstone_span_keys: usize,
    /// A range is split when its keys and values, including old versions, are larger than this. 0: never.
    pub split_bytes: u64,
    /// A user range is split when its leader keeps getting this many requests. 0: never.
    pub split_requests_per_second: u64,
    /// From this many user ranges on, their leaders are spread whatever the load.
    pub spread_ranges: usize,
    /// The replicas on a node that has been silent for this long are replaced.
    pub replace_after: Duration,
    /// A range that has been small and quiet for this long may be merged.
    pub merge_after: Duration,
    /// How many replicas a node may receive at the same time.
    pub transfers: usize,
    /// Whether each range serves its newest copy if the disks are from different moments, and none has all ranges.
    pub serve_torn_restore: bool,
}

/// When a log is compacted, and how much of it is kept.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Compaction {
    /// Compact the log when it exceeds this size in bytes.
    pub bytes: usize,
    /// Compact the log when it exceeds this number of entries.
    pub entries: u64,
    /// The maximum size in bytes of the tail that is kept for slow followers.
    pub tail_bytes: usize,
    /// The maximum number of entries of this tail.
    pub tail_entries: u64,
}

impl Default for Compaction {
    fn default() -> Self {
        Self { bytes: 64 << 20, entries: 100_000, tail_bytes: 16 << 20, tail_entries: 25_000 }
    }
}

impl Default for Settings {
    fn default() -> Self {
        // The core counts its overhead as part of an entry, so its limit must be higher.
        let limits = Limits::default();
        let mut raft = raft::Settings::default();
        raft.entry_bytes = limits.entry_bytes + raft::ENTRY_OVERHEAD;
        Self {
            raft: Arc::new(raft),
            round_trip: Duration::ZERO,
            limits,
            supported: ClusterVersion::NEWEST,
            compaction: Compaction::default(),
            sync_bytes: 4 << 20,
            flush_bytes: 40 << 20,
            flush_entries: 100_000,
            retention: Duration::from_secs(600),
            etcd_retention: Duration::from_secs(24 * 3_600),
            etcd_sweep_delay: Duration::from_secs(60),
            session_expiry: Duration::from_secs(3_600),
            lock_lifetime: Duration::from_secs(10),
            maintenance_interval: Duration::from_secs(1),
            waiting: 65_536,
            response_bytes: 4 << 20,
            recent_bytes: 32 << 20,
            catch_up_bytes_per_second: None,
            reserve_bytes: 64 << 20,
            sweep_versions: 500,
            sweep_pause: Duration::from_millis(10),
            tombstone_span_keys: 32,
            split_bytes: 512 << 20,
            split_requests_per_second: 10_000,
            spread_ranges: 1_024,
            replace_after: Duration::from_secs(300),
            merge_after: Duration::from_secs(600),
            transfers: 4,
            serve_torn_restore: false,
        }
    }
}
