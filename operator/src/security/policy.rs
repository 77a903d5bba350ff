//! Keeps the policy in the replicated state equal to the spec, the KvAccess objects and the token issuer.

use std::time::Duration;

use kube::{Resource, ResourceExt};
use operator_plan::Uid;
use operator_plan::security::{Access, Modes, Situation, Tls, Trouble};
use proto::admin::v1 as pb;

use super::grants::Grants;
use super::{Issuer, Outcome, Security, gateways, input};
use crate::admin::Node;
use crate::api::{KvCluster, TOKEN_HOURS};
use crate::error::Error;
use crate::live::described;

impl Security<'_> {
    fn leader(self) -> Option<Node> {
        self.observations.members.get(&self.observations.leader_at()?)?.node.clone()
    }

    /// Returns the leader's policy, or else what the cluster has to wait for, unless that is reported elsewhere.
    pub(super) async fn read_policy(self) -> Result<pb::GetPolicyResponse, Option<String>> {
        let spec = &self.live.cluster.spec;
        let leader = self.leader().ok_or(None)?;
        if self.observations.leader_status().is_none_or(|status| status.security.is_none()) {
            let why = "this version of kv-node has neither TLS nor access control: upgrade spec.image";
            return Err((spec.asks_for_tls() || spec.refines_access()).then(|| why.to_owned()));
        }
        leader.policy().await.map_err(|error| Some(error.to_string()))
    }

    /// Changes the policy if it differs. `is_kept`: whether the Secrets are prepared for other modes. Returns what the
    /// cluster has to wait for.
    pub(super) async fn keep_policy(
        self,
        found: pb::GetPolicyResponse,
        situation: &Situation,
        is_kept: bool,
        issuer: &mut Issuer,
        outcome: &mut Outcome,
    ) -> Vec<String> {
        let spec = &self.live.cluster.spec;
        let (mut stored, status) = (found.policy.unwrap_or_default(), found.status.unwrap_or_default());
        let (mut wanted, mut waiting) = (stored.clone(), Vec::new());
        let (grants, issuer) = (Grants::list(self.live).await, issuer.get(self.live).await);
        let version = self.observations.leader_status().map_or(0, |status| status.cluster_version);
        if !spec.paused {
            wanted.audit = spec.audit;
            wanted.grants = grants.as_ref().map_or(wanted.grants, |grants| grants.valid(version));
            wanted.grants.retain(|grant| *grant != gateways::grant());
            wanted.grants.extend(spec.sql.as_ref().map(|_| gateways::grant()));
            let limit = spec.max_token_lifetime.map(|time| Duration::from(time).as_secs());
            let limit = limit.map(|seconds| u32::try_from(seconds).unwrap_or(u32::MAX));
            let default = if self.live.cluster.runs_earlier_version() { 0 } else { TOKEN_HOURS * 3_600 };
            if found.limits_tokens {
                let limit = limit.unwrap_or(default);
                if limit != stored.max_token_seconds() {
                    wanted.max_token_seconds = Some(limit);
                }
            } else if limit.is_some() {
                waiting.push("this version of kv-node cannot limit tokens: upgrade spec.image".to_owned());
            }
        }
        // Like certificates, keys are renewed even while the cluster is paused.
        wanted.token_issuer = issuer.clone().ok().or(wanted.token_issuer);
        let mut stale_keys = issuer.clone().err();
        let lacking = match (&grants, issuer) {
            (Err(error), _) => Some(format!(
                "the grants stay as they are, because KvAccess objects cannot be listed (is their CRD installed?): {error}"
            )),
            (_, Err(why)) if wanted.token_issuer.is_none() && names_service_accounts(&wanted) => {
                Some(format!("the keys for tokens are unknown: {why}"))
            }
            _ => None,
        };
        // Grants must be revocable whatever happens to Secrets, so only the modes wait for these.
        let asked = Situation {
            wanted: if is_kept { situation.wanted } else { Modes::default() },
            ..situation.clone()
        };
        let request = asked.request(lacking.is_none());
        let modes = request.modes.over(input::modes(&stored));
        let grants_count =
            [modes.access, situation.wanted.access].into_iter().flatten().any(|mode| mode != Access::Open);
        waiting.extend(lacking.filter(|_| grants_count));
        waiting.extend(request.held.map(str::to_owned));
        waiting.extend((!is_kept).then(|| "waiting for the Secrets of the cluster to be written".to_owned()));
        waiting
            .extend(Some(status.waiting_for).filter(|why| !why.is_empty() && situation.pending().is_some()));

        let needs_keys = needs_keys(&wanted);
        if wanted != stored || modes != input::modes(&stored) {
            match self.set_policy(wanted.clone(), request.modes, status.policy_version).await {
                Ok(()) => (stored, outcome.is_moving) = (wanted, true),
                Err(error) => {
                    if wanted.token_issuer != stored.token_issuer && !error.is_race() {
                        stale_keys = Some(error.to_string());
                    }
                    waiting.push(error.to_string());
                }
            }
        }
        if let Some(why) = stale_keys.filter(|_| needs_keys) {
            let why = format!(
                "tokens will be refused once Kubernetes signs with a new key: cannot refresh the keys: {why}"
            );
            outcome.findings.trouble.push((Trouble::TokenKeysNotRefreshed, why));
        }
        if let Ok(grants) = grants {
            match grants.report(self.live, &stored.grants, version).await {
                Ok(has_changed) => outcome.is_moving |= has_changed,
                Err(error) if error.is_race() => {}
                Err(error) => tracing::warn!(%error, "cannot report on a KvAccess"),
            }
        }
        waiting
    }

    async fn set_policy(self, mut policy: pb::Policy, modes: Modes, replaces: u64) -> Result<(), Error> {
        let (cluster, name) = (self.live.cluster, self.live.cluster.name_any());
        // An outdated spec from the cache must never open the cluster.
        let current: KvCluster = self.live.same(&name, &Uid(cluster.uid().unwrap_or_default())).await?;
        let leader = self.leader().filter(|_| current.metadata.generation == cluster.metadata.generation);
        let leader = leader.ok_or_else(|| Error::Outdated { what: described::<KvCluster>(&name) })?;
        policy.set_tls(match modes.tls {
            None => pb::TlsMode::Unspecified,
            Some(Tls::Off) => pb::TlsMode::Off,
            Some(Tls::Permissive) => pb::TlsMode::Permissive,
            Some(Tls::Required) => pb::TlsMode::Required,
        });
        policy.set_access(match modes.access {
            None => pb::AccessMode::Unspecified,
            Some(Access::Open) => pb::AccessMode::Open,
            Some(Access::Report) => pb::AccessMode::Report,
            Some(Access::Enforced) => pb::AccessMode::Enforced,
        });
        let tls = modes.tls.map(|mode| format!("tls {mode:?}, ")).unwrap_or_default();
        let access = modes.access.map(|mode| format!("access {mode:?}, ")).unwrap_or_default();
        let note = format!("updated the policy: {tls}{access}{} grants", policy.grants.len());
        let request = pb::SetPolicyRequest { policy: Some(policy), replaces };
        self.live.kube.claim().during(leader.set_policy(request)).await??;
        tracing::info!("{note}");
        self.events.normal(&cluster.object_ref(&()), "SetPolicy", &note).await;
        Ok(())
    }
}

fn names_service_accounts(policy: &pb::Policy) -> bool {
    let mut subjects = policy.grants.iter().flat_map(|grant| &grant.subjects);
    subjects.any(|subject| subject.starts_with("serviceaccount:"))
}

/// Whether callers may depend on tokens. In any access mode, one with an unknown key is refused even if it needs no grant.
fn needs_keys(policy: &pb::Policy) -> bool {
    names_service_accounts(policy)
        || policy.token_issuer.is_some() && policy.access() != pb::AccessMode::Unspecified
}
