//! Brings the two halves of a merge together. They have the same members, so each node does that for its own replicas.
//! [`merge`](crate::replica) has the rules of their leaders.

use raft::{Body, Entry, Header, LogIndex, Message, Payload, RangeId, Target};
use storage::engine::Engine;
use storage::log_store::LogReader;

use crate::command::control::ControlMessage;
use crate::command::effects::{self, MergeStep};
use crate::mutant::{Mutant, planted};
use crate::range::{Merging, RangeState, flushed_applied};
use crate::replica::{Now, Replica, StoreFault};
use crate::store::Store;

impl<L: LogReader, E: Engine> Store<L, E> {
    pub(crate) fn advance_merges(&mut self, now: Now) {
        if let Some(ranges) = self.replicas.take_due_merges()
            && !self.membership.has_lost_disk()
        {
            for range in ranges {
                let advanced = self.advance_merge(now, range);
                self.fail(advanced);
            }
        }
    }

    fn advance_merge(&mut self, now: Now, range: RangeId) -> Result<(), StoreFault> {
        let Some(left) = self.replicas.get(range) else { return Ok(()) };
        let Some(Merging::Left { right: other, .. }) = left.state().merging() else { return Ok(()) };
        let Some(right) = self.replicas.get(other).filter(|_| !self.replicas.key_owners().is_reserved(other))
        else {
            return Ok(());
        };
        let (epoch, leader) = (left.state().descriptor().epoch, left.leader_target());
        if !right.state().is_frozen_for(left.state()) {
            let members = left.members().1.members.keys().copied().collect::<Vec<_>>();
            self.with(now, other, |right, context, out| {
                right.freeze_for(context, range, epoch, &members, out)
            });
        } else if self.is_flushed(left.state())? && self.is_flushed(right.state())? {
            leader
                .into_iter()
                .for_each(|leader| self.tell(now, leader, ControlMessage::Frozen { left: range, epoch }));
        } else {
            self.disk.hurry_flush();
        }
        Ok(())
    }

    /// Returns whether a replica still takes part in its merge after a crash.
    fn is_flushed(&self, state: &RangeState) -> Result<bool, StoreFault> {
        let Some(Merging::Left { at, .. } | Merging::Right { at, .. }) = state.merging() else {
            return Ok(false);
        };
        Ok(flushed_applied(self.disk.engine(), state.range())?.position.index >= at
            || planted(Mutant::MergesBeforeFlush))
    }

    /// Keeps a merge out of the log if its right half is not frozen here, because the replica could not apply it. That
    /// happens on an old copy of a disk. Returns whether the whole message has to be dropped.
    ///
    /// Until the merge is committed, the right half can still catch up. After that, only a snapshot helps.
    pub(crate) fn declines_merge(&mut self, header: &Header, message: &mut Message) -> bool {
        let Body::Append(append) = &mut message.body else { return false };
        let Some(left) = self.replicas.get(message.range).map(Replica::state) else { return false };
        let applied = left.applied().position.index;
        let is_frozen = |right| self.replicas.get(right).is_some_and(|of| of.state().is_frozen_for(left));
        let lacks_half = |entry: &&Entry| {
            right_half(entry).is_some_and(|right| !is_frozen(right))
                && entry.index > applied
                && left.is_initialized()
                && self.replicas.key_owners().lowest(message.range) == message.to
        };
        let Some(merge) = append.entries.iter().find(lacks_half).map(|entry| entry.index) else {
            return false;
        };
        if merge > append.commit {
            // The left half needs the committed entries to reach the epoch that the right one is frozen for.
            append.entries.retain(|entry| entry.index < merge);
            return applied >= append.commit;
        }
        let leader = Target { node: header.from.node, disk: header.from.disk };
        self.outbox
            .network
            .control_messages
            .push((leader, ControlMessage::LacksHalf { left: message.range, merge }));
        true
    }

    /// Cuts the log of a range after a merge, so that followers that lack it get a snapshot. They ask until then.
    pub(crate) fn cut_off_merge(
        &mut self,
        now: Now,
        left: RangeId,
        merge: LogIndex,
    ) -> Result<(), StoreFault> {
        if !self.replicas.get(left).is_some_and(Replica::leads) {
            return Ok(());
        }
        if flushed_applied(self.disk.engine(), left)?.position.index < merge {
            self.disk.hurry_flush();
        } else {
            self.with(now, left, |replica, context, out| replica.cut_log(context, merge, out));
        }
        Ok(())
    }
}

/// Returns the range that an entry takes over, if it commits a merge.
fn right_half(entry: &Entry) -> Option<RangeId> {
    match &entry.payload {
        Payload::Command(command) if effects::stands_alone(command) => {
            match effects::decode(command).ok()?.body {
                effects::Body::Merge(MergeStep::Commit { right }) => Some(right),
                _ => None,
            }
        }
        _ => None,
    }
}
