//! etcd's Election service. The leader is the front of a [`Queue`].

use bytes::Bytes;
use etcd_proto::etcdserverpb::ResponseHeader;
use etcd_proto::mvccpb::event::EventType;
use etcd_proto::v3electionpb::election_server::Election;
use etcd_proto::v3electionpb::{
    CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LeaderResponse, ProclaimRequest,
    ProclaimResponse, ResignRequest, ResignResponse,
};
use futures_util::stream;
use tonic::{Request, Response, Status};

use super::lock_queue::{Changes, Queue, QueueEntry, lease_or_new, revision};
use super::{Client, Etcd};
use crate::net::Streamed;

// Clients compare these texts.
const NOT_LEADER: &str = "election: not leader";
const NO_LEADER: &str = "election: no leader";
const NO_KEY: &str = "\"leader\" field must be provided";

#[tonic::async_trait]
impl Election for Etcd {
    type ObserveStream = Streamed<LeaderResponse>;

    async fn campaign(
        &self,
        request: Request<CampaignRequest>,
    ) -> Result<Response<CampaignResponse>, Status> {
        let (mut client, CampaignRequest { name, lease, value }) = self.client(request)?;
        let lease = lease_or_new(&mut client, lease).await?;
        let waiter = Queue::new(&name).join(&client, lease, Some(value)).await?;
        let (header, entry) = (waiter.joined, waiter.entry.clone());
        waiter.wait(NOT_LEADER).await?;
        let leader = Some(LeaderKey { name, key: entry.key, rev: entry.created, lease });
        Ok(Response::new(CampaignResponse { header, leader }))
    }

    async fn proclaim(
        &self,
        request: Request<ProclaimRequest>,
    ) -> Result<Response<ProclaimResponse>, Status> {
        let (mut client, ProclaimRequest { leader, value }) = self.client(request)?;
        let LeaderKey { key, rev, lease, .. } = leader.ok_or_else(|| Status::unknown(NO_KEY))?;
        let lease = lease_or_new(&mut client, lease).await?;
        let set = QueueEntry { key, created: rev }.set(&mut client, value, lease).await?;
        let response = set.succeeded.then_some(ProclaimResponse { header: set.header });
        response.map(Response::new).ok_or_else(|| Status::unknown(NOT_LEADER))
    }

    async fn leader(&self, request: Request<LeaderRequest>) -> Result<Response<LeaderResponse>, Status> {
        let (mut client, LeaderRequest { name }) = self.client(request)?;
        let leader = current(&mut client, &Queue::new(&name)).await?;
        if leader.kv.is_none() { Err(Status::unknown(NO_LEADER)) } else { Ok(client.respond(leader)) }
    }

    async fn observe(
        &self,
        request: Request<LeaderRequest>,
    ) -> Result<Response<Self::ObserveStream>, Status> {
        let (client, LeaderRequest { name }) = self.client(request)?;
        let observer = Observer { client: client.clone(), queue: Queue::new(&name), changes: None };
        let leaders = stream::try_unfold(observer, |mut observer| async {
            observer.next().await.map(|leader| Some((leader, observer)))
        });
        Ok(client.stream(leaders))
    }

    async fn resign(&self, request: Request<ResignRequest>) -> Result<Response<ResignResponse>, Status> {
        let (mut client, ResignRequest { leader }) = self.client(request)?;
        let LeaderKey { key, rev, .. } = leader.ok_or_else(|| Status::unknown(NO_KEY))?;
        let header = QueueEntry { key, created: rev }.leave(&mut client).await?.header;
        Ok(Response::new(ResignResponse { header }))
    }
}

/// Reads the leader. The response has no key if there is none.
async fn current(client: &mut Client, queue: &Queue) -> Result<LeaderResponse, Status> {
    let mut first = client.range(queue.first()).await?;
    Ok(LeaderResponse { header: first.header, kv: first.kvs.pop() })
}

/// Follows the leaders of an election, and their values.
struct Observer {
    client: Client,
    queue: Queue,
    /// The changes of the key that was reported last.
    changes: Option<Changes>,
}

impl Observer {
    async fn next(&mut self) -> Result<LeaderResponse, Status> {
        if let Some(changes) = &mut self.changes
            && let Some(put) = changes.next().await?.filter(|event| event.r#type() == EventType::Put)
        {
            return Ok(LeaderResponse { header: changes.header, kv: put.kv });
        }
        self.changes = None;
        let mut leader = current(&mut self.client, &self.queue).await?;
        loop {
            let seen = revision(leader.header);
            if let Some(kv) = &leader.kv {
                self.changes = Some(Changes::after(&self.client, seen, kv.key.clone(), Bytes::new())?);
                return Ok(leader);
            }
            // The first event of an empty queue is the put of its next leader, however briefly that one leads.
            let Queue { start, end } = self.queue.clone();
            let mut changes = Changes::after(&self.client, seen, start, end)?;
            leader = match changes.next().await?.and_then(|put| put.kv) {
                Some(kv) => {
                    let header =
                        changes.header.map(|header| ResponseHeader { revision: kv.mod_revision, ..header });
                    LeaderResponse { header, kv: Some(kv) }
                }
                None => current(&mut self.client, &self.queue).await?,
            };
        }
    }
}
