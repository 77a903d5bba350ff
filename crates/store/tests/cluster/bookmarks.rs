//! Tests of bookmarks.

use bytes::Bytes;
use keys::Timestamp;
use store::command::bookmark::Bookmark;
use store::command::request::{Consistency, Request, RequestError, Response};
use store::mutant::Mutant;

use crate::cluster::world::World;
use crate::cluster::{catches, get, put, value, written};

fn set(replaces: Option<u64>, timestamp: Timestamp) -> Request {
    let bookmark = Bookmark { name: "place".into(), timestamp, content: "layer".into() };
    Request::SetBookmark { replaces, bookmark: Box::new(bookmark) }
}

/// Returns a cluster with a bookmark at the first of two versions of a key, that version, and the id of the bookmark.
fn bookmarked() -> (World, Timestamp, u64) {
    let mut world = World::new(3, 3);
    world.bootstrap(3);
    let first = written(world.done(put("k", "1")));
    let Response::Hold { id } = world.done(set(None, first)) else { panic!("no id") };
    world.done(put("k", "2"));
    (world, first, id)
}

fn bookmarks(world: &mut World) -> Vec<u64> {
    let leader = world.leader().unwrap();
    world.call(leader, |store, now| store.status(now).bookmarks.into_keys().collect()).unwrap()
}

#[test]
fn a_bookmark_keeps_versions_across_restarts_until_it_moves() {
    let (mut world, first, id) = bookmarked();
    (0..3).for_each(|at| world.crash(at));
    world.settle();
    let outlast_retention = |world: &mut World| (0..8_000).for_each(|_| world.pass(10_000));
    outlast_retention(&mut world);
    let leader = world.leader().unwrap();
    assert_eq!(value(world.answer(leader, get("k", Consistency::Snapshot(first)))).1, Some(Bytes::from("1")));

    let later = written(world.done(put("k", "3")));
    for stale in [None, Some(id + 1)] {
        assert_eq!(world.answer(leader, set(stale, later)), Err(RequestError::BookmarkChanged));
    }
    let Response::Hold { id: moved } = world.done(set(Some(id), later)) else { panic!("no id") };
    assert_eq!(bookmarks(&mut world), [moved]);
    outlast_retention(&mut world);
    assert!(matches!(world.answer(leader, set(Some(moved), first)), Err(RequestError::TooOld { .. })));
    world.done(Request::ReleaseHold { id: moved });
    assert_eq!(bookmarks(&mut world), []);
}

#[test]
fn bookmarks_end_when_any_member_is_short_of_space() {
    catches(Mutant::BookmarksFillDisks, || {
        let (mut world, ..) = bookmarked();
        let follower = (world.leader().unwrap() + 1) % 3;
        world.call(follower, |store, _| store.set_free_bytes(0));
        world.pass_millis(200);
        assert_eq!(bookmarks(&mut world), []);
    });
}
