//! A mock node. It answers as scripted by the test, and records what it receives.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use kvcluster::{Builder, Client};
use prost::Message;
use proto::v1::batch_item::Request as Item;
use proto::v1::batch_result::Result as Answer;
use proto::v1::cluster_server::{Cluster, ClusterServer};
use proto::v1::kv_server::{Kv, KvServer};
use proto::v1::*;
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::transport::server::TcpIncoming;
use tonic::{Code, Request, Response, Status, Streaming};

/// How the node reacts to a request.
pub enum Act {
    /// It answers at once.
    Answer(Answer),
    /// It answers after this time.
    Late(Duration, Answer),
    /// It does not answer.
    Silence,
    /// It breaks the stream.
    Break,
}

/// The largest message that is accepted: the default of real nodes.
const MESSAGE_BYTES: usize = 16 << 20;

/// What a stream carries in a round trip, as on real nodes.
const WINDOW: u32 = 64 << 10;

type Script = dyn Fn(usize, &Item) -> Act + Send + Sync;

#[derive(Default)]
pub struct Seen {
    /// All requests, in the order in which they arrived.
    pub items: Vec<Item>,
    /// The number of streams that were opened.
    pub streams: usize,
    /// The number of requests in each message.
    pub messages: Vec<usize>,
    /// The number of calls of `GetRoutes`.
    pub route_questions: usize,
    /// The requests of all calls of `Watch`.
    pub watches: Vec<WatchRequest>,
}

impl Seen {
    /// Returns the attempts of all writes.
    pub fn attempts(&self) -> Vec<Attempt> {
        self.items.iter().filter_map(attempt).collect()
    }
}

#[derive(Clone)]
pub struct Node {
    pub address: SocketAddr,
    seen: Arc<Mutex<Seen>>,
    script: Arc<Script>,
    /// The response to `GetCluster`. If it is `None`, the call fails.
    cluster: Arc<Mutex<Option<GetClusterResponse>>>,
    routes: Arc<Mutex<GetRoutesResponse>>,
    /// What the next calls of `Watch` send.
    watches: Arc<Mutex<VecDeque<Vec<Watched>>>>,
}

impl Node {
    /// Starts a node. `script` gets the number of earlier requests and the request, and decides how the node reacts. It
    /// is not asked about sessions, which the node opens with the ids 1, 2, … and closes by itself.
    pub async fn start(script: impl Fn(usize, &Item) -> Act + Send + Sync + 'static) -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (seen, cluster) = (Arc::default(), Arc::new(Mutex::new(Some(GetClusterResponse::default()))));
        let (routes, watches) = Default::default();
        let node = Self { address, seen, script: Arc::new(script), cluster, routes, watches };
        let server = tonic::transport::Server::builder()
            .initial_stream_window_size(WINDOW)
            .add_service(KvServer::new(node.clone()).max_decoding_message_size(MESSAGE_BYTES))
            .add_service(ClusterServer::new(node.clone()));
        tokio::spawn(server.serve_with_incoming(TcpIncoming::from(listener).with_nodelay(Some(true))));
        node
    }

    /// Sets what the node says about the cluster from now on.
    pub fn says(&self, term: u64, leader: u64, members: &[(u64, SocketAddr)]) {
        self.says_of("", term, leader, members);
    }

    /// Like `says`, with the id of the cluster. The node rejects streams that are meant for any other cluster.
    pub fn says_of(&self, cluster: &str, term: u64, leader: u64, members: &[(u64, SocketAddr)]) {
        let member = |&(node, address): &(u64, SocketAddr)| ClusterMember {
            node,
            voter: true,
            client_address: address.to_string(),
        };
        let members = members.iter().map(member).collect();
        *self.cluster.lock().unwrap() = Some(GetClusterResponse {
            cluster_id: cluster.to_owned(),
            term,
            leader,
            members,
            ..Default::default()
        });
    }

    /// Makes the node say that the cluster has been split, and who leads from which key on.
    pub fn routes(&self, leaders: &[(&'static str, u64)]) {
        let mut routes = self.routes.lock().unwrap();
        routes.version += 1;
        routes.routes =
            leaders.iter().map(|&(start, leader)| Route { start: start.into(), leader }).collect();
    }

    /// Adds the script for one more call of `Watch`, whose stream then stays silent. Without a script, the node does not
    /// know that call.
    pub fn streams(&self, responses: impl IntoIterator<Item = Watched>) {
        self.watches.lock().unwrap().push_back(responses.into_iter().collect());
    }

    /// Makes `GetCluster` fail from now on.
    pub fn says_nothing(&self) {
        *self.cluster.lock().unwrap() = None;
    }

    pub fn seen<T>(&self, look: impl FnOnce(&Seen) -> T) -> T {
        look(&self.seen.lock().unwrap())
    }

    pub fn builder(&self) -> Builder {
        Client::builder([self.address.to_string()])
    }

    fn act(&self, item: Item) -> Act {
        let mut seen = self.seen.lock().unwrap();
        let act = match &item {
            Item::OpenSession(_) => {
                let opened = seen.items.iter().filter(|item| matches!(item, Item::OpenSession(_))).count();
                let session = 1 + opened as u64;
                let expires_after_millis = 3_600_000;
                Act::Answer(Answer::OpenSession(OpenSessionResponse { session, expires_after_millis }))
            }
            // Clients that are dropped may close their sessions at any time.
            Item::CloseSession(_) => Act::Answer(Answer::CloseSession(CloseSessionResponse {})),
            item => {
                let of_session = |item: &&Item| matches!(item, Item::OpenSession(_) | Item::CloseSession(_));
                let before = seen.items.iter().filter(|item| !of_session(item)).count();
                (self.script)(before, item)
            }
        };
        seen.items.push(item);
        act
    }

    async fn serve(self, mut items: Streaming<BatchRequest>, answers: mpsc::UnboundedSender<Sent>) {
        while let Ok(Some(request)) = items.message().await {
            self.seen.lock().unwrap().messages.push(request.items.len());
            let mut results = Vec::new();
            for BatchItem { id, request, .. } in request.items {
                match self.act(request.unwrap()) {
                    Act::Answer(response) => results.push(BatchResult { id, result: Some(response) }),
                    Act::Late(after, response) => {
                        let answers = answers.clone();
                        let results = vec![BatchResult { id, result: Some(response) }];
                        tokio::spawn(async move {
                            tokio::time::sleep(after).await;
                            answers.send(Ok(BatchResponse { results })).ok();
                        });
                    }
                    Act::Silence => {}
                    Act::Break => return,
                }
            }
            answers.send(Ok(BatchResponse { results })).ok();
        }
    }
}

/// Returns the attempt of a request, if it is a write.
pub fn attempt(item: &Item) -> Option<Attempt> {
    match item {
        Item::Put(put) => put.attempt,
        Item::ConditionalPut(put) => put.attempt,
        _ => None,
    }
}

/// Answers a put.
pub fn done() -> Act {
    Act::Answer(Answer::Put(PutResponse { timestamp: 9 }))
}

pub fn error(kind: error_detail::Kind) -> Act {
    Act::Answer(Answer::Error(ErrorDetail {
        message: "scripted by the test".into(),
        kind: Some(kind),
        ..ErrorDetail::default()
    }))
}

/// Returns the error of a whole call, with the same details as a real node.
pub fn status(kind: error_detail::Kind, message: &str) -> Status {
    let detail = ErrorDetail { message: message.into(), kind: Some(kind), ..ErrorDetail::default() };
    let mut rich = tonic_types::Status::default();
    rich.details.resize_with(1, Default::default);
    rich.details[0].type_url = "type.googleapis.com/kvcluster.v1.ErrorDetail".into();
    rich.details[0].value = detail.encode_to_vec();
    Status::with_details(Code::FailedPrecondition, message, rich.encode_to_vec().into())
}

type Sent = Result<BatchResponse, Status>;
pub type Watched = Result<WatchResponse, Status>;

fn unary<T>() -> Result<Response<T>, Status> {
    Err(Status::unimplemented("the client only uses Batch"))
}

#[tonic::async_trait]
impl Kv for Node {
    type BatchStream = Pin<Box<dyn Stream<Item = Sent> + Send>>;

    async fn batch(
        &self,
        request: Request<Streaming<BatchRequest>>,
    ) -> Result<Response<Self::BatchStream>, Status> {
        self.seen.lock().unwrap().streams += 1;
        let id = self.cluster.lock().unwrap().as_ref().map(|cluster| cluster.cluster_id.clone());
        if let (Some(id), Some(meant)) = (id, request.metadata().get(proto::MEANT_CLUSTER))
            && meant.as_bytes() != id.as_bytes()
        {
            return Err(status(error_detail::Kind::WrongCluster(WrongCluster::default()), "another cluster"));
        }
        let (sender, answers) = mpsc::unbounded_channel();
        tokio::spawn(self.clone().serve(request.into_inner(), sender));
        Ok(Response::new(Box::pin(UnboundedReceiverStream::new(answers))))
    }

    type WatchStream = Pin<Box<dyn Stream<Item = Watched> + Send>>;

    async fn watch(&self, request: Request<WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        self.seen.lock().unwrap().watches.push(request.into_inner());
        let script = self.watches.lock().unwrap().pop_front();
        let script = script.ok_or_else(|| Status::unimplemented("this version has no such method"))?;
        // The pause lets each response go out before an error ends the stream.
        let responses = stream::iter(script).then(|response| async {
            tokio::task::yield_now().await;
            response
        });
        Ok(Response::new(Box::pin(responses.chain(stream::pending()))))
    }

    async fn changes(&self, _: Request<ChangesRequest>) -> Result<Response<ChangesResponse>, Status> {
        unary()
    }
    async fn keep_alive(&self, _: Request<KeepAliveRequest>) -> Result<Response<KeepAliveResponse>, Status> {
        unary()
    }
    async fn get(&self, _: Request<GetRequest>) -> Result<Response<GetResponse>, Status> {
        unary()
    }
    async fn put(&self, _: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        unary()
    }
    async fn conditional_put(
        &self,
        _: Request<ConditionalPutRequest>,
    ) -> Result<Response<ConditionalPutResponse>, Status> {
        unary()
    }
    async fn delete(&self, _: Request<DeleteRequest>) -> Result<Response<DeleteResponse>, Status> {
        unary()
    }
    async fn delete_range(
        &self,
        _: Request<DeleteRangeRequest>,
    ) -> Result<Response<DeleteRangeResponse>, Status> {
        unary()
    }
    async fn scan(&self, _: Request<ScanRequest>) -> Result<Response<ScanResponse>, Status> {
        unary()
    }
    async fn write(&self, _: Request<WriteRequest>) -> Result<Response<WriteResponse>, Status> {
        unary()
    }
    async fn open_session(
        &self,
        _: Request<OpenSessionRequest>,
    ) -> Result<Response<OpenSessionResponse>, Status> {
        unary()
    }
    async fn begin(&self, _: Request<BeginRequest>) -> Result<Response<BeginResponse>, Status> {
        unary()
    }
    async fn claim(&self, _: Request<ClaimRequest>) -> Result<Response<ClaimResponse>, Status> {
        unary()
    }
    async fn release_claims(
        &self,
        _: Request<ReleaseClaimsRequest>,
    ) -> Result<Response<ReleaseClaimsResponse>, Status> {
        unary()
    }
    async fn hold(&self, _: Request<HoldRequest>) -> Result<Response<HoldResponse>, Status> {
        unary()
    }
    async fn release_hold(
        &self,
        _: Request<ReleaseHoldRequest>,
    ) -> Result<Response<ReleaseHoldResponse>, Status> {
        unary()
    }
    async fn raise_barrier(
        &self,
        _: Request<RaiseBarrierRequest>,
    ) -> Result<Response<RaiseBarrierResponse>, Status> {
        unary()
    }
    async fn stage(&self, _: Request<StageRequest>) -> Result<Response<StageResponse>, Status> {
        unary()
    }
    async fn resolve(&self, _: Request<ResolveRequest>) -> Result<Response<ResolveResponse>, Status> {
        unary()
    }
    async fn lock_rows(&self, _: Request<LockRowsRequest>) -> Result<Response<LockRowsResponse>, Status> {
        unary()
    }
    async fn renew_locks(
        &self,
        _: Request<RenewLocksRequest>,
    ) -> Result<Response<RenewLocksResponse>, Status> {
        unary()
    }
    async fn unlock_rows(
        &self,
        _: Request<UnlockRowsRequest>,
    ) -> Result<Response<UnlockRowsResponse>, Status> {
        unary()
    }
    async fn settle(&self, _: Request<SettleRequest>) -> Result<Response<SettleResponse>, Status> {
        unary()
    }
    async fn close_session(
        &self,
        _: Request<CloseSessionRequest>,
    ) -> Result<Response<CloseSessionResponse>, Status> {
        unary()
    }
}

#[tonic::async_trait]
impl Cluster for Node {
    async fn get_routes(&self, _: Request<GetRoutesRequest>) -> Result<Response<GetRoutesResponse>, Status> {
        self.seen.lock().unwrap().route_questions += 1;
        Ok(Response::new(self.routes.lock().unwrap().clone()))
    }

    async fn get_progress(
        &self,
        _: Request<GetProgressRequest>,
    ) -> Result<Response<GetProgressResponse>, Status> {
        let ranges = self.routes.lock().unwrap().routes.len() as u32;
        Ok(Response::new(GetProgressResponse { ranges, split: ranges > 1, ..GetProgressResponse::default() }))
    }

    async fn get_cluster(
        &self,
        _: Request<GetClusterRequest>,
    ) -> Result<Response<GetClusterResponse>, Status> {
        let response = self.cluster.lock().unwrap().clone();
        response.map(Response::new).ok_or_else(|| Status::unavailable("scripted by the test"))
    }
}
