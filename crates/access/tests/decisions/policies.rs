//! Mistakes in policies.

use access::{Caller, check_policy, locks_out};
use proto::admin::v1::{Grant, Policy, TlsMode, TokenIssuer, Verb};

use crate::{APP, app, enforced, grant};

#[test]
fn mistakes_are_named() {
    let good = || grant(APP, Verb::Read, ["a"]);
    assert_eq!(check_policy(&enforced(vec![good()])), Ok(()));
    let cases = [
        (enforced(vec![good(), good()]), "appears twice"),
        (enforced(vec![Grant { prefixes: Vec::new(), ..good() }]), "at least one prefix"),
        (enforced(vec![Grant { verbs: vec![1, 9], ..good() }]), "etcd-write or admin"),
        (enforced(vec![grant("anonymous", Verb::Admin, [""])]), "everybody"),
        (enforced(vec![grant(APP, Verb::Read, [vec![0; 1 << 20]])]), "too large"),
        (Policy { tls: TlsMode::Off.into(), ..enforced(Vec::new()) }, "while TLS is off"),
        (Policy { access: 9, ..Policy::default() }, "does not know"),
        (Policy { token_issuer: Some(TokenIssuer::default()), ..Policy::default() }, "issuer"),
    ];
    let subjects =
        ["app", "local", "member:1", "certificate:", "certificate:cn=app", "serviceaccount:data/*"];
    let subjects =
        subjects.map(|subject| (enforced(vec![grant(subject, Verb::Read, [""])]), "not a subject"));
    for (policy, expected) in cases.into_iter().chain(subjects) {
        let error = check_policy(&policy).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_policy_that_its_author_could_not_take_back_is_recognised() {
    assert!(locks_out(&Policy { tls: TlsMode::Required.into(), ..Policy::default() }, &Caller::Anonymous));
    assert!(locks_out(&Policy::default(), &Caller::Anonymous));
    assert!(locks_out(&enforced(Vec::new()), &app()));
    assert!(!locks_out(&enforced(vec![grant(APP, Verb::Admin, [""])]), &app()));
    assert!(!locks_out(&enforced(Vec::new()), &Caller::Operator));
}
