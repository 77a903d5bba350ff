//! Decides which entries of the log stay in memory.

use crate::raft::Raft;
use crate::role::Role;
use crate::types::LogIndex;

/// Entries that are applied, and that no follower is known to lack, are dropped once the cache uses more than one of this
/// many parts of its budget.
const UNNEEDED_CACHE_PARTS: usize = 64;

impl Raft {
    /// Drops applied entries from memory as if the cache had a budget of `bytes`, for groups that share one.
    pub fn limit_cache(&mut self, bytes: usize) {
        self.trim_cache(self.applied, bytes);
        if bytes == 0 {
            self.log.shrink();
        }
    }

    /// Keeps the cache within its own budget.
    pub(crate) fn evict(&mut self) {
        let persisted = self.durability.persisted();
        let limit = match &self.role {
            // Uncommitted entries may still have to be sent, and are subtracted from the budget once
            // committed.
            Role::Leader(_) => persisted.min(self.commit),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) | Role::LostDisk => persisted,
        };
        self.trim_cache(limit, self.settings.cache_bytes);
    }

    /// Drops entries up to `limit` from memory until the rest fits into `budget` bytes.
    ///
    /// Entries that nobody is known to need go much sooner, so that their memory is reused while the processor still
    /// caches it. If a follower turns out to lack them after a change of the leader, they are read from the log.
    fn trim_cache(&mut self, limit: LogIndex, budget: usize) {
        self.log.evict(limit, budget);
        let mut unneeded = limit.min(self.applied);
        if let Role::Leader(leader) = &self.role {
            unneeded = leader.progress.iter().map(|progress| progress.matched).fold(unneeded, LogIndex::min);
        }
        self.log.evict(unneeded, budget / UNNEEDED_CACHE_PARTS);
    }
}
