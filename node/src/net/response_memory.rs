//! Limits the memory held by answers that clients have not read.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::{Frame, SizeHint};
use prost::Message;
use tokio::sync::OwnedSemaphorePermit;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::{Response, Status};

use crate::errors;

/// Answers up to this size are not counted, which costs nothing. A connection can leave a few of them unread on each
/// of its 256 streams, and the number of connections is limited.
const SMALL_BYTES: usize = 16 << 10;

/// An answer with memory of its own is passed to the connection in slices of this size.
const SLICE_BYTES: usize = 256 << 10;

/// If no more than this is unread on a connection or stream, its client is considered to be reading.
pub(crate) const SHARE_BYTES: usize = 64 << 10;

/// The unread answers of all clients together, on streams and on their way to connections.
#[derive(Debug)]
pub struct ResponseMemory {
    bytes: AtomicUsize,
    most: usize,
}

impl ResponseMemory {
    /// Creates a limit of `most` bytes. Beyond it, each stream and call still has a small share, so that small
    /// answers are never refused, however much other clients leave unread.
    #[must_use]
    pub fn new(most: usize) -> Self {
        Self { bytes: AtomicUsize::new(0), most }
    }

    /// Returns the number of bytes that are unread.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }
}

/// The unread answers on one connection; cheap to clone.
///
/// Clients that read nothing can fill three quarters of the memory with answers on streams, and another eighth with
/// answers to single calls. The rest is for connections on which nothing else is unread, so a client that reads gets
/// its next answer.
#[derive(Clone, Debug)]
pub struct Answers(Arc<Own>);

#[derive(Debug)]
struct Own {
    all: Arc<ResponseMemory>,
    bytes: AtomicUsize,
    /// How often answers were read or dropped.
    read: AtomicUsize,
    /// The number of answers that have memory of their own.
    apart: AtomicUsize,
}

impl Answers {
    /// Creates the state of a new connection.
    #[must_use]
    pub fn new(all: &Arc<ResponseMemory>) -> Self {
        let (bytes, read, apart) = Default::default();
        Self(Arc::new(Own { all: Arc::clone(all), bytes, read, apart }))
    }

    fn bytes(&self) -> usize {
        self.0.bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn add(&self, bytes: usize) {
        self.0.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.0.all.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn remove(&self, bytes: usize) {
        self.0.read.fetch_add(1, Ordering::Relaxed);
        self.0.bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.0.all.bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Returns whether there is room for an answer on a stream, or to a single call. If nothing else is unread, any
    /// answer has room.
    pub(crate) fn has_room(&self, bytes: usize, on_stream: bool) -> bool {
        bytes <= self.room(on_stream)
    }

    /// Returns whether an answer to a single call can be sent now. Small ones always can.
    pub(crate) fn admits(&self, bytes: usize) -> bool {
        bytes <= SMALL_BYTES || self.has_room(bytes, false)
    }

    /// Returns whether a stream may make another answer, whose size it does not know yet.
    pub(crate) fn may_stream(&self) -> bool {
        self.bytes() <= SHARE_BYTES || self.has_room(SHARE_BYTES, true)
    }

    /// Returns how large the next answer on a stream may be. Small ones always have room.
    pub(crate) fn room_on_stream(&self) -> usize {
        // The other half is for the encoding.
        self.room(true).max(SMALL_BYTES / 2)
    }

    fn room(&self, on_stream: bool) -> usize {
        let (present, most) = (self.0.all.bytes(), self.0.all.most);
        let most = match on_stream {
            _ if self.bytes() <= SHARE_BYTES => most,
            true => most - most / 4,
            false => most - most / 8,
        };
        if present == 0 { usize::MAX } else { most.saturating_sub(present) }
    }

    /// Returns whether so much memory is in use that clients with unread answers should not send more requests.
    pub(crate) fn is_half_full(&self) -> bool {
        self.0.all.bytes() >= self.0.all.most / 2
    }

    /// Returns whether this client has read nothing since the last call, while others need the memory. `seen` keeps
    /// how often it had read by then.
    pub(crate) fn are_abandoned(&self, seen: &mut Option<usize>) -> bool {
        let read = Some(self.0.read.load(Ordering::Relaxed));
        let is_idle = std::mem::replace(seen, read) == read;
        let has_one_apart = self.0.apart.load(Ordering::Relaxed) > 0;
        is_idle && (has_one_apart || self.bytes() > SHARE_BYTES && self.is_half_full())
    }

    /// Returns the answer to a call, or refuses it if it is large and there is no room. Nothing is lost then: large
    /// answers only belong to reads, and to writes whose condition failed.
    pub(crate) fn answer<T: Message>(&self, answer: T) -> Result<Response<T>, Status> {
        match answer.encoded_len() {
            ..=SMALL_BYTES => Ok(Response::new(answer)),
            size if self.has_room(size, false) => Ok(self.count(answer)),
            _ => Err(errors::status(errors::unread_answers())),
        }
    }

    /// Like [`Answers::count`], but a large answer counts from now on, and not only once it is encoded.
    pub(crate) fn hold<T: Message>(&self, answer: T) -> Response<T> {
        let bytes = answer.encoded_len();
        if bytes <= SMALL_BYTES {
            return Response::new(answer);
        }
        self.add(bytes);
        let mut answer = self.count(answer);
        answer.extensions_mut().insert(Arc::new(Held { bytes, answers: self.clone() }));
        answer
    }

    /// Like [`Answers::count`], for an answer that is too large for this memory and has its own `room`. Only the slices
    /// on their way count here, so other answers pass between them.
    pub(crate) fn hold_apart<T>(&self, answer: T, room: Arc<OwnedSemaphorePermit>) -> Response<T> {
        self.0.apart.fetch_add(1, Ordering::Relaxed);
        let mut answer = self.count(answer);
        answer.extensions_mut().insert(Arc::new(Apart { _room: room, answers: self.clone() }));
        answer
    }

    /// Marks an answer, so that [`counted`] counts its large pieces.
    pub(crate) fn count<T>(&self, answer: T) -> Response<T> {
        let mut answer = Response::new(answer);
        answer.extensions_mut().insert(self.clone());
        answer
    }
}

/// Counts the large pieces of a marked answer until they are written to the connection.
pub(crate) fn counted(mut answer: http::Response<Body>) -> http::Response<Body> {
    match answer.extensions_mut().remove::<Answers>() {
        Some(answers) => {
            let (held, apart) = (answer.extensions_mut().remove(), answer.extensions_mut().remove());
            answer.map(|body| Body::new(Counted { body, answers, held, apart, rest: Bytes::new() }))
        }
        None => answer,
    }
}

struct Counted {
    body: Body,
    answers: Answers,
    held: Option<Arc<Held>>,
    apart: Option<Arc<Apart>>,
    /// What is left of an answer that is passed on in slices.
    rest: Bytes,
}

/// The memory of an answer that has its own.
struct Apart {
    _room: Arc<OwnedSemaphorePermit>,
    answers: Answers,
}

impl Drop for Apart {
    fn drop(&mut self) {
        self.answers.0.apart.fetch_sub(1, Ordering::Relaxed);
    }
}

/// An answer that is not encoded yet.
struct Held {
    bytes: usize,
    answers: Answers,
}

impl Drop for Held {
    fn drop(&mut self) {
        self.answers.remove(self.bytes);
    }
}

/// A piece of an answer. The connection takes all of it at once, however little the client allows it to send, so the
/// piece itself has to be counted.
struct Piece {
    data: Bytes,
    answers: Answers,
}

impl Counted {
    /// Returns the next piece of `data`, and keeps the rest.
    fn first_piece(&mut self, mut data: Bytes) -> Bytes {
        if self.apart.is_none() {
            return self.count(data);
        }
        // A copy, because the last slices would keep the whole answer in memory after its room is released.
        let slice = Bytes::copy_from_slice(&data.split_to(data.len().min(SLICE_BYTES)));
        self.rest = data;
        self.count(slice)
    }

    fn count(&self, data: Bytes) -> Bytes {
        if data.len() <= SMALL_BYTES {
            return data;
        }
        self.answers.add(data.len());
        Bytes::from_owner(Piece { data, answers: self.answers.clone() })
    }
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        self.answers.remove(self.data.len());
    }
}

impl http_body::Body for Counted {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = match std::mem::take(&mut self.rest) {
            rest if rest.is_empty() => ready!(Pin::new(&mut self.body).poll_frame(context)),
            rest => Some(Ok(Frame::data(rest))),
        };
        let frame = frame.map(|frame| Ok(frame?.map_data(|data| self.first_piece(data))));
        self.held = None;
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        if self.apart.is_some() { SizeHint::default() } else { self.body.size_hint() }
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use http_body::Body as _;

    use super::*;

    #[tokio::test]
    async fn a_large_piece_counts_until_it_is_dropped() {
        let response_memory = Arc::new(ResponseMemory::new(usize::MAX));
        for (bytes, counts) in [(SMALL_BYTES, 0), (SMALL_BYTES + 1, SMALL_BYTES + 1)] {
            let mut answer = http::Response::new(Body::new(axum::body::Body::from(vec![7; bytes])));
            answer.extensions_mut().insert(Answers::new(&response_memory));
            let mut body = counted(answer).into_body();
            let frame = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await;
            let piece = frame.unwrap().unwrap().into_data().unwrap();
            // The connection does the same after the last piece.
            drop(body);
            assert_eq!((piece.len(), response_memory.bytes()), (bytes, counts));
            drop(piece);
            assert_eq!(response_memory.bytes(), 0);
        }
    }

    #[tokio::test]
    async fn an_answer_with_its_own_room_counts_only_in_slices() {
        let (memory, room) = (Arc::new(ResponseMemory::new(usize::MAX)), crate::net::Room::new(1));
        let answers = Answers::new(&memory);
        let (_, (), extensions) = answers.hold_apart((), Arc::new(room.try_take(1).unwrap())).into_parts();
        let mut answer = http::Response::new(Body::new(axum::body::Body::from(vec![7; 3 * SLICE_BYTES])));
        *answer.extensions_mut() = extensions;
        let (mut body, mut seen) = (counted(answer).into_body(), None);
        for _ in 0..3 {
            let slice = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await;
            assert_eq!((memory.bytes(), room.taken()), (SLICE_BYTES, 1));
            drop(slice);
            assert!(!answers.are_abandoned(&mut seen), "it reads");
        }
        assert!(body.is_end_stream() && answers.are_abandoned(&mut seen));
        drop(body);
        assert!(room.taken() == 0 && !answers.are_abandoned(&mut seen));
    }

    #[test]
    fn idle_clients_leave_room_for_others() {
        let response_memory = Arc::new(ResponseMemory::new(1_000_000));
        let mut idle = Vec::new();
        for on_stream in [true, false] {
            let answers = Answers::new(&response_memory);
            while answers.has_room(1_000, on_stream) {
                answers.add(1_000);
            }
            assert!(!answers.has_room(1_000, true));
            idle.push(answers);
        }
        assert_eq!(response_memory.bytes(), 875_000);
        let reader = Answers::new(&response_memory);
        assert!(reader.has_room(125_000, true) && reader.has_room(125_000, false));
    }

    #[test]
    fn idle_readers_are_disconnected_only_if_others_need_the_memory() {
        let response_memory = Arc::new(ResponseMemory::new(1_000_000));
        let answers = Answers::new(&response_memory);
        let mut seen = None;
        answers.add(SHARE_BYTES + 1);
        assert!(!answers.are_abandoned(&mut seen), "it had no time to read yet");
        assert!(!answers.are_abandoned(&mut seen), "there is room for others");
        Answers::new(&response_memory).add(500_000);
        assert!(answers.are_abandoned(&mut seen));
        answers.remove(1);
        assert!(!answers.are_abandoned(&mut seen), "it has read");
    }
}
