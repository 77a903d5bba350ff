//! Access to the API server. Every call has a timeout, no call is retried silently, and changes require the lease.

use std::fmt;
use std::time::Duration;

use kube::{Client, Config};
use tokio::time::timeout;

use crate::error::Error;
use crate::lease::Claim;
use crate::objects::{Platform, names};

/// Timeout of a call.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Connects to the Kubernetes cluster in which this process runs, or to the one that `KUBECONFIG` names.
///
/// # Errors
/// Fails if there is no valid configuration.
pub async fn connect() -> Result<Client, Error> {
    let mut config = Config::infer().await.map_err(|error| infer("find the API server", error))?;
    // Every caller has its own back-off. By default, kube would retry each request up to 15 times over many minutes.
    config.default_retry = false;
    config.connect_timeout = Some(Duration::from_secs(5));
    Client::try_from(config).map_err(|error| Error::api("configure the client", error))
}

fn infer(call: &'static str, error: kube::config::InferConfigError) -> Error {
    Error::api(call, kube::Error::InferConfig(error))
}

/// The API server, for changes that are only allowed while the lease is held.
#[derive(Clone)]
pub struct Kube {
    client: Client,
    claim: Claim,
    platform: Platform,
    home: String,
    cluster_domain: String,
}

impl fmt::Debug for Kube {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Kube").field("claim", &self.claim).finish_non_exhaustive()
    }
}

impl Kube {
    /// Combines a client with a claim on the lease. `home` is the namespace of the operator.
    #[must_use]
    pub fn new(client: Client, claim: Claim, home: &str) -> Self {
        let (home, cluster_domain) = (home.to_owned(), names::CLUSTER_DOMAIN.to_owned());
        Self { client, claim, platform: Platform::default(), home, cluster_domain }
    }

    /// Sets the platform, which determines some settings of pods.
    #[must_use]
    pub fn on(self, platform: Platform) -> Self {
        Self { platform, ..self }
    }

    /// Sets the DNS domain of the Kubernetes cluster.
    #[must_use]
    pub fn in_domain(self, cluster_domain: &str) -> Self {
        Self { cluster_domain: cluster_domain.to_owned(), ..self }
    }

    /// Returns the DNS domain of the Kubernetes cluster.
    #[must_use]
    pub fn cluster_domain(&self) -> &str {
        &self.cluster_domain
    }

    /// Returns the namespace of the operator.
    #[must_use]
    pub fn home(&self) -> &str {
        &self.home
    }

    /// Returns the platform.
    #[must_use]
    pub fn platform(&self) -> Platform {
        self.platform
    }

    /// Returns the client for building requests. Await them in [`Kube::read`] or [`Kube::change`].
    #[must_use]
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Returns the claim, for changes that do not go to the API server.
    #[must_use]
    pub fn claim(&self) -> &Claim {
        &self.claim
    }

    /// Awaits a read-only request.
    ///
    /// # Errors
    /// Fails if the request fails or takes too long.
    pub async fn read<T>(
        &self,
        call: &'static str,
        request: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, Error> {
        within(call, request).await
    }

    /// Awaits a request that changes something, if the lease is held and only while it is.
    ///
    /// # Errors
    /// Fails if the lease is not held or is lost in the meantime, or if the request fails or takes too long.
    pub async fn change<T>(
        &self,
        call: &'static str,
        request: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, Error> {
        self.claim.during(within(call, request)).await?
    }
}

/// Awaits a request with a timeout.
///
/// # Errors
/// Fails if the request fails or takes too long.
pub async fn within<T>(
    call: &'static str,
    request: impl Future<Output = kube::Result<T>>,
) -> Result<T, Error> {
    match timeout(TIMEOUT, request).await {
        Ok(result) => result.map_err(|error| Error::api(call, error)),
        Err(_) => Err(Error::Timeout { call, after: TIMEOUT }),
    }
}
