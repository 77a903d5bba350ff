//! Clients for etcd's API.

use etcd_proto::etcdserverpb::kv_client::KvClient;
use etcd_proto::etcdserverpb::lease_client::LeaseClient;
use etcd_proto::etcdserverpb::watch_client::WatchClient;
use etcd_proto::etcdserverpb::{LeaseGrantRequest, PutRequest, RangeRequest, RangeResponse};
use etcd_proto::mvccpb::KeyValue;
use tonic::transport::Channel;

/// A connection to the port for etcd's API. Its calls panic if they fail.
#[derive(Clone, Debug)]
pub struct Etcd(pub Channel);

impl Etcd {
    /// Returns a client for keys and values.
    #[must_use]
    pub fn kv(&self) -> KvClient<Channel> {
        KvClient::new(self.0.clone()).max_decoding_message_size(usize::MAX)
    }

    /// Returns a client for watches.
    #[must_use]
    pub fn watches(&self) -> WatchClient<Channel> {
        WatchClient::new(self.0.clone()).max_decoding_message_size(usize::MAX)
    }

    /// Returns a client for leases.
    #[must_use]
    pub fn leases(&self) -> LeaseClient<Channel> {
        LeaseClient::new(self.0.clone())
    }

    /// Writes a key, and returns the new revision.
    pub async fn put(&self, key: &str, value: &str) -> i64 {
        self.put_leased(key, value, 0).await
    }

    /// Writes a key that ends with a lease, and returns the new revision.
    pub async fn put_leased(&self, key: &str, value: &str, lease: i64) -> i64 {
        let (key, value) = (key.to_owned().into(), value.to_owned().into());
        let put = self.kv().put(PutRequest { key, value, lease, ..PutRequest::default() }).await;
        put.unwrap().into_inner().header.unwrap().revision
    }

    /// Reads a key.
    pub async fn get(&self, key: &str) -> Option<KeyValue> {
        let request = RangeRequest { key: key.to_owned().into(), ..RangeRequest::default() };
        self.kv().range(request).await.unwrap().into_inner().kvs.pop()
    }

    /// Reads all keys.
    pub async fn all(&self) -> RangeResponse {
        let request = RangeRequest { key: "\0".into(), range_end: "\0".into(), ..RangeRequest::default() };
        self.kv().range(request).await.unwrap().into_inner()
    }

    /// Grants a lease of `ttl` seconds, and returns its id.
    pub async fn grant(&self, ttl: i64) -> i64 {
        self.leases().lease_grant(LeaseGrantRequest { ttl, id: 0 }).await.unwrap().into_inner().id
    }
}
