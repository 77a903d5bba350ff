//! Requests against prefixes.

use access::{Caller, Refusal};
use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proto::admin::v1::{AccessMode, MemberTls, Policy, Verb};
use proto::v1::batch_item::Request;
use proto::v1::operation::Kind;
use proto::v1::*;

use crate::{APP, START, app, enforced, gate, grant, runner};

/// The bytes of keys and prefixes: neighbours, both ends, and some that are not text.
const BYTES: [u8; 5] = [0, b'a', b'b', 0xfe, 0xff];

fn key() -> impl Strategy<Value = Bytes> {
    vec(select(&BYTES[..]), 0..3).prop_map(Bytes::from)
}

/// Returns keys that stand for all keys, because one of them lies in each gap between those above.
fn universe() -> Vec<Vec<u8>> {
    let bytes = [&BYTES[..], &[1, b'c']].concat();
    let longer = |keys: &Vec<Vec<u8>>| {
        keys.iter().flat_map(|key| bytes.iter().map(|byte| [key, &[*byte][..]].concat())).collect()
    };
    std::iter::successors(Some(vec![Vec::new()]), |keys| Some(longer(keys))).take(3).flatten().collect()
}

fn get(key: impl Into<Bytes>) -> Request {
    Request::Get(GetRequest { key: key.into(), ..Default::default() })
}

#[test]
pub(crate) fn a_request_passes_exactly_if_all_its_keys_are_granted() {
    let subjects = select(&[APP, APP, "anonymous", "certificate:CN=other"][..]);
    let grants = vec((subjects, select(&[Verb::Read, Verb::Write][..]), vec(key(), 1..4)), 0..5);
    let universe = universe();
    let checked = runner().run(&(grants, key(), key()), |(grants, one, other)| {
        let may = |verb, key: &[u8]| {
            let mut own =
                grants.iter().filter(|(subject, given, _)| *given == verb && !subject.ends_with("other"));
            own.any(|(.., prefixes)| prefixes.iter().any(|prefix| key.starts_with(prefix)))
        };
        let within = |key: &&Vec<u8>| one <= key[..] && (other.is_empty() || other > key[..]);
        let may_all = |verb| may(verb, &one) && universe.iter().filter(within).all(|key| may(verb, key));
        let (key, end) = (|| one.clone(), || other.clone());
        let write = |conditions, kind| {
            Request::Write(WriteRequest {
                conditions,
                operations: vec![Operation { kind: Some(kind) }],
                ..Default::default()
            })
        };
        let (reads, writes) = (may(Verb::Read, &one), may(Verb::Write, &one));
        let claim =
            |end| Request::Claim(ClaimRequest { key: key(), end, shared: true, ..Default::default() });
        let unchanged = |end| {
            let test = Some(condition::Test::Unchanged(Unchanged { since: 1, end }));
            Request::Write(WriteRequest {
                conditions: vec![Condition { key: key(), test }],
                ..Default::default()
            })
        };
        let owner = || Some(LockOwner { record: key(), opened: 1 });
        let stage =
            |keys, spans| Request::Stage(StageRequest { owner: owner(), keys, spans, ..Default::default() });
        let locks_all = may_all(Verb::Read) && may_all(Verb::Write);
        let cases = [
            (
                stage(vec![StagedKey { key: end(), ..Default::default() }], vec![]),
                reads && writes && may(Verb::Read, &other) && may(Verb::Write, &other),
            ),
            (stage(vec![], vec![StagedSpan { start: key(), end: end() }]), locks_all),
            (
                Request::Resolve(ResolveRequest {
                    owner: owner(),
                    start: key(),
                    end: end(),
                    ..Default::default()
                }),
                locks_all,
            ),
            (unchanged(None), reads),
            (unchanged(Some(end())), may_all(Verb::Read)),
            (claim(None), writes),
            (claim(Some(end())), may_all(Verb::Write)),
            (Request::ReleaseClaims(ReleaseClaimsRequest { key: key(), ..Default::default() }), writes),
            (get(key()), reads),
            (
                Request::Scan(ScanRequest { start: key(), end: end(), ..Default::default() }),
                may_all(Verb::Read),
            ),
            (Request::Put(PutRequest { key: key(), ..Default::default() }), writes),
            (Request::Delete(DeleteRequest { key: key(), ..Default::default() }), writes),
            (
                Request::ConditionalPut(ConditionalPutRequest { key: key(), ..Default::default() }),
                reads && writes,
            ),
            (
                Request::DeleteRange(DeleteRangeRequest { start: key(), end: end(), ..Default::default() }),
                may_all(Verb::Write),
            ),
            (
                write(vec![], Kind::DeleteRange(DeleteRangeOperation { start: key(), end: end() })),
                may_all(Verb::Write),
            ),
            (write(vec![], Kind::Delete(DeleteOperation { key: key() })), writes),
            (
                write(
                    vec![Condition { key: end(), test: None }],
                    Kind::Put(PutOperation { key: key(), value: end() }),
                ),
                writes && may(Verb::Read, &other),
            ),
        ];
        let policy = enforced(
            grants.iter().map(|(subject, verb, prefixes)| grant(subject, *verb, prefixes.clone())).collect(),
        );
        let gate = gate(1, policy, MemberTls::Only);
        for (request, expected) in cases {
            prop_assert_eq!(gate.check(&app(), &request).is_ok(), expected, "{:?}", request);
            prop_assert_eq!(
                gate.check_forwarded(APP, &request, START).is_ok(),
                expected,
                "forwarded {:?}",
                request
            );
        }
        Ok(())
    });
    checked.unwrap();
}

#[test]
pub(crate) fn forwarded_requests_need_a_name_once_access_is_enforced() {
    let policy = enforced(vec![grant("anonymous", Verb::Read, [""])]);
    let checked = |stage| gate(1, policy.clone(), stage).check_forwarded("", &get("k"), START);
    assert_eq!(checked(MemberTls::Used), Ok(Caller::Anonymous));
    assert_eq!(checked(MemberTls::Only), Err(Refusal::Nameless));
}

#[test]
pub(crate) fn a_watch_ends_with_the_right_to_any_of_its_keys() {
    let read = Request::Changes(ChangesRequest { start: "a".into(), end: "c".into(), ..Default::default() });
    let granted = |prefixes: &[&'static str]| {
        let policy = enforced(vec![grant(APP, Verb::Read, prefixes.iter().copied())]);
        gate(1, policy, MemberTls::Only).check_response(&app(), &read).is_ok()
    };
    assert!(granted(&["a", "b"]));
    assert!(!granted(&["a"]));
}

#[test]
fn leases_need_the_right_to_write() {
    let kind = Some(Kind::PutWithTtl(PutWithTtlOperation { key: "k".into(), ..Default::default() }));
    let put = Request::Write(WriteRequest { operations: vec![Operation { kind }], ..Default::default() });
    let keep_alive = Request::KeepAlive(KeepAliveRequest { key: "k".into(), ..Default::default() });
    for verb in [Verb::Read, Verb::Write] {
        let gate = gate(1, enforced(vec![grant(APP, verb, ["k"])]), MemberTls::Only);
        assert_eq!([&put, &keep_alive].map(|of| gate.check(&app(), of).is_ok()), [verb == Verb::Write; 2]);
    }
}

#[test]
fn only_enforced_refuses_and_only_open_does_not_count() {
    let checked = |mode: AccessMode, stage| {
        let verdict =
            gate(1, Policy { access: mode.into(), ..Policy::default() }, stage).check(&app(), &get("k"));
        verdict.ok().map(|missing| missing.is_some())
    };
    assert_eq!(checked(AccessMode::Open, MemberTls::Only), Some(false));
    assert_eq!(checked(AccessMode::Report, MemberTls::Only), Some(true));
    assert_eq!(checked(AccessMode::Enforced, MemberTls::Used), Some(true));
    assert_eq!(checked(AccessMode::Enforced, MemberTls::Only), None);
}

#[test]
fn a_refusal_is_one_short_line() {
    let gate = gate(1, enforced(Vec::new()), MemberTls::Only);
    let message =
        gate.check(&Caller::certified("CN=a\nb"), &get(vec![b'\n'; 4_096])).unwrap_err().to_string();
    assert!(
        message.starts_with(r#"certificate:CN=a\nb may not read "\n"#) && message.len() < 300,
        "{message}"
    );
}

#[test]
fn the_first_readable_key_skips_what_is_not_granted() {
    let grants = vec![
        grant(APP, Verb::Read, ["b/", "f/"]),
        grant(APP, Verb::Write, ["c/"]),
        grant("anonymous", Verb::Read, ["d/"]),
    ];
    let gate = gate(1, enforced(grants), MemberTls::Only);
    for (from, first) in [("", Some("b/")), ("b/x", Some("b/x")), ("c/x", Some("d/")), ("g", None)] {
        assert_eq!(gate.first_readable(&app(), from.as_bytes()), first.map(str::as_bytes), "{from}");
    }
    assert_eq!(gate.first_readable(&Caller::Local, b"g"), Some(&b"g"[..]));
}
