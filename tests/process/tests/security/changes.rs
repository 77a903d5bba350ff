//! Modes, certificates, authorities and tokens change while clients write. Old credentials then stop working.

use std::cell::Cell;
use std::fs;
use std::time::Duration;

use futures_util::future::join_all;
use proto::admin::v1::{AccessMode, Policy, SecurityStatus, TlsMode};
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Answer;
use proto::v1::kv_client::KvClient;
use proto::v1::{BatchItem, BatchRequest, PutRequest};
use testing::wait_until;
use tls::certificates::{About, Purpose};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;

use crate::security::site::{HOUR, Site, after, channel, get, member, replace};

/// The pause between two writes of a client, which leaves processor time for the nodes.
const PACE: Duration = Duration::from_millis(5);

/// Runs `change` while clients write through every node without retries, and with the client library. No write may fail.
async fn under_load(site: &Site, change: impl Future<Output = ()>) {
    let (file, is_over) = (site.path("token"), Cell::new(false));
    let renew = || replace(&file, site.issuer.token(after(8), &[]));
    renew();
    let tls = site.certify("company", "app", &Purpose::Client, HOUR);
    let unary = site.cluster.nodes.iter().map(async |node| {
        let mut kv = KvClient::new(channel(node.client_address(), Some(&tls)));
        while !is_over.get() {
            kv.put(PutRequest { key: "app/unary".into(), ..Default::default() }).await.unwrap();
            tokio::time::sleep(PACE).await;
        }
    });
    let client = site.client().tls(site.tls()).token_file(&file).connect().await.unwrap();
    let library = async {
        let mut version = 0;
        while !is_over.get() {
            renew();
            let written = client.put_if("app/chain", "", kvcluster::Test::VersionIs(version)).await.unwrap();
            assert_eq!(written.failure, None, "a write was lost or repeated");
            version = written.timestamp;
            tokio::time::sleep(PACE).await;
        }
    };
    tokio::join!(join_all(unary), library, async {
        change.await;
        is_over.set(true);
    });
}

async fn until_reported(site: &Site, node: u64, holds: impl Fn(&SecurityStatus) -> bool) {
    wait_until("the node has read its files", async || {
        site.cluster.node(node).status().await?.security.filter(&holds)
    })
    .await;
}

#[tokio::test]
async fn no_request_fails_on_the_way_to_required_and_back() {
    use AccessMode::{Enforced, Open, Report};
    use TlsMode::{Off, Permissive, Required};
    let site = Site::start(3, &[]).await;
    site.apply(site.policy(Off, Open)).await;
    let mut plain = KvClient::new(channel(site.cluster.node(1).client_address(), None));
    under_load(&site, async {
        for (tls, access) in [
            (Permissive, Report),
            (Permissive, Enforced),
            (Required, Open),
            (Off, Open),
            (Required, Enforced),
        ] {
            site.apply(site.policy(tls, access)).await;
            let is_open = tls != Required && access != Enforced;
            assert_eq!(plain.get(get("app/k")).await.is_ok(), is_open, "{tls:?}, {access:?}");
        }
    })
    .await;
}

#[tokio::test]
async fn no_request_fails_while_the_authority_is_replaced() {
    let site = Site::enforced(3, &[]).await;
    let read = |name: &str| fs::read_to_string(site.path(name)).unwrap();
    let trust = async |authorities: &str| {
        (1..=3).for_each(|node| replace(&site.path(&format!("own/member-{node}/ca.crt")), authorities));
        for node in 1..=3 {
            until_reported(&site, node, |status| {
                status.authorities.len() == About::of_pem(authorities).len()
            })
            .await;
        }
    };
    let adopt = |holder: &str| {
        for file in ["tls.key", "tls.crt"] {
            replace(&site.path(&format!("own/{holder}/{file}")), read(&format!("new/{holder}/{file}")));
        }
    };
    let mut old = Stream::open(site.kv(1, "app"), None).await;
    site.certify("new", "test", &Purpose::Administrator, HOUR);
    let both = read("own/ca.crt") + &read("new/ca.crt");
    replace(&site.path("own/ca.crt"), &both);
    under_load(&site, async {
        trust(&both).await;
        adopt("admin-test");
        for node in 1..=3 {
            site.certify("new", "", &member(node), HOUR);
            adopt(&format!("member-{node}"));
            let new = About::of_pem(&read(&format!("new/member-{node}/tls.crt"))).remove(0).fingerprint;
            until_reported(&site, node, |status| {
                status.member_certificate.as_ref().unwrap().fingerprint == new
            })
            .await;
        }
        assert!(old.reads().await);
        trust(&read("new/ca.crt")).await;
        old.ends().await;
    })
    .await;
}

/// A stream that its client keeps open.
struct Stream {
    requests: mpsc::Sender<BatchRequest>,
    answers: tonic::Streaming<proto::v1::BatchResponse>,
}

impl Stream {
    async fn open(mut kv: KvClient<Channel>, token: Option<String>) -> Self {
        let (requests, sent) = mpsc::channel(1);
        let mut request = tonic::Request::new(ReceiverStream::new(sent));
        if let Some(token) = token {
            request.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
        }
        let mut stream = Self { requests, answers: kv.batch(request).await.unwrap().into_inner() };
        assert!(stream.reads().await);
        stream
    }

    async fn reads(&mut self) -> bool {
        let items = vec![BatchItem { request: Some(Request::Get(get("app/k"))), ..Default::default() }];
        self.requests.send(BatchRequest { items }).await.ok();
        let answer = self.answers.message().await.ok().flatten();
        answer.is_some_and(|answer| matches!(answer.results[0].result, Some(Answer::Get(_))))
    }

    async fn ends(mut self) {
        wait_until("the stream is refused", async || (!self.reads().await).then_some(())).await;
        assert!(!matches!(self.answers.message().await, Ok(Some(_))));
    }
}

#[tokio::test]
async fn open_streams_lose_what_their_caller_loses() {
    let site = Site::enforced(1, &[]).await;
    let kv = |tls| KvClient::new(channel(site.cluster.node(1).client_address(), Some(tls)));
    let (nameless, brief) =
        (site.tls(), site.certify("company", "app", &Purpose::Client, time::Duration::seconds(15)));
    let by_token = Stream::open(kv(&nameless), Some(site.issuer.token(after(8), &[]))).await;
    let by_certificate = Stream::open(kv(&brief), None).await;
    let client = site.client().tls(brief.clone()).connect().await.unwrap();
    client.put("app/k", "1").await.unwrap();
    site.certify("company", "app", &Purpose::Client, HOUR);
    by_token.ends().await;
    by_certificate.ends().await;
    client.put("app/k", "the library has reconnected with the renewed certificate").await.unwrap();

    let mut granted = Stream::open(site.kv(1, "app"), None).await;
    site.set(1, &Policy::default()).await;
    assert!(!granted.reads().await, "a policy without modes must not open the cluster");
}

#[tokio::test]
async fn tokens_outlast_their_issuer_but_not_a_limit_on_their_life() {
    let site = Site::enforced(1, &[]).await;
    let open = async |seconds, issuer: &str| {
        let kv = KvClient::new(channel(site.cluster.node(1).client_address(), Some(&site.tls())));
        Stream::open(kv, Some(site.issuer.token(after(seconds), &[("iss", issuer.into())]))).await
    };
    let mut policy = site.policy(TlsMode::Permissive, AccessMode::Enforced);
    let former = std::mem::replace(&mut policy.token_issuer.as_mut().unwrap().issuer, "new".into());
    let (mut brief, lasting) = (open(600, &former).await, open(10 * 365 * 86_400, &former).await);
    site.set(1, &Policy { max_token_seconds: Some(3_600), ..policy }).await;
    lasting.ends().await;
    assert!(brief.reads().await);
    open(600, &former).await;
    open(600, "new").await;
}
