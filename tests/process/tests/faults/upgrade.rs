//! Compatibility with the releases: their data, their nodes in one cluster with current ones, and their kvctl.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use process_tests::{Load, Release, refusal, verify};
use proto::admin::v1::{
    AccessMode, GetPolicyRequest, Grant, Policy, SetPolicyRequest, SplitRangeRequest, TlsMode, Verb,
};
use proto::v1::error_detail::Kind;
use proto::v1::kv_client::KvClient;
use proto::v1::{
    Condition, GetRequest, Operation, PutOperation, Unchanged, WriteRequest, condition, operation,
};
use testing::{Cluster, NodeProcess, Options, wait_until};
use tonic::Code;

use crate::faults::bank::{Books, connect, locks, spread};
use crate::faults::{alone, cluster_of, lead, new_calls};

/// Starts three nodes of a release that keep their whole logs.
async fn cluster_running(program: PathBuf, authority: Option<PathBuf>) -> Cluster {
    let flags = ["--log-entries", "10000000", "--log-bytes", "1GiB"].map(str::to_owned).to_vec();
    Cluster::start(3, Options { flags, program: Some(program), authority, ..Options::default() }).await
}

/// Restarts a node with the current program.
async fn upgrade(cluster: &mut Cluster, node: u64) {
    let process = cluster.node_mut(node);
    assert_eq!(process.stop().await.code(), Some(0));
    process.options.program = None;
    process.start();
    wait_until("the new version is ready", async || {
        cluster.node(node).status().await.filter(|status| status.ready)
    })
    .await;
}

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
    let Some(program) = Release::OneRange.program("kv-node") else { return };
    let mut cluster = cluster_running(program, None).await;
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
        upgrade(&mut cluster, node).await;
        load.more(300).await;
    }
    for key in ["key-12", "bulk-5", "key-20"] {
        cluster.split(key).await;
        load.more(100).await;
    }
    verify("upgrade from format 1", &mut cluster, &[1, 2, 3], load.stop().await).await;
}

/// In between, nodes of both versions lead the cluster and its ranges, and split them. Watches and leases
/// have to wait for the last node.
#[tokio::test]
async fn a_split_cluster_is_upgraded_node_by_node_under_load() {
    let _alone = alone().await;
    let Some(program) = Release::Ranges.program("kv-node") else { return };
    let mut cluster = cluster_running(program, None).await;
    let mut load = Load::start(&cluster, 0);
    cluster.split("key-2").await;
    load.more(100).await;
    for (node, key) in [(1, "key-12"), (2, "key-20"), (3, "key-5")] {
        upgrade(&mut cluster, node).await;
        for (leads_cluster, leads_range) in [(node, 3), (3, node)] {
            lead(&cluster, leads_cluster).await;
            cluster.lead_range("key-2", leads_range).await;
            cluster.split(key).await;
            load.more(100).await;
            if node < 3 {
                new_calls::are_refused(&cluster).await;
            }
        }
    }
    new_calls::work(&cluster, &mut load).await;
    new_calls::a_watch_survives_a_rolling_restart(&mut cluster, &load).await;
    verify("upgrade from format 2", &mut cluster, &[1, 2, 3], load.stop().await).await;
}

/// Lets everybody use the accounts, and nothing else. Returns the policy.
async fn close_all_but_the_accounts(cluster: &Cluster) -> Policy {
    let grant = Grant {
        name: "bank".into(),
        subjects: vec!["anonymous".into()],
        prefixes: vec!["account/".into()],
        verbs: vec![Verb::Read.into(), Verb::Write.into()],
    };
    let (tls, access) = (TlsMode::Permissive.into(), AccessMode::Enforced.into());
    let policy = Policy { tls, access, grants: vec![grant], ..Policy::default() };
    wait_until("the policy is set", async || {
        let leader = cluster.node(cluster.leader().await.node);
        let replaces = leader.status().await?.security?.policy_version;
        leader.security().set_policy(SetPolicyRequest { policy: Some(policy.clone()), replaces }).await.ok()
    })
    .await;
    // It takes effect once all members use TLS.
    for node in &cluster.nodes {
        wait_until("the policy is in effect", async || is_closed(node).await.then_some(())).await;
    }
    policy
}

/// Returns whether a node refuses a caller without a credential.
async fn is_closed(node: &NodeProcess) -> bool {
    let Ok(mut anonymous) = KvClient::connect(format!("http://{}", node.client_address())).await else {
        return false;
    };
    let answer = anonymous.get(GetRequest { key: "other".into(), ..GetRequest::default() }).await;
    answer.is_err_and(|status| status.code() == Code::PermissionDenied)
}

#[tokio::test]
async fn data_with_ranges_open_transactions_and_a_policy_are_opened_whole() {
    let _alone = alone().await;
    let Some(program) = Release::Ranges.program("kv-node") else { return };
    let authority = tempfile::tempdir().unwrap();
    let mut cluster = cluster_running(program, Some(authority.path().to_owned())).await;
    spread(&cluster).await;
    let policy = close_all_but_the_accounts(&cluster).await;
    let (client, books) = (connect(&cluster).await, Books::default());
    let upgrade = async {
        // Without a majority, the locks on node 3 stay where they are.
        loop {
            books.more(&[]).await;
            [1, 2].into_iter().for_each(|node| cluster.node_mut(node).kill());
            if locks(cluster.node(3)).is_some_and(|locks| locks > 0) {
                break;
            }
            [1, 2].into_iter().for_each(|node| cluster.node_mut(node).start());
        }
        assert_eq!(cluster.node_mut(3).stop().await.code(), Some(0));
        cluster.nodes.iter_mut().for_each(|node| node.options.program = None);
        cluster.node_mut(3).start();
        wait_until("the locks are read", async || locks(cluster.node(3)).filter(|locks| *locks > 0)).await;
        [1, 2].into_iter().for_each(|node| cluster.node_mut(node).start());
        books.more(&[]).await;
        books.close();
    };
    tokio::join!(books.tell(&client), upgrade);
    books.check(&client).await;
    for node in &cluster.nodes {
        wait_until("no lock is left", async || locks(node).filter(|locks| *locks == 0)).await;
        let found = node.security().get_policy(GetPolicyRequest {}).await.unwrap().into_inner();
        assert_eq!(found.policy.as_ref(), Some(&policy));
        assert!(is_closed(node).await);
        assert_eq!(node.list_ranges().await.unwrap().len(), 3);
    }
}

/// During an upgrade, a node that needs a snapshot may get it from a node of the other version.
#[tokio::test]
async fn snapshots_work_between_the_releases_and_this_version() {
    let _alone = alone().await;
    for (release, others_are_upgraded) in Release::ALL.into_iter().flat_map(|of| [(of, false), (of, true)]) {
        let Some(program) = release.program("kv-node") else { return };
        let flags = ["--log-entries", "100", "--log-tail-bytes", "1KiB"].map(str::to_owned).to_vec();
        let options = Options { flags, program: Some(program), ..Options::default() };
        let mut cluster = Cluster::start(3, options).await;
        if release == Release::Ranges {
            cluster.split("key-2").await;
        }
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
async fn the_kvctl_of_each_release_works_with_this_version() {
    let _alone = alone().await;
    for release in Release::ALL {
        let Some(kvctl) = release.program("kvctl") else { return };
        use_kvctl(release, &kvctl).await;
    }
}

async fn use_kvctl(release: Release, kvctl: &Path) {
    let cluster = cluster_of(3).await;
    let folder = tempfile::tempdir().unwrap();
    let export = folder.path().join("export");
    let export = export.to_str().unwrap();
    let (client, peer) = (cluster.node(1).client_address(), cluster.node(1).peer_address());
    let run_with = |kvctl: &Path, arguments: &[&str]| -> Output {
        // In the first release, `--endpoints` also sets the address for `admin` commands.
        let endpoint = if release == Release::OneRange && arguments[0] == "admin" { peer } else { client };
        let mut command = Command::new(kvctl);
        command.args(["--endpoints", &endpoint.to_string()]).env_remove("KVCTL_ENDPOINTS");
        command.env("KVCTL_ADMIN_ENDPOINT", peer.to_string()).args(arguments).output().unwrap()
    };
    let run = |arguments: &[&str]| run_with(kvctl, arguments);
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
    let follower = crate::faults::follower(&cluster).await.to_string();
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
    check(&[(&["del-range", "--all"], 0, "")]);
    let imported = run_with(&testing::kv_node().with_file_name("kvctl"), &["import", &export]);
    assert!(imported.status.success(), "the current kvctl reads the export: {imported:?}");
    check(&[(&["scan", "--all"], 0, "a\t1\ng\t2\nz\t3")]);
    if release == Release::Ranges {
        check(&[
            (&["ranges", "split", "w"], 0, ""),
            (&["ranges", "layout", "--merges", "off"], 0, "off"),
            (&["ranges", "unpin", "w"], 0, "unpinned"),
            (&["ranges"], 0, "\"w\""),
            (&["admin", "drain", &follower, "--cancel"], 0, "was not draining"),
        ]);
    }
    // The first release does not repeat the call while the ranges leave the member.
    let remove = async || run(&["admin", "remove", &follower]).status.success().then_some(());
    wait_until("the released kvctl removes a member", remove).await;
}
