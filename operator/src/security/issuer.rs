//! The keys with which Kubernetes signs the tokens of ServiceAccounts.

use std::time::Duration;

use proto::admin::v1::TokenIssuer;
use serde_json::Value;

use crate::clock;
use crate::kubernetes::Kube;
use crate::live::Live;
use crate::objects::names;

/// How long a response counts. With the pause between passes, the keys are fetched at least once a minute.
const FRESH: Duration = Duration::from_secs(45);
/// Keys may take this much of a policy.
pub(super) const MOST_BYTES: usize = 64 << 10;

/// The last response about the issuer, and its time.
#[derive(Clone, Debug, Default)]
pub struct Issuer(Option<(Result<TokenIssuer, String>, Duration)>);

impl Issuer {
    /// Returns the issuer, or why it is unknown.
    pub(super) async fn get(&mut self, live: Live<'_>) -> Result<TokenIssuer, String> {
        if let Some((response, at)) = &self.0
            && clock::now() < *at + FRESH
        {
            return response.clone();
        }
        let response = fetch(live).await;
        if let Err(why) = &response {
            tracing::warn!(why, "cannot get the keys for tokens; the cluster keeps those that it has");
        }
        self.0 = Some((response.clone(), clock::now()));
        response
    }
}

async fn fetch(live: Live<'_>) -> Result<TokenIssuer, String> {
    let discovery = document(live.kube, "/.well-known/openid-configuration").await?;
    // Not the address in that document, which may be outside the cluster.
    let keys = document(live.kube, "/openid/v1/jwks").await?.to_string();
    let issuer = discovery["issuer"].as_str().unwrap_or_default().to_owned();
    if keys.len() + issuer.len() > MOST_BYTES {
        return Err(format!("they are larger than {} KiB", MOST_BYTES >> 10));
    }
    let issuer = TokenIssuer { issuer, audience: names::service_host(live.cluster), keys };
    access::check_issuer(&issuer).map_err(|error| error.to_string())?;
    Ok(issuer)
}

async fn document(kube: &Kube, path: &str) -> Result<Value, String> {
    let request = http::Request::get(path).body(Vec::new()).map_err(|error| error.to_string())?;
    kube.read("read the token issuer", kube.client().request(request))
        .await
        .map_err(|error| error.to_string())
}
