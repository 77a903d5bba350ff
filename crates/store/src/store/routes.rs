//! Which node leads which keys, for threads that route requests without the store.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::Unbounded;

use bytes::Bytes;
use keys::{Bounds, KeyPosition};
use raft::{NodeId, RangeId};
use storage::FIRST_RANGE;

use super::Store;
use super::network::is_alive;
use crate::command::directory::{Description, Directory};
use crate::replica::Replica;

/// Where the requests for some keys should go.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Route<'a> {
    /// Start key (inclusive).
    pub start: &'a [u8],
    /// End key (exclusive); empty for no upper bound.
    pub end: &'a [u8],
    /// The range with these keys.
    pub range: RangeId,
    /// Its leader, if known.
    pub leader: Option<NodeId>,
}

/// The routes that a node knew at some moment. They are hints: they may be out of date, and may have holes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Routes {
    /// The replicas on this node that know at least as much as the directory, by their start keys.
    local: BTreeMap<Bytes, Local>,
    alive: BTreeSet<NodeId>,
    directory: Directory,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Local {
    end: Bytes,
    range: RangeId,
    leader: Option<NodeId>,
    /// Whether the directory knows no range that starts within these keys. Lookups then have no need to search it.
    is_whole: bool,
}

impl Local {
    fn new(bounds: Bounds, range: RangeId, leader: Option<NodeId>, directory: &Directory) -> (Bytes, Self) {
        let Bounds { start, end } = bounds;
        let is_whole =
            directory.nearest(KeyPosition::before(&end)).is_none_or(|last| last.bounds.start <= start);
        (start, Self { end, range, leader, is_whole })
    }
}

impl Routes {
    /// Returns the route of `key`. The empty key stands for the first one.
    #[must_use]
    pub fn at(&self, key: &[u8]) -> Option<Route<'_>> {
        self.find(KeyPosition::at(key))
    }

    /// Returns the route of the keys right below `end`. An empty end means no upper bound.
    #[must_use]
    pub fn below(&self, end: &[u8]) -> Option<Route<'_>> {
        self.find(KeyPosition::before(end))
    }

    /// Returns all routes, in the order of their keys.
    pub fn iter(&self) -> impl Iterator<Item = Route<'_>> {
        let mut local = self.local.iter().map(of_replica).peekable();
        let described = self.directory.iter().filter(|of| !self.local.contains_key(&of.bounds.start));
        let mut described = described.map(|of| self.described(of)).peekable();
        std::iter::from_fn(move || {
            let next = described.peek();
            local.next_if(|own| next.is_none_or(|next| own.start < next.start)).or_else(|| described.next())
        })
    }

    /// Returns whether a member had been heard lately.
    #[must_use]
    pub fn is_alive(&self, node: NodeId) -> bool {
        self.alive.contains(&node)
    }

    fn find(&self, place: KeyPosition<'_>) -> Option<Route<'_>> {
        let local = self.local.range::<[u8], _>((Unbounded, place.last_start())).next_back();
        if local.is_some_and(|(start, own)| own.is_whole && place.is_within(start, &own.end)) {
            return local.map(of_replica);
        }
        let local = local.map(of_replica);
        let described =
            self.directory.nearest(place).filter(|of| local.is_none_or(|own| *own.start < *of.bounds.start));
        described
            .map(|of| self.described(of))
            .or(local)
            .filter(|route| place.is_within(route.start, route.end))
    }

    fn described<'a>(&self, of: &'a Description) -> Route<'a> {
        let leader = Some(of.leader).filter(|node| self.is_alive(*node));
        Route { start: &of.bounds.start, end: &of.bounds.end, range: of.range, leader }
    }
}

fn of_replica<'a>((start, of): (&'a Bytes, &'a Local)) -> Route<'a> {
    Route { start, end: &of.end, range: of.range, leader: of.leader }
}

impl<L, E> Store<L, E> {
    /// Returns the routes of a split cluster. The cost grows with the replicas on this node, not with the directory.
    #[must_use]
    pub fn routes(&self) -> Routes {
        let local = self.informed_replicas(&[]).filter(|of| of.state().range() != FIRST_RANGE).map(|of| {
            Local::new(
                of.state().descriptor().bounds(),
                of.state().range(),
                of.leader(),
                self.replicas.directory(),
            )
        });
        let members =
            self.replicas.first().into_iter().flat_map(|first| first.configuration().members.keys());
        Routes {
            local: local.collect(),
            alive: members.copied().filter(|node| is_alive(&self.peers, *node)).collect(),
            directory: self.replicas.directory().clone(),
        }
    }

    /// Returns a number that changes with the routes of a split cluster.
    #[must_use]
    pub fn routes_version(&self) -> u64 {
        self.replicas.routes_version()
    }

    /// Returns the replicas with the key `from` or higher ones that know at least as much as the directory.
    pub(super) fn informed_replicas(&self, from: &[u8]) -> impl Iterator<Item = &Replica> {
        let directory = self.replicas.directory();
        let replicas =
            self.replicas.key_owners().from(from).filter_map(|(_, range)| self.replicas.get(*range));
        replicas.filter(|of| {
            let (range, descriptor) = (of.state().range(), of.state().descriptor());
            let is_newer = |described: &Description| described.epoch > descriptor.epoch;
            !directory.is_merged(range) && !directory.starting_at(&descriptor.start).is_some_and(is_newer)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns routes in which the directory has `described`, and replicas have `local` with ids from 10 on.
    fn routes(described: &[(&'static str, &'static str)], local: &[(&'static str, &'static str)]) -> Routes {
        let mut routes = Routes::default();
        for (&(start, end), range) in described.iter().zip(2..) {
            routes.directory.insert(Description::example(range, 1, start, end));
        }
        for (&(start, end), range) in local.iter().zip(10..) {
            let bounds = Bounds { start: start.into(), end: end.into() };
            routes.local.extend([Local::new(bounds, RangeId(range), None, &routes.directory)]);
        }
        routes
    }

    fn id(route: Option<Route<'_>>) -> u64 {
        route.map_or(0, |route| route.range.0)
    }

    #[test]
    fn keys_find_their_range_or_a_hole() {
        let routes = routes(&[("\0", "c"), ("m", "")], &[("c", "f")]);
        let keys = ["", "b", "c", "f", "m", "z"].map(str::as_bytes);
        assert_eq!(keys.map(|key| id(routes.at(key))), [2, 2, 10, 0, 3, 3]);
        assert_eq!(keys.map(|end| id(routes.below(end))), [3, 2, 2, 10, 0, 3]);
    }

    #[test]
    fn the_later_start_counts_and_a_replica_wins_a_tie() {
        // The directory lacks the split at "c", and the last replica has yet to apply the one at "t".
        let routes = routes(&[("\0", "m"), ("t", "")], &[("\0", "c"), ("c", "m"), ("m", "")]);
        assert_eq!(["a", "d", "n", "u"].map(|key| id(routes.at(key.as_bytes()))), [10, 11, 12, 3]);
        assert!(routes.iter().map(|route| route.range.0).eq([10, 11, 12, 3]));
    }

    #[test]
    fn a_silent_node_leads_nothing() {
        let mut routes = routes(&[("\0", "")], &[]);
        assert_eq!(routes.at(b"a").unwrap().leader, None);
        routes.alive.insert(NodeId(1));
        assert_eq!(routes.at(b"a").unwrap().leader, Some(NodeId(1)));
    }
}
