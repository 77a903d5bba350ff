//! The short set, which is part of `make test`.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use e2e::kube::{CommandError, KvCluster, Namespace, image, kubectl, kubectl_stdin, scene};

use crate::security::turns_strangers_away;
use crate::{assert_correct, assert_undisturbed};

/// Follows the README.
#[tokio::test]
async fn three_members_are_ready_within_a_minute_and_admit_only_their_application() {
    scene("install", async |namespace| {
        let begun = Instant::now();
        let manifest = std::fs::read_to_string("../../manifests/examples/quickstart.yaml")?
            .replace("localhost/kv-node:0.3.0", &image("kv-node"))
            .replace(":default/", &format!(":{}/", namespace.name()))
            .replace(".default.svc", &format!(".{}.svc", namespace.name()));
        namespace.apply(&manifest).await?;
        let cluster = KvCluster::existing(namespace);
        cluster.wait_available(120).await?;
        let took = begun.elapsed();
        println!("three members: available after {:.1} s", took.as_secs_f64());
        assert!(took < Duration::from_secs(60), "three members: available after {took:?}");
        assert_eq!(cluster.members().await?.len(), 3);
        namespace.wait("job/hello", "condition=Complete", 180).await?;
        assert_eq!(namespace.kubectl(&["logs", "job/hello", "--container=get"]).await?.trim_end(), "hello");
        cluster.wait("condition=Open=False", 60).await?;
        turns_strangers_away(namespace, namespace).await?;
        assert_eq!(cluster.kvctl(&["get", "hello/greeting"]).await?.trim_end(), "hello");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn scaling_from_one_to_five_and_back_under_load() {
    scene("scale", async |namespace| {
        let cluster = KvCluster::running(namespace, 1, 120).await?;
        let all_steps = cluster.under_slow_load().await?;
        for (step, replicas) in [1, 3, 5, 3, 1].into_iter().enumerate() {
            let what = format!("load-{step}");
            let load = cluster.under_load(&what).await?;
            let begun = Instant::now();
            cluster.scale(replicas).await?;
            // The checks below fail if this returns before the change is complete.
            cluster.wait_available(300).await?;
            let (took, object) = (begun.elapsed(), cluster.get().await?);
            assert_eq!(object["status"]["voters"], replicas, "scaling to {replicas}");
            assert_eq!(cluster.members().await?.len(), replicas as usize, "scaling to {replicas}");
            load.more(300).await?;
            let report = load.stop().await?;
            assert_undisturbed(&format!("scaling to {replicas} in {:.1} s", took.as_secs_f64()), &report);
        }
        assert_undisturbed("scaling to 1, 3, 5, 3 and 1", &all_steps.stop().await?);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn the_leader_is_killed() {
    scene("leader", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let members = cluster.members().await?;
        let load = cluster.under_load("load").await?;
        let leader = cluster.leader().await?;
        cluster.kill(&[leader]).await?;
        load.more(300).await?;
        namespace.wait(&format!("pod/{}", cluster.pod(leader)), "condition=Ready", 120).await?;
        let report = load.stop().await?;
        assert_correct("leader killed", &report);
        assert_eq!(report.failed + report.unknown, 0, "{report:?}");
        assert!(report.longest_gap_millis <= 6_000, "{report:?}");
        assert_eq!(cluster.members().await?, members, "a member was replaced");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn invalid_specs_are_rejected() {
    scene("bad-specs", async |namespace| {
        let rejected = async |name: &str, replicas, more: &str, why: &str| {
            let error = KvCluster::apply(namespace, name, replicas, more).await.err();
            let message = error.unwrap_or_else(|| panic!("{name} with {more:?} was accepted")).to_string();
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
        kubectl(&["apply", "--server-side", "--force-conflicts", "--dry-run=server", "-f", &install]).await?;
        Ok(())
    })
    .await;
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
