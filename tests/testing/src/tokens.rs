//! Signs tokens as the API server of Kubernetes does.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use proto::admin::v1::TokenIssuer;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};

/// An issuer with one new key.
#[derive(Debug)]
pub struct Issuer {
    key_id: &'static str,
    key: EcdsaKeyPair,
}

impl Issuer {
    const NAME: &str = "https://issuer.test";
    const AUDIENCE: &str = "kv.data.svc";

    /// Makes a key with this id.
    #[must_use]
    pub fn new(key_id: &'static str) -> Self {
        let random = SystemRandom::new();
        let key = EcdsaKeyPair::generate_pkcs8(&ES256, &random).unwrap();
        Self { key_id, key: EcdsaKeyPair::from_pkcs8(&ES256, key.as_ref(), &random).unwrap() }
    }

    /// Returns what a policy needs to trust this issuer.
    #[must_use]
    pub fn public(&self) -> TokenIssuer {
        let point = self.key.public_key().as_ref();
        let [x, y] = [&point[1..33], &point[33..]].map(|half| URL_SAFE_NO_PAD.encode(half));
        let keys = json!({"keys": [{"kid": self.key_id, "kty": "EC", "crv": "P-256", "x": x, "y": y}]});
        TokenIssuer { issuer: Self::NAME.into(), audience: Self::AUDIENCE.into(), keys: keys.to_string() }
    }

    /// Signs a token for `serviceaccount:data/app`. `expires` is in seconds since 1970, and `claims` replace the usual
    /// ones.
    #[must_use]
    pub fn token(&self, expires: i64, claims: &[(&str, Value)]) -> String {
        let subject = "system:serviceaccount:data:app";
        let mut all = json!({"iss": Self::NAME, "aud": [Self::AUDIENCE], "sub": subject, "exp": expires});
        for (name, value) in claims {
            all[name] = value.clone();
        }
        let parts = [json!({"alg": "ES256", "kid": self.key_id}), all];
        let signed = parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = self.key.sign(&SystemRandom::new(), signed.as_bytes()).unwrap();
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
    }
}
