//! Detects volumes that are gone, or that can only be used on a machine that is gone. Machines are only looked up for
//! members that do not report, because this needs cluster-wide permissions. Without them, no volume is given up for
//! this reason.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{Node, NodeSelectorRequirement, PersistentVolume, PersistentVolumeClaim};
use kube::ResourceExt;
use kube::api::{Api, ListParams};
use operator_plan::{Memory, NodeId};

use super::MemberObservation;
use crate::clock;
use crate::error::Error;
use crate::kubernetes::Kube;

/// The node label, and affinity key, that most local volumes use.
const HOSTNAME: &str = "kubernetes.io/hostname";
/// The field selector for the name of a node.
const NAME: &str = "metadata.name";
/// The annotation on a claim with the machine for which its volume was created. Storage such as TopoLVM or OpenEBS pins
/// volumes to a machine by a label of its own. This name distinguishes such a label from that of a zone, whose volumes
/// other machines can use.
const MADE_FOR: &str = "volume.kubernetes.io/selected-node";

/// Checks the members that do not report.
pub async fn check(kube: &Kube, members: &mut BTreeMap<NodeId, MemberObservation>, memory: &mut Memory) {
    for (node, observation) in members {
        let Some(claim) = observation.claim.as_deref().filter(|_| observation.status.is_none()) else {
            continue;
        };
        if has_lost_its_volume(claim) {
            observation.has_lost_volume = true;
            continue;
        }
        let Some(volume) = claim.spec.as_ref().and_then(|spec| spec.volume_name.as_deref()) else { continue };
        let now = clock::now();
        let known = memory.known_lost(*node, now);
        observation.has_lost_volume = match known {
            Some(known) => known,
            None => {
                let made_for = claim.annotations().get(MADE_FOR).map(String::as_str);
                let found = is_lost(kube, volume, made_for).await.unwrap_or_else(|error| {
                    tracing::debug!(%node, volume, %error, "cannot determine whether its machine exists");
                    false
                });
                memory.learn_lost(*node, found, now);
                found
            }
        };
    }
}

/// Whether Kubernetes reports that the volume bound to the claim no longer exists.
fn has_lost_its_volume(claim: &PersistentVolumeClaim) -> bool {
    claim.status.as_ref().is_some_and(|status| status.phase.as_deref() == Some("Lost"))
}

async fn is_lost(kube: &Kube, volume: &str, made_for: Option<&str>) -> Result<bool, Error> {
    let volumes = Api::<PersistentVolume>::all(kube.client());
    let Some(volume) = kube.read("get PersistentVolume", volumes.get_opt(volume)).await? else {
        return Ok(false);
    };
    let Some(machines) = pinned_to(&volume, made_for) else { return Ok(false) };
    let nodes = Api::<Node>::all(kube.client());
    for wanted in machines.queries() {
        let found = kube.read("list Nodes", nodes.list_metadata(&wanted.limit(1))).await?;
        if !found.items.is_empty() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The machines on which a volume can be used.
#[derive(Debug, Default, PartialEq, Eq)]
struct Machines {
    by_hostname: BTreeSet<String>,
    by_name: BTreeSet<String>,
}

impl Machines {
    /// Returns queries that find the machines that still exist.
    fn queries(&self) -> impl Iterator<Item = ListParams> {
        let hostnames = self.by_hostname.iter().cloned().collect::<Vec<_>>().join(",");
        let by_hostname = (!hostnames.is_empty())
            .then(|| ListParams::default().labels(&format!("{HOSTNAME} in ({hostnames})")));
        let by_name = self.by_name.iter().map(|name| ListParams::default().fields(&format!("{NAME}={name}")));
        by_hostname.into_iter().chain(by_name)
    }
}

/// Returns the machines on which a volume can be used. `None` if the volume does not list them all. `made_for`: the
/// machine for which it was created.
fn pinned_to(volume: &PersistentVolume, made_for: Option<&str>) -> Option<Machines> {
    let affinity = volume.spec.as_ref()?.node_affinity.as_ref()?.required.as_ref()?;
    let mut machines = Machines::default();
    let was_made_there = |value: &String| Some(value.as_str()) == made_for;
    for term in &affinity.node_selector_terms {
        let labels = term.match_expressions.as_deref().unwrap_or_default();
        let fields = term.match_fields.as_deref().unwrap_or_default();
        if let Some(hosts) = values(labels, |key, _| key == HOSTNAME) {
            machines.by_hostname.extend(hosts);
        } else {
            // A term without any of these allows the volume to be used elsewhere.
            let names = values(fields, |key, _| key == NAME)
                .or_else(|| values(labels, |_, values| values.iter().any(was_made_there)))?;
            machines.by_name.extend(names);
        }
    }
    Some(machines).filter(|machines| *machines != Machines::default())
}

/// Returns the allowed values of the first requirement whose key and values match `is_such`.
fn values(
    requirements: &[NodeSelectorRequirement],
    is_such: impl Fn(&str, &[String]) -> bool,
) -> Option<Vec<String>> {
    let listed = requirements.iter().filter(|one| one.operator == "In");
    let mut listed = listed.filter_map(|one| Some((&one.key, one.values.as_ref()?)));
    listed.find(|(key, values)| is_such(key, values)).map(|(_, values)| values.clone())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn volume(terms: &serde_json::Value) -> PersistentVolume {
        let spec = json!({ "nodeAffinity": { "required": { "nodeSelectorTerms": terms } } });
        serde_json::from_value(json!({ "metadata": {}, "spec": spec })).unwrap()
    }

    fn machines(by_hostname: &[&str], by_name: &[&str]) -> Option<Machines> {
        let set = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        Some(Machines { by_hostname: set(by_hostname), by_name: set(by_name) })
    }

    #[test]
    fn a_local_volume_is_pinned_to_its_machine() {
        let host = json!({ "key": HOSTNAME, "operator": "In", "values": ["a"] });
        let zone = json!({ "key": "topology.kubernetes.io/zone", "operator": "In", "values": ["z"] });
        let pinned = volume(&json!([{ "matchExpressions": [host, zone] }]));
        assert_eq!(pinned_to(&pinned, None), machines(&["a"], &[]));
        let elsewhere = volume(&json!([{ "matchExpressions": [host] }, { "matchExpressions": [zone] }]));
        assert_eq!(pinned_to(&elsewhere, Some("a")), None);
        assert_eq!(pinned_to(&PersistentVolume::default(), Some("a")), None);
        let by_field = json!([{ "matchFields": [{ "key": NAME, "operator": "In", "values": ["a"] }] }]);
        assert_eq!(pinned_to(&volume(&by_field), None), machines(&[], &["a"]));
    }

    #[test]
    fn storage_may_name_machines_by_a_label_of_its_own() {
        for key in ["topology.topolvm.io/node", "openebs.io/nodename", "linbit.com/hostname"] {
            let listed = json!({ "key": key, "operator": "In", "values": ["a", "b"] });
            let pinned = volume(&json!([{ "matchExpressions": [listed] }]));
            assert_eq!(pinned_to(&pinned, Some("b")), machines(&[], &["a", "b"]), "{key}");
            assert_eq!(pinned_to(&pinned, None), None, "{key} may be a zone");
        }
        let zone = json!({ "key": "topology.ebs.csi.aws.com/zone", "operator": "In", "values": ["eu-1a"] });
        assert_eq!(pinned_to(&volume(&json!([{ "matchExpressions": [zone] }])), Some("a")), None);
    }

    #[test]
    fn machines_are_looked_for_by_what_names_them() {
        let queries: Vec<ListParams> = machines(&["a", "b"], &["c"]).unwrap().queries().collect();
        assert_eq!(queries.len(), 2);
        assert_eq!(queries[0].label_selector.as_deref(), Some("kubernetes.io/hostname in (a,b)"));
        assert_eq!(queries[1].field_selector.as_deref(), Some("metadata.name=c"));
    }
}
