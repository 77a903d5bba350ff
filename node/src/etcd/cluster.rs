//! The services that describe the cluster: `Cluster`, `Maintenance` and `Auth`.

use std::collections::BTreeSet;

use access::Need;
use etcd_proto::etcdserverpb as pb;
use etcd_proto::etcdserverpb::alarm_request::AlarmAction;
use etcd_proto::etcdserverpb::auth_server::Auth;
use etcd_proto::etcdserverpb::cluster_server::Cluster;
use etcd_proto::etcdserverpb::maintenance_server::Maintenance;
use raft::MemberRole;
use store::command::request::RequestError;
use store::replica::ReplicaStatus;
use store::store::NodeStatus;
use tonic::{Request, Response, Status};

use super::{Etcd, VERSION, errors};

impl Etcd {
    /// Returns the header and the message of a call that needs any right on etcd's keys.
    fn admit<T>(&self, request: Request<T>) -> Result<(Option<pb::ResponseHeader>, T), Status> {
        let (mut client, asked) = self.client(request)?;
        client.authorize(|check| check(Need::ETCD))?;
        Ok((self.header(self.revision()), asked))
    }

    /// Returns the status of the node, and that of its replica of the first range.
    pub(super) async fn node_status(&self) -> Result<(NodeStatus, ReplicaStatus), Status> {
        let mut status = self.0.node.handle.status().await.ok_or_else(errors::stopped)?;
        if status.removed {
            return Err(errors::of_request(&RequestError::Removed));
        }
        let first = status.first.take().ok_or_else(errors::no_leader)?;
        Ok((status, first))
    }
}

/// Returns the members that are known to be below their disk reserve.
pub(super) fn short_of_space(status: &NodeStatus, first: &ReplicaStatus) -> BTreeSet<u64> {
    let me = status.is_short_of_space().then_some(&first.raft.node);
    first.short_of_space.iter().chain(me).map(|node| node.0).collect()
}

#[tonic::async_trait]
impl Cluster for Etcd {
    async fn member_list(
        &self,
        request: Request<pb::MemberListRequest>,
    ) -> Result<Response<pb::MemberListResponse>, Status> {
        let (mut client, asked) = self.client(request)?;
        if asked.linearizable {
            client.reader(false, |_| Ok(())).await?;
        }
        let ((_, first), book) = (self.node_status().await?, &self.0.node.book);
        let urls = |is_secure, address: Option<String>| {
            Vec::from_iter(
                address.map(|address| format!("{}://{address}", if is_secure { "https" } else { "http" })),
            )
        };
        let members = first.raft.configuration.members.iter().map(|(node, member)| {
            let (peer, etcd) = match *node == first.raft.node {
                true => (Some(book.mine().peer.clone()), book.mine().etcd.clone()),
                false => (book.peer(*node), book.etcd_now(*node)),
            };
            pb::Member {
                id: node.0,
                name: format!("node-{node}"),
                peer_ur_ls: urls(book.guard().uses_tls(), peer),
                // The port may take both kinds of connections, and the caller has shown which it can make.
                client_ur_ls: urls(client.call.is_secure(), etcd),
                is_learner: member.role == MemberRole::Learner,
            }
        });
        Ok(Response::new(pb::MemberListResponse { header: self.header(0), members: members.collect() }))
    }
}

#[tonic::async_trait]
impl Maintenance for Etcd {
    async fn alarm(&self, request: Request<pb::AlarmRequest>) -> Result<Response<pb::AlarmResponse>, Status> {
        let (header, asked) = self.admit(request)?;
        let (status, first) = self.node_status().await?;
        let mut short = short_of_space(&status, &first);
        short.retain(|_| asked.alarm() != pb::AlarmType::Corrupt);
        match AlarmAction::try_from(asked.action) {
            Ok(AlarmAction::Get) => {}
            Ok(AlarmAction::Deactivate) if !short.contains(&asked.member_id) => short.clear(),
            Ok(AlarmAction::Deactivate) => {
                return Err(Status::failed_precondition(
                    "the alarm ends by itself once the member has enough free space: delete keys and compact, or \
                     enlarge its disk",
                ));
            }
            _ => return Err(Status::unimplemented("KvCluster raises its alarms by itself")),
        }
        let alarm = |member_id| pb::AlarmMember { member_id, alarm: pb::AlarmType::Nospace.into() };
        Ok(Response::new(pb::AlarmResponse { header, alarms: short.into_iter().map(alarm).collect() }))
    }

    async fn status(
        &self,
        request: Request<pb::StatusRequest>,
    ) -> Result<Response<pb::StatusResponse>, Status> {
        let (header, _) = self.admit(request)?;
        let (status, first) = self.node_status().await?;
        let levels = self.0.node.handle.engine().map(|engine| engine.levels());
        let size = levels.map_or(0, |levels| levels.table_bytes + levels.memtable_bytes);
        let signed = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        let raft = &first.raft;
        let leader = raft.leader.filter(|_| !raft.leader_is_silent);
        let alarms =
            short_of_space(&status, &first).into_iter().map(|node| format!("memberID:{node} alarm:NOSPACE"));
        let leaderless = leader.is_none().then(|| errors::no_leader().message().to_owned());
        Ok(Response::new(pb::StatusResponse {
            header,
            version: VERSION.to_owned(),
            db_size: signed(size),
            db_size_in_use: signed(size),
            db_size_quota: signed(
                size.saturating_add(status.free_bytes).saturating_sub(status.reserve_bytes),
            ),
            leader: leader.map_or(0, |leader| leader.0),
            raft_index: raft.commit.0,
            raft_term: raft.term.0,
            raft_applied_index: first.applied.position.index.0,
            errors: leaderless.into_iter().chain(alarms).collect(),
            is_learner: !raft.configuration.is_voter(raft.node),
            storage_version: VERSION.to_owned(),
            downgrade_info: Some(pb::DowngradeInfo::default()),
        }))
    }

    /// There is nothing to do, because the engine gives space back by itself. As in etcd, the response has no header.
    async fn defragment(
        &self,
        request: Request<pb::DefragmentRequest>,
    ) -> Result<Response<pb::DefragmentResponse>, Status> {
        self.admit(request)?;
        Ok(Response::new(pb::DefragmentResponse::default()))
    }
}

#[tonic::async_trait]
impl Auth for Etcd {
    async fn auth_enable(
        &self,
        request: Request<pb::AuthEnableRequest>,
    ) -> Result<Response<pb::AuthEnableResponse>, Status> {
        self.admit(request)?;
        Err(errors::unimplemented("/etcdserverpb.Auth/AuthEnable"))
    }

    /// etcd's own authentication is always off, and the policy is not affected.
    async fn auth_disable(
        &self,
        request: Request<pb::AuthDisableRequest>,
    ) -> Result<Response<pb::AuthDisableResponse>, Status> {
        Ok(Response::new(pb::AuthDisableResponse { header: self.admit(request)?.0 }))
    }

    async fn auth_status(
        &self,
        request: Request<pb::AuthStatusRequest>,
    ) -> Result<Response<pb::AuthStatusResponse>, Status> {
        let (header, _) = self.admit(request)?;
        Ok(Response::new(pb::AuthStatusResponse { header, enabled: false, auth_revision: 1 }))
    }

    /// Clients with a password go on without one after this error.
    async fn authenticate(
        &self,
        _: Request<pb::AuthenticateRequest>,
    ) -> Result<Response<pb::AuthenticateResponse>, Status> {
        Err(Status::failed_precondition("etcdserver: authentication is not enabled"))
    }
}
