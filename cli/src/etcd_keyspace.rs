//! Reads the etcd keyspace of a cluster through the port for administration.

use admin_client::{Channel, Dialer, Nodes};
use backup::Error;
use bytes::Bytes;
use proto::admin::v1::etcd_data_client::EtcdDataClient;
use proto::admin::v1::{
    DescribeEtcdRequest, DescribeEtcdResponse, EtcdPage, ReadEtcdChangesRequest, ReadEtcdChangesResponse,
    ScanEtcdRequest,
};
use tonic::{Code, Response, Status};

use crate::destination::of_cluster;

/// The limit for a response. It has all leases, or at least one whole revision.
const MESSAGE_BYTES: usize = 1 << 30;

pub type Client = EtcdDataClient<Channel>;

pub struct Keyspace<'a>(pub Nodes<'a, Client>);

impl<'a> Keyspace<'a> {
    pub fn at(endpoints: &[String], dialer: &'a Dialer) -> Self {
        let connect = |channel| Client::new(channel).max_decoding_message_size(MESSAGE_BYTES);
        Self(Nodes::of(connect, endpoints.to_vec(), dialer))
    }

    async fn read<T>(&self, call: impl AsyncFn(Client) -> Result<Response<T>, Status>) -> Result<T, Error> {
        let read = async |node| match call(node).await {
            Err(status) if status.code() == Code::OutOfRange => Ok(Response::new(Err(Error::TooOld))),
            read => read.map(|response| response.map(Ok)),
        };
        self.0.read(read).await.map_err(of_cluster)?
    }

    pub async fn describe(&self, timestamp: u64) -> Result<DescribeEtcdResponse, Error> {
        self.read(async |mut node| node.describe_etcd(DescribeEtcdRequest { timestamp }).await).await
    }

    pub async fn scan(&self, revision: i64, start: Bytes) -> Result<EtcdPage, Error> {
        self.read(async |mut node| node.scan_etcd(ScanEtcdRequest { revision, start: start.clone() }).await)
            .await
    }

    pub async fn changes(&self, after: i64, until: i64) -> Result<ReadEtcdChangesResponse, Error> {
        self.read(async |mut node| node.read_etcd_changes(ReadEtcdChangesRequest { after, until }).await)
            .await
    }
}
