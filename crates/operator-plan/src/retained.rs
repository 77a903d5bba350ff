//! Volumes that no member uses: those of removed members, and those of earlier clusters of this name.

use std::collections::BTreeMap;

use crate::conditions::{Condition, Kind, join, when};
use crate::ids::{ClusterId, NodeId};
use crate::observed::{Claim, MemberObjects, Observed, ReportedState, RetainedVolumes};

fn claims(observed: &Observed) -> impl Iterator<Item = (NodeId, &Claim)> {
    observed.objects.iter().filter_map(|(node, objects)| Some((*node, objects.claim.as_ref()?)))
}

/// Returns the earlier clusters that could run again, before this one has an id.
pub(crate) fn adoptable(observed: &Observed) -> Vec<&ClusterId> {
    let kept = claims(observed).filter(|(_, claim)| !claim.deleting && !claim.removed && !claim.unused);
    let mut clusters: Vec<&ClusterId> = kept.filter_map(|(_, claim)| claim.cluster_id.as_ref()).collect();
    clusters.sort();
    clusters.dedup();
    clusters
}

/// Returns the members of a cluster whose KvCluster was deleted without its objects. Nobody stopped their pods, though
/// they may not be answering right now.
fn left_running(observed: &Observed) -> impl Iterator<Item = (&MemberObjects, &Claim)> {
    observed.objects.values().filter_map(|objects| {
        // While a StatefulSet is being deleted, it exists until its pod has stopped.
        let set = objects.set.as_ref().is_some_and(|set| set.orphaned && !set.deleting && set.replicas > 0);
        let claim = objects.claim.as_ref().filter(|claim| set && !claim.removed)?;
        Some((objects, claim))
    })
}

/// Returns the cluster that still runs without a KvCluster, if one of its members reports so.
pub(crate) fn running(observed: &Observed) -> Option<&ClusterId> {
    left_running(observed).find_map(|(objects, claim)| {
        let takes_part = objects.report.as_ref().is_some_and(|report| {
            // A restore or a recovery gives the nodes another id than their volumes have.
            report.state == ReportedState::Member
                && (report.cluster_id == claim.cluster_id || report.origin.is_some())
        });
        claim.cluster_id.as_ref().filter(|_| takes_part)
    })
}

/// Unused volumes of a single cluster.
#[derive(Default)]
struct Unused<'a> {
    nodes: Vec<NodeId>,
    /// Size and age of the last one.
    about: &'a str,
}

pub(crate) fn condition(observed: &Observed) -> Condition {
    let mut unused: BTreeMap<Option<&ClusterId>, Unused<'_>> = BTreeMap::new();
    for (node, claim) in claims(observed).filter(|(_, claim)| claim.removed || !observed.owns(claim)) {
        let of_cluster = unused.entry(claim.cluster_id.as_ref()).or_default();
        of_cluster.nodes.push(node);
        of_cluster.about = &claim.about;
    }
    let decision = if observed.recorded.cluster_id.is_some() { None } else { decision(observed) };
    let reason = if decision.is_some() { "DecisionNeeded" } else { "Kept" };
    when(Kind::RetainedVolumes, !unused.is_empty(), reason, "None", || {
        let of = unused.iter().map(|(cluster, Unused { nodes, about })| {
            let cluster = cluster.map_or("an unknown cluster".to_owned(), |id| format!("cluster {id}"));
            let about = if about.is_empty() { String::new() } else { format!(" ({about})") };
            format!("member {} of {cluster}{about}", join(nodes))
        });
        let what = decision.unwrap_or("delete them when they are no longer needed");
        format!("there are retained volume claims of {}: {what}", of.collect::<Vec<_>>().join(", and of "))
    })
}

/// Returns what a person has to do before a cluster of this name can start.
pub(crate) fn decision(observed: &Observed) -> Option<&'static str> {
    match (observed.spec.retained_volumes, adoptable(observed).len()) {
        (Some(RetainedVolumes::StartNew), _) if left_running(observed).any(|(_, claim)| !claim.unused) => {
            Some(
                "their cluster is still running: set spec.retainedVolumes to Adopt, or delete its StatefulSets",
            )
        }
        _ if running(observed).is_some() => None,
        _ if claims(observed).all(|(_, claim)| claim.deleting || claim.unused) => None,
        (Some(RetainedVolumes::StartNew), _) | (Some(RetainedVolumes::Adopt), 1) => None,
        (None, _) => Some("set spec.retainedVolumes to Adopt or StartNew"),
        (Some(RetainedVolumes::Adopt), 0) => {
            Some("none of them can be adopted: set spec.retainedVolumes to StartNew")
        }
        (Some(RetainedVolumes::Adopt), _) => {
            Some("label those that should not be adopted with kvcluster.dev/removed=true")
        }
    }
}
