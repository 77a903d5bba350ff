//! Backups. Each has a base and an incremental backup, and exists once in plain and once in encrypted form.

use super::contents::{assert_same, check_policy, etcd_keys, etcd_leases, keys};
use super::site::Site;
use super::sql::Gateway;
use super::{V0_2, list};

async fn restore(format: u32, contents: &str) {
    let (backups, expected) = (V0_2.unpack("backups.tar.gz"), V0_2.json(contents));
    let path = |name: &str| backups.path().join(name).to_str().unwrap().to_owned();
    let key = format!("--key-file={}", path("key"));
    for (form, flags) in [("plain", &[][..]), ("encrypted", &[key.as_str()])] {
        let mut site = Site::empty_node().await;
        site.kvctl(&[&["restore", &path(&format!("{format}-{form}")), "--with-policy"], flags].concat())
            .await;
        site.wait_ready().await;

        // A restore ends native leases, so that nobody holds a lock twice.
        let lasting = list(&expected["keys"]).iter().filter(|row| row.get("ttl_millis").is_none());
        assert_same(&keys(&site).await, &Vec::from_iter(lasting.cloned()));
        let etcd = site.cluster.node(1).etcd();
        assert_eq!(etcd_keys(&etcd, 0).await, expected["etcd"]["keys"]);
        assert_eq!(etcd_leases(&etcd).await, expected["etcd"]["leases"]);
        check_policy(site.cluster.node(1)).await;
        let gateway = Gateway::start(&site).await;
        gateway.check(&expected["sql"]).await;
        gateway.write_more().await;
        gateway.stop().await;
        site.restart().await;
        Gateway::start(&site).await.check_new_rows().await;
    }
}

#[tokio::test]
async fn backups_of_format_1_are_restored() {
    restore(1, "contents-of-backup-1.json").await;
}

/// Format 2 adds the etcd keyspace.
#[tokio::test]
async fn backups_of_format_2_are_restored() {
    restore(2, "contents.json").await;
}
