//! Bootstraps a cluster. Two simultaneous calls on different nodes could both find the other nodes empty and each
//! start a cluster of its own. A node therefore announces the cluster that it is about to start before it looks at
//! the others.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use proto::admin::v1::{BootstrapRequest, FirstVoter};
use raft::{ClusterId, DiskId, NodeId};
use store::store::{AdminRequest, NodeStatus};
use tonic::Status;

use super::join_check::check_first_voters;
use super::{AdminService, errors, member, said, stopping};
use crate::hex;

/// The cluster that a node is about to start.
#[derive(Clone, Debug, Default)]
pub struct Beginning(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    /// Held during a call, so that calls run one after the other.
    turn: tokio::sync::Mutex<()>,
    cluster_id: Mutex<String>,
}

impl Beginning {
    pub(super) fn cluster_id(&self) -> String {
        self.shown().clone()
    }

    fn shown(&self) -> MutexGuard<'_, String> {
        self.0.cluster_id.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Announces the cluster until the returned guard is dropped.
    fn show(&self, cluster_id: &str) -> Shown {
        cluster_id.clone_into(&mut self.shown());
        Shown(self.clone())
    }
}

struct Shown(Beginning);

impl Drop for Shown {
    fn drop(&mut self) {
        self.0.shown().clear();
    }
}

/// The first voters, in the types of the store and of the protocol.
struct Voters {
    disks: Vec<(NodeId, DiskId)>,
    named: Vec<FirstVoter>,
}

fn read(voters: Vec<FirstVoter>) -> Result<Voters, Status> {
    let mut read = Voters { disks: Vec::new(), named: Vec::new() };
    for voter in voters {
        let disk = DiskId(errors::id("disk_id", &voter.disk_id)?);
        read.disks.push((member(voter.node)?, disk));
        read.named.push(FirstVoter { disk_id: hex::write(disk.0), ..voter });
    }
    Ok(read)
}

/// Returns whether this disk already belongs to a cluster.
fn has_data(status: &NodeStatus) -> bool {
    status.first.is_some()
}

impl AdminService {
    pub(super) async fn begin(&self, request: BootstrapRequest) -> Result<(), Status> {
        let cluster = ClusterId(errors::id("cluster_id", &request.cluster_id)?);
        let Voters { disks, named } = read(request.voters)?;
        let _turn = self.beginning.0.turn.lock().await;
        let status = self.handle.status().await.ok_or_else(stopping)?;
        let mine = hex::write(status.identity.disk.0);
        let cluster_id = hex::write(cluster.0);
        // If there is data, the store knows the voters that the cluster started with.
        let is_empty = !has_data(&status);
        let _shown = is_empty.then(|| self.beginning.show(&cluster_id));
        if is_empty && named.iter().any(|voter| voter.disk_id == mine) {
            check_first_voters(&cluster_id, &named, &mine, &self.addresses).await?;
        }
        let addresses = named.into_iter().map(|voter| (NodeId(voter.node), said(voter.peer_address)));
        let addresses: Vec<_> = addresses.collect();
        let suggest = || {
            for (node, address) in &addresses {
                self.addresses.suggest(*node, address.clone());
            }
        };
        if is_empty {
            // The addresses must be known before the first message is sent to them.
            suggest();
        }
        self.call(AdminRequest::Bootstrap { cluster, voters: disks }).await?;
        suggest();
        tracing::info!(cluster = cluster_id, "bootstrapped");
        Ok(())
    }
}
