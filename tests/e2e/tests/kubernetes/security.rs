//! TLS, identities and rights.

use std::error::Error;

use e2e::kube::Credential::{self, AuthorityOf, Certificate, DefaultToken, Token};
use e2e::kube::{KvCluster, LoadPod, Namespace, Operator, image, scene, scene_of_release};
use serde_json::{Value, json};
use time::Duration;
use tls::certificates::{Authority, Purpose};

use crate::{Ended, assert_undisturbed};

const OWN: Credential<'_> = Credential::Authority;
pub const CLOSED: &str = "tls: {mode: Required}\naccess: Enforced\naudit: true";

/// Changes the spec, and waits until the change is in effect.
pub async fn change(cluster: &KvCluster<'_>, spec: Value) -> Ended {
    cluster.patch(&json!({ "spec": spec }).to_string()).await?;
    Ok(cluster.wait("condition=Ready", 180).await?)
}

pub async fn annotate(cluster: &KvCluster<'_>, key: &str, value: Value) -> Ended {
    let annotations = json!({ format!("kvcluster.dev/{key}"): value });
    Ok(cluster.patch(&json!({ "metadata": { "annotations": annotations } }).to_string()).await?)
}

async fn status(cluster: &KvCluster<'_>, field: &str) -> Result<Value, Box<dyn Error>> {
    Ok(cluster.get().await?["status"]["security"][field].take())
}

/// Waits for an event of the operator.
async fn event(namespace: &Namespace, reason: &str, seconds: u32) -> Ended {
    let (selector, timeout) = (format!("--field-selector=reason={reason}"), format!("--timeout={seconds}s"));
    namespace.kubectl(&["wait", "events", &selector, "--for=create", &timeout]).await?;
    Ok(())
}

/// Lets the ServiceAccount of the namespace and the certificate `app` use the keys that begin with `load`.
pub async fn grant(namespace: &Namespace) -> Ended {
    let subjects = [format!("serviceaccount:{}/default", namespace.name()), "certificate:CN=app".to_owned()];
    let spec =
        json!({ "cluster": "kv", "subjects": subjects, "prefixes": ["load"], "verbs": ["read", "write"] });
    let object = json!({ "apiVersion": "kvcluster.dev/v1alpha1", "kind": "KvAccess",
        "metadata": { "name": "app" }, "spec": spec });
    namespace.apply(&object.to_string()).await?;
    Ok(namespace.wait("kvaccess/app", "condition=Ready", 60).await?)
}

pub async fn load_with_token<'a>(
    namespace: &'a Namespace,
    cluster: &KvCluster<'_>,
) -> Result<LoadPod<'a>, Box<dyn Error>> {
    let load = LoadPod::start_with(namespace, "load-token", &cluster.endpoint(), 100, &[OWN, Token]).await?;
    load.more(100).await?;
    Ok(load)
}

async fn writes(namespace: &Namespace, credentials: &[Credential<'_>], key: &str) -> Ended {
    let (is_done, output) = namespace.call(credentials, &["put", key, "1"]).await?;
    assert!(is_done, "{credentials:?} cannot write {key}: {output}");
    Ok(())
}

async fn is_refused(namespace: &Namespace, credentials: &[Credential<'_>], key: &str, why: &str) -> Ended {
    let (is_done, output) = namespace.call(credentials, &["put", key, "1"]).await?;
    assert!(!is_done && output.contains(why), "{credentials:?} writes {key}: {output}");
    Ok(())
}

/// Checks that a pod without credentials in `outside` can neither read keys nor administer.
pub async fn turns_strangers_away(namespace: &Namespace, outside: &Namespace) -> Ended {
    let endpoints = format!("--endpoints=kv.{}.svc:7400", namespace.name());
    let read = async || -> Ended {
        let (is_done, output) = outside.kvctl(&[], &[&endpoints, "scan", "--all"]).await?;
        assert!(!is_done && output.contains("TLS"), "a stranger reads keys: {output}");
        Ok(())
    };
    tokio::try_join!(read(), cannot_administer(namespace, outside, &[], "TLS")).map(drop)
}

async fn cannot_administer(
    namespace: &Namespace,
    outside: &Namespace,
    credentials: &[Credential<'_>],
    why: &str,
) -> Ended {
    let endpoint = format!("--admin-endpoint=kv-m1-0.kv-peers.{}.svc:7401", namespace.name());
    let (is_done, output) = outside.kvctl(credentials, &["access", "show", &endpoint]).await?;
    assert!(!is_done && output.contains(why), "{credentials:?} administers: {output}");
    Ok(())
}

/// Stores a certificate in a Secret, as cert-manager does.
pub async fn issue(namespace: &Namespace, authority: &Authority, name: &str, purpose: &Purpose) -> Ended {
    let pair = authority.sign(name, purpose, Duration::DAY)?;
    let files =
        json!({ "tls.crt": pair.certificate, "tls.key": pair.key, "ca.crt": authority.pair().certificate });
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
        "metadata": { "name": name }, "stringData": files });
    namespace.apply(&secret.to_string()).await?;
    Ok(())
}

fn keyring(namespace: &Namespace) -> String {
    format!("secret/kv.{}.authority", namespace.name())
}

/// Searches all logs, events and objects other than Secrets for keys and tokens.
async fn assert_discreet(namespace: &Namespace) -> Ended {
    // How a key begins in PEM, after that line, in a Secret, and printed as bytes; and how a token begins.
    const MARKS: [&str; 5] =
        ["PRIVATE KEY", "MIGHAgEA", "LS0tLS1CRUdJTiBQUklW", "45, 45, 66, 69, 71", "eyJhbGci"];
    let found = |text: &str| MARKS.into_iter().find(|mark| text.contains(mark));
    assert!(
        found(&namespace.kubectl(&["get", "secrets", "-o", "json"]).await?).is_some(),
        "the search is blind"
    );
    let objects = "kvclusters,kvaccesses,events,configmaps,statefulsets,pods";
    assert_eq!(found(&namespace.kubectl(&["get", objects, "-o", "json"]).await?), None, "in objects");
    assert_eq!(
        found(&Operator::kubectl(&["logs", "deployment/kvcluster"]).await?),
        None,
        "in the operator's log"
    );
    for pod in namespace.kubectl(&["get", "pods", "-o", "name"]).await?.lines() {
        assert_eq!(found(&namespace.kubectl(&["logs", pod]).await?), None, "in the log of {pod}");
    }
    Ok(())
}

/// The part that belongs to the short set.
mod short {
    use super::*;

    #[tokio::test]
    async fn a_cluster_is_closed_from_its_start() {
        scene("closed", async |namespace| {
            let cluster = KvCluster::with_defaults(namespace, 1, "audit: true").await?;
            cluster.wait("condition=Ready", 120).await?;
            grant(namespace).await?;
            let load = load_with_token(namespace, &cluster).await?;
            change(&cluster, json!({ "replicas": 3 })).await?;
            load.more(100).await?;
            assert_undisturbed("scaling a closed cluster", &load.stop().await?);
            cluster.kvctl(&["put", "greeting", "hello"]).await?;
            cluster.kvctl(&["status"]).await?;

            annotate(&cluster, "administrator", json!("ann")).await?;
            namespace.wait("secret/kv-administrator", "create", 60).await?;
            tokio::try_join!(
                writes(namespace, &[OWN, Certificate("kv-administrator")], "other"),
                is_refused(namespace, &[OWN, Token], "other", "serviceaccount:"),
                is_refused(namespace, &[OWN, DefaultToken], "load", "audience"),
                is_refused(namespace, &[OWN], "load", "anonymous"),
                is_refused(namespace, &[], "load", ""),
            )?;
            annotate(&cluster, "administrator", Value::Null).await?;
            namespace.wait("secret/kv-administrator", "delete", 60).await?;

            let pods = cluster.pods().await?;
            let company = Authority::new("company", Duration::DAY)?;
            let names =
                ["kv", "kv-peers", "*.kv-peers"].map(|host| format!("{host}.{}.svc", namespace.name()));
            issue(namespace, &company, "server", &Purpose::Server(names.into())).await?;
            issue(namespace, &company, "app", &Purpose::Client).await?;
            issue(namespace, &company, "boss", &Purpose::Administrator).await?;
            issue(namespace, &company, "kvcluster-sql", &Purpose::Client).await?;
            let secrets = json!({ "server": "server", "clientAuthority": "app" });
            change(&cluster, json!({ "tls": { "secrets": secrets }, "access": "Enforced" })).await?;
            tokio::try_join!(
                writes(namespace, &[AuthorityOf("app"), Certificate("app")], "load"),
                is_refused(namespace, &[AuthorityOf("app"), Certificate("boss")], "load", "CN=boss"),
                // Members do not even take it for a client of that name.
                async {
                    let impostor = [AuthorityOf("app"), Certificate("kvcluster-sql")];
                    let (is_done, output) = namespace.call(&impostor, &["get", "load"]).await?;
                    assert!(!is_done && !output.contains("certificate:CN=kvcluster-sql"), "{output}");
                    Ended::Ok(())
                },
            )?;
            // The pass that completes this change also sees that the grant is gone.
            namespace.kubectl(&["delete", "kvaccess/app"]).await?;
            change(&cluster, json!({ "access": null })).await?;
            is_refused(namespace, &[AuthorityOf("app"), Certificate("app")], "load", "CN=app").await?;
            assert_eq!(cluster.pods().await?, pods, "members were restarted");
            assert_discreet(namespace).await
        })
        .await;
    }
}

/// This belongs to the short set too.
mod concurrent_short {
    use super::*;

    #[tokio::test]
    async fn an_open_cluster_says_so_and_has_no_strangers_as_administrators() {
        scene("open", async |namespace| {
            let cluster = KvCluster::apply(namespace, "kv", 1, "tls: {mode: 'Off'}\naccess: Open").await?;
            cluster.wait("condition=Ready", 120).await?;
            cluster
                .wait("jsonpath={.status.conditions[?(@.type=='Open')].reason}=AccessNotEnforced", 60)
                .await?;
            tokio::try_join!(
                writes(namespace, &[], "other"),
                cannot_administer(namespace, namespace, &[], "TLS"),
                cannot_administer(namespace, namespace, &[OWN], "anonymous"),
                cannot_administer(namespace, namespace, &[OWN, Token], "serviceaccount:"),
            )?;
            let refusal = cluster.patch(r#"{"spec": {"access": null, "sql": {}}}"#).await.unwrap_err();
            assert!(refusal.to_string().contains("to add sql to an open cluster"), "{refusal}");
            Ok(())
        })
        .await;
    }
}

#[tokio::test]
async fn a_released_cluster_is_closed_renewed_and_opened_again_under_load() {
    scene_of_release("journey", async |namespace| {
        let cluster = KvCluster::released(namespace, "").await?;
        let (plain, pods) = (cluster.under_load("load-plain").await?, cluster.pods().await?);
        Operator::install(&["logLevel=debug"]).await?;
        cluster.wait_for_current_operator().await?;
        assert_eq!(cluster.pods().await?, pods, "the new operator restarted members");

        change(&cluster, json!({ "image": image("kv-node") })).await?;
        cluster.wait("jsonpath={.status.security.membersUseTls}=true", 60).await?;
        let pods = cluster.pods().await?;
        let secure = load_with_token(namespace, &cluster).await?;
        change(&cluster, json!({ "access": "Report" })).await?;
        plain.more(100).await?;
        let report = cluster.kvctl(&["access", "show"]).await?;
        assert!(report.contains("anonymous") && report.contains("serviceaccount:"), "{report}");
        assert_undisturbed("upgrade, Permissive and Report without TLS", &plain.stop().await?);
        let written = cluster.kvctl(&["scan", "--prefix", "load-plain/"]).await?;

        grant(namespace).await?;
        change(&cluster, json!({ "access": "Enforced" })).await?;
        is_refused(namespace, &[], "load", "anonymous").await?;
        change(&cluster, json!({ "tls": { "mode": "Required", "certificateLifetime": "5m" } })).await?;
        assert_eq!(status(&cluster, "tlsRequired").await?, true);
        event(namespace, "RenewCertificate", 240).await?;

        // The client's kubelet has 100 s to update the ConfigMap, as it does by itself.
        let old = status(&cluster, "authority").await?;
        annotate(&cluster, "replace-authority", old.clone()).await?;
        event(namespace, "RetireAuthority", 300).await?;
        // Also outlasts the first of the short certificates.
        secure.more(5_000).await?;
        let new = status(&cluster, "authority").await?;
        assert!(new != old && status(&cluster, "trustedAuthorities").await? == json!([new]));
        writes(namespace, &[OWN, Token], "load").await?;

        change(&cluster, json!({ "access": "Open" })).await?;
        for tls in [json!({ "mode": "Permissive" }), json!({ "mode": "Off" }), Value::Null] {
            change(&cluster, json!({ "tls": tls })).await?;
            secure.more(100).await?;
        }
        assert_eq!(status(&cluster, "membersUseTls").await?, true);
        writes(namespace, &[], "other").await?;
        assert_undisturbed("Enforced, Required, renewals, Open and Off with TLS", &secure.stop().await?);
        assert!(
            cluster.kvctl(&["scan", "--prefix", "load-plain/"]).await? == written,
            "earlier writes have changed"
        );
        assert_eq!(cluster.pods().await?, pods, "members were restarted");
        assert_discreet(namespace).await
    })
    .await;
}

#[tokio::test]
async fn a_closed_cluster_survives_the_loss_of_its_authority_and_of_its_kvcluster() {
    scene("lost-authority", async |namespace| {
        let cluster = KvCluster::apply(namespace, "kv", 3, &format!("{CLOSED}\nreplaceAfter: 10s")).await?;
        cluster.wait("condition=Ready", 180).await?;
        grant(namespace).await?;
        let (load, members) = (load_with_token(namespace, &cluster).await?, cluster.members().await?);
        let old = status(&cluster, "authority").await?;
        Operator::uninstall().await?;
        Operator::kubectl(&["delete", &keyring(namespace)]).await?;
        Operator::install(&[]).await?;
        cluster
            .wait("jsonpath={.status.security.replacement}=giving clients time to get the new authority", 120)
            .await?;
        cluster.wait("condition=Ready=False", 10).await?;
        // Makes the kubelet update the client's ConfigMap at once.
        namespace.kubectl(&["annotate", "pod/load-token", "refresh=now"]).await?;
        load.more(200).await?;
        annotate(&cluster, "retire-authority", old).await?;
        event(namespace, "RetireAuthority", 120).await?;

        namespace.kubectl(&["delete", "kvcluster/kv", "--cascade=orphan"]).await?;
        let cluster = KvCluster::with_defaults(namespace, 3, "").await?;
        cluster.wait("condition=Ready", 120).await?;
        load.more(200).await?;
        assert_undisturbed("authority and KvCluster lost", &load.stop().await?);

        // Now only the volumes know that the cluster is closed.
        namespace.kubectl(&["delete", "kvcluster/kv", "--cascade=foreground", "--timeout=120s"]).await?;
        namespace.wait("secret/kv-m1-tls", "delete", 60).await?;
        Operator::kubectl(&["delete", &keyring(namespace)]).await?;
        let cluster =
            KvCluster::with_defaults(namespace, 3, "  retention: Delete\nretainedVolumes: Adopt").await?;
        cluster.wait("condition=Ready", 180).await?;
        assert_eq!(
            (cluster.members().await?, status(&cluster, "accessEnforced").await?),
            (members, json!(true))
        );
        tokio::try_join!(
            writes(namespace, &[OWN, Token], "load"),
            is_refused(namespace, &[OWN], "load", "anonymous")
        )?;
        assert_discreet(namespace).await?;

        namespace.kubectl(&["delete", "kvcluster/kv"]).await?;
        Operator::kubectl(&["wait", &keyring(namespace), "--for=delete", "--timeout=120s"]).await?;
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_paused_cluster_recovers_after_its_certificates_have_expired() {
    scene("expired", async |namespace| {
        let spec = "tls: {mode: Required, certificateLifetime: 3m}";
        let cluster = KvCluster::apply(namespace, "kv", 3, spec).await?;
        cluster.wait("condition=Ready", 180).await?;
        cluster.kvctl(&["put", "greeting", "hello"]).await?;
        let pods = cluster.pods().await?;
        Operator::uninstall().await?;
        cluster.patch(r#"{"spec": {"paused": true}}"#).await?;
        let all_pods = async |condition| -> Ended {
            for (pod, _) in &pods {
                namespace.wait(&format!("pod/{pod}"), condition, 300).await?;
            }
            Ok(())
        };
        all_pods("condition=Ready=False").await?;
        Operator::install(&[]).await?;
        event(namespace, "CertificateTrouble", 60).await?;
        all_pods("condition=Ready").await?;
        change(&cluster, json!({ "paused": false })).await?;
        cluster.wait("condition=CertificateTrouble=False", 60).await?;
        assert_eq!(cluster.kvctl(&["get", "greeting"]).await?.trim_end(), "hello");
        assert_eq!(cluster.pods().await?, pods, "members were restarted");
        Ok(())
    })
    .await;
}
