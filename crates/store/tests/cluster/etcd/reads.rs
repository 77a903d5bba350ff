//! Reads in pages and chunks, their limits, and reads during a snapshot install or a partition.

use store::command::etcd::{Command, Error, KeyRange, Operation, Range, Txn};
use store::command::request::{Consistency, Request};
use store::mutant::Mutant;
use store::range::etcd::Counts;

use super::{all_at, cluster, cluster_with, delete, only, put, request};
use crate::cluster::world::World;
use crate::cluster::{catches, get, isolate};

/// Adds the keys "0" to "6", each at a revision of its own.
fn filled(mut world: World) -> World {
    (0..7).for_each(|key| _ = world.run(put(&key.to_string(), "value")));
    world
}

#[test]
fn only_the_first_page_of_a_list_counts_its_keys() {
    let mut world = filled(cluster());
    let at = world.reader().revisions().current;
    let (mut counts, mut range, mut pages) =
        (Counts::default(), Range { limit: 3, ..all_at(at) }, Vec::new());
    loop {
        let (reader, known) = (world.reader(), counts.take(&range.keys, at));
        let page = reader.range(&range, usize::MAX, known).unwrap();
        assert_eq!(Ok(&page), reader.range(&range, usize::MAX, None).as_ref());
        counts.note(&range, at, &page);
        pages.push((known, page.count, page.kvs.len()));
        if !page.more {
            break;
        }
        range.keys.key = [&page.kvs[2].key[..], &[0]].concat().into();
        let later = world.run(put(&format!("later {}", pages.len()), "v"));
        assert_eq!(counts.take(&range.keys, later), None);
    }
    assert_eq!(pages, [(None, 7, 3), (Some(4), 4, 3), (Some(1), 1, 1)]);
}

#[test]
fn a_filtered_page_leaves_no_count_because_it_has_passed_over_keys() {
    let (reader, mut counts) = (filled(cluster()).reader(), Counts::default());
    let range = Range { limit: 2, mod_revisions: (4, 0), ..all_at(8) };
    let page = reader.range(&range, usize::MAX, None).unwrap();
    counts.note(&range, 8, &page);
    assert_eq!((&page.kvs[1].key[..], page.more), (&b"3"[..], true));
    assert_eq!(counts.take(&KeyRange { key: "3\0".into(), ..KeyRange::all() }, 8), None);
}

#[test]
fn chunks_end_by_number_or_size_and_changes_between_revisions() {
    let mut world = filled(cluster());
    let last = world.run(delete(KeyRange::all()));
    let reader = world.reader();
    let chunk = |limits| reader.chunk(&KeyRange::all(), last - 1, false, limits).unwrap();
    let sizes = [(7, 10_000), (3, 10_000), (7, 1)].map(chunk).map(|(kvs, more)| (kvs.len(), more));
    assert_eq!(sizes, [(7, false), (3, true), (1, true)]);
    assert_eq!([last - 1, last].map(|at| reader.count(&KeyRange::all(), at)), [Ok(7), Ok(0)]);
    let changes = |after| reader.changes(after, last, 1).map(|(events, until)| (events.len(), until));
    assert_eq!([1, last - 1, last].map(changes), [Ok((1, 2)), Ok((7, last)), Ok((0, last))]);
}

#[test]
fn what_exceeds_a_limit_is_refused_without_any_effect() {
    let mut world = filled(cluster_with(|settings| settings.limits.etcd_keys = 5));
    let too_large = Error::ResponseTooLarge { limit: 100 };
    assert_eq!(world.reader().range(&all_at(0), 100, None), Err(too_large.into()));
    assert!(matches!(world.etcd(delete(KeyRange::all())), Err(Error::TooLarge { limit: 5, .. })));
    assert!(matches!(world.etcd(put(&"k".repeat(5_000), "v")), Err(Error::TooLarge { limit: 4_096, .. })));
    assert_eq!(world.etcd(put("", "v")), Err(Error::EmptyKey));

    let reads = |count| vec![Operation::Range(Range { keys: only("0"), ..Range::default() }); count];
    let nested = |count| Txn::from(Operation::Txn(Txn { failure: reads(count), ..Txn::default() }));
    assert_eq!(world.etcd(Command::Txn(nested(128))), Err(Error::TooManyOperations));
    assert_eq!(world.run(Command::Txn(nested(127))), 8);
}

#[test]
fn a_write_may_pass_more_deleted_keys_than_existing_ones() {
    let mut world = cluster_with(|settings| settings.limits.etcd_keys = 2);
    for key in 0..20 {
        world.run(put(&key.to_string(), "v"));
        world.run(delete(KeyRange::all()));
    }
    world.run(put("last", "v"));
    assert!(matches!(world.etcd(delete(KeyRange::all())), Err(Error::TooLarge { limit: 20, .. })));
}

#[test]
fn no_reader_shows_a_part_of_a_snapshot() {
    catches(Mutant::ViewDuringInstall, || {
        let mut world = filled(cluster());
        let lagging = (world.leader().unwrap() + 1) % 3;
        world.settle();
        isolate(&mut world, lagging);
        (0..100).for_each(|_| _ = world.run(put("0", "later")));
        world.cut.clear();
        world.until("the install", |world| {
            if let Ok(reader) = world.nodes[lagging].store.as_ref().unwrap().etcd_reader() {
                assert_eq!(reader.range(&all_at(0), usize::MAX, None).unwrap().count, 7);
            }
            world.installed > 0
        });
    });
}

/// Cuts off a leader whose lease holds, together with one of its four followers. Checks that neither answers.
fn assert_no_answer_from_a_minority(asked: Request, is_follower: bool) {
    let mut world = World::new(3, 5);
    world.bootstrap(5);
    world.done(request(put("k", "v")));
    world.settle();
    let leader = world.leader().unwrap();
    let follower = (leader + 1) % 5;
    let at = if is_follower { follower } else { leader };
    world.answer(at, asked.clone()).unwrap();
    world.until("the lease", |world| world.status(leader).unwrap().raft.lease);
    isolate(&mut world, leader);
    world.cut.retain(|link| ![(leader, follower), (follower, leader)].contains(link));
    // A native read still relies on the lease.
    world.answer(at, get("native", Consistency::Linearizable)).unwrap();
    assert!(world.answer(at, asked).is_err());
}

#[test]
fn reads_do_not_rely_on_the_lease_of_the_leader() {
    catches(Mutant::CatchesUpByLease, || assert_no_answer_from_a_minority(Request::CatchUp, false));
    catches(Mutant::CatchesUpByLease, || assert_no_answer_from_a_minority(Request::CatchUp, true));
}

#[test]
fn commands_that_change_nothing_do_not_rely_on_the_lease_of_the_leader() {
    catches(Mutant::EtcdResponseByLease, || {
        assert_no_answer_from_a_minority(request(delete(only("none"))), false)
    });
    catches(Mutant::EtcdResponseByLease, || {
        assert_no_answer_from_a_minority(request(Command::Leases), false)
    });
}
