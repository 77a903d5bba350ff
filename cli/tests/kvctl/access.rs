use std::process::Command;

use serde_json::json;
use testing::{Cluster, Issuer, Options, wait_until};

use crate::{kvctl, kvctl_with};

const GRANT: &str = "\
apiVersion: kvcluster.dev/v1alpha1
kind: KvAccess
metadata: {name: shop}
spec: {cluster: kv, subjects: ['certificate:CN=shop'], prefixes: [shop/], verbs: [Read, write]}
";

#[tokio::test]
async fn a_cluster_goes_from_open_to_enforced() {
    let folder = tempfile::tempdir().unwrap();
    let cluster =
        Cluster::start(3, Options { authority: Some(folder.path().into()), ..Options::default() }).await;
    let folder = folder.path().to_str().unwrap();
    let credential = |kind: &str, name: &str| {
        let made = kvctl(&[], &["certs", folder, kind, name, "-o", "json"]);
        ["ca", "cert", "key"]
            .map(|file| format!("--tls-{file}-file={}", made.json(&format!("{file}_file")).as_str().unwrap()))
    };
    let (ann, shop) = (credential("--admin", "ann"), credential("--client", "shop"));
    let run = |who: &[String], command: &str, input: &str| {
        let arguments: Vec<_> = who.iter().map(String::as_str).chain(command.split(' ')).collect();
        kvctl_with(&cluster.nodes, &arguments, input.as_bytes())
    };
    run(&ann, "access apply -", &format!("access: Report\n---\n{GRANT}---\n")).success();
    run(&shop, "put bank/secret 1", "").success();
    run(&[], "get bank/secret", "").success();
    let shown = run(&ann, "access", "").success().split_whitespace().collect::<Vec<_>>().join(" ");
    for row in ["access report", "read, write \"shop/\"", "certificate:CN=shop write \"bank/\"", "127.0.0.1"]
    {
        assert!(shown.contains(row) && !shown.contains("secret"), "{shown}");
    }

    run(&shop, "admin reserve", "").fails(7, "certificate:CN=shop may not administer");
    assert_ne!(run(&[], "admin reserve --timeout 1s", "").code, 0);
    let promoted = GRANT.replace("Read, write", "admin");
    run(&ann, "access apply -", &promoted).success();
    run(&shop, "access apply -", GRANT).fails(6, "could not administer");
    run(&ann, "access apply -", GRANT).success();
    run(&ann, "access apply -", "{access: enforced, tls: required}").success();
    run(&shop, "put shop/a 1", "").success();
    run(&shop, "scan --prefix shop/", "").success();
    run(&shop, "get bank/secret", "").fails(7, "certificate:CN=shop may not read \"bank/secret\"");
    run(&shop, "scan --all", "").fails(7, "the whole range");
    run(&shop, "admin remove 1", "").fails(7, "may not administer");
    run(&ann, "access apply -", "tls: off").fails(2, "while TLS is off");
    assert_eq!(
        run(&ann, "access explain certificate:CN=shop write shop/a", "").success(),
        "yes, by the grant \"shop\"\n"
    );
    assert_eq!(run(&ann, "access explain anonymous read shop/a", "").code, 1);

    // As in the pod of a follower.
    let follower = cluster.node(cluster.leader().await.node % 3 + 1);
    for command in ["put bank/a 1", "get bank/a", "status", "access", "admin status", "admin reserve"] {
        let mut inside = Command::new(env!("CARGO_BIN_EXE_kvctl"));
        let output =
            inside.args(command.split(' ')).env("KV_NODE_DATA_DIR", follower.data()).output().unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{command}: {output:?}");
    }

    run(&ann, "access apply -", "grants:").success();
    wait_until("the grant is gone", async || (run(&shop, "get shop/a", "").code == 7).then_some(())).await;
}

#[tokio::test]
async fn mistakes_are_refused_with_their_cause() {
    let cluster = Cluster::start(1, Options::default()).await;
    let apply = |input: &str| kvctl_with(&cluster.nodes, &["access", "apply", "-"], input.as_bytes());
    apply("access: enforced").fails(6, "kvctl certs --member");
    kvctl(&cluster.nodes, &["--socket", "other.sock", "del", "k"]).fails(2, "different clusters");
    let cases = [
        ("", "not a policy"),
        ("a.secret.token", "not a policy"),
        ("acess: open", "unknown field"),
        ("access: closed", "open, report or enforced"),
        ("maxTokenLifetime: 3600", "followed by ms, s, m or h"),
        ("maxTokenLifetime: 0s", "null for no limit"),
        ("access: open\n---\naccess: report", "only one"),
        (&GRANT.replace("[shop/]", "[~]"), "blank prefix"),
        (&GRANT.replace("certificate:CN=", ""), "not a subject"),
        ("grants: [{name: a, subjects: ['certificate:CN=a '], verbs: [admin]}]", "stray space"),
        ("grants: [{name: a, subjects: ['certificate:CN= a'], verbs: [admin]}]", "stray space"),
        ("grants: [{name: a, subjects: ['serviceaccount: a/b'], verbs: [admin]}]", "stray space"),
        (&GRANT.replace("KvAccess", "KvCluster"), "KvAccess"),
        (&format!("{GRANT}---\n{}", GRANT.replace("cluster: kv", "cluster: test")), "different clusters"),
    ];
    for (input, cause) in cases {
        let refused = apply(input);
        refused.fails(2, cause);
        assert!(!refused.errors.contains("secret"));
    }
}

#[tokio::test]
async fn a_limit_on_tokens_and_a_former_issuer_stay_until_they_are_removed() {
    let cluster = Cluster::start(1, Options::default()).await;
    let applied = |input: &str| {
        kvctl_with(&cluster.nodes, &["access", "apply", "-"], input.as_bytes()).success();
        let shown = kvctl(&cluster.nodes, &["access", "-o", "json"]);
        (shown.json("max_token_seconds"), shown.json("former_issuers")[0]["issuer"].clone())
    };
    let keys = Issuer::new("key").public().keys;
    let issuer = |name: &str| format!("tokenIssuer: {{issuer: {name}, audience: kv, keys: '{keys}'}}\n");
    assert_eq!(applied(&(issuer("old") + "maxTokenLifetime: 2h")), (json!(7_200), json!(null)));
    assert_eq!(applied(&issuer("new")), (json!(7_200), json!("old")));
    assert_eq!(applied("maxTokenLifetime: null"), (json!(0), json!("old")));
    assert_eq!(applied("tokenIssuer: null"), (json!(0), json!(null)));
}
