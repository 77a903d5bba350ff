//! Imports of an export.

use store::command::etcd::{Command, Error, Import, KeyRange, KeyValue, Metadata, REVISION_JUMP, Revision};
use store::mutant::Mutant;

use super::{all_at, cluster, delete, grant, outcome, put, request};
use crate::cluster::catches;
use crate::cluster::ranges::bytes;

const ID: u64 = 7;
const EXPORTED: Revision = 50;
const LEASE: i64 = 9;

fn exported(key: &str, lease: i64) -> KeyValue {
    let metadata = Metadata { create_revision: 10, mod_revision: EXPORTED, version: 3, lease };
    KeyValue { key: bytes(key), value: bytes("v"), metadata }
}

fn steps() -> [Command; 5] {
    let keys = |key, lease| Import::Keys(vec![exported(key, lease)]);
    [Import::Begin(EXPORTED), Import::Leases(vec![(LEASE, 2)]), keys("a", 0), keys("b", LEASE), Import::End]
        .map(|step| Command::Import(ID, step))
}

#[test]
fn an_import_keeps_the_numbers_of_its_keys_and_each_step_can_be_repeated() {
    let mut world = cluster();
    for step in steps() {
        assert_eq!(world.run(step.clone()), world.run(step));
    }
    assert_eq!(world.etcd_keys(), [exported("a", 0), exported("b", LEASE)]);
    let first = world.reader().revisions().current;
    assert!(first > EXPORTED + REVISION_JUMP);
    for before in [EXPORTED, first - 1] {
        assert_eq!(world.reader().range(&all_at(before), usize::MAX, None), Err(Error::Compacted.into()));
    }
    let [begin, _, keys, ..] = steps();
    assert_eq!([begin, keys].map(|late| world.etcd(late)), [Err(Error::NotEmpty), Err(Error::NotImporting)]);

    world.run(put("a", "w"));
    let last = world.run(Command::Revoke(LEASE));
    world.compact_and_sweep(last);
    let metadata = Metadata { create_revision: 10, mod_revision: first + 1, version: 4, lease: 0 };
    assert_eq!(world.etcd_keys(), [KeyValue { value: bytes("w"), metadata, ..exported("a", 0) }]);
    world.settle();
}

#[test]
fn an_interrupted_import_serves_nothing_until_it_is_repeated() {
    let mut world = cluster();
    steps().into_iter().take(3).for_each(|step| _ = world.run(step));
    world.settle();
    (0..3).for_each(|at| world.crash(at));
    world.settle();
    let others = [Import::Begin(EXPORTED), Import::End].map(|step| Command::Import(ID + 1, step));
    for command in others.into_iter().chain([put("k", "v"), grant(1), Command::KeepAlive(LEASE)]) {
        assert_eq!(world.etcd(command), Err(Error::Importing));
    }
    assert_eq!(world.reader().range(&all_at(0), usize::MAX, None), Err(Error::Importing.into()));
    steps().into_iter().for_each(|step| _ = world.run(step));
    assert_eq!(world.etcd_keys(), [exported("a", 0), exported("b", LEASE)]);
}

#[test]
fn an_import_needs_a_keyspace_without_keys_and_leases() {
    let mut world = cluster();
    let [begin, ..] = steps();
    for (add, remove) in [(put("k", "v"), delete(KeyRange::all())), (grant(1), Command::Revoke(1))] {
        world.run(add);
        assert_eq!(world.etcd(begin.clone()), Err(Error::NotEmpty));
        world.run(remove);
    }
    assert_eq!(world.run(begin), EXPORTED + REVISION_JUMP);
}

#[test]
fn a_damaged_export_is_refused() {
    let mut world = cluster();
    let mut step = |step| world.etcd(Command::Import(ID, step)).map(drop);
    assert_eq!(step(Import::Begin(-1)), Err(Error::InvalidImport));
    assert!(matches!(step(Import::Begin(Revision::MAX)), Err(Error::TooLarge { .. })));
    step(Import::Begin(EXPORTED)).unwrap();
    let sound = exported("k", 0).metadata;
    for (metadata, error) in [
        (Metadata { version: 0, ..sound }, Error::InvalidImport),
        (Metadata { create_revision: EXPORTED + 1, ..sound }, Error::InvalidImport),
        (Metadata { mod_revision: Revision::MAX, ..sound }, Error::InvalidImport),
        (Metadata { lease: LEASE, ..sound }, Error::LeaseNotFound),
    ] {
        assert_eq!(step(Import::Keys(vec![KeyValue { metadata, ..exported("k", 0) }])), Err(error));
    }
}

#[test]
fn imported_leases_get_their_whole_ttl_after_a_long_import() {
    catches(Mutant::ExpiryIgnoresRenewal, || {
        let mut world = cluster();
        let [rest @ .., end] = steps();
        rest.into_iter().for_each(|step| _ = world.run(step));
        world.pass_millis(3_000);
        world.stalled.extend(0..3);
        let token = world.submit(request(end));
        world.pass_millis(50);
        world.stalled.clear();
        outcome(world.wait_for(token)).unwrap();
        world.pass_millis(1_900);
        assert_eq!(world.etcd_keys().len(), 2);
        world.pass_millis(200);
        assert_eq!(world.etcd_keys().len(), 1);
    });
}
