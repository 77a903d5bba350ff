//! The Secrets and the pods of SQL gateways.

use k8s_openapi::ByteString;
use operator::metrics::ClusterKey;
use operator::objects::annotations;
use operator::security::cleanup;
use serde_json::{Value, json};
use time::Duration;
use tls::certificates::{About, Authority, Purpose};

use crate::pass::condition;
use crate::pass::security::{KEYRING, USERS, as_on_windows, edit, entry, one_member, pass, trouble};
use crate::pass::world::{CLAIMS, CLUSTER, World};

const SUPERUSER: &str = "/api/v1/namespaces/shop/secrets/kv-sql";
const FILES: &str = "/api/v1/namespaces/shop/secrets/kv-sql-tls";
const DEPLOYMENT: &str = "/apis/apps/v1/namespaces/shop/deployments/kv-sql";

fn roll_out(world: &World, updated: u32) {
    let status = json!({ "replicas": 2, "updatedReplicas": updated, "availableReplicas": 2 });
    edit(world, DEPLOYMENT, |deployment| deployment["status"] = status);
}

#[tokio::test]
async fn gateways_get_the_labels_of_pods() {
    let (world, _node) = one_member(json!({ "sql": {}, "podLabels": { "team": "shop" } })).await;
    pass(&world).await;
    let spec = world.api.get(DEPLOYMENT).unwrap()["spec"].take();
    assert_eq!(spec["template"]["metadata"]["labels"]["team"], "shop");
    assert_eq!(spec["selector"]["matchLabels"]["team"], Value::Null, "a selector cannot be changed");
}

#[tokio::test]
async fn gateways_are_upgraded_after_the_members_and_then_get_scratch_space() {
    let (world, node) = one_member(json!({ "sql": {} })).await;
    let pod = async || {
        pass(&world).await;
        pass(&world).await;
        world.api.get(DEPLOYMENT).unwrap()["spec"]["template"]["spec"].take()
    };
    node.change(|status| status.version = "0.2.0".to_owned());
    let earlier = pod().await;
    assert!(!earlier.to_string().contains("scratch"), "version 0.2.0 would refuse the flags");
    let image = "/spec/template/spec/containers/0/image";
    edit(&world, DEPLOYMENT, |deployment| *deployment.pointer_mut(image).unwrap() = json!("kv-node:earlier"));
    assert_eq!(pod().await["containers"][0]["image"], "kv-node:earlier");

    node.change(|status| status.version = "0.3.0".to_owned());
    let upgraded = pod().await;
    assert_eq!(upgraded["containers"][0]["image"], world.api.get(CLUSTER).unwrap()["spec"]["image"]);
    assert_eq!(upgraded["volumes"][2]["emptyDir"]["sizeLimit"], "10Gi");
    assert!(upgraded["containers"][0]["args"].to_string().contains("--scratch-bytes=9663676416"));

    let scratch = json!({ "size": "50Gi", "storageClassName": "fast" });
    edit(&world, CLUSTER, |cluster| cluster["spec"]["sql"]["scratch"] = scratch);
    let claim = pod().await["volumes"][2]["ephemeral"]["volumeClaimTemplate"]["spec"].take();
    assert_eq!([&claim["storageClassName"], &claim["resources"]["requests"]["storage"]], ["fast", "50Gi"]);
}

#[tokio::test]
async fn the_uri_verifies_the_server_and_binds_the_channel_once_all_gateways_can() {
    let (world, node) = one_member(json!({ "sql": {} })).await;
    let parameters = async || {
        pass(&world).await;
        pass(&world).await;
        entry(&world, SUPERUSER, "uri").split_once('?').unwrap().1.to_owned()
    };
    assert_eq!(parameters().await, "sslmode=verify-full&channel_binding=require");

    node.change(|status| status.version = "0.2.0".to_owned());
    roll_out(&world, 2);
    assert_eq!(parameters().await, "sslmode=verify-full");
    let earlier = ByteString(b"postgresql://admin:x@kv-sql.shop.svc:5432/postgres?sslmode=require".into());
    edit(&world, SUPERUSER, |secret| secret["data"]["uri"] = json!(earlier));
    assert_eq!(parameters().await, "sslmode=require", "upgrading the operator locks applications out");
    node.change(|status| status.version = "0.3.0".to_owned());
    roll_out(&world, 1);
    assert_eq!(parameters().await, "sslmode=require");
    roll_out(&world, 2);
    assert_eq!(parameters().await, "sslmode=verify-full&channel_binding=require");
}

#[tokio::test]
async fn the_password_stays_for_as_long_as_the_data() {
    let (world, _node) = one_member(json!({ "sql": {} })).await;
    pass(&world).await;
    let password = entry(&world, SUPERUSER, "password");
    for sql in [Value::Null, json!({})] {
        edit(&world, CLUSTER, |cluster| cluster["spec"]["sql"] = sql.clone());
        pass(&world).await;
        assert_eq!(world.api.get(DEPLOYMENT).is_some(), !sql.is_null());
        assert_eq!(entry(&world, SUPERUSER, "password"), password);
    }
    assert_eq!(world.api.get(SUPERUSER).unwrap()["metadata"]["ownerReferences"], Value::Null);
    edit(&world, SUPERUSER, |secret| {
        secret["metadata"]["labels"]["kvcluster.dev/cluster-id"] = json!("earlier")
    });
    pass(&world).await;
    assert_ne!(entry(&world, SUPERUSER, "password"), password, "that of another cluster is inherited");
    world.api.remove(KEYRING);
    for (gone, stays) in [(CLUSTER, true), (&format!("{CLAIMS}/kv-m1"), false)] {
        world.api.remove(gone);
        cleanup::run(&world.kube(), &ClusterKey::new("shop", "kv")).await.unwrap();
        assert_eq!(world.api.get(SUPERUSER).is_some(), stays, "{gone}");
    }
}

#[tokio::test]
async fn the_password_of_the_user_is_awaited_and_read_as_people_save_it() {
    let (world, _node) = one_member(json!({ "sql": { "passwordSecret": "mine" } })).await;
    pass(&world).await;
    assert_eq!((trouble(&world), world.api.get(SUPERUSER)), (json!("InvalidSecret"), None));
    let plain = |text: &str| ByteString(text.into());
    for (saved, read, reason) in [
        (plain("one\n"), "one", "None"),
        (plain("\u{feff}two\r\n"), "two", "None"),
        (as_on_windows("p@ss wörd\n"), "p@ss wörd", "None"),
        (plain("\n"), "p@ss wörd", "InvalidSecret"),
        (plain("two\nlines"), "p@ss wörd", "InvalidSecret"),
    ] {
        world.api.put(USERS, &json!({ "data": { "password": saved } }));
        pass(&world).await;
        assert_eq!((entry(&world, SUPERUSER, "password").as_str(), trouble(&world)), (read, json!(reason)));
    }
    assert!(entry(&world, SUPERUSER, "uri").starts_with("postgresql://admin:p%40ss%20w%C3%B6rd@"));

    edit(&world, CLUSTER, |cluster| cluster["spec"]["sql"] = json!({}));
    edit(&world, SUPERUSER, |secret| secret["data"]["password"] = json!(as_on_windows("edited\n")));
    pass(&world).await;
    assert_eq!(entry(&world, SUPERUSER, "password"), "edited");
}

#[tokio::test]
async fn gateways_keep_their_authority_after_its_key_is_lost_until_the_user_decides() {
    let (world, _node) = one_member(json!({ "sql": {} })).await;
    let ready = || condition(&world.api, "Ready").unwrap()["status"].take();
    pass(&world).await;
    roll_out(&world, 2);
    let (shown, old) = (entry(&world, FILES, "server.crt"), entry(&world, SUPERUSER, "ca.crt"));
    world.api.remove(KEYRING);
    for _ in 0..3 {
        pass(&world).await;
        assert_eq!(entry(&world, FILES, "server.crt"), shown);
        assert_eq!((trouble(&world), ready()), (json!("AuthorityLost"), json!("False")));
    }
    let id = json!(About::of_pem(&old)[0].fingerprint);
    edit(&world, CLUSTER, |cluster| cluster["metadata"]["annotations"][annotations::RETIRE_AUTHORITY] = id);
    for _ in 0..3 {
        pass(&world).await;
    }
    assert_ne!(entry(&world, FILES, "server.crt"), shown);
    assert_eq!((trouble(&world), ready()), (json!("None"), json!("True")));
}

#[tokio::test]
async fn gateways_trust_the_server_certificate_that_members_show() {
    let (world, _node) = one_member(json!({ "sql": {}, "tls": { "secrets": { "server": "mine" } } })).await;
    let company = Authority::new("company", Duration::DAY).unwrap();
    let names = ["kv.shop.svc", "*.kv-peers.shop.svc"].map(str::to_owned);
    let pair = company.sign("kv", &Purpose::Server(names.into()), Duration::DAY).unwrap();
    let [certificate, key, authority] =
        [&pair.certificate, &pair.key, &company.pair().certificate].map(|text| as_on_windows(text));
    for data in [json!({ "tls.crt": certificate, "tls.key": key, "ca.crt": authority }), json!({})] {
        world.api.put(USERS, &json!({ "data": data }));
        pass(&world).await;
        assert!(entry(&world, FILES, "ca.crt").contains(&company.pair().certificate));
    }
}

#[tokio::test]
async fn each_database_gets_a_secret_and_a_line_without_a_restart() {
    const SHOP: &str = "/api/v1/namespaces/shop/secrets/kv-sql-db-web-shop";
    const BLOG: &str = "/api/v1/namespaces/shop/secrets/kv-sql-db-blog";
    let (world, _node) = one_member(json!({ "sql": {} })).await;
    let list = async |databases: Value| {
        edit(&world, CLUSTER, |cluster| cluster["spec"]["sql"]["databases"] = databases.clone());
        pass(&world).await;
        entry(&world, FILES, "databases")
    };
    assert_eq!(list(json!([])).await, "");
    let pod = || world.api.get(DEPLOYMENT).unwrap()["spec"]["template"].take();
    let before = pod();
    assert!(before.to_string().contains("--databases-file=/etc/kv-sql/tls/databases"));

    let both = json!([{ "name": "web_shop" }, { "name": "blog", "owner": "web_shop" }]);
    let (lines, password) = (list(both.clone()).await, entry(&world, SHOP, "password"));
    assert_eq!(lines, format!("web_shop web_shop {password}\nblog web_shop {password}\n"));
    assert_eq!(
        entry(&world, BLOG, "uri"),
        format!(
            "postgresql://web_shop:{password}@kv-sql.shop.svc:5432/blog?sslmode=verify-full&channel_binding=require"
        )
    );
    assert_eq!(entry(&world, BLOG, "ca.crt"), entry(&world, SUPERUSER, "ca.crt"));
    assert_ne!(password, entry(&world, SUPERUSER, "password"));

    assert_eq!(list(json!([])).await, "");
    assert_eq!(list(both).await, lines, "the password of an entry that comes back is new");
    assert_eq!(pod(), before);

    let supplied = json!([{ "name": "mine", "passwordSecret": "mine" }, { "name": "web_shop" }]);
    assert_eq!(list(supplied.clone()).await, format!("web_shop web_shop {password}\n"));
    assert_eq!(trouble(&world), json!("InvalidSecret"));
    world.api.put(USERS, &json!({ "data": { "password": ByteString("two words\n".into()) } }));
    assert!(list(supplied).await.starts_with("mine mine two words\n"));
}

#[tokio::test]
async fn databases_wait_until_all_gateways_are_upgraded() {
    let (world, node) = one_member(json!({ "sql": {} })).await;
    let lines = async || {
        pass(&world).await;
        pass(&world).await;
        entry(&world, FILES, "databases").lines().count()
    };
    node.change(|status| status.version = "0.2.0".to_owned());
    lines().await;
    edit(&world, CLUSTER, |cluster| cluster["spec"]["sql"]["databases"] = json!([{ "name": "shop" }]));
    assert_eq!(lines().await, 0);
    assert!(!world.api.get(DEPLOYMENT).unwrap().to_string().contains("databases-file"));
    node.change(|status| status.version = "0.3.0".to_owned());
    roll_out(&world, 1);
    assert_eq!(lines().await, 0);
    roll_out(&world, 2);
    assert_eq!(lines().await, 1);
}
