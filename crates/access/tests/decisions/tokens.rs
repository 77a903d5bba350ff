//! Tokens of ServiceAccounts.

use access::{Caller, Gate, LastToken, Origin, Port, Refusal, TokenError, succeed};
use proto::admin::v1::{MemberTls, Policy, TokenIssuer};
use testing::Issuer;

use crate::{enforced, gate};

const NOW: i64 = 1_000;
const LATER: i64 = 2_000;
const TLS: Origin = Origin::Secure(Caller::Anonymous);

fn trusting(version: u64, issuer: &Issuer) -> Gate {
    gate(version, Policy { token_issuer: Some(issuer.public()), ..enforced(Vec::new()) }, MemberTls::Only)
}

fn identify(gate: &Gate, origin: &Origin, token: &str) -> Result<Caller, Refusal> {
    gate.identify(origin, format!("bearer {token}").as_bytes(), &mut LastToken::default(), NOW)
}

#[test]
pub(crate) fn wrong_tokens_are_refused_with_their_cause() {
    let issuer = Issuer::new("one");
    let (gate, good) = (trusting(1, &issuer), issuer.token(LATER, &[]));
    for token in [&good, &issuer.token(LATER, &[("aud", "kv.data.svc".into()), ("nbf", (NOW + 5).into())])] {
        assert_eq!(identify(&gate, &TLS, token).unwrap().to_string(), "serviceaccount:data/app");
    }
    assert_eq!(identify(&gate, &Origin::Plain(Port::Client), &good), Err(TokenError::Plain.into()));
    let cases = [
        (issuer.token(NOW, &[]), TokenError::Expired),
        (issuer.token(LATER, &[("nbf", 1_500.into())]), TokenError::Expired),
        (issuer.token(LATER, &[("aud", ["api"].into())]), TokenError::Audience("kv.data.svc".into())),
        (issuer.token(LATER, &[("aud", ().into())]), TokenError::Malformed),
        (issuer.token(LATER, &[("exp", ().into())]), TokenError::Malformed),
        (issuer.token(LATER, &[("sub", "admin".into())]), TokenError::Malformed),
        (issuer.token(LATER, &[("iss", "other".into())]), TokenError::Forged),
        (Issuer::new("one").token(LATER, &[]), TokenError::Forged),
        (Issuer::new("two").token(LATER, &[]), TokenError::UnknownKey),
    ];
    for (token, error) in cases {
        assert_eq!(identify(&gate, &TLS, &token), Err(error.into()));
    }
}

#[test]
fn no_shortened_or_changed_token_is_accepted() {
    let issuer = Issuer::new("one");
    let (gate, good) = (trusting(1, &issuer), issuer.token(LATER, &[]));
    for at in 0..good.len() {
        let other = if good[at..].starts_with('A') { "Q" } else { "A" };
        for token in [&good[..at], &[&good[..at], other, &good[at + 1..]].concat()] {
            assert!(identify(&gate, &TLS, token).is_err(), "{token}");
        }
    }
}

#[test]
pub(crate) fn a_known_token_ends_like_a_new_one() {
    let issuer = Issuer::new("one");
    let (gate, token) = (trusting(1, &issuer), format!("Bearer {}", issuer.token(LATER, &[])));
    let mut last = LastToken::default();
    let mut again = |gate: &Gate, now| gate.identify(&TLS, token.as_bytes(), &mut last, now).map(drop);
    assert_eq!(again(&gate, NOW), Ok(()));
    assert_eq!(again(&gate, LATER), Err(TokenError::Expired.into()));
    assert_eq!(again(&trusting(2, &Issuer::new("two")), NOW), Err(TokenError::UnknownKey.into()));
}

#[test]
fn a_cluster_without_an_access_mode_ignores_the_header() {
    assert_eq!(
        identify(&Gate::default(), &Origin::Plain(Port::Client), "for-a-proxy"),
        Ok(Caller::Anonymous)
    );
}

const DAY: i64 = 86_400;

/// Returns the policy after each of these issuers was set at `NOW`.
fn after_issuers(issuers: impl IntoIterator<Item = Option<TokenIssuer>>) -> Policy {
    let next = |before, token_issuer| succeed(&before, Policy { token_issuer, ..Policy::default() }, NOW);
    issuers.into_iter().fold(enforced(Vec::new()), next)
}

fn renamed(issuer: &Issuer, name: &str) -> Option<TokenIssuer> {
    Some(TokenIssuer { issuer: name.into(), ..issuer.public() })
}

#[test]
pub(crate) fn a_replaced_issuer_is_trusted_for_a_day() {
    let (old, new) = (Issuer::new("one"), Issuer::new("two"));
    let other_audience = Some(TokenIssuer { audience: "other".into(), ..old.public() });
    let token = format!("Bearer {}", old.token(9 * DAY, &[]));
    for successors in [
        vec![renamed(&old, "new")],
        vec![other_audience],
        vec![renamed(&new, "misspelt"), renamed(&new, "new"), renamed(&new, "new")],
    ] {
        let policy = after_issuers([Some(old.public())].into_iter().chain(successors));
        let (gate, mut last) = (gate(1, policy.clone(), MemberTls::Only), LastToken::default());
        let mut is_accepted = |now| gate.identify(&TLS, token.as_bytes(), &mut last, now).is_ok();
        assert_eq!([NOW, NOW + DAY, NOW + 2 * DAY].map(&mut is_accepted), [true, true, false]);
        assert_eq!(identify(&gate, &TLS, &old.token(NOW, &[])), Err(TokenError::Expired.into()));
        assert!(identify(&gate, &TLS, &Issuer::new("one").token(LATER, &[])).is_err());
        assert_eq!(succeed(&policy, policy.clone(), NOW + DAY), policy, "the time does not begin again");
        assert_eq!(succeed(&policy, policy.clone(), NOW + 2 * DAY).former_token_issuers, []);
    }
    let many = after_issuers((0..9).map(|number| renamed(&old, &number.to_string())));
    assert_eq!(many.former_token_issuers.len(), 3);
}

#[test]
pub(crate) fn withdrawn_keys_and_removed_issuers_end_at_once() {
    let (old, new) = (Issuer::new("one"), Issuer::new("two"));
    for successors in [
        vec![Some(new.public())],
        vec![renamed(&old, "new"), renamed(&new, "new")],
        vec![renamed(&new, "new"), None, renamed(&new, "new")],
        vec![Some(TokenIssuer { audience: "other".into(), ..new.public() })],
    ] {
        let policy = after_issuers([Some(old.public())].into_iter().chain(successors));
        let refusal = identify(&gate(1, policy, MemberTls::Only), &TLS, &old.token(LATER, &[]));
        assert_eq!(refusal, Err(TokenError::UnknownKey.into()));
    }
    let same_id =
        after_issuers([Some(old.public()), renamed(&old, "new"), renamed(&Issuer::new("one"), "new")]);
    assert!(identify(&gate(1, same_id, MemberTls::Only), &TLS, &old.token(LATER, &[])).is_err());
}

#[test]
fn a_token_that_was_issued_for_too_long_is_refused_all_its_life() {
    let issuer = Issuer::new("one");
    let limited = Policy { max_token_seconds: Some(600), ..after_issuers([Some(issuer.public())]) };
    let verdict = |limit, expires, issued: Option<i64>| {
        let policy = succeed(&limited, Policy { max_token_seconds: limit, ..limited.clone() }, NOW);
        let token = issuer.token(expires, &[("iat", issued.into())]);
        identify(&gate(1, policy, MemberTls::Only), &TLS, &token).map(drop)
    };
    for issued in [Some(NOW), Some(NOW + 5), None] {
        assert_eq!(verdict(None, issued.unwrap_or(NOW) + 600, issued), Ok(()));
    }
    for (expires, issued) in [(NOW + 601, None), (NOW + 1, Some(NOW - 600)), (DAY + 1, Some(DAY))] {
        assert_eq!(verdict(None, expires, issued), Err(TokenError::TooLong(600).into()));
        assert_eq!(verdict(Some(0), expires, issued), Ok(()));
    }
}
