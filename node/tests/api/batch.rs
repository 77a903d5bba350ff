//! Streams of batches.

use std::collections::BTreeSet;

use bytes::Bytes;
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::error_detail::Kind;
use proto::v1::{BatchItem, ScanRequest};
use testing::{Cluster, Options};

use crate::api::rig::{batches, get, item, one, put};

#[tokio::test]
async fn thousands_of_items_are_each_answered_in_few_messages() {
    let (_cluster, mut kv) = one().await;
    let count = 12_000_u64;
    let name = |id: u64| format!("key {id}");
    let puts = (0..count).map(|id| item(id, ProtoRequest::Put(put(&name(id), &id.to_string())))).collect();
    let (responses, messages) = batches(&mut kv, vec![puts]).await;
    let mut versions = BTreeSet::new();
    assert!(responses.keys().copied().eq(0..count));
    for (id, told) in &responses {
        match told {
            ProtoResult::Put(done) => {
                assert!(versions.insert(done.timestamp), "each write has its own timestamp")
            }
            ProtoResult::Error(error) => {
                assert!(matches!(error.kind, Some(Kind::Busy(_))), "{id}: {error:?}")
            }
            other => panic!("{id}: {other:?}"),
        }
    }
    assert!(messages * 20 < responses.len(), "{messages} messages for {} answers", responses.len());
    let gets: Vec<Vec<_>> = (0..count / 100)
        .map(|at| (at * 100..(at + 1) * 100).map(|id| item(id, ProtoRequest::Get(get(&name(id))))).collect())
        .collect();
    let (found, _) = batches(&mut kv, gets).await;
    assert!(found.keys().copied().eq(0..count));
    for (id, told) in found {
        match told {
            ProtoResult::Get(found) => {
                let value = found.value.map(|found| found.value);
                let done = matches!(responses[&id], ProtoResult::Put(_));
                assert_eq!(value, done.then(|| Bytes::from(id.to_string())), "{id}");
            }
            ProtoResult::Error(error) => {
                assert!(matches!(error.kind, Some(Kind::Busy(_))), "{id}: {error:?}")
            }
            other => panic!("{id}: {other:?}"),
        }
    }
}

#[tokio::test]
async fn an_invalid_item_does_not_affect_the_others() {
    let (_cluster, mut kv) = one().await;
    let items = vec![
        item(1, ProtoRequest::Put(put("key", "1"))),
        BatchItem { id: 2, deadline_millis: 0, request: None },
        item(3, ProtoRequest::Put(put("", "1"))),
        item(4, ProtoRequest::Scan(ScanRequest::default())),
        item(u64::MAX, ProtoRequest::OpenSession(Default::default())),
    ];
    let (responses, _) = batches(&mut kv, vec![items, Vec::new()]).await;
    assert!(
        matches!(responses[&1], ProtoResult::Put(_)) && matches!(responses[&4], ProtoResult::Scan(_)),
        "{responses:?}"
    );
    assert!(matches!(responses[&u64::MAX], ProtoResult::OpenSession(_)), "{responses:?}");
    for id in [2, 3] {
        let ProtoResult::Error(error) = &responses[&id] else { panic!("{responses:?}") };
        assert!(matches!(error.kind, Some(Kind::Invalid(_))), "{error:?}");
    }
    assert_eq!(responses.len(), 5);
}

#[tokio::test]
async fn large_answers_are_split_into_messages_that_clients_accept_by_default() {
    // That leaves room for more than 20 unread responses, however late the client begins to read.
    let flags = vec!["--memory-bytes=1GiB".to_owned()];
    let cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
    let mut kv = cluster.node(1).kv();
    kv.put(put("key", &"v".repeat(1 << 20))).await.unwrap();
    // The client aborts a stream that has a message above 4 MiB.
    let gets = (0..200).map(|id| item(id, ProtoRequest::Get(get("key")))).collect();
    let (responses, _) = batches(&mut kv, vec![gets]).await;
    assert_eq!(responses.len(), 200);
    let mut found = 0;
    for told in responses.values() {
        match told {
            ProtoResult::Get(response) => {
                assert_eq!(response.value.as_ref().unwrap().value.len(), 1 << 20);
                found += 1;
            }
            ProtoResult::Error(error) => assert!(matches!(error.kind, Some(Kind::Busy(_))), "{error:?}"),
            other => panic!("{other:?}"),
        }
    }
    assert!(found >= 10, "only {found} answers");
}
