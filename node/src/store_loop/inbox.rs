//! The inputs that wait for the store loop, in three lanes. Peers and administrators are never refused, but may have
//! to wait. Requests of clients are refused if there are too many. The third lane is for snapshots.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use raft::{Header, NodeId, RangeId};
use store::command::request::{Request, RequestError, Requester, Token};
use store::replica::ReplicaStatus;
use store::snapshot::ChunkRequest;
use store::store::{
    AdminRequest, AdminResponse, BatchSeq, Listed, NodeEnvelope, NodeStatus, Planned, Roster, StoreCall,
};
use tokio::sync::{Notify, oneshot};

use super::counters::Counters;
use super::pending::Pending;
use super::queue::lock;
use super::requests::{Callback, Mailbox};
use super::write_limit::{WriteLimit, WriteResponses};
use super::{AdminCallError, EtcdReader, clock, size};

/// The limits of the lanes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct InboxLimits {
    /// The maximum number of client requests.
    pub foreground_requests: usize,
    /// Their maximum size in bytes.
    pub foreground_bytes: usize,
    /// The maximum size of all envelopes, in bytes. A single one always fits.
    pub system_bytes: usize,
    /// A write that would wait longer than this for its response is refused.
    pub write_wait: Duration,
}

impl Default for InboxLimits {
    fn default() -> Self {
        let write_wait = Duration::from_millis(500);
        Self { foreground_requests: 16_384, foreground_bytes: 32 << 20, system_bytes: 32 << 20, write_wait }
    }
}

/// When a client may try again after it was refused, in milliseconds.
const BUSY_MILLIS: u64 = 50;

/// An input in the system lane.
pub(crate) enum Input {
    Envelope(NodeEnvelope),
    Connected(Header),
    Suspect {
        node: NodeId,
        unless_heard_within: Duration,
    },
    Admin(AdminRequest, oneshot::Sender<Result<AdminResponse, AdminCallError>>),
    Status(oneshot::Sender<NodeStatus>),
    Replica(RangeId, oneshot::Sender<Option<ReplicaStatus>>),
    Ranges {
        from: Bytes,
        limit: usize,
        answered: oneshot::Sender<Vec<Listed>>,
    },
    EtcdReader(oneshot::Sender<Result<EtcdReader, RequestError>>),
    Members(Roster),
    /// A runtime is going to send requests. Mailboxes are numbered in the order in which they arrive.
    Mailbox(Arc<Mailbox>),
    FreeBytes(u64),
    /// The free space, and that of the node's own files.
    CapacityBytes(u64),
    /// How many cores the process may use.
    CpuLimit(f64),
    Flushed,
    Planned(Box<Planned>),
}

/// An input in the elastic lane.
pub(super) enum SnapshotInput {
    /// A call of the snapshot worker to the store.
    Call(StoreCall),
    /// A request of the snapshot worker for a piece of a peer's snapshot.
    Fetch(NodeId, ChunkRequest),
}

/// A request of a client, in the foreground lane.
pub(super) struct ClientRequest {
    /// The number of the mailbox that gets the response.
    pub(super) mailbox: usize,
    pub(super) by: Requester,
    pub(super) request: Request,
    /// The memory that the request takes.
    pub(super) bytes: usize,
    /// Writes have a limit of their own, which depends on how long they take.
    pub(super) is_write: bool,
    /// The range whose share of that limit a write takes, on a cluster that has been split.
    pub(super) range: Option<RangeId>,
    /// When the request was sent, by the monotonic clock.
    pub(super) sent_at: Duration,
    pub(super) callback: Callback,
}

/// What the loop takes from the inbox at once.
#[derive(Default)]
pub(super) struct Taken {
    pub(super) system: Vec<Input>,
    /// Requests that are not processed in one turn stay here for the next one.
    pub(super) foreground: VecDeque<ClientRequest>,
    pub(super) elastic: Vec<SnapshotInput>,
    /// The log is durable up to this batch.
    pub(super) persisted: Option<BatchSeq>,
    /// The requests that were processed since the last time.
    pub(super) done: Load,
    /// The writes that were answered since the last time.
    pub(super) answered: WriteResponses,
}

impl Taken {
    pub(super) fn is_empty(&self) -> bool {
        let Self { system, foreground, elastic, persisted, .. } = self;
        system.is_empty() && foreground.is_empty() && elastic.is_empty() && persisted.is_none()
    }
}

/// A number of requests, and their size.
#[derive(Clone, Copy, Default)]
pub(super) struct Load {
    pub(super) count: usize,
    pub(super) bytes: usize,
}

struct Lanes {
    system: Vec<Input>,
    system_bytes: usize,
    /// Whether somebody waits for room in the system lane.
    crowded: bool,
    foreground: VecDeque<ClientRequest>,
    /// Requests that wait for a prefetch.
    held: Pending<ClientRequest>,
    /// Includes the requests that are held, and those that the loop has taken and not processed yet.
    foreground_load: Load,
    write_limit: WriteLimit,
    /// Always short, because the snapshot worker limits its requests in progress.
    elastic: Vec<SnapshotInput>,
    persisted: Option<BatchSeq>,
    mailboxes: usize,
    closed: bool,
    /// Whether the loop is asleep and has not been woken yet.
    sleeps: bool,
}

/// The queue of inputs for the store loop.
pub(crate) struct Inbox {
    lanes: Mutex<Lanes>,
    filled: Condvar,
    room: Notify,
    limits: InboxLimits,
    counters: Arc<Counters>,
}

/// The result of adding an input.
enum Pushed {
    In,
    /// There is no room. Returns the input.
    Full(Input),
    Closed,
}

impl Inbox {
    pub(super) fn new(limits: InboxLimits, counters: Arc<Counters>) -> Self {
        let lanes = Mutex::new(Lanes::new(limits.write_wait));
        let (filled, room) = (Condvar::new(), Notify::new());
        Self { lanes, filled, room, limits, counters }
    }

    /// Adds an input to the system lane, and waits while that is full. Returns false if the loop has ended.
    pub(crate) async fn send(&self, mut input: Input) -> bool {
        let bytes = size::of_input(&input);
        loop {
            let room = self.room.notified();
            tokio::pin!(room);
            // Notifications from here on are not missed.
            room.as_mut().enable();
            match self.try_send(input, bytes, self.limits.system_bytes) {
                Pushed::In => return true,
                Pushed::Closed => return false,
                Pushed::Full(again) => input = again,
            }
            room.await;
        }
    }

    /// Adds an input without waiting. Only for small and rare inputs.
    pub(crate) fn send_now(&self, input: Input) -> bool {
        matches!(self.try_send(input, 0, usize::MAX), Pushed::In)
    }

    fn try_send(&self, input: Input, bytes: usize, most: usize) -> Pushed {
        let mut lanes = lock(&self.lanes);
        if lanes.closed {
            return Pushed::Closed;
        }
        if lanes.system_bytes > 0 && lanes.system_bytes.saturating_add(bytes) > most {
            lanes.crowded = true;
            return Pushed::Full(input);
        }
        lanes.system.push(input);
        lanes.system_bytes += bytes;
        self.wake(lanes);
        Pushed::In
    }

    /// Adds the mailbox of a runtime, and returns its number.
    pub(crate) fn add_mailbox(&self, mailbox: &Arc<Mailbox>) -> usize {
        let mut lanes = lock(&self.lanes);
        let number = lanes.mailboxes;
        if lanes.closed {
            mailbox.close();
            return number;
        }
        lanes.mailboxes += 1;
        lanes.system.push(Input::Mailbox(Arc::clone(mailbox)));
        self.wake(lanes);
        number
    }

    /// Puts a request into the foreground lane, or returns its callback and why it was refused.
    pub(super) fn push(&self, request: ClientRequest) -> Result<(), (Callback, RequestError)> {
        let mut lanes = match self.admit(&request) {
            Ok(lanes) => lanes,
            Err(error) => return Err((request.callback, error)),
        };
        lanes.foreground.push_back(request);
        self.wake(lanes);
        Ok(())
    }

    /// Like [`Inbox::push`], but the request only enters its lane with [`Inbox::release`].
    pub(super) fn hold(&self, request: ClientRequest) -> Result<Token, (Callback, RequestError)> {
        match self.admit(&request) {
            Ok(mut lanes) => Ok(lanes.held.insert(request)),
            Err(error) => Err((request.callback, error)),
        }
    }

    /// Puts a held request into the foreground lane. Returns false if the loop has ended, which has answered it.
    pub(super) fn release(&self, held: Token) -> bool {
        let mut lanes = lock(&self.lanes);
        let Some(request) = lanes.held.remove(held) else { return false };
        lanes.foreground.push_back(request);
        self.wake(lanes);
        true
    }

    /// Counts a request against the limits, and returns the lanes that it has to be added to.
    fn admit(&self, request: &ClientRequest) -> Result<MutexGuard<'_, Lanes>, RequestError> {
        let mut lanes = lock(&self.lanes);
        if lanes.closed {
            return Err(RequestError::NoLeader);
        }
        let Load { count, bytes } = lanes.foreground_load;
        // Keep-alives have room beyond the limits, so that overload ends no leases.
        let room = if matches!(request.request, Request::KeepAlive(_)) { 2 } else { 1 };
        let fits = bytes == 0 || bytes.saturating_add(request.bytes) / room <= self.limits.foreground_bytes;
        if count / room >= self.limits.foreground_requests || !fits {
            self.counters.refused_requests.add(1);
            return Err(RequestError::Busy {
                what: "too many requests are waiting",
                delay_millis: BUSY_MILLIS,
            });
        }
        if request.is_write
            && let Err(delay) = lanes.write_limit.enter(request.range)
        {
            self.counters.refused_requests.add(1);
            let delay_millis = u64::try_from(delay.as_millis()).unwrap_or(BUSY_MILLIS);
            let what = "more writes are waiting than can be executed in time";
            return Err(RequestError::Busy { what, delay_millis });
        }
        lanes.foreground_load = Load { count: count + 1, bytes: bytes + request.bytes };
        Ok(lanes)
    }

    /// Reports that the log is durable up to this batch.
    pub(super) fn persisted(&self, seq: BatchSeq) {
        let mut lanes = lock(&self.lanes);
        lanes.persisted = lanes.persisted.max(Some(seq));
        self.wake(lanes);
    }

    /// Adds the inputs of the snapshot worker to the elastic lane.
    pub(super) fn push_snapshot_inputs(&self, inputs: Vec<SnapshotInput>) {
        let mut lanes = lock(&self.lanes);
        lanes.elastic.extend(inputs);
        self.wake(lanes);
    }

    /// Refuses all further inputs, and ends the loop.
    pub(super) fn close(&self) {
        let mut lanes = lock(&self.lanes);
        lanes.closed = true;
        let Lanes { foreground, held, .. } = &mut *lanes;
        foreground.extend(held.drain());
        self.wake(lanes);
        self.room.notify_waiters();
    }

    fn wake(&self, mut lanes: MutexGuard<'_, Lanes>) {
        let wake = std::mem::take(&mut lanes.sleeps);
        drop(lanes);
        if wake {
            self.filled.notify_one();
        }
    }

    /// Moves all inputs into `taken`. Requests are only moved once all earlier ones are processed. If there is
    /// nothing to do, sleeps for at most `timeout`. Returns false if the loop must end.
    pub(super) fn take(&self, taken: &mut Taken, timeout: Option<Duration>) -> bool {
        let mut lanes = lock(&self.lanes);
        let Load { count, bytes } = std::mem::take(&mut taken.done);
        lanes.foreground_load.count -= count;
        lanes.foreground_load.bytes -= bytes;
        let answered = std::mem::take(&mut taken.answered);
        if answered.count > 0 {
            lanes.write_limit.answered(&answered, clock::monotonic());
        }
        if let Some(timeout) = timeout
            && taken.foreground.is_empty()
            && lanes.is_empty()
        {
            lanes.sleeps = true;
            // After a spurious wake-up, the loop finds nothing and sleeps again.
            (lanes, _) = self.filled.wait_timeout(lanes, timeout).unwrap_or_else(PoisonError::into_inner);
            lanes.sleeps = false;
        }
        self.count(&lanes);
        std::mem::swap(&mut lanes.system, &mut taken.system);
        lanes.system_bytes = 0;
        let crowded = std::mem::take(&mut lanes.crowded);
        if taken.foreground.is_empty() {
            std::mem::swap(&mut lanes.foreground, &mut taken.foreground);
        }
        std::mem::swap(&mut lanes.elastic, &mut taken.elastic);
        taken.persisted = lanes.persisted.take();
        let open = !lanes.closed;
        drop(lanes);
        if crowded {
            self.room.notify_waiters();
        }
        open
    }

    fn count(&self, lanes: &Lanes) {
        self.counters.system_depth.set(lanes.system.len());
        self.counters.system_bytes.set(lanes.system_bytes);
        self.counters.elastic_depth.set(lanes.elastic.len());
        self.counters.foreground_depth.set(lanes.foreground_load.count);
        self.counters.foreground_bytes.set(lanes.foreground_load.bytes);
        self.counters.writes_under_way.set(lanes.write_limit.under_way());
        self.counters.writes_limit.set(lanes.write_limit.limit());
    }
}

impl Lanes {
    fn new(write_wait: Duration) -> Self {
        Self {
            system: Vec::new(),
            system_bytes: 0,
            crowded: false,
            foreground: VecDeque::new(),
            held: Pending::new(),
            foreground_load: Load::default(),
            write_limit: WriteLimit::new(write_wait),
            elastic: Vec::new(),
            persisted: None,
            mailboxes: 0,
            closed: false,
            sleeps: false,
        }
    }

    fn is_empty(&self) -> bool {
        self.system.is_empty()
            && self.foreground.is_empty()
            && self.elastic.is_empty()
            && self.persisted.is_none()
            && !self.closed
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use raft::{Boot, DiskId, Envelope};
    use storage::log_store::DiskIdentity;
    use store::types::ClusterVersion;
    use tokio::sync::watch;

    use super::*;
    use crate::store_loop::prefetch::Prefetcher;
    use crate::store_loop::{Handle, Queue, SnapshotSummary, Summary};

    fn envelope() -> Input {
        let envelope = Envelope { header: Header::default(), messages: Vec::new() };
        let supported = ClusterVersion::NEWEST;
        Input::Envelope(NodeEnvelope {
            envelope,
            clock_millis: 0,
            spare_bytes: 0,
            supported,
            control_messages: Vec::new(),
        })
    }

    fn inbox(limits: InboxLimits) -> Inbox {
        Inbox::new(limits, Arc::default())
    }

    fn request(bytes: usize) -> ClientRequest {
        ClientRequest {
            mailbox: 0,
            by: Requester::default(),
            request: Request::OpenSession,
            bytes,
            is_write: false,
            range: None,
            sent_at: Duration::ZERO,
            callback: Box::new(|_| ()),
        }
    }

    fn handle(inbox: &Arc<Inbox>) -> Handle {
        let identity = DiskIdentity { disk: DiskId(1), member: None };
        let summary = Summary::without_replica(identity, Boot::default());
        Handle {
            applied: Arc::default(),
            faults: crate::store_loop::fault::Faults::new(Arc::clone(inbox)),
            surveyor: Default::default(),
            policy: watch::channel(Default::default()).1,
            inbox: Arc::clone(inbox),
            prefetcher: Arc::new(Prefetcher::new(Arc::clone(inbox))),
            summary: watch::channel(summary).1,
            counters: Arc::default(),
            background: Arc::new(Queue::new()),
            snapshots: watch::channel(SnapshotSummary::default()).1,
            databases: Arc::new([]),
        }
    }

    /// Returns the output of a future, if it is ready now.
    async fn ready(future: impl Future<Output = bool>) -> Option<bool> {
        tokio::select! {
            biased;
            done = future => Some(done),
            () = std::future::ready(()) => None,
        }
    }

    #[tokio::test]
    async fn peers_wait_until_the_loop_has_made_room() {
        let inbox = inbox(InboxLimits { system_bytes: 1, ..InboxLimits::default() });
        assert!(inbox.send(envelope()).await, "a single one always fits");
        let mut second = pin!(inbox.send(envelope()));
        assert_eq!(ready(second.as_mut()).await, None);
        let mut taken = Taken::default();
        assert!(inbox.take(&mut taken, None));
        assert_eq!(taken.system.len(), 1);
        assert!(second.await);
        let mut third = pin!(inbox.send(envelope()));
        assert_eq!(ready(third.as_mut()).await, None);
        inbox.close();
        assert!(!third.await, "waiting senders learn that the loop has ended");
    }

    #[tokio::test]
    async fn new_connections_also_wait_for_room() {
        let inbox = Arc::new(inbox(InboxLimits { system_bytes: 1_000, ..InboxLimits::default() }));
        let handle = handle(&inbox);
        let greet = async || {
            handle.connected(Header::default()).await;
            true
        };
        let mut let_in = 0;
        while ready(pin!(greet())).await.is_some() {
            let_in += 1;
            assert!(let_in <= 1_000, "they must be limited");
        }
        assert!(let_in > 0);
    }

    #[test]
    fn requests_count_until_the_loop_has_processed_them() {
        let inbox =
            inbox(InboxLimits { foreground_requests: 2, foreground_bytes: 10, ..InboxLimits::default() });
        assert!(inbox.push(request(20)).is_ok(), "a single one always fits");
        assert!(inbox.push(request(1)).is_err());
        let mut taken = Taken::default();
        inbox.take(&mut taken, None);
        assert!(inbox.push(request(1)).is_err(), "taken, but not processed yet");
        taken.foreground.clear();
        taken.done = Load { count: 1, bytes: 20 };
        inbox.take(&mut taken, None);
        assert!(inbox.push(request(1)).is_ok());
        assert!(inbox.push(request(1)).is_ok());
        assert!(inbox.push(request(1)).is_err(), "the limit is reached");
        let lease = store::command::request::LeaseId { key: "k".into(), version: Default::default() };
        assert!(inbox.push(ClientRequest { request: Request::KeepAlive(lease), ..request(1) }).is_ok());
    }

    #[test]
    fn a_held_request_counts_against_the_limit_and_is_not_lost_at_the_end() {
        let inbox =
            Inbox::new(InboxLimits { foreground_requests: 2, ..InboxLimits::default() }, Arc::default());
        let hold = || {
            let request = ClientRequest {
                mailbox: 0,
                by: Requester::default(),
                request: Request::Begin,
                bytes: 1,
                is_write: false,
                range: None,
                sent_at: Duration::ZERO,
                callback: Box::new(drop),
            };
            inbox.hold(request).map_err(|(_, error)| error)
        };
        let take = || {
            let mut taken = Taken::default();
            inbox.take(&mut taken, None);
            taken.foreground.len()
        };
        let (first, second) = (hold().unwrap(), hold().unwrap());
        assert!(matches!(hold(), Err(RequestError::Busy { .. })));
        assert_eq!((take(), inbox.release(first), take()), (0, true, 1));
        inbox.close();
        assert_eq!((take(), inbox.release(second), take()), (1, false, 0));
    }
}
