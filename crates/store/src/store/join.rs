//! Joining a cluster. An empty disk becomes a member, and gets its first replica, only through a bootstrap or
//! through a leader that names exactly this disk. Either is durable before the node replies.

use raft::{
    Body, ClusterId, Configuration, DiskId, Entry, HardState, Header, Identity, LogIndex, LogWrite, Message,
    NodeId, Raft, RangeId, ReplicaId, Restored, SnapshotMeta, Target, WriteSeq, bootstrap,
};

use super::admin::{AdminError, AdminReply};
use super::log_writes::BatchSeq;
use super::{Store, mirror};
use crate::engine::Engine;
use crate::log_store::{DiskIdentity, FirstVoters, LogItem, LogReader};
use crate::range::RangeState;
use crate::range_id::FIRST_RANGE;
use crate::replica::{Now, Replica, StoreFault};
use crate::request::Token;

/// The replica of the first range, before it is created.
#[derive(Debug)]
pub(super) struct Creation {
    replica: ReplicaId,
    /// The first entry of a new cluster.
    first: Option<(HardState, Entry)>,
    /// The request that is waiting for the replica.
    token: Option<Token>,
}

/// Changes of membership that are being written to the log.
#[derive(Debug, Default)]
pub(super) struct Joining {
    /// The new membership of this disk, and its first replica.
    member: Option<(BatchSeq, (ClusterId, NodeId), Creation)>,
    /// The first replica, once the disk is a member.
    creation: Option<(BatchSeq, Creation)>,
}

/// Returns whether only a leader sends this message.
fn is_of_leader(message: &Message) -> bool {
    matches!(message.body, Body::Append(_) | Body::Heartbeat(_) | Body::SnapshotOffer(_))
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Handles a message for the first range while it has no replica here. The message itself is dropped; its
    /// sender will send another.
    pub(super) fn admit(&mut self, header: &Header, message: &Message) {
        let known = self.joining.member.is_some() || self.joining.creation.is_some();
        if known || !is_of_leader(message) {
            return;
        }
        let creation = Creation { replica: message.to, first: None, token: None };
        match self.identity.member {
            None => self.become_member((header.cluster, header.to.node), creation),
            Some(_) => self.create(creation),
        }
    }

    /// Bootstraps a cluster on this disk.
    pub(super) fn bootstrap(
        &mut self,
        token: Token,
        cluster: ClusterId,
        voters: Vec<(NodeId, DiskId)>,
    ) -> Option<Result<AdminReply, AdminError>> {
        let configuration = Configuration::bootstrap(voters.iter().copied());
        let disk = self.identity.disk;
        let me = voters.iter().find(|(_, of)| *of == disk).map(|(node, _)| *node);
        let refused = |what| Some(Err(AdminError::Voters { what }));
        let Some(me) = me else {
            return refused("the first voters do not include this disk");
        };
        let mut disks: Vec<_> = voters.iter().map(|(_, disk)| *disk).collect();
        disks.sort_unstable();
        disks.dedup();
        if configuration.members.len() != voters.len() || disks.len() != voters.len() {
            return refused("the first voters name a node or a disk twice");
        }
        if me == NodeId(0) || !configuration.is_sound() {
            return refused("there are too many first voters, or one has an invalid id: ids start at 1");
        }
        let first: FirstVoters = voters.into_iter().collect();
        if let Some(member) = self.identity.member {
            if let Err(error) = self.check_repeated_bootstrap(member, (cluster, me), &first) {
                return Some(Err(error));
            }
            if self.replicas.first().is_some() {
                return Some(Ok(AdminReply::Bootstrapped));
            }
        }
        if self.joining.member.is_some() || self.joining.creation.is_some() {
            return Some(Err(AdminError::BecomingMember));
        }
        let replica = configuration.members.get(&me).map(|member| member.replica).unwrap_or_default();
        let first = Some(bootstrap(configuration));
        let creation = Creation { replica, first, token: Some(token) };
        match self.identity.member {
            None => self.become_member((cluster, me), creation),
            // An earlier bootstrap crashed after the membership was durable and before the replica was.
            Some(_) => self.create(creation),
        }
        None
    }

    fn become_member(&mut self, member: (ClusterId, NodeId), creation: Creation) {
        let identity = DiskIdentity { disk: self.identity.disk, member: Some(member) };
        self.gathered.items.push(LogItem::Identity(identity));
        if let Some((_, first)) = &creation.first {
            self.belonging.note_first(first, &mut self.gathered.items);
        }
        self.joining.member = Some((self.writes.next(), member, creation));
    }

    fn create(&mut self, creation: Creation) {
        self.gathered.items.push(LogItem::Create(FIRST_RANGE, creation.replica));
        if let Some((hard_state, first)) = creation.first.clone() {
            let write = LogWrite {
                seq: WriteSeq(0),
                hard_state: Some(hard_state),
                base: None,
                truncate_from: None,
                entries: vec![first],
            };
            self.gathered.items.push(LogItem::Write(FIRST_RANGE, write));
        }
        self.joining.creation = Some((self.writes.next(), creation));
    }

    /// Handles log batches up to `seq` having become durable.
    pub(super) fn join_persisted(&mut self, now: Now, seq: BatchSeq) -> Result<(), StoreFault> {
        if let Some((_, member, creation)) = self.joining.member.take_if(|(until, ..)| *until <= seq) {
            self.set_member(member);
            mirror::write(&self.engine, member)?;
            self.create(creation);
        }
        if let Some((_, creation)) = self.joining.creation.take_if(|(until, _)| *until <= seq) {
            let state = RangeState::load(&self.engine.view(), FIRST_RANGE, self.settings.supported)?;
            self.start_replica(now, state, creation.replica, creation.first)?;
            self.admin_replies.extend(creation.token.map(|token| (token, Ok(AdminReply::Bootstrapped))));
        }
        Ok(())
    }

    /// Starts a replica whose log is empty, or only has the `first` entry of a cluster.
    pub(super) fn start_replica(
        &mut self,
        now: Now,
        state: RangeState,
        replica: ReplicaId,
        first: Option<(HardState, Entry)>,
    ) -> Result<(), StoreFault> {
        let range = state.range();
        let (hard_state, entries) =
            first.map_or_else(Default::default, |(state, entry)| (state, vec![entry]));
        let restored = Restored::scan(hard_state, SnapshotMeta::empty(), entries, LogIndex::ZERO);
        let raft = restored
            .and_then(|restored| self.start_core(now, range, replica, restored))
            .map_err(|cause| StoreFault::DamagedLog { range, cause })?;

        self.add(
            range,
            replica,
            Replica::new(raft, state, &self.settings, now, (LogIndex::ZERO, Vec::new())),
        );
        Ok(())
    }

    pub(super) fn start_core(
        &self,
        now: Now,
        range: RangeId,
        replica: ReplicaId,
        restored: Restored,
    ) -> Result<Raft, raft::RestoreError> {
        let (cluster, _) = self.identity.member.unwrap_or_default();
        let identity = Identity { cluster, peer: self.peer(), range, replica };
        // Gives each range its own random timeouts.
        let seed = self.seed ^ range.0.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Raft::restore(now.time, seed, identity, self.settings.raft.clone(), restored)
    }

    pub(super) fn set_member(&mut self, member: (ClusterId, NodeId)) {
        self.identity.member = Some(member);
        self.peers.set_me(Target { node: member.1, disk: self.identity.disk });
    }
}
