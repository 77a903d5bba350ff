//! Leases.

use std::time::{Duration, Instant};

use etcd_proto::etcdserverpb::*;
use tonic::Code;

use super::calls::*;

#[tokio::test]
async fn keys_end_with_their_lease_unless_it_is_kept_alive() {
    let cluster = start(3, &[]).await;
    let etcd = cluster.node(cluster.leader().await.node % 3 + 1).etcd();
    let mut watches = Watches::open(&etcd, watch(list("k"))).await;

    let grant = async |id, ttl| etcd.leases().lease_grant(LeaseGrantRequest { id, ttl }).await;
    assert_eq!(grant(7, 600).await.unwrap().into_inner().id, 7);
    assert_refused(grant(7, 600).await, Code::FailedPrecondition, "etcdserver: lease already exists");
    assert_refused(grant(8, i64::MAX).await, Code::OutOfRange, "etcdserver: too large lease TTL");
    for key in ["k/1", "k/2", "k/3"] {
        etcd.put_leased(key, "", 7).await;
    }
    etcd.put("k/2", "stays").await;
    watches.events(4).await;
    let lease = time_to_live(&etcd, 7).await;
    assert!(lease.granted_ttl == 600 && (500..=600).contains(&lease.ttl), "{lease:?}");
    assert_eq!(lease.keys, ["k/1", "k/3"]);
    let listed = etcd.leases().lease_leases(LeaseLeasesRequest {}).await.unwrap().into_inner();
    assert_eq!(listed.leases, [LeaseStatus { id: 7 }]);

    assert_eq!(revoke(&etcd, 7).await.unwrap(), 6);
    watches.expect(&["-k/1@6", "-k/3@6"]).await;
    assert_refused(revoke(&etcd, 7).await, Code::NotFound, NO_LEASE);
    assert_eq!((time_to_live(&etcd, 7).await.ttl, keep_alive(&etcd, 7).await.unwrap()), (-1, 0));

    // The one that is kept alive would end first.
    let (kept, begun) = (etcd.grant(2).await, Instant::now());
    etcd.put_leased("k/kept", "", kept).await;
    etcd.put_leased("k/left", "", etcd.grant(3).await).await;
    let renew = async {
        let mut pace = tokio::time::interval(Duration::from_millis(200));
        while keep_alive(&etcd, kept).await.unwrap() == 2 {
            pace.tick().await;
        }
    };
    tokio::select! {
        () = renew => panic!("the lease has ended although it was kept alive"),
        () = watches.expect(&["k/kept=@7", "k/left=@8", "-k/left@9"]) => {}
    }
    assert!(begun.elapsed() >= Duration::from_secs(3));
    watches.expect(&["-k/kept@10"]).await;
    assert_eq!(etcd.all().await.kvs.iter().map(shown).collect::<Vec<_>>(), ["k/2=stays@5"]);
}
