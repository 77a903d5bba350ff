//! The hash of the pod settings that users control.
//!
//! It includes nothing that the operator decides, so that another version of the operator does not restart pods. A
//! field added to the spec later must be left out of the hash unless the user sets it; the tests pin two hashes from
//! the first version.
//!
//! Quantities are hashed by value: `1000m` equals `1`.

use data_encoding::HEXLOWER;
use serde::Serialize;
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};

use super::quantity;
use crate::api::{KvClusterSpec, RaftTimings};

/// Returns the hash of the pod settings that users control: 16 hexadecimal digits.
#[must_use]
pub fn template_hash(spec: &KvClusterSpec) -> String {
    let mut inputs = inputs(spec);
    if let Some(resources) = inputs.get_mut("resources") {
        by_value(resources);
    }
    hash(&inputs)
}

/// Whether a pod with this hash matches the spec. The pods of a paused cluster may still have a hash from the first
/// operator, which hashed quantities as they were written.
#[must_use]
pub fn is_current(spec: &KvClusterSpec, found: &str) -> bool {
    found == template_hash(spec) || found == hash(&inputs(spec))
}

fn hash(inputs: &Value) -> String {
    let digest = Sha256::digest(canonical(inputs));
    HEXLOWER.encode(&digest[..8])
}

/// Replaces every quantity with the canonical text for its value.
fn by_value(resources: &mut Value) {
    for list in ["requests", "limits"] {
        for (_, quantity) in resources.get_mut(list).and_then(Value::as_object_mut).into_iter().flatten() {
            if let Value::String(text) = quantity {
                *text = quantity::canonical(text);
            }
        }
    }
}

/// Returns a duration in milliseconds, the unit in the configuration of kv-node.
pub(super) fn millis(time: kube::core::Duration) -> u64 {
    u64::try_from(std::time::Duration::from(time).as_millis()).unwrap_or(u64::MAX)
}

fn inputs(spec: &KvClusterSpec) -> Value {
    let RaftTimings { heartbeat, election_timeout, round_trip } = spec.raft.clone().unwrap_or_default();
    let fields = [
        ("affinity", value(&spec.affinity)),
        ("electionTimeoutMillis", value(&election_timeout.map(millis))),
        ("etcd", value(&spec.serves_etcd().then_some(true))),
        ("etcdRetentionMillis", value(&spec.etcd_retention().map(millis))),
        ("heartbeatMillis", value(&heartbeat.map(millis))),
        ("image", value(&spec.image)),
        ("imagePullPolicy", value(&spec.image_pull_policy)),
        ("imagePullSecrets", value(&spec.image_pull_secrets)),
        ("podAnnotations", value(&spec.pod_annotations)),
        ("podLabels", value(&spec.pod_labels)),
        ("priorityClassName", value(&spec.priority_class_name)),
        ("readMode", value(&spec.read_mode)),
        ("resources", value(&spec.resources)),
        ("roundTripMillis", value(&round_trip.map(millis))),
        ("snapshotBytesPerSecond", value(&spec.snapshot_bytes_per_second)),
        ("splitBytes", value(&spec.split_bytes)),
        ("splitRequestsPerSecond", value(&spec.split_requests_per_second)),
        ("tolerations", value(&spec.tolerations)),
    ];
    let mut fields: Map<String, Value> = fields
        .into_iter()
        .filter(|(_, value)| !is_nothing(value))
        .map(|(name, value)| (name.to_owned(), value))
        .collect();
    // An empty list is different from no list.
    if let Some(constraints) = &spec.topology_spread_constraints {
        fields.insert("topologySpreadConstraints".into(), value(constraints));
    }
    if let Some(security) = &spec.pod_security_context {
        fields.insert("podSecurityContext".into(), value(security));
    }
    Value::Object(fields)
}

/// Converts a field to JSON. This cannot fail, because all map keys are text.
fn value(field: &impl Serialize) -> Value {
    serde_json::to_value(field).unwrap_or_default()
}

fn is_nothing(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        _ => false,
    }
}

/// Returns JSON with sorted keys and without spaces.
fn canonical(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            let mut fields: Vec<_> = fields.iter().collect();
            fields.sort_by_key(|(name, _)| name.as_str());
            let fields = fields
                .into_iter()
                .map(|(name, value)| format!("{}:{}", Value::from(name.as_str()), canonical(value)));
            format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
        }
        Value::Array(items) => format!("[{}]", items.iter().map(canonical).collect::<Vec<_>>().join(",")),
        plain => plain.to_string(),
    }
}
