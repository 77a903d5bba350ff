//! Certificates and the policy.

use std::sync::atomic::Ordering;

use k8s_openapi::ByteString;
use kube::core::DeserializeGuard;
use operator::memory::Memory;
use operator::metrics::ClusterKey;
use operator::objects::annotations;
use operator::observe::Observations;
use operator::pass::Pass;
use operator::security::cleanup;
use proto::admin::v1 as pb;
use serde_json::{Value, json};
use time::Duration;
use tls::certificates::{About, Authority, Pair, Purpose};

use crate::pass::condition;
use crate::pass::node::{FakeNode, leader};
use crate::pass::world::{CLAIMS, CLUSTER, PODS, SETS, World, cluster, member};

pub const KEYRING: &str = "/api/v1/namespaces/operator/secrets/kv.shop.authority";
const FILES: &str = "/api/v1/namespaces/shop/secrets/kv-m1-tls";
pub const USERS: &str = "/api/v1/namespaces/shop/secrets/mine";
pub const GRANTS: &str = "/apis/kvcluster.dev/v1alpha1/namespaces/shop/kvaccesses";

pub async fn one_member(mut spec: Value) -> (World, FakeNode) {
    spec["replicas"] = json!(1);
    let (world, cluster, node) = (World::new().await, cluster(spec), leader(&[1]).await);
    node.change(|status| status.security = Some(pb::SecurityStatus::default()));
    world.api.put(CLUSTER, &cluster);
    member(&world.api, &cluster, 1, &node);
    let started = json!([{ "name": "kv-node", "started": true }]);
    edit(&world, &format!("{PODS}/kv-m1-0"), |pod| pod["status"]["containerStatuses"] = started);
    (world, node)
}

/// Runs a pass of an operator that has just started.
pub async fn pass(world: &World) {
    world.pass(&mut Memory::default()).await.unwrap();
}

pub fn edit(world: &World, path: &str, change: impl FnOnce(&mut Value)) {
    let mut object = world.api.get(path).unwrap();
    change(&mut object);
    world.api.put(path, &object);
}

pub fn entry(world: &World, secret: &str, name: &str) -> String {
    let bytes: ByteString =
        serde_json::from_value(world.api.get(secret).unwrap()["data"][name].take()).unwrap();
    String::from_utf8(bytes.0).unwrap()
}

fn file(world: &World, name: &str) -> String {
    entry(world, FILES, name)
}

/// Returns a text as PowerShell saves it.
pub fn as_on_windows(text: &str) -> ByteString {
    let text = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    ByteString(text.encode_utf16().flat_map(u16::to_le_bytes).collect())
}

fn supply(world: &World, pair: &Pair) {
    let data = json!({ "tls.crt": as_on_windows(&pair.certificate), "tls.key": as_on_windows(&pair.key) });
    world.api.put(USERS, &json!({ "data": data }));
}

pub fn trouble(world: &World) -> Value {
    condition(&world.api, "CertificateTrouble").unwrap()["reason"].take()
}

#[tokio::test]
async fn pods_of_an_earlier_operator_are_restarted_only_if_tls_is_asked_for() {
    let (world, _node) = one_member(json!({})).await;
    let pod = format!("{PODS}/kv-m1-0");
    let strip = |pod: &mut Value| {
        drop(pod["metadata"]["annotations"].as_object_mut().unwrap().remove(annotations::TLS_FOLDER))
    };
    edit(&world, &pod, strip);
    edit(&world, &format!("{SETS}/kv-m1"), |set| strip(&mut set["spec"]["template"]));
    pass(&world).await;
    assert_eq!(condition(&world.api, "Ready").unwrap()["status"], "True");
    assert!(world.api.get(KEYRING).is_none());
    edit(&world, CLUSTER, |cluster| cluster["spec"]["tls"] = json!({}));
    pass(&world).await;
    // The name is taken, so the next pod would have no certificate.
    world.api.put(FILES, &json!({ "metadata": { "name": "kv-m1-tls" } }));
    pass(&world).await;
    pass(&world).await;
    assert!(world.api.get(&pod).is_some() && trouble(&world) == "NotMaintained");
    world.api.remove(FILES);
    pass(&world).await;
    pass(&world).await;
    assert!(world.api.get(&pod).is_none() && world.api.get(FILES).is_some());
}

#[tokio::test]
async fn an_unreadable_authority_stays_and_a_lost_one_is_replaced_with_an_overlap() {
    let (world, _node) = one_member(json!({})).await;
    pass(&world).await;
    let (own, old, keyring) = (file(&world, "tls.crt"), file(&world, "ca.crt"), world.api.get(KEYRING));
    world.api.hide(Some(KEYRING));
    pass(&world).await;
    assert_eq!((world.api.get(KEYRING), trouble(&world)), (keyring, json!("NotMaintained")));
    world.api.hide(None);
    world.api.remove(KEYRING);
    pass(&world).await;
    let trusted = file(&world, "ca.crt");
    assert!(trusted.contains(&old) && About::of_pem(&trusted).len() == 2);
    assert_eq!(file(&world, "tls.crt"), own);
}

#[tokio::test]
async fn a_new_region_gets_into_the_certificates() {
    let (world, _node) = one_member(json!({})).await;
    let is_named = || {
        let (certificate, key) = (file(&world, "tls.crt"), file(&world, "tls.key"));
        let hosts = ["kv-in-eu", "kv-in-eu.shop.svc.cluster.local"].map(str::to_owned);
        let identity = tls::PemIdentity { certificate: &certificate, key: &key };
        identity.check_server(Some(&file(&world, "ca.crt")), &hosts).is_ok()
    };
    pass(&world).await;
    assert!(!is_named());
    edit(&world, CLUSTER, |cluster| cluster["spec"]["regions"] = json!(["EU"]));
    pass(&world).await;
    assert!(is_named());
    let renewed = file(&world, "tls.crt");
    pass(&world).await;
    assert_eq!(file(&world, "tls.crt"), renewed);
}

#[tokio::test]
async fn a_paused_cluster_gets_certificates_but_no_other_modes() {
    let (world, node) = one_member(json!({ "paused": true, "access": "Report" })).await;
    pass(&world).await;
    let damaged = file(&world, "tls.crt");
    edit(&world, FILES, |files| files["data"]["tls.key"] = json!("AAAA"));
    pass(&world).await;
    assert_ne!(file(&world, "tls.crt"), damaged);
    assert_eq!(*node.policy.lock().unwrap(), pb::Policy::default());
}

#[tokio::test]
async fn the_operator_never_falls_back_to_plain_whichever_record_is_lost() {
    for lost in [KEYRING, CLUSTER] {
        let (world, node) = one_member(json!({})).await;
        node.lacks_tls.store(true, Ordering::Relaxed);
        node.change(|status| status.security.as_mut().unwrap().set_member_tls(pb::MemberTls::Used));
        pass(&world).await;
        match lost {
            KEYRING => world.api.remove(KEYRING),
            _ => edit(&world, CLUSTER, |cluster| cluster["status"]["security"] = Value::Null),
        }
        for _ in 0..2 {
            pass(&world).await;
            assert_ne!(condition(&world.api, "Available").unwrap()["status"], "True", "{lost}");
        }
    }
}

#[tokio::test]
async fn members_keep_the_last_valid_certificate_of_the_user() {
    let (world, _node) = one_member(json!({ "tls": { "secrets": { "server": "mine" } } })).await;
    let company = Authority::new("company", Duration::DAY).unwrap();
    let offer = |members: &str| {
        let names = vec!["kv.shop.svc".to_owned(), format!("{members}.kv-peers.shop.svc")];
        let pair = company.sign("kv", &Purpose::Server(names), Duration::DAY).unwrap();
        let [certificate, key, authority] = [&pair.certificate, &pair.key, &company.pair().certificate]
            .map(|text| ByteString(text.clone().into()));
        let data = json!({ "tls.crt": certificate, "tls.key": key, "ca.crt": authority });
        world.api.put(USERS, &json!({ "data": data }));
        pair.certificate
    };
    let valid = offer("*");
    pass(&world).await;
    assert_eq!(trouble(&world), "None");
    assert_eq!(file(&world, "client-ca.crt"), file(&world, "ca.crt"), "its issuer vouches for clients");
    edit(&world, CLUSTER, |cluster| cluster["spec"]["tls"]["secrets"]["clientAuthority"] = json!("mine"));
    offer("kv-m1-0");
    pass(&world).await;
    assert_eq!((trouble(&world), file(&world, "server.crt")), (json!("InvalidSecret"), valid));
    assert_eq!(file(&world, "client-ca.crt"), company.pair().certificate);
    assert!(!file(&world, "ca.crt").contains(&company.pair().certificate));

    // The authority of clients outlasts its Secret, but not its removal from the spec.
    world.api.remove(USERS);
    pass(&world).await;
    assert_eq!(file(&world, "client-ca.crt"), company.pair().certificate);
    edit(&world, CLUSTER, |cluster| cluster["spec"]["tls"]["secrets"]["clientAuthority"] = json!("missing"));
    pass(&world).await;
    assert_eq!(file(&world, "client-ca.crt"), file(&world, "ca.crt"));
}

#[tokio::test]
async fn an_invalid_grant_is_left_out_and_an_unreadable_list_changes_nothing() {
    let (world, node) = one_member(json!({ "access": "Report" })).await;
    for (name, cluster, subject) in
        [("good", "kv", "anonymous"), ("bad", "kv", "ann"), ("other", "kv2", "anonymous")]
    {
        let spec =
            json!({ "cluster": cluster, "subjects": [subject], "prefixes": ["a/"], "verbs": ["read"] });
        world.api.put(&format!("{GRANTS}/{name}"), &json!({ "metadata": { "name": name }, "spec": spec }));
    }
    let granted =
        || node.policy.lock().unwrap().grants.iter().map(|grant| grant.name.clone()).collect::<Vec<_>>();
    let reason = |name| {
        world.api.get(&format!("{GRANTS}/{name}")).unwrap()["status"]["conditions"][0]["reason"].clone()
    };
    pass(&world).await;
    assert_eq!(granted(), ["good"]);
    assert_eq!(["good", "bad"].map(reason), ["Granted", "Invalid"]);
    world.api.remove(&format!("{GRANTS}/good"));
    world.api.hide(Some(GRANTS));
    pass(&world).await;
    assert_eq!(granted(), ["good"]);
    assert_eq!(condition(&world.api, "Ready").unwrap()["status"], "False");
    world.api.hide(None);
    pass(&world).await;
    assert!(granted().is_empty());
}

#[tokio::test]
async fn the_authority_goes_with_the_last_volume() {
    let (world, _node) = one_member(json!({})).await;
    pass(&world).await;
    for (gone, stays) in [("nothing", true), (CLUSTER, true), (&format!("{CLAIMS}/kv-m1"), false)] {
        world.api.remove(gone);
        cleanup::run(&world.kube(), &ClusterKey::new("shop", "kv")).await.unwrap();
        assert_eq!(world.api.get(KEYRING).is_some(), stays, "{gone}");
    }
}

#[tokio::test]
async fn a_backup_does_not_bring_a_retired_authority_back() {
    let (world, _node) = one_member(json!({})).await;
    pass(&world).await;
    let (backup, old) = (world.api.get(KEYRING).unwrap(), file(&world, "ca.crt"));
    let id = json!(About::of_pem(&old)[0].fingerprint);
    edit(&world, CLUSTER, |cluster| cluster["metadata"]["annotations"][annotations::RETIRE_AUTHORITY] = id);
    for _ in 0..3 {
        pass(&world).await;
    }
    let own = file(&world, "tls.crt");
    world.api.put(KEYRING, &backup);
    pass(&world).await;
    assert!(!file(&world, "ca.crt").contains(&old) && file(&world, "tls.crt") == own);
}

#[tokio::test]
async fn a_member_may_be_cut_off_although_it_answers_and_its_secret_is_valid() {
    let (world, node) = one_member(json!({})).await;
    pass(&world).await;
    let is_cut_off = async |has_looked| {
        let (cluster, mut memory) = (cluster(json!({})), Memory::default());
        memory.has_looked = has_looked;
        let observations = Observations::gather(&world.kube(), &world.caches(), &cluster, &mut memory).await;
        observations.observed(&cluster).remembered.cut_off_millis.values().any(|since| *since < 60_000)
    };
    assert!(!is_cut_off(true).await);
    assert!(is_cut_off(false).await, "an earlier operator has just made its certificate");
    node.change(|status| {
        status.security.as_mut().unwrap().member_certificate = Some(pb::Certificate::default())
    });
    assert!(is_cut_off(true).await, "it uses a certificate that has expired");
}

#[tokio::test]
async fn certificates_are_renewed_once_for_another_cluster_domain() {
    let (world, _node) = one_member(json!({})).await;
    pass(&world).await;
    let certificate_in = async |domain| {
        let mut context = world.context(world.caches());
        context.kube = context.kube.in_domain(domain);
        let cluster = DeserializeGuard(Ok(serde_json::from_value(world.api.get(CLUSTER).unwrap()).unwrap()));
        let pass = Pass { context: &context, key: &ClusterKey::new("shop", "kv") };
        pass.run(&cluster, &mut Memory::default()).await.unwrap();
        file(&world, "tls.crt")
    };
    assert_eq!(file(&world, "tls.crt"), certificate_in("cluster.local").await);
    let certificate = certificate_in("k8s.example.org").await;
    let names = ["kv", "kv-peers", "kv-m1-0.kv-peers"].map(|host| format!("{host}.shop.svc.k8s.example.org"));
    let identity = tls::PemIdentity { certificate: &certificate, key: &file(&world, "tls.key") };
    identity.check_server(Some(&file(&world, "ca.crt")), &names).unwrap();
    assert_eq!(certificate_in("k8s.example.org").await, certificate);
}

#[tokio::test]
async fn a_server_certificate_without_the_headless_service_is_used_with_a_warning() {
    let (world, _node) = one_member(json!({ "tls": { "secrets": { "server": "mine" } } })).await;
    let company = Authority::new("company", Duration::DAY).unwrap();
    let events_after = async |hosts: &[&str]| {
        let names = hosts.iter().map(|host| format!("{host}.shop.svc")).collect();
        let pair = company.sign("kv", &Purpose::Server(names), Duration::DAY).unwrap();
        let [certificate, key] = [&pair.certificate, &pair.key].map(|text| ByteString(text.clone().into()));
        world.api.put(USERS, &json!({ "data": { "tls.crt": certificate, "tls.key": key } }));
        world.api.changes();
        pass(&world).await;
        pass(&world).await;
        assert_eq!((trouble(&world), file(&world, "server.crt")), (json!("None"), pair.certificate));
        world.api.changes().iter().filter(|change| change.ends_with("/events")).count()
    };
    let all = ["kv", "*.kv-peers", "kv-peers"];
    events_after(&all).await;
    assert_eq!([events_after(&all).await, events_after(&all[..2]).await], [0, 1]);
}

#[tokio::test]
async fn a_replaced_authority_of_clients_stays_until_it_is_retired() {
    let (world, _node) = one_member(json!({ "tls": { "secrets": { "clientAuthority": "mine" } } })).await;
    let [old, new] = ["old", "new"].map(|name| Authority::new(name, Duration::days(99)).unwrap());
    let [old, new] = [&old, &new].map(|authority| authority.pair().certificate.as_str());
    let ids = |text: &str| Vec::from_iter(About::of_pem(text).into_iter().map(|about| about.fingerprint));
    let trusted_after = async |offer: &[u8]| {
        world.api.put(USERS, &json!({ "data": { "ca.crt": ByteString(offer.into()) } }));
        pass(&world).await;
        pass(&world).await;
        ids(&file(&world, "client-ca.crt"))
    };
    let both = [new, old].concat();
    assert_eq!(trusted_after(old.as_bytes()).await, ids(old));
    assert_eq!(trusted_after(&as_on_windows(new.trim_end()).0).await, ids(&both));
    assert!(!file(&world, "client-ca.crt").contains('\r'), "members get tidy files");
    let status = world.api.get(CLUSTER).unwrap()["status"]["security"].take();
    assert_eq!(status["formerClientAuthorities"][0]["fingerprint"], ids(old)[0]);
    assert_eq!(trusted_after(b"damaged").await, ids(&both));

    let printed = json!(format!("sha256 Fingerprint={}\n", ids(old)[0].to_uppercase()));
    edit(&world, CLUSTER, |cluster| {
        cluster["metadata"]["annotations"][annotations::RETIRE_AUTHORITY] = printed
    });
    assert_eq!(trusted_after(b"damaged").await, ids(new));

    // The user has kept both for a while, and now revokes one.
    trusted_after(both.as_bytes()).await;
    assert_eq!(trusted_after(old.as_bytes()).await, ids(old));
}

#[tokio::test]
async fn keys_for_tokens_that_cannot_be_refreshed_are_reported() {
    let (world, node) = one_member(json!({ "access": "Report" })).await;
    let key = json!({ "kid": "one", "kty": "RSA", "n": "AQAB", "e": "AQAB" });
    world.api.put("/.well-known/openid-configuration", &json!({ "issuer": "https://issuer.test" }));
    world.api.put("/openid/v1/jwks", &json!({ "keys": [key] }));
    for (hidden, reason) in [(None, "None"), (Some("jwks"), "TokenKeysNotRefreshed"), (None, "None")] {
        world.api.hide(hidden);
        pass(&world).await;
        assert_eq!(trouble(&world), reason);
        assert!(node.policy.lock().unwrap().token_issuer.is_some());
    }
}

#[tokio::test]
async fn the_limit_on_tokens_follows_the_spec() {
    let (world, node) = one_member(json!({ "maxTokenLifetime": "2h" })).await;
    pass(&world).await;
    assert_eq!(node.policy.lock().unwrap().max_token_seconds, Some(7_200));
    edit(&world, CLUSTER, |cluster| cluster["spec"]["maxTokenLifetime"] = Value::Null);
    pass(&world).await;
    assert_eq!(node.policy.lock().unwrap().max_token_seconds, Some(86_400));
    node.change(|status| status.version = "0.2.0".to_owned());
    pass(&world).await;
    pass(&world).await;
    assert_eq!(node.policy.lock().unwrap().max_token_seconds, Some(0), "the default comes with the image");
}

#[tokio::test]
async fn a_new_cluster_starts_closed_unless_its_spec_says_otherwise() {
    for (spec, closed) in [
        (json!({}), [true, true]),
        (json!({ "tls": { "mode": "Permissive" } }), [false, true]),
        (json!({ "access": "Open" }), [true, false]),
        (json!({ "tls": { "mode": "Off" }, "access": "Report" }), [false, false]),
    ] {
        let (world, _node) = one_member(spec.clone()).await;
        edit(&world, CLUSTER, |cluster| {
            cluster["status"] = json!({ "clusterId": cluster["status"]["clusterId"] })
        });
        pass(&world).await;
        let files = world.api.get(FILES).unwrap();
        assert_eq!(
            ["tls-required", "access-enforced"].map(|name| files["data"][name].is_string()),
            closed,
            "{spec}"
        );
        assert_eq!(world.api.get(CLUSTER).unwrap()["status"]["security"]["membersUseTls"], true, "{spec}");
    }
}

#[tokio::test]
async fn a_running_cluster_keeps_the_modes_of_its_clients_and_says_that_it_is_open() {
    let (world, node) = one_member(json!({})).await;
    node.policy.lock().unwrap().set_tls(pb::TlsMode::Off);
    let open = async |change: fn(&mut pb::SecurityStatus)| {
        node.change(|status| change(status.security.as_mut().unwrap()));
        pass(&world).await;
        let open = condition(&world.api, "Open").unwrap();
        format!("{} {}", open["status"].as_str().unwrap(), open["reason"].as_str().unwrap())
    };
    assert_eq!(open(|_| ()).await, "True AdministrationOpen");
    let policy = node.policy.lock().unwrap().clone();
    assert_eq!((policy.tls(), policy.access()), (pb::TlsMode::Permissive, pb::AccessMode::Unspecified));
    assert_eq!(open(|status| status.set_member_tls(pb::MemberTls::Only)).await, "True AccessNotEnforced");
    assert_eq!(condition(&world.api, "Ready").unwrap()["status"], "True");
    assert_eq!(open(|status| status.access_enforced = true).await, "True TlsNotRequired");
    assert_eq!(open(|status| status.tls_required = true).await, "False Closed");
}

#[tokio::test]
async fn the_operator_uses_tls_before_the_members_do() {
    let (world, node) = one_member(json!({ "tls": { "mode": "Off" } })).await;
    pass(&world).await;
    node.plain_connections.store(0, Ordering::Relaxed);
    pass(&world).await;
    assert_eq!(condition(&world.api, "Available").unwrap()["status"], "True");
    assert_eq!(node.plain_connections.load(Ordering::Relaxed), 0);
    assert_eq!(node.policy.lock().unwrap().tls(), pb::TlsMode::Permissive);
}

#[tokio::test]
async fn the_authority_of_the_user_is_awaited_and_survives_the_loss_of_the_operator() {
    let (world, _node) = one_member(json!({ "tls": { "secrets": { "authority": "mine" } } })).await;
    let mine = Authority::new("mine", Duration::days(999)).unwrap();
    pass(&world).await;
    assert_eq!((trouble(&world), world.api.get(FILES)), (json!("InvalidSecret"), None));
    supply(&world, &mine.sign("no authority", &Purpose::Client, Duration::DAY).unwrap());
    pass(&world).await;
    assert_eq!((trouble(&world), world.api.get(FILES)), (json!("InvalidSecret"), None));
    supply(&world, mine.pair());
    pass(&world).await;
    assert_eq!((trouble(&world), file(&world, "ca.crt")), (json!("None"), mine.pair().certificate.clone()));
    let files = world.api.get(FILES);
    world.api.remove(KEYRING);
    pass(&world).await;
    assert_eq!((trouble(&world), world.api.get(FILES)), (json!("None"), files));
}

#[tokio::test]
async fn a_renewed_authority_of_the_user_replaces_its_predecessor() {
    let (world, _node) = one_member(json!({ "tls": { "secrets": { "authority": "mine" } } })).await;
    let mut old = Authority::new("mine", Duration::days(999)).unwrap();
    supply(&world, old.pair());
    pass(&world).await;
    // Both have the same key, and either may have the lower fingerprint.
    for days in 1_000..1_004 {
        let new = Authority::again("mine", Duration::days(days), &old.pair().key).unwrap();
        supply(&world, new.pair());
        pass(&world).await;
        assert_eq!(About::of_pem(&file(&world, "ca.crt")).len(), 2);
        let id = json!(About::of_pem(&old.pair().certificate)[0].fingerprint);
        edit(&world, CLUSTER, |cluster| {
            cluster["metadata"]["annotations"][annotations::RETIRE_AUTHORITY] = id
        });
        for _ in 0..3 {
            pass(&world).await;
        }
        assert_eq!(file(&world, "ca.crt"), new.pair().certificate);
        old = new;
    }
}

#[tokio::test]
async fn a_running_cluster_reports_that_it_trusts_the_issuer_of_its_server_until_that_is_retired() {
    let secrets = json!({ "server": "mine", "clientAuthority": "mine" });
    let (world, _node) = one_member(json!({ "tls": { "secrets": secrets } })).await;
    let company = Authority::new("company", Duration::days(99)).unwrap();
    let names = ["kv.shop.svc", "*.kv-peers.shop.svc"].map(str::to_owned);
    supply(&world, &company.sign("kv", &Purpose::Server(names.into()), Duration::DAY).unwrap());
    let issuer = &company.pair().certificate;
    edit(&world, USERS, |secret| secret["data"]["ca.crt"] = json!(as_on_windows(issuer)));
    let after_pass = async || {
        pass(&world).await;
        (file(&world, "client-ca.crt").contains(issuer), trouble(&world))
    };
    assert_eq!(after_pass().await, (true, json!("None")));
    let mut earlier = world.api.get(FILES).unwrap();
    edit(&world, CLUSTER, |cluster| cluster["spec"]["tls"]["secrets"] = json!({ "server": "mine" }));
    assert_eq!(after_pass().await, (false, json!("None")));

    // Version 0.2.0 has written the same files without this entry.
    earlier["data"].as_object_mut().unwrap().remove("client-ca-named").unwrap();
    world.api.put(FILES, &earlier);
    for _ in 0..2 {
        assert_eq!(after_pass().await, (true, json!("ServerIssuerTrusted")));
    }
    let id = json!(About::of_pem(issuer)[0].fingerprint);
    edit(&world, CLUSTER, |cluster| cluster["metadata"]["annotations"][annotations::RETIRE_AUTHORITY] = id);
    assert_eq!(after_pass().await, (false, json!("None")));
}
