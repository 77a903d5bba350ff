//! A copy of the store's directory, by which other threads find the leader of a key.

use std::hash::{DefaultHasher, Hash, Hasher};

use store::store::Route;

/// Which node leads which keys. This is a hint: it may be out of date, and may have holes. It is empty until the
/// cluster is split.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Routes {
    digest: u64,
    /// In the order of their keys.
    routes: Vec<Route>,
}

impl Routes {
    pub(crate) fn new(routes: Vec<Route>) -> Self {
        let mut hasher = DefaultHasher::new();
        // A hash of the keys would help to guess them. An id stands for the start of its range, which never changes. The
        // end moves with splits and merges, but it is the next start unless a hole follows.
        for (at, route) in routes.iter().enumerate() {
            let has_hole = routes.get(at + 1).map_or(!route.end.is_empty(), |next| next.start != route.end);
            (route.range.0, route.leader.map(|leader| leader.0), has_hole).hash(&mut hasher);
        }
        Self { digest: hasher.finish(), routes }
    }

    /// Returns a number that is the same on nodes with the same routes.
    pub(crate) fn digest(&self) -> u64 {
        self.digest
    }

    pub(crate) fn all(&self) -> &[Route] {
        &self.routes
    }

    /// Returns the route of `key`. The empty key stands for the first one.
    pub(crate) fn at(&self, key: &[u8]) -> Option<&Route> {
        let after = self.routes.partition_point(|route| shown_start(&route.start) <= key);
        self.routes[..after].last().filter(|route| route.end.is_empty() || *key < route.end[..])
    }

    /// Returns the route of the keys right below `end`. An empty end means no upper bound.
    pub(crate) fn below(&self, end: &[u8]) -> Option<&Route> {
        let after = self.routes.partition_point(|route| end.is_empty() || route.start[..] < *end);
        let reaches = |route: &&Route| route.end.is_empty() || !end.is_empty() && *end <= route.end[..];
        self.routes[..after].last().filter(reaches)
    }
}

/// Returns the start of a range as callers see it: empty if it is the lowest valid key.
pub(crate) fn shown_start(start: &[u8]) -> &[u8] {
    if start == [0] { &[] } else { start }
}

#[cfg(test)]
mod tests {
    use raft::RangeId;

    use super::*;

    fn route((start, end, range): (&'static str, &'static str, u64)) -> Route {
        Route { start: start.into(), end: end.into(), range: RangeId(range), leader: None }
    }

    #[test]
    fn a_merge_changes_the_digest_even_if_the_upper_half_was_unknown() {
        let digest = |routes: &[_]| Routes::new(routes.iter().copied().map(route).collect()).digest();
        let merged = digest(&[("\0", "m", 2), ("m", "", 4)]);
        assert_ne!(merged, digest(&[("\0", "c", 2), ("c", "m", 3), ("m", "", 4)]));
        assert_ne!(merged, digest(&[("\0", "c", 2), ("m", "", 4)]));
    }

    #[test]
    fn keys_find_their_range_or_a_hole() {
        let routes = Routes::new([("\0", "c", 2), ("c", "f", 3), ("m", "", 4)].map(route).into());
        let id = |route: Option<&Route>| route.map_or(0, |route| route.range.0);
        let keys = ["", "b", "c", "f", "m", "z"].map(str::as_bytes);
        assert_eq!(keys.map(|key| id(routes.at(key))), [2, 2, 3, 0, 4, 4]);
        assert_eq!(keys.map(|end| id(routes.below(end))), [4, 2, 2, 3, 0, 4]);
    }
}
