use std::time::Duration;

use proto::MEANT_CLUSTER;
use proto::admin::v1::{BootstrapRequest, FirstVoter};
use proto::v1::batch_item::Request as Item;
use proto::v1::error_detail::Kind;
use proto::v1::kv_client::KvClient;
use proto::v1::{BatchItem, BatchRequest, ErrorDetail, PutRequest};
use testing::{Cluster, Options};
use tonic::{Code, Request};

#[tokio::test]
async fn streams_meant_for_another_cluster_are_refused() {
    let cluster = Cluster::start(1, Options::default()).await;
    let address = cluster.nodes[0].client_address();
    let client = kvcluster::Client::connect([address.to_string()]).await.unwrap();
    let id = client.cluster().await.unwrap().cluster_id;

    let put = PutRequest { key: "k".into(), value: "v".into(), ..PutRequest::default() };
    let item = BatchItem { id: 1, deadline_millis: 5_000, request: Some(Item::Put(put)) };
    let mut request = Request::new(tokio_stream::once(BatchRequest { items: vec![item] }));
    request.metadata_mut().insert(MEANT_CLUSTER, "0".repeat(32).parse().unwrap());
    let mut kv = KvClient::connect(format!("http://{address}")).await.unwrap();
    let refused = kv.batch(request).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition);
    let detail: ErrorDetail = kvcluster::status_detail(&refused, "kvcluster.v1.ErrorDetail").unwrap();
    assert!(matches!(detail.kind, Some(Kind::WrongCluster(other)) if other.cluster_id == id));
    assert_eq!(client.get("k").await.unwrap().value, None);
}

#[tokio::test]
async fn client_follows_a_new_cluster_at_the_same_address() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let node = &mut cluster.nodes[0];
    let builder = kvcluster::Client::builder([node.client_address().to_string()]);
    let client = builder.deadline(Duration::from_secs(20)).connect().await.unwrap();
    client.put("old", "v").await.unwrap();

    node.kill();
    std::fs::remove_dir_all(node.data()).unwrap();
    node.start();
    let disk_id = node.wait_live().await.disk_id;
    let voters = vec![FirstVoter { node: 1, disk_id, peer_address: String::new() }];
    node.admin().bootstrap(BootstrapRequest { cluster_id: "1".repeat(32), voters }).await.unwrap();

    client.put("new", "v").await.unwrap();
    assert_eq!(client.get("old").await.unwrap().value, None);
    assert!(client.get("new").await.unwrap().value.is_some());
}

/// This happens if `kvctl admin bootstrap` is run separately on each of two machines.
#[tokio::test]
async fn endpoints_of_two_clusters_are_refused() {
    let clusters = [Cluster::start(1, Options::default()).await, Cluster::start(1, Options::default()).await];
    let endpoints = clusters.each_ref().map(|cluster| cluster.nodes[0].client_address().to_string());
    for _ in 0..5 {
        let refused = kvcluster::Client::connect(endpoints.clone()).await.unwrap_err();
        assert!(
            matches!(&refused, kvcluster::Error::Invalid { message } if message.contains("the same cluster"))
        );
    }
    kvcluster::Client::connect(&endpoints[..1]).await.unwrap();
}
