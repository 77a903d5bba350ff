//! Watches.

use etcd_proto::etcdserverpb::watch_create_request::FilterType;
use etcd_proto::etcdserverpb::watch_request::RequestUnion;
use etcd_proto::etcdserverpb::*;
use testing::Etcd;

use super::calls::*;

#[tokio::test]
async fn watches_have_the_options_of_etcd() {
    let cluster = start(1, &["--etcd-progress-interval=200ms"]).await;
    let etcd = cluster.node(1).etcd();
    previous_values_and_filters(&etcd).await;
    history(&etcd).await;
    ids_and_progress(&etcd).await;
    fragments(&etcd).await;
}

async fn previous_values_and_filters(etcd: &Etcd) {
    let without =
        |filter: FilterType| WatchCreateRequest { filters: vec![filter.into()], ..watch(list("a")) };
    let mut all = Watches::open(etcd, WatchCreateRequest { prev_kv: true, ..watch(list("a")) }).await;
    let mut puts = Watches::open(etcd, without(FilterType::Nodelete)).await;
    let mut deletes = Watches::open(etcd, without(FilterType::Noput)).await;
    etcd.put("a/1", "x").await;
    etcd.kv().txn(put_all([put("a/2", "x"), put("b", "x"), put("a/1", "y")])).await.unwrap();
    etcd.kv().delete_range(delete(list("a"))).await.unwrap();
    etcd.put("a/1", "z").await;
    puts.expect(&["a/1=x@2", "a/2=x@3", "a/1=y@3", "a/1=z@5"]).await;
    deletes.expect(&["-a/1@4", "-a/2@4"]).await;
    let events = all.events(6).await;
    let before: Vec<_> =
        events.iter().map(|event| event.prev_kv.as_ref().map(shown).unwrap_or_default()).collect();
    assert_eq!(before, ["", "", "a/1=x@2", "a/1=y@3", "a/2=x@3", ""]);
}

async fn history(etcd: &Etcd) {
    let from = |start_revision| WatchCreateRequest { start_revision, ..watch(list("a")) };
    compact(etcd, 4).await.unwrap();
    let ended = Watches::open(etcd, from(3)).await.next().await;
    assert_eq!((ended.canceled, ended.compact_revision, ended.events.len()), (true, 4, 0));
    let (mut resumed, mut future) = (Watches::open(etcd, from(4)).await, Watches::open(etcd, from(7)).await);
    etcd.put("a/3", "x").await;
    etcd.put("a/3", "y").await;
    resumed.expect(&["-a/1@4", "-a/2@4", "a/1=z@5", "a/3=x@6", "a/3=y@7"]).await;
    future.expect(&["a/3=y@7"]).await;
}

async fn ids_and_progress(etcd: &Etcd) {
    let named = WatchCreateRequest { watch_id: 7, ..watch(get("quiet")) };
    let mut watches = Watches::open(etcd, named.clone()).await;
    let refused = watches.ask(RequestUnion::CreateRequest(named)).await;
    assert_eq!((refused.watch_id, refused.created, refused.canceled), (-1, true, true));
    assert_eq!(refused.cancel_reason, "mvcc: duplicate watch ID provided on the WatchStream");

    let present = etcd.put("b", "y").await;
    let progress = watches.ask(RequestUnion::ProgressRequest(WatchProgressRequest {})).await;
    assert_eq!((progress.watch_id, revision(progress.header), progress.events.len()), (-1, present, 0));
    let ended = watches.ask(RequestUnion::CancelRequest(WatchCancelRequest { watch_id: 7 })).await;
    assert_eq!((ended.watch_id, ended.canceled), (7, true));

    let notified = WatchCreateRequest { progress_notify: true, ..watch(get("quiet")) };
    assert_eq!(watches.ask(RequestUnion::CreateRequest(notified)).await.watch_id, 0);
    let progress = watches.next().await;
    assert_eq!((progress.watch_id, revision(progress.header), progress.events.len()), (0, present, 0));
}

async fn fragments(etcd: &Etcd) {
    for key in 0..5 {
        etcd.kv().put(put(&format!("large/{key}"), vec![7; 1 << 20])).await.unwrap();
    }
    let large = WatchCreateRequest { prev_kv: true, ..watch(list("large")) };
    let mut whole = Watches::open(etcd, large.clone()).await;
    let mut cut = Watches::open(etcd, WatchCreateRequest { fragment: true, ..large }).await;
    etcd.kv().delete_range(delete(list("large"))).await.unwrap();
    let whole = whole.next().await;
    assert_eq!((whole.events.len(), whole.fragment), (5, false));
    for (number, event) in (1..).zip(whole.events) {
        let part = cut.next().await;
        assert!(part.events == [event] && part.fragment == (number < 5), "fragment {number}");
    }
}
