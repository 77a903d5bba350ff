//! Leader election between operators, through a Lease. client-go provides this, but kube does not.

mod claim;
mod elector;

use std::pin::pin;
use std::time::Instant;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, ObjectMeta, PostParams};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

pub use claim::{Claim, NotHeld};
pub use elector::{Decision, Elector};
pub use operator_plan::Timing;

use crate::clock;
use crate::error::Error;

/// The default name of the Lease.
pub const NAME: &str = "kvcluster-operator";

/// A participant in the election.
pub struct Election {
    leases: Api<Lease>,
    /// The name of the Lease. Operators with the same name compete with each other.
    name: String,
    elector: Elector,
    timing: Timing,
    held_until: watch::Sender<Option<Instant>>,
    /// The last known state of the Lease on the server.
    lease: Option<Lease>,
}

/// Why the election ended.
#[derive(thiserror::Error, Clone, PartialEq, Eq, Debug)]
pub enum Lost {
    /// Another process holds the lease.
    #[error("{holder} holds the lease now")]
    Taken {
        /// The identity of that process.
        holder: String,
    },
    /// Another process may hold the lease.
    #[error("the lease was not renewed in time")]
    NotRenewed,
}

impl Election {
    /// Creates a participant for the Lease `name` in `namespace`.
    #[must_use]
    pub fn new(
        client: kube::Client,
        namespace: &str,
        name: String,
        identity: String,
        timing: Timing,
        held_until: watch::Sender<Option<Instant>>,
    ) -> Self {
        let elector = Elector::new(identity, timing);
        Self { leases: Api::namespaced(client, namespace), name, elector, timing, held_until, lease: None }
    }

    /// Takes the lease as soon as possible and keeps renewing it until `stop`, then releases it.
    ///
    /// # Errors
    /// Fails if the lease is lost. The process must then end without making another change.
    pub async fn run(mut self, stop: impl Future<Output = ()>) -> Result<(), Lost> {
        let mut stop = pin!(stop);
        loop {
            let began = Instant::now();
            match timeout(self.timing.attempt, self.attempt()).await {
                Ok(Ok(true)) => self.extend(began),
                Ok(Ok(false)) => {}
                Ok(Err(error)) => {
                    self.lease = None;
                    tracing::warn!(%error, "cannot read or write the lease");
                }
                Err(_) => {
                    self.lease = None;
                    tracing::warn!("timed out reading or writing the lease");
                }
            }
            if let Some(lost) = self.lost() {
                // Abandon changes in progress: the lease may have been taken long before it would have expired.
                self.held_until.send_replace(None);
                return Err(lost);
            }
            tokio::select! {
                () = sleep(self.timing.retry) => {}
                () = &mut stop => {
                    self.release().await;
                    return Ok(());
                }
            }
        }
    }

    fn extend(&mut self, began: Instant) {
        if self.held_until.borrow().is_none() {
            tracing::info!("acquired the lease: this operator is now active");
        }
        self.held_until.send_replace(Some(began + self.timing.renew_deadline));
    }

    fn lost(&self) -> Option<Lost> {
        let until = (*self.held_until.borrow())?;
        let spec = self.lease.as_ref().and_then(|lease| lease.spec.as_ref());
        match spec {
            Some(spec) if !self.elector.holds(spec) => {
                let holder = spec.holder_identity.clone().unwrap_or_else(|| "nobody".to_owned());
                Some(Lost::Taken { holder })
            }
            _ => (Instant::now() >= until).then_some(Lost::NotRenewed),
        }
    }

    /// Reads the lease if it is not known, and writes it if allowed. Returns whether this process holds it.
    async fn attempt(&mut self) -> Result<bool, Error> {
        let mine = |lease: &&Lease| lease.spec.as_ref().is_some_and(|spec| self.elector.holds(spec));
        // The holder knows what it wrote last. If somebody else has written since, the server reports a conflict.
        let current = match self.lease.as_ref().filter(mine) {
            Some(lease) => Some(lease.clone()),
            None => self.leases.get_opt(&self.name).await.map_err(|error| Error::api("get Lease", error))?,
        };
        let is_held = self.held_until.borrow().is_some();
        let spec = current.as_ref().map(|lease| lease.spec.clone().unwrap_or_default());
        if is_held && !spec.as_ref().is_some_and(|spec| self.elector.holds(spec)) {
            // A process that has lost the lease never takes it again: its caches and plans are outdated.
            self.lease = Some(current.unwrap_or_default());
            return Ok(false);
        }
        match self.elector.decide(spec.as_ref(), clock::now(), Timestamp::now()) {
            Decision::Wait => {
                self.lease = current;
                Ok(false)
            }
            Decision::Write(spec) => {
                let mut lease = current.unwrap_or_else(|| Lease {
                    metadata: ObjectMeta { name: Some(self.name.clone()), ..ObjectMeta::default() },
                    ..Lease::default()
                });
                lease.spec = Some(spec);
                self.write(lease).await
            }
        }
    }

    /// Writes the lease. Returns false if somebody else has written it since it was read.
    async fn write(&mut self, lease: Lease) -> Result<bool, Error> {
        let parameters = PostParams::default();
        let written = if lease.metadata.resource_version.is_some() {
            self.leases.replace(&self.name, &parameters, &lease).await
        } else {
            self.leases.create(&parameters, &lease).await
        };
        match written {
            Ok(lease) => {
                self.lease = Some(lease);
                Ok(true)
            }
            Err(kube::Error::Api(status)) if status.is_conflict() || status.is_already_exists() => {
                self.lease = None;
                Ok(false)
            }
            Err(error) => Err(Error::api("write Lease", error)),
        }
    }

    /// Lets another process take the lease immediately. Must only be called once no changes are in progress.
    async fn release(mut self) {
        self.held_until.send_replace(None);
        let Some(mut lease) = self.lease.take() else { return };
        let Some(spec) = lease.spec.take().filter(|spec| self.elector.holds(spec)) else { return };
        lease.spec = Some(self.elector.released(&spec));
        match timeout(self.timing.attempt, self.write(lease)).await {
            Ok(Ok(_)) => tracing::info!("released the lease"),
            Ok(Err(error)) => tracing::warn!(%error, "cannot release the lease: it will expire"),
            Err(_) => tracing::warn!("timed out releasing the lease: it will expire"),
        }
    }
}
