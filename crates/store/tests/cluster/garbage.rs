//! Tests of garbage collection and holds.

use std::time::Duration;

use bytes::Bytes;
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::memory::MemoryEngine;
use store::command::request::{Consistency, Operation, Request, RequestError, Write};
use store::mutant::Mutant;
use store::range::gc::flushed_threshold;
use store::replica::Settings;

use crate::cluster::world::World;
use crate::cluster::{catches, count_versions, delete, get, put, value, written};

/// Returns a cluster of one node, whose settings `adjust` has changed.
fn one_node(seed: u64, adjust: impl FnOnce(&mut Settings)) -> World {
    let mut world = World::new(seed, 1);
    world.crash(0);
    adjust(&mut world.nodes[0].settings);
    world.start(0);
    world.bootstrap(1);
    world
}

#[test]
fn unreadable_versions_are_removed_without_further_writes() {
    let mut world = World::new(12, 3);
    world.bootstrap(3);
    let first = written(world.done(put("k", "1")));
    for number in 0..30 {
        world.done(put("k", &number.to_string()));
    }
    for _ in 0..20_000 {
        world.pass(5_000);
    }
    written(world.done(put("l", "1")));
    let versions = |world: &World, at: usize| count_versions(&world.nodes[at].engine.view());
    for at in 0..3 {
        let threshold = world.status(at).unwrap().gc_threshold;
        assert!(threshold > first, "{threshold:?}");
        let old = world.answer(at, get("k", Consistency::Snapshot(first)));
        assert!(matches!(old, Err(RequestError::TooOld { .. })), "{old:?}");
    }
    // Few bytes were written, but they are flushed after a while, and the flushed threshold then allows removal.
    for _ in 0..2_000 {
        world.pass(5_000);
    }
    for at in 0..3 {
        assert_eq!(versions(&world, at), 2);
    }
}

#[test]
fn a_deleted_key_is_removed_soon_after_the_retention() {
    // Flushes begin on a schedule of their own.
    for delay_seconds in [1, 30] {
        let mut world = one_node(12, |settings| {
            settings.flush_entries = usize::MAX;
        });
        let pass_seconds = |world: &mut World, seconds| (0..50 * seconds).for_each(|_| world.pass(20_000));
        let versions = |world: &World| count_versions(&world.nodes[0].engine.view());
        world.done(put("k", "1"));
        pass_seconds(&mut world, delay_seconds);
        world.done(delete("k"));
        pass_seconds(&mut world, 59);
        assert_eq!(versions(&world), 2);
        pass_seconds(&mut world, 13);
        assert_eq!(versions(&world), 0);
    }
}

#[test]
fn garbage_is_removed_faster_than_it_is_made() {
    const KEYS: usize = 1_000;
    const TIMES: usize = 10;
    let mut world = one_node(20, |settings| {
        settings.maintenance_interval = Duration::from_secs(1);
    });
    for time in 0..TIMES {
        let value = Bytes::from(time.to_string());
        let put = |key: usize| Operation::Put { key: format!("{key:03}").into(), value: value.clone() };
        let operations = (0..KEYS).map(put).collect();
        world.done(Request::Write(Write { operations, ..Write::default() }));
    }
    let versions = |world: &World| count_versions(&world.nodes[0].engine.view());
    while versions(&world) == KEYS * TIMES {
        (0..200).for_each(|_| world.pass(5_000));
    }
    (0..200).for_each(|_| world.pass(5_000));
    assert_eq!(versions(&world), KEYS);
}

/// Timestamps follow the wall clocks, which may jump.
#[test]
fn a_hold_lasts_for_its_duration_despite_clock_jumps() {
    for jump in [3_600_000_i64, -3_600_000] {
        let mut world = World::new(21, 1);
        world.bootstrap(1);
        world.nodes[0].offset = 10_000_000;
        let timestamp = written(world.done(put("k", "1")));
        world.nodes[0].offset += jump;
        world.done(put("k", "2"));
        world.done(Request::Hold { timestamp, duration: Duration::from_secs(100) });
        world.nodes[0].offset -= jump;
        let read = |world: &mut World| {
            world.done(put("l", "1"));
            world.answer(0, get("k", Consistency::Snapshot(timestamp)))
        };
        for _ in 0..19 {
            world.pass_millis(5_000);
            assert_eq!(value(read(&mut world)).1, Some("1".into()));
        }
        world.pass_millis(10_000);
        let late = read(&mut world);
        assert!(matches!(late, Err(RequestError::TooOld { .. })), "{late:?}");
    }
}

/// The steps that are not paid for could remove 50 versions a second here.
#[test]
fn writers_cannot_outrun_garbage_collection() {
    const KEYS: usize = 200;
    let mut world = one_node(22, |settings| {
        (settings.sweep_versions, settings.sweep_pause) = (50, Duration::from_secs(1));
    });
    for _ in 0..300 {
        let put = |key: usize| Operation::Put { key: format!("{key:03}").into(), value: "v".into() };
        for keys in (0..KEYS).collect::<Vec<_>>().chunks(50) {
            let operations = keys.iter().copied().map(put).collect();
            world.done(Request::Write(Write { operations, ..Write::default() }));
        }
        (0..50).for_each(|_| world.pass(20_000));
    }
    let (versions, retained) = (count_versions(&world.nodes[0].engine.view()), 61 * KEYS);
    assert!(versions < retained * 3 / 2, "{versions} versions, of which {retained} must be kept");
}

#[test]
fn a_sweep_goes_on_soon_after_a_stall() {
    const KEYS: usize = 100;
    catches(Mutant::PauseUnbounded, || {
        let mut world = one_node(25, |settings| settings.sweep_versions = 2);
        let versions = |world: &World| count_versions(&world.nodes[0].engine.view());
        for key in (0..2 * KEYS).map(|turn| turn % KEYS) {
            world.done(put(&key.to_string(), "v"));
        }
        // The stall begins right after a step, so it counts as part of that.
        let has_stepped = (0..10_000).any(|_| {
            world.pass(20_000);
            versions(&world) < 2 * KEYS
        });
        assert!(has_stepped && versions(&world) > KEYS);
        world.pass(3_600_000_000);
        (0..1_500).for_each(|_| world.pass(20_000));
        assert_eq!(versions(&world), KEYS);
    });
}

/// A burst of removals would make RocksDB compact early.
#[test]
fn removals_keep_the_pace_of_the_writers() {
    const KEYS: usize = 3_000;
    const PUTS: usize = 50;
    let mut world = one_node(23, |settings| {
        (settings.sweep_versions, settings.sweep_pause) = (20, Duration::from_millis(200));
    });
    // The factor has no divisor in common with the number of keys, so they take turns in a scattered order.
    let mut keys = (0..).map(|turn| turn * 1_117 % KEYS);
    let mut removals_beside_puts = || {
        let versions = |world: &World| count_versions(&world.nodes[0].engine.view());
        let before = versions(&world);
        for _ in 0..5 {
            let put = |key: usize| Operation::Put { key: format!("{key:04}").into(), value: "v".into() };
            let operations = keys.by_ref().take(PUTS).map(put).collect();
            world.done(Request::Write(Write { operations, ..Write::default() }));
            (0..50).for_each(|_| world.pass(20_000));
        }
        (before + 5 * PUTS - versions(&world)) as f64 / (5 * PUTS) as f64
    };
    // The first five minutes fill the keys, wait for the retention time, and clear the garbage that was left meanwhile.
    let ratios: Vec<f64> = (0..100).map(|_| removals_beside_puts()).collect::<Vec<_>>().split_off(60);
    let mean = ratios.iter().sum::<f64>() / ratios.len() as f64;
    assert!(mean > 0.9 && ratios.iter().all(|ratio| *ratio < 1.6), "{ratios:?}");
}

/// Returns how many batches are not durable at most, if every tenth entry is usually flushed.
fn most_unflushed(adjust: impl FnOnce(&MemoryEngine)) -> Option<usize> {
    let mut world = one_node(24, |settings| settings.flush_entries = 10);
    adjust(&world.nodes[0].engine);
    let after_a_put = |_| {
        world.done(put("key", "value"));
        world.nodes[0].engine.unflushed()
    };
    (0..100).map(after_a_put).skip(50).max()
}

#[test]
fn an_engine_that_has_grown_is_flushed_less_often() {
    let unflushed = [1.0, 2.5].map(|scale| most_unflushed(|engine| engine.set_flush_scale(scale)));
    assert_eq!(unflushed, [Some(9), Some(24)]);
}

#[test]
fn an_engine_is_flushed_when_it_wants_to_be() {
    assert_eq!(most_unflushed(|engine| engine.set_capacity(7)), Some(6));
}

/// Each flush of removals makes RocksDB rewrite much of a level.
#[test]
fn a_long_sweep_is_flushed_once() {
    const KEYS: usize = 2_000;
    let mut world = one_node(24, |settings| {
        (settings.sweep_versions, settings.sweep_pause) = (20, Duration::from_millis(200));
        settings.flush_entries = usize::MAX;
    });
    let put = |key: usize| Operation::Put { key: format!("{key:04}").into(), value: "v".into() };
    for keys in (0..2 * KEYS).map(|turn| turn % KEYS).collect::<Vec<_>>().chunks(500) {
        let operations = keys.iter().copied().map(put).collect();
        world.done(Request::Write(Write { operations, ..Write::default() }));
    }
    let durable_after_five_seconds = |_| {
        (0..250).for_each(|_| world.pass(20_000));
        count_versions(&world.nodes[0].engine.durable_copy().view())
    };
    let mut durable: Vec<_> = (0..30).map(durable_after_five_seconds).collect::<Vec<_>>().split_off(2);
    durable.dedup();
    assert_eq!(durable, [2 * KEYS, KEYS]);
}

#[test]
fn compactions_drop_nothing_until_the_threshold_is_flushed() {
    catches(Mutant::DropsBeforeFlush, || {
        let mut world = one_node(25, |settings| settings.flush_entries = usize::MAX);
        world.done(put("k", "1"));
        let (second, engine) = (written(world.done(put("k", "2"))), world.nodes[0].engine.clone());
        while flushed_threshold(&engine, FIRST_RANGE).unwrap() < second {
            assert_eq!(engine.compact(|| true), 0);
            // These make the flushes begin at other times than the threshold rises.
            world.done(put(&format!("{:?}", world.time), "1"));
            (0..10).for_each(|_| world.pass(20_000));
        }
    });
}

#[test]
fn sweeps_leave_overwritten_versions_to_compactions_as_long_as_there_are_any() {
    const KEYS: usize = 1_000;
    const PUTS: usize = 50;
    /// The seconds between two compactions.
    const PERIOD: usize = 30;
    let mut world = one_node(26, |settings| settings.maintenance_interval = Duration::from_secs(1));
    world.is_checked = false;
    let engine = world.nodes[0].engine.clone();
    let versions = || count_versions(&engine.view());
    let mut keys = (0..KEYS).cycle();
    let mut write = |world: &mut World| {
        for _ in 0..PERIOD {
            let put = |key: usize| Operation::Put { key: format!("{key:03}").into(), value: "v".into() };
            let operations = keys.by_ref().take(PUTS).map(put).collect();
            world.done(Request::Write(Write { operations, ..Write::default() }));
            (0..50).for_each(|_| world.pass(20_000));
        }
    };
    let mut dropped = |periods| -> usize {
        let compact = |_| {
            write(&mut world);
            engine.compact(|| true)
        };
        (0..periods).map(compact).sum()
    };
    dropped(8);
    let (dropped, written) = (dropped(10), 10 * PERIOD * PUTS);
    assert!(dropped > written * 19 / 20, "{dropped} of {written}");

    let needed = KEYS + 70 * PUTS;
    for _ in 0..15 {
        write(&mut world);
        assert!(versions() < 2 * needed, "{} without compactions", versions());
    }
    assert!(versions() < needed * 4 / 3, "{} once no more are expected", versions());
}
