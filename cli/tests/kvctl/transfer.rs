use std::time::Duration;

use kvcluster::{Client, Error};
use testing::{Cluster, Options, wait_until};

use crate::{begin, end, kvctl, kvctl_with};

#[tokio::test]
async fn exports_can_be_imported() {
    let (from, to) =
        (&Cluster::start(1, Options::default()).await, &Cluster::start(1, Options::default()).await);
    // This is more than one page of the export, and more than one write of the import.
    for part in 0..4 {
        let lines: Vec<_> = (0..600).map(|row| format!("put k{part}-{row:04} v{row}")).collect();
        kvctl_with(&from.nodes, &["write"], lines.join("\n").as_bytes()).success();
    }
    kvctl(&from.nodes, &["--hex", "put", "00ff", ""]).success();
    let everything = kvctl(&from.nodes, &["scan", "--all"]).success().replace("\r", "");

    let folder = tempfile::tempdir().unwrap();
    let export = folder.path().join("export");
    let path = export.to_str().unwrap();
    let exported = kvctl(&from.nodes, &["export", path]);
    assert!(exported.success().starts_with("2401 keys"), "{exported:?}");
    assert_eq!(kvctl(&from.nodes, &["export", path]).code, 2);

    // A cluster with keys refuses the import.
    let refused = kvctl(&from.nodes, &["import", path]);
    assert_eq!(refused.code, 2);
    assert!(refused.errors.contains("not empty"), "{refused:?}");

    // It does so even if so many keys were deleted that the first pages of a scan are empty.
    for part in 0..21 {
        let lines: Vec<_> = (0..1_000).map(|row| format!("put a{part}-{row} v")).collect();
        kvctl_with(&to.nodes, &["write"], lines.join("\n").as_bytes()).success();
    }
    kvctl(&to.nodes, &["del-range", "--all", "--paged"]).success();
    kvctl(&to.nodes, &["put", "z", "v"]).success();
    let refused = kvctl(&to.nodes, &["import", path]);
    assert_eq!(refused.code, 2, "{refused:?}");
    kvctl(&to.nodes, &["del", "z"]).success();

    assert_eq!(kvctl(&to.nodes, &["-o", "json", "import", path]).json("keys"), 2401);
    assert_eq!(kvctl(&to.nodes, &["scan", "--all"]).success(), everything);

    // Nothing is imported from a damaged export.
    kvctl(&to.nodes, &["del-range", "--all", "--paged"]).success();
    let rows = export.join("00001.rows");
    let mut bytes = std::fs::read(&rows).unwrap();
    bytes[100] ^= 1;
    std::fs::write(&rows, bytes).unwrap();
    let damaged = kvctl(&to.nodes, &["import", path]);
    assert_eq!(damaged.code, 5);
    assert!(damaged.errors.contains("damaged"), "{damaged:?}");
    assert_eq!(kvctl(&to.nodes, &["scan", "--all"]).success(), "");
}

#[tokio::test]
async fn largest_values_are_exported_and_imported() {
    // This is the largest value that fits into a request, which has 4 MiB by default.
    let options = || Options { flags: vec!["--value-bytes".into(), "4092KiB".into()], ..Options::default() };
    let (from, to) = (&Cluster::start(1, options()).await, &Cluster::start(1, options()).await);
    let lines: Vec<_> = (0..240).map(|row| format!("put a{row:03} {}", "s".repeat(1_000))).collect();
    kvctl_with(&from.nodes, &["write"], lines.join("\n").as_bytes()).success();
    let (longest, value) = ("b".repeat(4 << 10), vec![b'v'; 4092 << 10]);
    kvctl_with(&from.nodes, &["put", &longest, "--file", "-"], &value).success();
    kvctl(&from.nodes, &["put", "c", "last"]).success();

    let folder = tempfile::tempdir().unwrap();
    let export = folder.path().join("export");
    let path = export.to_str().unwrap();
    assert!(kvctl(&from.nodes, &["export", path]).success().starts_with("242 keys"));
    assert_eq!(kvctl(&to.nodes, &["import", path]).success(), "242 keys\n");
    assert!(kvctl(&to.nodes, &["get", &longest]).out == value);
}

#[tokio::test]
async fn export_survives_an_outage_longer_than_the_timeout() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let client = Client::connect([cluster.nodes[0].client_address().to_string()]).await.unwrap();
    // Each value fills a page.
    for key in 0..60 {
        client.put(format!("{key}"), vec![7; 1 << 20]).await.unwrap();
    }
    let folder = tempfile::tempdir().unwrap();
    let export = folder.path().join("export");
    let child = begin(&cluster.nodes, &["--timeout", "1s", "export", export.to_str().unwrap()]);
    wait_until("the export has begun", async || export.join("00001.rows").exists().then_some(())).await;
    cluster.nodes[0].kill();
    tokio::time::sleep(Duration::from_secs(2)).await;
    cluster.nodes[0].start();
    let exported = end(child);
    assert!(exported.success().starts_with("60 keys"), "{exported:?}");
}

#[tokio::test]
async fn export_holds_its_snapshot_while_it_waits_for_a_range() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    kvctl_with(&cluster.nodes, &["write"], b"put a 1\nput z 1").success();
    cluster.split("h").await;
    cluster.split("p").await;
    cluster.set_replication(1).await;
    cluster.wait_placed("a range on each node", 3, |shares| shares.values().all(|share| *share == 1)).await;
    let ranges = cluster.node(cluster.leader().await.node).list_ranges().await.unwrap();
    let away = ranges.iter().find(|range| range.start == "p").unwrap().voters[0];
    let client = Client::connect([cluster.node(away % 3 + 1).client_address().to_string()]).await.unwrap();
    let client = client.with_deadline(Duration::from_secs(20));
    // There is room for 100 holds, so a refusal shows that the export has the last one.
    let (timestamp, hour) = (client.put("b", "1").await.unwrap().timestamp, Duration::from_secs(3_600));
    for _ in 0..99 {
        client.hold(timestamp, hour).await.unwrap();
    }
    cluster.node_mut(away).kill();

    let folder = tempfile::tempdir().unwrap();
    let export = folder.path().join("export");
    let child = begin(&cluster.nodes, &["export", export.to_str().unwrap()]);
    wait_until("the export has begun", async || export.join("00001.rows").exists().then_some(())).await;
    let hasty = client.with_deadline(Duration::from_millis(900));
    let refused = wait_until("a hold is answered", async || match hasty.hold(timestamp, hour).await {
        Ok(_) => Some(false),
        Err(error) => matches!(error, Error::Busy { .. }).then_some(true),
    })
    .await;
    cluster.node_mut(away).start();
    assert!(end(child).success().starts_with("3 keys"));
    assert!(refused, "the export should have had a hold");
    client.hold(timestamp, hour).await.expect("the export should have released its hold");
}
