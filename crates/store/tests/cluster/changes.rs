//! Reads of changes. The simulator checks the watches that are built on them.

use std::time::Duration;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::RangeId;
use store::command::request::{Changes, ChangesPage, Operation, Request, RequestError, Response, Write};
use store::mutant::Mutant;

use crate::cluster::ranges::{bytes, split};
use crate::cluster::world::World;
use crate::cluster::{catches, put, written};

fn changes(start: &str, end: &str, after: Timestamp) -> Changes {
    Changes {
        keys: Bounds { start: bytes(start), end: bytes(end) },
        after,
        keys_only: false,
        wait: Duration::ZERO,
    }
}

fn page(response: Result<Response, RequestError>) -> ChangesPage {
    match response {
        Ok(Response::Changes(page)) => page,
        response => panic!("{response:?}"),
    }
}

fn keys(page: &ChangesPage) -> Vec<&Bytes> {
    page.events.iter().map(|event| &event.key).collect()
}

#[test]
fn a_poll_waits_for_its_own_keys_and_lets_the_range_quiesce() {
    let mut world = World::split_at(["m"]);
    let after = written(world.routed(put("a", "1")).unwrap());
    let poll = Changes { wait: Duration::from_secs(10), ..changes("a", "c", after) }.request(None);
    let token = world.submit(poll.clone());
    world.routed(put("d", "1")).unwrap();
    world.until("rest", World::is_quiescent);
    assert_eq!(world.response(token), None);
    let version = written(world.routed(put("b", "1")).unwrap());
    let found = page(world.wait_for(token));
    assert_eq!((keys(&found), found.closed, &found.resume), (vec![&bytes("b")], version, &None));
}

#[test]
fn a_poll_ends_with_a_split_or_after_its_wait() {
    let mut world = World::split_at(["m"]);
    let after = written(world.routed(put("a", "1")).unwrap());
    let poll =
        |millis| Changes { wait: Duration::from_millis(millis), ..changes("a", "m", after) }.request(None);
    let (short, long) = (world.submit(poll(50)), world.submit(poll(10_000)));
    assert_eq!(
        page(world.wait_for(short)),
        ChangesPage { closed: after, ends_range: true, ..ChangesPage::default() }
    );
    world.routed(split("f")).unwrap();
    let found = page(world.wait_for(long));
    assert_eq!((found.resume, found.ends_range), (Some(bytes("f")), true));
}

#[test]
fn a_page_is_cut_between_timestamps_or_else_by_key() {
    for recent_bytes in [0, 1 << 20] {
        let mut world =
            World::split_with(["m"], |of| (of.limits.page_keys, of.recent_bytes) = (2, recent_bytes));
        let versions = ["1", "2", "3"].map(|value| written(world.routed(put("a", value)).unwrap()));
        let found = page(world.routed(changes("", "m", versions[0].previous()).request(None)));
        assert_eq!((found.events.len(), found.closed), (2, versions[2].previous()));

        let operations =
            ["b", "c", "d"].map(|key| Operation::Put { key: bytes(key), value: Bytes::new() }).into();
        let version =
            written(world.routed(Request::Write(Write { operations, ..Write::default() })).unwrap());
        let found = page(world.routed(changes("", "m", versions[2]).request(None)));
        assert_eq!((found.events.len(), found.closed, found.resume), (2, version, Some(bytes("d"))));
    }
}

#[test]
fn a_page_without_values_has_many_versions_of_a_key_with_large_ones() {
    let mut world = World::split_with(["m"], |of| (of.limits.looked_at, of.recent_bytes) = (40, 0));
    let value = "v".repeat(1_000);
    let first = (0..50).map(|_| written(world.routed(put("a", &value)).unwrap())).min().unwrap();
    let request = Changes { keys_only: true, ..changes("", "m", first.previous()) }.request(None);
    let found = page(world.routed(request));
    assert!((2..50).contains(&found.events.len()), "{found:?}");
}

#[test]
fn a_leader_that_cannot_reach_its_followers_closes_no_timestamp() {
    catches(Mutant::ClosesUnconfirmed, || {
        let mut world = World::split_at(["m"]);
        let after = written(world.routed(put("a", "1")).unwrap());
        world.until("rest", World::is_quiescent);
        world.pass_millis(300);
        // For all it knows, they have elected another leader, which has written below the next timestamp.
        world.mute(RangeId(2));
        let Ok(Response::Begun(until)) = world.routed(Request::Begin) else { panic!("no timestamp") };
        let token = world.submit(changes("a", "m", after).request(Some(until)));
        world.pass_millis(100);
        assert_eq!(world.response(token), None);
    });
}

#[test]
fn changes_that_may_have_been_collected_are_refused() {
    catches(Mutant::ChangesBelowThreshold, || {
        let mut world = World::new(1, 1);
        world.bootstrap(1);
        let first = written(world.done(put("k", "1")));
        world.done(put("k", "2"));
        (0..20_000).for_each(|_| world.pass(5_000));
        let refused = world.routed(changes("", "", first).request(None));
        assert!(matches!(refused, Err(RequestError::TooOld { .. })), "{refused:?}");
    });
}

#[test]
fn wrong_requests_are_refused() {
    let mut world = World::split_at(["m"]);
    let mut refused = |changes: Changes, until| world.routed(changes.request(until)).unwrap_err();
    assert!(matches!(refused(changes("b", "b", Timestamp::ZERO), None), RequestError::Invalid { .. }));
    assert!(matches!(
        refused(changes("a", &"z".repeat(5_000), Timestamp::ZERO), None),
        RequestError::TooLarge { .. }
    ));
    assert!(matches!(
        refused(changes("a", "", Timestamp::ZERO), Some(Timestamp::MAX)),
        RequestError::InTheFuture { .. }
    ));
}
