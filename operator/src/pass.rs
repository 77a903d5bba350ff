//! A pass over a cluster. The planner decides on the steps, and this module carries them out.

use std::time::Duration;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::jiff::Timestamp;
use kube::api::Api;
use kube::core::error_boundary::InvalidObject;
use kube::runtime::controller::Action as Next;
use kube::{Resource, ResourceExt};
use operator_plan::{Action, Contested, Plan, Precondition, Step, Uid, Version};

use crate::act::Act;
use crate::api::{KvCluster, KvClusterStatus, SecurityStatus};
use crate::caches::Written;
use crate::clock;
use crate::controller::Context;
use crate::error::Error;
use crate::gateways::Waiting;
use crate::live::{Live, described};
use crate::maintain::Maintainer;
use crate::memory::Memory;
use crate::metrics::{ClusterKey, ClusterSample};
use crate::objects::names;
use crate::observe::Observations;
use crate::security::Security;
use crate::status::{self, Source};
use crate::volumes::Volumes;

/// How long members normally take to report new certificates or another policy. No watch tells when they do.
const ATTENTIVE_FOR: Duration = Duration::from_secs(5);
/// Pause between passes during that time.
const WHILE_ATTENTIVE: Duration = Duration::from_secs(1);

/// A single pass.
#[derive(Clone, Copy)]
pub struct Pass<'a> {
    /// The dependencies of the pass.
    pub context: &'a Context,
    /// The cluster.
    pub key: &'a ClusterKey,
}

impl Pass<'_> {
    /// Runs the pass. Returns when the next one is due.
    ///
    /// # Errors
    /// Fails if the pass ended early. The next one starts from scratch.
    pub async fn run(self, cluster: &Written, memory: &mut Memory) -> Result<Next, Error> {
        let mut cluster = match &cluster.0 {
            Ok(cluster) => cluster.clone(),
            Err(unreadable) => return self.refuse(unreadable, memory).await,
        };
        let observations =
            Observations::gather(&self.context.kube, &self.context.caches, &cluster, memory).await;
        let mut pass = operator_plan::Pass::new(version(&cluster), observations.observed(&cluster));
        let (mut not_kept, mut security) = (None, None);
        loop {
            match pass.next(&mut memory.passes, clock::now()) {
                Step::Read => cluster = self.read_again(&observations, &mut pass).await?,
                Step::Confirm(preconditions) => {
                    self.confirm(&cluster, &observations, &pass, &preconditions).await?
                }
                Step::Maintain => {
                    not_kept = self.maintain(&cluster, &observations, &mut pass, memory).await;
                    security = self.secure(&cluster, &observations, &mut pass, memory).await;
                }
                Step::Record => {
                    cluster =
                        self.record(cluster, &observations, security.as_ref(), &mut pass, memory).await?
                }
                Step::Act(action) => {
                    self.act(&cluster, &observations, pass.plan(), &action, not_kept.take()).await?;
                    pass.acted(&mut memory.passes, clock::now());
                }
                Step::Yield(what) => return Err(contested(&cluster, what)),
                Step::Rest => self.rest(&cluster, &observations, &pass, memory, not_kept.take()).await?,
                Step::End(due) => {
                    self.context.metrics.clusters().passed(self.key);
                    let is_attentive = clock::now() < memory.attentive_until;
                    return Ok(Next::requeue(if is_attentive { due.min(WHILE_ATTENTIVE) } else { due }));
                }
            }
        }
    }

    /// Reports, once, that a KvCluster cannot be parsed.
    async fn refuse(self, unreadable: &InvalidObject, memory: &mut Memory) -> Result<Next, Error> {
        let refused = (unreadable.metadata.generation, unreadable.error.clone());
        if memory.refused.as_ref() != Some(&refused) {
            status::refuse(&self.context.kube, &unreadable.metadata, &unreadable.error).await?;
            memory.refused = Some(refused);
        }
        memory.passes.completed();
        Ok(Next::await_change())
    }

    /// Reads the current KvCluster from the API server.
    async fn read_again(
        self,
        observations: &Observations,
        pass: &mut operator_plan::Pass,
    ) -> Result<KvCluster, Error> {
        let clusters: Api<KvCluster> = Api::namespaced(self.context.kube.client(), &self.key.namespace);
        let live = self.context.kube.read("read KvCluster", clusters.get_opt(&self.key.name)).await?;
        let is_same = pass.read(live.as_ref().map(|live| (version(live), observations.observed(live))));
        live.filter(|_| is_same).ok_or_else(|| Error::Outdated { what: format!("KvCluster {}", self.key) })
    }

    /// Looks up again what the next action depends on.
    async fn confirm(
        self,
        cluster: &KvCluster,
        observations: &Observations,
        pass: &operator_plan::Pass,
        preconditions: &[Precondition],
    ) -> Result<(), Error> {
        let live = Live { kube: &self.context.kube, cluster };
        Act { live, observations }.confirm(pass.observed(), preconditions).await
    }

    /// Maintains Services, labels and owners before the status is written, so that clients are admitted before anybody
    /// sees that in the status. Returns the error of an object that could not be maintained.
    async fn maintain(
        self,
        cluster: &KvCluster,
        observations: &Observations,
        pass: &mut operator_plan::Pass,
        memory: &mut Memory,
    ) -> Option<Error> {
        let Context { kube, caches, events, metrics, .. } = self.context;
        let live = Live { kube, cluster };
        let mut kept = Volumes { live }.own(observations, pass, &mut memory.passes, events).await;
        let maintainer = Maintainer { live, caches };
        if pass.may_change_objects() {
            kept = kept.and(maintainer.run(observations, pass.plan(), &mut memory.passes.contests).await);
        }
        let misled = if kept.is_err() || cluster.spec.paused { maintainer.misleads().await } else { None };
        pass.maintained(kept.as_ref().err().map(ToString::to_string), misled);
        let error = kept.err()?;
        if pass.plan().action.is_some() {
            // The pass does not fail because of this error, so nobody else counts it.
            metrics.failed(error.kind());
        }
        Some(error)
    }

    /// Maintains certificates and the policy, and the gateways, which need both. Returns the status of the first two, if
    /// it is known.
    async fn secure(
        self,
        cluster: &KvCluster,
        observations: &Observations,
        pass: &mut operator_plan::Pass,
        memory: &mut Memory,
    ) -> Option<SecurityStatus> {
        let Context { kube, caches, events, .. } = self.context;
        let live = Live { kube, cluster };
        let mut outcome = Security { live, observations, events }.run(&mut memory.issuer).await;
        if pass.may_change_objects() {
            let kept = Maintainer { live, caches }.gateways(&mut memory.passes.contests).await;
            let failed = |error: Error| Some(Waiting { why: error.to_string(), is_moving: error.is_race() });
            if let Some(Waiting { why, is_moving }) = kept.unwrap_or_else(failed) {
                outcome.findings.waiting.push(why);
                outcome.is_moving |= is_moving;
            }
        }
        if outcome.is_moving {
            memory.attentive_until = clock::now() + ATTENTIVE_FOR;
        }
        pass.secured(outcome.findings);
        outcome.status
    }

    /// Writes the status if it has changed and is due. Returns the resulting KvCluster.
    async fn record(
        self,
        cluster: KvCluster,
        observations: &Observations,
        security: Option<&SecurityStatus>,
        pass: &mut operator_plan::Pass,
        memory: &mut Memory,
    ) -> Result<KvCluster, Error> {
        let Context { kube, metrics, .. } = self.context;
        let recorded = pass.record(observations.serves(), rand::random());
        let source =
            Source { cluster: &cluster, observations, plan: pass.plan(), recorded: &recorded, security };
        let wanted = status::build(source, Timestamp::now());
        let before = cluster.status.clone().unwrap_or_default();
        metrics.clusters().set(self.key.clone(), sample(&cluster, &wanted, pass.plan()));
        if !pass.tells(status::news(&before, &wanted), &memory.passes, clock::now()) {
            return Ok(cluster);
        }
        let written = status::write(kube, &cluster, pass.over(), &wanted).await?;
        pass.written(version(&written).version, &mut memory.passes, clock::now());
        self.tell_changes(&written, &before, &wanted).await;
        Ok(written)
    }

    /// Carries out the action of the plan. `not_kept`: the error of an object that could not be maintained. A Service
    /// or label that is refused must not prevent a repair.
    async fn act(
        self,
        cluster: &KvCluster,
        observations: &Observations,
        plan: &Plan,
        action: &Action,
        not_kept: Option<Error>,
    ) -> Result<(), Error> {
        let Context { kube, metrics, events, crash, .. } = self.context;
        let why = plan.doing.join("; ");
        // Check the lease first, so that an operator that was stopped in the meantime logs no action that it cannot
        // start.
        kube.claim().check()?;
        if let Some(error) = not_kept {
            let kind = error.kind();
            tracing::warn!(%error, kind, "some objects could not be maintained; continuing with the action");
        }
        tracing::info!(action = action.name(), why, "acts");
        Act { live: Live { kube, cluster }, observations }.perform(action).await?;
        metrics.acted(action.name());
        crash.performed(action.name());
        events.normal(&cluster.object_ref(&()), &camel_case(action.name()), &why).await;
        Ok(())
    }

    /// Resizes volumes, because there is nothing else to do. `not_kept`: the error of an object that could not be
    /// maintained.
    async fn rest(
        self,
        cluster: &KvCluster,
        observations: &Observations,
        pass: &operator_plan::Pass,
        memory: &mut Memory,
        not_kept: Option<Error>,
    ) -> Result<(), Error> {
        let Context { kube, events, .. } = self.context;
        let volumes = Volumes { live: Live { kube, cluster } };
        let resized = volumes.resize(observations, pass, &mut memory.passes, events).await;
        not_kept.map_or(resized, Err)
    }

    /// Publishes an event for each condition that became true or false.
    async fn tell_changes(self, cluster: &KvCluster, before: &KvClusterStatus, now: &KvClusterStatus) {
        let about = cluster.object_ref(&());
        for condition in &now.conditions {
            let old = before.conditions.iter().find(|old| old.type_ == condition.type_);
            let was = old.map_or("False", |old| old.status.as_str());
            let Some((reason, is_good)) = told(&condition.type_, was, &condition.status) else { continue };
            let events = &self.context.events;
            let note = if condition.message.is_empty() { &condition.reason } else { &condition.message };
            if is_good {
                events.normal(&about, &reason, note).await;
            } else {
                events.warning(&about, &reason, note).await;
            }
        }
    }
}

fn version(cluster: &KvCluster) -> Version {
    let uid = Uid(cluster.uid().unwrap_or_default());
    Version { uid, version: cluster.resource_version().unwrap_or_default() }
}

fn contested(cluster: &KvCluster, what: Contested) -> Error {
    let (aspect, node) = match what {
        Contested::Pods(node) => ("the number of pods", node),
        Contested::Template(node) => ("the template", node),
    };
    let set = described::<StatefulSet>(&names::member(cluster, node.0));
    Error::Contested { what: format!("{aspect} of {set}") }
}

/// Returns the reason of the event for a condition that changed its status, and whether the change is an improvement.
fn told(condition: &str, was: &str, is: &str) -> Option<(String, bool)> {
    match (condition, was, is) {
        // These change all the time, and actions have events of their own.
        ("Progressing" | "Reconciling" | "Ready", ..) => None,
        // The condition that causes this has an event of its own.
        ("Stalled", ..) => None,
        ("Available", _, "True") if was != "True" => Some((condition.to_owned(), true)),
        ("Available", "True" | "Unknown", "False") => Some(("Unavailable".to_owned(), false)),
        ("Available", ..) => None,
        // Unlike the remaining conditions, this one is good if it holds. Every election makes it unknown for a moment.
        ("Placed", "False", "True") => Some((condition.to_owned(), true)),
        ("Placed", "True" | "Unknown", "False") => Some(("NotPlaced".to_owned(), false)),
        ("Placed", ..) => None,
        (_, "False" | "Unknown", "True") => Some((condition.to_owned(), false)),
        (_, "True", "False") => Some((format!("{condition}Ended"), true)),
        _ => None,
    }
}

fn sample(cluster: &KvCluster, status: &KvClusterStatus, planned: &Plan) -> ClusterSample {
    let conditions = planned.conditions.iter();
    ClusterSample {
        replicas: cluster.spec.replicas.into(),
        members: status.replicas.unwrap_or_default().into(),
        voters: status.voters.unwrap_or_default().into(),
        conditions: conditions.map(|one| (one.kind.name(), status::value(one.status))).collect(),
    }
}

/// Converts the name of an action to the spelling of event reasons.
fn camel_case(kebab: &str) -> String {
    let word = |word: &str| {
        let mut letters = word.chars();
        letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect::<String>()
    };
    kebab.split('-').map(word).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_are_written_as_kubernetes_does() {
        assert_eq!(camel_case("record-cluster-id"), "RecordClusterId");
    }

    #[test]
    fn conditions_that_begin_or_end_are_told_and_unknown_ones_are_not() {
        let reason = |condition, was, is| told(condition, was, is).map(|(reason, _)| reason);
        assert_eq!(reason("Available", "Unknown", "True").as_deref(), Some("Available"));
        assert_eq!(reason("Available", "True", "False").as_deref(), Some("Unavailable"));
        assert_eq!(reason("Degraded", "False", "True").as_deref(), Some("Degraded"));
        assert_eq!(reason("Degraded", "True", "False").as_deref(), Some("DegradedEnded"));
        assert_eq!(told("Placed", "False", "True"), Some(("Placed".to_owned(), true)));
        assert_eq!(told("Placed", "True", "False"), Some(("NotPlaced".to_owned(), false)));
        assert_eq!(reason("Placed", "Unknown", "True"), None);
        assert_eq!(reason("ClockSkew", "Unknown", "False"), None);
        assert_eq!(reason("Progressing", "False", "True"), None);
        assert_eq!(reason("Ready", "False", "True"), None);
    }
}
