//! Limits the memory held by partially received requests.

use std::future::pending;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use access::Audience;
use bytes::Bytes;
use futures_util::FutureExt;
use http_body::{Body, Frame, SizeHint};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Sleep, sleep, timeout};
use tonic::Status;

use super::MemoryBudget;
use super::unpacked::{Shape, Unpacked};
use crate::errors;

/// A message that takes longer than this to arrive is refused, to make room for others.
const LONGEST: Duration = Duration::from_secs(30);
/// The length of the prefix of each message: a compression flag, and the length of the message.
const PREFIX: u32 = 5;
/// Messages up to this size are not checked for how much memory they take when decoded.
const SMALL_BYTES: u32 = 256 << 10;
/// The limit for the messages that anybody may send to the port for peers, where none waits for room. They have no
/// fields yet.
const PUBLIC_BYTES: usize = 4 << 10;

/// The methods that take any number of messages. All others take one.
const CLIENT_STREAMS: [&str; 7] = [
    "/kvcluster.v1.Kv/Batch",
    "/kvcluster.peer.v1.Forward/Batch",
    "/kvcluster.peer.v1.Raft/Send",
    "/etcdserverpb.Lease/LeaseKeepAlive",
    "/etcdserverpb.Watch/Watch",
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];

/// Limits the memory held by messages that have arrived in part, on all connections. Without it, clients that begin
/// many large messages and finish none could fill the memory, because no other limit counts a request before it is
/// complete. While there is no room, the node stops reading from clients, which cannot send any more then.
#[derive(Clone, Debug)]
pub struct RequestMemory {
    /// `None` if messages never wait for room.
    budget: Option<MemoryBudget>,
    longest: Duration,
    /// The maximum size of a message, and also of the additional memory that it takes when decoded.
    most: usize,
    /// Returns the error for a message of a size above a limit.
    too_large: fn(usize, usize) -> Status,
}

impl RequestMemory {
    /// Creates a limit of `bytes` for all messages together. A single message counts for at most a quarter of it, so
    /// that others can pass. A message is refused if its size, or the additional memory for decoding it, exceeds
    /// `most`.
    #[must_use]
    pub fn new(bytes: usize, most: usize) -> Self {
        Self {
            budget: Some(MemoryBudget::new(bytes)),
            longest: LONGEST,
            most,
            too_large: errors::message_too_large,
        }
    }

    /// Creates a limit for peers. Their messages never wait, but are refused if they exceed `most`.
    #[must_use]
    pub fn of_peers(most: usize) -> Self {
        Self { budget: None, longest: LONGEST, most, too_large: errors::message_too_large }
    }

    /// Returns the same memory, for a port with its own limit on messages, and its own error.
    pub(crate) fn with_limit(&self, most: usize, too_large: fn(usize, usize) -> Status) -> Self {
        Self { most, too_large, ..self.clone() }
    }

    /// Returns the number of bytes that are still missing.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.budget.as_ref().map_or(0, MemoryBudget::taken)
    }

    /// Wraps the body of a call of the method at `path`, and reads it only while there is room for its messages.
    pub(crate) fn bounded<B>(&self, body: B, path: &str) -> Bounded<B> {
        let (messages, is_stream) = (Messages::new(Shape::of(path)), CLIENT_STREAMS.contains(&path));
        let is_public = self.budget.is_none() && Audience::of(path) == Some(Audience::Everybody);
        let most = if is_public { self.most.min(PUBLIC_BYTES) } else { self.most };
        let request_memory = Self { most, ..self.clone() };
        // A restore may take any time on the port for peers.
        let must_end = !is_stream && (self.budget.is_some() || is_public);
        Bounded { body, request_memory, messages, is_stream, must_end, reservation: None, deadline: None }
    }

    /// Returns how long a message may take to arrive.
    pub(crate) fn longest(&self) -> Duration {
        self.longest
    }

    #[cfg(test)]
    pub(crate) fn with_short_timeout(self) -> Self {
        Self { longest: Duration::from_millis(10), ..self }
    }

    /// Requests room for `bytes`.
    pub(crate) fn reservation(&self, bytes: u32) -> Option<Reservation> {
        let budget = self.budget.clone()?;
        let bytes = bytes.min(budget.most() / 4);
        let (grant, granted) = oneshot::channel();
        let hold = async move {
            let _taken = budget.take(bytes).await;
            // If the receiver is gone, this task is about to be aborted.
            let _ = grant.send(());
            pending::<()>().await;
        };
        Some(Reservation {
            granted: Some(granted),
            held: tokio::spawn(timeout(self.longest, hold).map(drop)),
        })
    }
}

/// The room of one message. It is released when this is dropped, or when the message is late. A task does that,
/// because a stream is not polled while its client does not read.
pub(crate) struct Reservation {
    /// `None` once the room is granted.
    granted: Option<oneshot::Receiver<()>>,
    held: JoinHandle<()>,
}

impl Reservation {
    /// Returns the error for a message that is late.
    pub(crate) fn late() -> Status {
        Status::deadline_exceeded(
            "a message took too long to arrive: send smaller messages, or fewer at a time",
        )
    }

    /// Waits until the room is granted. Returns false if the message is late.
    pub(crate) fn poll(&mut self, context: &mut Context<'_>) -> Poll<bool> {
        if self.held.poll_unpin(context).is_ready() {
            return Poll::Ready(false);
        }
        let Some(granted) = &mut self.granted else { return Poll::Ready(true) };
        let is_granted = ready!(granted.poll_unpin(context)).is_ok();
        self.granted = None;
        Poll::Ready(is_granted)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.held.abort();
    }
}

/// The position of a body within its messages.
struct Messages {
    shape: &'static Shape,
    /// The decoded size of the current message, if it is large.
    unpacked: Option<Box<Unpacked>>,
    /// The part of a prefix that has arrived.
    prefix: u64,
    /// The number of bytes in `prefix`.
    known: u32,
    /// The length of the current message.
    length: u32,
    /// The number of its bytes that are still missing.
    left: u32,
    /// The number of messages whose prefix has arrived.
    begun: u64,
}

impl Messages {
    fn new(shape: &'static Shape) -> Self {
        Self { shape, unpacked: None, prefix: 0, known: 0, length: 0, left: 0, begun: 0 }
    }

    /// Advances by `data`.
    fn read(&mut self, mut data: &[u8]) {
        loop {
            let (of_message, others) = data.split_at(data.len().min(self.left as usize));
            self.left -= of_message.len() as u32;
            if let Some(unpacked) = &mut self.unpacked {
                unpacked.read(of_message);
            }
            let Some((byte, rest)) = others.split_first() else { return };
            data = rest;
            self.prefix = self.prefix << 8 | u64::from(*byte);
            self.known += 1;
            if self.known == PREFIX {
                // The last four bytes of the prefix are the length.
                self.length = self.prefix as u32;
                self.left = self.length;
                self.unpacked = (self.left > SMALL_BYTES).then(|| Box::new(Unpacked::new(self.shape)));
                (self.prefix, self.known, self.begun) = (0, 0, self.begun + 1);
            }
        }
    }
}

/// A body that is read only while there is room. See [`RequestMemory::bounded`].
pub(crate) struct Bounded<B> {
    body: B,
    request_memory: RequestMemory,
    messages: Messages,
    /// Whether the method takes any number of messages.
    is_stream: bool,
    /// Whether the request has a limited time to end.
    must_end: bool,
    /// The room of a message that did not arrive at once.
    reservation: Option<Reservation>,
    /// When the request of a method that takes one message must have ended. Most arrive at once, and need no timer.
    deadline: Option<Pin<Box<Sleep>>>,
}

impl<B> Bounded<B> {
    /// Becomes ready once a request has waited too long for its end.
    fn poll_deadline(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if !self.must_end {
            return Poll::Pending;
        }
        self.deadline.get_or_insert_with(|| Box::pin(sleep(self.request_memory.longest))).poll_unpin(context)
    }

    /// Requests or releases room after `data` has arrived.
    fn arrived(&mut self, data: &[u8]) -> Result<(), Status> {
        let earlier = self.messages.begun;
        self.messages.read(data);
        if !self.is_stream && self.messages.begun > 1 {
            return Err(Status::internal("the request has more than one message, but the method takes one"));
        }
        let (length, most) = (self.messages.length as usize, self.request_memory.most);
        if length > most {
            // gRPC would refuse it too, but without the detail that other errors have.
            return Err((self.request_memory.too_large)(length, most));
        }
        // The only message of a call keeps its room, because it is not executed before the request has ended.
        if self.messages.left == 0 && self.is_stream {
            self.reservation = None;
        } else if self.messages.left > 0 && self.messages.begun > earlier {
            self.reservation = self.request_memory.reservation(self.messages.left);
        }
        let unpacked = self.messages.unpacked.as_ref().map_or(0, |unpacked| unpacked.bytes());
        if unpacked > most { Err(errors::too_many_parts(unpacked, most)) } else { Ok(()) }
    }
}

impl<B: Body<Data = Bytes, Error = Status> + Unpin> Body for Bounded<B> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if let Some(reservation) = &mut self.reservation
            && !ready!(reservation.poll(context))
        {
            self.reservation = None;
            return Poll::Ready(Some(Err(Reservation::late())));
        }
        let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) else {
            return self.poll_deadline(context).map(|()| Some(Err(Reservation::late())));
        };
        if let Some(Ok(frame)) = &frame
            && let Some(data) = frame.data_ref()
        {
            self.arrived(data)?;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeSet, VecDeque};

    use futures_util::future::poll_fn;
    use prost_reflect::{DescriptorPool, MethodDescriptor};

    use super::*;

    const WRITE: &str = "/kvcluster.v1.Kv/Write";

    /// A body that stays pending after these parts.
    struct Parts(VecDeque<Bytes>);

    impl Body for Parts {
        type Data = Bytes;
        type Error = Status;

        fn poll_frame(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
            self.0.pop_front().map_or(Poll::Pending, |part| Poll::Ready(Some(Ok(Frame::data(part)))))
        }
    }

    /// Creates messages of these lengths, in parts of `size` bytes.
    fn parts(lengths: &[u32], size: usize) -> Parts {
        let mut bytes = Vec::new();
        for length in lengths {
            bytes.push(0);
            bytes.extend(length.to_be_bytes());
            bytes.resize(bytes.len() + *length as usize, 7);
        }
        Parts(bytes.chunks(size).map(Bytes::copy_from_slice).collect())
    }

    fn bounded(request_memory: &RequestMemory, parts: Parts) -> Bounded<Parts> {
        request_memory.bounded(parts, WRITE)
    }

    async fn next(body: &mut Bounded<Parts>) -> Result<usize, Status> {
        let frame = poll_fn(|context| Pin::new(&mut *body).poll_frame(context)).await;
        frame.unwrap().map(|frame| frame.data_ref().unwrap().len())
    }

    /// Returns as many bodies as there is room for, each with the first two parts of a message.
    async fn large(request_memory: &RequestMemory) -> Vec<Bounded<Parts>> {
        let mut bodies = Vec::new();
        for _ in 0..4 {
            let mut body =
                bounded(request_memory, Parts(parts(&[5_000], 100).0.into_iter().take(2).collect()));
            next(&mut body).await.unwrap();
            next(&mut body).await.unwrap();
            bodies.push(body);
        }
        bodies
    }

    #[tokio::test]
    async fn room_is_taken_for_missing_bytes_until_they_arrive() {
        let request_memory = RequestMemory::new(1_000, usize::MAX);
        // The last message begins in the first part.
        let mut body = request_memory.bounded(parts(&[10, 0, 150], 64), "/kvcluster.v1.Kv/Batch");
        next(&mut body).await.unwrap();
        next(&mut body).await.unwrap();
        assert_eq!(request_memory.bytes(), 150 - (64 - 25));
        next(&mut body).await.unwrap();
        assert!(timeout(LONGEST, request_memory.budget.unwrap().take(1_000)).await.is_ok());
    }

    #[test]
    fn messages_are_tracked_however_they_are_split() {
        for size in 1..200 {
            let mut messages = Messages::new(Shape::of(""));
            parts(&[10, 0, 150, 1], size).0.iter().for_each(|part| messages.read(part));
            assert_eq!((messages.left, messages.known, messages.begun), (0, 0, 4), "{size}");
        }
    }

    #[tokio::test]
    async fn a_request_that_never_ends_is_refused_wherever_it_stops() {
        // The size of the parts, and how many arrive: nothing, a part of the prefix or the message, or all of it.
        let stops = [(100, 0), (2, 1), (100, 1), (100, 2), (1_000, 1)];
        let request_memory = RequestMemory::new(1_000, usize::MAX).with_short_timeout();
        for (size, count) in stops {
            let mut body =
                bounded(&request_memory, Parts(parts(&[150], size).0.into_iter().take(count).collect()));
            let late = loop {
                if let Err(late) = timeout(LONGEST, next(&mut body)).await.expect("it waits for ever") {
                    break late;
                }
            };
            assert_eq!(late.code(), tonic::Code::DeadlineExceeded);
        }
    }

    #[tokio::test]
    async fn the_only_message_of_a_request_keeps_its_room_until_the_request_ends() {
        let request_memory = RequestMemory::new(1_000, usize::MAX);
        let mut body = bounded(&request_memory, parts(&[150], 100));
        next(&mut body).await.unwrap();
        next(&mut body).await.unwrap();
        tokio::task::yield_now().await;
        assert_eq!(request_memory.bytes(), 55);
    }

    #[tokio::test]
    async fn a_stranger_on_the_port_for_peers_has_to_end_its_request() {
        let peers = RequestMemory::of_peers(usize::MAX).with_short_timeout();
        let mut body = peers.bounded(parts(&[10], 100), "/kvcluster.v1.Cluster/GetCluster");
        next(&mut body).await.unwrap();
        let late = timeout(LONGEST, next(&mut body)).await.expect("it waits for ever");
        assert_eq!(late.unwrap_err().code(), tonic::Code::DeadlineExceeded);
    }

    #[tokio::test]
    async fn streams_and_peers_may_be_silent() {
        let (clients, peers) = (RequestMemory::new(1_000, usize::MAX), RequestMemory::of_peers(usize::MAX));
        for (port, path) in
            [(clients.with_short_timeout(), "/kvcluster.v1.Kv/Batch"), (peers.with_short_timeout(), WRITE)]
        {
            let mut body = port.bounded(parts(&[10], 100), path);
            next(&mut body).await.unwrap();
            assert!(timeout(3 * port.longest, next(&mut body)).await.is_err());
        }
    }

    #[tokio::test]
    async fn a_second_message_is_refused_if_the_method_takes_one() {
        let request_memory = RequestMemory::new(1_000, usize::MAX);
        let refused = next(&mut bounded(&request_memory, parts(&[3, 0], 100))).await.unwrap_err();
        assert!(refused.message().contains("more than one message"), "{refused:?}");
    }

    #[test]
    fn all_methods_that_take_a_stream_are_listed() {
        let reflection = [
            tonic_reflection::pb::v1::FILE_DESCRIPTOR_SET,
            tonic_reflection::pb::v1alpha::FILE_DESCRIPTOR_SET,
        ];
        let others = [proto::DESCRIPTORS, etcd_proto::DESCRIPTORS, tonic_health::pb::FILE_DESCRIPTOR_SET];
        let mut streams = BTreeSet::new();
        for descriptors in reflection.into_iter().chain(others) {
            for service in DescriptorPool::decode(descriptors).unwrap().services() {
                let methods = service.methods().filter(MethodDescriptor::is_client_streaming);
                streams.extend(methods.map(|method| format!("/{}/{}", service.full_name(), method.name())));
            }
        }
        assert_eq!(streams, CLIENT_STREAMS.map(String::from).into());
    }

    #[tokio::test]
    async fn without_room_only_small_messages_are_read() {
        let request_memory = RequestMemory::new(400, usize::MAX);
        let large = large(&request_memory).await;
        let mut last = bounded(&request_memory, parts(&[200], 100));
        assert_eq!(next(&mut last).await.unwrap(), 100);
        assert!(next(&mut last).now_or_never().is_none(), "it was read without room");
        assert_eq!(next(&mut bounded(&request_memory, parts(&[50], 100))).await.unwrap(), 55);
        drop(large);
        assert_eq!(next(&mut last).await.unwrap(), 100);
    }

    #[tokio::test]
    async fn stalled_messages_release_their_room() {
        let patient = RequestMemory::new(400, usize::MAX);
        let stalled = large(&patient.clone().with_short_timeout()).await;
        // Nothing polls them in the meantime.
        let mut last = bounded(&patient, parts(&[200], 100));
        next(&mut last).await.unwrap();
        assert_eq!(next(&mut last).await.unwrap(), 100);
        for mut body in stalled {
            let late = next(&mut body).await.unwrap_err();
            assert_eq!(late.code(), tonic::Code::DeadlineExceeded);
        }
    }

    #[tokio::test]
    async fn strangers_cannot_send_large_messages_to_the_port_for_peers() {
        let request_memory = RequestMemory::of_peers(4 << 20);
        let body = |path| request_memory.bounded(parts(&[1 << 20], 100), path);
        next(&mut body("/kvcluster.peer.v1.Snapshot/Fetch")).await.unwrap();
        let refused = next(&mut body("/kvcluster.v1.Cluster/GetCluster")).await.unwrap_err();
        assert!(refused.message().contains("1048576"), "{refused:?}");
    }

    #[tokio::test]
    async fn a_message_that_decodes_to_too_much_is_refused_early() {
        let request_memory = RequestMemory::of_peers(1 << 20);
        let mut message = vec![0];
        message.extend((1_u32 << 20).to_be_bytes());
        // Empty operations.
        message.extend([0x12, 0].repeat(1 << 15));
        let mut body =
            bounded(&request_memory, Parts(message.chunks(1_000).map(Bytes::copy_from_slice).collect()));
        let refused = loop {
            if let Err(refused) = next(&mut body).await {
                break refused;
            }
        };
        assert!(refused.message().contains("1048576"), "{refused:?}");
    }
}
