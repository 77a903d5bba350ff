//! etcd's API. etcdctl runs on this machine, which has to reach the addresses of Services.

use std::error::Error;

use e2e::kube::{KvCluster, Namespace, etcdctl, kubectl, scene};
use serde_json::json;

use crate::backups::{back_up, delete_cluster_and_volumes};
use crate::security::{annotate, change};
use crate::{Ended, assert_undisturbed};

/// Returns the address of etcd's port on the client Service.
async fn endpoint(namespace: &Namespace) -> Result<String, Box<dyn Error>> {
    let address = "jsonpath={.spec.clusterIP}:{.spec.ports[?(@.name=='etcd')].port}";
    Ok(namespace.kubectl(&["get", "service/kv", "-o", address]).await?)
}

/// Checks that a closed cluster serves an administrator by gRPC and by JSON, and nobody without TLS.
async fn check_tls(namespace: &Namespace, address: &str) -> Ended {
    namespace.wait("secret/kv-administrator", "create", 60).await?;
    let folder = tempfile::tempdir()?;
    let path = |name| folder.path().join(name).display().to_string();
    for name in ["ca.crt", "tls.crt", "tls.key"] {
        let content = format!("go-template={{{{index .data {name:?} | base64decode}}}}");
        let content = namespace.kubectl(&["get", "secret/kv-administrator", "-o", &content]).await?;
        std::fs::write(path(name), content)?;
    }
    let (url, [ca, certificate, key]) =
        (format!("https://{address}"), ["ca.crt", "tls.crt", "tls.key"].map(path));
    // This machine cannot resolve the name of the Service. Only kubectl can check a name that it has not dialled.
    let get = ["--insecure-skip-tls-verify", "--cert", &certificate, "--key", &key, "get", "other"];
    assert_eq!(etcdctl(&url, &get).await?, "other\n1\n");
    let health = kubectl(&[
        "--kubeconfig=/dev/null",
        &format!("--server={url}"),
        &format!("--tls-server-name=kv.{}.svc", namespace.name()),
        &format!("--certificate-authority={ca}"),
        &format!("--client-certificate={certificate}"),
        &format!("--client-key={key}"),
        "get",
        "--raw=/health",
    ])
    .await?;
    assert!(health.contains(r#""health":"true""#), "{health}");
    etcdctl(address, &["--command-timeout=2s", "get", "app/greeting"]).await.expect_err("a call without TLS");
    Ok(())
}

#[tokio::test]
async fn the_port_is_opened_guarded_backed_up_and_closed() {
    scene("etcd", async |namespace| {
        let place = namespace.start_bucket().await?;
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let load = cluster.under_load("load").await?;
        let etcd = json!({ "enabled": true, "retention": "0s" });
        change(&cluster, json!({ "etcd": etcd })).await?;
        assert_undisturbed("opening the port", &load.stop().await?);

        let address = endpoint(namespace).await?;
        etcdctl(&address, &["put", "other", "1"]).await?;
        let members = etcdctl(&address, &["member", "list"]).await?;
        for node in cluster.members().await? {
            let own = format!("://{}.kv-peers.{}.svc:2379", cluster.pod(node), namespace.name());
            assert!(members.contains(&own), "{own} is missing: {members}");
        }

        let verbs = ["etcd-read", "etcd-write"];
        let spec =
            json!({ "cluster": "kv", "subjects": ["anonymous"], "prefixes": ["app/"], "verbs": verbs });
        let grant = json!({ "apiVersion": "kvcluster.dev/v1alpha1", "kind": "KvAccess",
            "metadata": { "name": "app" }, "spec": spec });
        namespace.apply(&grant.to_string()).await?;
        change(&cluster, json!({ "tls": { "mode": "Permissive" }, "access": "Enforced" })).await?;
        namespace.wait("kvaccess/app", "condition=Ready", 60).await?;
        etcdctl(&address, &["put", "app/greeting", "hello"]).await?;
        let refusal = etcdctl(&address, &["get", "other"]).await.expect_err("a key without a grant");
        assert!(refusal.to_string().contains("etcdserver: permission denied"), "{refusal}");
        annotate(&cluster, "administrator", json!("ann")).await?;
        change(&cluster, json!({ "tls": { "mode": "Required" } })).await?;
        check_tls(namespace, &address).await?;

        // No grant names the pod that takes the backup.
        back_up(namespace, "base", &place, "Base").await?;
        delete_cluster_and_volumes(namespace).await?;
        let spec = format!("etcd: {etcd}\nrestoreFrom: {}", json!({ "place": place }));
        let cluster = KvCluster::apply(namespace, "kv", 3, &spec).await?;
        cluster.wait("condition=Ready", 300).await?;
        let keys = etcdctl(&endpoint(namespace).await?, &["get", "--prefix", ""]).await?;
        assert_eq!(keys, "app/greeting\nhello\nother\n1\n");

        change(&cluster, json!({ "etcd": null })).await?;
        let ports = namespace.kubectl(&["get", "service/kv", "-o", "jsonpath={.spec.ports[*].port}"]).await?;
        assert_eq!(ports, "7400");
        Ok(())
    })
    .await;
}
