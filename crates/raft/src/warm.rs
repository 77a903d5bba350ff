//! Prefetches a replica into the processor's cache.

use std::hint::black_box;

use crate::raft::Raft;
use crate::role::Role;

impl Raft {
    /// Reads the memory that the next heartbeat or tick will use, and does nothing else. With ten thousand
    /// idle groups, no replica is in the processor's cache when its heartbeat arrives, and most of the cost
    /// of a heartbeat is waiting for one piece of memory after another. A caller with a batch of messages or
    /// ticks calls this for about ten replicas before it processes them, so that their waits overlap.
    pub fn warm(&self) {
        let mut read = self.me.range.0 ^ self.me.replica.0 ^ self.now.as_nanos() ^ self.applied.0;
        read ^= self.confirmed_reads.len() as u64
            ^ self.hard_state.term.0
            ^ u64::from(self.hard_state.promise.subsec_nanos());
        read ^= self.log.warm() ^ self.durability.warm() ^ self.promises.warm();
        match &self.role {
            Role::Follower(follower) => {
                if let Some(leader) = follower.leader {
                    read ^= leader.replica.0 ^ self.peers.warm(leader.target.node);
                }
            }
            Role::Leader(leader) => {
                read ^= leader.warm();
                for progress in &leader.progress {
                    read ^= progress.warm() ^ self.peers.warm(progress.node);
                }
            }
            Role::PreCandidate(_) | Role::Candidate(_) | Role::LostDisk => {}
        }
        black_box(read);
    }
}
