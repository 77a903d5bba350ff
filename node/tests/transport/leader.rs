//! A leader that is controlled by a test.

use std::pin::Pin;

use futures_util::Stream;
use proto::peer::v1::ForwardRequest;
use proto::peer::v1::forward_server::{Forward, ForwardServer};
use proto::v1::{BatchItem, BatchResponse, BatchResult};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::service::Routes;
use tonic::{Request, Response, Status, Streaming};

use crate::transport::server::Server;

pub struct Leader {
    pub server: Server,
    sessions: UnboundedReceiver<Session>,
}

/// A stream of requests. Dropping it ends the stream.
pub struct Session {
    requests: Streaming<ForwardRequest>,
    read: Vec<BatchItem>,
    responses: UnboundedSender<Result<BatchResponse, Status>>,
}

impl Leader {
    pub fn start() -> Self {
        let (accept, sessions) = unbounded_channel();
        let service = ForwardServer::new(Accepting(accept)).max_decoding_message_size(16 << 20);
        Self { server: Server::start(Routes::new(service)), sessions }
    }

    /// Returns the next stream. It is only read by [`Session::next`].
    pub async fn accept(&mut self) -> Session {
        self.sessions.recv().await.unwrap()
    }
}

impl Session {
    /// Returns the next request, or `None` if the stream has ended.
    pub async fn next(&mut self) -> Option<BatchItem> {
        while self.read.is_empty() {
            self.read = self.requests.message().await.ok()??.items;
        }
        Some(self.read.remove(0))
    }

    /// Ends the responses, but goes on reading.
    pub fn stop_answering(&mut self) {
        self.responses = unbounded_channel().0;
    }

    pub fn respond(&self, results: Vec<BatchResult>) {
        self.responses.send(Ok(BatchResponse { results })).unwrap();
    }
}

struct Accepting(UnboundedSender<Session>);

#[tonic::async_trait]
impl Forward for Accepting {
    type BatchStream = Pin<Box<dyn Stream<Item = Result<BatchResponse, Status>> + Send>>;

    async fn batch(
        &self,
        request: Request<Streaming<ForwardRequest>>,
    ) -> Result<Response<Self::BatchStream>, Status> {
        let (responses, told) = unbounded_channel();
        let session = Session { requests: request.into_inner(), read: Vec::new(), responses };
        self.0.send(session).map_err(|_| Status::unavailable("the test is over"))?;
        Ok(Response::new(Box::pin(UnboundedReceiverStream::new(told))))
    }
}
