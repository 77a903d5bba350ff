//! The routes that clients get.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use access::{Caller, Gate};
use bytes::Bytes;
use proto::LINKED_MEMBERS;
use proto::v1::{GetRoutesResponse, Route};
use raft::NodeId;
use rand::seq::IndexedRandom;
use store::store::{self as stored, Routes};

use crate::store_loop::Summary;

/// The most ranges whose routes are sent, and the length at which their starts are cut off. They fit into one message.
const MAX_ROUTES: usize = 16_384;
const START_BYTES: usize = 128;

/// Answers `GetRoutes`.
#[derive(Default)]
pub(super) struct ClientRoutes {
    /// The routes that were last asked for, and their digest.
    last: Mutex<(Weak<Routes>, u64)>,
}

impl ClientRoutes {
    /// Returns the routes for a caller that has those of version `known`.
    pub(super) fn respond(
        &self,
        summary: &Summary,
        known: u64,
        gate: &Gate,
        caller: &Caller,
    ) -> GetRoutesResponse {
        let members = || summary.configuration.iter().flat_map(|of| of.members.keys().copied());
        if summary.ranges.total > MAX_ROUTES || members().count() > LINKED_MEMBERS {
            let linked = members().take(LINKED_MEMBERS).filter(|node| summary.routes.is_alive(*node));
            return through_one_of(&linked.collect::<Vec<_>>(), known);
        }
        // Other rules may show the caller other routes.
        let version = (self.digest(&summary.routes) ^ gate.rules.version()).max(1);
        let routes = if version == known { Vec::new() } else { visible(&summary.routes, gate, caller) };
        GetRoutesResponse { version, routes }
    }

    fn digest(&self, routes: &Arc<Routes>) -> u64 {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if last.0.as_ptr() != Arc::as_ptr(routes) {
            *last = (Arc::downgrade(routes), digest(routes.iter()));
        }
        last.1
    }
}

/// Returns a number that is the same on nodes with the same routes.
fn digest<'a>(routes: impl Iterator<Item = stored::Route<'a>>) -> u64 {
    let (mut routes, mut hasher) = (routes.peekable(), DefaultHasher::new());
    // A hash of the keys would help to guess them. An id stands for the start of its range, which never changes. The
    // end moves with splits and merges, but it is the next start unless a hole follows.
    while let Some(route) = routes.next() {
        let has_hole = routes.peek().map_or(!route.end.is_empty(), |next| next.start != route.end);
        (route.range.0, route.leader.map(|leader| leader.0), has_hole).hash(&mut hasher);
    }
    hasher.finish()
}

/// Gives a client of a large cluster one member for all keys, which forwards its requests. With a session and a connection
/// for each leader, a few dozen clients would use up the sessions. The version is the member's id, so the client keeps it.
fn through_one_of(members: &[NodeId], known: u64) -> GetRoutesResponse {
    if members.contains(&NodeId(known)) {
        return GetRoutesResponse { version: known, routes: Vec::new() };
    }
    match members.choose(&mut rand::rng()) {
        Some(&NodeId(leader)) => {
            GetRoutesResponse { version: leader, routes: vec![Route { start: Bytes::new(), leader }] }
        }
        None => GetRoutesResponse { version: u64::MAX, routes: Vec::new() },
    }
}

/// Returns the routes of the keys that a caller may read.
fn visible(routes: &Routes, gate: &Gate, caller: &Caller) -> Vec<Route> {
    let mut visible: Vec<Route> = Vec::new();
    for route in routes.iter() {
        let Some(first) = gate.first_readable(caller, shown_start(route.start)) else { break };
        let is_inside = route.end.is_empty() || *first < route.end[..];
        let start = &first[..first.len().min(START_BYTES)];
        let leader = route.leader.map_or(0, |leader| leader.0);
        if is_inside && visible.last().is_none_or(|last| last.leader != leader && last.start != start) {
            visible.push(Route { start: Bytes::copy_from_slice(start), leader });
        }
    }
    visible
}

/// Returns the start of a range as callers see it: empty if it is the lowest valid key.
pub(crate) fn shown_start(start: &[u8]) -> &[u8] {
    if start == [0] { &[] } else { start }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use raft::RangeId;

    use super::*;

    #[test]
    fn a_merge_changes_the_digest_even_if_the_upper_half_was_unknown() {
        let route = |&(start, end, range): &(&'static str, &'static str, u64)| stored::Route {
            start: start.as_bytes(),
            end: end.as_bytes(),
            range: RangeId(range),
            leader: None,
        };
        let digest = |routes: &[_]| digest(routes.iter().map(route));
        let merged = digest(&[("\0", "m", 2), ("m", "", 4)]);
        assert_ne!(merged, digest(&[("\0", "c", 2), ("c", "m", 3), ("m", "", 4)]));
        assert_ne!(merged, digest(&[("\0", "c", 2), ("m", "", 4)]));
    }

    #[test]
    fn the_clients_of_a_large_cluster_spread_and_stay_with_a_live_member() {
        let members = [3, 5, 8].map(NodeId);
        let leaders: BTreeSet<_> = (0..200).map(|_| through_one_of(&members, 0).routes[0].leader).collect();
        assert_eq!(leaders, [3, 5, 8].into());

        let first = through_one_of(&members[..1], 0);
        assert_eq!(
            through_one_of(&members, first.version),
            GetRoutesResponse { routes: Vec::new(), ..first }
        );
        let next = through_one_of(&members[2..], first.version);
        assert!(next.version != first.version && next.routes[0].leader == 8);
    }
}
