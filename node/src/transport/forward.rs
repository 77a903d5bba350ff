//! Forwards requests of clients to the leader, at most once. They take a single hop, or two if the link to the leader is
//! cut. There is one stream for each hop.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use access::Caller;
use futures_util::stream;
use prost::Message;
use proto::peer::v1::ForwardRequest;
use proto::peer::v1::forward_client::ForwardClient;
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Outcome;
use proto::v1::error_detail::Kind;
use proto::v1::{
    BatchItem, BatchResult, Busy, DeadlineExceeded, EtcdCommand, NoLeader, OutcomeUnknown, TooLarge,
};
use raft::{ClusterId, NodeId};
use tokio::sync::{Notify, OwnedSemaphorePermit, watch};
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};
use tonic::metadata::MetadataValue;

use super::{AddressBook, Encrypt, channel, lock};
use crate::api::Method;
use crate::config::PEER_MESSAGE_BYTES;
use crate::net::{MemoryBudget, parts_of};
use crate::{errors, hex};

/// The maximum number of requests in progress to one leader.
const MAX_UNDER_WAY: usize = 8_192;
/// The maximum size of a batch, unless it is a single larger request. If the leader does not read, two batches are on
/// their way.
const BATCH_BYTES: usize = 1 << 20;
/// More than the overhead of a message with one request. A message that is too large would break the stream, and
/// every other request on it.
const AROUND: usize = 32;
/// The timeout for connecting. A leader that takes longer is of no use to a client.
const CONNECT: Duration = Duration::from_millis(500);
/// The interval between checks of the deadlines.
const LOOK: Duration = Duration::from_millis(100);
/// A stream is closed if nothing was forwarded for this long.
const IDLE: Duration = Duration::from_secs(60);
/// When a client may try again after a refusal, in milliseconds.
const RETRY_MILLIS: u64 = 50;

/// Called with the response.
type Then = Box<dyn FnOnce(BatchResult) + Send>;

/// Forwards requests; cheap to clone. Responses arrive on the runtime of the caller.
#[derive(Clone)]
pub struct Forwarder {
    book: AddressBook,
    cluster: Arc<dyn Fn() -> ClusterId + Send + Sync>,
    default_deadline: Duration,
    budget: MemoryBudget,
    /// Returns the node through which a leader is reached, if its link is cut.
    detour: Arc<dyn Fn(NodeId) -> Option<NodeId> + Send + Sync>,
    links: Arc<Mutex<HashMap<Hop, Arc<Link>>>>,
}

/// The receiver of a stream.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Hop {
    node: NodeId,
    /// Whether it is asked to pass the requests on.
    is_detour: bool,
}

/// The stream to one leader.
struct Link {
    /// Once this has changed, new requests take a new stream. This one only waits for its responses.
    reconnects: watch::Receiver<()>,
    state: Mutex<State>,
    /// Notified when the queue is filled, and when the link is closed.
    changed: Notify,
}

#[derive(Default)]
struct State {
    /// Requests that are not sent yet, each with the name of its caller and the room that it takes.
    queue: VecDeque<(BatchItem, String, OwnedSemaphorePermit)>,
    waiting: HashMap<u64, Waiting>,
    last: u64,
    closed: bool,
}

struct Waiting {
    /// The id that the caller gave the request.
    id: u64,
    then: Then,
    deadline: Instant,
    /// Whether the request was sent, so that it may have been executed.
    sent: bool,
    /// Whether the request may change something.
    changes: bool,
}

impl Waiting {
    fn end(self, kind: Kind, message: &str) {
        let error = errors::of_kind(kind, message);
        (self.then)(BatchResult { id: self.id, result: Some(Outcome::Error(error)) });
    }

    /// Reports that there will be no response.
    fn lose(self) {
        if self.sent && self.changes {
            let message = "the leader was lost while it had the write, which may still take effect: ask for its \
                           outcome in the same session";
            self.end(Kind::OutcomeUnknown(OutcomeUnknown {}), message);
        } else {
            self.end(Kind::NoLeader(NoLeader {}), "the leader cannot be reached: try again");
        }
    }
}

impl Forwarder {
    /// Creates a forwarder that finds leaders in `book`, in the cluster that `cluster` returns. Requests without a
    /// deadline get the default one. Requests that wait to be sent take memory from `budget`, which other forwarders
    /// share.
    #[must_use]
    pub fn new(
        book: AddressBook,
        cluster: impl Fn() -> ClusterId + Send + Sync + 'static,
        default_deadline: Duration,
        budget: MemoryBudget,
    ) -> Self {
        let (cluster, detour) = (Arc::new(cluster), Arc::new(|_| None));
        Self { book, cluster, default_deadline, budget, detour, links: Arc::default() }
    }

    /// Sends the requests for a leader through the node that `detour` returns for it, if any.
    #[must_use]
    pub fn with_detours(self, detour: impl Fn(NodeId) -> Option<NodeId> + Send + Sync + 'static) -> Self {
        Self { detour: Arc::new(detour), ..self }
    }

    /// Forwards `item` to `leader`, at most once. `then` is called with the response, which has the id of the item.
    /// Must be called on the runtime of the caller.
    pub fn forward(
        &self,
        leader: NodeId,
        caller: &Caller,
        item: BatchItem,
        then: impl FnOnce(BatchResult) + Send + 'static,
    ) {
        let changes = item.request.as_ref().is_none_or(|request| Method::of(request).is_write());
        let timeout = match item.deadline_millis {
            0 => self.default_deadline,
            millis => Duration::from_millis(millis.into()),
        };
        let deadline = Instant::now() + timeout;
        let waiting = Waiting { id: item.id, then: Box::new(then), deadline, sent: false, changes };
        self.link(leader).push(item, caller.to_string(), waiting, &self.budget);
    }

    /// Returns the stream to a leader, and opens it if necessary.
    fn link(&self, leader: NodeId) -> Arc<Link> {
        let via = (self.detour)(leader);
        let hop = Hop { node: via.unwrap_or(leader), is_detour: via.is_some() };
        let mut links = lock(&self.links);
        links.retain(|_, link| {
            !lock(&link.state).closed && !link.reconnects.has_changed().unwrap_or_default()
        });
        let link = links.entry(hop).or_insert_with(|| {
            let reconnects = self.book.guard().reconnects();
            let link = Arc::new(Link { reconnects, state: Mutex::default(), changed: Notify::new() });
            let receiver = receiver((self.cluster)(), hop.node);
            tokio::spawn(run(Arc::clone(&link), self.book.clone(), hop, receiver));
            link
        });
        Arc::clone(link)
    }
}

/// The metadata key for the intended receiver of a stream, because an address may lead to another node or cluster.
pub(crate) const RECEIVER: &str = "kvcluster-receiver";
/// The metadata key that asks the receiver of a stream to pass its requests on to their leaders.
pub(crate) const DETOUR: &str = "kvcluster-detour";

/// Returns the value of [`RECEIVER`] for a node.
pub(crate) fn receiver(cluster: ClusterId, node: NodeId) -> String {
    format!("{}/{node}", hex::write(cluster.0))
}

/// Returns the number of requests in progress at which this one is refused. Long polls must not crowd out other
/// requests, and no request may crowd out the keep-alives of leases.
fn most_under_way(item: &BatchItem) -> usize {
    match &item.request {
        Some(Request::Changes(changes)) if changes.wait_millis > 0 => MAX_UNDER_WAY / 2,
        Some(Request::KeepAlive(_) | Request::Etcd(EtcdCommand { is_keep_alive: true, .. })) => {
            MAX_UNDER_WAY * 2
        }
        _ => MAX_UNDER_WAY,
    }
}

impl Link {
    fn push(&self, mut item: BatchItem, caller: String, waiting: Waiting, budget: &MemoryBudget) {
        let size = item.encoded_len() + caller.len();
        if size > PEER_MESSAGE_BYTES - AROUND {
            let (size, limit) = (size as u64, (PEER_MESSAGE_BYTES - AROUND) as u64);
            let kind = Kind::TooLarge(TooLarge { what: "the request".into(), size, limit });
            return waiting.end(kind, "the request is too large to be forwarded to the leader");
        }
        let mut state = lock(&self.state);
        if state.closed {
            drop(state);
            return waiting.lose();
        }
        let is_full = state.waiting.len() >= most_under_way(&item);
        let Some(permit) = budget.try_take(size + parts_of(&item)).filter(|_| !is_full) else {
            drop(state);
            let busy = Busy { retry_after_millis: RETRY_MILLIS };
            return waiting.end(Kind::Busy(busy), "too many requests are being forwarded to the leader");
        };
        state.last += 1;
        item.id = state.last;
        state.waiting.insert(item.id, waiting);
        let wake = state.queue.is_empty();
        state.queue.push_back((item, caller, permit));
        drop(state);
        if wake {
            self.changed.notify_one();
        }
    }

    /// Waits until there are requests to send, and returns them. From here on they may be executed.
    /// Returns `None` once the link is closed.
    async fn take(&self) -> Option<ForwardRequest> {
        loop {
            let batch = lock(&self.state).take()?;
            if !batch.items.is_empty() {
                return Some(batch);
            }
            self.changed.notified().await;
        }
    }

    fn answered(&self, mut result: BatchResult) {
        let waiting = lock(&self.state).waiting.remove(&result.id);
        // Requests that have reached their deadline are no longer waiting.
        if let Some(waiting) = waiting {
            result.id = waiting.id;
            (waiting.then)(result);
        }
    }

    /// Refuses requests that have reached their deadline. If none are waiting, returns how many there have ever been.
    fn expire(&self) -> Option<u64> {
        let now = Instant::now();
        let (late, idle) = {
            let mut state = lock(&self.state);
            let late: Vec<Waiting> = state
                .waiting
                .extract_if(|_, waiting| waiting.deadline <= now)
                .map(|(_, waiting)| waiting)
                .collect();
            if late.iter().any(|waiting| !waiting.sent) {
                state.forget_unsent();
            }
            (late, state.waiting.is_empty().then_some(state.last))
        };
        for waiting in late {
            let message = match waiting.sent {
                true => &errors::deadline(waiting.changes).message,
                false => "the deadline has passed; the request was not sent to the leader",
            };
            waiting.end(Kind::DeadlineExceeded(DeadlineExceeded {}), message);
        }
        idle
    }

    /// Closes the link, and refuses all waiting requests.
    fn close(&self) {
        let waiting = {
            let mut state = lock(&self.state);
            state.closed = true;
            state.queue.clear();
            std::mem::take(&mut state.waiting)
        };
        // Until the outgoing half of the stream ends, its connection stays open, even without a reader.
        self.changed.notify_one();
        waiting.into_values().for_each(Waiting::lose);
    }
}

impl State {
    /// Takes as many items as fit into a batch, but at least one if there is any. `None` if the link is closed.
    fn take(&mut self) -> Option<ForwardRequest> {
        let (mut items, mut callers, mut bytes) = (Vec::new(), Vec::new(), 0);
        while let Some((.., permit)) = self.queue.front()
            && (items.is_empty() || bytes + permit.num_permits() <= BATCH_BYTES)
            && let Some((item, caller, permit)) = self.queue.pop_front()
        {
            bytes += permit.num_permits();
            if let Some(waiting) = self.waiting.get_mut(&item.id) {
                waiting.sent = true;
            }
            items.push(item);
            callers.push(caller);
        }
        (!self.closed).then_some(ForwardRequest { items, callers })
    }

    /// Removes requests from the queue that have reached their deadline, so that it does not grow if the leader does
    /// not read.
    fn forget_unsent(&mut self) {
        let Self { queue, waiting, .. } = self;
        queue.retain(|(item, ..)| waiting.contains_key(&item.id));
    }
}

/// Closes the link when its task ends for any reason.
struct Closing(Arc<Link>);

impl Drop for Closing {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Runs until the stream ends, its receiver is down, or nothing was forwarded for a long time.
async fn run(link: Arc<Link>, book: AddressBook, hop: Hop, receiver: String) {
    let link = Closing(link);
    let streaming = stream_to(&link.0, &book, hop, &receiver);
    let down = book.down(hop.node);
    tokio::pin!(streaming, down);
    let mut look = interval(LOOK);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut seen, mut used) = (None, Instant::now());
    loop {
        tokio::select! {
            biased;
            () = &mut down => return,
            () = &mut streaming => return,
            _ = look.tick() => {
                let idle = link.0.expire();
                if idle.is_none() || idle != seen {
                    (seen, used) = (idle, Instant::now());
                } else if used.elapsed() > IDLE {
                    return;
                }
            }
        }
    }
}

async fn stream_to(link: &Arc<Link>, book: &AddressBook, hop: Hop, receiver: &str) {
    let Some(address) = book.peer(hop.node) else { return };
    let Ok(Ok(channel)) =
        timeout(CONNECT, channel::connect(&address, hop.node, book, Encrypt::ByPolicy)).await
    else {
        return;
    };
    let requests = stream::unfold(Arc::clone(link), async |link| Some((link.take().await?, link)));
    let mut client = ForwardClient::new(channel)
        .max_decoding_message_size(PEER_MESSAGE_BYTES)
        .max_encoding_message_size(PEER_MESSAGE_BYTES);
    let mut requests = tonic::Request::new(requests);
    let Ok(receiver) = receiver.parse() else { return };
    requests.metadata_mut().insert(RECEIVER, receiver);
    if hop.is_detour {
        requests.metadata_mut().insert(DETOUR, MetadataValue::from_static("true"));
    }
    let Ok(opened) = client.batch(requests).await else { return };
    let mut responses = opened.into_inner();
    while let Ok(Some(response)) = responses.message().await {
        response.results.into_iter().for_each(|result| link.answered(result));
    }
}
