//! Splits on a replica: the parent proposes and applies them, and the child is initialized.
//!
//! A replica of the child may exist before that, because another node was faster. It votes, but takes no data while
//! the parent on this node may still write to the same keys.

use bytes::Bytes;
use raft::{Header, LogPosition, RangeId, Target};

use super::size::Size;
use crate::canary::{Canary, planted};
use crate::command::control::Note;
use crate::command::request::{Call, Request, RequestError, Token};
use crate::range::{Applied, Overlay, RangeKind, RangeState, applied_in};
use crate::replica::group::LogSize;
use crate::replica::requests::Refused;
use crate::replica::{Gathered, Host, Replica, SHORT_MILLIS, SnapshotEvent, StoreFault};
use crate::storage::engine::{Batch, Engine};
use crate::types::ClusterVersion;

/// The maximum number of user ranges.
pub const MAX_RANGES: usize = 16_384;

/// How many election timeouts a new leader waits for its first commit before it asks the other nodes, and asks again.
const FIRST_COMMIT_PATIENCE: u32 = 3;

pub(in crate::replica) const RESHAPING: RequestError =
    RequestError::Busy { what: "the range is being split or merged", delay_millis: SHORT_MILLIS };

impl Replica {
    /// Returns whether this leader has proposed a split or a step of a merge that is not applied yet.
    pub(in crate::replica) fn is_reshaping(&self) -> bool {
        self.overlay().is_some_and(Overlay::is_reshaping)
    }

    /// The same, but a split of an earlier leader may also be among the committed entries that are not applied yet.
    pub(in crate::replica) fn may_be_splitting(&self) -> bool {
        let is_applying = self.leads() && self.overlay().is_none() && !self.has_applied_all();
        self.is_reshaping() || is_applying && self.state.cluster_version() >= ClusterVersion::RANGES
    }

    pub(crate) fn has_applied_all(&self) -> bool {
        self.state.applied().position.index >= self.group.raft().commit_index()
    }

    /// Proposes a split that creates the range `child`.
    pub(in crate::replica) fn split<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        key: Bytes,
        child: RangeId,
        out: &mut Gathered,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let members = self.group.raft().status(host.now.time).configuration;
        let proposal = self.evaluate(host, |evaluator, clock| {
            evaluator.split(&key, child, &members, token < Token::FIRST_OWN, clock)
        })?;
        Ok(proposal.and_then(|proposal| {
            if proposal.as_ref().is_some_and(|proposal| proposal.effects.body.is_reshaping()) {
                self.check_split(host)?;
            }
            match self.state.kind() {
                // The first split moves all keys to a user range, which is then split at the key.
                RangeKind::Unsplit | RangeKind::System if proposal.is_some() => {
                    self.propose(host, proposal, None)?;
                    out.returned.push(Call::new(token, Request::Split { key }));
                    Ok(())
                }
                RangeKind::Unsplit | RangeKind::System | RangeKind::User => {
                    self.propose_or_answer(host, token, proposal)
                }
            }
        }))
    }

    fn check_split<L, E>(&self, host: &Host<'_, L, E>) -> Result<(), RequestError> {
        if host.ranges() >= MAX_RANGES {
            return Err(RequestError::TooLarge {
                what: "the number of ranges",
                size: host.ranges() + 1,
                limit: MAX_RANGES,
            });
        }
        if self.group.raft().is_changing() && !planted(Canary::SplitDuringChange) {
            return Err(RequestError::Busy {
                what: "the members of the range are changing",
                delay_millis: SHORT_MILLIS,
            });
        }
        if self.split_waits(host) {
            return Err(RESHAPING);
        }
        self.check_space(host)
    }

    /// Returns whether this is the leader of a user range whose last split or merge is not over.
    pub(in crate::replica) fn split_waits<L, E>(&self, host: &Host<'_, L, E>) -> bool {
        self.state.kind().is_placed()
            && self.leads()
            && (self.state.merging().is_some() && !planted(Canary::SplitsDuringMerge)
                || !self.is_in_directory(host) && !planted(Canary::SplitsBeforeDescribed))
    }

    /// Adds the child to the batch of its split.
    pub(in crate::replica) fn create_child<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        mut child: RangeState,
        batch: &mut Batch,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        let (range, view) = (self.state.range(), host.engine.view());
        let created = self.state.finish_split(&mut child, &view, batch)?;
        self.size = Size::default();
        out.snapshots.push(SnapshotEvent::Obsolete { range });
        // The node may have joined later, or the child may have left it already. The store clears the keys then.
        let first = child.first_replica_on(host.peers.me().node);
        if !first.is_some_and(|replica| host.holdings.admits(child.range(), replica)) {
            return Ok(());
        }
        if applied_in(&view, child.range())? != Applied::default() {
            return Err(StoreFault::LostDisk {
                detail: "the log creates a range that the data already contain",
            });
        }
        batch.changes.extend(created.changes);
        out.born.push(child);
        Ok(())
    }

    /// Takes the state that the parent has just written. If the parent leads, the child `campaigns` at once.
    pub(crate) fn be_born<L, E>(&mut self, host: &Host<'_, L, E>, state: RangeState, campaigns: bool) {
        let Some(base) = state.birth().map(|birth| birth.base()) else { return };
        self.group.begin_after(host.now.time, &base);
        self.log_size = LogSize::new(host.settings.compaction, base.last.index);
        self.size = Size::default();
        self.state = state;
        if campaigns {
            self.group.campaign(host.now.time);
        }
    }

    /// Asks all nodes how far this range was applied, if its leader cannot commit. Its log may have a split that only a
    /// lost disk knew to be committed. Followers that have the child then refuse its snapshots, so it gets no majority.
    pub(in crate::replica) fn ask_applied<L, E>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) {
        let Some((leadership, system)) = self.leadership.as_mut().zip(host.system) else { return };
        let patience = FIRST_COMMIT_PATIENCE * host.settings.raft.election_timeout;
        if leadership.overlay.is_some() || host.now.time.since(leadership.asked_at) < patience {
            return;
        }
        leadership.asked_at = host.now.time;
        let note = Note::AskApplied(self.state.range(), self.state.descriptor().bounds());
        // The child may have left the members of this range by now.
        let nodes = system.configuration().members.iter().map(|(&node, of)| Target { node, disk: of.disk });
        out.notes.extend(nodes.filter(|to| *to != host.peers.me()).map(|to| (to, note.clone())));
    }

    /// Notes that some node has applied the log of this range up to here.
    pub(crate) fn told_applied(&mut self, position: LogPosition) {
        self.group.told_applied(position);
    }

    pub(in crate::replica) fn may_be_fed(&self) -> bool {
        self.state.is_born() || self.snapshots.is_needed() || planted(Canary::FedBeforeParent)
    }

    pub(in crate::replica) fn ask_bounds(&self, leader: &Header, out: &mut Gathered) {
        let to = Target { node: leader.from.node, disk: leader.from.disk };
        out.notes.push((to, Note::AskBounds { range: self.state.range() }));
    }
}
