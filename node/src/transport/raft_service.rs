//! Receives Raft messages from peers.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use proto::peer::v1::raft_server::Raft;
use proto::peer::v1::{Hello, RaftEnd, RaftFrame};
use raft::Header;
use store::store::NodeEnvelope;
use tokio::time::timeout;
use tonic::{Request, Response, Status, Streaming};

use super::failure_detector::FailureDetector;
use super::senders::TransportCounters;
use super::{AddressBook, address_check, hello};
use crate::config::Config;
use crate::errors::not_admitted;
use crate::guard::Call;
use crate::store_loop::Handle;

/// A stream without a hello for this long is closed, because its memory is reserved for peers.
const FIRST_FRAME: Duration = Duration::from_secs(3);
/// How often the guard is told the clock of a peer.
const CLOCK_PERIOD: Duration = Duration::from_millis(500);

/// Implements `kvcluster.peer.v1.Raft`.
pub struct RaftService {
    handle: Handle,
    book: AddressBook,
    counters: Arc<TransportCounters>,
    detector: FailureDetector,
}

impl RaftService {
    /// Passes messages to the store of `handle`, and addresses to `book`.
    #[must_use]
    pub fn new(handle: Handle, book: AddressBook, counters: Arc<TransportCounters>, config: &Config) -> Self {
        let detector = FailureDetector::new(handle.clone(), book.clone(), config);
        Self { handle, book, counters, detector }
    }

    fn refuse(&self, status: Status) -> Status {
        self.counters.refused.add(1);
        if let Some(times) = self.counters.strangers.count() {
            tracing::warn!(times, reason = status.message(), "refused a stream from a peer");
        }
        status
    }

    /// Checks the hello in the first frame, and returns the identities of both sides.
    async fn greet(&self, call: &Call, hello: &Hello) -> Result<Header, Status> {
        let header = hello::read(hello)
            .ok_or_else(|| Status::invalid_argument("the ids in the hello are malformed"))?;
        call.speaks_for(hello.from_node).map_err(not_admitted)?;
        self.recognise(&header)?;
        if call.is_by_member() {
            self.book.guard().called_with_tls(hello.policy_version);
        }
        self.meet(&header, hello).await?;
        self.handle.connected(header).await;
        Ok(header)
    }

    /// Checks that no other process speaks for the same node, and learns the addresses in the hello.
    async fn meet(&self, header: &Header, hello: &Hello) -> Result<(), Status> {
        address_check::check(header, hello, &self.book).await?;
        hello::learn(&hello.addresses, &header.from, &self.book);
        Ok(())
    }

    /// Decodes an envelope. It must come from a supported program, and have the sender and receiver of the hello.
    fn open(header: &Header, bytes: Bytes) -> Result<NodeEnvelope, Status> {
        let received = NodeEnvelope::decode(bytes)
            .map_err(|error| Status::invalid_argument(format!("invalid envelope: {error}")))?;
        received.check_version().map_err(|error| Status::failed_precondition(error.to_string()))?;
        if received.envelope.header != *header {
            return Err(Status::invalid_argument(
                "the sender or receiver of an envelope differs from the hello",
            ));
        }
        Ok(received)
    }

    /// Checks that the messages are meant for exactly this disk, as far as it knows its own identity.
    fn recognise(&self, header: &Header) -> Result<(), Status> {
        let identity = self.handle.summary().borrow().identity;
        if header.to.disk != identity.disk {
            let (meant, disk) = (header.to.disk.0, identity.disk.0);
            return Err(Status::failed_precondition(format!(
                "the stream is meant for disk {meant:032x}, but this is {disk:032x}"
            )));
        }
        match identity.member {
            Some(member) if member != (header.cluster, header.to.node) => {
                let (cluster, node) = member;
                Err(Status::failed_precondition(format!("this is node {node} of cluster {:032x}", cluster.0)))
            }
            _ => Ok(()),
        }
    }
}

#[tonic::async_trait]
impl Raft for RaftService {
    async fn send(&self, mut request: Request<Streaming<RaftFrame>>) -> Result<Response<RaftEnd>, Status> {
        let from = request.remote_addr();
        let mut call = Call::of(request.extensions_mut())?;
        let mut frames = request.into_inner();
        let first = timeout(FIRST_FRAME, frames.message()).await;
        let first = first.map_err(|_| self.refuse(Status::deadline_exceeded("no hello arrived in time")))?;
        let mut frame = first?.unwrap_or_default();
        let hello = frame.hello.take();
        let hello =
            hello.ok_or_else(|| self.refuse(Status::invalid_argument("the first frame has no hello")))?;
        let header = self.greet(&call, &hello).await.map_err(|status| self.refuse(status))?;
        if let Some(from) = from {
            self.book.see(header.from.node, from.ip());
        }
        let (mut hear_clock_at, mut watched) = (Instant::now(), None);
        loop {
            call.renew().map_err(|refusal| self.refuse(not_admitted(refusal)))?;
            if self.book.met_boot(header.from.node).is_some_and(|met| met != header.from.boot) {
                // Another process has introduced itself as the same node.
                self.meet(&header, &hello).await.map_err(|status| self.refuse(status))?;
            }
            hello::learn(&frame.addresses, &header.from, &self.book);
            self.counters.received.add(frame.envelopes.len() as u64);
            self.counters.received_bytes.add(frame.envelopes.iter().map(|bytes| bytes.len() as u64).sum());
            for bytes in frame.envelopes {
                let envelope = Self::open(&header, bytes).map_err(|status| self.refuse(status))?;
                if Instant::now() >= hear_clock_at {
                    self.book.guard().hear_clock(header.from.node, envelope.clock_millis);
                    hear_clock_at = Instant::now() + CLOCK_PERIOD;
                }
                // A stream without envelopes is only an introduction.
                let watched = watched.get_or_insert_with(|| self.detector.watch(header.from.node));
                watched.during(self.handle.receive(envelope)).await;
            }
            frame = match frames.message().await? {
                Some(RaftFrame { hello: Some(_), .. }) => {
                    return Err(self.refuse(Status::invalid_argument("a second hello")));
                }
                Some(next) => next,
                None => return Ok(Response::new(RaftEnd {})),
            };
        }
    }
}
