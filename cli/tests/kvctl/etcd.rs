use etcd_proto::etcdserverpb::{DeleteRangeRequest, LeaseLeasesRequest, LeaseRevokeRequest, RangeRequest};
use etcd_proto::mvccpb::KeyValue;
use proto::admin::v1::bookmarks_client::BookmarksClient;
use proto::admin::v1::etcd_data_client::EtcdDataClient;
use proto::admin::v1::import_etcd_request::{Begin, Step};
use proto::admin::v1::{ImportEtcdRequest, SetBookmarkRequest};
use testing::{Cluster, Etcd, NodeProcess, Options, wait_until};

use crate::backup::{Folder, files, fill};
use crate::{Printed, kvctl, kvctl_with};

const JUMP: i64 = 1_000_000_000;

fn open() -> Options {
    Options { etcd: true, ..Options::default() }
}

fn every_key() -> RangeRequest {
    RangeRequest { key: "\0".into(), range_end: "\0".into(), ..RangeRequest::default() }
}

/// The keys and the leases.
type State = (Vec<KeyValue>, Vec<i64>);

async fn state(etcd: &Etcd) -> State {
    let leases = etcd.leases().lease_leases(LeaseLeasesRequest {}).await.unwrap().into_inner().leases;
    let mut leases: Vec<_> = leases.iter().map(|lease| lease.id).collect();
    leases.sort_unstable();
    (etcd.all().await.kvs, leases)
}

async fn delete(etcd: &Etcd, key: &'static str, end: &'static str) {
    let request = DeleteRangeRequest { key: key.into(), range_end: end.into(), prev_kv: false };
    etcd.kv().delete_range(request).await.unwrap();
}

async fn revoke(etcd: &Etcd, id: i64) {
    etcd.leases().lease_revoke(LeaseRevokeRequest { id }).await.unwrap();
}

/// Writes several pages of keys, a lease without keys, and one with the key "leased". Returns that one.
async fn populate(etcd: &Etcd) -> i64 {
    let (lease, _) = (etcd.grant(600).await, etcd.grant(700).await);
    for number in 0..50 {
        etcd.put(&format!("key/{:02}", number % 40), &number.to_string().repeat(30_000)).await;
    }
    etcd.put_leased("leased", "", lease).await;
    delete(etcd, "key/05", "key/08").await;
    lease
}

/// Checks that every node has this state, in a history that begins far above the revision `old`.
async fn check_moved(nodes: &[NodeProcess], expected: &State, old: i64) {
    for node in nodes {
        let etcd = node.etcd();
        assert!(state(&etcd).await == *expected, "{} has another state", node.etcd_address());
        assert!(etcd.all().await.header.unwrap().revision >= old + JUMP);
        let refused = etcd.kv().range(RangeRequest { revision: old, ..every_key() }).await.unwrap_err();
        assert!(refused.message().contains("has been compacted"), "{refused}");
    }
}

/// Checks that the keys of [`populate`] go on from their revisions, and are still attached to their lease.
async fn check_usable(etcd: &Etcd, lease: i64) {
    let before = etcd.get("key/00").await.unwrap();
    let mod_revision = etcd.put("key/00", "new").await;
    let after = KeyValue { value: "new".into(), mod_revision, version: before.version + 1, ..before };
    assert_eq!(etcd.get("key/00").await, Some(after));
    revoke(etcd, lease).await;
    assert_eq!(etcd.get("leased").await, None);
}

fn export(node: &NodeProcess, folder: &str) -> Printed {
    kvctl(&[], &["export", "--etcd", folder, "-e", &node.etcd_address().to_string(), "-o", "json"])
}

async fn restored(nodes: usize, arguments: &[&str]) -> Cluster {
    let cluster = Cluster::empty(nodes, open()).await;
    kvctl(&cluster.nodes, &[&["restore"], arguments].concat()).success();
    cluster
}

#[tokio::test]
async fn an_export_moves_keys_with_their_revisions_and_leases() {
    let (old, new) = tokio::join!(Cluster::start(1, open()), Cluster::start(3, open()));
    let (etcd, folder) = (old.nodes[0].etcd(), Folder::new());
    let [exported, native, unused] = ["etcd", "native", "unused"].map(|name| folder.path(name));
    assert_eq!(kvctl(&old.nodes, &["export", &unused]).errors, "");
    let lease = populate(&etcd).await;
    let summary = export(&old.nodes[0], &exported).summary();
    assert_eq!(summary, serde_json::json!({"keys": 38, "leases": 2, "revision": 53}));
    assert!(kvctl(&old.nodes, &["export", &native]).errors.contains("export them with --etcd"));
    kvctl(&old.nodes, &["export", "--etcd", &folder.path("wrong")]).fails(2, "does not serve etcd's API");
    kvctl(&new.nodes, &["import", &exported]).fails(2, "import it with --etcd");
    kvctl(&new.nodes, &["import", "--etcd", &native]).fails(2, "import it without --etcd");

    // The export of this import is lost.
    let mut leader =
        EtcdDataClient::connect(format!("http://{}", new.leader().await.peer_address)).await.unwrap();
    let begin = |longest_key| ImportEtcdRequest {
        id: 7,
        step: Some(Step::Begin(Begin { revision: 1, longest_key, leases: 0 })),
    };
    assert!(leader.import_etcd(begin(5_000)).await.unwrap_err().message().contains("nothing was imported"));
    wait_until("the cluster has the keyspace", async || leader.import_etcd(begin(1)).await.ok()).await;
    let refused = new.nodes[0].etcd().kv().range(every_key()).await.unwrap_err();
    assert!(refused.message().contains("is being imported"), "{refused}");
    let destination = &folder.path("place");
    kvctl(&new.nodes, &["backup", destination]).success();
    let import = || kvctl(&new.nodes, &["import", "--etcd", &exported]);
    import().fails(6, "--abandon");
    kvctl(&new.nodes, &["import", "--etcd", "--abandon"]).success();

    assert!(import().success().starts_with("38 keys and 2 leases"));
    import().fails(6, "is not empty");
    let expected = state(&etcd).await;
    check_moved(&new.nodes, &expected, 53).await;
    // An import leaves no changes to read, so the next backup has all keys.
    kvctl(&new.nodes, &["backup", destination]).success();
    check_moved(&restored(1, &[destination]).await.nodes, &expected, 53 + JUMP).await;
    check_usable(&new.nodes[0].etcd(), lease).await;
}

#[tokio::test]
async fn backups_restore_the_keyspace_at_any_moment() {
    let (cluster, folder) = (Cluster::start(1, open()).await, Folder::new());
    let (nodes, etcd, destination) = (&cluster.nodes, cluster.nodes[0].etcd(), &folder.path("place"));
    let formats = || {
        let mut formats: Vec<_> =
            files(destination, &["manifest"]).iter().map(|of| std::fs::read(of).unwrap()[8]).collect();
        formats.sort_unstable();
        formats
    };
    kvctl(nodes, &["backup", destination]).success();
    let lease = populate(&etcd).await;
    kvctl(nodes, &["backup", destination]).success();
    assert_eq!(formats(), [1, 2]);

    // No backup sees this lease.
    let short = etcd.grant(500).await;
    etcd.put_leased("short", "", short).await;
    let (between, then) = (fill(nodes, "native", "first"), etcd.all().await.kvs);
    revoke(&etcd, short).await;
    delete(&etcd, "key/1", "key/2").await;
    let last = etcd.put("key/00", "last").await;
    kvctl(nodes, &["backup", destination, "--base"]).success();
    assert_eq!(
        kvctl(nodes, &["backup", "verify", destination, "-o", "json"]).summary()["along_two_paths"],
        true
    );
    assert!(
        kvctl(nodes, &["backup", "list", destination]).success().contains(&format!("etcd revision {last}"))
    );

    check_moved(
        &restored(1, &[destination, "--at", &between]).await.nodes,
        &(then, vec![lease, short]),
        last,
    )
    .await;
    let latest = restored(3, &[destination]).await;
    check_moved(&latest.nodes, &state(&etcd).await, last).await;
    check_usable(&latest.nodes[0].etcd(), lease).await;
    let prefix = kvctl(nodes, &["restore", destination, "--prefix", "native", "--as", "old/"]);
    assert!(
        prefix.code == 0 && prefix.errors.contains("etcd keyspace of the backup was left out"),
        "{prefix:?}"
    );

    // This is how an older kvctl begins a backup.
    let mut node = BookmarksClient::connect(format!("http://{}", nodes[0].peer_address())).await.unwrap();
    let refused = node.set_bookmark(SetBookmarkRequest { name: "old".into(), ..Default::default() }).await;
    assert!(refused.unwrap_err().message().contains("use a newer kvctl"));
}

#[tokio::test]
async fn a_recovery_gives_all_survivors_the_newest_keyspace() {
    let mut cluster = Cluster::start(5, open()).await;
    let etcd = cluster.nodes[1].etcd();
    etcd.put("key/06", "only the first node keeps this").await;
    cluster.nodes[0].etcd().all().await;
    cluster.nodes[0].kill();
    wait_until("the others serve", async || etcd.kv().range(every_key()).await.ok()).await;
    let lease = populate(&etcd).await;
    let (expected, revision) = (state(&etcd).await, etcd.all().await.header.unwrap().revision);
    cluster.nodes.truncate(2);
    // As the leader, the second node would bring the first one up to date.
    cluster.nodes[1].kill();
    for node in &mut cluster.nodes {
        node.start();
        node.wait_live().await;
    }

    let plan = kvctl(&cluster.nodes, &["recover", "plan", "--lost", "3,4,5", "--timeout", "1s"]);
    assert!(
        plan.success().contains(&format!("etcd keyspace: possibly behind, at revision {revision}.")),
        "{plan:?}"
    );
    let (_, flags) = plan.text().trim_end().rsplit_once("recover apply ").unwrap();
    let apply: Vec<_> = ["recover", "apply", "--timeout", "1s"].into_iter().chain(flags.split(' ')).collect();
    kvctl(&cluster.nodes, &apply).success();
    check_moved(&cluster.nodes, &expected, revision).await;
    check_usable(&cluster.nodes[0].etcd(), lease).await;
}

#[tokio::test]
async fn the_right_to_administer_does_not_open_the_keyspace() {
    let folder = Folder::new();
    let (source, cluster) = tokio::join!(
        Cluster::start(1, open()),
        Cluster::start(1, Options { authority: Some(folder.path("").into()), ..Options::default() })
    );
    let credential = |kind: &str, name: &str| {
        let made = kvctl(&[], &["certs", &folder.path(""), kind, name, "-o", "json"]);
        ["ca", "cert", "key"]
            .map(|file| format!("--tls-{file}-file={}", made.json(&format!("{file}_file")).as_str().unwrap()))
    };
    let (ann, worker) = (credential("--admin", "ann"), credential("--client", "worker"));
    let run = |who: &[String], arguments: &[&str], input: &str| {
        let arguments: Vec<_> = who.iter().map(String::as_str).chain(arguments.iter().copied()).collect();
        kvctl_with(&cluster.nodes, &arguments, input.as_bytes())
    };
    let grant = |verbs: &str| {
        let spec =
            format!("{{cluster: kv, subjects: ['certificate:CN=worker'], prefixes: [''], verbs: [{verbs}]}}");
        let kind = "apiVersion: kvcluster.dev/v1alpha1\nkind: KvAccess\nmetadata: {name: worker}";
        run(
            &ann,
            &["access", "apply", "-"],
            &format!("access: enforced\ntls: required\n---\n{kind}\nspec: {spec}"),
        )
        .success();
    };
    let (destination, exported) = (&folder.path("place"), &folder.path("export"));
    source.nodes[0].etcd().put("secret", "value").await;
    export(&source.nodes[0], exported).success();

    grant("admin, read, write");
    run(&worker, &["backup", destination], "").success();
    run(&worker, &["import", "--etcd", exported], "").fails(7, "certificate:CN=worker may not");
    // The port for etcd is closed.
    run(&ann, &["import", "--etcd", exported], "").success();
    run(&worker, &["backup", destination], "").fails(7, "etcd");
    grant("admin, read, etcd-read");
    run(&worker, &["backup", destination], "").success();
    check_moved(&restored(1, &[destination, "--open"]).await.nodes, &state(&source.nodes[0].etcd()).await, 2)
        .await;
}
