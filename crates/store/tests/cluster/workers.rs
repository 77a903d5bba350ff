//! Steps that several threads share. The simulator checks their safety; these tests check their limits.

use std::collections::BTreeSet;

use storage::engine::Engine;
use storage::log_store::LogReader;
use store::command::request::{Consistency, Token};
use store::store::{Work, Workers};

use crate::cluster::world::World;
use crate::cluster::{get, put, value};

const KEYS: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];
/// The size of the values, and how many of them fit into an output.
const VALUE: usize = 10_000;
const ROOM: usize = 4;
const READS_PER_RANGE: u64 = 100;

/// Has a thread for each range.
struct ManyThreads;

impl<L: LogReader, E: Engine> Workers<L, E> for ManyThreads {
    fn help(&mut self, work: &mut Work<'_, L, E>) {
        work.divide(work.ranges(), |parts| parts.iter_mut().for_each(Work::finish));
    }
}

#[test]
fn threads_share_the_room_for_responses_and_all_ranges_get_their_turn() {
    let mut world = World::split_with(&KEYS[1..], |settings| settings.response_bytes = ROOM * VALUE);
    for key in KEYS {
        world.routed(put(key, &"x".repeat(VALUE))).unwrap();
    }
    let leader = world.leader().unwrap();
    let now = world.now(leader);
    let store = world.nodes[leader].store.as_mut().unwrap();
    let mut waiting = BTreeSet::new();
    for (range, key) in (1..).zip(KEYS) {
        for token in (0..READS_PER_RANGE).map(|read| 1_000 * range + read) {
            store.request(now, Token(token), get(key, Consistency::Latest));
            waiting.insert(token);
        }
    }
    let (mut outputs, mut served) = (0, BTreeSet::new());
    while let Some(output) = store.poll_output(now, &mut ManyThreads) {
        assert!(output.responses.len() <= ROOM, "{} responses in one output", output.responses.len());
        for (token, response) in output.responses {
            assert_eq!(value(response).1.unwrap().len(), VALUE);
            assert!(waiting.remove(&token.0), "each request is answered once");
            served.insert(token.0 / 1_000);
        }
        outputs += 1;
        assert!(outputs < KEYS.len() || served.len() == KEYS.len(), "only {served:?} were served");
    }
    assert_eq!(waiting, BTreeSet::new());
}
