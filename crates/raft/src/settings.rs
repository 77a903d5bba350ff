//! Timeouts and limits, and the rules that they have to keep.

use std::time::Duration;

use thiserror::Error;

use crate::codec::MAX_ENTRIES;
use crate::entry::ENTRY_OVERHEAD;

/// How linearizable reads are confirmed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ReadMode {
    /// By a lease: promises of a quorum, which rely on clocks (dissertation §6.4.1).
    #[default]
    Lease,
    /// By a round of heartbeats for each batch of reads (§6.4).
    ReadIndex,
}

/// The settings of a replica. All sizes are in bytes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// The time between two heartbeats of a leader.
    pub heartbeat: Duration,
    /// The shortest silence after which a follower campaigns. The longest is twice that.
    pub election_timeout: Duration,
    /// The maximum number of terms by which a candidate raises its term. The actual number is random.
    pub term_steps: u64,
    /// The promise that a leader asks its followers for, at most `election_timeout`.
    pub promise: Duration,
    /// The longest promise that this replica gives, whatever a leader asks for.
    pub longest_promise: Duration,
    /// The percentage of a promise that a leader does not count on, to allow for clock drift.
    pub drift_margin_percent: u32,
    /// How reads are confirmed.
    pub read_mode: ReadMode,
    /// The maximum size of the entries in one append.
    pub append_bytes: usize,
    /// The maximum number of appends in flight to one follower.
    pub window_messages: usize,
    /// The maximum size of the appends in flight to one follower.
    pub window_bytes: usize,
    /// The maximum size of an entry.
    pub entry_bytes: usize,
    /// The maximum size of a leader's uncommitted proposals.
    pub uncommitted_bytes: usize,
    /// The maximum size of entries that a follower has accepted but not made durable.
    pub unpersisted_bytes: usize,
    /// The size of the in-memory log above which entries that need not be in memory are dropped from it. Those that are
    /// applied, and that no follower is known to lack, go much sooner.
    pub cache_bytes: usize,
    /// The maximum size of the entries handed out to be applied at once.
    pub apply_bytes: usize,
    /// The maximum number of waiting reads.
    pub pending_reads: usize,
    /// The maximum number of entries that a learner may lack and still count as caught up.
    pub caught_up_entries: u64,
    /// The maximum size of the log kept for a snapshot transfer.
    pub transfer_log_bytes: usize,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(100),
            election_timeout: Duration::from_secs(1),
            term_steps: 1,
            promise: Duration::from_secs(1),
            longest_promise: Duration::from_secs(10),
            drift_margin_percent: 10,
            read_mode: ReadMode::Lease,
            append_bytes: 1 << 20,
            window_messages: 256,
            window_bytes: 16 << 20,
            entry_bytes: 8 << 20,
            uncommitted_bytes: 64 << 20,
            unpersisted_bytes: 64 << 20,
            cache_bytes: 16 << 20,
            apply_bytes: 4 << 20,
            pending_reads: 100_000,
            caught_up_entries: 1_000,
            transfer_log_bytes: 1 << 30,
        }
    }
}

/// An invalid setting, and what to change.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum SettingsError {
    /// The setting must not be zero.
    #[error("{name} is zero: set it above zero")]
    Zero {
        /// The name of the setting.
        name: &'static str,
    },
    /// Followers would campaign between two heartbeats.
    #[error(
        "heartbeat ({heartbeat:?}) must be at most half of election_timeout ({election_timeout:?}): lower heartbeat or raise election_timeout"
    )]
    HeartbeatTooLong {
        /// The configured heartbeat.
        heartbeat: Duration,
        /// The configured election timeout.
        election_timeout: Duration,
    },
    /// The margin would allow for no clock drift, or leave no lease.
    #[error(
        "drift_margin_percent is {percent}: set it from 1 to 90; without a margin two leaders could both serve reads"
    )]
    DriftMargin {
        /// The configured margin.
        percent: u32,
    },
    /// Followers would keep a promise for longer than they wait for a leader.
    #[error(
        "promise ({promise:?}) must be at most {limit_name} ({limit:?}): lower promise or raise {limit_name}"
    )]
    PromiseTooLong {
        /// The configured promise.
        promise: Duration,
        /// The value that limits it.
        limit: Duration,
        /// The name of the setting that limits it.
        limit_name: &'static str,
    },
    /// The lease would end before the next heartbeat.
    #[error(
        "promise ({promise:?}) less its drift margin must be longer than heartbeat ({heartbeat:?}), or the lease ends between two heartbeats: raise promise or lower heartbeat or drift_margin_percent"
    )]
    PromiseTooShort {
        /// The configured promise.
        promise: Duration,
        /// The configured heartbeat.
        heartbeat: Duration,
    },
    /// An entry of the maximum size would not fit.
    #[error(
        "{name} ({value} bytes) must be at least entry_bytes ({entry_bytes}), or an entry of the maximum size would never fit: raise {name} or lower entry_bytes"
    )]
    BelowEntry {
        /// The name of the setting.
        name: &'static str,
        /// The configured value.
        value: usize,
        /// The maximum size of an entry.
        entry_bytes: usize,
    },
    /// An append could hold more entries than its receiver accepts.
    #[error(
        "append_bytes ({value}) must be at most {limit}, or an append may hold too many entries: lower it"
    )]
    AppendTooLarge {
        /// The configured value.
        value: usize,
        /// The size of the maximum number of entries, each of the minimum size.
        limit: usize,
    },
    /// A timer this long would practically never fire.
    #[error("{name} ({value:?}) is over an hour: lower it")]
    TooLong {
        /// The name of the setting.
        name: &'static str,
        /// The configured value.
        value: Duration,
    },
}

impl Settings {
    /// Checks every rule that the settings have to keep.
    ///
    /// # Errors
    /// Returns the first rule that is broken, and what to change.
    pub fn validate(&self) -> Result<(), SettingsError> {
        let times = [
            ("heartbeat", self.heartbeat),
            ("election_timeout", self.election_timeout),
            ("longest_promise", self.longest_promise),
        ];
        for (name, value) in times {
            if value.is_zero() {
                return Err(SettingsError::Zero { name });
            }
            if value > Duration::from_secs(3600) {
                return Err(SettingsError::TooLong { name, value });
            }
        }
        if self.term_steps == 0 {
            return Err(SettingsError::Zero { name: "term_steps" });
        }
        let sizes = [
            ("append_bytes", self.append_bytes),
            ("window_messages", self.window_messages),
            ("window_bytes", self.window_bytes),
            ("entry_bytes", self.entry_bytes),
            ("apply_bytes", self.apply_bytes),
            ("pending_reads", self.pending_reads),
            ("transfer_log_bytes", self.transfer_log_bytes),
        ];
        if let Some((name, _)) = sizes.into_iter().find(|(_, value)| *value == 0) {
            return Err(SettingsError::Zero { name });
        }
        let (value, limit) = (self.append_bytes, MAX_ENTRIES * ENTRY_OVERHEAD);
        if value > limit {
            return Err(SettingsError::AppendTooLarge { value, limit });
        }
        if self.heartbeat * 2 > self.election_timeout {
            let (heartbeat, election_timeout) = (self.heartbeat, self.election_timeout);
            return Err(SettingsError::HeartbeatTooLong { heartbeat, election_timeout });
        }
        for (name, value) in
            [("uncommitted_bytes", self.uncommitted_bytes), ("unpersisted_bytes", self.unpersisted_bytes)]
        {
            if value < self.entry_bytes {
                return Err(SettingsError::BelowEntry { name, value, entry_bytes: self.entry_bytes });
            }
        }
        self.validate_lease()
    }

    fn validate_lease(&self) -> Result<(), SettingsError> {
        if self.read_mode == ReadMode::ReadIndex {
            return Ok(());
        }
        if !(1..=90).contains(&self.drift_margin_percent) {
            return Err(SettingsError::DriftMargin { percent: self.drift_margin_percent });
        }
        if self.promise.is_zero() {
            return Err(SettingsError::Zero { name: "promise" });
        }
        for (limit_name, limit) in
            [("election_timeout", self.election_timeout), ("longest_promise", self.longest_promise)]
        {
            if self.promise > limit {
                return Err(SettingsError::PromiseTooLong { promise: self.promise, limit, limit_name });
            }
        }
        if self.less_margin(self.promise) <= self.heartbeat {
            return Err(SettingsError::PromiseTooShort { promise: self.promise, heartbeat: self.heartbeat });
        }
        Ok(())
    }

    /// Returns how much of a promise a leader may count on: at most what it asks for, less the drift margin.
    pub(crate) fn less_margin(&self, promised: Duration) -> Duration {
        promised.min(self.asked_promise()) * (100 - self.drift_margin_percent.min(100)) / 100
    }

    /// Returns the promise that a leader asks for with each heartbeat.
    pub(crate) fn asked_promise(&self) -> Duration {
        match self.read_mode {
            ReadMode::Lease => self.promise,
            ReadMode::ReadIndex => Duration::ZERO,
        }
    }
}
