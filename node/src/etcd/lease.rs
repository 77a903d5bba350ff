//! The `Lease` service.

use std::future::ready;

use access::Need;
use etcd_proto::etcdserverpb as pb;
use etcd_proto::etcdserverpb::lease_server::Lease;
use futures_util::StreamExt;
use futures_util::stream;
use proto::admin::v1::Verb;
use tonic::{Code, Request, Response, Status, Streaming};

use super::wire::Asked;
use super::{Client, Etcd, errors};
use crate::net::{Streamed, stop_begins};

/// How many keep-alives of a stream are in progress at once. They go through the log, so one at a time would be too
/// slow for a client with many leases.
const KEEP_ALIVES: usize = 256;

impl Client {
    /// Runs a command that describes a lease. Returns `None` if there is no such lease.
    async fn lease(&mut self, asked: Asked) -> Result<Option<pb::LeaseTimeToLiveResponse>, Status> {
        match self.run(asked).await {
            Ok(outcome) => {
                let lease = outcome.lease.ok_or_else(errors::mismatch)?;
                Ok(Some(pb::LeaseTimeToLiveResponse { header: self.header(outcome.revision), ..lease }))
            }
            Err(status) if status.code() == Code::NotFound => Ok(None),
            Err(status) => Err(status),
        }
    }

    pub(super) async fn grant(
        &mut self,
        asked: pb::LeaseGrantRequest,
    ) -> Result<pb::LeaseGrantResponse, Status> {
        let lease = self.lease(Asked::Grant(asked)).await?.ok_or_else(errors::mismatch)?;
        Ok(pb::LeaseGrantResponse {
            header: lease.header,
            id: lease.id,
            ttl: lease.granted_ttl,
            error: String::new(),
        })
    }

    async fn time_to_live(
        &mut self,
        asked: pb::LeaseTimeToLiveRequest,
    ) -> Result<pb::LeaseTimeToLiveResponse, Status> {
        let Some(lease) = self.lease(Asked::TimeToLive(asked)).await? else {
            let header = self.header(self.etcd.revision());
            return Ok(pb::LeaseTimeToLiveResponse { header, id: asked.id, ttl: -1, ..Default::default() });
        };
        // A lease without an owner can have the keys of anybody.
        self.authorize(|check| lease.keys.iter().try_for_each(|key| check(Need::Key(Verb::EtcdRead, key))))?;
        Ok(lease)
    }

    /// A lease without an owner can have the keys of anybody, so the caller needs the right to delete them.
    async fn revoke(&mut self, id: i64) -> Result<pb::LeaseRevokeResponse, Status> {
        self.call.refresh().map_err(errors::refused)?;
        let (gate, everywhere) = (self.call.gate(), Need::Range(Verb::EtcdWrite, &[], &[]));
        if gate.enforces() && !gate.rules.allow(self.call.caller(), everywhere) {
            let outcome = self.run(Asked::TimeToLive(pb::LeaseTimeToLiveRequest { id, keys: true })).await?;
            let keys = outcome.lease.ok_or_else(errors::mismatch)?.keys;
            self.authorize(|check| keys.iter().try_for_each(|key| check(Need::Key(Verb::EtcdWrite, key))))?;
        }
        let outcome = self.run(Asked::Revoke(id)).await?;
        Ok(pb::LeaseRevokeResponse { header: self.header(outcome.revision) })
    }

    async fn keep_alive(mut self, id: i64) -> Result<pb::LeaseKeepAliveResponse, Status> {
        // The client opens another stream with its current token, and learns there if that is refused, too.
        self.call.refresh().map_err(|refusal| Status::unavailable(refusal.to_string()))?;
        Ok(match self.lease(Asked::KeepAlive(id)).await? {
            Some(lease) => pb::LeaseKeepAliveResponse { header: lease.header, id, ttl: lease.granted_ttl },
            None => pb::LeaseKeepAliveResponse { header: self.header(self.etcd.revision()), id, ttl: 0 },
        })
    }
}

#[tonic::async_trait]
impl Lease for Etcd {
    type LeaseKeepAliveStream = Streamed<pb::LeaseKeepAliveResponse>;

    async fn lease_grant(
        &self,
        request: Request<pb::LeaseGrantRequest>,
    ) -> Result<Response<pb::LeaseGrantResponse>, Status> {
        let (mut client, asked) = self.client(request)?;
        client.grant(asked).await.map(Response::new)
    }

    async fn lease_revoke(
        &self,
        request: Request<pb::LeaseRevokeRequest>,
    ) -> Result<Response<pb::LeaseRevokeResponse>, Status> {
        let (mut client, asked) = self.client(request)?;
        client.revoke(asked.id).await.map(Response::new)
    }

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<pb::LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        let (mut client, requests) = self.client(request)?;
        client.authorize(|check| check(Need::AnyOf(&[Verb::EtcdWrite])))?;
        let (closing, connection) = (client.call.closing(), client.responses.clone());
        let responses = requests.take_until(stop_begins(closing.clone())).map(move |asked| {
            let client = client.clone();
            async move { client.keep_alive(asked?.id).await }
        });
        let end = stream::once(async move { *closing.borrow() })
            .filter_map(|is_closing| ready(is_closing.then(|| Err(errors::stopped()))));
        Ok(connection.stream(responses.buffered(KEEP_ALIVES).chain(end)))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<pb::LeaseTimeToLiveRequest>,
    ) -> Result<Response<pb::LeaseTimeToLiveResponse>, Status> {
        let (mut client, asked) = self.client(request)?;
        let response = client.time_to_live(asked).await?;
        client.respond_if_admitted(response)
    }

    async fn lease_leases(
        &self,
        request: Request<pb::LeaseLeasesRequest>,
    ) -> Result<Response<pb::LeaseLeasesResponse>, Status> {
        let (mut client, asked) = self.client(request)?;
        let outcome = client.run(Asked::Leases(asked)).await?;
        let leases = outcome.leases.into_iter().map(|id| pb::LeaseStatus { id }).collect();
        client.respond_if_admitted(pb::LeaseLeasesResponse { header: self.header(outcome.revision), leases })
    }
}
