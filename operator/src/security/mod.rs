//! Certificates, modes and grants of a cluster. `operator_plan::security` decides on their order.
//!
//! ```text
//!   stored         the Secrets, read at the start of each pass; secret has the helpers for all of them
//!   keyring        the authorities, in the operator's namespace; cleanup deletes them
//!   dial           how the operator connects to nodes
//!   input          the input of the planner
//!   rotation       replaces authorities, and publishes them for clients
//!   supplied       reads and checks the Secrets that the spec names
//!   files          the Secrets of members; custom adds the user's certificates, and client_authorities their overlap
//!   administrator  an administrator's certificate on request; worker has those of the pods that run kvctl
//!   gateways       the certificates and the grant of the SQL gateways; superuser has their password and URI
//!   databases      the Secrets of the databases in the spec
//!   policy         the policy of the cluster, with grants and the token issuer
//!   report         the status
//! ```

mod administrator;
pub mod cleanup;
mod client_authorities;
mod custom;
mod databases;
mod dial;
mod files;
mod gateways;
mod grants;
mod input;
mod issuer;
mod keyring;
mod policy;
mod report;
mod rotation;
mod secret;
mod stored;
mod superuser;
mod supplied;
pub mod worker;

use operator_plan::security::{Findings, Situation, Trouble};

pub use dial::Dialer;
pub use issuer::Issuer;
pub use stored::Stored;

use crate::api::SecurityStatus;
use crate::error::Error;
use crate::events::Events;
use crate::live::Live;
use crate::observe::Observations;

/// Maintains the certificates and the policy of a cluster.
#[derive(Clone, Copy)]
pub struct Security<'a> {
    /// The cluster and its objects.
    pub live: Live<'a>,
    /// What was observed of its members.
    pub observations: &'a Observations,
    /// The publisher of events.
    pub events: &'a Events,
}

/// The outcome of [`Security::run`].
#[derive(Debug, Default)]
pub struct Outcome {
    /// The input of the conditions.
    pub findings: Findings,
    /// The new status. `None`: it stays as it is.
    pub status: Option<SecurityStatus>,
    /// Whether a change is on its way to the members, so that the next pass should come soon.
    pub is_moving: bool,
}

impl Outcome {
    /// Reports a failure, which must not keep the other certificates from being renewed.
    fn note<T>(&mut self, result: Result<T, Error>) -> Option<T> {
        match &result {
            Ok(_) => {}
            Err(error) if error.is_race() => self.is_moving = true,
            Err(error) => self.findings.trouble.push((Trouble::NotMaintained, error.to_string())),
        }
        result.ok()
    }

    /// Reports that the cluster needs a person to correct something, and is not ready until then.
    fn stall(&mut self, trouble: Trouble, why: String) {
        self.findings.waiting.push(why.clone());
        self.findings.trouble.push((trouble, why));
    }

    /// Reports a Secret of the user that cannot be used.
    fn refuse(&mut self, name: &str, why: &str) {
        let why = format!("Secret {name} is not used until it is corrected: {why}");
        if !self.findings.waiting.contains(&why) {
            self.stall(Trouble::InvalidSecret, why);
        }
    }
}

impl Security<'_> {
    /// Does whatever is due. Failures end up in the conditions and never fail the pass, so that they block no repair.
    pub async fn run(self, issuer: &mut Issuer) -> Outcome {
        let (cluster, mut outcome) = (self.live.cluster, Outcome::default());
        if stored::cluster_id(cluster).is_none() || cluster.metadata.deletion_timestamp.is_some() {
            return outcome;
        }
        let policy = self.read_policy().await;
        let situation = input::situation(cluster, self.observations, policy.as_ref().ok());
        outcome.findings.in_effect = situation.weakest();
        let is_kept = self.certify(&situation, &mut outcome).await;
        let mut waiting = match policy {
            Ok(policy) => self.keep_policy(policy, &situation, is_kept, issuer, &mut outcome).await,
            Err(why) => Vec::from_iter(why),
        };
        if waiting.is_empty() {
            waiting.extend(situation.pending());
        }
        // An open cluster that asks for nothing is ready without any of this.
        let (spec, kept) = (&cluster.spec, situation.keep());
        let asks = spec.tls.is_some() || spec.access.is_some() || spec.refines_access();
        if asks || kept.tls_required || kept.access_enforced {
            outcome.findings.waiting.extend(waiting);
        }
        outcome
    }

    /// Maintains all Secrets. Returns whether they have what [`Situation::keep`] returns.
    async fn certify(self, situation: &Situation, outcome: &mut Outcome) -> bool {
        let stored = match &self.observations.stored {
            Ok(stored) if stored.members.is_empty() => return true,
            // The cluster got its id since, so the Secrets may be those of an earlier one.
            Ok(stored) if stored.cluster_id.as_ref() != stored::cluster_id(self.live.cluster) => {
                return false;
            }
            Ok(stored) => stored,
            Err(why) => {
                outcome.findings.trouble.push((Trouble::NotMaintained, why.clone()));
                return false;
            }
        };
        let rotated = self.rotate(stored, situation.keep(), outcome).await;
        let Some((keyring, trust)) = outcome.note(rotated) else { return false };
        if trust.signer().is_none() {
            return false;
        }
        let custom = self.custom(stored, &trust, outcome).await;
        let is_kept = self.keep_files(stored, &keyring, &trust, &custom, outcome).await;
        outcome.note(self.keep_administrator(&keyring, &trust).await);
        let databases = self.keep_databases(&keyring, outcome).await;
        let databases = outcome.note(databases).unwrap_or_default();
        outcome.note(self.keep_gateways(&keyring, &trust, databases).await);
        let kept = self.keep_superuser(&keyring, outcome).await;
        outcome.note(kept);
        report::add(self, &keyring, &trust, &custom, outcome);
        is_kept
    }
}
