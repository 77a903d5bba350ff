//! Verifies the tokens of Kubernetes ServiceAccounts: signed JSON Web Tokens (RFC 7519).

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use proto::admin::v1::{Policy, TokenIssuer};
use ring::signature::{self, EcdsaVerificationAlgorithm, RsaPublicKeyComponents, UnparsedPublicKey};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use thiserror::Error;

use crate::caller::{Caller, SERVICE_ACCOUNT};
use crate::mutant::{Mutant, planted};
use crate::rules::Rules;

/// A token is accepted this many seconds before it becomes valid, because the issuer's clock may be ahead.
const EARLY_SECONDS: i64 = 60;

/// Why a token is not accepted. No message quotes the token.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum TokenError {
    /// It was sent without TLS.
    #[error("the token was sent without TLS, so others may know it: connect with TLS, and use a new token")]
    Plain,
    /// It has the wrong form.
    #[error(
        "the credential is not an expiring token of a ServiceAccount: send \"authorization: Bearer TOKEN\""
    )]
    Malformed,
    /// Its key may be so new that it has not arrived yet.
    #[error(
        "the cluster does not know the key that signed the token: if the key is new, try again in a minute"
    )]
    UnknownKey,
    /// Its signature or its issuer is wrong.
    #[error("the token was not signed by the issuer that this cluster trusts")]
    Forged,
    /// It lacks this audience.
    #[error("the token is meant for somebody else: use a projected token with the audience {0:?}")]
    Audience(String),
    /// It is not valid at this time.
    #[error("the token has expired or is not valid yet: read its file again, and check the clocks")]
    Expired,
    /// It was issued for longer than this many seconds.
    #[error("the token was issued for longer than the cluster allows: request one for at most {0} seconds")]
    TooLong(u32),
}

/// A public key. It alone determines the algorithm, so that a token cannot choose a weaker one.
#[derive(Debug)]
enum Key {
    Rsa(RsaPublicKeyComponents<Vec<u8>>),
    Curve(UnparsedPublicKey<Vec<u8>>),
}

#[derive(Deserialize)]
struct KeySet {
    keys: Vec<WebKey>,
}

/// The fields of RFC 7518, section 6.
#[derive(Deserialize, Default)]
#[serde(default)]
struct WebKey {
    kid: String,
    kty: String,
    crv: String,
    n: String,
    e: String,
    x: String,
    y: String,
}

#[derive(Deserialize)]
struct Header {
    #[serde(default)]
    kid: String,
}

#[derive(Deserialize)]
struct Claims {
    iss: String,
    sub: String,
    aud: Audiences,
    exp: i64,
    #[serde(default)]
    nbf: i64,
    iat: Option<i64>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Audiences {
    One(String),
    Several(Vec<String>),
}

fn bytes(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text).ok().filter(|bytes| !bytes.is_empty())
}

fn json<T: DeserializeOwned>(text: &str) -> Result<T, TokenError> {
    bytes(text).and_then(|bytes| serde_json::from_slice(&bytes).ok()).ok_or(TokenError::Malformed)
}

impl Key {
    fn of(key: &WebKey) -> Option<Self> {
        let curve = |algorithm: &'static EcdsaVerificationAlgorithm| {
            // An uncompressed point, as SEC 1 encodes it.
            let point = [vec![4], bytes(&key.x)?, bytes(&key.y)?].concat();
            Some(Self::Curve(UnparsedPublicKey::new(algorithm, point)))
        };
        match (key.kty.as_str(), key.crv.as_str()) {
            ("RSA", _) => Some(Self::Rsa(RsaPublicKeyComponents { n: bytes(&key.n)?, e: bytes(&key.e)? })),
            ("EC", "P-256") => curve(&signature::ECDSA_P256_SHA256_FIXED),
            ("EC", "P-384") => curve(&signature::ECDSA_P384_SHA384_FIXED),
            _ => None,
        }
    }

    fn has_signed(&self, message: &[u8], signature: &[u8]) -> bool {
        match self {
            Self::Rsa(key) => key.verify(&signature::RSA_PKCS1_2048_8192_SHA256, message, signature).is_ok(),
            Self::Curve(key) => key.verify(message, signature).is_ok(),
        }
    }
}

/// Verifies the tokens of one issuer.
#[derive(Debug)]
pub(crate) struct Verifier {
    issuer: String,
    audience: String,
    /// The keys with their ids.
    keys: Vec<(String, Key)>,
}

impl Verifier {
    pub(crate) fn new(issuer: &TokenIssuer) -> Result<Self, &'static str> {
        let TokenIssuer { issuer, audience, keys } = issuer.clone();
        if issuer.is_empty() || audience.is_empty() {
            return Err("issuer and audience must not be empty");
        }
        let set: KeySet = serde_json::from_str(&keys).map_err(|_| "its keys are not a JSON Web Key Set")?;
        let keys: Vec<_> = set.keys.iter().filter_map(|key| Some((key.kid.clone(), Key::of(key)?))).collect();
        if keys.is_empty() {
            return Err("it has no key for RS256, ES256 or ES384");
        }
        Ok(Self { issuer, audience, keys })
    }

    /// Returns the holder of a token, and when the token expires.
    fn verify(&self, authorization: &[u8], max_seconds: u32, now: i64) -> Result<(Caller, i64), TokenError> {
        let parts = || {
            let (scheme, token) = str::from_utf8(authorization).ok()?.split_once(' ')?;
            let (signed, signature) = token.trim().rsplit_once('.')?;
            scheme.eq_ignore_ascii_case("bearer").then_some((
                signed,
                signed.split_once('.')?,
                bytes(signature)?,
            ))
        };
        let (signed, (header, claims), signature) = parts().ok_or(TokenError::Malformed)?;
        let Header { kid } = json(header)?;
        let (_, key) = self.keys.iter().find(|(id, _)| *id == kid).ok_or(TokenError::UnknownKey)?;
        if !key.has_signed(signed.as_bytes(), &signature) {
            return Err(TokenError::Forged);
        }
        let Claims { iss, sub, aud, exp, nbf, iat } = json(claims)?;
        let is_for_us = match aud {
            Audiences::One(audience) => audience == self.audience,
            Audiences::Several(audiences) => audiences.contains(&self.audience),
        };
        if iss != self.issuer {
            return Err(TokenError::Forged);
        }
        if !is_for_us && !planted(Mutant::AudienceIgnored) {
            return Err(TokenError::Audience(self.audience.clone()));
        }
        if now >= exp || now.saturating_add(EARLY_SECONDS) < nbf {
            return Err(TokenError::Expired);
        }
        let issued = iat.map_or(now, |iat| iat.min(now.saturating_add(EARLY_SECONDS)));
        if max_seconds > 0 && exp.saturating_sub(issued) > max_seconds.into() {
            return Err(TokenError::TooLong(max_seconds));
        }
        let account = sub.strip_prefix("system:serviceaccount:").and_then(|account| account.split_once(':'));
        let (namespace, name) = account.ok_or(TokenError::Malformed)?;
        Ok((Caller::Client(format!("{SERVICE_ACCOUNT}{namespace}/{name}").into()), exp))
    }
}

/// Returns the numbers that make up an issuer's keys. Their ids say nothing: another key may get the same one.
pub(crate) fn public_keys(issuer: &TokenIssuer) -> Vec<Vec<u8>> {
    let numbers = |(_, key)| match key {
        Key::Rsa(key) => key.n,
        Key::Curve(key) => key.as_ref().to_vec(),
    };
    Verifier::new(issuer).into_iter().flat_map(|verifier| verifier.keys).map(numbers).collect()
}

/// Verifies the tokens of all issuers of a policy.
#[derive(Debug, Default)]
pub(crate) struct Issuers {
    current: Option<Verifier>,
    /// Each with the time until which it is trusted.
    former: Vec<(Verifier, i64)>,
    /// 0: no limit.
    max_seconds: u32,
}

impl Issuers {
    pub(crate) fn new(policy: &Policy) -> Self {
        let verifier = |issuer: &Option<TokenIssuer>| Verifier::new(issuer.as_ref()?).ok();
        let former = policy.former_token_issuers.iter();
        Self {
            current: verifier(&policy.token_issuer),
            former: former.filter_map(|former| Some((verifier(&former.issuer)?, former.until))).collect(),
            max_seconds: policy.max_token_seconds(),
        }
    }

    /// Returns the holder of a token, and when it stops being accepted.
    fn verify(&self, authorization: &[u8], now: i64) -> Result<(Caller, i64), TokenError> {
        let is_foreign = |verdict: &Result<_, _>| {
            matches!(verdict, Err(TokenError::UnknownKey | TokenError::Forged | TokenError::Audience(_)))
        };
        let current = self.current.as_ref().ok_or(TokenError::UnknownKey)?;
        let verdict = current.verify(authorization, self.max_seconds, now);
        if !is_foreign(&verdict) {
            return verdict;
        }
        let trusted =
            self.former.iter().filter(|(_, until)| now < *until || planted(Mutant::FormerIssuerStays));
        let mut verdicts = trusted.map(|(former, until)| {
            let verdict = former.verify(authorization, self.max_seconds, now);
            verdict.map(|(caller, expires)| (caller, expires.min(*until)))
        });
        verdicts.find(|verdict| !is_foreign(verdict)).unwrap_or(verdict)
    }
}

/// The last valid token on a connection. Checking a signature takes longer than a read, so it is not done for every
/// call. This type has no `Debug`, so that a token cannot get into a log.
#[derive(Default)]
pub struct LastToken(Option<Verified>);

struct Verified {
    authorization: Vec<u8>,
    /// The version of the rules that verified it.
    version: u64,
    caller: Caller,
    expires: i64,
}

impl LastToken {
    /// Returns the holder of the token in an `authorization` header. `now` is in seconds since 1970.
    pub(crate) fn holder(
        &mut self,
        rules: &Rules,
        authorization: &[u8],
        now: i64,
    ) -> Result<Caller, TokenError> {
        if let Some(last) = &self.0
            && is_same(&last.authorization, authorization)
            && (last.version == rules.version() || planted(Mutant::WithdrawnKeyCached))
            && (now < last.expires || planted(Mutant::ExpiredTokenCached))
        {
            return Ok(last.caller.clone());
        }
        let (caller, expires) = rules.issuers.verify(authorization, now)?;
        let (authorization, version) = (authorization.to_vec(), rules.version());
        self.0 = Some(Verified { authorization, version, caller: caller.clone(), expires });
        Ok(caller)
    }
}

/// Compares without stopping at the first difference, because callers behind a proxy share a connection.
fn is_same(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && one.iter().zip(other).fold(0, |differs, (a, b)| differs | (a ^ b)) == 0
}
