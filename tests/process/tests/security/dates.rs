//! Certificates expire, renewals are faulty, and clocks are wrong.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use proto::admin::v1::{AccessMode, TlsMode, TransferLeadershipRequest};
use proto::v1::GetProgressRequest;
use proto::v1::cluster_client::ClusterClient;
use proto::v1::kv_client::KvClient;
use testing::{Cluster, Options, wait_until};
use time::Duration;
use tls::certificates::Purpose;

use crate::security::site::{HOUR, Site, after, channel, get, member, replace};

async fn warnings(node: SocketAddr, tls: Option<&kvcluster::Tls>) -> String {
    let progress = ClusterClient::new(channel(node, tls)).get_progress(GetProgressRequest {}).await;
    progress.unwrap().into_inner().certificate_warnings.concat()
}

/// Makes `own.crt` and `own.key` for a year, with this usage and a new intermediate authority that lasts for `days`.
fn renew(folder: &Path, usage: &str, days: i64) {
    let script = format!(
        "set -e; key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
         [ -f root.crt ] || openssl req -x509 $key -subj /CN=root -keyout root.key -out root.crt -days 900
         touch index; printf '%s\\n' '[ca]' default_ca=own '[own]' database=index new_certs_dir=. rand_serial=yes \\
           default_md=sha256 unique_subject=no policy=any '[any]' commonName=optional >ca.cnf
         sign() {{
           openssl req -new $key -subj /CN=$1 -keyout $1.key -out request; printf \"$4\" >extensions
           openssl ca -batch -notext -config ca.cnf -cert $2.crt -keyfile $2.key -in request -out $1.crt \\
             -extfile extensions -startdate 200101000000Z -enddate $(date -ud \"$3 days\" +%y%m%d%H%M%SZ)
         }}
         sign middle root {days} basicConstraints=critical,CA:true
         sign new middle 365 'subjectAltName=IP:127.0.0.1\\nextendedKeyUsage={usage}'
         cat middle.crt >>new.crt; mv new.key own.key; mv new.crt own.crt"
    );
    let ran = Command::new("sh").args(["-c", &script]).current_dir(folder).output().unwrap();
    assert!(ran.status.success(), "{ran:?}");
}

#[tokio::test]
async fn the_whole_chain_counts_and_a_renewal_that_cannot_work_is_not_used() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name| folder.path().join(name).display().to_string();
    renew(folder.path(), "serverAuth", 2);
    let flags =
        vec![format!("--tls-cert-file={}", path("own.crt")), format!("--tls-key-file={}", path("own.key"))];
    let cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
    let node = cluster.node(1);
    let security = async || node.status().await?.security;
    let first = security().await.unwrap();
    assert!(first.server_certificate.unwrap().expires <= after(2 * 86_400));
    assert!(warnings(node.client_address(), None).await.contains("for clients is only valid until"));
    wait_until("the log warns", async || fs::read_to_string(node.log()).unwrap().find("is only valid until"))
        .await;

    for (usage, days, cause) in
        [("serverAuth", -1, "\"CN=middle\" expired"), ("clientAuth", 900, "serverAuth")]
    {
        renew(folder.path(), usage, days);
        wait_until(cause, async || security().await?.certificate_problem.find(cause)).await;
        let tls = kvcluster::Tls::new().authorities(path("root.crt"));
        KvClient::new(channel(node.client_address(), Some(&tls))).get(get("k")).await.unwrap();
    }
}

#[tokio::test]
async fn a_member_warns_before_its_certificate_expires_and_an_expired_caller_is_told() {
    let site = Site::start(1, &[]).await;
    let node = site.cluster.node(1);
    let warnings = async || warnings(node.client_address(), Some(&site.tls())).await;
    assert_eq!(warnings().await, "");
    // It has been valid for ten minutes already.
    site.certify("own", "", &member(1), Duration::seconds(100));
    wait_until("the node warns", async || warnings().await.find("for members is only valid until")).await;

    let expired = site.certify("own", "app", &Purpose::Client, -Duration::MINUTE);
    let refused =
        KvClient::new(channel(node.client_address(), Some(&expired))).get(get("k")).await.unwrap_err();
    let said = kvcluster::status_message(&refused);
    assert!(said.to_lowercase().contains("expired"), "{said}");
}

#[tokio::test]
async fn a_leader_whose_clock_jumps_a_year_accepts_certificates_and_tokens() {
    let mut site = Site::start(3, &[]).await;
    let offset = site.path("offset");
    replace(&offset, "+0");
    let variables = [("FAKETIME_TIMESTAMP_FILE", offset.to_str().unwrap()), ("FAKETIME_NO_CACHE", "1")];
    site.cluster.node_mut(1).restart_with_faketime(&variables).await;
    site.apply(site.policy(TlsMode::Required, AccessMode::Enforced)).await;
    wait_until("node 1 leads", async || {
        let leader = site.cluster.leader().await.node;
        let transfer = TransferLeadershipRequest { to: 1 };
        site.cluster.node(leader).admin().transfer_leadership(transfer).await.ok();
        (leader == 1).then_some(())
    })
    .await;

    let certified = site.certify("own", "app", &Purpose::Client, HOUR);
    let token = site.issuer.token(after(600), &[]);
    for jump in ["+366d", "-366d"] {
        replace(&offset, jump);
        let has_jumped = async || site.cluster.nodes[0].status().await.filter(|of| of.skewed_clocks == [1]);
        wait_until("the clock of node 1 is wrong", has_jumped).await;
        for node in &site.cluster.nodes {
            let kv = |tls| KvClient::new(channel(node.client_address(), Some(tls)));
            kv(&certified).get(get("app/k")).await.unwrap();
            let mut request = tonic::Request::new(get("app/k"));
            request.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
            kv(&site.tls()).get(request).await.unwrap();
        }
    }
}
