use serde_json::{Value, json};
use testing::{Cluster, NodeProcess, Options, wait_until};

use crate::backup::Folder;
use crate::kvctl;
use crate::placement::{fails, run};
use crate::ranges::{listed, ranges};
use crate::recover::settled;

fn rules(nodes: &[NodeProcess]) -> Vec<Value> {
    let listed = run(nodes, "ranges rule list -o json");
    listed.success().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Waits until the rules have these states, and returns them.
async fn judged(nodes: &[NodeProcess], states: &[&str]) -> Vec<Value> {
    let are_so = |rules: &Vec<Value>| rules.iter().map(|rule| &rule["state"]).eq(states);
    wait_until("the rules have their states", async || Some(rules(nodes)).filter(are_so)).await
}

#[tokio::test]
async fn mistakes_with_rules_are_explained() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    for (line, code, why) in [
        ("rule set us/", 2, "--regions"),
        ("rule set us/ --regions=", 2, "--regions is empty"),
        ("rule set  --regions us", 2, "layout --system"),
        ("rule set ff73716c2f7400004001 --regions us", 2, "add --hex"),
        ("rule set us/ --regions us/east", 6, "region"),
        ("rule set us/ --regions us --readers us", 6, "region"),
        ("layout --region us", 2, "4=us"),
        ("layout --region 1=us,2=eu", 2, "repeat the flag"),
        ("layout --region 1=us --region 1=eu", 2, "two regions"),
        ("layout --region 7=us", 6, "node 7 is not a member"),
        ("layout --system=", 2, "--system is empty"),
        ("layout --system us --remove-system", 2, "cannot be used with"),
        ("layout --merges off --system us/east", 6, "region"),
    ] {
        fails(nodes, &format!("ranges {line}"), code, why);
    }
    assert_eq!(run(nodes, "ranges rule").success(), "no rules\n");
    assert_eq!(run(nodes, "ranges layout -o json").json("merges"), true);
    fails(nodes, "ranges layout --remove-system", 0, "there was no system rule");
    assert!(run(nodes, "ranges rule remove us/").success().contains("does not exist"));

    fails(nodes, "ranges layout --region 1=us --system us,eu", 0, "--region NODE=eu");
    let typo = run(nodes, "ranges rule set us/ --regions US");
    assert_eq!(typo.success(), "the rule for \"us/\" is set: regions US\n");
    assert!(typo.errors.contains("did you mean \"us\"?") && typo.errors.contains("first split"), "{typo:?}");
    run(nodes, "ranges layout --remove-system").success();
    listed(nodes, 3).await;
    assert_ne!(judged(nodes, &["unmet"]).await[0]["reason"], "");
    for line in ["status", "admin status", "ranges"] {
        let says = async || run(nodes, line).text().contains("1 unmet (the rule for \"us/\": ").then_some(());
        wait_until("the unmet rule is shown", says).await;
    }
    assert_eq!(run(nodes, "status -o json").json("region"), "us");
    // The port for administration is only an extra.
    for unusable in ["--admin-endpoint=", &format!("--admin-endpoint={}", nodes[0].client_address())] {
        assert!(!kvctl(nodes, &["status", unusable]).success().contains("unmet"));
    }

    let set = || run(nodes, "ranges rule set us/ --regions us --local");
    assert_eq!(set().success(), "the rule for \"us/\" is replaced: regions us; local (before: regions US)\n");
    let again = set();
    assert!(again.success().contains("was set already") && again.errors.is_empty(), "{again:?}");
    judged(nodes, &["met"]).await;
    fails(nodes, "ranges unpin us0", 0, "a bound of the rule for \"us/\"");
    for found in [true, false] {
        assert_eq!(run(nodes, "ranges rule remove us/ -o json").json("found"), found);
    }
    assert_eq!(run(nodes, "ranges layout --region 1= -o json").json("regions"), json!([]));
    assert_eq!(rules(nodes), [] as [Value; 0]);
}

#[tokio::test]
async fn rules_are_listed_and_a_transfer_against_them_is_pointed_out() {
    let cluster = Cluster::start(3, Options::default()).await;
    let nodes = &cluster.nodes;
    let set = run(nodes, "ranges layout --region 1=eu --region 2=us --region 3=ap --system eu,us,ap");
    assert!(set.success().contains("2=us\n") && set.text().contains("regions eu,us,ap\n"), "{set:?}");
    run(nodes, "ranges rule set --hex ff01 --regions us,ap,eu").success();
    listed(nodes, 3).await;
    let rule = &judged(nodes, &["met", "met"]).await[1];
    assert_eq!((&rule["prefix_hex"], &rule["survives_region_loss"]), (&json!("ff01"), &json!(true)));
    let table = run(nodes, "ranges rule list");
    let rows: Vec<Vec<_>> = table.success().lines().map(|row| row.split_whitespace().collect()).collect();
    assert_eq!(rows[1], ["system", "eu,us,ap", "-", "no", "met", "yes"]);
    assert_eq!(rows[2][0], r#""\xff\x01""#);

    let range = ranges(nodes).into_iter().find(|range| range["start_hex"] == "ff01").unwrap();
    fails(
        nodes,
        &format!("ranges transfer {} 3", range["range"]),
        0,
        "\"us\", so the cluster will move it back",
    );
    fails(nodes, "admin transfer 2", 0, "the system rule wants the leader in region \"eu\"");

    run(nodes, "ranges layout --region 3=us").success();
    let needs_us = async || (rules(nodes)[0]["needed_regions"] == json!(["us"])).then_some(());
    wait_until("the system rule needs a region", needs_us).await;
}

#[tokio::test]
async fn a_restore_keeps_the_rules_and_a_recovery_also_the_regions_of_survivors() {
    let (mut cluster, folder) = (Cluster::start(3, Options::default()).await, Folder::new());
    let (nodes, place) = (&cluster.nodes, &folder.path("place"));
    run(nodes, "ranges layout --region 1=eu --region 2=us --region 3=ap --system eu,us,ap").success();
    run(nodes, "ranges rule set eu/ --regions eu --readers us --local").success();
    listed(&nodes[..1], 3).await;
    let layout = |nodes: &[NodeProcess]| run(nodes, "ranges layout -o json").summary();
    let before = layout(nodes)["rules"].take();
    assert_eq!(before[1], json!({ "prefix": "eu/", "regions": ["eu"], "readers": ["us"], "local": true }));
    // A recovery takes a range that was never written for lost.
    for key in ["a", "eu/k", "z"] {
        kvctl(nodes, &["put", key, "kept"]).success();
    }
    kvctl(nodes, &["backup", place]).success();

    let new = Cluster::empty(1, Options::default()).await;
    kvctl(&new.nodes, &["restore", place]).fails(0, "--region");
    let restored = layout(&new.nodes);
    assert_eq!((&restored["rules"], &restored["regions"]), (&before, &json!([])));
    assert_eq!(run(&new.nodes, "get eu/k").success(), "kept");

    settled(&cluster).await;
    cluster.nodes.truncate(1);
    let plan = run(&cluster.nodes, "recover plan --lost 2,3 -o json --timeout 2s").summary();
    run(&cluster.nodes, &format!("recover apply {} --timeout 2s", plan["hash"].as_str().unwrap())).success();
    let recovered = layout(&cluster.nodes);
    assert_eq!(
        (&recovered["rules"], &recovered["regions"]),
        (&before, &json!([{ "node": 1, "region": "eu" }]))
    );
}
