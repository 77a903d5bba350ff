//! Reads over deleted keys, which stay until a compaction.

use store::command::etcd::{Command, Error, Operation, Range};

use super::{all_at, cluster_with, delete, only, put};
use crate::cluster::world::World;

/// Returns a cluster whose writes may pass 20 keys, including the deleted ones.
fn cluster() -> World {
    cluster_with(|settings| (settings.tombstone_span_keys, settings.limits.etcd_keys) = (4, 2))
}

/// Puts a key and lists all, as etcd's clients do to take a lock.
fn lock(key: &str) -> Command {
    let Command::Txn(mut txn) = put(key, "") else { panic!("no transaction") };
    txn.success.push(Operation::Range(Range { limit: 1, ..all_at(0) }));
    Command::Txn(txn)
}

fn leave_deleted_keys(world: &mut World) {
    for number in 0..50 {
        world.run(put(&format!("{number:02}"), ""));
        world.run(delete(only(&format!("{number:02}"))));
    }
}

#[test]
fn a_lock_can_be_taken_any_number_of_times_between_compactions() {
    let mut world = cluster();
    for number in 0..100 {
        world.run(lock(&format!("{number:02}")));
        world.run(delete(only(&format!("{number:02}"))));
    }
}

#[test]
fn a_write_that_passes_too_many_deleted_keys_helps_the_next_one() {
    let mut world = cluster();
    leave_deleted_keys(&mut world);
    let tries = [(); 3].map(|()| world.etcd(lock("next")).err());
    assert!(matches!(tries, [Some(Error::TooLarge { .. }), Some(Error::TooLarge { .. }), None]), "{tries:?}");
}

#[test]
fn a_reader_finds_tombstone_spans_for_the_replica_but_does_not_hide_what_was_put_since() {
    let mut world = cluster_with(|settings| {
        // With one step for each heartbeat, the survey would not get far enough.
        (settings.tombstone_span_keys, settings.limits.etcd_keys, settings.sweep_versions) = (4, 2, 1);
    });
    leave_deleted_keys(&mut world);
    let reader = world.reader();
    let revision = world.run(put("07", ""));
    assert_eq!(reader.range(&all_at(0), usize::MAX, None).unwrap().count, 0);
    world.pass_millis(100);
    world.run(lock("next"));
    let count = |revision| world.reader().range(&all_at(revision), usize::MAX, None).unwrap().count;
    assert_eq!([revision - 2, revision - 1, revision, 0].map(count), [1, 0, 1, 2]);
}
