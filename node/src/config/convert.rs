//! Converts the configuration into the settings of each part of a node.

use std::sync::Arc;
use std::time::Duration;

use store::command::request::Limits;
use store::replica::{Compaction, Settings};
use store::types::ClusterVersion;
use store::{snapshot, snapshot_worker};

use super::check::ELECTION_TRIPS;
use super::settings::Config;
use super::{Budget, cpu_limit};

/// The default length of a lease, in percent of a heartbeat. It outlasts one heartbeat that is lost or late.
const LEASE_PERCENT: u32 = 270;
/// More than the tags, lengths and version of a row take in a response.
const AROUND_A_ROW: usize = 32;
/// The bytes per second and core that a node sends for balancing while there are clients. With the compactions that follow
/// on both nodes, this takes about 3 % of a core.
const GENTLE_BYTES_PER_CORE: f64 = (1 << 20) as f64;
/// Smaller nodes count as having this many cores, so that their ranges still move within minutes.
const LEAST_CORES: f64 = 2.0;

impl Config {
    /// Returns the settings of the consensus core.
    #[must_use]
    pub fn core(&self, budget: &Budget) -> raft::Settings {
        let (defaults, promise) = (raft::Settings::default(), self.promise());
        raft::Settings {
            heartbeat: self.heartbeat,
            election_timeout: self.election_timeout,
            // If two clusters started from copies of one disk, they practically never use the same term.
            term_steps: 1 << 16,
            promise,
            longest_promise: defaults.longest_promise.max(promise),
            drift_margin_percent: self.drift_margin_percent,
            read_mode: self.read_mode,
            append_bytes: self.append_bytes.0,
            window_messages: self.window_messages,
            window_bytes: self.window_bytes.0,
            // The core also counts the overhead of a command.
            entry_bytes: self.entry_bytes.0.saturating_add(raft::ENTRY_OVERHEAD),
            uncommitted_bytes: budget.uncommitted,
            unpersisted_bytes: budget.uncommitted,
            cache_bytes: budget.log_cache,
            caught_up_entries: self.caught_up_entries,
            transfer_log_bytes: self.transfer_log_bytes.0,
            ..defaults
        }
    }

    fn promise(&self) -> Duration {
        let usable_percent = 100_u32.saturating_sub(self.drift_margin_percent).max(1);
        let usual = self.heartbeat.saturating_mul(LEASE_PERCENT) / usable_percent;
        let far = self.round_trip.unwrap_or_default().saturating_mul(ELECTION_TRIPS);
        self.promise.unwrap_or(usual.max(far).min(self.election_timeout))
    }

    /// Returns the limits on requests.
    #[must_use]
    pub fn limits(&self) -> Limits {
        Limits {
            key_bytes: self.key_bytes.0,
            value_bytes: self.value_bytes.0,
            request_bytes: self.request_bytes.0,
            batch_operations: self.batch_operations,
            delete_range_keys: self.delete_range_keys,
            page_keys: self.page_keys.min(self.rows_in_a_message()),
            page_bytes: self.page_bytes.0,
            entry_bytes: self.entry_bytes.0,
            session_writes: self.session_writes,
            sessions: self.sessions,
            shortest_ttl_millis: u32::try_from(2 * self.election_timeout.as_millis()).unwrap_or(u32::MAX),
            ..Limits::default()
        }
    }

    /// Returns how many rows fit into a message beside the bytes of a full page, each with its overhead.
    fn rows_in_a_message(&self) -> usize {
        let full = self.page_bytes.0.saturating_add(self.key_bytes.0).saturating_add(self.value_bytes.0);
        self.message_bytes.0.saturating_sub(full) / AROUND_A_ROW
    }

    /// Returns the settings of the store. It refuses client writes if less than `reserve_bytes` are free.
    #[must_use]
    pub fn store(&self, budget: &Budget, reserve_bytes: u64) -> Settings {
        let defaults = Settings::default();
        Settings {
            raft: Arc::new(self.core(budget)),
            round_trip: self.round_trip.unwrap_or_default(),
            limits: Limits { lease_bytes: budget.leases, row_lock_bytes: budget.row_locks, ..self.limits() },
            recent_bytes: budget.recent_changes,
            supported: ClusterVersion::NEWEST,
            compaction: Compaction {
                bytes: self.log_bytes.0,
                entries: self.log_entries,
                tail_bytes: self.log_tail_bytes.0,
                // The same share as of the bytes, by default a quarter.
                tail_entries: tail_entries(self),
            },
            split_bytes: self.split_bytes.0 as u64,
            split_requests_per_second: self.split_requests_per_second,
            spread_ranges: self.spread_ranges,
            merge_after: self.merge_after,
            replace_after: self.replace_after,
            serve_torn_restore: self.torn_restore == super::TornRestore::Serve,
            transfers: self.transfers,
            retention: self.retention,
            etcd_retention: self.etcd_retention,
            session_expiry: self.session_expiry,
            catch_up_bytes_per_second: self.copy_rate(),
            reserve_bytes,
            ..defaults
        }
    }

    /// Returns the settings of the watches.
    #[must_use]
    pub fn watches(&self, budget: &Budget) -> store::watch::Settings {
        // Every stuck reader keeps a response or two in the memory for unread responses.
        let page_bytes = self.page_bytes.0.min(128 << 10);
        store::watch::Settings {
            limits: Limits { page_bytes, ..self.limits() },
            total_bytes: budget.watches,
            buffer_bytes: budget.watches / 8,
            ..store::watch::Settings::default()
        }
    }

    /// Returns the settings of etcd's watches.
    #[must_use]
    pub fn etcd_watches(&self, budget: &Budget) -> store::watch::etcd::Settings {
        store::watch::etcd::Settings {
            watches: self.watches(budget),
            progress_interval: self.etcd_progress_interval,
            leaderless: self.election_timeout.saturating_mul(3),
            ..store::watch::etcd::Settings::default()
        }
    }

    /// Returns how long a request of etcd's API may wait. As in etcd, it outlasts an election.
    #[must_use]
    pub fn etcd_timeout(&self) -> Duration {
        self.deadline.saturating_add(self.election_timeout.saturating_mul(2))
    }

    /// Returns the maximum number of bytes per second that are copied to members that lack them.
    fn copy_rate(&self) -> Option<u64> {
        self.snapshot_bytes_per_second.map(|limit| limit.0 as u64)
    }

    /// Returns the settings for snapshot transfers.
    #[must_use]
    pub fn snapshot_worker(&self, budget: &Budget, reserve_bytes: u64) -> snapshot_worker::Settings {
        let defaults = snapshot_worker::Settings::default();
        // The tables of a snapshot are collected in memory like those that clients write.
        let snapshots =
            snapshot::Settings { staged_bytes: budget.data_memtable as u64, ..defaults.snapshots };
        let bytes_per_second = self.copy_rate();
        let gentle_bytes_per_second =
            bytes_per_second.unwrap_or_else(|| (cpu_limit().max(LEAST_CORES) * GENTLE_BYTES_PER_CORE) as u64);
        snapshot_worker::Settings {
            snapshots,
            bytes_per_second,
            gentle_bytes_per_second,
            reserve_bytes,
            ..defaults
        }
    }
}

fn tail_entries(config: &Config) -> u64 {
    let (tail, all) = (config.log_tail_bytes.0 as u128, config.log_bytes.0.max(1) as u128);
    u64::try_from(u128::from(config.log_entries) * tail / all).unwrap_or(config.log_entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_promise_follows_the_heartbeat_unless_it_is_set() {
        let millis = |change: fn(&mut Config)| {
            let mut config = Config::default();
            change(&mut config);
            config.promise().as_millis()
        };
        assert_eq!(millis(|_| {}), 300);
        assert_eq!(millis(|config| config.drift_margin_percent = 50), 540);
        assert_eq!(
            millis(|config| config.heartbeat = Duration::from_millis(500)),
            1_000,
            "the election timeout"
        );
        assert_eq!(millis(|config| config.promise = Some(Duration::from_millis(700))), 700);
    }

    #[test]
    fn a_page_of_the_shortest_keys_fits_into_a_message() {
        let mut config = Config::default();
        assert_eq!(config.limits().page_keys, config.page_keys);
        config.page_keys = usize::MAX;
        let most = config.limits().page_keys;
        assert!(most > 100_000 && config.page_bytes.0 + most * AROUND_A_ROW < config.message_bytes.0);
    }
}
