//! All ranges of the cluster as this node knows them: from the directory, and from its own replicas where those know more.

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::{Bounds, LOWEST_KEY};
use raft::{NodeId, RangeId, Term};
use storage::engine::Engine;

use super::Store;
use super::network::is_alive;
use crate::command::directory::Description;
use crate::replica::{Now, Replica, ReplicaStatus};

/// A range in a list.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listed {
    /// The range.
    pub range: RangeId,
    /// Start key (inclusive).
    pub start: Bytes,
    /// End key (exclusive); empty for no upper bound.
    pub end: Bytes,
    /// Its leader, if known.
    pub leader: Option<NodeId>,
    /// The latest term that is known.
    pub term: Term,
    /// Its voters.
    pub voters: Vec<NodeId>,
    /// Its learners.
    pub learners: Vec<NodeId>,
    /// About how much space a copy takes. 0 until the cluster is split.
    pub bytes: u64,
    /// About how many requests it gets per second.
    pub load: u64,
    /// Whether a command has cut it at its start.
    pub is_pinned: bool,
    /// The replica on this node, if there is one.
    pub replica: Option<ReplicaStatus>,
}

/// The better source of what is known about a range.
#[derive(Clone, Copy)]
enum Source<'a> {
    Directory(&'a Description),
    Replica(&'a Replica),
}

impl<L, E: Engine> Store<L, E> {
    /// Returns up to `limit` ranges that have the key `from` or higher ones, in the order of their keys.
    #[must_use]
    pub fn ranges(&self, now: Now, from: &[u8], limit: usize) -> Vec<Listed> {
        self.sources(from, limit).map(|source| self.listed(now, source)).collect()
    }

    fn sources(&self, from: &[u8], limit: usize) -> impl Iterator<Item = Source<'_>> {
        let (directory, more) = (self.replicas.directory(), limit.saturating_add(1));
        let described =
            directory.from(from).take(more).map(|of| (&of.bounds.start[..], Source::Directory(of)));
        let mut by_start: BTreeMap<_, _> = described.collect();
        let replicas = self.informed_replicas(from).take(more);
        by_start.extend(replicas.map(|of| (&of.state().descriptor().start[..], Source::Replica(of))));
        let earlier = by_start.keys().take_while(|start| **start <= from.max(LOWEST_KEY)).count();
        by_start.into_values().skip(earlier.saturating_sub(1)).take(limit)
    }

    fn listed(&self, now: Now, source: Source<'_>) -> Listed {
        let (range, Bounds { start, end }, leader) = match source {
            Source::Replica(of) => (of.state().range(), of.state().descriptor().bounds(), of.leader()),
            Source::Directory(of) => {
                (of.range, of.bounds.clone(), Some(of.leader).filter(|node| is_alive(&self.peers, *node)))
            }
        };
        let (term, (voters, learners), is_pinned) = match source {
            Source::Directory(of) => {
                (of.term, (of.nodes(true).collect(), of.nodes(false).collect()), of.is_pinned)
            }
            Source::Replica(of) => {
                let members = of.configuration();
                (
                    of.term(now),
                    members.members.keys().partition(|node| members.is_voter(**node)),
                    of.state().is_pinned(),
                )
            }
        };
        let (bytes, load) =
            self.replicas.directory().get(range).map_or((0, 0), |of| (of.stored_bytes, of.load));
        let replica = self.replica_status(now, range);
        Listed { range, start, end, leader, term, voters, learners, bytes, load, is_pinned, replica }
    }
}
