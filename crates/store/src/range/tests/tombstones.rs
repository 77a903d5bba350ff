//! Scans that skip tombstone spans find the same as those that do not, and their cost does not grow with the deleted
//! keys.

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::{Batch, Cursor, Engine, View};
use storage::key::{encode_value, user_span, version, versions_span};
use storage::memory::MemoryEngine;

use super::random::Random;
use crate::command::request::{Limits, Row, Scan};
use crate::range::read::{Changed, Reader, first_change};
use crate::range::{ReadBudget, TombstoneSpans};

/// The least number of deleted keys in a run, as by default.
const RUN: usize = 32;
const JOBS: u64 = 4_000;

struct Replica {
    engine: MemoryEngine,
    tombstone_spans: TombstoneSpans,
    now: Timestamp,
}

impl Replica {
    fn new(least_keys: usize) -> Self {
        Self {
            engine: MemoryEngine::default(),
            tombstone_spans: TombstoneSpans::new(least_keys),
            now: Timestamp(1),
        }
    }

    fn write(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.now = self.now.next();
        let mut batch = Batch::default();
        batch.put(version(key, self.now), encode_value(value));
        self.tombstone_spans.applied(&batch);
        self.engine.write(batch).unwrap();
    }

    fn put(&mut self, key: &[u8]) {
        self.write(key, Some(b"value"));
    }

    fn delete(&mut self, key: &[u8]) {
        self.write(key, None);
    }

    /// Removes all versions of a key, as if its tombstone had expired.
    fn sweep(&mut self, key: &[u8]) {
        let (view, span, mut batch) = (self.engine.view(), versions_span(key), Batch::default());
        let mut cursor = view.cursor(&span);
        cursor.seek(&span.start).unwrap();
        while let Some((key, _)) = cursor.entry() {
            batch.delete(key.to_vec());
            cursor.next().unwrap();
        }
        self.engine.write(batch).unwrap();
    }

    fn survey(&mut self) {
        while self.tombstone_spans.is_survey_due() {
            self.tombstone_spans.survey(&self.engine, 1_000).unwrap();
        }
    }

    /// Returns the keys that a scan finds, and how many it has examined.
    fn scan(&mut self, scan: &Scan, at: Timestamp) -> (Vec<Bytes>, usize) {
        let (rows, examined) = rows(&self.tombstone_spans.view(self.engine.view()), scan, at);
        self.survey();
        (rows.into_iter().map(|row| row.key).collect(), examined)
    }
}

fn rows(view: &impl View, scan: &Scan, at: Timestamp) -> (Vec<Row>, usize) {
    let mut examined = 0;
    let page = Reader::new(view, at, || Timestamp::ZERO).scan(scan, &Limits::default(), &mut examined);
    (page.unwrap().rows, examined)
}

fn change(view: &impl View, scan: &Scan, since: Timestamp) -> (Option<(Bytes, Timestamp)>, usize) {
    let (span, mut budget) = (user_span(&scan.start, &scan.end), ReadBudget::of_keys(usize::MAX));
    match first_change(view, &span, since, &mut budget, &mut 0).unwrap() {
        Changed::Key(key, version) => (Some((key, version)), budget.effort()),
        _ => (None, budget.effort()),
    }
}

fn all(limit: usize, reverse: bool) -> Scan {
    Scan { start: Bytes::new(), end: Bytes::new(), reverse, limit, keys_only: false }
}

fn job(number: u64) -> Bytes {
    format!("jobs/{number:020}").into()
}

/// Puts keys and deletes them again. Returns the most keys that a scan for one of them has examined.
fn most_examined(key: impl Fn(u64) -> Bytes, scan: &Scan) -> usize {
    let mut replica = Replica::new(RUN);
    let examined = (0..JOBS).map(|number| {
        replica.put(&key(number));
        let (found, examined) = replica.scan(scan, replica.now);
        assert_eq!(found, [key(number)]);
        replica.delete(&key(number));
        examined
    });
    examined.max().unwrap()
}

#[test]
fn the_head_of_a_queue_is_found_in_constant_time() {
    assert_eq!(most_examined(job, &all(1, false)), RUN + 1);
    assert_eq!(most_examined(|number| job(JOBS - number), &all(1, true)), RUN + 1);
}

#[test]
fn jobs_that_are_stuck_do_not_slow_a_queue_down() {
    for (reverse, descending) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut replica = Replica::new(RUN);
        ["a", "z"].iter().for_each(|stuck| replica.put(stuck.as_bytes()));
        for number in 0..JOBS {
            let key = job(if descending { JOBS - number } else { number });
            replica.put(&key);
            let (found, examined) = replica.scan(&all(0, reverse), replica.now);
            assert!(found.len() == 3 && examined <= RUN + 5, "{examined}: {number}, {reverse}, {descending}");
            replica.delete(&key);
        }
    }
}

#[test]
fn random_keys_do_not_slow_a_lock_down() {
    let examined = most_examined(|number| job(number.wrapping_mul(0x9e37_79b9_7f4a_7c15)), &all(0, false));
    assert!(examined < 4 * RUN, "{examined}");
}

#[test]
fn the_cost_of_an_old_snapshot_follows_its_age_and_not_that_of_the_queue() {
    let (mut replica, mut snapshots) = (Replica::new(RUN), Vec::new());
    for number in 0..10 * JOBS {
        replica.put(&job(number));
        snapshots.push((job(number), replica.now));
        replica.scan(&all(1, false), replica.now);
        replica.delete(&job(number));
    }
    for age in [1, 10, 100, 300, 1_000, 3_000, 10_000] {
        let (head, at) = snapshots[snapshots.len() - age].clone();
        let view = replica.tombstone_spans.view(replica.engine.view());
        let ((found, examined), (changed, tested)) =
            (rows(&view, &all(1, false), at), change(&view, &all(1, false), at));
        assert_eq!([&found[0].key, &changed.unwrap().0], [&head; 2]);
        assert!(examined.max(tested) <= 2 * RUN + age / 2, "{age}: {examined} and {tested}");
        assert!(
            age < 100 || !replica.tombstone_spans.is_survey_due(),
            "{age}: these keys are in tombstone_spans"
        );
        replica.survey();
    }
}

#[test]
fn a_series_of_puts_into_a_tombstone_span_displaces_neither_its_rest_nor_others() {
    for order in [|number| 1_000 + number, |number| 1_500 - number] as [fn(u64) -> u64; 2] {
        let mut replica = Replica::new(RUN);
        let key = |queue: &str, number| [queue.as_bytes(), &job(number)].concat();
        for queues in [&["a"][..], &["high", "low"]] {
            queues.iter().for_each(|queue| (0..1_000).for_each(|number| replica.delete(&key(queue, number))));
            assert_eq!(replica.scan(&all(0, false), replica.now).1, queues.len() * 1_000);
        }
        (0..500).for_each(|number| replica.put(&key("high", order(number))));
        let (found, examined) = replica.scan(&all(0, false), replica.now);
        assert_eq!((found.len(), examined), (500, 500));
    }
}

#[test]
fn a_replica_keeps_the_tombstone_spans_that_are_new_or_large() {
    let mut replica = Replica::new(RUN);
    let queue = |queue: u64| Scan { start: job(queue * 100), end: job(queue * 100 + 50), ..all(0, false) };
    let large = Scan { start: job(20_000), ..all(0, false) };
    (0..30_000).for_each(|number| replica.delete(&job(number)));
    assert_eq!(replica.scan(&large, replica.now).1, 10_000);
    assert!((0..200).all(|number| replica.scan(&queue(number), replica.now).1 == 50));
    // This tombstone span is too large for the memory.
    let long = Scan { start: [&job(60)[..], &[b'x'; 20_000]].concat().into(), end: job(99), ..all(0, false) };
    let scans = [long.clone(), long, large, queue(199), queue(150), queue(50)];
    assert_eq!(scans.map(|scan| replica.scan(&scan, replica.now).1), [38, 38, 0, 0, 0, 50]);
}

#[test]
fn a_survey_takes_small_steps_unless_the_scan_has_delayed_the_store() {
    let steps = |is_lent| {
        let mut replica = Replica::new(RUN);
        (0..1_000).for_each(|number| replica.delete(&job(number)));
        let (tombstone_spans, view) = (&mut replica.tombstone_spans, replica.engine.view());
        rows(
            &if is_lent { tombstone_spans.lend(view) } else { tombstone_spans.view(view) },
            &all(0, false),
            replica.now,
        );
        let step = |_: &u32| {
            tombstone_spans.survey(&replica.engine, 100).is_ok() && !tombstone_spans.is_survey_due()
        };
        (1..).find(step).unwrap()
    };
    assert_eq!([true, false].map(steps), [10, 1]);
}

#[test]
fn short_runs_are_not_surveyed() {
    let mut replica = Replica::new(RUN);
    for number in 0..1_000 {
        // The old tombstone of a key with a value must not count.
        replica.delete(&job(number));
        if number % RUN as u64 == 0 && number > 0 {
            replica.put(&job(number));
        }
    }
    for reverse in [false, true] {
        rows(
            &replica.tombstone_spans.view(replica.engine.view()),
            &Scan { start: job(1), ..all(0, reverse) },
            replica.now,
        );
        assert!(!replica.tombstone_spans.is_survey_due());
    }
}

#[test]
fn tombstone_spans_change_no_result() {
    // Long keys fill the memory for tombstone spans, and their neighbours have zero bytes.
    let key = |number: usize| [&[b'k'; 150][..], &[(number / 3) as u8], &b"\0\0"[..number % 3]].concat();
    let (mut with_tombstone_spans, mut without) = (0, 0);
    for seed in 0..60 {
        let mut random = Random::new(seed);
        let (mut replica, keys) = (Replica::new(1 + random.below(4)), 10 + random.below(200));
        let (mut view, mut plain) =
            (replica.tombstone_spans.lend(replica.engine.view()), replica.engine.view());
        let (mut newest, mut threshold) = (replica.now, Timestamp::ZERO);
        for _ in 0..1_500 {
            let chosen = key(random.below(keys));
            match random.below(100) {
                0..12 => replica.put(&chosen),
                12..50 => replica.delete(&chosen),
                50 => {
                    replica.delete(&chosen);
                    replica.sweep(&chosen);
                    threshold = replica.now;
                }
                51..65 => replica.tombstone_spans.survey(&replica.engine, 1 + random.below(30)).unwrap(),
                _ => {
                    if newest < threshold || !random.one_in(3) {
                        (view, plain) =
                            (replica.tombstone_spans.lend(replica.engine.view()), replica.engine.view());
                        newest = replica.now;
                    }
                    let (start, end) = (key(random.below(keys)), chosen);
                    let (start, end) = (start.clone().min(end.clone()).into(), start.max(end).into());
                    let scan = Scan { start, end, ..all(random.below(4), random.one_in(2)) };
                    let age = if random.one_in(2) { 0 } else { random.below(50) as u64 };
                    let at = Timestamp(newest.0.saturating_sub(age)).max(threshold);
                    let (found, expected) = (rows(&view, &scan, at), rows(&plain, &scan, at));
                    assert_eq!(found.0, expected.0, "seed {seed}");
                    assert_eq!(change(&view, &scan, at).0, change(&plain, &scan, at).0, "seed {seed}");
                    (with_tombstone_spans, without) = (with_tombstone_spans + found.1, without + expected.1);
                }
            }
        }
    }
    assert!(
        with_tombstone_spans < without * 3 / 4,
        "tombstone_spans were hardly used: {with_tombstone_spans} and {without}"
    );
}
