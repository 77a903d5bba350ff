use bytes::Bytes;
use keys::Timestamp;
use raft::{Entry, LogIndex, LogPosition, Payload, Term};
use storage::engine::{Change as EngineChange, Engine};
use storage::key::{Local, local};

use super::fixture::{Leader, RANGE, SUPPORTED, bytes, load, operations, put};
use crate::command::effects::{Body, Change, DecodeError, Effects, Record, Written, encode};
use crate::command::etcd::{Revisions, Update};
use crate::command::transaction::{Lock, Priority};
use crate::range::{AppliedChange, ApplyFault, RangeState, apply};
use crate::types::ClusterVersion;

fn entry(index: u64, payload: Payload) -> Entry {
    Entry { index: LogIndex(index), term: Term(1), payload }
}

fn command(index: u64, timestamp: u64, body: Body) -> Entry {
    let effects = Effects { epoch: 1, timestamp: Timestamp(timestamp), body, anchor: None };
    entry(index, Payload::Command(encode(&effects)))
}

fn written(record: Option<Record>) -> Body {
    let changes = vec![Change::new(bytes("k"), Some(bytes("v")))];
    Body::Written(Written { changes, deleted: 0, record })
}

fn empty() -> RangeState {
    load(&storage::memory::MemoryEngine::default()).unwrap()
}

fn fault(entry: Entry) -> ApplyFault {
    let error = apply(&mut empty(), &[command(1, 10, Body::Tick), entry]).unwrap_err();
    assert_eq!(error.at, LogPosition::new(LogIndex(2), Term(1)));
    error.fault
}

#[test]
fn changes_are_returned_once_they_are_visible_and_with_their_version() {
    let lock = |transaction, key: &str| {
        let (transaction, changes) = (Timestamp(transaction), vec![Change::new(bytes(key), None)]);
        let (anchor, priority) = (bytes("a"), Priority { age: transaction, id: 1 });
        Body::Lock(
            Lock { transaction, anchor, priority, written_at: transaction, accesses: Vec::new(), changes }
                .into(),
        )
    };
    let entries = [
        command(1, 10, lock(10, "committed")),
        command(2, 11, lock(11, "aborted")),
        command(3, 30, written(None)),
        command(4, 40, Body::Resolve { transaction: Timestamp(11), committed: None }),
        command(5, 50, Body::Resolve { transaction: Timestamp(10), committed: Some(Timestamp(20)) }),
    ];
    let expected = [
        AppliedChange { key: bytes("k"), value: Some(bytes("v")), version: Timestamp(30), stored_bytes: 14 },
        AppliedChange { key: bytes("committed"), value: None, version: Timestamp(20), stored_bytes: 21 },
    ];
    assert_eq!(apply(&mut empty(), &entries).unwrap().changes, expected);
}

#[test]
fn changes_and_the_applied_position_share_a_batch() {
    let mut state = empty();
    let applied = apply(&mut state, &[entry(1, Payload::Noop), command(2, 10, written(None))]).unwrap();
    let keys: Vec<&[u8]> = applied
        .batch
        .changes
        .iter()
        .map(|change| match change {
            EngineChange::Put { key, .. } | EngineChange::Delete { key } => &key[..],
        })
        .collect();
    let version = storage::key::version(b"k", Timestamp(10));
    assert!(keys.contains(&&version[..]));
    assert!(keys.contains(&&local(RANGE, Local::Applied)[..]));
    // A crash keeps both or neither.
    for kept in [0, 1] {
        let engine = storage::memory::MemoryEngine::default();
        engine.write(applied.batch.clone()).unwrap();
        engine.crash(&mut |_| kept);
        assert_eq!(engine.view_has(&version), kept == 1);
        assert_eq!(load(&engine).unwrap().applied().position.index, LogIndex(2 * kept as u64));
    }
}

trait Has {
    fn view_has(&self, key: &[u8]) -> bool;
}

impl Has for storage::memory::MemoryEngine {
    fn view_has(&self, key: &[u8]) -> bool {
        storage::engine::View::get(&self.view(), key).unwrap().is_some()
    }
}

#[test]
fn entries_without_a_command_advance_only_the_position() {
    let mut state = empty();
    let configuration = Payload::Configuration(Default::default());
    let entries = [command(1, 10, Body::Tick), entry(2, Payload::Noop), entry(3, configuration)];
    let applied = apply(&mut state, &entries).unwrap();
    assert_eq!(applied.commands.len(), 1);
    assert_eq!(state.applied().position, LogPosition::new(LogIndex(3), Term(1)));
    assert_eq!(state.applied().timestamp, Timestamp(10));
}

#[test]
fn results_name_the_entry_and_its_timestamp() {
    let mut state = empty();
    let applied = apply(
        &mut state,
        &[command(1, 10, written(None)), command(2, 11, Body::OpenSession { owner: None })],
    )
    .unwrap();
    let response = &applied.commands[0];
    assert_eq!(response.position, LogPosition::new(LogIndex(1), Term(1)));
    assert_eq!(response.outcome.as_ref().map(super::fixture::timestamp), Some(Timestamp(10)));
    assert_eq!((applied.commands[1].timestamp, applied.commands[1].outcome.as_ref()), (Timestamp(11), None));
}

#[test]
#[should_panic(expected = "in order")]
fn applying_entries_with_a_gap_panics() {
    drop(apply(&mut empty(), &[entry(2, Payload::Noop)]));
}

#[test]
#[should_panic(expected = "in order")]
fn applying_an_entry_twice_panics() {
    let mut state = empty();
    drop(apply(&mut state, &[entry(1, Payload::Noop)]));
    drop(apply(&mut state, &[entry(1, Payload::Noop)]));
}

#[test]
fn a_damaged_entry_stops_the_replica() {
    let Payload::Command(good) = command(2, 11, written(None)).payload else { unreachable!() };
    for at in 0..good.len() {
        let mut damaged = good.to_vec();
        damaged[at] ^= 0x10;
        let fault = fault(entry(2, Payload::Command(damaged.into())));
        assert!(matches!(fault, ApplyFault::Undecodable(DecodeError::Damaged(_))), "byte {at}: {fault:?}");
    }
}

#[test]
fn an_etcd_revision_that_is_not_the_next_one_stops_the_replica() {
    let revisions = Revisions { current: 3, ..Revisions::default() };
    let skipping = command(2, 11, Body::Etcd(Box::new(Update { revisions, ..Update::default() })));
    assert_eq!(fault(skipping), ApplyFault::WrongRevision { found: 3, expected: 1 });
}

fn sealed(mut content: Vec<u8>) -> Payload {
    content.extend(crc32fast::hash(&content).to_le_bytes());
    Payload::Command(Bytes::from(content))
}

#[test]
fn an_entry_from_a_newer_version_stops_the_replica() {
    let newer_format = fault(entry(2, sealed(vec![2, 1, 1])));
    assert!(matches!(newer_format, ApplyFault::Undecodable(DecodeError::NewerFormat { found: 2 })));
    let newer_kind = fault(entry(2, sealed([&[1, 63, 1][..], &[0; 8]].concat())));
    assert!(matches!(newer_kind, ApplyFault::Undecodable(DecodeError::NewerKind { found: 63 })));
    let (found, supported) = (ClusterVersion(SUPPORTED.0 + 1), SUPPORTED);
    let newer_version = fault(command(2, 11, Body::SetClusterVersion { version: found }));
    assert_eq!(newer_version, ApplyFault::NewerClusterVersion { found, supported });
}

#[test]
fn an_impossible_entry_stops_the_replica() {
    let effects = Effects { epoch: 2, timestamp: Timestamp(11), body: Body::Tick, anchor: None };
    let other_epoch = fault(entry(2, Payload::Command(encode(&effects))));
    assert_eq!(other_epoch, ApplyFault::WrongEpoch { found: 2, epoch: 1 });
    for found in [9, 10].map(Timestamp) {
        let back = fault(command(2, found.0, Body::Tick));
        assert_eq!(back, ApplyFault::TimestampBack { found, applied: Timestamp(10) });
    }
    let session = Timestamp(5);
    let record = Record { session, number: 1, acknowledged_below: 0, request: None };
    assert_eq!(fault(command(2, 11, written(Some(record)))), ApplyFault::NoSession { session });
}

#[test]
fn the_cluster_version_only_rises() {
    let mut leader = Leader::new();
    let set = |leader: &mut Leader, version| {
        leader.evaluate(|evaluator, clock| evaluator.set_cluster_version(ClusterVersion(version), clock))
    };
    let proposal = set(&mut leader, 2).unwrap().unwrap();
    leader.accept(proposal);
    leader.commit();
    assert_eq!(leader.state.cluster_version(), ClusterVersion(2));
    assert_eq!(set(&mut leader, 1), Ok(None));
    assert!(set(&mut leader, SUPPORTED.0 + 1).is_err());
    leader.accept_body(Body::SetClusterVersion { version: ClusterVersion(1) });
    leader.commit();
    assert_eq!(leader.state.cluster_version(), ClusterVersion(2));
    assert_eq!(load(&leader.engine).unwrap(), leader.state);
}

#[test]
fn entries_have_the_same_effect_together_and_one_by_one() {
    let mut leader = Leader::new();
    for value in ["1", "2", "3"] {
        leader.propose(operations([put("k", value)]));
    }
    let together = storage::memory::MemoryEngine::default();
    super::fixture::write(&together, &mut load(&together).unwrap(), &leader.log);
    for _ in 0..3 {
        leader.commit();
    }
    let single = storage::memory::MemoryEngine::default();
    let mut state = load(&single).unwrap();
    for entry in &leader.log {
        super::fixture::write(&single, &mut state, std::slice::from_ref(entry));
    }
    let hash =
        |engine: &storage::memory::MemoryEngine| crate::range::state_hash(&engine.view(), RANGE).unwrap();
    assert_eq!(hash(&together), hash(&single));
    assert_eq!(hash(&together), hash(&leader.engine));
}
