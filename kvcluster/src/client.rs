//! The public calls of the client.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Response;
use proto::v1::{
    self, Attempt, BeginRequest, ClaimRequest, ClaimResponse, ConditionalPutRequest, DeleteRangeRequest,
    DeleteRangeResponse, DeleteRequest, DeleteResponse, GetClusterResponse, GetRequest, HoldRequest,
    HoldResponse, KeepAliveRequest, Priority, PutRequest, PutResponse, RaiseBarrierRequest,
    ReleaseClaimsRequest, ReleaseHoldRequest, VersionedValue, WriteRequest,
};

use crate::builder::Builder;
use crate::call::{Core, mismatch};
use crate::discover::{limits, members};
use crate::error::{Error, status_message};
use crate::query::{Consistency, ReadFrom, Scan, Test, Write};
use crate::response::{ConditionalPutResponse, GetResponse, ScanResponse, WriteResponse};
use crate::scan::Pages;
use crate::settle::Unsettled;
use crate::timeout::Timeout;

/// The pause between calls that the cluster version does not allow yet.
const UPGRADE_PAUSE: Duration = Duration::from_millis(100);

/// A client of one cluster. It is cheap to clone: clones share everything except the options set by the `with_…`
/// methods.
///
/// If a write is dropped before it returns, for example in a `select!`, it may have taken effect or may still do so.
#[derive(Clone, Debug)]
pub struct Client {
    pub(crate) core: Arc<Core>,
    deadline: Timeout,
    consistency: Consistency,
    pub(crate) read_from: ReadFrom,
}

/// Awaits a call and unwraps the expected variant of its response.
macro_rules! response {
    ($call:expr, $variant:ident) => {
        match $call.await? {
            Response::$variant(response) => Ok(response),
            other => Err(mismatch(&other)),
        }
    };
}

impl Client {
    /// Connects to a cluster. `endpoints` are some of its nodes, each as `host:port`; the client discovers the others.
    ///
    /// Must be called within a tokio runtime, which the client uses for as long as it exists.
    ///
    /// # Errors
    /// Returns an error if an endpoint is not `host:port`, if the endpoints belong to different clusters, or if no node
    /// answers within 5 s.
    pub async fn connect<E: Into<String>>(endpoints: impl IntoIterator<Item = E>) -> Result<Self, Error> {
        Self::builder(endpoints).connect().await
    }

    /// Returns a builder, which connects like [`Client::connect`] but with settings of your choice.
    pub fn builder<E: Into<String>>(endpoints: impl IntoIterator<Item = E>) -> Builder {
        Builder::new(endpoints.into_iter().map(Into::into).collect())
    }

    pub(crate) fn new(core: Arc<Core>, deadline: Timeout) -> Self {
        Self { core, deadline, consistency: Consistency::default(), read_from: ReadFrom::default() }
    }

    /// Returns a client whose calls have this deadline, which covers all attempts. It does not grow with distance.
    #[must_use]
    pub fn with_deadline(&self, deadline: Duration) -> Self {
        self.within(Timeout::Set(deadline))
    }

    pub(crate) fn within(&self, deadline: Timeout) -> Self {
        Self { deadline, ..self.clone() }
    }

    /// Returns a client whose reads have this consistency.
    #[must_use]
    pub fn with_consistency(&self, consistency: Consistency) -> Self {
        Self { consistency, ..self.clone() }
    }

    /// Returns a client that sends its reads to these nodes.
    #[must_use]
    pub fn with_reads_from(&self, read_from: ReadFrom) -> Self {
        Self { read_from, ..self.clone() }
    }

    /// Reads a key. The `value` of the response is `None` if the key has no value.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get(&self, key: impl Into<Bytes>) -> Result<GetResponse, Error> {
        self.read_key(key.into(), false).await.map(GetResponse::from_proto)
    }

    /// Reads a key like [`Client::get`], but returns no timestamp for further reads of the same state. That is faster
    /// on a cluster that has been split into ranges.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn value(&self, key: impl Into<Bytes>) -> Result<Option<VersionedValue>, Error> {
        Ok(self.read_key(key.into(), true).await?.value)
    }

    /// Sets a key.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn put(&self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Result<PutResponse, Error> {
        let put = PutRequest { key: key.into(), value: value.into(), ..PutRequest::default() };
        response!(self.change(Request::Put(put)), Put)
    }

    /// Sets a key that is deleted once the TTL has passed since this call or the last [`Client::keep_alive`]. That may
    /// happen late, but never early. Such a key is a lease, and the timestamp of the response is its version. Any later
    /// put or delete ends the lease.
    ///
    /// # Errors
    /// Returns an error unless the TTL is between two election timeouts (2 s by default) and a day. See [`Error`] for
    /// other errors.
    pub async fn put_with_ttl(
        &self,
        key: impl Into<Bytes>,
        value: impl Into<Bytes>,
        ttl: Duration,
    ) -> Result<PutResponse, Error> {
        let written = self.write(Write::new().put_with_ttl(key, value, ttl)).await?;
        Ok(PutResponse { timestamp: written.timestamp })
    }

    /// Renews the lease that a put with a TTL began at this version. Returns the TTL, which counts from when this was
    /// called, or `None` if the lease has ended for good.
    ///
    /// # Errors
    /// See [`Error`]. The lease may have been renewed all the same.
    pub async fn keep_alive(&self, key: impl Into<Bytes>, version: u64) -> Result<Option<Duration>, Error> {
        let lease =
            Request::KeepAlive(KeepAliveRequest { key: key.into(), version, keyspace: String::new() });
        let deadline = self.deadline();
        let call = || self.core.repeatable(lease.clone(), ReadFrom::Leader, deadline);
        let renewed = response!(once_upgraded(deadline, call), KeepAlive)?;
        Ok(renewed.alive.then(|| Duration::from_millis(renewed.ttl_millis)))
    }

    /// Sets a key if it passes a test. If it does not, nothing is changed, and the `failure` of the response has the
    /// current value.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn put_if(
        &self,
        key: impl Into<Bytes>,
        value: impl Into<Bytes>,
        test: Test,
    ) -> Result<ConditionalPutResponse, Error> {
        let condition = Some(test.on(Bytes::new()));
        let (key, value) = (key.into(), value.into());
        let put = ConditionalPutRequest { key, value, condition, ..ConditionalPutRequest::default() };
        response!(self.change(Request::ConditionalPut(put)), ConditionalPut)
            .and_then(ConditionalPutResponse::from_proto)
    }

    /// Deletes a key. The response says whether the key had a value.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn delete(&self, key: impl Into<Bytes>) -> Result<DeleteResponse, Error> {
        let delete = DeleteRequest { key: key.into(), ..DeleteRequest::default() };
        response!(self.change(Request::Delete(delete)), Delete)
    }

    /// Atomically deletes the keys from `start` (inclusive) to `end` (exclusive). An empty `end` means that the range
    /// includes the last key. The keys of SQL, which begin with `\xffsql/`, are always left out.
    ///
    /// # Errors
    /// Returns [`Error::TooLarge`] if there are more than 10,000 keys (by default). Delete them in several calls, each
    /// of which is atomic. See [`Error`] for other errors.
    pub async fn delete_range(
        &self,
        start: impl Into<Bytes>,
        end: impl Into<Bytes>,
    ) -> Result<DeleteRangeResponse, Error> {
        let delete =
            DeleteRangeRequest { start: start.into(), end: end.into(), ..DeleteRangeRequest::default() };
        response!(self.change(Request::DeleteRange(delete)), DeleteRange)
    }

    /// Applies several operations atomically. If a condition does not hold, nothing is changed, and the `failure` of
    /// the response says which condition it was.
    ///
    /// # Errors
    /// Returns [`Error::Conflict`] if the condition of [`Write::when_unchanged`] does not hold. See [`Error`] for other
    /// errors.
    pub async fn write(&self, write: Write) -> Result<WriteResponse, Error> {
        self.commit(None, write).await
    }

    /// Like [`Client::write`], for a write that does no harm if it is sent twice, such as one that tests the version of
    /// the key that it sets. It needs no session, so a condition that does not hold is about as cheap as a read.
    ///
    /// If a response is lost, the write is sent again. A `failure` may therefore be caused by the write itself.
    ///
    /// # Errors
    /// See [`Client::write`]. After any error, the write may have taken effect or may still do so.
    pub async fn write_idempotent(&self, write: Write) -> Result<WriteResponse, Error> {
        let Write { conditions, operations, frees_space } = write;
        let write = WriteRequest { conditions, operations, frees_space, ..WriteRequest::default() };
        response!(self.to_leader(Request::Write(write)), Write).and_then(WriteResponse::from_proto)
    }

    /// Returns a timestamp at which every acknowledged write is visible, for [`Consistency::Snapshot`] and
    /// [`Write::when_unchanged`]. [`Client::transaction`] combines the three.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn begin(&self) -> Result<u64, Error> {
        response!(self.to_leader(Request::Begin(BeginRequest::default())), Begin).map(|begun| begun.timestamp)
    }

    /// Like [`Client::write`], for the commit of a transaction that is made without [`Client::transaction`]. With a
    /// priority, it goes before younger transactions, and a conflict claims the keys of its operations for a moment.
    ///
    /// # Errors
    /// The same as for [`Client::write`].
    pub async fn commit(&self, priority: Option<Priority>, write: Write) -> Result<WriteResponse, Error> {
        let Write { conditions, operations, frees_space } = write;
        let claims_on_conflict = priority.is_some();
        let write = Request::Write(WriteRequest {
            conditions,
            operations,
            priority,
            claims_on_conflict,
            frees_space,
            ..WriteRequest::default()
        });
        let deadline = self.deadline();
        let call = || self.core.write(write.clone(), deadline);
        response!(once_upgraded(deadline, call), Write).and_then(WriteResponse::from_proto)
    }

    /// Waits for a transaction's turn at a key, or at the span from it to `end` (exclusive). Younger transactions and
    /// other writes then wait until its [commit](Client::commit), or until the claim expires: after an election timeout
    /// at first, then after two. Claims that are `shared` do not wait for each other.
    ///
    /// The response has a timestamp to read at. If the span goes on in another range, claim the rest from its `resume`.
    ///
    /// # Errors
    /// Returns [`Error::Denied`] if the caller may not write the keys. See [`Error`] for other errors.
    pub async fn claim(
        &self,
        priority: Priority,
        key: impl Into<Bytes>,
        end: Option<Bytes>,
        shared: bool,
    ) -> Result<ClaimResponse, Error> {
        let claim =
            ClaimRequest { priority: Some(priority), key: key.into(), end, shared, keyspace: String::new() };
        self.claim_until(claim, self.deadline()).await
    }

    /// Ends the claims that a transaction has in the range of a key, if any.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn release_claims(&self, priority: Priority, key: impl Into<Bytes>) -> Result<(), Error> {
        let release =
            ReleaseClaimsRequest { priority: Some(priority), key: key.into(), keyspace: String::new() };
        response!(self.to_leader(Request::ReleaseClaims(release)), ReleaseClaims).map(drop)
    }

    /// Reads one page of a range: by default, at most 1,000 keys and 1 MiB. If there may be more, the `resume` of the
    /// response says where the next page starts. A page also ends where the cluster has been split, so even an empty
    /// one need not be the last. [`Client::pages`] reads all pages.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn scan(&self, scan: &Scan) -> Result<ScanResponse, Error> {
        response!(self.read(Request::Scan(scan.to_proto(self.consistency))), Scan)
            .map(ScanResponse::from_proto)
    }

    /// Reads a range page by page. All pages show the state at the time of the first one.
    #[must_use]
    pub fn pages(&self, scan: Scan) -> Pages {
        Pages::new(self.clone(), scan)
    }

    /// Keeps the state at a timestamp, and everything newer, readable for this duration, which is at most a day.
    /// [`Client::release_hold`] ends the hold earlier. Without a hold, old versions are readable for ten minutes by
    /// default.
    ///
    /// # Errors
    /// Returns [`Error::TooOld`] if some of these versions may already be gone. See [`Error`] for other errors.
    pub async fn hold(&self, timestamp: u64, duration: Duration) -> Result<HoldResponse, Error> {
        let duration_millis = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let hold = HoldRequest { timestamp, duration_millis, keyspace: String::new() };
        response!(self.to_leader(Request::Hold(hold)), Hold)
    }

    /// Ends a hold. Does nothing if it has already ended.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn release_hold(&self, hold: u64) -> Result<(), Error> {
        let release = ReleaseHoldRequest { hold, keyspace: String::new() };
        response!(self.to_leader(Request::ReleaseHold(release)), ReleaseHold).map(drop)
    }

    /// Raises the barrier, a number of the cluster that never falls. Whoever still finds it lower, in a read or with
    /// [`Write::when_barrier_at_most`], has an earlier timestamp than any write that is sent after this has returned.
    /// `kv-sql` announces changes of its schema that way, so leave the barrier to it if the cluster has tables.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn raise_barrier(&self, barrier: u64) -> Result<(), Error> {
        let raise = Request::RaiseBarrier(RaiseBarrierRequest { barrier, keyspace: String::new() });
        let deadline = self.deadline();
        let call = || self.core.repeatable(raise.clone(), ReadFrom::Leader, deadline);
        response!(once_upgraded(deadline, call), RaiseBarrier).map(drop)
    }

    /// Returns the writes of this client and its clones whose outcome is unknown, oldest first. The client remembers
    /// the last 16 of them until they are settled.
    #[must_use]
    pub fn unsettled(&self) -> Vec<Unsettled> {
        self.core.sessions.unsettled()
    }

    /// Finds out what became of a write whose outcome is unknown. Returns the response to the write, or `None` if the
    /// write was not done and never will be.
    ///
    /// # Errors
    /// Returns [`Error::SessionExpired`] or [`Error::AlreadyAcknowledged`] if the cluster no longer knows the outcome.
    /// The write may have been done, but if not, it never will be. Returns [`Error::Conflict`] if the write had a
    /// conflict, and so changed nothing. After any other error the outcome is as unknown as before.
    pub async fn settle(&self, write: Unsettled) -> Result<Option<WriteResponse>, Error> {
        let Unsettled { session, number, key } = write.clone();
        let attempt = Attempt { session, number, acknowledged_below: 0, retry: true };
        let settled = self.core.settle(attempt, key, None, self.deadline()).await;
        if matches!(&settled, Ok(_) | Err(Error::SessionExpired | Error::AlreadyAcknowledged)) {
            self.core.sessions.settled(&write);
        }
        settled?.map(WriteResponse::from_proto).transpose()
    }

    /// Closes the sessions that this client and its clones opened for their writes, except those with a write in
    /// progress.
    ///
    /// Call this if your program exits soon after its last write. A client that is dropped closes its sessions in the
    /// background, but only if the runtime keeps running for a moment. Sessions that are left open expire after an hour
    /// by default.
    pub async fn close(&self) {
        self.core.close_sessions().await;
    }

    /// Returns the members and the leader, as far as the node that answers knows them.
    ///
    /// # Errors
    /// Returns an error if no node answers.
    pub async fn cluster(&self) -> Result<GetClusterResponse, Error> {
        let deadline = self.deadline();
        let mut avoid = None;
        loop {
            let now = Instant::now();
            let link = self.core.router.route(self.read_from, avoid.as_ref(), now);
            let timeout = self.core.attempt_timeout().min(deadline.saturating_duration_since(now));
            let message = match members(&link, timeout).await {
                Ok(response) if self.core.router.learn(&response) => return Ok(response),
                Ok(response) => format!("it belongs to another cluster, {}", response.cluster_id),
                Err(status) => status_message(&status),
            };
            if Instant::now() + self.core.backoff.max >= deadline {
                return Err(Error::Unavailable { address: link.address().to_owned(), message });
            }
            self.core.router.doubt.notify_one();
            tokio::time::sleep(self.core.backoff.pause(4)).await;
            avoid = Some(link);
        }
    }

    /// Returns the limits that one node applies to requests. It is `None` if that node does not respond at once, or is
    /// older than version 0.3.0. Another node may have lower limits, so expect [`Error::TooLarge`] all the same.
    pub async fn limits(&self) -> Option<crate::RequestLimits> {
        let link = self.core.router.route(self.read_from, None, Instant::now());
        limits(link.channel(), self.core.attempt_timeout()).await
    }

    /// Waits until the endpoints lead to another cluster than at first, as they do after a restore or a forced recovery.
    /// The client follows them, unless it was built with [`Builder::keep_cluster`].
    pub async fn cluster_replaced(&self) {
        self.core.router.other_cluster.wait().await;
    }

    /// Returns the error of one node, as an example of why none of them answers.
    pub(crate) async fn unreachable(&self) -> Error {
        let links = self.core.router.links();
        let Some(link) = links.first() else { return Error::DeadlineExceeded };
        match members(link, self.core.attempt_timeout()).await {
            Ok(_) => Error::DeadlineExceeded,
            Err(status) => {
                let (address, message) = (link.address().to_owned(), status_message(&status));
                Error::Unavailable { address, message }
            }
        }
    }

    /// Returns the deadline of a call that begins now.
    pub(crate) fn deadline(&self) -> Instant {
        Instant::now() + self.core.router.length(self.deadline)
    }

    pub(crate) async fn claim_until(
        &self,
        claim: ClaimRequest,
        deadline: Instant,
    ) -> Result<ClaimResponse, Error> {
        response!(self.core.repeatable(Request::Claim(claim), ReadFrom::Leader, deadline), Claim)
    }

    async fn read_key(&self, key: Bytes, omit_timestamp: bool) -> Result<v1::GetResponse, Error> {
        let consistency = self.consistency.to_proto();
        let get = GetRequest { key, consistency, omit_timestamp, keyspace: String::new() };
        response!(self.read(Request::Get(get)), Get)
    }

    async fn read(&self, request: Request) -> Result<Response, Error> {
        self.core.repeatable(request, self.read_from, self.deadline()).await
    }

    /// Makes a call that only the leader serves. A retry may create a second hold, which does no harm and ends by
    /// itself.
    async fn to_leader(&self, request: Request) -> Result<Response, Error> {
        self.core.repeatable(request, ReadFrom::Leader, self.deadline()).await
    }

    async fn change(&self, request: Request) -> Result<Response, Error> {
        self.core.write(request, self.deadline()).await
    }
}

/// Repeats a call while the cluster version does not allow it. A new cluster takes a moment to learn what all its
/// members know.
pub(crate) async fn once_upgraded<F>(deadline: Instant, call: impl Fn() -> F) -> Result<Response, Error>
where
    F: Future<Output = Result<Response, Error>>,
{
    loop {
        match call().await {
            Err(Error::NeedsUpgrade { .. }) if Instant::now() + 2 * UPGRADE_PAUSE < deadline => {}
            result => return result,
        }
        tokio::time::sleep(UPGRADE_PAUSE).await;
    }
}
