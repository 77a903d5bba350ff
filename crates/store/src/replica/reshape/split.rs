//! Splits on a replica: the parent proposes and applies them, and the child is initialized.
//!
//! A replica of the child may exist before that, because another node was faster. It votes, but takes no data while
//! the parent on this node may still write to the same keys.

use bytes::Bytes;
use raft::{Header, LogPosition, RangeId, Target};
use storage::engine::{Batch, Engine};

use super::size::Size;
use crate::command::control::ControlMessage;
use crate::command::request::{Call, Request, RequestError, Token};
use crate::mutant::{Mutant, planted};
use crate::range::{Applied, Overlay, RangeKind, RangeState, RecentChanges, applied_in};
use crate::replica::group::LogSize;
use crate::replica::leases::Timers;
use crate::replica::requests::Refused;
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, SnapshotEvent, StoreFault};

/// The maximum number of user ranges.
pub const MAX_RANGES: usize = 250_000;
/// A node with this many replicas splits none of the ranges that it leads.
pub const MAX_REPLICAS: usize = 16_384;

/// How many election timeouts a new leader waits for its first commit before it asks the other nodes, and asks again.
const FIRST_COMMIT_TIMEOUT_ELECTIONS: u32 = 3;

pub(in crate::replica) const RESHAPING: RequestError =
    RequestError::Busy { what: "the range is being split or merged", delay_millis: SHORT_MILLIS };

/// What a parent passes on to the replica of its child.
#[derive(Debug)]
pub(crate) struct SplitChild {
    pub(crate) state: RangeState,
    recent: RecentChanges,
    timers: Timers,
    size: Size,
}

impl Replica {
    /// Returns whether this leader has proposed a split or a step of a merge that is not applied yet.
    pub(in crate::replica) fn is_reshaping(&self) -> bool {
        self.overlay().is_some_and(Overlay::is_reshaping)
    }

    /// The same, but a split of an earlier leader may also be among the committed entries that are not applied yet.
    pub(in crate::replica) fn may_be_splitting(&self) -> bool {
        let is_applying = self.leads() && self.overlay().is_none() && !self.has_applied_all();
        self.is_reshaping() || is_applying
    }

    pub(crate) fn has_applied_all(&self) -> bool {
        self.state.applied().position.index >= self.group.raft().commit_index()
    }

    /// Proposes a split that creates the range `child`.
    pub(in crate::replica) fn split<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        key: Bytes,
        child: RangeId,
        out: &mut Outbox,
    ) -> Result<Result<(), Refused>, StoreFault> {
        if !planted(Mutant::SplitLosesRowLocks)
            && let Err(refused) = self.log_row_locks(context, |_| true)?
        {
            return Ok(Err(refused));
        }
        let members = self.group.raft().status(context.now.time).configuration;
        let proposal = self.evaluate(context, |evaluator, clock| {
            evaluator.split(&key, child, &members, token < Token::FIRST_OWN, clock)
        })?;
        Ok(proposal.and_then(|proposal| {
            if proposal.as_ref().is_some_and(|proposal| proposal.effects.body.is_reshaping()) {
                self.check_split(context)?;
            }
            match self.state.kind() {
                // The first split moves all keys to a user range, which is then split at the key.
                RangeKind::Unsplit | RangeKind::System if proposal.is_some() => {
                    self.propose(context, proposal, None)?;
                    out.router.returned.push(Call::new(token, Request::Split { key }));
                    Ok(())
                }
                RangeKind::Unsplit | RangeKind::System | RangeKind::User => {
                    self.propose_or_answer(context, token, proposal)
                }
            }
        }))
    }

    fn check_split<L, E>(&self, context: &Context<'_, L, E>) -> Result<(), RequestError> {
        check_count(context)?;
        if self.group.raft().is_changing() && !planted(Mutant::SplitDuringChange) {
            return Err(RequestError::Busy {
                what: "the members of the range are changing",
                delay_millis: SHORT_MILLIS,
            });
        }
        if self.split_waits(context) {
            return Err(RESHAPING);
        }
        self.check_space(context)
    }

    /// Returns whether this is the leader of a user range whose last split or merge is not over.
    pub(in crate::replica) fn split_waits<L, E>(&self, context: &Context<'_, L, E>) -> bool {
        self.state.kind().is_placed()
            && self.leads()
            && (self.state.merging().is_some() && !planted(Mutant::SplitsDuringMerge)
                || !self.is_in_directory(context) && !planted(Mutant::SplitsBeforeDescribed))
    }

    /// Adds the child to the batch of its split.
    pub(in crate::replica) fn create_child<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        mut child: RangeState,
        batch: &mut Batch,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let (range, view) = (self.state.range(), context.engine.view());
        let created = self.state.finish_split(&mut child, &view, batch)?;
        let key = &child.descriptor().start;
        let size = self.split_size(context, key);
        let (recent, timers) = (self.recent.split_off(key), self.timers.split_off(key));
        out.snapshots.push(SnapshotEvent::Obsolete { range });
        // The node may have joined later, or the child may have left it already. The store clears the keys then.
        let first = child.first_replica_on(context.peers.me().node);
        if !first.is_some_and(|replica| context.key_owners.admits(child.range(), replica)) {
            return Ok(());
        }
        if applied_in(&view, child.range())? != Applied::default() {
            return Err(StoreFault::LostDisk {
                detail: "the log creates a range that the data already contain",
            });
        }
        batch.changes.extend(created.changes);
        out.ranges.split_children.push(SplitChild { state: child, recent, timers, size });
        Ok(())
    }

    /// Takes the state that the parent has just written. If the parent leads, the child `campaigns` at once.
    pub(crate) fn initialize<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        SplitChild { state, recent, timers, size }: SplitChild,
        campaigns: bool,
    ) {
        let Some(base) = state.origin().map(|origin| origin.base()) else { return };
        self.group.begin_after(context.now.time, &base);
        self.log_size = LogSize::new(context.settings.compaction, base.last.index);
        (self.state, self.recent, self.timers, self.size) = (state, recent, timers, size);
        if campaigns {
            self.group.campaign(context.now.time);
        }
    }

    /// Asks all nodes how far this range was applied, if its leader cannot commit. Its log may have a split that only a
    /// lost disk knew to be committed. Followers that have the child then refuse its snapshots, so it gets no majority.
    pub(in crate::replica) fn ask_applied<L, E>(&mut self, context: &Context<'_, L, E>, out: &mut Outbox) {
        let Some((leadership, system)) = self.leadership.as_mut().zip(context.system) else { return };
        let timeout = FIRST_COMMIT_TIMEOUT_ELECTIONS * context.settings.raft.election_timeout;
        if leadership.overlay.is_some() || context.now.time.since(leadership.asked_at) < timeout {
            return;
        }
        leadership.asked_at = context.now.time;
        let message = ControlMessage::AskApplied(self.state.range(), self.state.descriptor().bounds());
        // The child may have left the members of this range by now.
        let nodes = system.configuration().members.iter().map(|(&node, of)| Target { node, disk: of.disk });
        out.network
            .control_messages
            .extend(nodes.filter(|to| *to != context.peers.me()).map(|to| (to, message.clone())));
    }

    /// Notes that some node has applied the log of this range up to here.
    pub(crate) fn told_applied(&mut self, position: LogPosition) {
        self.group.told_applied(position);
    }

    pub(in crate::replica) fn may_be_fed(&self) -> bool {
        self.state.is_initialized() || self.snapshots.is_needed() || planted(Mutant::FedBeforeParent)
    }

    pub(in crate::replica) fn ask_bounds(&self, leader: &Header, out: &mut Outbox) {
        let to = Target { node: leader.from.node, disk: leader.from.disk };
        out.network.control_messages.push((to, ControlMessage::AskBounds { range: self.state.range() }));
    }
}

/// Refuses a further range if the cluster or this node has too many.
pub(super) fn check_count<L, E>(context: &Context<'_, L, E>) -> Result<(), RequestError> {
    let counts = [
        ("the number of ranges", context.ranges(), MAX_RANGES),
        ("the number of replicas on one node", context.user_ranges, MAX_REPLICAS),
    ];
    match counts.into_iter().find(|(_, count, limit)| count >= limit) {
        Some((what, count, limit)) => Err(RequestError::TooLarge { what, size: count + 1, limit }),
        None => Ok(()),
    }
}
