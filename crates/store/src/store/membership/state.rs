//! The cluster membership of a disk. An empty disk has none. It becomes a member, and gets its first replica, only
//! through a bootstrap or through a leader that names exactly this disk. Either is durable before the node responds.
//! From then on the disk belongs to that cluster, as the same node, even after the cluster has removed it.

use std::collections::BTreeMap;

use raft::{
    Body, Boot, ClusterId, Configuration, DiskId, Entry, HardState, Header, LogPosition, LogWrite, Message,
    NodeId, Peer, ReplicaId, Status, Target, WriteSeq,
};
use storage::FIRST_RANGE;
use storage::log_store::{DiskIdentity, FirstVoters, LogItem};

use super::bootstrap::{check_repeated, check_voters, voters_of_first};
use crate::command::request::Token;
use crate::mutant::{Mutant, planted};
use crate::store::{AdminError, BatchSeq};

/// The members of a cluster, as reported by another node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Roster {
    /// The cluster.
    pub cluster: ClusterId,
    /// The position of the committed entry that holds this configuration.
    pub at: LogPosition,
    /// The members and their disks.
    pub members: BTreeMap<NodeId, DiskId>,
}

/// Who this node is, and whether its cluster counts on it.
#[derive(Debug)]
pub(crate) struct Membership {
    identity: DiskIdentity,
    boot: Boot,
    /// `None` if the cluster no longer knows its first voters, or if there is no cluster.
    first_voters: Option<FirstVoters>,
    joining: Option<Joining>,
    /// Reported by a node that does not list this one as a member.
    reported: Option<Roster>,
    is_removed: bool,
    is_accepted: bool,
    has_lost_disk: bool,
    /// The position of the configuration of the first range that the user ranges have been told about.
    members_at: LogPosition,
}

/// A step of joining that is being written to the log: first the identity, then the replica.
#[derive(Debug)]
struct Joining {
    batch: BatchSeq,
    /// The new membership of the disk, until that is durable.
    member: Option<(ClusterId, NodeId)>,
    creation: Creation,
}

/// The replica of the first range, before it is created.
#[derive(Debug)]
pub(super) struct Creation {
    pub(super) replica: ReplicaId,
    /// The first entry of a new cluster.
    pub(super) first: Option<(HardState, Entry)>,
    /// The request that is waiting for the replica.
    pub(super) token: Option<Token>,
}

impl Membership {
    pub(crate) fn new(identity: DiskIdentity, boot: Boot, first_voters: Option<FirstVoters>) -> Self {
        Self {
            identity,
            boot,
            first_voters,
            joining: None,
            reported: None,
            is_removed: false,
            is_accepted: false,
            has_lost_disk: false,
            members_at: LogPosition::default(),
        }
    }

    pub(crate) fn identity(&self) -> DiskIdentity {
        self.identity
    }

    pub(crate) fn boot(&self) -> Boot {
        self.boot
    }

    /// Returns the cluster, or 0 before the disk has joined one.
    pub(crate) fn cluster(&self) -> ClusterId {
        self.identity.member.unwrap_or_default().0
    }

    /// Returns the id of this node, or 0 before the disk has joined a cluster.
    pub(crate) fn node(&self) -> NodeId {
        self.identity.member.unwrap_or_default().1
    }

    /// Returns this node as the sender of messages.
    pub(crate) fn peer(&self) -> Peer {
        Peer { node: self.node(), disk: self.identity.disk, boot: self.boot }
    }

    /// Returns this node as the receiver of messages.
    pub(crate) fn target(&self) -> Target {
        Target { node: self.node(), disk: self.identity.disk }
    }

    pub(crate) fn first_voters(&self) -> Option<&FirstVoters> {
        self.first_voters.as_ref()
    }

    /// Returns whether a message is addressed to exactly this disk, as far as the disk knows its own identity.
    pub(crate) fn is_addressed(&self, header: &Header) -> bool {
        header.to.disk == self.identity.disk
            && self.identity.member.is_none_or(|member| member == (header.cluster, header.to.node))
    }

    /// Returns whether the cluster has removed this node.
    pub(crate) fn is_removed(&self) -> bool {
        self.is_removed
    }

    /// Returns whether a leader of the first range has accepted this boot. Until then, the disk may be an old copy.
    pub(crate) fn is_accepted(&self) -> bool {
        self.is_accepted
    }

    pub(crate) fn accept(&mut self) {
        self.is_accepted = true;
    }

    /// Returns whether any replica has found that the disk lost data.
    pub(crate) fn has_lost_disk(&self) -> bool {
        self.has_lost_disk
    }

    pub(crate) fn lose_disk(&mut self) {
        self.has_lost_disk = true;
    }

    /// Takes the position of the cluster's configuration, and returns whether it has changed.
    pub(crate) fn follow_configuration(&mut self, at: LogPosition) -> bool {
        std::mem::replace(&mut self.members_at, at) != at
    }

    /// Keeps the members that another node has reported, unless they are older or of another cluster. Returns whether it
    /// did.
    pub(super) fn told_members(&mut self, roster: Roster) -> bool {
        let is_mine = self.identity.member.is_some_and(|(cluster, _)| cluster == roster.cluster);
        let is_kept = is_mine && self.reported.as_ref().is_none_or(|known| known.at.index <= roster.at.index);
        if is_kept {
            self.reported = Some(roster);
        }
        is_kept
    }

    /// Decides whether the cluster has removed this node. Node ids are never reused, so a committed configuration
    /// that is newer and lacks this node is final. A leader that is in contact with this node, however, knows better
    /// than what others reported.
    pub(super) fn judge(&mut self, status: &Status) {
        let Some((_, me)) = self.identity.member else { return };
        let (at, configuration) = (status.configuration_at, &status.configuration);
        let had_its_time = me < configuration.next_node && configuration.reserved != Some(me);
        let left = at.index <= status.commit && had_its_time && !configuration.members.contains_key(&me);
        let reported = self.reported.take_if(|_| status.leader.is_none());
        let reported = reported.filter(|reported| reported.at.index >= at.index);
        let lacks_me = |reported: &Roster| reported.members.get(&me) != Some(&self.identity.disk);
        let removed = left || reported.as_ref().is_some_and(lacks_me);
        self.reported = reported;
        self.is_removed = removed && !planted(Mutant::RemovedServes);
    }

    /// Begins to join if a leader has sent a message for the first range, which has no replica here. The message itself
    /// is dropped; its sender will send another. `items` go into the log batch `batch`.
    pub(crate) fn admit(
        &mut self,
        header: &Header,
        message: &Message,
        batch: BatchSeq,
        items: &mut Vec<LogItem>,
    ) {
        let is_of_leader =
            matches!(message.body, Body::Append(_) | Body::Heartbeat(_) | Body::SnapshotOffer(_));
        if is_of_leader && self.joining.is_none() {
            let creation = Creation { replica: message.to, first: None, token: None };
            self.join((header.cluster, header.to.node), creation, batch, items);
        }
    }

    /// Checks a bootstrap request, and returns the id that it gives this node. `current` is the configuration of the
    /// first range, if that has a replica here.
    pub(super) fn check_bootstrap(
        &self,
        cluster: ClusterId,
        voters: &[(NodeId, DiskId)],
        current: Option<&Configuration>,
    ) -> Result<NodeId, AdminError> {
        let me = check_voters(voters, self.identity.disk)?;
        let asked = (cluster, me);
        match self.identity.member {
            Some((cluster, node)) if self.is_removed => Err(AdminError::Removed { cluster, node }),
            Some((cluster, node)) if (cluster, node) != asked => Err(AdminError::Member { cluster, node }),
            Some(_) if !planted(Mutant::BeginsTwice) => {
                let voters = voters.iter().copied().collect();
                check_repeated(cluster, &voters, self.first_voters(), current).map(|()| me)
            }
            _ => Ok(me),
        }
    }

    /// Begins to join as one of the first voters, after [`Membership::check_bootstrap`].
    pub(super) fn bootstrap(
        &mut self,
        token: Token,
        member: (ClusterId, NodeId),
        voters: Vec<(NodeId, DiskId)>,
        batch: BatchSeq,
        items: &mut Vec<LogItem>,
    ) -> Result<(), AdminError> {
        if self.joining.is_some() {
            return Err(AdminError::BecomingMember);
        }
        let configuration = Configuration::bootstrap(voters);
        let replica = configuration.members.get(&member.1).map(|me| me.replica).unwrap_or_default();
        let creation = Creation { replica, first: Some(raft::bootstrap(configuration)), token: Some(token) };
        self.join(member, creation, batch, items);
        Ok(())
    }

    fn join(
        &mut self,
        member: (ClusterId, NodeId),
        creation: Creation,
        batch: BatchSeq,
        items: &mut Vec<LogItem>,
    ) {
        if self.identity.member.is_some() {
            // An earlier attempt crashed after the identity was durable and before the replica was.
            return self.create(creation, batch, items);
        }
        items.push(LogItem::Identity(DiskIdentity { disk: self.identity.disk, member: Some(member) }));
        if let Some((_, first)) = &creation.first {
            self.record_voters_of(first, items);
        }
        self.joining = Some(Joining { batch, member: Some(member), creation });
    }

    fn create(&mut self, creation: Creation, batch: BatchSeq, items: &mut Vec<LogItem>) {
        items.push(LogItem::Create(FIRST_RANGE, creation.replica));
        if let Some((hard_state, first)) = creation.first.clone() {
            let write = LogWrite {
                seq: WriteSeq(0),
                hard_state: Some(hard_state),
                base: None,
                truncate_from: None,
                entries: vec![first],
            };
            items.push(LogItem::Write(FIRST_RANGE, write));
        }
        self.joining = Some(Joining { batch, member: None, creation });
    }

    /// Returns the new membership if it is durable with the batch `seq`, and writes the first replica next.
    pub(super) fn identity_persisted(
        &mut self,
        seq: BatchSeq,
        batch: BatchSeq,
        items: &mut Vec<LogItem>,
    ) -> Option<(ClusterId, NodeId)> {
        let joining = self.joining.take_if(|joining| joining.member.is_some() && joining.batch <= seq)?;
        self.identity.member = joining.member;
        self.create(joining.creation, batch, items);
        joining.member
    }

    /// Returns the first replica if it is durable with the batch `seq`.
    pub(super) fn replica_persisted(&mut self, seq: BatchSeq) -> Option<Creation> {
        Some(self.joining.take_if(|joining| joining.member.is_none() && joining.batch <= seq)?.creation)
    }

    /// Records the first voters from entry 1 of the cluster. This happens when the entry is written, because it will
    /// be compacted later.
    pub(crate) fn record_first_voters(&mut self, items: &mut Vec<LogItem>) {
        if self.first_voters.is_some() {
            return;
        }
        let first = items.iter().find_map(|item| match item {
            LogItem::Write(FIRST_RANGE, write) => write.entries.first().cloned(),
            _ => None,
        });
        if let Some(entry) = first {
            self.record_voters_of(&entry, items);
        }
    }

    /// Records the first voters from an entry that is about to be written.
    fn record_voters_of(&mut self, entry: &Entry, items: &mut Vec<LogItem>) {
        self.first_voters = voters_of_first(entry);
        items.extend(self.first_voters.clone().map(LogItem::FirstVoters));
    }
}
