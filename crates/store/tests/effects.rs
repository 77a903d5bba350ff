//! Tests of the encoding of effects: round trips, damage, invalid input, and golden bytes.

use std::fmt::Write;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use proptest::prelude::*;
use raft::{Configuration, DiskId, LogIndex, NodeId, RangeId, ReplicaId, Term};
use storage::Ttl;
use store::command::bookmark::Bookmark;
use store::command::directory::{Description, Seat};
use store::command::effects::{
    Body, Ceiling, Change, ConditionFailed, Conflict, Damaged, DecodeError, Effects, FORMAT, Fingerprint,
    MergeStep, Record, SessionUse, Split, Written, decode, encode, verify,
};
use store::command::etcd::{self, EventId, Grant, Metadata, Previous, Revisions, Update};
use store::command::intent::{Intent, KeySet, LockOwner, Mode, NewIntent, ResolvedIntents, Staged};
use store::command::layout::{Drain, Layout, Places, Regions, Rule, Site};
use store::command::request::WriteOutcome;
use store::command::row_lock::{self, Locker, LoggedLocks, RowLock};
use store::command::transaction::{Access, Commit, Keys, Lock, Priority};
use store::types::codec::Malformed;
use store::types::{ClusterVersion, Owner};

/// Numbers of every encoded length.
fn number() -> impl Strategy<Value = u64> {
    (any::<u64>(), 0..64u32).prop_map(|(number, shift)| number >> shift)
}

fn timestamp() -> impl Strategy<Value = Timestamp> {
    number().prop_map(Timestamp)
}

fn bytes(longest: usize) -> impl Strategy<Value = Bytes> {
    prop::collection::vec(any::<u8>(), 0..=longest).prop_map(Bytes::from)
}

fn value() -> impl Strategy<Value = Option<Bytes>> {
    prop::option::of(bytes(200))
}

prop_compose! {
    fn record()(
        session in timestamp(),
        number in number(),
        acknowledged_below in number(),
        request in prop::option::of(any::<u32>().prop_map(Fingerprint)),
    ) -> Record {
        Record { session, number, acknowledged_below, request }
    }
}

prop_compose! {
    fn written()(
        changes in prop::collection::btree_map(bytes(6), (value(), prop::option::weighted(0.1, any::<u32>())), 0..6),
        deleted in number(),
        record in prop::option::of(record()),
    ) -> Written {
        let changes = changes.into_iter().map(|(key, (value, millis))| {
            let ttl = millis.and_then(Ttl::from_millis).filter(|_| value.is_some());
            Change { key, value, ttl }
        }).collect();
        Written { changes, deleted, record }
    }
}

prop_compose! {
    fn condition_failed()(
        record in record(), index in any::<u32>(), version in timestamp(), value in value(),
    ) -> ConditionFailed {
        ConditionFailed { record, index, version, value }
    }
}

fn session_use() -> impl Strategy<Value = SessionUse> {
    (timestamp(), timestamp(), number()).prop_map(|(session, last_active, acknowledged_below)| SessionUse {
        session,
        last_active,
        acknowledged_below,
    })
}

fn split(key: Bytes, child: u64) -> Body {
    let configuration = Configuration::bootstrap([(NodeId(1), DiskId(2))]).into();
    Body::Split(Split { key, child: RangeId(child), configuration, is_pinned: child.is_multiple_of(2) })
}

fn described(start: Bytes, number: u64, stored_bytes: u64) -> Body {
    Body::Described(vec![Description {
        are_learners_fed: number % 2 == 1,
        range: RangeId(number),
        epoch: 2,
        bounds: Bounds { start, end: Bytes::new() },
        term: Term(3),
        leader: NodeId(4),
        members_at: LogIndex(5),
        seats: vec![Seat { node: NodeId(4), replica: ReplicaId(6), is_voter: true }],
        next_replica: ReplicaId(7),
        is_pinned: true,
        may_merge: false,
        bytes: number,
        stored_bytes,
        load: 9,
    }])
}

fn layout(key: Bytes, node: u64) -> Body {
    let sites = [(NodeId(node), Site { zone: "z".into(), host: "h".into() })].into();
    let drains = [(NodeId(node), Drain::Leaving)].into();
    Body::SetLayout(
        Layout {
            replication: Some(3),
            merges: true,
            split_keys: vec![key],
            sites,
            drains,
            ..Layout::default()
        }
        .into(),
    )
}

fn layout_with_regions(prefix: Bytes, node: u64) -> Body {
    let places = Places { regions: vec!["eu".into()], readers: vec!["us".into()] };
    let rules = [(prefix, Rule { places, is_local: true })].into();
    let regions = Regions::new([(NodeId(node), "eu".into())].into(), rules);
    Body::SetLayout(Layout { regions, ..Layout::default() }.into())
}

fn merge_steps(range: u64) -> [MergeStep; 5] {
    let (other, epoch) = (RangeId(range), 7);
    use MergeStep::{Abort, Begin, Commit, Freeze, Thaw};
    [Begin { right: other }, Freeze { left: other, epoch }, Commit { right: other }, Abort, Thaw]
}

/// Returns one entry of each kind that transactions have added.
fn of_transactions(
    written: Written,
    record: Record,
    key: Bytes,
    end: Option<Bytes>,
    at: Timestamp,
) -> Vec<Body> {
    let record = Record { request: record.request.or(Some(Fingerprint(1))), ..record };
    let (transaction, priority) = (Timestamp(5), Priority { age: Timestamp(3), id: 4 });
    let accesses =
        vec![Access { keys: Keys { start: key.clone(), end: end.clone() }, is_exclusive: end.is_none() }];
    let lock = Lock {
        transaction,
        anchor: "anchor".into(),
        priority,
        written_at: at,
        accesses,
        changes: written.changes.clone(),
    };
    let parts = vec![Bounds { start: key.clone(), end: end.clone().unwrap_or_default() }];
    let commit = Commit { transaction, anchor: "anchor".into(), timestamp: at, parts };
    vec![
        Body::Conflict(Conflict { record, index: 2, version: at, key }),
        Body::Lock(lock.into()),
        Body::Commit(Written { record: written.record.and(Some(record)), ..written }, commit.into()),
        Body::Resolve { transaction, committed: end.and(Some(at)) },
        Body::ForgetCommits(vec![transaction, at]),
    ]
}

/// Returns the entries that stage and resolve intents, with every part that they can have.
fn of_intents(value: Bytes, attempt: u32, at: Timestamp) -> [Body; 2] {
    let locks = [Mode::KeyShare, Mode::Share, Mode::NoKeyUpdate, Mode::Update].map(Intent::Lock);
    let intents = locks.into_iter().chain([Intent::Put(value.clone()), Intent::Delete]).zip(b'a'..);
    let intents = intents.map(|(intent, key)| NewIntent {
        key: vec![key].into(),
        intent,
        has_conflict: key == b'b',
        replaces: (key == b'e').then_some(300),
    });
    let spans =
        vec![Bounds { start: "k".into(), end: "m".into() }, Bounds { start: "x".into(), end: Bytes::new() }];
    let (holder, owner) = (Timestamp(5), LockOwner { record: "record".into(), opened: at });
    let changes = vec![Change::new("e".into(), Some(value)), Change::new("f".into(), None)];
    let left = KeySet::of(spans.clone()).filter(|_| attempt.is_multiple_of(2));
    [
        Body::Stage(Staged { holder, owner, attempt, intents: intents.collect(), spans }.into()),
        Body::ResolveIntents(
            ResolvedIntents { holder, version: at, changes, discarded: vec![("a".into(), 300)], left }.into(),
        ),
    ]
}

fn row_locks(key: Bytes, at: Timestamp) -> Body {
    let lock = |grant, mode, ends_with| RowLock {
        grant: row_lock::Grant(grant),
        key: key.clone(),
        locker: Locker { session: u64::MAX - 1, number: 1 << 32 },
        mode,
        ends_with,
    };
    let held = vec![lock(7, Mode::KeyShare, None), lock(1 << 60, Mode::Update, Some(at.max(Timestamp(1))))];
    Body::RowLocks(LoggedLocks { held, ended: vec![row_lock::Grant(300)] })
}

fn owner() -> impl Strategy<Value = Option<Owner>> {
    any::<Option<[u8; 16]>>().prop_map(|owner| owner.map(Owner))
}

/// Signed numbers of every encoded length.
fn signed() -> impl Strategy<Value = i64> {
    prop_oneof![4 => number().prop_map(u64::cast_signed), 1 => -2..=0i64]
}

prop_compose! {
    fn etcd_change()(
        key in bytes(6),
        value in prop::option::of(bytes(20)),
        [create_revision, mod_revision, version, lease] in prop::array::uniform4(signed()),
        previous in prop::option::of((signed(), any::<u32>(), signed())),
    ) -> etcd::Change {
        let put = value.map(|value| (Metadata { create_revision, mod_revision, version, lease }, value));
        let previous = previous.map(|(revision, position, lease)| Previous { id: EventId { revision, position }, lease });
        etcd::Change { key, put, previous }
    }
}

prop_compose! {
    fn etcd_update()(
        [current, compacted, threshold] in prop::array::uniform3(signed()),
        import in prop::option::of(number()),
        granted in prop::collection::vec((signed(), signed(), owner()), 0..3),
        changes in prop::collection::vec(etcd_change(), 0..4),
        [revoked, renewed] in prop::array::uniform2(prop::collection::vec(signed(), 0..3)),
    ) -> Update {
        let granted = granted.into_iter().map(|(id, ttl, owner)| Grant { id, ttl, owner }).collect();
        Update { revisions: Revisions { current, compacted, threshold, import }, granted, changes, revoked, renewed }
    }
}

fn body() -> impl Strategy<Value = Body> {
    prop_oneof![
        Just(Body::Tick),
        (bytes(9), timestamp()).prop_map(|(key, at)| row_locks(key, at)),
        (bytes(9), any::<u32>(), timestamp(), 0..2_usize)
            .prop_map(|(value, attempt, at, kind)| of_intents(value, attempt, at)[kind].clone()),
        (written(), record(), bytes(9), value(), timestamp(), 0..5usize).prop_map(
            |(written, record, key, end, at, kind)| {
                of_transactions(written, record, key, end, at).swap_remove(kind)
            }
        ),
        (bytes(9), number()).prop_map(|(key, child)| split(key, child)),
        (timestamp(), number().prop_map(RangeId))
            .prop_map(|(timestamp, next_range)| Body::Ceiling(Ceiling { timestamp, next_range })),
        prop::collection::vec(session_use(), 0..4).prop_map(Body::SessionsUsed),
        prop::collection::vec(timestamp(), 0..4).prop_map(Body::ForgetSessions),
        number().prop_map(|number| described("m".into(), number, number & !1)),
        number().prop_map(|number| layout("m".into(), number)),
        any::<bool>().prop_map(Body::Pin),
        (number(), 0..5_usize).prop_map(|(range, step)| Body::Merge(merge_steps(range)[step])),
        written().prop_map(Body::Written),
        written().prop_map(Body::Written),
        condition_failed().prop_map(Body::ConditionFailed),
        record().prop_map(|record| Body::GivenUp(Record { request: None, ..record })),
        owner().prop_map(|owner| Body::OpenSession { owner }),
        any::<Vec<u8>>().prop_map(|content| Body::SetPolicy { content: content.into() }),
        timestamp().prop_map(|session| Body::CloseSession { session }),
        timestamp().prop_map(|floor| Body::ExpireSessions { floor }),
        timestamp().prop_map(|threshold| Body::GcThreshold { threshold }),
        (number(), timestamp(), timestamp(), owner())
            .prop_map(|(id, timestamp, expires, owner)| Body::Hold { owner, id, timestamp, expires }),
        number().prop_map(|id| Body::ReleaseHold { id }),
        number().prop_map(Body::Barrier),
        etcd_update().prop_map(|update| Body::Etcd(update.into())),
        number().prop_map(|number| layout_with_regions("m".into(), number)),
        any::<u32>().prop_map(|version| Body::SetClusterVersion { version: ClusterVersion(version) }),
    ]
}

prop_compose! {
    fn effects()(epoch in number(), timestamp in timestamp(), body in body(), anchor in value()) -> Effects {
        Effects { epoch, timestamp, body, anchor }
    }
}

/// Appends a valid checksum to `content`.
fn sealed(content: &[u8]) -> Bytes {
    let crc = crc32fast::hash(content).to_le_bytes();
    Bytes::from([content, &crc].concat())
}

/// Returns an encoding without its checksum.
fn content(effects: &Effects) -> Vec<u8> {
    let mut bytes = encode(effects).to_vec();
    bytes.truncate(bytes.len() - 4);
    bytes
}

/// Decodes effects. Accepted bytes must encode to the same bytes again, and [`verify`] must agree about damage.
fn decoded(bytes: &Bytes) -> Result<Effects, DecodeError> {
    let decoded = decode(bytes);
    let damaged = matches!(decoded, Err(DecodeError::Damaged(_)));
    assert_eq!(damaged, verify(bytes).is_err(), "verify and decode disagree");
    if let Ok(effects) = &decoded {
        assert_eq!(encode(effects), bytes, "{effects:?} has two encodings");
    }
    decoded
}

proptest! {
    #[test]
    fn encodings_round_trip(effects in effects()) {
        prop_assert_eq!(decoded(&encode(&effects)), Ok(effects));
    }

    #[test]
    fn every_flipped_bit_is_detected(effects in effects()) {
        let bytes = encode(&effects);
        for bit in 0..8 * bytes.len() {
            let mut flipped = bytes.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            prop_assert_eq!(decoded(&flipped.into()), Err(Damaged { bytes: bytes.len() }.into()));
        }
    }

    #[test]
    fn every_truncation_is_detected(effects in effects()) {
        let bytes = encode(&effects);
        for cut in 0..bytes.len() {
            prop_assert_eq!(decoded(&bytes.slice(..cut)), Err(Damaged { bytes: cut }.into()));
        }
    }

    #[test]
    fn truncations_with_a_valid_checksum_are_rejected(effects in effects()) {
        let content = content(&effects);
        for cut in 1..content.len() {
            prop_assert_eq!(decoded(&sealed(&content[..cut])), Err(Malformed::Truncated.into()));
        }
    }

    #[test]
    fn altered_bytes_with_a_valid_checksum_are_rejected_or_canonical(
        effects in effects(),
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>(), 0..4u8), 1..6),
    ) {
        let mut bytes = content(&effects);
        for (at, byte, how) in changes {
            let at = at.index(bytes.len());
            match how {
                0 => bytes[at] = byte,
                1 => bytes[at] ^= 1 << (byte % 8),
                2 => bytes.insert(at, byte),
                _ => drop(bytes.drain(at..bytes.len().min(at + usize::from(byte % 8) + 1))),
            }
            if bytes.is_empty() {
                break;
            }
            let _ = decoded(&sealed(&bytes));
        }
    }

    #[test]
    fn random_bytes_are_rejected_or_canonical(kind in 0..40u8, noise in prop::collection::vec(any::<u8>(), 0..200)) {
        let _ = decoded(&Bytes::from(noise.clone()));
        let _ = decoded(&sealed(&noise));
        let _ = decoded(&sealed(&[&[FORMAT, kind], &*noise].concat()));
    }

    #[test]
    fn keys_and_values_share_the_memory_of_the_entry(written in written()) {
        let effects = Effects { epoch: 1, timestamp: Timestamp(1), body: Body::Written(written), anchor: None };
        let bytes = encode(&effects);
        let Ok(Effects { body: Body::Written(written), .. }) = decode(&bytes) else { panic!("not a write") };
        let parts = written.changes.iter().flat_map(|change| [Some(&change.key), change.value.as_ref()]);
        for part in parts.flatten().filter(|part| !part.is_empty()) {
            prop_assert!(bytes.as_ptr_range().contains(&part.as_ptr()));
        }
    }
}

// ---- invalid input ------------------------------------------------------------------------------------

fn effects_of(body: Body) -> Effects {
    Effects { epoch: 2, timestamp: Timestamp::from_millis(1_700_000_000_000), body, anchor: None }
}

/// Decodes a body in an entry with a valid checksum.
fn decoded_body(kind: u8, body: &[u8]) -> Result<Body, DecodeError> {
    let header = [&[FORMAT, kind, 2], &[7u8; 8][..]].concat();
    decoded(&sealed(&[&*header, body].concat())).map(|effects| effects.body)
}

#[test]
fn newer_versions_are_distinguished_from_damage() {
    let mut bytes = content(&effects_of(Body::Tick));
    bytes[1] = 63;
    assert_eq!(decoded(&sealed(&bytes)), Err(DecodeError::NewerKind { found: 63 }));
    bytes[0] = FORMAT + 1;
    let newer = sealed(&bytes);
    assert_eq!(verify(&newer), Ok(()));
    assert_eq!(decoded(&newer), Err(DecodeError::NewerFormat { found: FORMAT + 1 }));
    for error in [DecodeError::NewerKind { found: 63 }, DecodeError::NewerFormat { found: 2 }] {
        assert!(error.to_string().contains("written by a newer version"), "{error}");
    }
}

#[test]
fn unwritten_space_is_damage() {
    for length in 0..64 {
        let zeros = Bytes::from(vec![0; length]);
        assert_eq!(decoded(&zeros), Err(Damaged { bytes: length }.into()));
    }
}

#[test]
fn each_value_has_one_encoding() {
    const RELEASE_HOLD: u8 = 8;
    const WRITTEN: u8 = 2;
    let not_canonical = |result: Result<Body, DecodeError>| {
        assert!(matches!(result, Err(DecodeError::Malformed(Malformed::NotCanonical { .. }))), "{result:?}");
    };
    assert_eq!(decoded_body(RELEASE_HOLD, &[5]), Ok(Body::ReleaseHold { id: 5 }));
    not_canonical(decoded_body(RELEASE_HOLD, &[0x85, 0]));
    assert_eq!(decoded_body(RELEASE_HOLD, &[5, 0]), Err(Malformed::Trailing { bytes: 1 }.into()));
    let most = [[0xff; 9].as_slice(), &[1]].concat();
    assert_eq!(decoded_body(RELEASE_HOLD, &most), Ok(Body::ReleaseHold { id: u64::MAX }));
    for tenth in [2, 0x81] {
        let more = [[0xff; 9].as_slice(), &[tenth, 0]].concat();
        assert_eq!(decoded_body(RELEASE_HOLD, &more), Err(Malformed::TooLarge { bits: 64 }.into()));
    }
    // Two deletions, with keys in order, equal and out of order.
    assert!(decoded_body(WRITTEN, &[0, 0, 2, 1, b'a', 0, 1, b'b', 0]).is_ok());
    not_canonical(decoded_body(WRITTEN, &[0, 0, 2, 1, b'a', 0, 1, b'a', 0]));
    not_canonical(decoded_body(WRITTEN, &[0, 0, 2, 1, b'b', 0, 1, b'a', 0]));
    assert_eq!(decoded_body(WRITTEN, &[0, 2, 0]), Err(Malformed::UnknownFlag { found: 2 }.into()));
}

#[test]
fn counts_and_lengths_beyond_the_input_are_rejected() {
    const WRITTEN: u8 = 2;
    for announced in [&[0x40][..], &[0xff, 0xff, 0xff, 0x7f], &[[0xff; 9].as_slice(), &[1]].concat()] {
        let changes = [&[0, 0], announced, &[0; 32]].concat();
        assert_eq!(decoded_body(WRITTEN, &changes), Err(Malformed::Truncated.into()));
        let key = [&[0, 0, 1], announced, &[0; 32]].concat();
        assert_eq!(decoded_body(WRITTEN, &key), Err(Malformed::Truncated.into()));
        let value = [&[0, 0, 1, 0], announced, &[0; 32]].concat();
        assert_eq!(decoded_body(WRITTEN, &value), Err(Malformed::Truncated.into()));
    }
}

#[test]
#[should_panic(expected = "keys that rise")]
fn a_write_changes_each_key_once() {
    let change = Change::new(Bytes::from_static(b"k"), None);
    let changes = vec![change.clone(), change];
    let _ = encode(&effects_of(Body::Written(Written { changes, deleted: 0, record: None })));
}

// ---- outcomes -----------------------------------------------------------------------------------------

#[test]
fn the_outcome_of_a_write_is_in_its_effects() {
    for (name, effects) in samples() {
        let timestamp = effects.timestamp;
        let failed = |version, value| {
            let outcome = WriteOutcome::ConditionFailed { timestamp, index: 4, version, value };
            (Some(outcome), Some(301))
        };
        let (outcome, number) = match name {
            "written" | "written-of-request" | "commit" => {
                (Some(WriteOutcome::Written { timestamp, deleted: 1 }), Some(300))
            }
            "written-without-session" => (Some(WriteOutcome::Written { timestamp, deleted: 0 }), None),
            "condition-failed" | "condition-failed-of-request" => {
                failed(Timestamp(77), Some(Bytes::from_static(b"other")))
            }
            "condition-failed-absent" => failed(Timestamp::ZERO, None),
            "conflict" => (
                Some(WriteOutcome::Conflict { timestamp, index: 2, key: "k".into(), version: Timestamp(77) }),
                Some(300),
            ),
            "given-up" => (None, Some(302)),
            _ => (None, None),
        };
        assert_eq!(effects.outcome(), outcome, "{name}");
        assert_eq!(effects.record().map(|record| record.number), number, "{name}");
    }
}

// ---- golden bytes -------------------------------------------------------------------------------------

/// Returns an update with every part that one can have.
fn etcd_sample(owner: Option<Owner>) -> Update {
    let metadata = Metadata { create_revision: 4, mod_revision: 300, version: 2, lease: 7 };
    let previous = Some(Previous { id: EventId { revision: 5, position: 1 }, lease: -1 });
    Update {
        revisions: Revisions { current: 300, compacted: 3, threshold: 2, import: Some(9) },
        granted: vec![Grant { id: 7, ttl: 60, owner }, Grant { id: 8, ttl: 2, owner: None }],
        changes: vec![
            etcd::Change { key: "k".into(), put: Some((metadata, "v".into())), previous: None },
            etcd::Change { key: "a".into(), put: None, previous },
        ],
        revoked: vec![-1],
        renewed: vec![6],
    }
}

fn samples() -> Vec<(&'static str, Effects)> {
    let session = Timestamp::from_millis(1_699_999_000_000);
    let record = |number| Record { session, number, acknowledged_below: 299, request: None };
    let of_request = |number| Record { request: Some(Fingerprint(0x1234_5678)), ..record(number) };
    let put = Change::new(Bytes::from_static(b"apple"), Some(Bytes::from_static(b"red")));
    let put_empty = Change::new(Bytes::from_static(b"b"), Some(Bytes::new()));
    let removal = Change::new(Bytes::from_static(b"b\0"), None);
    let written =
        Written { changes: vec![put.clone(), put_empty, removal], deleted: 1, record: Some(record(300)) };
    let failed = ConditionFailed {
        record: record(301),
        index: 4,
        version: Timestamp(77),
        value: Some(Bytes::from_static(b"other")),
    };
    let version = ClusterVersion(2);
    let owner = Some(Owner::named("certificate:CN=app"));
    let added =
        of_transactions(written.clone(), of_request(300), "k".into(), Some("m".into()), Timestamp(77));
    let added = ["conflict", "lock", "commit", "resolve", "forget-commits"].into_iter().zip(added);
    let bodies = [
        ("tick", Body::Tick),
        ("written", Body::Written(written.clone())),
        ("written-without-session", Body::Written(Written { changes: vec![put], deleted: 0, record: None })),
        ("condition-failed", Body::ConditionFailed(failed.clone())),
        (
            "condition-failed-absent",
            Body::ConditionFailed(ConditionFailed {
                version: Timestamp::ZERO,
                value: None,
                ..failed.clone()
            }),
        ),
        ("open-session", Body::OpenSession { owner: None }),
        ("expire-sessions", Body::ExpireSessions { floor: session }),
        ("gc-threshold", Body::GcThreshold { threshold: session }),
        ("hold", Body::Hold { id: 9, timestamp: session, expires: session.next(), owner: None }),
        ("release-hold", Body::ReleaseHold { id: 9 }),
        ("set-cluster-version", Body::SetClusterVersion { version }),
        ("given-up", Body::GivenUp(record(302))),
        ("close-session", Body::CloseSession { session }),
        ("written-of-request", Body::Written(Written { record: Some(of_request(300)), ..written })),
        (
            "condition-failed-of-request",
            Body::ConditionFailed(ConditionFailed { record: of_request(301), ..failed }),
        ),
        ("open-owned-session", Body::OpenSession { owner }),
        ("owned-hold", Body::Hold { id: 9, timestamp: session, expires: session.next(), owner }),
        ("set-policy", Body::SetPolicy { content: Bytes::from_static(b"rules") }),
        ("split", split(Bytes::from_static(b"m"), 3)),
        ("ceiling", Body::Ceiling(Ceiling { timestamp: session, next_range: RangeId(4) })),
        (
            "sessions-used",
            Body::SessionsUsed(vec![SessionUse {
                session,
                last_active: session.next(),
                acknowledged_below: 299,
            }]),
        ),
        ("forget-sessions", Body::ForgetSessions(vec![session])),
        ("followed", Body::Followed { index: LogIndex(5) }),
    ];
    let placed = [
        ("described", described("m".into(), 300, 300)),
        ("described-compressed", described("m".into(), 300, 100)),
        ("set-layout", layout("m".into(), 2)),
        ("pin", Body::Pin(true)),
    ];
    let steps = ["begin-merge", "freeze", "commit-merge", "abort-merge", "thaw"]
        .into_iter()
        .zip(merge_steps(3).map(Body::Merge));
    bodies
        .into_iter()
        .chain(added)
        .chain(placed)
        .chain(steps)
        .chain([("pinned-split", split("m".into(), 4))])
        .chain([("set-layout-with-regions", layout_with_regions("m".into(), 2))])
        .chain([
            ("etcd-unchanged", Body::Etcd(Box::default())),
            ("etcd", Body::Etcd(etcd_sample(owner).into())),
        ])
        .chain(["stage", "resolve-intents"].into_iter().zip(of_intents("v".into(), 2, Timestamp(77))))
        .chain([("row-locks", row_locks("k".into(), Timestamp(77)))])
        .map(|(name, body)| (name, effects_of(body)))
        .collect()
}

#[test]
fn the_bytes_never_change() {
    let mut text = String::new();
    for (name, effects) in samples() {
        write!(text, "{name} ").unwrap();
        for byte in encode(&effects) {
            write!(text, "{byte:02x}").unwrap();
        }
        text.push('\n');
    }
    let same = text == include_str!("golden/effects.txt");
    assert!(same, "golden/effects.txt differs; a new layout needs a new FORMAT:\n{text}");
}

#[test]
fn leases_have_kinds_that_earlier_programs_do_not_know() {
    let (_, plain) = samples().swap_remove(2);
    let mut leased = plain.clone();
    let Body::Written(written) = &mut leased.body else { panic!("no write") };
    written.changes[0].ttl = Ttl::from_millis(300);
    let mut expected = [&content(&plain)[..], b"\x01\x00\xac\x02"].concat();
    expected[1] += 0x40;
    assert_eq!(content(&leased), expected);

    let renewal = Effects { body: Body::KeepAlive(vec!["k".into()]), ..plain };
    assert!(matches!(content(&renewal)[..], [FORMAT, 32, .., 1, 1, b'k']));
    for effects in [leased, renewal] {
        assert_eq!(decode(&encode(&effects)), Ok(effects));
    }
}

#[test]
fn bookmarks_have_a_kind_that_earlier_programs_do_not_know() {
    let bookmark = Box::new(Bookmark { name: "n".into(), timestamp: Timestamp(2), content: "c".into() });
    let effects =
        Effects { body: Body::Bookmark { bookmark, expires: Timestamp(3) }, ..samples().swap_remove(0).1 };
    assert_eq!(content(&effects)[1], 33);
    assert!(content(&effects).ends_with(b"\x01n\x02\0\0\0\0\0\0\0\x01c\x03\0\0\0\0\0\0\0"));
    assert_eq!(decode(&encode(&effects)), Ok(effects));
}

#[test]
fn an_anchor_follows_the_body() {
    let (_, plain) = samples().swap_remove(1);
    let anchored = Effects { anchor: Some(Bytes::from_static(b"b")), ..plain.clone() };
    let mut expected = [&content(&plain)[..], b"\x01b"].concat();
    expected[1] += 0x80;
    assert_eq!(content(&anchored), expected);
}

#[test]
fn the_samples_cover_every_kind() {
    let mut kinds = Vec::new();
    for (name, effects) in samples() {
        let bytes = encode(&effects);
        kinds.push(bytes[1]);
        assert_eq!(decoded(&bytes), Ok(effects), "{name}");
    }
    kinds.dedup();
    assert_eq!(kinds, Vec::from_iter((1..=31).chain(35..=39)));
}
