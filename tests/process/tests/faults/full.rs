//! Disks that run out of space and get it back.

use std::time::Duration;

use bytes::Bytes;
use etcd_proto::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_proto::etcdserverpb::watch_request::RequestUnion;
use etcd_proto::etcdserverpb::{AlarmRequest, AlarmType, LeaseKeepAliveRequest, WatchRequest};
use futures_util::{FutureExt, StreamExt, stream};
use process_tests::{Load, refusal, say, verify};
use proto::v1::error_detail::Kind;
use proto::v1::kv_client::KvClient;
use proto::v1::{DeleteRangeRequest, DeleteRequest, DiskReserve, PutRequest};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use testing::{Cluster, Etcd, Filler, Options, SmallDisk, wait_until, wait_within};
use tokio::task::JoinSet;
use tonic::transport::Channel;
use tonic::{Code, Request};

use crate::etcd::calls;
use crate::faults::{SYNC_ERROR, alone, follower, is_root, lead, three};

/// The first start uses the space that the node had set aside. After that, it cannot start until there is free space.
#[tokio::test]
async fn a_node_with_a_full_disk_starts_once_and_recovers_with_free_space() {
    let fault = "disk of a follower full at its start";
    let _alone = alone().await;
    if !is_root(fault) {
        return;
    }
    let mut cluster = three().await;
    let full = follower(&cluster).await;
    let small = SmallDisk::under(&mut cluster, full).await;
    let load = Load::start(&cluster, 200);
    load.more(300).await;
    let first = Filler::fill(&small.folder, "filler", 0).await;
    load.more(300).await;
    let node = cluster.node_mut(full);
    node.kill();
    node.start();
    node.wait_live().await;
    load.more(100).await;
    let second = Filler::fill(&small.folder, "rest", 0).await;
    load.more(300).await;
    // By now, the node is either no longer sent entries or has exited. Each start may free a little by deleting old files,
    // but sooner or later it fails.
    let mut fillers = vec![first, second];
    loop {
        cluster.node_mut(full).kill();
        fillers.push(Filler::fill(&small.folder, &format!("freed-{}", fillers.len()), 0).await);
        assert!(fillers.len() < 12, "the node starts without free space");
        let node = cluster.node_mut(full);
        node.start();
        let started = wait_until("the node starts or exits", async || match node.ended() {
            Some(ended) => Some(Err(ended)),
            None => node.status().await.map(Ok),
        });
        if let Err(ended) = started.await {
            assert_eq!(ended.code(), SYNC_ERROR);
            break;
        }
    }
    load.more(100).await;
    drop(fillers);
    cluster.node_mut(full).start();
    load.more(300).await;
    verify(fault, &mut cluster, &[1, 2, 3], load.stop().await).await;
}

/// Fills the disk of a running node. The node either exits or continues with the space it has left, and it recovers
/// once there is free space.
async fn fills_up(fault: &str, node: u64, leader: u64) {
    let _alone = alone().await;
    if !is_root(fault) {
        return;
    }
    let mut cluster = three().await;
    let small = SmallDisk::under(&mut cluster, node).await;
    lead(&cluster, leader).await;
    let load = Load::start(&cluster, 2_000);
    load.more(300).await;
    let filler = Filler::fill(&small.folder, "filler", 0).await;
    load.more(1_000).await;
    drop(filler);
    if let Some(ended) = cluster.node_mut(node).ended() {
        assert_eq!(ended.code(), SYNC_ERROR);
        cluster.node_mut(node).start();
    }
    load.more(300).await;
    verify(fault, &mut cluster, &[1, 2, 3], load.stop().await).await;
}

#[tokio::test]
async fn the_disk_of_a_follower_fills_up() {
    fills_up("disk of a follower fills up", 2, 1).await;
}

#[tokio::test]
async fn the_disk_of_the_leader_fills_up() {
    fills_up("disk of the leader fills up", 1, 1).await;
}

/// Returns the members for which etcd's API lists the alarm NOSPACE.
async fn alarmed(etcd: &Etcd) -> Vec<u64> {
    let listed = MaintenanceClient::new(etcd.0.clone()).alarm(AlarmRequest::default()).await;
    let alarms = listed.unwrap().into_inner().alarms;
    alarms.iter().filter(|of| of.alarm() == AlarmType::Nospace).map(|of| of.member_id).collect()
}

/// Checks that etcd's API refuses puts, and lets clients keep a lease and free space.
async fn check_etcd_without_space(etcd: &Etcd, lease: i64) {
    let refused = etcd.kv().put(calls::put("more", "")).await;
    calls::assert_refused(refused, Code::ResourceExhausted, "etcdserver: mvcc: database space exceeded");
    assert_eq!(calls::keep_alive(etcd, lease).await.unwrap(), 600);
    let deleted = etcd.kv().delete_range(calls::delete(calls::get("old"))).await.unwrap().into_inner();
    assert_eq!(deleted.deleted, 1);
    calls::compact(etcd, calls::revoke(etcd, lease).await.unwrap()).await.unwrap();
}

/// When a majority is below its disk reserve, the cluster refuses writes that take space and accepts those that free
/// it.
#[tokio::test]
async fn a_majority_is_short_of_space() {
    let fault = "disks of a majority below their reserve";
    let _alone = alone().await;
    if !is_root(fault) {
        return;
    }
    let mut cluster = calls::start(3, &[]).await;
    let small = [SmallDisk::under(&mut cluster, 2).await, SmallDisk::under(&mut cluster, 3).await];
    lead(&cluster, 1).await;
    let etcd = cluster.node(2).etcd();
    etcd.put("old", "").await;
    let lease = etcd.grant(600).await;
    let mut load = Load::start(&cluster, 200);
    load.bulk(&cluster, 1, 100).await;
    load.more(300).await;
    let reserve = cluster.node(2).status().await.unwrap().reserve_bytes;
    let mut fillers = Vec::new();
    for small in &small {
        fillers.push(Filler::fill(&small.folder, "filler", reserve / 4 * 3).await);
    }
    let leader = wait_until("the leader knows which nodes are short of space", async || {
        let leader = cluster.leader().await;
        (leader.short_of_space == [2, 3]).then_some(leader.node)
    })
    .await;
    let mut kv = cluster.node(leader).kv();
    let put = PutRequest { key: "bulk-1".into(), value: "refused".into(), ..PutRequest::default() };
    let refused = refusal(&kv.put(put).await.unwrap_err());
    assert_eq!(refused, Some(Kind::DiskReserve(DiskReserve { nodes: vec![2, 3] })));
    let delete = DeleteRequest { key: "bulk-0".into(), ..DeleteRequest::default() };
    assert!(kv.delete(delete).await.unwrap().into_inner().deleted);
    check_etcd_without_space(&etcd, lease).await;
    assert_eq!(alarmed(&cluster.node(leader).etcd()).await, [2, 3]);
    drop(fillers);
    // Clients retry a put until it succeeds, so progress means that puts are accepted again.
    load.more(300).await;
    wait_until("the alarm ends", async || alarmed(&etcd).await.is_empty().then_some(())).await;
    etcd.put("more", "").await;
    verify(fault, &mut cluster, &[1, 2, 3], load.stop().await).await;
}

const NO_LEADER: &str = "etcdserver: no leader";

/// Returns a request that prefers an error to waiting for a leader.
fn with_leader<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("hasleader", "true".parse().unwrap());
    request
}

/// Such a follower gets no entries, so its watches would stay silent, and its writes would seem to fail.
#[tokio::test]
async fn a_follower_that_is_short_of_space_sends_etcds_clients_away() {
    let _alone = alone().await;
    if !is_root("disk of a follower below its reserve") {
        return;
    }
    let mut cluster = calls::start(3, &[]).await;
    let small = SmallDisk::of("512m", &mut cluster, 3).await;
    lead(&cluster, 1).await;
    let (leader, short) = (cluster.node(1).etcd(), cluster.node(3).etcd());
    let create = RequestUnion::CreateRequest(calls::watch(calls::get("quiet")));
    let watch =
        with_leader(stream::iter([WatchRequest { request_union: Some(create) }]).chain(stream::pending()));
    short.all().await;
    let mut responses = short.watches().watch(watch).await.unwrap().into_inner();
    assert!(responses.message().await.unwrap().unwrap().created);

    let reserve = cluster.node(3).status().await.unwrap().reserve_bytes;
    let filler = Filler::fill(&small.folder, "filler", reserve / 4 * 3).await;
    let ended = wait_until("the watch ends", async || {
        leader.put("busy", "").await;
        responses.message().now_or_never()
    });
    calls::assert_refused(ended.await, Code::Unavailable, NO_LEADER);
    assert_eq!(alarmed(&short).await, [3]);
    calls::assert_refused(
        short.kv().range(with_leader(calls::get("busy"))).await,
        Code::Unavailable,
        NO_LEADER,
    );
    let renewal = with_leader(stream::iter([LeaseKeepAliveRequest { id: short.grant(600).await }]));
    let mut renewed = short.leases().lease_keep_alive(renewal).await.unwrap().into_inner();
    assert_eq!(renewed.message().await.unwrap().unwrap().ttl, 600);
    let mut put = with_leader(calls::put("forwarded", ""));
    // That of etcdctl, which is below the node's.
    put.set_timeout(Duration::from_secs(5));
    short.kv().put(put).await.unwrap();

    drop(filler);
    let get = async || short.kv().range(with_leader(calls::get("forwarded"))).await.ok();
    let found = wait_until("the follower serves again", get);
    assert_eq!(found.await.into_inner().count, 1);
}

/// Number of concurrent writers.
const WRITERS: usize = 8;
/// Keys per writer.
const KEYS: u64 = 400;
/// Sizes of values; the largest is the most frequent.
const SIZES: [usize; 6] = [100, 4_000, 5_000, 64 << 10, 1_000_000, 1_000_000];
/// Time limit for deleted data to free space: old versions are kept for a minute and then removed gradually.
const SPACE_FREED: Duration = Duration::from_secs(240);

/// Writes values of all sizes, overwriting some, until the cluster refuses them for lack of space.
async fn fill(mut kv: KvClient<Channel>, writer: usize, round: u64) {
    // Values that compress well would take long to fill the disk.
    let mut noise = vec![0; 2 << 20];
    SmallRng::seed_from_u64(writer as u64).fill_bytes(&mut noise);
    let noise = Bytes::from(noise);
    for number in 0.. {
        let size = SIZES[number as usize % SIZES.len()];
        let key = format!("{writer}-{}", (number * 7 + round) % KEYS).into();
        let value = noise.slice(number as usize % (1 << 20)..).slice(..size);
        let put = PutRequest { key, value, ..PutRequest::default() };
        // Other errors, such as an overloaded node or a change of the leader, are temporary.
        if let Err(Some(Kind::DiskReserve(_))) = kv.put(put).await.map_err(|status| refusal(&status)) {
            return;
        }
    }
}

/// The reserve has to leave room for all background work, and deletions have to free space.
#[tokio::test]
async fn nodes_survive_when_small_disks_fill_up() {
    let fault = "small disks of all nodes fill up";
    let _alone = alone().await;
    if !is_root(fault) {
        return;
    }
    let flags = ["--retention", "1m"].map(str::to_owned).to_vec();
    let mut cluster = Cluster::start(3, Options { flags, ..Options::default() }).await;
    let mut disks = Vec::new();
    for node in 1..=3 {
        disks.push(SmallDisk::of("768m", &mut cluster, node).await);
    }
    let rounds = if testing::at_full_length() { 2 } else { 1 };
    for round in 0..rounds {
        let leader = cluster.leader().await.node;
        let kv = cluster.node(leader).kv().max_decoding_message_size(16 << 20);
        let mut writers = JoinSet::new();
        (0..WRITERS).for_each(|writer| drop(writers.spawn(fill(kv.clone(), writer, round))));
        writers.join_all().await;
        // Deletes half of each writer's keys.
        for writer in 0..WRITERS {
            let (start, end) = (format!("{writer}-").into(), format!("{writer}-2").into());
            wait_until("a range is deleted", async || {
                let request = DeleteRangeRequest {
                    start: Bytes::clone(&start),
                    end: Bytes::clone(&end),
                    ..DeleteRangeRequest::default()
                };
                cluster.node(leader).kv().delete_range(request).await.ok()
            })
            .await;
        }
        wait_within(SPACE_FREED, "deleted data frees space", async || {
            let put = PutRequest { key: "more".into(), value: "value".into(), ..PutRequest::default() };
            cluster.node(leader).kv().put(put).await.ok()
        })
        .await;
        for node in 1..=3 {
            assert_eq!(cluster.node_mut(node).ended(), None, "node {node} exited in round {round}");
        }
    }
    say(&format!("{fault}: no node exited, rounds: {rounds}"));
}
