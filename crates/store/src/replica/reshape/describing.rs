//! Keeps the directory up to date. The leader of a user range reports its description until its own copy of the
//! directory shows it, and the leader of the system range writes the reports to its log.

use std::collections::BTreeMap;

use raft::{FollowerState, RangeId, Time};
use storage::engine::Engine;

use crate::command::control::Fence;
use crate::command::directory::{Description, Seat};
use crate::range::RangeKind;
use crate::replica::{Context, MAX_RANGES, Outbox, Replica, StoreFault};

/// A size or a load is reported again once it has changed by one part in so many, and by at least these amounts.
const BYTES_DRIFT: (u64, u64) = (16, 256 << 10);
const LOAD_DRIFT: (u64, u64) = (4, 50);
/// The load is an average over about this many rounds of maintenance.
const LOAD_WINDOW: u32 = 20;
/// A range may be merged while it is below one part in so many of the limits at which it is split.
const MERGE_PART: u64 = 8;
/// The limits that count for that if ranges do not split by themselves.
const UNSPLIT_BYTES: u64 = 512 << 20;
const UNSPLIT_LOAD: u64 = 10_000;

/// What one leadership reports, or has been told.
#[derive(Debug, Default)]
pub(in crate::replica) struct Describing {
    /// What the last report said, apart from the measures. `None` if the next one is due.
    reported: Option<(Fence, bool)>,
    measures: Option<Measures>,
    /// The requests since they were last updated.
    requests: u64,
    /// In the system range: the reports that are not proposed yet.
    received: BTreeMap<RangeId, Description>,
}

impl Describing {
    pub(in crate::replica) fn count_request(&mut self) {
        self.requests += 1;
    }
}

#[derive(Clone, Copy, Debug)]
struct Measures {
    /// They start over with each epoch.
    epoch: u64,
    at: Time,
    load: u64,
    quiet_since: Time,
    may_merge: bool,
}

fn has_drifted(one: u64, other: u64, (part, least): (u64, u64)) -> bool {
    one.abs_diff(other) > least.max(one.max(other) / part)
}

impl Replica {
    /// Returns the description of this range in the directory, if it has the current leader, bounds and members.
    fn described<'a, L, E>(&self, context: &Context<'a, L, E>) -> Option<&'a Description> {
        let (term, Fence { epoch, members_at }) = (self.leadership.as_ref()?.term, self.fence());
        let found = context.system?.state().directory().get(self.state.range());
        found.filter(|of| of.age() == (term, epoch, members_at) && of.is_pinned == self.state.is_pinned())
    }

    /// Returns whether the directory has this range and the one after it. Only then may it be split or merged, so that
    /// it has at most one child that the directory does not know.
    pub(super) fn is_in_directory<L, E>(&self, context: &Context<'_, L, E>) -> bool {
        self.described(context)
            .zip(context.system)
            .is_some_and(|(of, system)| system.state().directory().has_next(of))
    }

    pub(in crate::replica) fn is_described<L, E>(&self, context: &Context<'_, L, E>) -> bool {
        self.described(context).is_some()
    }

    /// Has the report repeated, unless it has arrived.
    pub(in crate::replica) fn look_at_description<L, E>(&mut self, context: &Context<'_, L, E>) {
        if !self.is_described(context)
            && let Some(leadership) = &mut self.leadership
        {
            leadership.describing.reported = None;
        }
    }

    /// Reports the description if it has changed, or writes those of others to the log.
    pub(in crate::replica) fn describe<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let now = (self.fence(), self.state.is_pinned());
        let Some(leadership) = &mut self.leadership else { return Ok(()) };
        let (Some(overlay), own, term) = (&leadership.overlay, &mut leadership.describing, leadership.term)
        else {
            return Ok(());
        };
        if !own.received.is_empty() && !overlay.is_describing() {
            let mut received = std::mem::take(&mut own.received);
            self.propose_unasked(context, |evaluator, clock| evaluator.describe(&mut received, clock))?;
            self.take_descriptions(received.into_values());
        } else if self.state.kind().is_placed() && own.reported.replace(now) != Some(now) {
            let (Measures { load, may_merge, .. }, bytes) = self.measures(context)?;
            let members = self.group.members();
            let seat = |(&node, member): (_, &raft::Member)| Seat {
                node,
                replica: member.replica,
                is_voter: members.is_voter(node),
            };
            out.ranges.descriptions.push(Description {
                range: self.state.range(),
                epoch: now.0.epoch,
                bounds: self.state.descriptor().bounds(),
                term,
                leader: context.peers.me().node,
                members_at: now.0.members_at,
                seats: members.members.iter().map(seat).collect(),
                are_learners_fed: self.are_learners_fed(context),
                next_replica: members.next_replica,
                is_pinned: now.1,
                may_merge,
                bytes,
                stored_bytes: context.engine.estimate(&self.state.data_spans())?.stored_bytes_of(bytes),
                load,
            });
        }
        Ok(())
    }

    /// Returns whether the range has readers by its rule, and all of its learners follow the log.
    fn are_learners_fed<L, E>(&self, context: &Context<'_, L, E>) -> bool {
        let rule =
            context.system.and_then(|of| of.state().layout().regions.rule_at(&self.state.descriptor().start));
        rule.is_some_and(|(_, rule)| !rule.places.readers.is_empty())
            && self.group.raft().status(context.now.time).followers.iter().all(|of| {
                self.group.configuration().is_voter(of.node) || of.state == FollowerState::Replicate
            })
    }

    /// Takes reports, if this replica leads the system range.
    pub(crate) fn take_descriptions(&mut self, reports: impl IntoIterator<Item = Description>) {
        let has_directory = match self.state.kind() {
            RangeKind::System => true,
            RangeKind::Unsplit | RangeKind::User => false,
        };
        let Some(leadership) = self.leadership.as_mut().filter(|_| has_directory) else { return };
        let received = &mut leadership.describing.received;
        for new in reports {
            if received.get(&new.range).map_or(received.len() < MAX_RANGES, |old| old.age() <= new.age()) {
                received.insert(new.range, new);
            }
        }
    }

    /// Returns the measures and the size. A new leader goes on from those of the last one.
    fn measures<L, E: Engine>(&mut self, context: &Context<'_, L, E>) -> Result<(Measures, u64), StoreFault> {
        let (epoch, at) = (self.state.descriptor().epoch, context.now.time);
        let known = context.system.and_then(|system| system.state().directory().get(self.state.range()));
        let known = known.filter(|known| known.epoch == epoch);
        let bytes = self.bytes(context, known.map(|known| known.bytes))?;
        let own = self.leadership.as_ref().and_then(|leadership| leadership.describing.measures);
        if let Some(own) = own.filter(|own| own.epoch == epoch) {
            return Ok((own, bytes));
        }
        let (load, may_merge) = known.map_or((0, false), |known| (known.load, known.may_merge));
        let measures = Measures { epoch, at, load, quiet_since: at, may_merge };
        self.leadership.iter_mut().for_each(|leadership| leadership.describing.measures = Some(measures));
        Ok((measures, bytes))
    }

    /// Updates the measures, and has them reported if those in the directory are far off.
    pub(in crate::replica) fn measure<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        self.keep_count(context, out);
        let ((before, bytes), now, settings) = (self.measures(context)?, context.now.time, context.settings);
        let requests = self.leadership.as_ref().map_or(0, |leadership| leadership.describing.requests);
        let (elapsed, window) = (
            now.since(before.at).as_millis(),
            (LOAD_WINDOW * settings.maintenance_interval).as_millis().max(1),
        );
        let weighted =
            u128::from(before.load) * window.saturating_sub(elapsed) + u128::from(requests) * 1_000;
        let load = u64::try_from(weighted / window.max(elapsed)).unwrap_or(u64::MAX);
        let mut next = Measures { at: now, load, ..before };

        let limit = |set, unset| if set == 0 { unset } else { set } / MERGE_PART;
        let most_bytes = limit(settings.split_bytes, UNSPLIT_BYTES);
        if bytes > most_bytes || load > limit(settings.split_requests_per_second, UNSPLIT_LOAD) {
            (next.quiet_since, next.may_merge) = (now, false);
        } else if now.since(next.quiet_since) >= settings.merge_after && self.size.counted().is_some() {
            next.may_merge = true;
        }
        let is_known = self.described(context).is_some_and(|of| {
            of.may_merge == next.may_merge
                && of.are_learners_fed == self.are_learners_fed(context)
                && !has_drifted(of.bytes, bytes, BYTES_DRIFT)
                && !has_drifted(of.load, load, LOAD_DRIFT)
        });
        if let Some(own) = self.leadership.as_mut().map(|leadership| &mut leadership.describing) {
            (own.measures, own.requests, own.reported) = (Some(next), 0, own.reported.filter(|_| is_known));
        }
        Ok(())
    }
}
