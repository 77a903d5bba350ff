//! The custom resource definition and the files generated from it: manifest, reference and examples.

use std::fs::File;
use std::path::Path;
use std::process::{Command, Stdio};

use operator::api::KvCluster;
use operator::crd::{self, Kind};
use serde_json::Value;

/// The root of the repository, relative to this package, where its tests run.
const ROOT: &str = "..";

/// Checks that a file has the contents that kv-operator prints.
fn hold(file: &str, arguments: &[&str]) {
    let printed = Command::new(env!("CARGO_BIN_EXE_kv-operator")).args(arguments).output().unwrap();
    assert!(printed.status.success(), "{printed:?}");
    let there = std::fs::read(Path::new(ROOT).join(file)).unwrap_or_default();
    let command = arguments.join(" ");
    assert!(
        there == printed.stdout,
        "{file} is outdated: regenerate it with \"dev/cargo run -p operator -- {command} >{file}\""
    );
}

fn schema() -> Value {
    crd::definition(Kind::KvCluster)["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone()
}

fn walk(path: &str, value: &Value, see: &mut impl FnMut(&str, &Value)) {
    see(path, value);
    match value {
        Value::Object(fields) => {
            fields.iter().for_each(|(name, value)| walk(&format!("{path}.{name}"), value, see))
        }
        Value::Array(items) => items.iter().for_each(|value| walk(path, value, see)),
        _ => {}
    }
}

/// Returns the exit code and the error output of `kv-operator crd` if its output goes `to` there.
fn print_to(to: impl Into<Stdio>) -> (Option<i32>, String) {
    let ran = Command::new(env!("CARGO_BIN_EXE_kv-operator")).arg("crd").stdout(to).output().unwrap();
    (ran.status.code(), String::from_utf8(ran.stderr).unwrap())
}

#[test]
fn a_reader_that_has_left_is_no_error() {
    let (_, unread) = std::io::pipe().unwrap();
    assert_eq!(print_to(unread), (Some(0), String::new()));
}

#[test]
fn a_full_disk_is_reported() {
    let (code, said) = print_to(File::options().write(true).open("/dev/full").unwrap());
    assert!(code == Some(1) && said.starts_with("kv-operator: cannot write the output: "), "{code:?} {said}");
}

#[test]
fn the_files_are_what_the_types_make() {
    hold("crds/kvcluster.dev_kvclusters.yaml", &["crd"]);
    hold("docs/reference/kvcluster.md", &["crd", "--reference"]);
    hold("crds/kvcluster.dev_kvaccesses.yaml", &["crd", "kvaccess"]);
    hold("docs/reference/kvaccess.md", &["crd", "kvaccess", "--reference"]);
    for kind in ["kvbackup", "kvbackupschedule"] {
        hold(&format!("crds/kvcluster.dev_{kind}s.yaml"), &["crd", kind]);
        hold(&format!("docs/reference/{kind}.md"), &["crd", kind, "--reference"]);
    }
}

#[test]
fn the_definition_is_small_enough_for_a_client_side_apply() {
    // The annotation that contains it is limited to 256 KiB.
    assert!(serde_json::to_string(&crd::definition(Kind::KvCluster)).unwrap().len() < 200 << 10);
}

#[test]
fn scale_goes_by_the_selector() {
    let version = &crd::definition(Kind::KvCluster)["spec"]["versions"][0];
    let scale = &version["subresources"]["scale"];
    assert_eq!(scale["specReplicasPath"], ".spec.replicas");
    assert_eq!(scale["statusReplicasPath"], ".status.replicas");
    assert_eq!(scale["labelSelectorPath"], ".status.selector");
    assert_eq!(version["subresources"]["status"], serde_json::json!({}));
}

#[test]
fn every_field_is_described_and_every_rule_has_a_message() {
    let mut fields = 0;
    let schemas = [Kind::KvCluster, Kind::KvAccess, Kind::KvBackup, Kind::KvBackupSchedule]
        .map(|kind| crd::definition(kind)["spec"]["versions"][0]["schema"]["openAPIV3Schema"].take());
    walk("", &serde_json::json!(schemas), &mut |path, value| {
        if path.ends_with(".properties") {
            for (name, field) in value.as_object().unwrap() {
                let standard =
                    path == ".properties" || ["apiVersion", "kind", "metadata"].contains(&name.as_str());
                assert!(standard || field["description"].is_string(), "{path}.{name} has no description");
                fields += 1;
            }
        }
        for rule in value["x-kubernetes-validations"].as_array().into_iter().flatten() {
            assert!(rule["message"].is_string(), "{path}: {rule}");
        }
        assert!(!path.ends_with(".nullable"), "{path}: null must not be allowed");
        assert!(!path.ends_with(".pattern"), "{path}: use a rule, whose message is easier to understand");
        let format = value["format"].as_str().unwrap_or_default();
        assert!(!format.starts_with("uint"), "{path}: the API server does not know {format}");
    });
    assert!(fields > 40);
}

#[test]
fn lists_of_the_status_merge_by_their_keys() {
    let status = &schema()["properties"]["status"]["properties"];
    for (list, key) in [("conditions", "type"), ("members", "node")] {
        assert_eq!(status[list]["x-kubernetes-list-type"], "map", "{list}");
        assert_eq!(status[list]["x-kubernetes-list-map-keys"], serde_json::json!([key]));
    }
}

#[test]
fn examples_have_no_field_that_the_type_does_not_know() {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(Path::new(ROOT).join("manifests/examples")).unwrap() {
        let path = entry.unwrap().path();
        let text = std::fs::read_to_string(&path).unwrap();
        for document in serde_yaml::Deserializer::from_str(&text) {
            let written =
                serde_yaml::with::singleton_map_recursive::deserialize::<Value, _>(document).unwrap();
            if written["kind"] != "KvCluster" {
                continue;
            }
            let read: KvCluster = serde_json::from_value(written.clone()).unwrap();
            let back = serde_json::to_value(&read).unwrap();
            walk_both(&path.display().to_string(), &written, &back);
            names.push(path.file_name().unwrap().to_string_lossy().into_owned());
        }
    }
    names.sort();
    for name in ["every-field.yaml", "minimal.yaml", "one-member.yaml", "production.yaml"] {
        assert!(names.iter().any(|found| found == name), "{name} is missing");
    }
}

/// Checks that all fields survived the round trip, except for default values.
fn walk_both(path: &str, written: &Value, back: &Value) {
    match written {
        Value::Object(fields) => {
            for (name, value) in fields {
                let kept = back.get(name).unwrap_or(&Value::Null);
                if name != "paused" || value == &Value::Bool(true) {
                    walk_both(&format!("{path}.{name}"), value, kept);
                }
            }
        }
        Value::Array(items) => {
            for (at, value) in items.iter().enumerate() {
                walk_both(&format!("{path}[{at}]"), value, back.get(at).unwrap_or(&Value::Null));
            }
        }
        plain
            if path.ends_with(".electionTimeout")
                || path.ends_with(".heartbeat")
                || path.ends_with(".roundTrip")
                || path.ends_with(".etcd.retention")
                || path.ends_with("Lifetime")
                || path.ends_with("After") =>
        {
            let time = |value: &Value| value.as_str().unwrap().parse::<kube::core::Duration>().unwrap();
            assert_eq!(time(plain), time(back), "{path}");
        }
        plain => assert_eq!(plain, back, "{path} is lost"),
    }
}

#[test]
fn one_example_shows_every_field_of_the_spec() {
    let text = std::fs::read_to_string(Path::new(ROOT).join("manifests/examples/every-field.yaml")).unwrap();
    let example: Value = serde_yaml::from_str(&text).unwrap();
    for (section, path) in [
        ("spec", ""),
        ("spec.storage", "/properties/storage"),
        ("spec.etcd", "/properties/etcd"),
        ("spec.raft", "/properties/raft"),
        ("spec.ranges", "/properties/ranges"),
        ("spec.restoreFrom", "/properties/restoreFrom"),
        ("spec.sql", "/properties/sql"),
        ("spec.tls", "/properties/tls"),
    ] {
        let fields = schema()["properties"]["spec"].pointer(&format!("{path}/properties")).cloned().unwrap();
        let shown = example.pointer(&format!("/{}", section.replace('.', "/"))).unwrap();
        for name in fields.as_object().unwrap().keys() {
            assert!(shown.get(name).is_some(), "{section}.{name} is not shown");
        }
    }
}

#[test]
fn no_two_rules_have_the_same_prefix() {
    let rules = &schema()["properties"]["spec"]["properties"]["ranges"]["properties"]["rules"];
    assert_eq!(rules["x-kubernetes-list-map-keys"], serde_json::json!(["prefix"]));
}
