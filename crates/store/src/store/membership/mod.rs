//! The place of this node in its cluster, and changes of the cluster's members.

mod bootstrap;
mod changes;
mod decommission;
mod inventories;
mod restore_check;
mod state;

pub(super) use bootstrap::read_first_voters;
pub(super) use changes::Removal;
pub(super) use decommission::Decommission;
pub(super) use restore_check::RestoreCheck;
pub use restore_check::SetBack;
pub(super) use state::Membership;
pub use state::Roster;

use raft::{ClusterId, DiskId, NodeId};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::LogReader;

use super::disk::{BatchSeq, mirror};
use super::{AdminError, AdminResponse, Store};
use crate::command::request::Token;
use crate::range::RangeState;
use crate::replica::{Now, StoreFault};

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Bootstraps a cluster on this disk. Returns the answer, unless it has to wait for the log.
    pub(super) fn bootstrap(
        &mut self,
        token: Token,
        cluster: ClusterId,
        voters: Vec<(NodeId, DiskId)>,
    ) -> Option<Result<AdminResponse, AdminError>> {
        let current = self.replica_status(self.last, FIRST_RANGE).map(|status| status.raft.configuration);
        let checked = self.membership.check_bootstrap(cluster, &voters, current.as_deref());
        match checked {
            Err(error) => Some(Err(error)),
            Ok(_) if current.is_some() => Some(Ok(AdminResponse::Bootstrapped)),
            Ok(me) => {
                let (batch, items) = (self.disk.next_batch(), &mut self.outbox.log.items);
                self.membership.bootstrap(token, (cluster, me), voters, batch, items).err().map(Err)
            }
        }
    }

    /// Goes on joining now that the log batches up to `seq` are durable.
    pub(super) fn join_persisted(&mut self, now: Now, seq: BatchSeq) -> Result<(), StoreFault> {
        let (batch, items) = (self.disk.next_batch(), &mut self.outbox.log.items);
        if let Some(member) = self.membership.identity_persisted(seq, batch, items) {
            self.peers.set_me(self.membership.target());
            mirror::write(self.disk.engine(), member)?;
        }
        if let Some(creation) = self.membership.replica_persisted(seq) {
            let state = RangeState::load(&self.disk.engine().view(), FIRST_RANGE, self.settings.supported)?;
            self.start_replica(now, state, creation.replica, creation.first)?;
            self.admin_responses.extend(creation.token.map(|token| (token, Ok(AdminResponse::Bootstrapped))));
        }
        Ok(())
    }

    /// Takes the members as reported by another node of this cluster. A node without a leader asks for them, because
    /// a removed node is sent nothing, not even the news of its removal.
    pub fn told_members(&mut self, now: Now, roster: Roster) {
        self.advance(now);
        if self.membership.told_members(roster) {
            self.judge_membership(now);
        }
    }

    /// Decides anew whether the cluster has removed this node.
    pub(super) fn judge_membership(&mut self, now: Now) {
        if let Some(status) = self.replica_status(now, FIRST_RANGE) {
            self.membership.judge(&status.raft);
        }
    }
}
