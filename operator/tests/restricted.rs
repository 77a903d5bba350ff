//! Checks that every pod in published manifests meets the pod security standard "restricted". For a template that
//! violates it, an API server only prints a warning, and refuses the pods later. The tests on a real Kubernetes apply
//! the manifests.

use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::{PodSpec, SecurityContext};
use serde::Deserialize;
use serde_json::Value;

/// The root of the repository, relative to this package, where its tests run.
const ROOT: &str = "..";

fn files(folder: &Path, extension: &str, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files(&path, extension, found);
        } else if path.extension().is_some_and(|of_file| of_file == extension) {
            found.push(path);
        }
    }
}

/// Returns the manifests in `manifests/`, and those shown in `docs/` and the README.
fn shown() -> Vec<(PathBuf, String)> {
    let root = Path::new(ROOT);
    let (mut manifests, mut pages) = (Vec::new(), vec![root.join("README.md")]);
    files(&root.join("manifests"), "yaml", &mut manifests);
    files(&root.join("docs"), "md", &mut pages);
    let read = |path: PathBuf| {
        let text = std::fs::read_to_string(&path).unwrap();
        (path, text)
    };
    let in_pages = pages.into_iter().map(read).flat_map(|(path, page)| {
        let blocks = page.split("\n```yaml\n").skip(1).filter_map(|rest| rest.split("\n```").next());
        blocks.map(|block| (path.clone(), block.to_owned())).collect::<Vec<_>>()
    });
    manifests.into_iter().map(read).chain(in_pages).collect()
}

/// Collects the specs of all pods in an object, whatever their controller. Schemas also have fields named `containers`,
/// but those are not lists.
fn pods(value: &Value, found: &mut Vec<PodSpec>) {
    if value["containers"].is_array() {
        found.push(serde_json::from_value(value.clone()).unwrap());
    }
    match value {
        Value::Object(fields) => fields.values().for_each(|value| pods(value, found)),
        Value::Array(items) => items.iter().for_each(|value| pods(value, found)),
        _ => {}
    }
}

/// Returns the violations of the standard.
fn violations(pod: &PodSpec) -> Vec<String> {
    let mut found = Vec::new();
    let mut demand = |holds: bool, what: String| found.extend((!holds).then_some(what));
    let shares = [pod.host_network, pod.host_pid, pod.host_ipc];
    demand(!shares.contains(&Some(true)), "it uses a namespace of the host".to_owned());
    for volume in pod.volumes.iter().flatten() {
        demand(volume.host_path.is_none(), format!("volume {} is a hostPath", volume.name));
    }
    let of_pod = pod.security_context.clone().unwrap_or_default();
    for container in pod.containers.iter().chain(pod.init_containers.iter().flatten()) {
        let SecurityContext {
            run_as_non_root,
            run_as_user,
            seccomp_profile,
            allow_privilege_escalation,
            capabilities,
            privileged,
            ..
        } = container.security_context.clone().unwrap_or_default();
        let mut demand = |holds: bool, what: &str| demand(holds, format!("{}: {what}", container.name));
        demand(run_as_non_root.or(of_pod.run_as_non_root) == Some(true), "runAsNonRoot is not true");
        demand(run_as_user.or(of_pod.run_as_user) != Some(0), "runs as root");
        let seccomp = seccomp_profile.or_else(|| of_pod.seccomp_profile.clone()).map(|profile| profile.type_);
        let is_confined = matches!(seccomp.as_deref(), Some("RuntimeDefault" | "Localhost"));
        demand(is_confined, "seccompProfile is missing");
        demand(allow_privilege_escalation == Some(false), "allowPrivilegeEscalation is not false");
        demand(privileged != Some(true), "runs privileged");
        let capabilities = capabilities.unwrap_or_default();
        let drops_all = capabilities.drop.iter().flatten().any(|name| name == "ALL");
        demand(drops_all && capabilities.add.is_none(), "does not drop all capabilities");
    }
    found
}

#[test]
fn every_pod_that_people_are_shown_is_restricted() {
    let mut checked = Vec::new();
    for (path, yaml) in shown() {
        for document in serde_yaml::Deserializer::from_str(&yaml) {
            let object = Value::deserialize(document).unwrap();
            let mut found = Vec::new();
            pods(&object, &mut found);
            for pod in found {
                assert_eq!(violations(&pod), Vec::<String>::new(), "{}: {}", path.display(), object["kind"]);
                checked.push(object["kind"].as_str().unwrap().to_owned());
            }
        }
    }
    checked.sort();
    assert_eq!(
        checked,
        ["Deployment", "Deployment", "Deployment", "Job"],
        "update this list when a manifest with a pod is added"
    );
}

#[test]
fn a_pod_without_a_security_context_is_not_restricted() {
    let bare = serde_json::json!({ "containers": [{ "name": "a" }], "hostNetwork": true });
    assert_eq!(violations(&serde_json::from_value(bare).unwrap()).len(), 5);
}
