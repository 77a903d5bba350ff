//! Decides which node gets a request first.

use proto::v1::batch_item::Request;
use proto::v1::consistency::Level;
use proto::v1::{Consistency, EtcdCommand};
use raft::{NodeId, RangeId};
use storage::FIRST_RANGE;

use super::method::Method;
use crate::store_loop::Summary;

/// Where a request is expected to be served. This may be wrong: the store decides, and names the leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Destination {
    /// The range, if the cluster has been split and this node knows it.
    pub(super) range: Option<RangeId>,
    /// The node to forward the request to. `None`: the store of this node gets it.
    pub(super) other: Option<NodeId>,
}

impl Destination {
    pub(super) fn of(request: &Request, summary: &Summary) -> Self {
        // A removed node forwards nothing to its former cluster.
        let Some((_, me)) = summary.identity.member.filter(|_| !summary.removed) else {
            return Self::default();
        };
        let (range, leader) = if summary.ranges.is_split {
            let (range, leader) = range_and_leader(request, summary).unzip();
            (range, leader.flatten().filter(|_| needs_leader(request)))
        } else {
            // A follower of the only range serves all reads itself.
            (None, summary.leader.filter(|_| Method::of(request).needs_leader()))
        };
        Self { range, other: leader.filter(|leader| *leader != me) }
    }

    /// Returns the destination of all commands of etcd's API.
    pub(super) fn of_etcd(summary: &Summary) -> Self {
        Self::of(&Request::Etcd(EtcdCommand::default()), summary)
    }
}

fn range_and_leader(request: &Request, summary: &Summary) -> Option<(RangeId, Option<NodeId>)> {
    let routes = &summary.routes;
    let route = match request {
        Request::Get(get) => routes.at(&get.key),
        Request::Put(put) => routes.at(&put.key),
        Request::ConditionalPut(put) => routes.at(&put.key),
        Request::Delete(delete) => routes.at(&delete.key),
        Request::DeleteRange(delete) => routes.at(&delete.start),
        Request::Scan(scan) if scan.reverse => routes.below(&scan.end),
        Request::Scan(scan) => routes.at(&scan.start),
        Request::Write(write) => routes.at(write.anchor()?),
        Request::Settle(settle) => routes.at(&settle.key),
        Request::Claim(claim) => routes.at(&claim.key),
        Request::ReleaseClaims(release) => routes.at(&release.key),
        Request::Changes(changes) => routes.at(&changes.start),
        Request::KeepAlive(lease) => routes.at(&lease.key),
        Request::Stage(stage) => routes.at(stage.first_key()?),
        Request::Resolve(resolve) => routes.at(&resolve.start),
        Request::LockRows(asked) => routes.at(&asked.keys.first()?.key),
        Request::RenewLocks(asked) => routes.at(&asked.locks.first()?.key),
        Request::UnlockRows(asked) => routes.at(&asked.key),
        // Each store asks the timestamp oracle itself, once for all of its requests.
        Request::Begin(_) => None,
        Request::OpenSession(_)
        | Request::CloseSession(_)
        | Request::Hold(_)
        | Request::ReleaseHold(_)
        | Request::Etcd(_)
        | Request::RaiseBarrier(_) => {
            return Some((FIRST_RANGE, summary.leader));
        }
    };
    route.map(|route| (route.range, route.leader))
}

/// Returns whether no follower can serve a request on a cluster that has been split. If a snapshot is too new for
/// the replica here, its store names the leader at once, so trying it first adds no hop between nodes.
fn needs_leader(request: &Request) -> bool {
    let consistency = match request {
        Request::Get(get) => &get.consistency,
        Request::Scan(scan) => &scan.consistency,
        _ => return true,
    };
    is_linearizable(consistency)
}

pub(super) fn is_linearizable(consistency: &Option<Consistency>) -> bool {
    matches!(consistency, None | Some(Consistency { level: Some(Level::Linearizable(_)) }))
}
