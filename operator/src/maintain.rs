//! Maintains what is always safe to update: Services, the disruption budget, labels of pods, and certificates of Jobs.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Pod, Service};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::ResourceExt;
use kube::api::{DeleteParams, Preconditions};
use kube::runtime::reflector::{ObjectRef, Store};
use operator_plan::{Contests, NodeId, Plan, Role};
use serde_json::json;

use crate::caches::Caches;
use crate::clock;
use crate::error::Error;
use crate::live::{Live, MANAGER, Object, described};
use crate::objects::{self, labels, names, repair};
use crate::observe::Observations;

/// The field manager for the labels of pods and of their templates.
const LABELLING_MANAGER: &str = "kvcluster-operator-labels";

/// Maintains the objects of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Maintainer<'a> {
    /// The cluster and its objects.
    pub live: Live<'a>,
    /// The cached objects.
    pub caches: &'a Caches,
}

impl Maintainer<'_> {
    /// Applies everything that differs from the desired state, even if some changes are refused.
    ///
    /// # Errors
    /// Returns the first error: the lease is not held, or the API server refuses or cannot be reached.
    pub async fn run(
        self,
        observations: &Observations,
        plan: &Plan,
        contests: &mut Contests,
    ) -> Result<(), Error> {
        let mut kept = self.service(objects::peer_service(self.live.cluster), contests).await;
        kept = kept.and(self.service(objects::client_service(self.live.cluster), contests).await);
        kept = kept.and(self.region_services(contests).await);
        for job in observations.jobs.iter().flatten() {
            kept = kept.and(unless_race(job.certify(self.live).await));
        }
        for (node, observation) in &observations.members {
            if let Some(set) = &observation.set {
                kept = kept.and(self.owner(set).await);
                kept = kept.and(self.template_labels(set, plan.roles.get(node).copied()).await);
            }
        }
        if !plan.knows_members() {
            return kept;
        }
        kept = kept.and(self.budget(plan, contests).await);
        for (node, observation) in &observations.members {
            if let Some(pod) = &observation.pod {
                kept = kept.and(self.pod_labels(pod, *node, plan).await);
            }
        }
        kept
    }

    /// Returns why clients that use the Service do not reach the members. `None` if they do, as far as is known. Reads
    /// the current Service, because a recent repair may not be in the cache yet.
    pub async fn misleads(self) -> Option<String> {
        let mut cluster = self.live.cluster.clone();
        // A paused cluster does not get the port that its spec may ask for.
        cluster.spec.etcd.take_if(|_| cluster.spec.paused);
        let wanted = objects::client_service(&cluster);
        let what = described::<Service>(&wanted.name_any());
        match self.live.read::<Service>(&wanted.name_any()).await.ok()? {
            None => Some(format!("{what} is missing")),
            Some(live) if !self.live.owns(&live) => Some(format!("{what} belongs to somebody else")),
            Some(live) => {
                let changed = repair(&live, &wanted)?;
                let fields = changed["spec"].as_object()?.keys().map(|field| format!("spec.{field}"));
                Some(format!("{what} was changed: {}", fields.collect::<Vec<_>>().join(", ")))
            }
        }
    }

    pub(crate) fn cached<K: Object + 'static>(self, store: &Store<K>, name: &str) -> Option<Arc<K>> {
        store.get(&ObjectRef::new(name).within(&self.live.cluster.namespace().unwrap_or_default()))
    }

    async fn service(self, wanted: Service, contests: &mut Contests) -> Result<(), Error> {
        self.keep("apply Service", &self.caches.services, &wanted, contests).await?;
        let name = wanted.name_any();
        let live = self.cached(&self.caches.services, &name).filter(|live| self.live.owns(&**live));
        let closing = live.and_then(|live| objects::services::closing(self.live.cluster, &live));
        let Some(patch) = closing else { return Ok(()) };
        unless_race(self.live.merge::<Service>("close a port of Service", MANAGER, &name, patch).await)
    }

    /// Gives each region of the spec a Service, and deletes those of other regions.
    async fn region_services(self, contests: &mut Contests) -> Result<(), Error> {
        let (cluster, mut kept) = (self.live.cluster, Ok(()));
        for region in &cluster.spec.regions {
            kept = kept.and(self.service(objects::region::service(cluster, region), contests).await);
        }
        let named = |region: &String| names::in_region(cluster, region);
        let wanted: Vec<String> = cluster.spec.regions.iter().map(named).collect();
        let left = self.caches.services.state_filter(|service| {
            let name = service.name_any();
            service.labels().get(labels::REGION).is_some_and(|region| named(region) == name)
                && !wanted.contains(&name)
                && service.namespace() == cluster.namespace()
                && self.live.owns(service)
        });
        for service in left {
            kept = kept.and(unless_race(self.live.delete(&*service).await));
        }
        kept
    }

    pub(crate) async fn keep<K: Object + 'static>(
        self,
        call: &'static str,
        store: &Store<K>,
        wanted: &K,
        contests: &mut Contests,
    ) -> Result<(), Error> {
        let name = wanted.name_any();
        let live = match self.cached(store, &name) {
            Some(cached) => cached,
            // The Service does not belong to the operator, lacks its label, or is not in the cache yet.
            None => match self.live.read::<K>(&name).await? {
                Some(live) if self.live.owns(&live) => Arc::new(live),
                Some(_) => return Err(Error::NameTaken { what: described::<K>(&name) }),
                None => return self.live.apply(call, wanted).await.map(drop),
            },
        };
        let Some(patch) = repair(&*live, wanted) else { return Ok(()) };
        let (what, state) = (described::<K>(&name), serde_json::to_string(wanted).unwrap_or_default());
        if !contests.may_repair(&what, &state, clock::now()) {
            return Err(Error::Contested { what });
        }
        let repaired = self.live.merge::<K>(call, MANAGER, &name, patch).await;
        if repaired.is_ok() {
            contests.repaired(&what, &state, clock::now());
        }
        unless_race(repaired)
    }

    /// Takes over the StatefulSet if the KvCluster that created it was deleted and this one continues with its members.
    async fn owner(self, set: &StatefulSet) -> Result<(), Error> {
        let Some(patch) = objects::set::ownership(self.live.cluster, set) else { return Ok(()) };
        self.live.can_own().await?;
        let call = "set the owner of StatefulSet";
        unless_race(self.live.merge::<StatefulSet>(call, MANAGER, &set.name_any(), patch).await)
    }

    async fn budget(self, plan: &Plan, contests: &mut Contests) -> Result<(), Error> {
        let call = "apply PodDisruptionBudget";
        if let Some(budget) = plan.budget {
            let wanted = objects::budget(self.live.cluster, budget);
            return self.keep(call, &self.caches.budgets, &wanted, contests).await;
        }
        let name = self.live.cluster.name_any();
        let Some(live) = self.cached(&self.caches.budgets, &name) else { return Ok(()) };
        let preconditions = Preconditions { uid: live.uid(), resource_version: None };
        let parameters = DeleteParams::default().preconditions(preconditions);
        let budgets = self.live.objects::<PodDisruptionBudget>();
        let deleted = budgets.delete(&name, &parameters);
        unless_race(self.live.kube.change("delete PodDisruptionBudget", deleted).await.map(drop))
    }

    async fn template_labels(self, set: &StatefulSet, role: Option<Role>) -> Result<(), Error> {
        let patch = objects::set::labelling(self.live.cluster, set, role.map(label));
        let Some(patch) = patch else { return Ok(()) };
        let call = "label the template of StatefulSet";
        unless_race(self.live.merge::<StatefulSet>(call, LABELLING_MANAGER, &set.name_any(), patch).await)
    }

    /// Updates the labels of the pod of a node, which need not be a member.
    async fn pod_labels(self, pod: &Pod, node: NodeId, plan: &Plan) -> Result<(), Error> {
        let wanted = BTreeMap::from([
            (labels::ROLE, plan.roles.get(&node).copied().map(label)),
            (labels::SERVING, plan.admits_clients_to(node).then_some(labels::TRUE)),
            (labels::REGION, plan.regions.get(&node).map(String::as_str)),
            (labels::OUTGOING, plan.outgoing.contains(&node).then_some(labels::TRUE)),
        ]);
        let is_right = wanted.iter().all(|(key, value)| pod.labels().get(*key).map(String::as_str) == *value);
        if is_right || pod.metadata.deletion_timestamp.is_some() {
            return Ok(());
        }
        // The API server rejects the patch if the pod has been recreated under the same name.
        let patch = json!({ "metadata": { "uid": pod.uid(), "labels": wanted } });
        unless_race(self.live.merge::<Pod>("label pod", LABELLING_MANAGER, &pod.name_any(), patch).await)
    }
}

fn label(role: Role) -> &'static str {
    match role {
        Role::Voter => labels::VOTER,
        Role::Learner => labels::LEARNER,
    }
}

/// Ignores races: the object is gone or has changed since it was cached, and the next pass sees its current state.
fn unless_race(result: Result<(), Error>) -> Result<(), Error> {
    if result.as_ref().is_err_and(Error::is_race) { Ok(()) } else { result }
}
