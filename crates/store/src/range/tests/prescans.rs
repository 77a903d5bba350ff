//! A write with a prescan has the same result as a write without.

use storage::engine::Engine;

use super::fixture::{Leader, delete_range, operations};
use super::model::Model;
use super::random::Random;
use crate::command::request::{Condition, Limits, Operation, RequestError, Test, Write, WriteOutcome};
use crate::range::{Evaluated, Prescan, apply};

/// Applies the whole log, and updates the prescan.
fn commit(leader: &mut Leader, prescan: &mut Prescan) {
    let from = leader.state.applied().position.index.0 as usize;
    let applied = apply(&mut leader.state, &leader.log[from..]).unwrap();
    prescan.applied(&applied.changes);
    leader.engine.write(applied.batch).unwrap();
    leader.overlay.applied(leader.state.applied().position.index);
}

fn propose_something(leader: &mut Leader, random: &mut Random) {
    let write = random.write(&Model::default());
    if let Ok(Evaluated::Propose(proposal)) = leader.try_write(write) {
        leader.accept(proposal);
    }
}

/// Returns a write that needs a prescan.
fn large_write(leader: &mut Leader, random: &mut Random) -> (Write, Prescan) {
    loop {
        let write = random.write(&Model::default());
        if let Some(prescan) = leader.evaluate(|evaluator, _| evaluator.prescan(&write)) {
            return (write, prescan);
        }
    }
}

#[test]
fn a_prescan_matches_direct_evaluation_despite_other_writes() {
    let mut proposed = 0;
    for seed in 0..2_000 {
        let (mut random, mut leader) = (Random::new(seed), Leader::new());
        (0..6).for_each(|_| propose_something(&mut leader, &mut random));
        leader.commit();
        let (write, mut prescan) = large_write(&mut leader, &mut random);
        while !prescan.step(&leader.engine.view(), &leader.limits, 1).unwrap() {
            match random.below(3) {
                0 => propose_something(&mut leader, &mut random),
                1 => commit(&mut leader, &mut prescan),
                _ => {}
            }
        }
        (0..random.below(3)).for_each(|_| propose_something(&mut leader, &mut random));
        if random.one_in(2) {
            commit(&mut leader, &mut prescan);
        }
        let expected = leader.try_write(write.clone());
        let found = leader
            .evaluate(|evaluator, clock| evaluator.prescanned_write(write.clone(), Some(&prescan), clock));
        assert_eq!(found, expected, "seed {seed}: {write:?}");
        proposed += usize::from(matches!(found, Ok(Evaluated::Propose(_))));
    }
    assert!(proposed > 500, "{proposed}");
}

#[test]
fn a_step_reads_a_limited_number_of_bytes() {
    let mut leader = Leader::new();
    let large = "x".repeat(100 << 10);
    let keys: Vec<String> = (0..20).map(|key| format!("k{key:02}")).collect();
    for key in &keys {
        leader.put(key, &large);
    }
    let deletes: Vec<Operation> = keys.iter().map(|key| super::fixture::delete(key)).collect();
    for write in [operations([delete_range("", "")]), operations(deletes)] {
        let mut prescan = leader.evaluate(|evaluator, _| evaluator.prescan(&write)).unwrap();
        // A version of 100 KiB counts as 26, and a step ends with the version that uses up the budget.
        let steps = (1..).find(|_| prescan.step(&leader.engine.view(), &leader.limits, 52).unwrap());
        assert!(steps.is_some_and(|steps| (7..=10).contains(&steps)), "{steps:?}: {write:?}");
    }
}

#[test]
fn deleted_keys_are_passed_in_steps_of_a_limited_size() {
    let mut leader = Leader::new();
    leader.upgrade();
    for key in 0..40 {
        leader.put(&format!("k{key:02}"), "1");
    }
    let since = super::fixture::timestamp(&leader.done(operations([delete_range("", "")])));
    leader.limits.looked_at = 4;
    let read = Condition { key: "k".into(), test: Test::Unchanged { since, end: Some("l".into()) } };
    for write in [super::fixture::put_if([read], "a", "1"), operations([delete_range("k", "l")])] {
        let mut prescan = leader.evaluate(|evaluator, _| evaluator.prescan(&write)).unwrap();
        let steps = (1..).find(|_| prescan.step(&leader.engine.view(), &leader.limits, 5).unwrap());
        assert_eq!(steps, Some(8), "{write:?}");
        let found =
            leader.evaluate(|evaluator, clock| evaluator.prescanned_write(write, Some(&prescan), clock));
        assert!(matches!(found, Ok(Evaluated::Propose(_))), "{found:?}");
    }
}

#[test]
fn a_prescan_ends_if_the_write_examines_too_many_keys() {
    let mut leader = Leader::new();
    for key in ["a", "b", "c", "d", "e"] {
        leader.put(key, "1");
    }
    let write = operations([delete_range("", "")]);
    let mut prescan = leader.evaluate(|evaluator, _| evaluator.prescan(&write)).unwrap();
    let limits = Limits { looked_at: 4, ..Limits::default() };
    assert!((0..5).any(|_| prescan.step(&leader.engine.view(), &limits, 1).unwrap()));
    let mut evaluate = |write: Write| {
        leader.evaluate(|evaluator, clock| evaluator.prescanned_write(write, Some(&prescan), clock))
    };
    let refused = evaluate(write.clone()).err();
    let too_large = RequestError::TooLarge {
        what: "the number of keys in a DeleteRange, counted up to the limit,",
        size: 5,
        limit: 4,
    };
    assert_eq!(refused, Some(too_large.into()));
    // A condition that does not hold takes precedence over the limit.
    let conditions = vec![Condition { key: "a".into(), test: Test::Absent }];
    let answer = evaluate(Write { conditions, ..write });
    assert!(matches!(answer, Ok(Evaluated::Response { outcome: WriteOutcome::ConditionFailed { .. }, .. })));
}

#[test]
fn small_writes_need_no_prescan() {
    let mut leader = Leader::new();
    let few: Vec<Operation> = ["a", "b", "c"].map(super::fixture::delete).into();
    assert!(leader.evaluate(|evaluator, _| evaluator.prescan(&operations(few))).is_none());
}
