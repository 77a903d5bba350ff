//! The unread responses of one connection.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::task::Waker;

use access::Port;
use futures_util::Stream;
use futures_util::task::AtomicWaker;
use prost::Message;
use tokio::sync::OwnedSemaphorePermit;
use tonic::{Response, Status};

use super::memory::{Kind, Wanted, lock};
use super::messages::{Streamed, streamed};
use super::unread::Holding;
use super::{ResponseMemory, Unread};
use crate::errors;
use crate::net::MemoryBudget;

/// Responses up to this size are not counted, which costs nothing. Their call takes more memory than that anyway.
pub(super) const TINY_BYTES: usize = 2 << 10;
/// Responses up to this size do not wait for room, unless their own client has helped to overrun the memory.
const SMALL_BYTES: usize = 16 << 10;
/// If no more than this is unread on a connection or stream, its client is considered to be reading.
pub(crate) const SHARE_BYTES: usize = 64 << 10;
/// A stream needs a reservation for a message above this size.
const UNRESERVED_BYTES: usize = 128 << 10;

/// A client is disconnected if it reads nothing while others lack memory for this long, in milliseconds.
const IDLE_MILLIS: u64 = 2_000;
/// The same for a client that reads some of its responses but not all, and for room that it does not use.
const PARTLY_IDLE_MILLIS: u64 = 20_000;
/// The same for another node, whose clients would lose the outcomes of their forwarded writes.
const PEER_IDLE_MILLIS: u64 = 60_000;

/// The unread responses on one connection; cheap to clone.
///
/// A client that reads nothing can fill three quarters of the memory with responses on streams, and another eighth with
/// responses to single calls. The rest is for connections on which nothing else is unread.
#[derive(Clone, Debug)]
pub struct Responses(pub(super) Arc<Own>);

#[derive(Debug)]
pub(super) struct Own {
    pub(super) all: Arc<ResponseMemory>,
    pub(super) id: u64,
    is_peer: bool,
    pub(super) bytes: AtomicUsize,
    /// When the client last read something, by the clock of shortages.
    read_at: AtomicU64,
    /// When it last made a call, by the same clock.
    called_at: AtomicU64,
    /// Whether it has read a large response to its end.
    is_known_reader: AtomicBool,
    unread: Mutex<Vec<Weak<Unread>>>,
    is_disconnected: AtomicBool,
    connection: AtomicWaker,
}

impl Own {
    /// Returns whether this client holds memory of one of these kinds for a response that it does not read.
    pub(super) fn is_idle(&self, short: &[Kind]) -> bool {
        let since = |at: u64| self.all.shortage_millis().saturating_sub(at);
        let reads = since(self.read_at.load(Ordering::Relaxed)) < IDLE_MILLIS;
        lock(&self.unread).iter().filter_map(Weak::upgrade).any(|unread| {
            let limit = match reads || unread.is_reservation() {
                _ if self.is_peer => PEER_IDLE_MILLIS,
                true => PARTLY_IDLE_MILLIS,
                false => IDLE_MILLIS,
            };
            unread.kind().is_some_and(|kind| short.contains(&kind)) && since(unread.moved_at()) >= limit
        })
    }

    /// Tells the connection to close. Returns false if it was told before.
    pub(super) fn disconnect(&self) -> bool {
        let was_told = self.is_disconnected.swap(true, Ordering::SeqCst);
        self.connection.wake();
        !was_told
    }
}

impl Drop for Own {
    fn drop(&mut self) {
        self.all.remove_connection(self.id);
    }
}

/// Counting.
impl Responses {
    /// Creates the state of a new connection.
    #[must_use]
    pub fn new(all: &Arc<ResponseMemory>) -> Self {
        Self::on_port(all, Port::Client)
    }

    pub(crate) fn on_port(all: &Arc<ResponseMemory>, port: Port) -> Self {
        let (bytes, read_at, called_at, is_known_reader, unread, is_disconnected, connection) =
            Default::default();
        Self(Arc::new_cyclic(|own| {
            let (all, id) = (Arc::clone(all), all.add_connection(own));
            Own {
                all,
                id,
                is_peer: port == Port::Peer,
                bytes,
                read_at,
                called_at,
                is_known_reader,
                unread,
                is_disconnected,
                connection,
            }
        }))
    }

    /// Returns whether the connection has to close, because others need the memory that its client does not read.
    /// Wakes `connection` once that is so.
    pub(crate) fn are_abandoned(&self, connection: &Waker) -> bool {
        self.0.connection.register(connection);
        self.0.is_disconnected.load(Ordering::SeqCst)
    }

    /// Notes that the client has made a call.
    pub(crate) fn note_call(&self) {
        self.0.called_at.store(self.0.all.shortage_millis(), Ordering::Relaxed);
    }

    /// Notes that the client has taken a part of a response.
    pub(super) fn note_progress(&self) {
        self.0.read_at.store(self.0.all.shortage_millis(), Ordering::Relaxed);
    }

    /// Notes that the client has taken all of a response of `bytes`.
    pub(super) fn note_read(&self, bytes: usize) {
        // Less than that may just be in the buffers on the way.
        if bytes > UNRESERVED_BYTES {
            self.0.is_known_reader.store(true, Ordering::Relaxed);
        }
    }

    fn track(&self, holding: Holding) -> Arc<Unread> {
        let unread = Arc::new(Unread::new(self.clone(), holding));
        let mut all = lock(&self.0.unread);
        if all.len() == all.capacity() {
            all.retain(|unread| unread.strong_count() > 0);
            // Otherwise a list that stays nearly full would be searched for every response.
            let live = all.len();
            all.reserve(live);
        }
        all.push(Arc::downgrade(&unread));
        unread
    }

    /// Counts `bytes` as unread, whether or not there is room.
    pub(crate) fn unread(&self, bytes: usize) -> Arc<Unread> {
        let unread = self.track(Holding::Response);
        unread.set(bytes);
        unread
    }

    /// Returns an empty reservation, for [`Responses::reserve`].
    pub(crate) fn reservation(&self) -> Arc<Unread> {
        self.track(Holding::Reservation)
    }

    /// Counts a response that is too large for this memory, and has its own `room`.
    pub(crate) fn apart(&self, room: OwnedSemaphorePermit) -> Arc<Unread> {
        self.track(Holding::Apart { _permit: room })
    }
}

/// Admission. A caller that is refused may ask again after a short pause, and keeps its place in the line then.
impl Responses {
    fn is_reading(&self) -> bool {
        self.0.bytes.load(Ordering::Relaxed) <= SHARE_BYTES
    }

    /// Returns whether responses that did not wait for room have taken as much memory again as there should be.
    fn is_overrun(&self) -> bool {
        self.0.all.bytes() / 2 > self.0.all.most
    }

    fn small_bytes(&self) -> usize {
        if self.is_reading() || !self.is_overrun() { SMALL_BYTES } else { TINY_BYTES }
    }

    fn room(&self, on_stream: bool) -> usize {
        let most = self.0.all.most;
        let most = match on_stream {
            _ if self.is_reading() => most,
            true => most - most / 4,
            false => most - most / 8,
        };
        most.saturating_sub(self.0.all.bytes())
    }

    fn wanted(&self, bytes: usize) -> Wanted {
        let Own { all, id, read_at, called_at, is_known_reader, .. } = &*self.0;
        Wanted {
            activity: (read_at.load(Ordering::Relaxed).max(called_at.load(Ordering::Relaxed)), *id),
            is_known_reader: is_known_reader.load(Ordering::Relaxed),
            kind: Kind::Shared,
            // A response of any size gets its turn.
            bytes: bytes.min(all.most / 2),
            may_wait: self.is_reading(),
        }
    }

    /// Returns whether there is room for a response on a stream, or to a single call.
    pub(crate) fn has_room(&self, bytes: usize, on_stream: bool) -> bool {
        let wanted = self.wanted(bytes);
        self.0.all.admit(wanted, |kept| (wanted.bytes + kept <= self.room(on_stream)).then_some(())).is_some()
    }

    /// Returns whether a response to a single call can be sent now.
    pub(crate) fn admits(&self, bytes: usize) -> bool {
        bytes <= self.small_bytes() || self.has_room(bytes, false)
    }

    /// Returns whether a write may begin whose response can have any size, and cannot be asked for again.
    pub(crate) fn admits_any_size(&self) -> bool {
        self.is_reading() && !self.is_overrun() || self.has_room(SHARE_BYTES, true)
    }

    /// Returns whether the response to such a write has to be dropped after all, because too many began at once.
    pub(crate) fn must_drop(&self, bytes: usize) -> bool {
        bytes > SMALL_BYTES && self.0.all.bytes() / 4 > self.0.all.most
    }

    /// Returns how large the next message on a stream may be without a reservation.
    pub(crate) fn available_on_stream(&self) -> usize {
        // The other half is for the encoding.
        self.room(true).min(UNRESERVED_BYTES).max(self.small_bytes() / 2)
    }

    /// Sets a reservation to `bytes`, if there is room. The `held` bytes are in memory already, and count in any case.
    pub(crate) fn reserve(&self, reservation: &Unread, held: usize, bytes: usize) -> bool {
        reservation.set(held);
        // Responses that are half made must not wait for each other. The one that has grown last can always go on.
        let is_admitted = held > 0 && self.0.all.bytes().saturating_sub(held) <= self.0.all.most
            || self.has_room(bytes, true);
        if is_admitted {
            reservation.set(bytes);
        }
        is_admitted
    }

    /// Takes `bytes` of the room for unusually large responses, if they are free and it is this connection's turn.
    pub(crate) fn take_apart(&self, room: &MemoryBudget, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let wanted = Wanted { kind: Kind::Apart, bytes, may_wait: true, ..self.wanted(0) };
        self.0.all.admit(wanted, |kept| if kept == 0 { room.try_take(bytes) } else { None })
    }

    /// Returns whether so much memory is in use that clients with unread responses should not send more requests.
    pub(crate) fn is_half_full(&self) -> bool {
        self.0.all.bytes() >= self.0.all.most / 2
    }
}

/// Responses, which are marked for [`counted`](super::counted).
impl Responses {
    /// Returns the response to a call, or refuses it if it is large and there is no room. Nothing is lost then: large
    /// responses only belong to reads, and to writes whose condition failed.
    pub(crate) fn respond<T: Message>(&self, response: T) -> Result<Response<T>, Status> {
        match response.encoded_len() {
            ..=TINY_BYTES => Ok(Response::new(response)),
            size if self.admits(size) => Ok(self.count(Response::new(response))),
            _ => Err(errors::status(errors::unread_answers())),
        }
    }

    /// Returns the response to a call. It counts from now on, and not only once it is encoded.
    pub(crate) fn hold<T: Message>(&self, response: T) -> Response<T> {
        match response.encoded_len() {
            ..=TINY_BYTES => Response::new(response),
            size => self.count_as(Response::new(response), self.unread(size)),
        }
    }

    /// Returns a stream of messages.
    pub(crate) fn stream<T: Message>(
        &self,
        messages: impl Stream<Item = Result<T, Status>> + Send + 'static,
    ) -> Response<Streamed<T>> {
        self.count(streamed(messages))
    }

    /// Lets `first` stand for the first frame of a response.
    pub(crate) fn count_as<T>(&self, mut response: Response<T>, first: Arc<Unread>) -> Response<T> {
        response.extensions_mut().insert(first);
        self.count(response)
    }

    fn count<T>(&self, mut response: Response<T>) -> Response<T> {
        response.extensions_mut().insert(self.clone());
        response
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    const MOST: usize = 1_000_000;

    /// The memory of a node, with a clock of its own.
    struct Node(Arc<ResponseMemory>, Instant);

    impl Node {
        fn new() -> Self {
            Self(Arc::new(ResponseMemory::new(MOST)), Instant::now())
        }

        fn client(&self) -> Responses {
            Responses::new(&self.0)
        }

        /// Lets a client ask for `bytes` after a pause.
        fn admits(&mut self, client: &Responses, bytes: usize, pause_millis: u64) -> bool {
            self.1 += Duration::from_millis(pause_millis);
            let take = |kept| (bytes + kept <= client.room(false)).then_some(());
            self.0.admit_at(self.1, client.wanted(bytes), take).is_some()
        }

        /// Lets a client wait in vain, and calls `meanwhile` ten times a second.
        fn starve(&mut self, client: &Responses, millis: u64, meanwhile: impl Fn()) {
            for _ in 0..millis / 100 {
                meanwhile();
                assert!(!self.admits(client, MOST / 2, 100));
            }
        }
    }

    fn is_abandoned(client: &Responses) -> bool {
        client.are_abandoned(Waker::noop())
    }

    #[test]
    fn idle_clients_leave_room_for_others() {
        let (node, mut unread) = (Node::new(), Vec::new());
        for on_stream in [true, false] {
            let client = node.client();
            while client.has_room(1_000, on_stream) {
                unread.push(client.unread(1_000));
            }
            assert!(!client.has_room(1_000, true));
        }
        assert_eq!(node.0.bytes(), 875_000);
        assert!(node.client().has_room(125_000, true) && node.client().has_room(125_000, false));
        drop(unread);
        assert_eq!(node.0.bytes(), 0);
    }

    #[test]
    fn a_client_that_reads_nothing_is_disconnected_only_if_others_lack_memory() {
        let mut node = Node::new();
        let [idle, slow, partly_idle, waiting] = [(); 4].map(|()| node.client());
        let unread = [&idle, &slow, &partly_idle, &partly_idle].map(|client| client.unread(MOST / 5));
        assert!((0..100).all(|_| node.admits(&waiting, 1_000, 100)) && !is_abandoned(&idle));
        let read = || unread[1..3].iter().for_each(|unread| unread.moved());
        node.starve(&waiting, IDLE_MILLIS - 100, read);
        assert!(!is_abandoned(&idle));
        node.starve(&waiting, 100, read);
        assert_eq!([&idle, &slow, &partly_idle].map(is_abandoned), [true, false, false]);
        node.starve(&waiting, PARTLY_IDLE_MILLIS, read);
        assert_eq!([&slow, &partly_idle, &waiting].map(is_abandoned), [false, true, false]);
    }

    #[test]
    fn neither_its_own_wait_nor_a_pause_of_the_node_disconnects_a_client() {
        let mut node = Node::new();
        let client = node.client();
        let unread = client.unread(MOST);
        node.starve(&client, 2 * IDLE_MILLIS, || {});
        unread.moved();
        assert!(!node.admits(&node.client(), 1, 60_000) && !is_abandoned(&client));
    }

    #[test]
    fn nobody_is_disconnected_for_a_client_that_does_not_read_itself() {
        let mut node = Node::new();
        let (stuck, paused) = (node.client(), node.client());
        let _unread = stuck.unread(MOST / 4 * 3);
        node.starve(&stuck, 500, || {});
        let _paused = paused.unread(MOST / 10);
        node.starve(&stuck, 2 * IDLE_MILLIS, || {});
        assert_eq!([&stuck, &paused].map(is_abandoned), [false, false]);
    }

    #[test]
    fn another_node_has_longer_to_read() {
        let mut node = Node::new();
        let (peer, waiting) = (Responses::on_port(&node.0, Port::Peer), node.client());
        let _unread = peer.unread(MOST);
        for (millis, is_over) in [(PEER_IDLE_MILLIS - 100, false), (100, true)] {
            node.starve(&waiting, millis, || {});
            assert_eq!(is_abandoned(&peer), is_over);
        }
    }

    #[test]
    fn a_small_answer_does_not_use_up_the_place_of_a_large_one_on_its_connection() {
        let mut node = Node::new();
        let [idle, first, second] = [(); 3].map(|()| node.client());
        let _unread = idle.unread(MOST / 4 * 3);
        node.starve(&first, 100, || {});
        assert!(node.admits(&first, 20_000, 0) && !node.admits(&second, 20_000, 0));
    }

    #[test]
    fn the_longest_waiting_is_served_first() {
        let mut node = Node::new();
        let [idle, first, second] = [(); 3].map(|()| node.client());
        let unread = idle.unread(MOST);
        [&first, &second].into_iter().for_each(|client| node.starve(client, 100, || {}));
        unread.set(MOST / 2);
        assert!(!node.admits(&second, MOST / 2, 0) && node.admits(&first, MOST / 2, 0));
    }

    #[test]
    fn after_a_disconnection_active_clients_and_known_readers_come_first() {
        let mut node = Node::new();
        let [idle, active, other] = [(); 3].map(|()| node.client());
        let unread = idle.unread(MOST);
        node.starve(&other, IDLE_MILLIS, || {});
        active.note_call();
        node.starve(&active, 100, || {});
        unread.set(MOST / 4);
        assert!(!node.admits(&other, MOST / 2, 0) && node.admits(&active, MOST / 2, 0));
        unread.set(MOST / 4 * 3);
        assert!(!node.admits(&active, MOST / 4, 0));
        active.note_read(MOST / 2);
        assert!(node.admits(&active, MOST / 4, 0));
    }

    #[test]
    fn small_answers_only_wait_on_a_connection_that_has_helped_to_overrun_the_memory() {
        let node = Node::new();
        let (idle, reader) = (node.client(), node.client());
        let unread = idle.unread(2 * MOST);
        assert!(idle.admits(SMALL_BYTES) && !idle.admits(SMALL_BYTES + 1) && reader.admits_any_size());
        unread.set(3 * MOST);
        assert!(!idle.admits(SMALL_BYTES) && idle.admits(TINY_BYTES));
        assert!(reader.admits(SMALL_BYTES) && !reader.admits_any_size());
    }

    #[test]
    fn answers_that_are_half_made_do_not_wait_for_each_other() {
        let node = Node::new();
        let clients = [(); 3].map(|()| node.client());
        let mut growing: Vec<_> = clients.iter().map(|client| (client, client.reservation())).collect();
        while !growing.is_empty() {
            let grows = |(client, of): &&(&Responses, Arc<Unread>)| {
                client.reserve(of, of.bytes(), of.bytes() + MOST / 10)
            };
            assert!(growing.iter().filter(grows).count() > 0);
            assert!(node.0.bytes() <= 6 * MOST);
            growing.retain(|(_, reservation)| reservation.bytes() < 4 * MOST);
        }
    }
}
