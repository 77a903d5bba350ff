//! Exports. They have neither versions nor history.

use std::fs;
use std::path::Path;

use serde_json::Value;

use super::contents::{assert_same, etcd_keys, etcd_leases, keys, without};
use super::site::Site;
use super::sql::Gateway;
use super::{ONE_RANGE, RANGES, Release, V0_2, list};

async fn import(site: &Site, folder: &Path, format: u64, flags: &[&str]) {
    let manifest: Value = serde_json::from_slice(&fs::read(folder.join("manifest.json")).unwrap()).unwrap();
    assert_eq!(manifest["format"], format);
    site.kvctl(&[&["import", folder.to_str().unwrap()], flags].concat()).await;
}

/// Imports the native keys of a release into a new cluster, and compares them.
async fn import_native(release: Release, format: u64) -> Site {
    let site = Site::new_cluster().await;
    import(&site, &release.unpack("exports.tar.gz").path().join("native"), format, &[]).await;
    let expected = without("version", list(&release.json("contents.json")["keys"]));
    assert_same(&without("version", &keys(&site).await), &expected);
    site
}

#[tokio::test]
async fn exports_of_format_1_are_imported() {
    for release in [ONE_RANGE, RANGES] {
        import_native(release, 1).await;
    }
}

#[tokio::test]
async fn an_export_of_format_2_is_imported_with_its_leases_and_tables() {
    let mut site = import_native(V0_2, 2).await;
    let gateway = Gateway::start(&site).await;
    gateway.check(&V0_2.json("contents.json")["sql"]).await;
    gateway.write_more().await;
    gateway.stop().await;
    site.restart().await;
    Gateway::start(&site).await.check_new_rows().await;
}

#[tokio::test]
async fn an_export_of_format_3_is_imported_into_the_etcd_keyspace() {
    let (site, expected) = (Site::new_cluster().await, V0_2.json("contents.json")["etcd"].take());
    import(&site, &V0_2.unpack("exports.tar.gz").path().join("etcd"), 3, &["--etcd"]).await;
    let etcd = site.cluster.node(1).etcd();
    assert_eq!(etcd_keys(&etcd, 0).await, expected["keys"]);
    assert_eq!(etcd_leases(&etcd).await, expected["leases"]);
    assert!(etcd.put("/new", "value").await > expected["revision"].as_i64().unwrap());
}
