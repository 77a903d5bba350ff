//! A fake node that reports whatever status a test sets.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use k8s_openapi::api::core::v1::Secret;
use operator::admin::PORT;
use proto::admin::v1 as pb;
use proto::admin::v1::admin_server::{Admin, AdminServer};
use proto::admin::v1::ranges_server::{Ranges, RangesServer};
use proto::admin::v1::security_server::{Security, SecurityServer};
use tls::certificates::files;
use tokio::io::DuplexStream;
use tokio::net::{TcpListener, TcpStream};
use tonic::transport::Server;
use tonic::{Request, Response, Status};

use crate::pass::api::FakeApi;
use crate::pass::world::ID;

#[derive(Clone)]
pub struct FakeNode {
    pub ip: IpAddr,
    status: Arc<Mutex<pb::NodeStatusResponse>>,
    /// The API server with its Secret, and the path of that.
    secret: Arc<Mutex<Option<(FakeApi, String)>>>,
    /// Whether it ignores its Secret, like a node whose pod does not mount it.
    pub lacks_tls: Arc<AtomicBool>,
    /// The number of connections without TLS so far.
    pub plain_connections: Arc<AtomicUsize>,
    pub policy: Arc<Mutex<pb::Policy>>,
    /// The last request to change the layout.
    pub layout: Arc<Mutex<Option<pb::SetLayoutRequest>>>,
    /// The last request to change regions and rules.
    pub regions: Arc<Mutex<Option<pb::SetRegionsRequest>>>,
    /// The last request to drain a member.
    pub drain: Arc<Mutex<Option<pb::DrainNodeRequest>>>,
    /// The last request to change members, which was refused.
    pub changes: Arc<Mutex<Option<pb::ChangeMembersRequest>>>,
}

impl FakeNode {
    /// Serves requests until the runtime ends. All nodes use the same port, so each gets a loopback address of its own.
    pub async fn serve(status: pb::NodeStatusResponse) -> Self {
        static NEXT: AtomicU8 = AtomicU8::new(1);
        let [.., high, low] = std::process::id().to_be_bytes();
        let ip = IpAddr::V4(Ipv4Addr::new(127, high | 128, low, NEXT.fetch_add(1, Ordering::Relaxed)));
        let listener = TcpListener::bind(SocketAddr::new(ip, PORT)).await.unwrap();
        let node = Self {
            ip,
            status: Arc::new(Mutex::new(status)),
            secret: Arc::default(),
            lacks_tls: Arc::default(),
            plain_connections: Arc::default(),
            policy: Arc::default(),
            layout: Arc::default(),
            regions: Arc::default(),
            drain: Arc::default(),
            changes: Arc::default(),
        };
        let served = Server::builder()
            .add_service(AdminServer::new(node.clone()))
            .add_service(RangesServer::new(node.clone()))
            .add_service(SecurityServer::new(node.clone()));
        let incoming = futures_util::stream::unfold((listener, node.clone()), async |(listener, node)| {
            let accepted = listener.accept().await.map(|(socket, _)| node.accept(socket));
            Some((accepted, (listener, node)))
        });
        tokio::spawn(served.serve_with_incoming(incoming));
        node
    }

    /// Makes it offer TLS whenever the Secret at this path has valid files.
    pub fn mount(&self, api: &FakeApi, path: String) {
        *self.secret.lock().unwrap() = Some((api.clone(), path));
    }

    fn certificates(&self) -> Option<Arc<tls::Loaded>> {
        let (api, path) =
            self.secret.lock().unwrap().clone().filter(|_| !self.lacks_tls.load(Ordering::Relaxed))?;
        let (secret, folder) =
            (serde_json::from_value::<Secret>(api.get(&path)?).ok()?, tempfile::tempdir().unwrap());
        for (name, bytes) in secret.data? {
            std::fs::write(folder.path().join(name), bytes.0).unwrap();
        }
        let [certificate, key, authorities] =
            [files::CERTIFICATE, files::KEY, files::AUTHORITIES].map(|name| folder.path().join(name));
        let member =
            Some(tls::MemberFiles { certificate: certificate.clone(), key: key.clone(), authorities });
        let files = tls::ServerFiles { certificate, key, client_authorities: None, member };
        Some(tls::Server::new(files, Arc::new(tls::DefaultTimeProvider)).ok()?.current())
    }

    /// Returns what is said on a connection, with or without TLS.
    fn accept(&self, socket: TcpStream) -> DuplexStream {
        let ((served, mut relayed), node) = (tokio::io::duplex(64 << 10), self.clone());
        socket.set_nodelay(true).unwrap();
        tokio::spawn(async move {
            let mut stream = match node.certificates() {
                Some(loaded) => loaded.member.as_ref().unwrap().acceptor.accept(socket).await?,
                None => tls::Stream::Plain(socket),
            };
            if matches!(stream, tls::Stream::Plain(_)) {
                node.plain_connections.fetch_add(1, Ordering::Relaxed);
            }
            tokio::io::copy_bidirectional(&mut stream, &mut relayed).await
        });
        served
    }

    pub fn status(&self) -> pb::NodeStatusResponse {
        self.status.lock().unwrap().clone()
    }

    pub fn change(&self, change: impl FnOnce(&mut pb::NodeStatusResponse)) {
        change(&mut self.status.lock().unwrap());
    }
}

/// Returns the first of these voters as their leader.
pub async fn leader(voters: &[u64]) -> FakeNode {
    let progress = pb::MemberProgress { answers: true, caught_up: true, ..Default::default() };
    let member = |node: &u64| {
        let mut member = pb::Member { node: *node, progress: Some(progress), ..Default::default() };
        member.set_role(pb::MemberRole::Voter);
        member
    };
    let mut status = pb::NodeStatusResponse {
        members: voters.iter().map(member).collect(),
        configuration_at: Some(pb::LogPosition { index: 9, term: 3 }),
        configuration_committed: true,
        ..status(voters[0])
    };
    status.set_state(pb::NodeState::Leader);
    FakeNode::serve(status).await
}

pub async fn follower(node: u64) -> FakeNode {
    let mut status = status(node);
    status.set_state(pb::NodeState::Follower);
    FakeNode::serve(status).await
}

fn status(node: u64) -> pb::NodeStatusResponse {
    pb::NodeStatusResponse { cluster_id: ID.to_owned(), node, term: 3, ..Default::default() }
}

fn refuse<T>() -> Result<Response<T>, Status> {
    Err(Status::unimplemented("this node only reports its status"))
}

#[tonic::async_trait]
impl Admin for FakeNode {
    async fn node_status(
        &self,
        _: Request<pb::NodeStatusRequest>,
    ) -> Result<Response<pb::NodeStatusResponse>, Status> {
        Ok(Response::new(self.status()))
    }

    async fn bootstrap(
        &self,
        _: Request<pb::BootstrapRequest>,
    ) -> Result<Response<pb::BootstrapResponse>, Status> {
        refuse()
    }

    async fn reserve_member(
        &self,
        _: Request<pb::ReserveMemberRequest>,
    ) -> Result<Response<pb::ReserveMemberResponse>, Status> {
        refuse()
    }

    async fn add_learner(
        &self,
        _: Request<pb::AddLearnerRequest>,
    ) -> Result<Response<pb::ChangeResponse>, Status> {
        refuse()
    }

    async fn promote(&self, _: Request<pb::MemberRequest>) -> Result<Response<pb::ChangeResponse>, Status> {
        refuse()
    }

    async fn demote(&self, _: Request<pb::MemberRequest>) -> Result<Response<pb::ChangeResponse>, Status> {
        refuse()
    }

    async fn remove(&self, _: Request<pb::MemberRequest>) -> Result<Response<pb::ChangeResponse>, Status> {
        refuse()
    }

    async fn change_members(
        &self,
        request: Request<pb::ChangeMembersRequest>,
    ) -> Result<Response<pb::ChangeResponse>, Status> {
        *self.changes.lock().unwrap() = Some(request.into_inner());
        refuse()
    }

    async fn transfer_leadership(
        &self,
        _: Request<pb::TransferLeadershipRequest>,
    ) -> Result<Response<pb::TransferLeadershipResponse>, Status> {
        refuse()
    }
}

#[tonic::async_trait]
impl Ranges for FakeNode {
    async fn list_ranges(
        &self,
        _: Request<pb::ListRangesRequest>,
    ) -> Result<Response<pb::ListRangesResponse>, Status> {
        refuse()
    }

    async fn split_range(
        &self,
        _: Request<pb::SplitRangeRequest>,
    ) -> Result<Response<pb::SplitRangeResponse>, Status> {
        refuse()
    }

    async fn unpin_range(
        &self,
        _: Request<pb::UnpinRangeRequest>,
    ) -> Result<Response<pb::UnpinRangeResponse>, Status> {
        refuse()
    }

    async fn transfer_range(
        &self,
        _: Request<pb::TransferRangeRequest>,
    ) -> Result<Response<pb::TransferRangeResponse>, Status> {
        refuse()
    }

    async fn set_layout(
        &self,
        request: Request<pb::SetLayoutRequest>,
    ) -> Result<Response<pb::SetLayoutResponse>, Status> {
        *self.layout.lock().unwrap() = Some(request.into_inner());
        Ok(Response::new(pb::SetLayoutResponse {}))
    }

    async fn set_regions(
        &self,
        request: Request<pb::SetRegionsRequest>,
    ) -> Result<Response<pb::SetRegionsResponse>, Status> {
        *self.regions.lock().unwrap() = Some(request.into_inner());
        Ok(Response::new(pb::SetRegionsResponse {}))
    }

    async fn drain_node(
        &self,
        request: Request<pb::DrainNodeRequest>,
    ) -> Result<Response<pb::DrainNodeResponse>, Status> {
        *self.drain.lock().unwrap() = Some(request.into_inner());
        Ok(Response::new(pb::DrainNodeResponse {}))
    }
}

#[tonic::async_trait]
impl Security for FakeNode {
    async fn get_policy(
        &self,
        _: Request<pb::GetPolicyRequest>,
    ) -> Result<Response<pb::GetPolicyResponse>, Status> {
        let policy = Some(self.policy.lock().unwrap().clone());
        Ok(Response::new(pb::GetPolicyResponse {
            policy,
            status: self.status().security,
            limits_tokens: true,
        }))
    }

    async fn set_policy(
        &self,
        request: Request<pb::SetPolicyRequest>,
    ) -> Result<Response<pb::SetPolicyResponse>, Status> {
        *self.policy.lock().unwrap() = request.into_inner().policy.unwrap();
        Ok(Response::new(pb::SetPolicyResponse {}))
    }

    async fn get_report(
        &self,
        _: Request<pb::GetReportRequest>,
    ) -> Result<Response<pb::GetReportResponse>, Status> {
        refuse()
    }
}
