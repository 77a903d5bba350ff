//! KvCluster's API with all operations of a connection on one batch stream. Operations that are ready at the same time
//! share a message.

use std::collections::HashMap;
use std::time::Duration;

use proto::v1::kv_client::KvClient;
use proto::v1::{BatchItem, BatchRequest, BatchResult, batch_item, batch_result, error_detail};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;

use super::unary::{
    balance, cas, commit, get, get_at, get_timestamp, keep_alive, put, read, scan, swapped, write, wrote,
};
use super::{Failure, code};
use crate::workload::{Answer, Operation};

/// Maximum number of items per message.
const MAX_ITEMS: usize = 512;
/// Delay before a broken stream is reopened.
const REOPEN: Duration = Duration::from_millis(50);

type Reply = oneshot::Sender<Result<Answer, Failure>>;

/// A stream to one node.
#[derive(Clone, Debug)]
pub struct BatchLink {
    calls: mpsc::Sender<(Operation, Reply)>,
}

impl BatchLink {
    /// Creates a link that uses `channel`.
    #[must_use]
    pub fn new(channel: Channel) -> Self {
        let (calls, waiting) = mpsc::channel(MAX_ITEMS);
        tokio::spawn(serve(KvClient::new(channel), waiting));
        BatchLink { calls }
    }

    pub(super) async fn call(&mut self, operation: Operation) -> Result<Answer, Failure> {
        let (reply, answer) = oneshot::channel();
        self.calls.send((operation, reply)).await.map_err(|_| "stream closed")?;
        answer.await.unwrap_or(Err("stream broken"))
    }
}

/// Keeps a stream open until the last clone of the link is dropped.
async fn serve(mut client: KvClient<Channel>, mut calls: mpsc::Receiver<(Operation, Reply)>) {
    loop {
        match stream(&mut client, &mut calls).await {
            Ok(()) => return,
            Err(status) => {
                // Fails queued calls as well: they would otherwise wait for a node that is gone.
                while let Ok((_, reply)) = calls.try_recv() {
                    let _ = reply.send(Err(code(status.code())));
                }
                tokio::time::sleep(REOPEN).await;
            }
        }
    }
}

async fn stream(
    client: &mut KvClient<Channel>,
    calls: &mut mpsc::Receiver<(Operation, Reply)>,
) -> Result<(), tonic::Status> {
    let (requests, outgoing) = mpsc::channel(2);
    let mut incoming = client.batch(ReceiverStream::new(outgoing)).await?.into_inner();
    let mut under_way: HashMap<u64, (Reply, bool)> = HashMap::new();
    let mut ready = Vec::new();
    let mut items = Vec::new();
    let mut last_id = 0;
    loop {
        tokio::select! {
            biased;
            message = incoming.message() => {
                let Some(message) = message? else { return Err(tonic::Status::unavailable("the stream ended")) };
                for result in message.results {
                    if let Some((reply, is_balance)) = under_way.remove(&result.id) {
                        let _ = reply.send(answer(result, is_balance));
                    }
                }
            }
            // Results are read even while the node accepts no requests, so the two sides cannot deadlock.
            place = requests.reserve(), if !items.is_empty() => match place {
                Ok(place) => place.send(BatchRequest { items: std::mem::take(&mut items) }),
                Err(_) => return Err(tonic::Status::unavailable("the stream ended")),
            },
            count = calls.recv_many(&mut ready, MAX_ITEMS), if items.len() < MAX_ITEMS => {
                if count == 0 {
                    return Ok(());
                }
                for (operation, reply) in ready.drain(..) {
                    last_id += 1;
                    under_way.insert(last_id, (reply, matches!(operation, Operation::Balance(..))));
                    items.push(BatchItem { id: last_id, deadline_millis: 0, request: Some(request(operation)) });
                }
            }
        }
    }
}

fn request(operation: Operation) -> batch_item::Request {
    match operation {
        Operation::Put(key, value) => batch_item::Request::Put(put(key, value)),
        Operation::PutMany(pairs) => batch_item::Request::Write(write(pairs)),
        Operation::Get(key) => batch_item::Request::Get(get(key)),
        Operation::GetTimestamp(key) => batch_item::Request::Get(get_timestamp(key)),
        Operation::Balance(key, snapshot) => batch_item::Request::Get(get_at(key, snapshot)),
        Operation::Commit(transfer) => batch_item::Request::Write(commit(&transfer)),
        Operation::Scan(start, limit) => batch_item::Request::Scan(scan(start, limit)),
        Operation::Cas(key, value, version) => batch_item::Request::ConditionalPut(cas(key, value, version)),
        Operation::KeepAlive(key, version) => batch_item::Request::KeepAlive(keep_alive(key, version)),
    }
}

fn answer(result: BatchResult, is_balance: bool) -> Result<Answer, Failure> {
    match result.result {
        Some(batch_result::Result::Put(reply)) => Ok(Answer::Written(reply.timestamp)),
        Some(batch_result::Result::Get(reply)) if is_balance => balance(&reply),
        Some(batch_result::Result::Get(reply)) => Ok(read(&reply)),
        Some(batch_result::Result::Scan(reply)) => Ok(Answer::Rows(reply.rows.len())),
        Some(batch_result::Result::Write(reply)) => Ok(wrote(&reply)),
        Some(batch_result::Result::ConditionalPut(reply)) => Ok(swapped(&reply)),
        Some(batch_result::Result::KeepAlive(reply)) => Ok(Answer::Alive(reply.alive)),
        Some(batch_result::Result::Error(detail)) => Err(kind(detail.kind.as_ref())),
        _ => Err("malformed answer"),
    }
}

fn kind(kind: Option<&error_detail::Kind>) -> Failure {
    match kind {
        Some(error_detail::Kind::NotLeader(_)) => "not leader",
        Some(error_detail::Kind::NoLeader(_)) => "no leader",
        Some(error_detail::Kind::Busy(_)) => "busy",
        Some(error_detail::Kind::DeadlineExceeded(_)) => "deadline exceeded",
        Some(error_detail::Kind::OutcomeUnknown(_)) => "outcome unknown",
        Some(error_detail::Kind::DiskReserve(_)) => "disk reserve",
        Some(_) => "refused",
        None => "malformed answer",
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::link::{Link, Protocol, connect};
    use crate::stand_in::StandIn;

    #[tokio::test]
    async fn concurrent_calls_share_messages_and_get_their_own_answers() {
        let server = StandIn::default();
        let batches = server.batches.clone();
        let link = connect(Protocol::Batch, &[server.serve().await], None, 1).unwrap().remove(0);
        let call = |operation: Operation| {
            let mut link = link.clone();
            async move { link.call(operation).await }
        };
        let value = Bytes::from_static(b"v");
        let key = |number: u8| Bytes::copy_from_slice(&[number]);
        let puts = (0..100).map(|number| call(Operation::Put(key(number), value.clone())));
        let versions: Vec<_> =
            futures_util::future::join_all(puts).await.into_iter().map(Result::unwrap).collect();
        let distinct: std::collections::BTreeSet<_> =
            versions.iter().map(|answer| format!("{answer:?}")).collect();
        assert_eq!(distinct.len(), 100);
        assert!(batches.lock().unwrap().len() < 10, "{batches:?}");

        // Every call gets its own answer.
        let Answer::Written(version) = versions[7] else { panic!("{versions:?}") };
        let (right, wrong, busy, absent) = tokio::join!(
            call(Operation::Cas(key(7), value.clone(), version)),
            call(Operation::Cas(key(8), value.clone(), 0)),
            call(Operation::Put(Bytes::new(), value.clone())),
            call(Operation::Get(key(200))),
        );
        assert!(matches!(right, Ok(Answer::Written(newer)) if newer > version), "{right:?}");
        let Answer::Written(other) = versions[8] else { panic!("{versions:?}") };
        assert_eq!(wrong, Ok(Answer::Other(other)));
        assert_eq!((busy, absent), (Err("busy"), Ok(Answer::Rows(0))));
    }

    #[tokio::test]
    async fn calls_fail_without_a_server() {
        let mut link = connect(Protocol::Batch, &["127.0.0.1:1".to_owned()], None, 1).unwrap().remove(0);
        assert!(matches!(link, Link::Batch(_)));
        assert_eq!(link.call(Operation::Get(Bytes::from_static(b"k"))).await, Err("unavailable"));
    }
}
