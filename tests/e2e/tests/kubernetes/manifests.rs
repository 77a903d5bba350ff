//! What the API server accepts and rejects.

use std::path::{Path, PathBuf};

use e2e::kube::{CommandError, KvCluster, Namespace, kubectl, kubectl_stdin, scene};

/// These belong to the short set.
mod concurrent_short {
    use super::*;

    #[tokio::test]
    async fn invalid_specs_are_rejected() {
        scene("bad-specs", async |namespace| {
            let rejected = async |name: &str, replicas, more: &str, why: &str| {
                let error = KvCluster::apply(namespace, name, replicas, more).await.err();
                let message =
                    error.unwrap_or_else(|| panic!("{name} with {more:?} was accepted")).to_string();
                assert!(message.contains(why), "{name} with {more:?}: {message}");
            };
            rejected("kv", 0, "", "spec.replicas").await;
            rejected("kv", 3, "sql: {passwordSecret: My_Secret}", "name of a Secret").await;
            rejected("kv", 3, "tls: {certificateLifetime: 90d}", "at least 3m").await;
            rejected("kv", 3, "tls: {authorityLifetime: 2160h}", "four times").await;
            rejected("kv", 3, "readMode: Sometimes", "spec.readMode").await;
            rejected("kv", 3, "raft: {heartbeat: often}", "spec.raft.heartbeat").await;
            rejected("kv", 3, "raft: {roundTrip: 300ms, electionTimeout: 1s}", "five times").await;
            rejected("kv", 3, "raft: {roundTrip: 150ms, heartbeat: 301ms}", "five times").await;
            rejected("kv", 3, "raft: {roundTrip: 1s}", "spec.raft.roundTrip").await;
            rejected("kv", 3, "etcd: {retention: 1d}", "spec.etcd.retention").await;
            rejected("kv", 3, "regions: [eu west]", "values of the label").await;
            rejected("kv", 3, "regions: [eu-1, EU_1]", "must differ").await;
            rejected("kv", 3, &format!("regions: [{}]", "e".repeat(58)), "59 characters").await;
            for (rules, why) in [
                ("{prefix: a, regions: [ap]}", "in spec.regions"),
                ("{prefix: a, regions: [eu], readers: [ap]}", "in spec.regions"),
                ("{prefix: a, regions: [eu], readers: [eu]}", "only once"),
                ("{prefix: a, hex: true, regions: [eu]}", "hexadecimal"),
                ("{prefix: a, regions: [eu]}, {prefix: a, regions: [us]}", "uplicate"),
            ] {
                rejected("kv", 3, &format!("regions: [eu, us]\nranges: {{rules: [{rules}]}}"), why).await;
            }
            rejected(&"k".repeat(41), 3, "", "40").await;
            let cluster =
                KvCluster::apply(namespace, "kv", 1, "raft: {roundTrip: 150ms, heartbeat: 300ms}").await?;
            // A smaller size is allowed, to correct a mistake; only new members get it.
            cluster.patch(r#"{"spec": {"storage": {"size": "600Mi"}}}"#).await?;
            let tiny = cluster.patch(r#"{"spec": {"storage": {"size": "128Mi"}}}"#).await;
            let message = tiny.expect_err("a size that is too small").to_string();
            assert!(message.contains("at least 512Mi"), "{message}");
            Ok(())
        })
        .await;
    }

    /// Checks the manifests, including those in the documentation, against the validation rules of the custom resource and
    /// the pod security standard `restricted`, which only an API server evaluates.
    #[tokio::test]
    async fn the_api_server_accepts_the_manifests() {
        const MANIFESTS: &str = "../../manifests";
        scene("manifests", async |namespace| {
            let mut documented = 0;
            for path in pages(Path::new("../../docs"))? {
                for manifest in manifests(&std::fs::read_to_string(&path)?) {
                    let accepted = dry_run(namespace, manifest).await;
                    assert!(accepted.is_ok(), "{}: {accepted:?}\n{manifest}", path.display());
                    documented += 1;
                }
            }
            assert!(documented > 0, "the documentation has no manifests");
            for entry in std::fs::read_dir(format!("{MANIFESTS}/examples"))? {
                let path = entry?.path();
                let accepted = dry_run(namespace, &std::fs::read_to_string(&path)?).await;
                assert!(accepted.is_ok(), "{}: {accepted:?}", path.display());
            }
            // Helm has installed the operator and owns the same fields, hence --force-conflicts.
            let install = format!("{MANIFESTS}/install.yaml");
            kubectl(&["apply", "--server-side", "--force-conflicts", "--dry-run=server", "-f", &install])
                .await?;
            Ok(())
        })
        .await;
    }
}

/// Returns the pages in a folder and its subfolders.
fn pages(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(pages(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "md") {
            found.push(path);
        }
    }
    Ok(found)
}

/// Returns the YAML blocks of a page that are whole objects.
fn manifests(page: &str) -> impl Iterator<Item = &str> {
    let blocks = page.split("```yaml\n").skip(1).filter_map(|rest| rest.split("```").next());
    blocks.filter(|block| block.starts_with("apiVersion:"))
}

/// Applies a manifest with `--dry-run=server`; warnings are errors. Uses the namespace of the test, since those that manifests name may not
/// exist.
pub async fn dry_run(namespace: &Namespace, manifest: &str) -> Result<String, CommandError> {
    let lines = manifest.lines().filter(|line| !line.starts_with("  namespace:"));
    let manifest = lines.collect::<Vec<_>>().join("\n");
    let apply =
        ["--namespace", namespace.name(), "apply", "--dry-run=server", "--warnings-as-errors", "-f", "-"];
    kubectl_stdin(&apply, &manifest).await
}
