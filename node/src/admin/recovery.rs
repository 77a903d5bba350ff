//! The steps of a restore or a recovery. Nodes offer this service both while they run and while they are halted.

use std::sync::{Arc, Mutex, PoisonError};

use prost::Message;
use proto::admin::v1 as pb;
use proto::admin::v1::founding_server::Founding;
use raft::{NodeId, RoleKind};
use storage::log_store::DiskIdentity;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tonic::{Request, Response, Status};

use super::{errors, said, stopping};
use crate::guard::Call;
use crate::halted::{Files, Halted, Refusal};
use crate::hex;
use crate::process::Restart;
use crate::store_loop::Handle;
use crate::transport::AddressBook;

/// Implements `kvcluster.admin.v1.Founding`.
#[derive(Clone)]
pub(crate) struct RecoveryService {
    pub(crate) stage: Stage,
    pub(crate) files: Files,
    pub(crate) book: AddressBook,
    pub(crate) restart: Restart,
}

/// Whether a node runs or is halted.
#[derive(Clone)]
pub(crate) enum Stage {
    Running(Handle),
    Halted {
        node: Arc<Mutex<Halted>>,
        identity: DiskIdentity,
        /// Shows the id of the cluster in the plan, also during a long step.
        founds: watch::Sender<String>,
    },
}

fn refused(refusal: Refusal) -> Status {
    let message = refusal.to_string();
    match refusal {
        Refusal::Restarting => errors::not_now(message),
        Refusal::OtherRows => Status::data_loss(message),
        _ => errors::impossible(message),
    }
}

/// Runs work that waits for the disk. It is completed even if the caller goes away.
async fn on_disk<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Refusal> + Send + 'static,
) -> Result<T, Status> {
    spawn_blocking(work).await.map_err(|_| stopping())?.map_err(refused)
}

impl RecoveryService {
    fn identity(&self) -> DiskIdentity {
        match &self.stage {
            Stage::Running(handle) => handle.summary().borrow().identity,
            Stage::Halted { identity, .. } => *identity,
        }
    }

    /// Returns whether this node runs as a member of a cluster.
    fn runs_in(&self, cluster_id: &str) -> bool {
        let is_member =
            self.identity().member.is_some_and(|(cluster, _)| hex::write(cluster.0) == cluster_id);
        is_member && matches!(self.stage, Stage::Running(_))
    }

    /// Takes a step on a halted node.
    async fn step<T: Send + 'static>(
        &self,
        step: impl FnOnce(&mut Halted) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<T, Status> {
        let Stage::Halted { node, founds, .. } = self.stage.clone() else {
            return Err(errors::impossible("this node is not halted: it was released or opened"));
        };
        let restart = self.restart.clone();
        on_disk(move || {
            let mut node = node.lock().unwrap_or_else(PoisonError::into_inner);
            let result = step(&mut node);
            founds.send_replace(node.founds().to_owned());
            if node.is_over() {
                restart.ask();
            }
            result
        })
        .await
    }
}

#[tonic::async_trait]
impl Founding for RecoveryService {
    async fn survey(
        &self,
        request: Request<pb::SurveyRequest>,
    ) -> Result<Response<pb::SurveyResponse>, Status> {
        Call::message(request)?;
        let Stage::Running(handle) = &self.stage else {
            return self.step(|node| node.survey()).await.map(Response::new);
        };
        if handle.summary().borrow().role == Some(RoleKind::LostDisk) {
            return Err(refused(Refusal::LostDisk));
        }
        let surveyor = handle.surveyor.clone();
        on_disk(move || Ok(surveyor.survey().ok_or(Refusal::Restarting)??)).await.map(Response::new)
    }

    async fn halt(&self, request: Request<pb::HaltRequest>) -> Result<Response<pb::HaltResponse>, Status> {
        let pb::HaltRequest { disk_id, cluster_id } = Call::message(request)?;
        let DiskIdentity { disk, member } = self.identity();
        let own = member.map(|(cluster, _)| hex::write(cluster.0)).unwrap_or_default();
        if (disk_id, cluster_id) != (hex::write(disk.0), own) {
            return Err(errors::impossible("this node has another disk or cluster than the call expects"));
        }
        if let Stage::Running(_) = self.stage {
            tracing::warn!("this node is halted for a restore or a recovery");
            let (files, restart) = (self.files.clone(), self.restart.clone());
            on_disk(move || Ok(files.halt().map(|()| restart.ask())?)).await?;
        }
        Ok(Response::new(pb::HaltResponse {}))
    }

    async fn begin(
        &self,
        request: Request<pb::BeginFoundingRequest>,
    ) -> Result<Response<pb::BeginFoundingResponse>, Status> {
        let plan = Call::message(request)?.plan.ok_or_else(|| errors::invalid("plan is missing"))?;
        let guard = self.book.guard();
        let certified = Some(guard.status(&guard.gate()).certified_node).filter(|node| *node > 0);
        let policy = pb::StoredPolicy::decode(plan.policy.clone());
        let policy =
            policy.map_err(|error| errors::invalid(format!("the policy of the plan is invalid: {error}")))?;
        if policy.member_tls() == pb::MemberTls::Only && certified.is_none() {
            return Err(errors::impossible(
                "the policy needs TLS, but this node has no member certificate: start it with tls_dir",
            ));
        }
        let addresses: Vec<_> = plan.founders.iter().map(|of| (of.node, of.peer_address.clone())).collect();
        self.step(move |node| node.begin(plan, certified)).await?;
        for (node, address) in addresses {
            self.book.suggest(NodeId(node), said(address));
        }
        Ok(Response::new(pb::BeginFoundingResponse {}))
    }

    async fn load(&self, request: Request<pb::LoadRequest>) -> Result<Response<pb::LoadResponse>, Status> {
        let pb::LoadRequest { cluster_id, rows } = Call::message(request)?;
        self.step(move |node| node.load(&cluster_id, &rows)).await?;
        Ok(Response::new(pb::LoadResponse {}))
    }

    async fn read_etcd(
        &self,
        request: Request<pb::ReadEtcdRequest>,
    ) -> Result<Response<pb::EtcdPage>, Status> {
        let pb::ReadEtcdRequest { cluster_id, start } = Call::message(request)?;
        self.step(move |node| node.read_etcd(&cluster_id, start)).await.map(Response::new)
    }

    async fn load_etcd(
        &self,
        request: Request<pb::LoadRequest>,
    ) -> Result<Response<pb::LoadResponse>, Status> {
        let pb::LoadRequest { cluster_id, rows } = Call::message(request)?;
        self.step(move |node| node.load_etcd(&cluster_id, &rows)).await?;
        Ok(Response::new(pb::LoadResponse {}))
    }

    async fn prepare(
        &self,
        request: Request<pb::PrepareRequest>,
    ) -> Result<Response<pb::PrepareResponse>, Status> {
        let request = Call::message(request)?;
        if self.runs_in(&request.cluster_id) {
            let files = self.files.clone();
            let gone = || errors::impossible("this node keeps no changes that a recovery has discarded");
            return on_disk(move || Ok(files.discarded()?)).await?.map(Response::new).ok_or_else(gone);
        }
        self.step(move |node| node.prepare(&request)).await.map(Response::new)
    }

    async fn open(&self, request: Request<pb::OpenRequest>) -> Result<Response<pb::OpenResponse>, Status> {
        let cluster_id = Call::message(request)?.cluster_id;
        if !self.runs_in(&cluster_id) {
            tracing::info!(cluster = cluster_id, "this node opens as a member of a new cluster");
            self.step(move |node| node.open(&cluster_id)).await?;
        }
        Ok(Response::new(pb::OpenResponse {}))
    }

    async fn release(
        &self,
        request: Request<pb::ReleaseRequest>,
    ) -> Result<Response<pb::ReleaseResponse>, Status> {
        let cluster_id = Call::message(request)?.cluster_id;
        if self.runs_in(&cluster_id) {
            return Err(errors::impossible("this node has opened the new cluster, which cannot be undone"));
        }
        if let Stage::Halted { .. } = self.stage {
            tracing::info!("this node is released");
            self.step(move |node| node.release(&cluster_id)).await?;
        } else if self.files.is_halted().unwrap_or(true) {
            return Err(refused(Refusal::Restarting));
        }
        Ok(Response::new(pb::ReleaseResponse {}))
    }

    async fn finish(
        &self,
        request: Request<pb::FinishRequest>,
    ) -> Result<Response<pb::FinishResponse>, Status> {
        Call::message(request)?;
        if let Stage::Halted { .. } = self.stage {
            return Err(errors::impossible("this node is halted: first complete the recovery, or cancel it"));
        }
        let files = self.files.clone();
        let deleted = on_disk(move || Ok(files.delete_former_state()?)).await?;
        Ok(Response::new(pb::FinishResponse { deleted }))
    }
}
