use std::time::{Duration, Instant};

use kvcluster::{Client, Error, Scan, Watch};
use testing::{Cluster, Options};
use tokio::time::timeout;

const SHORT: Duration = Duration::from_secs(2);
const LONG: Duration = Duration::from_secs(600);

async fn one() -> (Cluster, Client) {
    let cluster = Cluster::start(1, Options::default()).await;
    let builder = Client::builder([cluster.nodes[0].client_address().to_string()]);
    (cluster, builder.deadline(Duration::from_secs(20)).connect().await.unwrap())
}

#[tokio::test]
async fn a_lease_shows_its_ttl_and_expires_after_its_last_renewal() {
    let (_cluster, client) = one().await;
    let written = client.transaction(async |t| {
        t.put_with_ttl("a", "1", LONG);
        t.put_with_ttl("b", "1", LONG);
        t.put("b", "2");
        Ok(())
    });
    written.await.unwrap();
    let rows = client.scan(&Scan::all()).await.unwrap().rows;
    assert_eq!(Vec::from_iter(rows.iter().map(|row| row.ttl)), [Some(LONG), None]);
    assert_eq!(client.get("a").await.unwrap().ttl, Some(LONG));

    let mut watcher = client.watch(Watch::key("k")).await.unwrap();
    let version = client.put_with_ttl("k", "v", SHORT).await.unwrap().timestamp;
    assert_eq!(watcher.next().await.unwrap().events[0].ttl, Some(SHORT));
    let renewed = Instant::now();
    assert_eq!(client.keep_alive("k", version).await, Ok(Some(SHORT)));
    assert_eq!(watcher.next().await.unwrap().events[0].value, None);
    assert!(renewed.elapsed() >= SHORT);
    assert_eq!(client.keep_alive("k", version).await, Ok(None));
}

#[tokio::test]
async fn a_lock_is_renewed_until_it_is_dropped_and_then_passes_on() {
    let (_cluster, client) = one().await;
    let first = client.lock("lock", "first", SHORT).await.unwrap();
    let mut observer = client.observe("lock").await.unwrap();
    assert_eq!(observer.holder().unwrap().value, "first");
    assert!(client.try_lock("lock", "second", LONG).await.unwrap().is_none());
    assert!(client.lock_within("lock", "second", LONG, SHORT * 3 / 2).await.unwrap().is_none());
    assert!(first.is_held());

    let token = first.token();
    drop(first);
    let waiter = client.clone();
    let second =
        tokio::spawn(async move { waiter.lock("lock", "second", LONG).await }).await.unwrap().unwrap();
    assert!(second.token() > token);
    while observer.changed().await.unwrap().is_none() {}
    assert_eq!(observer.holder().unwrap().version, second.token());
    second.release().await.unwrap();
    assert_eq!(observer.changed().await, Ok(None));
}

#[tokio::test]
async fn a_former_holder_changes_nothing() {
    let (_cluster, client) = one().await;
    let former = client.lock("lock", "former", LONG).await.unwrap();
    let lost = Error::LockLost { key: "lock".into(), token: former.token() };
    let other = client.clone();
    let holder = tokio::spawn(async move {
        let fenced = former.transaction(async |t| {
            t.put("k", "early");
            Ok(())
        });
        fenced.await.unwrap();
        // The lock is taken away after the transaction has got its snapshot.
        let fenced = former.transaction(async |t| {
            t.get("k").await?;
            other.delete("lock").await?;
            t.put("k", "late");
            Ok(())
        });
        (fenced.await.unwrap_err(), former)
    });
    let (error, former) = holder.await.unwrap();
    assert_eq!(error, lost);
    assert!(timeout(Duration::ZERO, former.lost()).await.is_ok());
    assert_eq!(client.value("k").await.unwrap().unwrap().value, "early");

    let next = client.try_lock("lock", "next", LONG).await.unwrap().unwrap();
    assert_eq!(former.release().await, Err(lost));
    assert_eq!(next.release().await, Ok(()));
}
