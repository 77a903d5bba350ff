//! Converts KvAccess objects to grants, and reports on each whether the cluster has it.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use operator_plan::{Condition, Kind, Truth};
use prost::Message;
use proto::admin::v1 as pb;
use serde_json::json;

use super::issuer;
use crate::api::{KvAccess, Verb};
use crate::error::Error;
use crate::live::Live;
use crate::status;

/// Grants may take this much of a policy, which is limited to 1 MiB.
const MOST_BYTES: usize = (1 << 20) - 2 * issuer::MOST_BYTES;
/// The most status updates in a pass, so that they do not delay a repair.
const MOST_REPORTS: usize = 32;
/// The cluster version from which all members know the verbs for etcd's keys.
const ETCD_VERSION: u32 = 12;

/// The KvAccess objects of a cluster, each with its grant or the reason why it is left out.
pub(super) struct Grants(Vec<(KvAccess, Result<pb::Grant, String>)>);

impl Grants {
    /// Lists the objects. A cache could keep a revoked right for as long as its watch is broken.
    pub async fn list(live: Live<'_>) -> Result<Self, Error> {
        let mut objects = live.list::<KvAccess>("").await?;
        objects.retain(|one| {
            one.spec.cluster == live.cluster.name_any() && one.metadata.deletion_timestamp.is_none()
        });
        // A new object never takes the room of an older one.
        objects.sort_by_cached_key(|one| (one.creation_timestamp(), one.name_any()));
        let mut budget = MOST_BYTES;
        let mut checked = |object: &KvAccess| {
            let grant = grant(object);
            access::check_grant(&grant).map_err(|error| error.to_string())?;
            // Its tag and its length take up to four bytes.
            let left = budget.checked_sub(grant.encoded_len() + 4);
            budget = left.ok_or("the grants of the cluster are too large: use fewer and shorter prefixes")?;
            Ok(grant)
        };
        let grants: Vec<_> = objects.iter().map(&mut checked).collect();
        Ok(Self(objects.into_iter().zip(grants).collect()))
    }

    /// Returns the valid grants, without the verbs that a cluster of this version does not know. It would refuse the
    /// whole policy for them, so that no right could be revoked.
    pub fn valid(&self, cluster_version: u32) -> Vec<pb::Grant> {
        let known = |mut grant: pb::Grant| {
            grant.verbs.retain(|verb| cluster_version >= ETCD_VERSION || !is_for_etcd(*verb));
            (!grant.verbs.is_empty()).then_some(grant)
        };
        self.0.iter().filter_map(|(_, grant)| known(grant.clone().ok()?)).collect()
    }

    /// Updates the conditions. `applied`: the grants that the cluster has. Returns whether any has changed.
    pub async fn report(
        &self,
        live: Live<'_>,
        applied: &[pb::Grant],
        cluster_version: u32,
    ) -> Result<bool, Error> {
        let mut reported = 0;
        for (object, grant) in &self.0 {
            let (truth, reason, message) = match grant {
                Err(why) => (Truth::False, "Invalid", format!("nothing is granted: {why}")),
                Ok(grant) if applied.contains(grant) => (Truth::True, "Granted", granted(grant)),
                Ok(grant) if cluster_version < ETCD_VERSION && grant.verbs.iter().copied().any(is_for_etcd) => (
                    Truth::False,
                    "Pending",
                    "etcd-read and etcd-write are left out until all members know them: upgrade spec.image".into(),
                ),
                Ok(_) => (
                    Truth::False,
                    "Pending",
                    "the cluster does not have the grant yet: see its conditions".into(),
                ),
            };
            let ready = Condition { kind: Kind::Ready, status: truth, reason, message };
            let before =
                object.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
            let generation = object.metadata.generation.unwrap_or_default();
            let conditions = status::merged(before, &[ready], generation, generation, Timestamp::now());
            if conditions == before || reported == MOST_REPORTS {
                continue;
            }
            let version = json!({ "resourceVersion": object.resource_version() });
            let patch = Patch::Merge(json!({ "metadata": version, "status": { "conditions": conditions } }));
            let (objects, name, parameters) =
                (live.objects::<KvAccess>(), object.name_any(), PatchParams::default());
            live.kube
                .change("update the status of KvAccess", objects.patch_status(&name, &parameters, &patch))
                .await?;
            reported += 1;
        }
        Ok(reported > 0)
    }
}

/// Returns the message for a grant that the cluster has. A stray space does not take the other subjects' rights away.
fn granted(grant: &pb::Grant) -> String {
    match grant.subjects.iter().try_for_each(|subject| access::check_spaces(subject)) {
        Ok(()) => "the cluster has the grant".to_owned(),
        Err(why) => format!("the cluster has the grant, but {why}"),
    }
}

fn is_for_etcd(verb: i32) -> bool {
    matches!(verb.try_into(), Ok(pb::Verb::EtcdRead | pb::Verb::EtcdWrite))
}

fn grant(object: &KvAccess) -> pb::Grant {
    let verb = |verb: &Verb| match verb {
        Verb::Read => pb::Verb::Read,
        Verb::Write => pb::Verb::Write,
        Verb::Admin => pb::Verb::Admin,
        Verb::EtcdRead => pb::Verb::EtcdRead,
        Verb::EtcdWrite => pb::Verb::EtcdWrite,
    };
    pb::Grant {
        name: object.name_any(),
        subjects: object.spec.subjects.clone(),
        prefixes: object.spec.prefixes.iter().cloned().map(Into::into).collect(),
        verbs: object.spec.verbs.iter().map(verb).map(Into::into).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_names_a_subject_with_a_stray_space() {
        let message =
            |subject: &str| granted(&pb::Grant { subjects: vec![subject.to_owned()], ..Default::default() });
        assert_eq!(message("certificate:CN=Ann Lee"), "the cluster has the grant");
        assert!(message("certificate:CN=app ").contains("\"certificate:CN=app \" has a stray space"));
    }
}
