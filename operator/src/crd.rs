//! The custom resource definitions, generated from their types: as YAML for the API server, and as Markdown
//! tables for readers.

mod reference;

use clap::ValueEnum;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt;
use serde_json::{Map, Value};

use crate::api::{KvAccess, KvBackup, KvBackupSchedule, KvCluster};

pub use reference::reference;

const QUANTITY: &str = "A number with a unit, as in 512Mi, 2Gi, 1.5 or 500m.";

/// The custom resources.
#[derive(ValueEnum, Clone, Copy, Debug)]
#[value(rename_all = "lower")]
pub enum Kind {
    /// A cluster.
    KvCluster,
    /// A grant of rights.
    KvAccess,
    /// A single backup.
    KvBackup,
    /// Backups at regular times.
    KvBackupSchedule,
}

/// Returns the definition as YAML.
///
/// # Errors
/// Fails only if the types cannot be turned into a definition, which the tests rule out.
pub fn yaml(kind: Kind) -> Result<String, serde_yaml::Error> {
    // Kubernetes reads YAML 1.1, in which this word is a boolean unless it is quoted.
    Ok(serde_yaml::to_string(&definition(kind))?.replace("- Off\n", "- 'Off'\n"))
}

/// Returns the definition that kube derives from the types, cleaned up for the API server.
#[must_use]
pub fn definition(kind: Kind) -> Value {
    let crd: CustomResourceDefinition = match kind {
        Kind::KvCluster => KvCluster::crd(),
        Kind::KvAccess => KvAccess::crd(),
        Kind::KvBackup => KvBackup::crd(),
        Kind::KvBackupSchedule => KvBackupSchedule::crd(),
    };
    // A definition always serializes to JSON.
    let mut value = serde_json::to_value(crd).unwrap_or_default();
    tidy(&mut value);
    value
}

fn tidy(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            tidy_schema(fields);
            fields.values_mut().for_each(tidy);
        }
        Value::Array(items) => items.iter_mut().for_each(tidy),
        _ => {}
    }
}

fn tidy_schema(schema: &mut Map<String, Value>) {
    // Without `nullable`, the API server rejects null or applies the default, so that no rule has to handle null.
    if schema.get("nullable") == Some(&Value::Bool(true)) {
        schema.remove("nullable");
    }
    // The API server only knows signed formats, and warns about others.
    if schema.get("format").and_then(Value::as_str).is_some_and(|format| format.starts_with("uint")) {
        schema.insert("format".into(), "int64".into());
    }
    if schema.contains_key("x-kubernetes-int-or-string") && schema.contains_key("description") {
        let quantity = schema["description"].as_str().is_some_and(|text| text.starts_with("Quantity is"));
        if quantity {
            schema.insert("description".into(), QUANTITY.into());
        }
    }
}
