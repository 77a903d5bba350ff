//! Observes a cluster: the objects in the caches, and the reports of the nodes.

pub(crate) mod creation;
mod cut_off;
mod machines;
mod objects;
mod regions;
mod reports;
mod sites;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt;
use operator_plan::{MemberObjects, NodeId, NodeObservations, Observed, Site};
use proto::admin::v1::{NodeStatusResponse, SecurityStatus};

pub use objects::is_ready;
pub use reports::response;
pub use sites::Zones;

use crate::admin::Node;
use crate::api::{self, KvCluster};
use crate::caches::Caches;
use crate::clock;
use crate::kubernetes::Kube;
use crate::live::Live;
use crate::memory::Memory;
use crate::objects::{is_current, labels, quantity, region, template_hash};
use crate::security::Stored;
use crate::status;
use crate::workers::tasks::{self, ObservedJob};

/// What was observed of a current or former member.
#[derive(Clone, Debug, Default)]
pub struct MemberObservation {
    /// Its volume claim.
    pub claim: Option<Arc<PersistentVolumeClaim>>,
    /// Its StatefulSet.
    pub set: Option<Arc<StatefulSet>>,
    /// Its pod.
    pub pod: Option<Arc<Pod>>,
    /// Where its pod runs, if that is known.
    pub site: Option<Site>,
    /// The region of that machine. Empty if its label is missing or cannot be read.
    pub machine_region: Option<String>,
    /// The client for the node in its pod.
    pub node: Option<Node>,
    /// The report of its node.
    pub status: Option<NodeStatusResponse>,
    /// Why its node did not report, if it was queried.
    pub silence: Option<String>,
    /// Why the TLS handshake with its node fails.
    pub refused_handshake: Option<String>,
    /// Whether its volume is gone, or can only be used on a machine that is gone.
    pub has_lost_volume: bool,
    /// Why its pod is not created.
    pub no_pod: Option<String>,
}

impl MemberObservation {
    /// Whether Kubernetes says that its node has started and is meant to go on.
    #[must_use]
    pub fn runs(&self) -> bool {
        self.pod
            .as_deref()
            .is_some_and(|pod| objects::has_started(pod) && pod.metadata.deletion_timestamp.is_none())
    }

    /// Whether its current or its next pod mounts a Secret with certificates.
    #[must_use]
    pub fn has_tls_folder(&self) -> bool {
        self.set.as_deref().is_some_and(objects::set_has_tls_folder)
            || self.pod.as_deref().is_some_and(objects::pod_has_tls_folder)
    }

    /// Returns what its node reports about certificates and modes.
    #[must_use]
    pub fn security(&self) -> Option<&SecurityStatus> {
        self.status.as_ref()?.security.as_ref()
    }
}

/// What was observed of a cluster.
#[derive(Clone, Debug)]
pub struct Observations {
    /// The members by node id.
    pub members: BTreeMap<NodeId, MemberObservation>,
    /// The Secrets, or why they cannot be read.
    pub stored: Result<Stored, String>,
    /// The Jobs for restores and recoveries. `None` if they cannot be listed.
    pub jobs: Option<Vec<ObservedJob>>,
    /// The combined reports of the nodes.
    nodes: NodeObservations,
}

impl Observations {
    /// Whether the client Service selects at least one of the pods.
    #[must_use]
    pub fn serves(&self) -> bool {
        let mut pods = self.members.values().filter_map(|observation| observation.pod.as_deref());
        pods.any(|pod| pod.labels().get(labels::SERVING).is_some_and(|value| value == labels::TRUE))
    }

    /// Observes the cluster. All nodes are queried concurrently.
    pub async fn gather(kube: &Kube, caches: &Caches, cluster: &KvCluster, memory: &mut Memory) -> Self {
        // Before the nodes are asked, so that their reports show all that a finished Job has done.
        let jobs = tasks::look(Live { kube, cluster }).await;
        // The roles of earlier versions do not allow this, and only restores and recoveries need it.
        let jobs = jobs.inspect_err(|error| tracing::debug!(%error, "cannot list Jobs")).ok();
        let mut members = objects::of(caches, cluster);
        let stored = Stored::read(kube, cluster, &members).await.map_err(|error| error.to_string());
        let reconnects = memory.dialer.follow(cluster, stored.as_ref().ok());
        memory.keep(|node| !reconnects && members.contains_key(node));
        for (node, observation) in &mut members {
            let ip = observation.pod.as_deref().and_then(objects::pod_ip);
            observation.node = ip.and_then(|ip| memory.node(*node, ip));
        }
        for node in reports::ask(cluster, &mut members, &memory.dialer).await {
            memory.disconnect(node);
        }
        cut_off::note(&members, stored.as_ref().ok(), memory);
        machines::check(kube, &mut members, &mut memory.passes).await;
        memory.zones.locate(kube, &mut members, !cluster.spec.regions.is_empty()).await;
        let namespace = cluster.metadata.namespace.as_deref().unwrap_or_default();
        creation::check(kube, namespace, &mut members, &mut memory.passes).await;
        let answers =
            members.iter().map(|(node, observation)| (*node, observation.status.as_ref().map(response)));
        let recorded = status::recorded(cluster);
        let nodes = NodeObservations::new(
            answers.collect(),
            recorded.id_of_nodes(),
            &mut memory.passes,
            clock::now(),
        );
        Self { members, stored, jobs, nodes }
    }

    /// Returns the node that leads, as far as is known.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        self.nodes.leader
    }

    /// Returns the member at whose address the leader answers. See [`NodeObservations::leader_at`].
    #[must_use]
    pub fn leader_at(&self) -> Option<NodeId> {
        self.nodes.leader_at
    }

    /// Returns the report of the leader.
    #[must_use]
    pub fn leader_status(&self) -> Option<&NodeStatusResponse> {
        self.members.get(&self.leader_at()?)?.status.as_ref()
    }

    /// Returns the input of a plan for this version of the KvCluster.
    #[must_use]
    pub fn observed(&self, cluster: &KvCluster) -> Observed {
        let wanted = operator_plan::Template(template_hash(&cluster.spec));
        let by_meaning = |template: &mut operator_plan::Template, has_tls_folder: bool| {
            // The folder is not part of the hash, so that only pods without it are restarted, and only if it is needed.
            if cluster.spec.asks_for_tls() && !has_tls_folder {
                *template = operator_plan::Template("without certificates".to_owned());
            } else if is_current(&cluster.spec, &template.0) {
                template.clone_from(&wanted);
            }
        };
        let member = |(node, observation): (&NodeId, &MemberObservation)| {
            let mut set = observation.set.as_ref().map(|set| objects::set(set, cluster));
            let mut pod = observation.pod.as_ref().map(|pod| objects::pod(pod, observation.set.as_deref()));
            let in_set = observation.set.as_deref().is_some_and(objects::set_has_tls_folder);
            let in_pod = observation.pod.as_deref().is_some_and(objects::pod_has_tls_folder);
            set.iter_mut().for_each(|set| by_meaning(&mut set.template, in_set));
            pod.iter_mut().for_each(|pod| by_meaning(&mut pod.template, in_pod));
            // A claim can be replaced by one in another region, and a person can add or remove the label.
            if let Some(assigned) = observation.claim.as_deref().map(region::of_claim) {
                let elsewhere = || operator_plan::Template("for another region".to_owned());
                if observation.set.as_deref().and_then(region::of_set) != assigned {
                    set.iter_mut().for_each(|set| set.template = elsewhere());
                }
                if observation.pod.as_deref().and_then(|pod| region::of_pod(&pod.metadata)) != assigned {
                    pod.iter_mut().for_each(|pod| pod.template = elsewhere());
                }
            }
            let has_started = observation.pod.as_deref().is_some_and(objects::has_started);
            let objects = MemberObjects {
                claim: objects::claim(observation, cluster),
                set,
                pod,
                site: observation.site.clone(),
                machine_region: observation.machine_region.clone(),
                report: None,
                copied_percent: observation.status.as_ref().and_then(reports::copied_percent),
                silence: observation.silence.clone().filter(|_| has_started),
                refused_handshake: observation.refused_handshake.clone(),
                lacks_certificate: self
                    .stored
                    .as_ref()
                    .map_or(in_set, |stored| stored.lacks_certificate(*node)),
                no_pod: observation.no_pod.clone(),
            };
            (*node, objects)
        };
        let objects = self.members.iter().map(member).collect();
        let jobs = self.jobs.as_ref().map(|jobs| jobs.iter().map(|job| job.planned(cluster)).collect());
        Observed { jobs, ..self.nodes.observed(spec(cluster), status::recorded(cluster), objects) }
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Converts the wishes of the user.
#[must_use]
pub fn spec(cluster: &KvCluster) -> operator_plan::Spec {
    let spec = &cluster.spec;
    let ranges = spec.ranges.clone().unwrap_or_default();
    operator_plan::Spec {
        generation: cluster.metadata.generation.unwrap_or_default(),
        replicas: spec.replicas,
        replication: spec.replication,
        merges: ranges.merges.unwrap_or(true),
        split_keys: ranges.split_at.into_iter().map(String::into_bytes).collect(),
        regions: spec.regions.clone(),
        rules: ranges.rules.into_iter().filter_map(api::RegionRule::planned).collect(),
        paused: spec.paused,
        deleting: cluster.metadata.deletion_timestamp.is_some(),
        volume_size: quantity::bytes(&spec.storage.size).unwrap_or_default(),
        retention: match spec.storage.retention {
            api::Retention::Retain => operator_plan::Retention::Retain,
            api::Retention::Delete => operator_plan::Retention::Delete,
        },
        retained_volumes: spec.retained_volumes.map(|wish| match wish {
            api::RetainedVolumes::Adopt => operator_plan::RetainedVolumes::Adopt,
            api::RetainedVolumes::StartNew => operator_plan::RetainedVolumes::StartNew,
        }),
        replace_after_millis: spec.replace_after.map(|after| millis(after.into())),
        template: operator_plan::Template(template_hash(spec)),
        recovery: operator_plan::RecoverySpec {
            restores: spec.restore_from.is_some(),
            if_exists: spec.restore_from.as_ref().is_some_and(api::RestoreFrom::may_find_nothing),
            recover: cluster
                .annotations()
                .get(operator_plan::RECOVER)
                .map(|text| operator_plan::Request::parse(text)),
        },
    }
}
