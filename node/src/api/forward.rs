//! Receives requests that other nodes forward.

use proto::peer::v1::ForwardRequest;
use proto::peer::v1::forward_server::Forward;
use proto::v1::BatchResponse;
use tonic::{Request, Response, Status, Streaming};

use super::batch::Batches;
use super::executor::Executor;
use crate::net::Streamed;
use crate::transport::{DETOUR, RECEIVER, receiver};

/// Implements `kvcluster.peer.v1.Forward`.
pub struct ForwardService {
    executor: Executor,
    passing_on: Executor,
}

impl ForwardService {
    /// Serves requests with an executor that does not forward them again. Those on a detour go to `passing_on`, which
    /// forwards them but takes no detour itself, so that none goes in circles.
    #[must_use]
    pub fn new(executor: Executor, passing_on: Executor) -> Self {
        Self { executor, passing_on }
    }
}

#[tonic::async_trait]
impl Forward for ForwardService {
    type BatchStream = Streamed<BatchResponse>;

    async fn batch(
        &self,
        request: Request<Streaming<ForwardRequest>>,
    ) -> Result<Response<Self::BatchStream>, Status> {
        let meant = request.metadata().get(RECEIVER).and_then(|receiver| receiver.to_str().ok());
        let me = self.executor.member().map(|(cluster, node)| receiver(cluster, node));
        if meant.is_none() || meant != me.as_deref() {
            let (meant, me) =
                (meant.unwrap_or("missing"), me.as_deref().unwrap_or("a node without a cluster"));
            return Err(Status::failed_precondition(format!(
                "{RECEIVER} is {meant}, but this is {me}: the address leads to another node"
            )));
        }
        let executor =
            if request.metadata().contains_key(DETOUR) { &self.passing_on } else { &self.executor };
        Batches::respond(executor, request, |forwarded| forwarded)
    }
}
