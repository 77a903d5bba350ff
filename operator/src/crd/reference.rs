//! Generates the reference of a resource's fields in Markdown.

use std::fmt::Write;

use serde_json::Value;

use super::{Kind, definition};

const KV_CLUSTER: &str = "# Fields of KvCluster

This page is generated from the custom resource definition, which `kubectl explain kvcluster` also shows.
[every-field.yaml](../../manifests/examples/every-field.yaml) is an example with all fields.
";

const KV_ACCESS: &str = "# Fields of KvAccess

This page is generated from the custom resource definition. A KvAccess gives each of its subjects each of its verbs on each
of its prefixes. Grants add up, and count once `spec.access` of the KvCluster says so. [Connecting](../develop/connect.md)
has an example.
";

const KV_BACKUP: &str = "# Fields of KvBackup

This page is generated from the custom resource definition. [Back up on Kubernetes](../operate/back-up-on-kubernetes.md)
has an example.
";

const KV_BACKUP_SCHEDULE: &str = "# Fields of KvBackupSchedule

This page is generated from the custom resource definition. [Back up on Kubernetes](../operate/back-up-on-kubernetes.md)
has an example.
";

/// Fields with a Kubernetes type, whose nested fields are not listed.
const OF_KUBERNETES: [&str; 7] = [
    "affinity",
    "tolerations",
    "topologySpreadConstraints",
    "podSecurityContext",
    "resources",
    "imagePullSecrets",
    "conditions",
];

/// Returns all fields of spec and status with their types, defaults, rules and descriptions.
#[must_use]
pub fn reference(resource: Kind) -> String {
    let definition = definition(resource);
    let root = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    let mut out = String::from(match resource {
        Kind::KvCluster => KV_CLUSTER,
        Kind::KvAccess => KV_ACCESS,
        Kind::KvBackup => KV_BACKUP,
        Kind::KvBackupSchedule => KV_BACKUP_SCHEDULE,
    });
    let mut rules = Vec::new();
    collect_rules(root, &mut rules);
    for (section, title) in [("spec", "Spec"), ("status", "Status")] {
        let _ = write!(out, "\n## {title}\n\n");
        list(&mut out, &mut rules, section, "", &root["properties"][section]);
    }
    out.push_str(
        "\n## Rules\n\nThe API server refuses an object that breaks a rule, with one of these messages:\n\n",
    );
    for message in rules {
        let _ = writeln!(out, "- {message}");
    }
    out
}

fn list(out: &mut String, rules: &mut Vec<String>, section: &str, prefix: &str, schema: &Value) {
    collect_rules(schema, rules);
    let Some(fields) = schema["properties"].as_object() else { return };
    let required =
        |name: &str| schema["required"].as_array().is_some_and(|names| names.iter().any(|n| n == name));
    for (name, field) in fields {
        let default = match &field["default"] {
            _ if section == "status" => String::new(),
            Value::Null if required(name) => ", required".to_owned(),
            Value::Null => String::new(),
            Value::String(text) => format!(", default `{text}`"),
            other => format!(", default `{other}`"),
        };
        let about = field["description"].as_str().unwrap_or_default().replace('\n', " ");
        let _ = writeln!(out, "- `{prefix}{name}` ({}{default}): {about}", kind(field));
        let (inner, suffix) = if field["type"] == "array" { (&field["items"], "[]") } else { (field, "") };
        if OF_KUBERNETES.contains(&name.as_str()) {
            collect_rules(field, rules);
        } else {
            list(out, rules, section, &format!("{prefix}{name}{suffix}."), inner);
        }
    }
}

fn kind(field: &Value) -> String {
    if let Some(values) = field["enum"].as_array() {
        return values.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(", ");
    }
    match field["type"].as_str() {
        Some("array") => format!("list of {}", kind(&field["items"])),
        Some("object") if field.get("additionalProperties").is_some() => "map of text".into(),
        Some("string") => "text".into(),
        Some(other) => other.into(),
        None => "number with unit".into(),
    }
}

/// Collects the messages of the rules. Each names its field.
fn collect_rules(schema: &Value, rules: &mut Vec<String>) {
    for rule in schema["x-kubernetes-validations"].as_array().into_iter().flatten() {
        let message = rule["message"].as_str().unwrap_or_default().to_owned();
        // An immutable field has the same message twice: its parent forbids adding and removing it.
        if !rules.contains(&message) {
            rules.push(message);
        }
    }
}
