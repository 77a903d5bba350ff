//! Compaction by age, and what keeps the GC threshold back.

use std::time::Duration;

use store::command::etcd::{Error, KeyRange};
use store::command::request::{Request, Response};

use super::{all_at, cluster, cluster_with, put};
use crate::cluster::world::World;
use crate::cluster::{self, written};

#[test]
fn a_hold_keeps_its_revision_and_the_changes_after_it() {
    let mut world = cluster();
    let held = world.run(put("k", "held"));
    let timestamp = written(world.done(cluster::put("native", "v")));
    let last = ["1", "2", "3"].map(|value| world.run(put("k", value)))[2];
    let hold = Request::Hold { timestamp, duration: Duration::from_secs(60) };
    let Response::Hold { id } = world.done(hold) else { panic!("no id") };
    let value_then = |world: &World| {
        world.reader().chunk(&KeyRange::all(), held, false, (10, 1_000)).map(|(kvs, _)| kvs[0].value.clone())
    };

    world.compact_and_sweep(last);
    let reader = world.reader();
    assert_eq!((reader.revisions().threshold, reader.revision_at(timestamp)), (held, Ok(held)));
    assert_eq!(reader.range(&all_at(held), usize::MAX, None), Err(Error::Compacted.into()));
    assert_eq!(value_then(&world), Ok("held".into()));
    assert_eq!(reader.changes(held, last, 1_000).map(|(events, until)| (events.len(), until)), Ok((3, last)));

    world.done(Request::ReleaseHold { id });
    world.until("the threshold", |world| world.reader().revisions().threshold == last - 1);
    assert_eq!(value_then(&world), Err(Error::Compacted.into()));
}

#[test]
fn history_is_compacted_by_age_unless_that_is_switched_off() {
    for (seconds, expected) in [(1, [-1, 3, 4]), (0, [-1; 3])] {
        let mut world = cluster_with(|settings| settings.etcd_retention = Duration::from_secs(seconds));
        let compacted_after = |world: &mut World, millis| {
            world.pass_millis(millis);
            world.reader().revisions().compacted
        };
        // An empty keyspace is left alone.
        assert_eq!(compacted_after(&mut world, 1_200), -1);
        world.run(put("k", "1"));
        world.run(put("k", "2"));
        let early = compacted_after(&mut world, 900);
        world.run(put("k", "3"));
        assert_eq!([early, compacted_after(&mut world, 400), compacted_after(&mut world, 900)], expected);
    }
}
