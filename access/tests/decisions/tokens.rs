//! Tokens of ServiceAccounts.

use access::{Caller, Gate, LastToken, Origin, Port, Refusal, TokenError};
use proto::admin::v1::{MemberTls, Policy};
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
