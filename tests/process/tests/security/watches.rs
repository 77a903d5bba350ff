//! The rights for watches and leases, which a watch needs for as long as it lasts.

use std::time::Duration;

use process_tests::calls::{changes, keep_alive, open_watch, put_with_ttl, watch};
use proto::admin::v1::{AccessMode, TlsMode, Verb};
use proto::v1::kv_client::KvClient;
use proto::v1::{PutRequest, WatchRequest, WatchResponse};
use testing::wait_until;
use tokio::time::timeout;
use tonic::{Code, Request, Status, Streaming};

use crate::security::site::{Site, after, channel, get};

const KEY: &str = "app/k";

/// Leaves the client "app" with only this right.
async fn allow_only(site: &Site, verb: Verb) {
    let mut policy = site.policy(TlsMode::Permissive, AccessMode::Enforced);
    policy.grants[0].verbs = vec![verb.into()];
    site.apply(policy).await;
}

/// Writes the key as an administrator. Returns an error if the watch ends instead of delivering that.
async fn deliver(site: &Site, stream: &mut Streaming<WatchResponse>) -> Result<(), Status> {
    site.cluster.node(1).kv().put(PutRequest { key: KEY.into(), ..Default::default() }).await.unwrap();
    let event = async {
        while stream.message().await?.expect("a watch only ends with an error").events.is_empty() {}
        Ok(())
    };
    timeout(Duration::from_secs(30), event).await.expect("the watch delivers the write, or ends")
}

fn code<T>(answer: Result<T, Status>) -> Code {
    answer.map_or_else(|status| status.code(), |_| Code::Ok)
}

#[tokio::test]
async fn watches_take_the_right_to_read_and_leases_the_right_to_write() {
    let site = Site::enforced(1, &[]).await;
    let (allowed, denied) = (Code::Ok, Code::PermissionDenied);
    let mut app = site.kv(1, "app");
    for (verb, reads, writes) in [(Verb::Write, denied, allowed), (Verb::Read, allowed, denied)] {
        allow_only(&site, verb).await;
        let present = site.cluster.node(1).kv().get(get(KEY)).await.unwrap().into_inner().timestamp;
        assert_eq!(code(open_watch(app.clone(), watch(KEY)).await), reads, "{verb:?}");
        assert_eq!(code(app.changes(changes(KEY, present)).await), reads, "{verb:?}");
        assert_eq!(code(app.write(put_with_ttl(KEY, 60_000)).await), writes, "{verb:?}");
        assert_eq!(code(app.keep_alive(keep_alive(KEY, 1)).await), writes, "{verb:?}");
    }
    for end in ["bank/z", ""] {
        let beyond = WatchRequest { end: end.into(), ..watch(KEY) };
        assert_eq!(code(open_watch(app.clone(), beyond).await), denied, "{end:?}");
    }
}

#[tokio::test]
async fn a_watch_ends_when_its_grant_is_revoked() {
    let site = Site::enforced(1, &[]).await;
    let (_, mut stream) = open_watch(site.kv(1, "app"), watch(KEY)).await.unwrap();
    deliver(&site, &mut stream).await.unwrap();
    allow_only(&site, Verb::Write).await;
    assert_eq!(code(deliver(&site, &mut stream).await), Code::PermissionDenied);
}

#[tokio::test]
async fn a_watch_ends_when_its_token_expires() {
    let site = Site::enforced(1, &[]).await;
    let token = site.issuer.token(after(8), &[]);
    let open = async || {
        let mut request = Request::new(watch(KEY));
        request.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
        let kv = KvClient::new(channel(site.cluster.node(1).client_address(), Some(&site.tls())));
        open_watch(kv, request).await
    };
    let (_, mut stream) = open().await.unwrap();
    deliver(&site, &mut stream).await.unwrap();
    wait_until("the token has expired", async || (code(open().await) == Code::Unauthenticated).then_some(()))
        .await;
    // With this code, clients resume the watch with their current token.
    assert_eq!(code(deliver(&site, &mut stream).await), Code::Unavailable);
}
