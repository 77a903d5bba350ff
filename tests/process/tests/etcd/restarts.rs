//! The keyspace, watches and leases while nodes come and go.

use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};

use etcd_proto::etcdserverpb::*;
use testing::{Cluster, Etcd, wait_until};
use tokio::sync::watch::channel;
use tonic::Code;

use super::calls::*;

pub async fn ready(cluster: &Cluster, node: u64) {
    wait_until("the node is ready", async || cluster.node(node).status().await.filter(|status| status.ready))
        .await;
}

#[tokio::test]
async fn keys_history_and_leases_survive_a_crash_and_reach_a_new_member_by_snapshot() {
    let mut cluster = start(1, &["--log-bytes=8MiB", "--log-tail-bytes=1MiB"]).await;
    let etcd = cluster.node(1).etcd();
    let lease = etcd.grant(600).await;
    etcd.put("k/1", "old").await;
    etcd.put("k/1", "new").await;
    etcd.put_leased("k/2", "", lease).await;
    compact(&etcd, 3).await.unwrap();
    let written = cluster.leader().await.commit_index;
    for _ in 0..12 {
        etcd.kv().put(put("filler", vec![7; 1 << 20])).await.unwrap();
    }
    let base = async || cluster.node(1).metric("kvcluster_raft_base_index").filter(|base| *base > written);
    wait_until("the log is truncated", base).await;
    let before = etcd.all().await;

    cluster.node_mut(1).kill();
    cluster.node_mut(1).start();
    ready(&cluster, 1).await;
    let new = cluster.add_voter().await;
    crate::faults::lead(&cluster, new).await;
    for etcd in [1, new].map(|node| cluster.node(node).etcd()) {
        let after = etcd.all().await;
        assert!(after.kvs == before.kvs && revision(after.header) == revision(before.header));
        let compacted = etcd.kv().range(RangeRequest { revision: 2, ..get("k/1") }).await;
        assert_eq!(compacted.unwrap_err().code(), Code::OutOfRange);
        assert_eq!(time_to_live(&etcd, lease).await.keys, ["k/2"]);
    }
    let etcd = cluster.node(new).etcd();
    let mut watches =
        Watches::open(&etcd, WatchCreateRequest { start_revision: 3, ..watch(list("k")) }).await;
    revoke(&etcd, lease).await.unwrap();
    watches.expect(&["k/1=new@3", "k/2=@4", "-k/2@17"]).await;
}

#[tokio::test]
async fn a_rolling_restart_does_not_renew_a_lease() {
    let mut cluster = start(3, &[]).await;
    let asked = Instant::now();
    let lease = cluster.node(1).etcd().grant(600).await;
    let aged = async || (time_to_live(&cluster.node(1).etcd(), lease).await.ttl <= 596).then_some(());
    wait_until("the lease has aged", aged).await;
    let aged = Instant::now();
    for node in 1..=3 {
        cluster.node_mut(node).stop().await;
        cluster.node_mut(node).start();
        ready(&cluster, node).await;
    }
    let most = 598 - aged.elapsed().as_secs().cast_signed();
    let left = time_to_live(&cluster.node(1).etcd(), lease).await.ttl;
    let least = 599 - asked.elapsed().as_secs().cast_signed();
    assert!((least..=most).contains(&left), "{left} s are left, and not {least} s to {most} s");
}

/// The writers leave a node before it stops, as a Service does. The watch and the keep-alives stay until they are ended.
#[tokio::test]
async fn a_rolling_restart_loses_no_write_event_or_lease() {
    let mut cluster = start(3, &[]).await;
    let nodes = [1, 2, 3].map(|node| cluster.node(node).etcd());
    let lease = nodes[0].grant(3).await;
    let first = nodes[0].put_leased("leased", "", lease).await + 1;
    let (stopping, is_done) = (Cell::new(0), Cell::new(false));
    let (written, (counter, mut count)) = (RefCell::new(Vec::new()), channel(0));

    let write = async |writer: usize| {
        for number in (0..).take_while(|_| !is_done.get()) {
            let node = (stopping.get() + 1 + writer % 2) % 3;
            let key = format!("k/{writer}");
            let revision = nodes[node].put(&key, &number.to_string()).await;
            written.borrow_mut().push((revision, format!("{key}={number}@{revision}")));
            counter.send_modify(|count| *count += 1);
        }
    };
    let restart = async {
        for node in 1..=3 {
            stopping.set(node as usize - 1);
            let goal = *count.borrow() + 200;
            soon(count.wait_for(|count| *count > goal)).await.unwrap();
            assert_eq!(cluster.node_mut(node).stop().await.code(), Some(0));
            cluster.node_mut(node).start();
            ready(&cluster, node).await;
        }
        is_done.set(true);
    };
    let load = async {
        tokio::join!(restart, futures_util::future::join_all((0..4).map(&write)));
        nodes[0].put("k/end", "").await
    };
    let (last, mut events) = tokio::select! {
        both = async { tokio::join!(load, follow(&nodes, first)) } => both,
        () = renew(&nodes, lease) => panic!("the lease has ended"),
    };
    assert_eq!(events.pop(), Some(format!("k/end=@{last}")));
    let mut written = written.take();
    written.sort();
    assert!(
        written.iter().map(|(revision, _)| *revision).eq(first..last),
        "each write has the next revision"
    );
    assert!(written.iter().map(|(_, shown)| shown).eq(&events), "the watch has delivered each write once");
    assert_eq!(nodes[1].get("leased").await.unwrap().lease, lease);
}

/// Watches until `k/end` is written. When a stream ends, it resumes on the next node.
async fn follow(nodes: &[Etcd], mut start_revision: i64) -> Vec<String> {
    let (mut events, mut nodes) = (Vec::<String>::new(), nodes.iter().cycle());
    loop {
        let create = WatchCreateRequest { start_revision, ..watch(list("k")) };
        let open = async || Watches::try_open(nodes.next()?, create.clone()).await.ok();
        let mut watches = wait_until("a node accepts the watch", open).await;
        while let Ok(Some(response)) = soon(watches.responses.message()).await {
            assert!(!response.canceled, "{response:?}");
            for event in response.events {
                events.push(shown_event(&event));
                let kv = event.kv.unwrap();
                start_revision = kv.mod_revision + 1;
                if kv.key == "k/end" {
                    return events;
                }
            }
        }
    }
}

/// Keeps a lease alive through each node in turn. Returns if it has ended.
async fn renew(nodes: &[Etcd], lease: i64) {
    let mut pace = tokio::time::interval(Duration::from_millis(200));
    for node in nodes.iter().cycle() {
        pace.tick().await;
        if keep_alive(node, lease).await.is_ok_and(|ttl| ttl == 0) {
            return;
        }
    }
}
