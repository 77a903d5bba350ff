//! Compatibility with the released version: its data, its nodes in one cluster with current ones, and its kvctl.

use std::process::{Command, Output};

use process_tests::{Load, refusal, released, verify};
use proto::admin::v1::SplitRangeRequest;
use proto::v1::error_detail::Kind;
use proto::v1::{
    Condition, GetRequest, Operation, PutOperation, Unchanged, WriteRequest, condition, operation,
};
use testing::{Cluster, Options, wait_until};
use tonic::Code;

use crate::{alone, cluster_of, lead};

/// Commits a transaction through each node. A node that ignored its condition would execute it.
async fn transactions_are_refused(cluster: &Cluster) {
    let get = GetRequest { key: "transaction".into(), ..GetRequest::default() };
    for node in &cluster.nodes {
        let read =
            async || wait_until("a read", async || node.kv().get(get.clone()).await.ok()).await.into_inner();
        let test = Some(condition::Test::Unchanged(Unchanged { since: read().await.timestamp, end: None }));
        let kind = Some(operation::Kind::Put(PutOperation { key: get.key.clone(), value: "1".into() }));
        let (conditions, operations) =
            (vec![Condition { key: get.key.clone(), test }], vec![Operation { kind }]);
        let write = WriteRequest { conditions, operations, ..WriteRequest::default() };
        let refused = wait_until("the leader answers", async || {
            let refused = refusal(&node.kv().write(write.clone()).await.unwrap_err());
            refused.filter(|kind| !matches!(kind, Kind::NoLeader(_) | Kind::NotLeader(_) | Kind::Busy(_)))
        })
        .await;
        let is_released = node.options.program.is_some();
        assert!(
            matches!((is_released, &refused), (true, Kind::Invalid(_)) | (false, Kind::NeedsUpgrade(_))),
            "{refused:?}"
        );
        assert_eq!(read().await.value, None);
    }
}

/// Upgrades the followers first and the leader last, like the operator. Only then can the cluster be split.
#[tokio::test]
async fn a_cluster_is_upgraded_node_by_node_under_load() {
    let _alone = alone().await;
    let Some(program) = released("kv-node") else { return };
    let flags = ["--log-entries", "10000000", "--log-bytes", "1GiB"].map(str::to_owned).to_vec();
    let mut cluster =
        Cluster::start(3, Options { flags, program: Some(program), ..Options::default() }).await;
    let mut load = Load::start(&cluster, 0);
    load.bulk(&cluster, 20, 100_000).await;
    load.more(300).await;
    let leader = cluster.leader().await.node;
    for node in [leader % 3 + 1, (leader + 1) % 3 + 1, leader] {
        if node == leader {
            // A leader that knows ranges has to wait for the member that does not.
            let upgraded = leader % 3 + 1;
            lead(&cluster, upgraded).await;
            load.more(20).await;
            let split = SplitRangeRequest { key: "key-12".into() };
            let refused = cluster.node(upgraded).ranges().split_range(split).await.unwrap_err();
            assert_eq!(refused.code(), Code::Unimplemented, "{refused:?}");
            transactions_are_refused(&cluster).await;
            lead(&cluster, leader).await;
            transactions_are_refused(&cluster).await;
        }
        let process = cluster.node_mut(node);
        assert_eq!(process.stop().await.code(), Some(0));
        process.options.program = None;
        process.start();
        wait_until("the new version is ready", async || {
            cluster.node(node).status().await.filter(|status| status.ready)
        })
        .await;
        load.more(300).await;
    }
    for key in ["key-12", "bulk-5", "key-20"] {
        cluster.split(key).await;
        load.more(100).await;
    }
    let fault = "upgrade from the released version";
    verify(fault, &mut cluster, &[1, 2, 3], load.stop().await).await;
}

/// During an upgrade, a node that needs a snapshot may get it from a node of the other version.
#[tokio::test]
async fn snapshots_work_between_the_released_version_and_this_one() {
    let _alone = alone().await;
    let Some(program) = released("kv-node") else { return };
    for others_are_upgraded in [false, true] {
        let flags = ["--log-entries", "100", "--log-tail-bytes", "1KiB"].map(str::to_owned).to_vec();
        let options = Options { flags, program: Some(program.clone()), ..Options::default() };
        let mut cluster = Cluster::start(3, options).await;
        let load = Load::start(&cluster, 100);
        load.more(300).await;
        let behind = cluster.leader().await.node % 3 + 1;
        cluster.node_mut(behind).kill();
        if others_are_upgraded {
            for node in (1..=3).filter(|node| *node != behind) {
                let process = cluster.node_mut(node);
                process.kill();
                process.options.program = None;
                process.start();
                load.more(100).await;
            }
        } else {
            cluster.node_mut(behind).options.program = None;
        }
        load.more(1_000).await;
        cluster.node_mut(behind).start();
        wait_until("the member has caught up", async || {
            cluster.node(behind).status().await.filter(|status| status.ready)
        })
        .await;
        load.more(300).await;
        load.stop().await;
    }
}

#[tokio::test]
async fn the_released_kvctl_works_with_this_version() {
    let _alone = alone().await;
    let Some(kvctl) = released("kvctl") else { return };
    let cluster = cluster_of(3).await;
    let folder = tempfile::tempdir().unwrap();
    let export = folder.path().join("export");
    let export = export.to_str().unwrap();
    let (client, peer) = (cluster.node(1).client_address(), cluster.node(1).peer_address());
    let run = |arguments: &[&str]| -> Output {
        // In the released version, `--endpoints` also sets the address for `admin` commands.
        let endpoint = if arguments[0] == "admin" { peer } else { client };
        let mut command = Command::new(&kvctl);
        command.args(["--endpoints", &endpoint.to_string()]).env_remove("KVCTL_ENDPOINTS");
        command.env_remove("KVCTL_ADMIN_ENDPOINT").args(arguments).output().unwrap()
    };
    let steps: &[(&[&str], i32, &str)] = &[
        (&["put", "greeting", "hello"], 0, ""),
        (&["get", "greeting"], 0, "hello"),
        (&["cas", "greeting", "hi", "--if-value", "hello"], 0, ""),
        (&["cas", "greeting", "hi", "--if-absent"], 1, ""),
        (&["get", "greeting", "--stale", "10s"], 0, "hi"),
        (&["get", "missing"], 1, ""),
        (&["scan", "--all"], 0, "greeting\thi"),
        (&["export", export], 0, ""),
        (&["del", "greeting"], 0, ""),
        (&["import", export], 0, ""),
        (&["scan", "--prefix", "greet"], 0, "greeting\thi"),
        (&["del-range", "--all"], 0, ""),
        (&["scan", "--all"], 0, ""),
        (&["status"], 0, ""),
        (&["members"], 0, ""),
        (&["admin", "status"], 0, ""),
        (&["admin", "transfer", "9"], 6, ""),
    ];
    let check = |steps: &[(&[&str], i32, &str)]| {
        for (arguments, code, printed) in steps {
            let output = run(arguments);
            assert_eq!(output.status.code(), Some(*code), "kvctl {arguments:?}: {output:?}");
            let text = String::from_utf8(output.stdout).unwrap();
            assert!(text.contains(printed), "kvctl {arguments:?} printed {text:?}");
        }
    };
    check(steps);

    for key in ["f", "m", "t"] {
        cluster.split(key).await;
    }
    for (start, node) in [("", 1), ("f", 2), ("t", 3)] {
        cluster.lead_range(start, node).await;
    }
    let export = format!("{export}-of-ranges");
    let follower = crate::follower(&cluster).await.to_string();
    check(&[
        (&["put", "a", "1"], 0, ""),
        (&["put", "g", "2"], 0, ""),
        (&["cas", "z", "3", "--if-absent"], 0, ""),
        (&["get", "g"], 0, "2"),
        (&["scan", "--all"], 0, "a\t1\ng\t2\nz\t3"),
        (&["scan", "--all", "--reverse"], 0, "z\t3\ng\t2\na\t1"),
        (&["export", &export], 0, ""),
        (&["del-range", "--all"], 0, ""),
        (&["get", "z"], 1, ""),
        (&["import", &export], 0, ""),
        (&["scan", "--all"], 0, "a\t1\ng\t2\nz\t3"),
        (&["del-range", "--prefix", "g"], 0, ""),
        (&["status"], 0, ""),
        (&["admin", "status"], 0, ""),
    ]);
    // It does not repeat the call while the ranges leave the member.
    let remove = async || run(&["admin", "remove", &follower]).status.success().then_some(());
    wait_until("the released kvctl removes a member", remove).await;
}
