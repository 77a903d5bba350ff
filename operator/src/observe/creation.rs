//! Determines why a pod is not created. Kubernetes only reports that in events: a StatefulSet has no condition for it.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, ListParams};
use operator_plan::{Memory, NodeId};

use super::MemberObservation;
use crate::clock;
use crate::error::Error;
use crate::kubernetes::Kube;

/// Maximum age of a relevant event. Kubernetes retries at least every 15 minutes, so older events are outdated.
const RECENT_SECONDS: i64 = 20 * 60;

/// Checks the members whose pods are missing.
pub async fn check(
    kube: &Kube,
    namespace: &str,
    members: &mut BTreeMap<NodeId, MemberObservation>,
    memory: &mut Memory,
) {
    for (node, observation) in members {
        let set = observation.set.as_deref().filter(|set| wants_pod(set) && observation.pod.is_none());
        let Some(set) = set else {
            memory.has_pod(*node);
            continue;
        };
        if !memory.lacks_pod(*node, clock::now()) {
            continue;
        }
        let name = set.metadata.name.clone().unwrap_or_default();
        observation.no_pod = refusal(kube, namespace, "StatefulSet", &name).await.unwrap_or_else(|error| {
            // The roles of earlier versions do not allow reading events.
            tracing::debug!(%node, %error, "cannot determine why its pod is missing");
            None
        });
    }
}

fn wants_pod(set: &StatefulSet) -> bool {
    let replicas = set.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or(1);
    replicas > 0 && set.metadata.deletion_timestamp.is_none()
}

/// Returns why the object with this kind and name gets no pod, if a recent event tells.
pub async fn refusal(kube: &Kube, namespace: &str, kind: &str, name: &str) -> Result<Option<String>, Error> {
    let events: Api<Event> = Api::namespaced(kube.client(), namespace);
    let about = format!("regarding.kind={kind},regarding.name={name},reason=FailedCreate");
    let found = kube.read("list events", events.list(&ListParams::default().fields(&about))).await?;
    Ok(latest(&found.items, Timestamp::now()))
}

fn latest(events: &[Event], now: Timestamp) -> Option<String> {
    let seen = |event: &Event| {
        let in_series = event.series.as_ref().map(|series| series.last_observed_time.0);
        let last = event.deprecated_last_timestamp.as_ref().map(|time| time.0);
        in_series.or(last).or(event.event_time.as_ref().map(|time| time.0))
    };
    let recent = events.iter().filter_map(|event| Some((seen(event)?, event.note.as_deref()?)));
    let (at, note) = recent.max()?;
    let is_recent = now.as_second() - at.as_second() < RECENT_SECONDS;
    // "create Pod kv-m1-0 in StatefulSet kv-m1 failed error: pods "kv-m1-0" is forbidden: ..."
    let why = note.split_once(" failed error: ").map_or(note, |(_, why)| why);
    is_recent.then(|| format!("Kubernetes does not create its pod: {why}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn event(second: i64, why: &str) -> Event {
        let note = format!("create Pod kv-m1-0 in StatefulSet kv-m1 failed error: {why}");
        let last = Timestamp::from_second(second).unwrap().to_string();
        serde_json::from_value(json!({ "metadata": {}, "note": note, "deprecatedLastTimestamp": last }))
            .unwrap()
    }

    #[test]
    fn the_latest_refusal_is_told_while_it_is_recent() {
        let events = [event(100, "no PriorityClass with name high was found"), event(50, "exceeded quota")];
        let told = |second| latest(&events, Timestamp::from_second(second).unwrap());
        let why = "Kubernetes does not create its pod: no PriorityClass with name high was found";
        assert_eq!(told(200).as_deref(), Some(why));
        assert_eq!(told(100 + RECENT_SECONDS), None);
        assert_eq!(latest(&[], Timestamp::now()), None);
    }
}
