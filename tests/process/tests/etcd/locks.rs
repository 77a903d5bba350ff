//! The services Lock and Election.

use std::time::Duration;

use etcd_proto::v3electionpb::election_client::ElectionClient;
use etcd_proto::v3electionpb::*;
use etcd_proto::v3lockpb::lock_client::LockClient;
use etcd_proto::v3lockpb::{LockRequest, LockResponse, UnlockRequest};
use rustix::process::Signal;
use testing::Etcd;
use tokio::task::JoinHandle;
use tonic::{Code, Request, Status};

use super::calls::*;

fn lock(etcd: &Etcd, lease: i64) -> JoinHandle<Result<LockResponse, Status>> {
    let mut locks = LockClient::new(etcd.0.clone());
    tokio::spawn(async move { Ok(locks.lock(LockRequest { name: "l".into(), lease }).await?.into_inner()) })
}

async fn lease(etcd: &Etcd, id: i64) -> i64 {
    let request = etcd_proto::etcdserverpb::LeaseGrantRequest { id, ttl: 600 };
    etcd.leases().lease_grant(request).await.unwrap().into_inner().id
}

#[tokio::test]
async fn a_lock_goes_to_its_waiters_in_order_unless_they_are_gone() {
    let mut cluster = start(3, &[]).await;
    let [first, second, third] = [1, 2, 3].map(|node| cluster.node(node).etcd());
    let mut queue = Watches::open(&first, watch(list("l"))).await;
    assert_refused(lock(&first, 7).await.unwrap(), Code::Unknown, NO_LEASE);

    // The holder runs the recipe itself.
    first.put_leased("l/a", "", lease(&first, 0xa).await).await;
    queue.expect(&["l/a=@2"]).await;
    let cancelled = lock(&second, lease(&first, 0xb).await);
    queue.expect(&["l/b=@3"]).await;
    let expired = lock(&second, lease(&first, 0xc).await);
    queue.expect(&["l/c=@4"]).await;
    let patient = lock(&third, lease(&first, -0xd).await);
    queue.expect(&["l/-d=@5"]).await;

    cancelled.abort();
    queue.expect(&["-l/b@6"]).await;
    let mut hasty = Request::new(LockRequest { name: "l".into(), lease: 0xb });
    hasty.set_timeout(Duration::from_millis(700));
    LockClient::new(second.0.clone()).lock(hasty).await.unwrap_err();
    queue.expect(&["l/b=@7", "-l/b@8"]).await;
    revoke(&first, 0xc).await.unwrap();
    assert!(!patient.is_finished());

    let released = revoke(&first, 0xa).await.unwrap();
    assert_refused(soon(expired).await.unwrap(), Code::Unknown, "mutex: session is expired");
    let held = soon(patient).await.unwrap().unwrap();
    assert_eq!((&held.key[..], revision(held.header)), (&b"l/-d"[..], released));
    assert_eq!(lock(&first, -0xd).await.unwrap().unwrap().key, held.key, "the holder may ask again");
    queue.expect(&["-l/c@9", "-l/a@10", "l/-d=@11"]).await;

    // A call that is repeated on another node takes the key over, so the end of the first one leaves it alone.
    let stale = lock(&second, lease(&first, 0xe).await);
    queue.expect(&["l/e=@12"]).await;
    let repeated = lock(&third, 0xe);
    queue.expect(&["l/e=@13"]).await;
    let interrupted = lock(&second, 0xb);
    queue.expect(&["l/b=@14"]).await;
    assert_eq!(cluster.node_mut(2).stop().await.code(), Some(0));
    assert_eq!(soon(interrupted).await.unwrap().unwrap_err().code(), Code::Unavailable);
    assert_eq!(soon(stale).await.unwrap().unwrap_err().code(), Code::Unavailable);
    queue.expect(&["-l/b@15"]).await;

    LockClient::new(first.0.clone()).unlock(UnlockRequest { key: held.key }).await.unwrap();
    assert_eq!(soon(repeated).await.unwrap().unwrap().key, "l/e");
    revoke(&first, 0xe).await.unwrap();
    soon(lock(&third, 0)).await.unwrap().unwrap();
    assert_eq!(time_to_live(&first, first.all().await.kvs[0].lease).await.granted_ttl, 60);
}

#[tokio::test]
async fn a_late_call_that_is_cancelled_does_not_free_the_lock_of_its_retry() {
    let cluster = start(3, &[]).await;
    let leader = cluster.leader().await.node;
    let (etcd, slow) = (cluster.node(leader).etcd(), cluster.node(leader % 3 + 1));
    let mut queue = Watches::open(&etcd, watch(list("l"))).await;
    lock(&etcd, lease(&etcd, 0xa).await).await.unwrap().unwrap();
    let retry = lock(&etcd, lease(&etcd, 0xb).await);
    queue.expect(&["l/a=@2", "l/b=@3"]).await;
    let late = lock(&slow.etcd(), 0xb);
    queue.expect(&["l/b=@4"]).await;

    slow.signal(Signal::STOP);
    revoke(&etcd, 0xa).await.unwrap();
    let held = soon(retry).await.unwrap().unwrap();
    assert_eq!(revision(held.header), 6, "the key is written again, so the late call no longer owns it");
    late.abort();
    slow.signal(Signal::CONT);
    assert_eq!(slow.etcd().get("l/b").await.unwrap().create_revision, 3);
}

#[tokio::test]
async fn an_observer_sees_each_leader_and_its_values() {
    let cluster = start(1, &[]).await;
    let etcd = cluster.node(1).etcd();
    let mut election = ElectionClient::new(etcd.0.clone());
    let name = LeaderRequest { name: "e".into() };
    let campaign = |lease, value: &'static str| {
        let mut election = ElectionClient::new(etcd.0.clone());
        let request = CampaignRequest { name: "e".into(), lease, value: value.into() };
        tokio::spawn(async move { election.campaign(request).await.map(|won| won.into_inner().leader) })
    };
    assert_refused(election.leader(name.clone()).await, Code::Unknown, "election: no leader");
    let mut leaders = election.observe(name.clone()).await.unwrap().into_inner();
    let mut observed = async || shown(&soon(leaders.message()).await.unwrap().unwrap().kv.unwrap());

    let leader = campaign(lease(&etcd, 1).await, "one").await.unwrap().unwrap();
    assert_eq!(leader, Some(LeaderKey { name: "e".into(), key: "e/1".into(), rev: 2, lease: 1 }));
    assert_eq!(observed().await, "e/1=one@2");
    let mut queue = Watches::open(&etcd, watch(list("e"))).await;
    let expired = campaign(lease(&etcd, 2).await, "two");
    queue.expect(&["e/2=two@3"]).await;
    let next = campaign(lease(&etcd, 3).await, "three");
    queue.expect(&["e/3=three@4"]).await;

    let proclaim = ProclaimRequest { leader: leader.clone(), value: "new".into() };
    election.proclaim(proclaim.clone()).await.unwrap();
    assert_eq!(campaign(1, "newer").await.unwrap().unwrap(), leader);
    assert_eq!([observed().await, observed().await], ["e/1=new@5", "e/1=newer@6"]);

    revoke(&etcd, 2).await.unwrap();
    election.resign(ResignRequest { leader }).await.unwrap();
    assert_refused(soon(expired).await.unwrap(), Code::Unknown, "election: not leader");
    assert_eq!(soon(next).await.unwrap().unwrap().unwrap().rev, 4);
    assert_eq!(observed().await, "e/3=three@4");
    assert_eq!(election.leader(name).await.unwrap().into_inner().kv.unwrap().value, "three");
    assert_refused(election.proclaim(proclaim).await, Code::Unknown, "election: not leader");
    let nobody = election.resign(ResignRequest { leader: None }).await;
    assert_refused(nobody, Code::Unknown, "\"leader\" field must be provided");
}
