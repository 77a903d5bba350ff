//! The queue behind a lock or an election. Each lease has one key under the name, and the oldest key is at the front.
//! Clients that run etcd's recipes themselves use the same keys, so both kinds exclude each other.

use bytes::Bytes;
use etcd_proto::etcdserverpb::compare::{CompareTarget, TargetUnion};
use etcd_proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use etcd_proto::etcdserverpb::request_op::Request as Operation;
use etcd_proto::etcdserverpb::response_op::Response as Outcome;
use etcd_proto::etcdserverpb::watch_request::RequestUnion;
use etcd_proto::etcdserverpb::{
    Compare, DeleteRangeRequest, LeaseGrantRequest, PutRequest, RangeRequest, RequestOp, ResponseHeader,
    TxnRequest, TxnResponse, WatchCreateRequest, WatchRequest,
};
use etcd_proto::mvccpb::event::EventType;
use etcd_proto::mvccpb::{Event, KeyValue};
use futures_util::{StreamExt, stream};
use tokio::runtime::Handle;
use tonic::{Code, Status};

use super::{Client, WatchStream, errors};

/// The TTL of the lease that a caller gets if it names none, in seconds.
const DEFAULT_TTL: i64 = 60;

/// The keys under a name.
#[derive(Clone)]
pub(super) struct Queue {
    pub(super) start: Bytes,
    pub(super) end: Bytes,
}

/// A key in a queue. A later key with the same name is another place.
#[derive(Clone)]
pub(super) struct QueueEntry {
    pub(super) key: Bytes,
    pub(super) created: i64,
}

/// A call that has joined a queue. If it is cancelled, it gives up its place, which would otherwise get the lock without
/// anybody knowing.
pub(super) struct Waiter {
    client: Client,
    queue: Queue,
    pub(super) entry: QueueEntry,
    /// The header of the write with which it has joined.
    pub(super) joined: Option<ResponseHeader>,
    /// False while the lease may hold the lock by an earlier call, and once this one is answered.
    is_waiting: bool,
}

impl Queue {
    pub(super) fn new(name: &[u8]) -> Self {
        // The zero is the character after the slash.
        Self { start: [name, b"/"].concat().into(), end: [name, b"0"].concat().into() }
    }

    /// Returns a request for the key at the front.
    pub(super) fn first(&self) -> RangeRequest {
        RangeRequest {
            key: self.start.clone(),
            range_end: self.end.clone(),
            limit: 1,
            sort_target: SortTarget::Create.into(),
            sort_order: SortOrder::Ascend.into(),
            ..RangeRequest::default()
        }
    }

    /// Adds the key of a lease. If that is there, it keeps its place, and without a `value` also its value.
    pub(super) async fn join(
        self,
        client: &Client,
        lease: i64,
        value: Option<Bytes>,
    ) -> Result<Waiter, Status> {
        // If the call is cancelled meanwhile, the task still learns of the key, and drops its waiter.
        tokio::spawn(self.add(client.clone(), lease, value)).await.map_err(|_| errors::stopped())?
    }

    async fn add(self, mut client: Client, lease: i64, value: Option<Bytes>) -> Result<Waiter, Status> {
        let id = format!("{}{:x}", if lease < 0 { "-" } else { "" }, lease.unsigned_abs());
        let key = Bytes::from([&self.start, id.as_bytes()].concat());
        let absent = QueueEntry { key: key.clone(), created: 0 };
        // The queue is read later, because a write must not have to pass the deleted keys of earlier holders.
        let txn = TxnRequest {
            compare: vec![absent.is_unchanged()],
            success: vec![absent.put(Some(value.clone().unwrap_or_default()), lease)],
            // This write takes the key over from an earlier call, which then no longer removes it.
            failure: vec![absent.read(), absent.put(value, lease)],
        };
        let (joined, [own]) = found(client.txn(txn).await.map_err(as_in_recipe)?);
        let entry =
            QueueEntry { key, created: own.as_ref().map_or(revision(joined), |own| own.create_revision) };
        Ok(Waiter { client, queue: self, entry, joined, is_waiting: own.is_none() })
    }
}

impl Waiter {
    /// Waits until the place is at the front, and returns the header of the read that shows it. If the place is gone by
    /// then, the error has the text `lost`. If the wait fails, the place is given up.
    pub(super) async fn wait(mut self, lost: &str) -> Result<Option<ResponseHeader>, Status> {
        let reached = self.reach_front(lost).await;
        if std::mem::take(&mut self.is_waiting) && reached.is_err() {
            // Before the response, because a node that stops only waits for its calls.
            self.abandon().await;
        }
        reached
    }

    /// Returns a future that deletes the key, unless a later call has taken it over.
    fn abandon(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut client = Client { requires_leader: false, is_cleaning_up: true, ..self.client.clone() };
        let is_own = Compare {
            target: CompareTarget::Mod.into(),
            target_union: Some(TargetUnion::ModRevision(revision(self.joined))),
            ..self.entry.is_unchanged()
        };
        let txn =
            TxnRequest { compare: vec![is_own], success: vec![self.entry.delete()], failure: Vec::new() };
        async move {
            if let Err(error) = client.txn(txn).await {
                tracing::debug!(%error, "the key of a waiter stays until its lease ends");
            }
        }
    }

    async fn reach_front(&mut self, lost: &str) -> Result<Option<ResponseHeader>, Status> {
        let Self { client, queue, entry, joined, is_waiting } = self;
        let ahead = RangeRequest {
            sort_order: SortOrder::Descend.into(),
            max_create_revision: entry.created - 1,
            keys_only: true,
            ..queue.first()
        };
        let look = TxnRequest {
            compare: vec![entry.is_unchanged()],
            success: vec![entry.read(), read(ahead)],
            failure: Vec::new(),
        };
        loop {
            let seen = client.txn(look.clone()).await?;
            let (header, [Some(own), ahead]) = found(seen) else { return Err(Status::unknown(lost)) };
            let Some(ahead) = ahead else {
                if own.mod_revision == revision(*joined) {
                    return Ok(header);
                }
                // Another call has taken the key over. If that is cancelled, it must not delete a lock that is held.
                let taken = entry.change(client, entry.put(None, own.lease)).await?;
                return if taken.succeeded { Ok(taken.header) } else { Err(Status::unknown(lost)) };
            };
            *is_waiting = true;
            let mut changes = Changes::after(client, revision(header), ahead.key, Bytes::new())?;
            while changes.next().await?.is_some_and(|event| event.r#type() != EventType::Delete) {}
        }
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        if let Some(runtime) = Handle::try_current().ok().filter(|_| self.is_waiting) {
            runtime.spawn(self.abandon());
        }
    }
}

impl QueueEntry {
    fn is_unchanged(&self) -> Compare {
        Compare {
            key: self.key.clone(),
            target: CompareTarget::Create.into(),
            target_union: Some(TargetUnion::CreateRevision(self.created)),
            ..Compare::default()
        }
    }

    fn read(&self) -> RequestOp {
        read(RangeRequest { key: self.key.clone(), keys_only: true, ..RangeRequest::default() })
    }

    fn put(&self, value: Option<Bytes>, lease: i64) -> RequestOp {
        let (ignore_value, value) = (value.is_none(), value.unwrap_or_default());
        let put = PutRequest { key: self.key.clone(), value, lease, ignore_value, ..PutRequest::default() };
        RequestOp { request: Some(Operation::RequestPut(put)) }
    }

    fn delete(&self) -> RequestOp {
        let delete = DeleteRangeRequest { key: self.key.clone(), ..DeleteRangeRequest::default() };
        RequestOp { request: Some(Operation::RequestDeleteRange(delete)) }
    }

    async fn change(&self, client: &mut Client, change: RequestOp) -> Result<TxnResponse, Status> {
        let txn =
            TxnRequest { compare: vec![self.is_unchanged()], success: vec![change], failure: Vec::new() };
        client.txn(txn).await.map_err(as_in_recipe)
    }

    /// Sets the value of the key, if it is still this place.
    pub(super) async fn set(
        &self,
        client: &mut Client,
        value: Bytes,
        lease: i64,
    ) -> Result<TxnResponse, Status> {
        self.change(client, self.put(Some(value), lease)).await
    }

    /// Deletes the key, if it is still this place.
    pub(super) async fn leave(&self, client: &mut Client) -> Result<TxnResponse, Status> {
        self.change(client, self.delete()).await
    }
}

/// The events of one watch.
pub(super) struct Changes {
    responses: WatchStream,
    events: std::vec::IntoIter<Event>,
    /// The header that came with the last event.
    pub(super) header: Option<ResponseHeader>,
}

impl Changes {
    pub(super) fn after(
        client: &Client,
        revision: i64,
        key: Bytes,
        range_end: Bytes,
    ) -> Result<Self, Status> {
        let create = WatchCreateRequest {
            key,
            range_end,
            start_revision: revision + 1,
            ..WatchCreateRequest::default()
        };
        let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
        let responses = client.watch(stream::iter([Ok(request)]))?;
        Ok(Self { responses, events: Vec::new().into_iter(), header: None })
    }

    /// Returns the next event, or `None` if it was compacted, so that the caller has to read the keys again.
    pub(super) async fn next(&mut self) -> Result<Option<Event>, Status> {
        while self.events.as_slice().is_empty() {
            let ended = || Status::unavailable("the node has ended the wait: call again");
            let response = self.responses.next().await.ok_or_else(ended)??;
            if response.compact_revision != 0 {
                return Ok(None);
            }
            if response.canceled {
                return Err(Status::unknown(response.cancel_reason));
            }
            (self.header, self.events) = (response.header, response.events.into_iter());
        }
        Ok(self.events.next())
    }
}

/// Returns `lease`, or a new one if it is 0.
pub(super) async fn lease_or_new(client: &mut Client, lease: i64) -> Result<i64, Status> {
    match lease {
        0 => Ok(client.grant(LeaseGrantRequest { ttl: DEFAULT_TTL, id: 0 }).await?.id),
        lease => Ok(lease),
    }
}

/// etcd's Lock and Election keep only the text of such errors.
pub(super) fn as_in_recipe(error: Status) -> Status {
    match error.code() {
        Code::NotFound | Code::InvalidArgument => Status::unknown(error.message()),
        _ => error,
    }
}

pub(super) fn revision(header: Option<ResponseHeader>) -> i64 {
    header.map_or(0, |header| header.revision)
}

fn read(range: RangeRequest) -> RequestOp {
    RequestOp { request: Some(Operation::RequestRange(range)) }
}

/// Returns the header of a transaction, and the keys that its first operations have read.
fn found<const N: usize>(txn: TxnResponse) -> (Option<ResponseHeader>, [Option<KeyValue>; N]) {
    let mut outcomes = txn.responses.into_iter().map(|operation| operation.response);
    let key = |_| match outcomes.next()?? {
        Outcome::ResponseRange(mut range) => range.kvs.pop(),
        _ => None,
    };
    (txn.header, std::array::from_fn(key))
}
