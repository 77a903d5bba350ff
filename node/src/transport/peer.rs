//! The queue of messages for one peer, and the stream that carries them.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, stream};
use proto::peer::v1::raft_client::RaftClient;
use proto::peer::v1::{Hello, NodeAddress, RaftFrame};
use raft::{Body, Entry, Header};
use rand::RngExt;
use store::command::control::ControlMessage;
use store::store::NodeEnvelope;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};
use tonic::{Code, Status};

use super::senders::TransportCounters;
use super::{AddressBook, Encrypt, channel, hello, lock, with_causes};
use crate::config::PEER_MESSAGE_BYTES;

/// The limits of a queue. Envelopes beyond them are dropped, because Raft sends them again. A window of appends has
/// to fit, however little memory there is; its entries share their memory with the log and with other peers.
const MAX_ENVELOPES: usize = 4_096;
const MAX_BYTES: usize = 32 << 20;
/// The maximum size of a frame, unless it is a single larger envelope.
const FRAME_BYTES: usize = 2 << 20;
/// The minimum and maximum pause after a failure. It starts at the minimum again after a stream that lasted longer
/// than the maximum.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));
/// If a stream lasted this long, the peer is considered to be at the right address. A process that hangs, or another
/// node at that address, ends the stream earlier.
const SOUND: Duration = Duration::from_secs(10);
/// A stream is closed if nothing was sent for this long.
const IDLE: Duration = Duration::from_secs(60);

/// The messages that wait for a peer.
#[derive(Debug, Default)]
pub(super) struct Queue {
    waiting: Mutex<Waiting>,
    filled: Notify,
}

#[derive(Debug, Default)]
struct Waiting {
    envelopes: VecDeque<NodeEnvelope>,
    bytes: usize,
    /// Whether the task that empties the queue has ended.
    closed: bool,
}

impl Queue {
    /// Adds envelopes, and returns how many did not fit. Returns the envelopes if the queue is closed.
    pub(super) fn push(&self, envelopes: Vec<NodeEnvelope>) -> Result<u64, Vec<NodeEnvelope>> {
        let mut waiting = self.waiting();
        if waiting.closed {
            return Err(envelopes);
        }
        let wake = waiting.envelopes.is_empty();
        let mut dropped = 0;
        for envelope in envelopes {
            let size = size_of(&envelope);
            let full = waiting.bytes + size > MAX_BYTES && waiting.bytes > 0;
            if full || waiting.envelopes.len() >= MAX_ENVELOPES {
                dropped += 1;
                continue;
            }
            waiting.bytes += size;
            waiting.envelopes.push_back(envelope);
        }
        drop(waiting);
        if wake {
            self.filled.notify_one();
        }
        Ok(dropped)
    }

    /// Waits until there are envelopes, and takes all of them. Returns `None` if none arrived for a long time.
    async fn take(&self) -> Option<VecDeque<NodeEnvelope>> {
        let take_all = |waiting: &mut Waiting| {
            waiting.bytes = 0;
            (!waiting.envelopes.is_empty()).then(|| std::mem::take(&mut waiting.envelopes))
        };
        self.take_with(take_all).await
    }

    /// Waits until there is an envelope, and returns the header of the first one. Returns `None` if none arrived for
    /// a long time.
    async fn peek(&self) -> Option<Header> {
        self.take_with(|waiting| waiting.envelopes.front().map(|first| first.envelope.header)).await
    }

    /// Waits until `take` returns something. If nothing arrives for a long time, closes the queue and returns `None`.
    async fn take_with<T>(&self, take: impl Fn(&mut Waiting) -> Option<T>) -> Option<T> {
        let mut patient = true;
        loop {
            {
                let mut waiting = self.waiting();
                if let Some(taken) = take(&mut waiting) {
                    return Some(taken);
                }
                if !patient || waiting.closed {
                    waiting.closed = true;
                    return None;
                }
            }
            patient = timeout(IDLE, self.filled.notified()).await.is_ok();
        }
    }

    /// Drops all waiting envelopes, which would be too old to be useful. Returns how many there were.
    fn clear(&self) -> u64 {
        let mut waiting = self.waiting();
        waiting.bytes = 0;
        std::mem::take(&mut waiting.envelopes).len() as u64
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        lock(&self.waiting)
    }
}

/// Estimates the size of an envelope in bytes.
fn size_of(envelope: &NodeEnvelope) -> usize {
    let of_message = |message: &raft::Message| match &message.body {
        Body::Append(append) => append.entries.iter().map(Entry::size).sum::<usize>(),
        _ => 64,
    };
    let control_messages = envelope.control_messages.iter().map(ControlMessage::size);
    64 + envelope.envelope.messages.iter().map(of_message).chain(control_messages).sum::<usize>()
}

/// Sends the messages in the queue, over one connection after the other, until there have been none for a long time.
pub(super) async fn run(queue: Arc<Queue>, book: AddressBook, counters: Arc<TransportCounters>) {
    let mut back_off = BACK_OFF.0;
    let mut failures = 0;
    while let Some(header) = queue.peek().await {
        let node = header.to.node;
        let peer_addresses = book.peer_addresses(node);
        // If an address does not answer, the one before it is tried.
        let address = peer_addresses.get(failures % peer_addresses.len().max(1)).map(String::as_str);
        // A member that is behind may still require TLS after the cluster has turned it off.
        let gate = book.guard().gate();
        let may_require_tls = gate.standing.is_certified && gate.rules.version() > 0;
        let is_second_try = failures / peer_addresses.len().max(1) % 2 == 1;
        let encrypt = if may_require_tls && is_second_try { Encrypt::Always } else { Encrypt::ByPolicy };
        let (begun, reconnects) = (Instant::now(), book.guard().reconnects());
        let moved = tokio::select! {
            biased;
            () = book.moved(node, &peer_addresses) => true,
            () = deliver(&queue, &header, address, encrypt, &book, &counters) => {
                reconnects.has_changed().unwrap_or_default()
            }
        };
        failures = if moved || begun.elapsed() > SOUND { 0 } else { failures + 1 };
        if moved || begun.elapsed() > BACK_OFF.1 {
            back_off = BACK_OFF.0;
        }
        // Jitter prevents nodes that failed together from returning together. A peer that has moved is tried at once.
        let pause = back_off.mul_f64(rand::rng().random_range(0.5..1.0));
        if !moved && timeout(pause, book.moved(node, &peer_addresses)).await.is_err() {
            back_off = (back_off * 2).min(BACK_OFF.1);
        }
    }
}

/// Sends the messages in the queue on one stream, until that ends.
async fn deliver(
    queue: &Arc<Queue>,
    header: &Header,
    address: Option<&str>,
    encrypt: Encrypt,
    book: &AddressBook,
    counters: &Arc<TransportCounters>,
) {
    let node = header.to.node;
    let Some(address) = address else {
        counters.dropped.add(queue.clear());
        if let Some(times) = counters.unknown.count() {
            tracing::warn!(%node, times, "the address of this node is unknown: add it to peer_addresses");
        }
        return;
    };
    // Made first, so that it notices if the policy changes during the handshake.
    let frames = Frames::new(Arc::clone(queue), *header, book, Arc::clone(counters));
    let channel = match channel::connect(address, node, book, encrypt).await {
        Ok(channel) => channel,
        Err(error) => {
            counters.dropped.add(queue.clear());
            if let Some(times) = counters.unreachable.count() {
                tracing::info!(%node, address, times, error = with_causes(&error), "a peer cannot be reached");
            }
            return;
        }
    };
    tracing::debug!(%node, address, "connected");
    let mut client = RaftClient::new(channel).max_encoding_message_size(2 * PEER_MESSAGE_BYTES);
    let ended = client.send(frames.into_stream()).await;
    counters.reconnects.add(1);
    if let Err(status) = ended {
        note_refusal(header, address, &status, book, counters);
    }
}

/// Handles the error with which a peer ended a stream. The peer may have found another process with this node's disk.
pub(super) fn note_refusal(
    header: &Header,
    address: &str,
    status: &Status,
    book: &AddressBook,
    counters: &TransportCounters,
) {
    if status.code() == Code::AlreadyExists {
        book.displace(status.message());
    }
    book.report_refusal(address);
    if let Some(times) = counters.broken.count() {
        let node = header.to.node;
        tracing::info!(%node, address, times, reason = status.message(), "a stream to a peer ended");
    }
}

/// The frames of one stream.
struct Frames {
    queue: Arc<Queue>,
    header: Header,
    hello: Option<Hello>,
    book: AddressBook,
    changes: watch::Receiver<()>,
    /// Ends the stream, so that the next one uses the current certificate and stage of TLS.
    reconnects: watch::Receiver<()>,
    /// The addresses that the receiver has been sent.
    told: Vec<NodeAddress>,
    /// Envelopes that were taken from the queue and are not sent yet.
    taken: VecDeque<NodeEnvelope>,
    counters: Arc<TransportCounters>,
}

impl Drop for Frames {
    fn drop(&mut self) {
        self.counters.dropped.add(self.taken.len() as u64);
    }
}

impl Frames {
    fn new(queue: Arc<Queue>, header: Header, book: &AddressBook, counters: Arc<TransportCounters>) -> Self {
        // Subscribed before the book is read, so that no change is missed.
        let reconnects = book.guard().reconnects();
        let (changes, hello) = (book.changes(), hello::write(&header, book));
        let (told, taken) = (hello.addresses.clone(), VecDeque::new());
        Self {
            queue,
            header,
            hello: Some(hello),
            book: book.clone(),
            changes,
            reconnects,
            told,
            taken,
            counters,
        }
    }

    fn into_stream(self) -> impl Stream<Item = RaftFrame> + Send + 'static {
        stream::unfold(self, async |mut frames| {
            if let Some(hello) = frames.hello.take() {
                return Some((RaftFrame { hello: Some(hello), ..RaftFrame::default() }, frames));
            }
            if frames.taken.is_empty() {
                let (queue, mut reconnects) = (Arc::clone(&frames.queue), frames.reconnects.clone());
                tokio::select! {
                    biased;
                    _ = reconnects.changed() => return None,
                    addresses = frames.news() => {
                        return Some((RaftFrame { addresses, ..RaftFrame::default() }, frames));
                    }
                    taken = queue.take() => frames.taken = taken?,
                }
            }
            let envelopes = frames.next();
            // If no envelope belongs to this stream, the identity of this node has changed, and needs a new stream
            // with a new hello.
            (!envelopes.is_empty()).then_some((RaftFrame { envelopes, ..RaftFrame::default() }, frames))
        })
    }

    /// Waits until there are addresses that the receiver has not been sent, and returns them.
    async fn news(&mut self) -> Vec<NodeAddress> {
        loop {
            // Cannot fail, because the book holds the sender.
            let _ = self.changes.changed().await;
            let all = hello::addresses(&self.header, &self.book);
            // The receiver knows its own address best.
            let to = self.header.to.node.0;
            let is_news = |address: &&NodeAddress| address.node != to && !self.told.contains(address);
            let news: Vec<_> = all.iter().filter(is_news).cloned().collect();
            self.told = all;
            if !news.is_empty() {
                return news;
            }
        }
    }

    /// Returns as many envelopes as fit into a frame, but at least one if the next one belongs to this stream.
    fn next(&mut self) -> Vec<Bytes> {
        let (mut envelopes, mut bytes) = (Vec::new(), 0);
        while let Some(next) = self.taken.front()
            && next.envelope.header == self.header
            && (envelopes.is_empty() || bytes + size_of(next) <= FRAME_BYTES)
            && let Some(envelope) = self.taken.pop_front()
        {
            let mut encoded = Vec::with_capacity(size_of(&envelope) + 64);
            envelope.encode(&mut encoded);
            bytes += encoded.len();
            envelopes.push(encoded.into());
        }
        self.counters.sent.add(envelopes.len() as u64);
        self.counters.sent_bytes.add(bytes as u64);
        envelopes
    }
}
