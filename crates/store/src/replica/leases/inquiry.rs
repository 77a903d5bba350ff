//! A replica that has restarted, or installed a snapshot, does not know when its leases were last renewed. It gives each
//! its whole TTL, or what its [checkpoint](super::checkpoint) says, and then asks the other voters how much is really left.
//! They also know about the time in which this node was down.
//!
//! The answers are durations, so the clocks of the nodes need not agree.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::{LogIndex, NodeId, Target, Time};

use crate::command::control::{AskTimers, ControlMessage, TimersPage};
use crate::mutant::{Mutant, planted};
use crate::replica::{Context, Outbox, Replica};
use crate::types::LeaseName;

/// A page ends once its names take this much memory.
const PAGE_BYTES: usize = 128 << 10;
/// The pause before a request is repeated doubles this many times, from one heartbeat on. A voter may be down for long.
const DOUBLINGS: u32 = 6;

/// How far a replica has read the timers of the other voters.
#[derive(Debug, Default)]
pub(in crate::replica) struct Inquiry {
    voters: BTreeMap<NodeId, Reading>,
    is_complete: bool,
}

/// How far the timers of one voter have been read.
#[derive(Debug, Default)]
struct Reading {
    stage: Stage,
    /// The entry that both replicas must have applied for this pass over the timers.
    applied: LogIndex,
    after: Option<LeaseName>,
    /// When to ask next, and how often the current page has been asked for.
    due: Time,
    attempts: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Stage {
    #[default]
    FirstPass,
    /// The voter was ahead. This replica resets timers for old keep-alives while it catches up, so it reads them again.
    SecondPass,
    Complete,
}

impl Reading {
    /// Returns whether to ask for the next page now. `applied` is how far this replica has got.
    fn begin_attempt(&mut self, now: Time, applied: LogIndex, heartbeat: Duration) -> bool {
        if self.stage == Stage::Complete || now < self.due || applied < self.applied {
            return false;
        }
        if self.attempts == 0 && self.after.is_none() {
            self.applied = applied;
        }
        self.due = now + heartbeat * (1 << self.attempts.min(DOUBLINGS));
        self.attempts = self.attempts.saturating_add(1);
        true
    }

    /// Goes on after a page, unless it answers an earlier request.
    fn advance(&mut self, page: &TimersPage) {
        if (page.asked.applied, &page.asked.after) != (self.applied, &self.after) {
            return;
        }
        (self.due, self.attempts) = (Time::ZERO, 0);
        self.after = page.remaining.last().map(|(name, _)| name.clone());
        if self.after.is_none() {
            let was_behind = page.applied > self.applied && !planted(Mutant::TimersAskedBeforeCatchUp);
            self.stage = if self.stage == Stage::FirstPass && was_behind {
                Stage::SecondPass
            } else {
                Stage::Complete
            };
            self.applied = page.applied;
        }
    }
}

impl Replica {
    /// Asks the other voters for their timers, as far as that is due.
    pub(in crate::replica) fn ask_for_timers<L, E>(&mut self, context: &Context<'_, L, E>, out: &mut Outbox) {
        if self.inquiry.is_complete || self.timers.next().is_none() || planted(Mutant::RestartRenews) {
            return;
        }
        let (range, applied) = (self.state.range(), self.state.applied().position.index);
        let (members, Inquiry { voters, is_complete }) = (self.group.configuration(), &mut self.inquiry);
        voters.retain(|node, _| members.is_voter(*node));
        for (&node, member) in &members.members {
            if node == context.peers.me().node || !members.is_voter(node) {
                continue;
            }
            let reading = voters.entry(node).or_default();
            if reading.begin_attempt(context.now.time, applied, context.settings.raft.heartbeat) {
                let asked = AskTimers { range, applied: reading.applied, after: reading.after.clone() };
                out.network
                    .control_messages
                    .push((Target { node, disk: member.disk }, ControlMessage::AskTimers(asked)));
            }
        }
        // A replica that has just been created may not know the voters yet.
        *is_complete = !voters.is_empty() && voters.values().all(|reading| reading.stage == Stage::Complete);
    }

    /// Answers a request for timers, unless this replica is behind the one that asks.
    pub(crate) fn timers_page(&self, now: Time, asked: AskTimers) -> Option<TimersPage> {
        let applied = self.state.applied().position.index;
        if applied < asked.applied || self.check_readable(false).is_err() {
            return None;
        }
        let page = self.timers.after(asked.after.as_ref()).scan(0, |bytes, (name, timer)| {
            let before = std::mem::replace(bytes, *bytes + name.size());
            (before < PAGE_BYTES).then(|| (name.clone(), timer.due.since(now)))
        });
        let remaining = page.collect();
        Some(TimersPage { asked, applied, remaining })
    }

    /// Shortens the timers that another replica knows better.
    pub(crate) fn told_timers(&mut self, now: Time, from: NodeId, page: &TimersPage) {
        for (name, remaining) in &page.remaining {
            let Some((timer, (_, ttl))) = self.timers.get(name).zip(self.state.ttl_of(name)) else {
                continue;
            };
            let is_outdated = page.applied < timer.renewed_by && !planted(Mutant::TakesOutdatedTimer);
            // A leader resets a timer when a keep-alive arrives, so before any replica can apply it.
            let knows_better = self.leads_since().is_some_and(|since| timer.due >= since + ttl)
                && !planted(Mutant::LeaderTakesTimer);
            if !is_outdated && !knows_better {
                self.timers.shorten(name, now + ttl.min(*remaining));
            }
        }
        self.inquiry.voters.entry(from).and_modify(|reading| reading.advance(page));
    }
}
