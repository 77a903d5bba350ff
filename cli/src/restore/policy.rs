//! Decides which policy a restored cluster begins with.

use access::stage;
use backup::storage::Storage;
use backup::{Catalog, Chain, Unreadable};
use bytes::Bytes;
use clap::Args as ClapArgs;
use prost::Message;
use proto::admin::v1::{AccessMode, FoundingPlan, MemberTls, Policy, StoredPolicy, TlsMode};

use crate::failure::Failure;
use crate::output::tell;
use crate::recovery_group::RecoveryNode;

#[derive(ClapArgs, Debug)]
pub struct PolicyArgs {
    /// Restore the whole policy, with its grants. By default, a closed cluster comes back closed, but without grants
    #[arg(long, conflicts_with = "prefix")]
    with_policy: bool,
    /// Restore no policy, so that every client may read and write even if the cluster was closed
    #[arg(long, conflicts_with_all = ["prefix", "with_policy"])]
    open: bool,
}

impl PolicyArgs {
    /// Returns the policy for the state of a chain, or `None` for that of a new cluster. The catalog must also have the
    /// backups that the user has left out.
    pub async fn choose(
        &self,
        storage: &Storage,
        catalog: &Catalog,
        chain: &Chain,
        nodes: &[RecoveryNode],
    ) -> Result<Option<Policy>, Failure> {
        if self.open {
            return Ok(None);
        }
        // Data from before a cluster was closed is as secret as the rest.
        let backups = catalog.backups.iter().filter(|backup| backup.cluster_id == chain.base.cluster_id);
        let newest = backups.max_by_key(|backup| backup.timestamp);
        let latest = match newest {
            Some(backup) if backup.timestamp > chain.last().timestamp => {
                storage.manifest_of(backup).await?.policy
            }
            _ => None,
        };
        let then = chain.last().policy.clone();
        let mut policies = Vec::from_iter(then.clone().into_iter().chain(latest));
        let is_strictest = |of: &Policy| of.tls() == TlsMode::Required && of.access() == AccessMode::Enforced;
        if let Some(unreadable) = newest.and_then(|newest| catalog.unreadable_after(newest))
            && !policies.iter().any(is_strictest)
        {
            policies.push(assumed_for(unreadable, nodes)?);
        }
        // Grants and token issuers may have been revoked since, and they can appoint administrators.
        let base = then.filter(|_| self.with_policy);
        let is_needed = base.is_some() || policies.iter().any(stage::is_closed);
        Ok(is_needed.then(|| tightened(base.unwrap_or_default(), &policies, nodes)))
    }

    /// Says what is left to do about the policy after a restore.
    pub fn advice(&self, plan: &FoundingPlan, chain: &Chain) -> Option<&'static str> {
        if plan.policy.is_empty() {
            let advice = "the policy of the backup was not restored: set one with `kvctl access apply`";
            return chain.last().policy.as_ref().map(|_| advice);
        }
        (!self.with_policy)
            .then_some("the cluster is closed, and has no grants: add them with `kvctl access apply`")
    }
}

/// Returns the policy to assume for a backup that cannot be read, and that may be the newest.
fn assumed_for(Unreadable { why, .. }: &Unreadable, nodes: &[RecoveryNode]) -> Result<Policy, Failure> {
    let doubt = format!("{why}. That backup may show that the cluster was closed");
    if let Some(node) = uncertified(nodes) {
        return Err(Failure::Refused(format!("{doubt}, but {}", lacks_certificate(node))));
    }
    tell(format!("warning: {doubt}, so the cluster comes back closed. If it was open, restore with --open"));
    Ok(Policy { tls: TlsMode::Required.into(), access: AccessMode::Enforced.into(), ..Policy::default() })
}

fn uncertified(nodes: &[RecoveryNode]) -> Option<&RecoveryNode> {
    nodes.iter().find(|node| node.status.security.as_ref().is_none_or(|of| of.certified_node == 0))
}

fn lacks_certificate(RecoveryNode { endpoint, .. }: &RecoveryNode) -> String {
    format!(
        "{endpoint} has no member certificate: start the nodes with --tls-dir, or add --open to let everybody read and \
         change the data"
    )
}

/// Gives a policy the strictest modes of some others and of the nodes, whose own modes it is going to replace.
fn tightened(mut closed: Policy, policies: &[Policy], nodes: &[RecoveryNode]) -> Policy {
    closed.audit = policies.iter().any(|policy| policy.audit);
    closed.max_token_seconds = policies.iter().rev().find_map(|policy| policy.max_token_seconds);
    let mut modes = nodes.iter().filter_map(|node| node.status.security.as_ref());
    if policies.iter().any(|of| of.tls() == TlsMode::Required) || modes.clone().any(|of| of.tls_required) {
        closed.set_tls(TlsMode::Required);
    }
    if policies.iter().any(|of| of.access() == AccessMode::Enforced) || modes.any(|of| of.access_enforced) {
        closed.set_access(AccessMode::Enforced);
        if closed.tls() == TlsMode::Off {
            closed.set_tls(TlsMode::Permissive);
        }
    }
    closed
}

/// Returns whether a restore that has begun was given the same options. The modes of a source that lives on may have
/// changed since.
pub fn is_planned(policy: Option<&Policy>, plan: &FoundingPlan) -> bool {
    let Ok(stored) = StoredPolicy::decode(plan.policy.clone()) else { return false };
    stored.policy.as_ref().map(|of| &of.grants) == policy.map(|of| &of.grants)
}

/// Returns the stored policy of a trial restore, which keeps its node as closed as it was started.
pub fn of_trial(nodes: &[RecoveryNode]) -> Result<Bytes, Failure> {
    stored(Some(tightened(Policy::default(), &[], nodes)), nodes)
}

/// Returns a policy as a cluster of these nodes stores it, already in effect.
pub fn stored(policy: Option<Policy>, nodes: &[RecoveryNode]) -> Result<Bytes, Failure> {
    let Some(policy) = policy else { return Ok(Bytes::new()) };
    access::check_policy(&policy)
        .map_err(|error| Failure::Usage(format!("the policy of the backup: {error}")))?;
    let member_tls = match uncertified(nodes) {
        None => stage::wanted(&policy),
        Some(node) if stage::is_closed(&policy) => {
            return Err(Failure::Refused(format!(
                "the backup is of a closed cluster, but {}",
                lacks_certificate(node)
            )));
        }
        Some(_) => MemberTls::Unused,
    };
    Ok(StoredPolicy { policy: Some(policy), member_tls: member_tls.into() }.encode_to_vec().into())
}
