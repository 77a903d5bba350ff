use std::time::Duration;

use futures_util::future::try_join_all;
use kvcluster::{Client, Error, Watch, Write};
use testing::{Cluster, Options};

use crate::cluster::three;

#[tokio::test]
async fn a_watch_yields_whole_transactions_across_a_split_and_the_death_of_its_node() {
    let (mut cluster, client) = three().await;
    let before = client.put("w/a", "before").await.unwrap().timestamp;
    let mut watcher = client.watch(Watch::prefix("w/")).await.unwrap();
    let mut written = Vec::new();
    for round in 0..3 {
        match round {
            1 => cluster.split("w/m").await,
            2 => {
                let serves = |node: &u64| cluster.node(*node).metric("kvcluster_watches") == Some(1);
                let node = (1..=3).find(serves).unwrap();
                cluster.node_mut(node).kill();
            }
            _ => {}
        }
        let write = Write::new().put("w/z", "1").put("other", "1").put("w/a", "1");
        let version = client.write(write).await.unwrap().timestamp;
        let events = watcher.next().await.unwrap().events;
        let seen = Vec::from_iter(events.iter().map(|event| (&event.key[..], event.version)));
        assert_eq!(seen, [(&b"w/a"[..], version), (b"w/z", version)]);
        written.push((version, true));
    }
    written.push((client.delete("w/a").await.unwrap().timestamp, false));

    let (mut past, mut seen) = (client.watch(Watch::key("w/a").after(before)).await.unwrap(), Vec::new());
    while seen.len() < written.len() {
        seen.extend(
            past.next().await.unwrap().events.iter().map(|event| (event.version, event.value.is_some())),
        );
    }
    assert_eq!(seen, written);
    let backwards = client.watch(Watch::range("b", "a")).await.unwrap_err();
    assert!(matches!(backwards, Error::Invalid { .. }), "{backwards}");
}

#[tokio::test]
async fn many_watches_and_unread_ones_hold_up_nothing() {
    // A connection to this node carries fewer watches than the client expects.
    let flags = ["--streams-per-connection", "64"].map(str::to_owned).to_vec();
    let cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
    let builder = Client::builder([cluster.nodes[0].client_address().to_string()]);
    let client = builder.deadline(Duration::from_secs(20)).connect().await.unwrap();
    let mut unread = try_join_all((0..8).map(|_| client.watch(Watch::prefix("large/")))).await.unwrap();
    let watchers = try_join_all((0..150).map(|_| client.watch(Watch::key("small")))).await.unwrap();
    for key in 0..10 {
        client.put(format!("large/{key}"), vec![7; 512 << 10]).await.unwrap();
    }
    let version = client.put("small", "v").await.unwrap().timestamp;
    for mut watcher in watchers {
        let changes = tokio::time::timeout(Duration::from_secs(20), watcher.next()).await.unwrap();
        assert_eq!(changes.unwrap().events[0].version, version);
    }
    // They have filled the small node's memory for unread answers, and large events need some of it.
    unread.truncate(1);
    let mut events = 0;
    while events < 10 {
        events += unread[0].next().await.unwrap().events.len();
    }
    assert_eq!(events, 10);
}
