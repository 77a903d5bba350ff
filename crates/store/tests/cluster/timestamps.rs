//! Timestamps far from the oracle, at the moments at which overlapping requests and prefetched timestamps could go
//! wrong.

use keys::Timestamp;
use storage::FIRST_RANGE;
use store::command::request::{Consistency, Request, Response};
use store::mutant::Mutant;
use store::store::AdminRequest;

use crate::cluster::node::id;
use crate::cluster::placement::cluster;
use crate::cluster::ranges::{bytes, numbered};
use crate::cluster::regions::{TRIP, change, rule};
use crate::cluster::world::World;
use crate::cluster::{catches, get, put, value, written};

/// The node in the region z. The oracle is on node 0.
pub const FAR: usize = 2;

/// Returns three nodes, of which the far one leads the keys c and d.
fn with_far_keys(is_local: bool) -> World {
    let mut world = cluster(3, |_| {});
    let far = || rule("zyx", "", is_local);
    world.follow(vec![("", rule("xyz", "", false)), ("c", far()), ("d", far())]);
    ["c", "d"].into_iter().for_each(|key| drop(world.answer(FAR, put(key, "old")).unwrap()));
    world
}

/// The same with local rules, and with prefetched timestamps at hand.
pub fn with_local_rule() -> World {
    with_far_keys(true)
}

impl World {
    /// Returns a timestamp that is above all that the oracle has granted.
    fn present(&mut self) -> Timestamp {
        let Ok(Response::Begun(present)) = self.answer(0, Request::Begin) else { panic!("not begun") };
        present
    }

    /// Sets how long messages take from one node to another from now on.
    fn delay(&mut self, from: usize, to: usize, millis: u64) {
        self.distances.insert((from, to), 1_000 * millis);
    }
}

#[test]
fn a_get_waits_for_a_write_in_any_open_request() {
    catches(Mutant::GetWaitsForOldest, || {
        let mut world = with_far_keys(false);
        world.delay(0, FAR, 60);
        world.request(FAR, put("c1", "other"));
        world.pass_millis(6);
        world.request(FAR, put("c", "new"));
        // The oracle has granted the put a timestamp by now, and the client has seen a higher one.
        world.pass_millis(TRIP);
        world.present();
        assert_eq!(value(world.answer(FAR, get("c", Consistency::Latest))).1, Some(bytes("new")));
    });
}

#[test]
fn a_block_that_was_overtaken_is_not_used() {
    catches(Mutant::OldGrantUsed, || {
        // Which of the two is repeated first depends on the phase of the heartbeats.
        for phase in 0..TRIP {
            let mut world = with_far_keys(false);
            world.pass_millis(phase);
            // The request of the read reaches the oracle after that of the put, but its block is back first.
            world.delay(FAR, 0, 8);
            let read = world.request(FAR, get("c", Consistency::Linearizable));
            world.pass_millis(5);
            world.delay(FAR, 0, 1);
            world.delay(0, FAR, 8);
            let write = world.request(FAR, put("c", "new"));
            world.pass_millis(2);
            world.delay(0, FAR, 1);
            let (at, found) = value(world.wait_for(read));
            assert!(written(world.wait_for(write).unwrap()) > at || found == Some(bytes("new")));
        }
    });
}

#[test]
fn a_new_leader_takes_no_prefetched_timestamps_from_before_its_time() {
    catches(Mutant::PrefetchedBeforeOffice, || {
        let mut world = with_local_rule();
        let range = world.range_with("c").range;
        world.administer(FAR, AdminRequest::Transfer { range, to: id(1) }).unwrap();
        world.until("the transfer", |world| world.range_with("c").leader == Some(id(1)));
        world.pass_millis(2 * TRIP);
        // The far node keeps the prefetched timestamps that it has for its other range.
        world.delay(0, FAR, 150);
        world.pass_millis(5);
        let (read_at, _) = value(world.answer(1, get("c", Consistency::Linearizable)));
        world.distances.extend([((1, FAR), 100), ((FAR, 1), 100)]);
        world.administer(1, AdminRequest::Transfer { range, to: id(FAR) }).unwrap();
        world.pass_millis(TRIP);
        world.delay(0, FAR, 10);
        assert!(written(world.answer(FAR, put("c", "new")).unwrap()) > read_at);
    });
}

#[test]
fn a_node_without_the_oracle_soon_stops_writing() {
    catches(Mutant::PrefetchedStays, || {
        let mut world = with_local_rule();
        world.muted.extend((0..3).map(|at| (FIRST_RANGE, at)));
        world.pass_millis(600);
        assert!(world.answer(FAR, put("c", "new")).is_err());
    });
}

#[test]
fn a_range_is_local_only_once_it_is_split_at_the_rule() {
    catches(Mutant::LocalBeyondRule, || {
        let mut world = with_far_keys(false);
        // The range of c is split at its next maintenance, and has the stricter keys until then.
        let rules = vec![("c", rule("zyx", "", true)), ("c5", rule("zyx", "", false))];
        world.lay_out(change(3, rules));
        for _ in 0..5 {
            let before = world.present();
            assert!(written(world.routed(put("c5", "v")).unwrap()) > before);
        }
    });
}

#[test]
fn a_write_of_a_new_session_asks_the_clock() {
    catches(Mutant::PrefetchedMissesSession, || {
        let mut world = with_local_rule();
        world.delay(0, FAR, 60);
        let session = world.open_session();
        assert!(world.answer(FAR, numbered(&["c"], session, 1)).is_ok());
    });
}
