//! Generates the reference of a resource's fields as Markdown tables.

use std::fmt::Write;

use serde_json::Value;

use super::{Kind, definition};

const KV_CLUSTER: &str = "# Fields of KvCluster

Generated from the custom resource definition. `kubectl explain kvcluster.spec` prints the same descriptions. Optional fields
can be omitted. `manifests/examples/` has examples, including one with every field. Types of Kubernetes itself, such as
`affinity`, are described in the Kubernetes API reference.
";

const KV_ACCESS: &str = "# Fields of KvAccess

Generated from the custom resource definition. A KvAccess gives each of its subjects each of its verbs on each of its
prefixes. Grants add up, and count once `spec.access` of the KvCluster says so. [connect.md](connect.md#rights) has an
example.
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
    });
    let mut rules = Vec::new();
    collect_rules("metadata.name", root, &mut rules);
    for (section, about) in [("spec", "the desired state"), ("status", "the observed state")] {
        let schema = &root["properties"][section];
        let _ = write!(
            out,
            "\n## {section}: {about}\n\n| field | type | default | description |\n|---|---|---|---|\n"
        );
        rows(&mut out, &mut rules, section, "", schema);
    }
    out.push_str("\n## Rules\n\n| field | error if violated |\n|---|---|\n");
    for (field, message) in rules {
        let _ = writeln!(out, "| `{field}` | {message} |");
    }
    out
}

fn rows(out: &mut String, rules: &mut Vec<(String, String)>, section: &str, prefix: &str, schema: &Value) {
    let path = if prefix.is_empty() { section.to_owned() } else { prefix.trim_end_matches('.').to_owned() };
    collect_rules(&path, schema, rules);
    let Some(fields) = schema["properties"].as_object() else { return };
    let required =
        |name: &str| schema["required"].as_array().is_some_and(|names| names.iter().any(|n| n == name));
    for (name, field) in fields {
        let default = match &field["default"] {
            Value::Null if section == "spec" && required(name) => "required".to_owned(),
            Value::Null => String::new(),
            Value::String(text) => format!("`{text}`"),
            other => format!("`{other}`"),
        };
        let about = field["description"].as_str().unwrap_or_default().replace('\n', " ").replace('|', "\\|");
        let kind = kind(field);
        let _ = writeln!(out, "| `{prefix}{name}` | {kind} | {default} | {about} |");
        let (inner, suffix) = if field["type"] == "array" { (&field["items"], "[]") } else { (field, "") };
        let deeper = format!("{prefix}{name}{suffix}.");
        if OF_KUBERNETES.contains(&name.as_str()) {
            collect_rules(&format!("{prefix}{name}"), field, rules);
        } else {
            rows(out, rules, section, &deeper, inner);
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

fn collect_rules(path: &str, schema: &Value, rules: &mut Vec<(String, String)>) {
    for rule in schema["x-kubernetes-validations"].as_array().into_iter().flatten() {
        let message = rule["message"].as_str().unwrap_or_default();
        // Whether a field may be added or removed is a rule of its parent, but it belongs to the field.
        match rules.iter_mut().find(|(_, known)| known == message) {
            Some((field, _)) => path.clone_into(field),
            None => rules.push((path.to_owned(), message.to_owned())),
        }
    }
}
