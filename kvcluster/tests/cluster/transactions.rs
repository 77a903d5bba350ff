use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use kvcluster::{Client, Error, Scan, Write};
use rand::random_range;
use testing::{Cluster, Options};
use tokio::task::JoinSet;

use crate::cluster::three;

/// Starts a node with short pages.
async fn one() -> (Cluster, Client) {
    let flags = ["--page-keys", "3"].map(str::to_owned).into();
    let cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
    let builder = Client::builder([cluster.node(1).client_address().to_string()]);
    (cluster, builder.deadline(Duration::from_secs(20)).connect().await.unwrap())
}

fn number(value: Option<&Bytes>) -> i64 {
    value.map_or(0, |value| str::from_utf8(value).unwrap().parse().unwrap())
}

#[tokio::test]
async fn own_writes_lie_over_reads_as_in_a_map() {
    let (cluster, client) = one().await;
    cluster.split("f").await;
    let key = || Bytes::from([random_range(b'a'..b'k'), 0][..random_range(1..=2)].to_vec());
    let mut stored = BTreeMap::new();
    for _ in 0..40 {
        let done = client.transaction(async |t| {
            let mut map = stored.clone();
            for step in 0..30 {
                let (a, b) = (key(), key());
                let (start, end) = (a.clone(), if a <= b { b.clone() } else { Bytes::new() });
                let inside = |key: &Bytes| *key >= start && (end.is_empty() || *key < end);
                match random_range(0..12) {
                    0 => {
                        map.retain(|key, _| !inside(key));
                        t.delete_range(start, end);
                    }
                    1 => {
                        map.remove(&a);
                        t.delete(a);
                    }
                    2 => assert_eq!([map.get(&a).cloned(), map.get(&b).cloned()], *t.get_many([a, b]).await?),
                    kind @ 3..=4 => {
                        let mut rows = Vec::from_iter(map.clone().into_iter().filter(|(key, _)| inside(key)));
                        let limit = random_range(1..10);
                        let mut scan = Scan::range(start, end).limit(limit as u64);
                        if kind == 4 {
                            scan = scan.reverse();
                            rows.reverse();
                        }
                        rows.truncate(limit);
                        assert_eq!(t.scan(&scan).await?, rows, "{scan:?} in {t:?}");
                    }
                    _ => {
                        map.insert(a.clone(), Bytes::from(step.to_string()));
                        t.put(a, step.to_string());
                    }
                }
            }
            Ok(map)
        });
        stored = done.await.unwrap().value;
        let all = client.read_transaction(async |t| t.scan(&Scan::all()).await).await.unwrap();
        assert_eq!(all.value, Vec::from_iter(stored.clone()));
    }
}

#[tokio::test]
async fn only_changes_in_what_was_read_are_conflicts() {
    let (_cluster, client) = one().await;
    let (up, down) = (Scan::range("a", "z").limit(1), Scan::range("a", "z").reverse().limit(1));
    let all = Scan::range("a", "z").limit(2);
    for (scan, changed, tries) in [
        (&up, "b", 2),
        (&up, "m", 2),
        (&up, "m\0", 1),
        (&down, "l", 1),
        (&down, "m", 2),
        (&all, "y", 2),
        (&all, "z", 1),
    ] {
        client.delete_range("", "").await.unwrap();
        client.put("m", "").await.unwrap();
        let first = AtomicBool::new(true);
        let done = client.transaction(async |t| {
            let rows = t.scan(scan).await?;
            if first.swap(false, Ordering::Relaxed) {
                client.put(changed, "new").await?;
            }
            assert_eq!(t.scan(scan).await?, rows);
            t.put("~", "");
            Ok(())
        });
        let done = done.await.unwrap();
        assert_eq!(done.tries, tries, "{scan:?} {changed}");
        assert_eq!(client.value("~").await.unwrap().unwrap().version, done.timestamp);
    }

    let since = client.begin().await.unwrap();
    let version = client.write(Write::new().when_unchanged("k", since).put("k", "")).await.unwrap().timestamp;
    let late = client.write(Write::new().when_range_unchanged("a", "", since).put("k", "")).await;
    assert_eq!(late, Err(Error::Conflict { key: "k".into(), version }));
}

#[tokio::test]
async fn limits_are_named() {
    let (_cluster, client) = one().await;
    let keys = Vec::from_iter((0..10_001).map(|key| key.to_string()));
    for (reads, writes, end, named) in [
        (10_001, 0, "z", "reads is too large: 10001"),
        (0, 10_000, "z", "writes is too large: 10001"),
        (0, 1, "a", "swap"),
    ] {
        let refused = client.transaction(async |t| {
            t.get_many(keys[..reads].to_vec()).await?;
            keys[..writes].iter().for_each(|key| t.put(key.clone(), ""));
            t.delete_range("m", end);
            Ok(())
        });
        let refused = refused.await.unwrap_err().to_string();
        assert!(refused.contains(named), "{refused}");
    }
    let read = client.read_transaction(async |t| t.get_many(keys).await).await.unwrap();
    assert_eq!(read.value, vec![None; 10_001]);
}

/// Moves 1 between two keys. The closure borrows, and must be `Send` nevertheless.
async fn transfer(client: &Client, keys: &[String; 2], locking: bool) {
    let done = client.transaction(async |t| {
        let values = match locking {
            true => t.get_many_for_update(keys.clone()).await?,
            false => t.get_many(keys.iter().cloned()).await?,
        };
        t.put(keys[0].clone(), (number(values[0].as_ref()) - 1).to_string());
        t.put(keys[1].clone(), (number(values[1].as_ref()) + 1).to_string());
        Ok(())
    });
    done.await.unwrap();
}

#[tokio::test]
async fn nobody_starves_on_ten_keys() {
    let (cluster, client) = three().await;
    let mut expected = [0; 10];
    for splits in [&[][..], &["3", "6"]] {
        for key in splits {
            cluster.split(key).await;
        }
        let mut tasks = JoinSet::new();
        for task in 0..64 {
            let client = client.clone();
            let moves = [(); 5]
                .map(|()| random_range(0..10))
                .map(|from: usize| [from, (from + random_range(1..10)) % 10]);
            for [from, to] in moves {
                expected[from] -= 1;
                expected[to] += 1;
            }
            tasks.spawn(async move {
                let (mut longest, scan) = (Duration::ZERO, Scan::all());
                for keys in moves {
                    let began = Instant::now();
                    transfer(&client, &keys.map(|key| key.to_string()), task % 8 == 0).await;
                    let rows = client.read_transaction(async |t| t.scan(&scan).await).await.unwrap().value;
                    assert_eq!(rows.iter().map(|(_, value)| number(Some(value))).sum::<i64>(), 0);
                    longest = longest.max(began.elapsed());
                }
                longest
            });
        }
        // The deadline of the client is the bound, because tests share their machine.
        println!("splits {splits:?}: longest {:?}", tasks.join_all().await.iter().max());
        let rows = client.read_transaction(async |t| t.scan(&Scan::all()).await).await.unwrap().value;
        assert_eq!(Vec::from_iter(rows.iter().map(|(_, value)| number(Some(value)))), expected);
    }
}
