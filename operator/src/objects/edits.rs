//! Detects changes that others made to the StatefulSet of a member, such as another image or other settings.
//!
//! Other versions of the operator generate other templates, which must not be mistaken for such changes. Therefore
//! every StatefulSet records what was last applied to it, and is compared with that.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde_json::{Value, json};

use super::compare::difference;
use super::{annotations, labels};

/// The label by which Kubernetes identifies the template revision of a pod.
const REVISION: &str = "controller-revision-hash";

/// Returns the part of a StatefulSet that others must not change. Labels that follow the role of the member, and the
/// hash of the template, are maintained elsewhere.
fn applied(set: &StatefulSet) -> Option<Value> {
    let spec = serde_json::to_value(set.spec.as_ref()?).ok()?;
    let mut applied = json!({ "updateStrategy": spec["updateStrategy"], "template": spec["template"] });
    let kept_elsewhere = [labels::ROLE, labels::SERVING, annotations::TEMPLATE_HASH];
    for kind in ["labels", "annotations"] {
        if let Some(given) = applied["template"]["metadata"][kind].as_object_mut() {
            given.retain(|key, _| !kept_elsewhere.contains(&key.as_str()));
        }
    }
    Some(applied)
}

/// Records in `wanted` what is about to be applied over `live`, which is `None` for a new StatefulSet.
pub fn note(wanted: &mut StatefulSet, live: Option<&StatefulSet>, now: Timestamp) {
    let hash = |set: &StatefulSet| set.annotations().get(annotations::TEMPLATE_HASH).cloned();
    let earlier = |key: &str| live.and_then(|live| live.annotations().get(key).cloned());
    let edited = live.filter(|live| are_in(live));
    let is_same = edited.is_none() && live.is_some_and(|live| hash(live) == hash(wanted));
    let since = earlier(annotations::TEMPLATE_SINCE).filter(|_| is_same);
    let foreign = edited.and_then(revision).or_else(|| earlier(annotations::FOREIGN_REVISION));
    let noted = [
        (annotations::APPLIED, applied(wanted).map(|applied| applied.to_string())),
        (annotations::TEMPLATE_SINCE, Some(since.unwrap_or_else(|| now.to_string()))),
        (annotations::FOREIGN_REVISION, foreign),
    ];
    let noted = noted.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)));
    wanted.annotations_mut().extend(noted);
}

/// Returns the patch that accepts `stored` although it differs from what was applied: an admission webhook has changed
/// it, and would do so again. `None` if there is no difference.
#[must_use]
pub fn acceptance(stored: &StatefulSet) -> Option<Value> {
    let kept = applied(stored).filter(|_| are_in(stored))?;
    Some(json!({ "metadata": {
        "uid": stored.uid(),
        "resourceVersion": stored.resource_version(),
        "annotations": { annotations::APPLIED: kept.to_string() },
    }}))
}

/// Whether somebody has changed `live` since it was applied.
#[must_use]
pub fn are_in(live: &StatefulSet) -> bool {
    let Some(found) = applied(live) else { return false };
    // A StatefulSet that the first operator created may have no record.
    let noted = live.annotations().get(annotations::APPLIED);
    let noted: Option<Value> = noted.and_then(|noted| serde_json::from_str(noted).ok());
    noted.is_some_and(|noted| difference(&found, &noted).is_some())
}

/// Returns the revision of the current template, once Kubernetes has processed it.
fn revision(live: &StatefulSet) -> Option<String> {
    let status = live.status.as_ref()?;
    status.update_revision.clone().filter(|_| status.observed_generation == live.metadata.generation)
}

/// Whether `pod` was created from a template that somebody else edited.
#[must_use]
pub fn made(pod: &Pod, set: &StatefulSet) -> bool {
    let (Some(of_pod), Some(current)) = (pod.labels().get(REVISION), revision(set)) else { return false };
    if are_in(set) {
        return *of_pod == current;
    }
    // If a change does not affect pods, or is undone, the revision stays the same.
    *of_pod != current && Some(of_pod) == set.annotations().get(annotations::FOREIGN_REVISION)
}

/// Returns how long the StatefulSet has had its current template, in milliseconds. `None` if that was not recorded.
#[must_use]
pub fn template_millis(set: &StatefulSet, now: Timestamp) -> Option<u64> {
    let since: Timestamp = set.annotations().get(annotations::TEMPLATE_SINCE)?.parse().ok()?;
    u64::try_from(now.as_millisecond() - since.as_millisecond()).ok().or(Some(0))
}
