//! Wakes resting ranges a few at a time. If thousands woke together, their heartbeats would make the nodes so slow that
//! they took each other for dead, which would wake all ranges again. A request wakes its range at once.

use std::collections::{BTreeMap, BTreeSet};

use raft::{NodeId, RangeId, Time};

use super::Store;
use crate::engine::Engine;
use crate::log_store::LogReader;
use crate::replica::{Now, Replica};

/// How many ranges of a queue are woken before the node waits for them.
const AT_ONCE: usize = 256;
/// A range that has found a leader is waited for at most this many election timeouts.
const PATIENCE: u32 = 5;

/// The ranges that have to be woken.
#[derive(Debug, Default)]
pub(super) struct Waking {
    leaderless: Queue,
    /// These may stay awake for as long as a follower lags, which must not delay elections.
    led: Queue,
}

#[derive(Debug, Default)]
struct Queue {
    /// By id, so that parents come before their children.
    waiting: BTreeSet<RangeId>,
    woken: BTreeMap<RangeId, Time>,
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Wakes the ranges that have no live leader and those that this node leads and a `returned` node is a member of.
    pub(super) fn wake_ranges(&mut self, now: Now, returned: Option<NodeId>) {
        self.routes_version += 1;
        for range in self.replicas.children().map(|child| child.state().range()).collect::<Vec<_>>() {
            let found = self.with(now, range, |child, host, out| {
                child.look_at_leader(host, out);
                (
                    child.leader(),
                    returned.is_some_and(|node| child.configuration().members.contains_key(&node)),
                )
            });
            match found {
                Some((None, _)) => self.waking.leaderless.waiting.insert(range),
                Some((Some(leader), true)) if leader == self.peer().node => {
                    self.waking.led.waiting.insert(range)
                }
                _ => false,
            };
        }
        self.wake_some(now);
    }

    /// Wakes the next ranges. Before its boot is accepted, this node could not take part in their elections.
    pub(super) fn wake_some(&mut self, now: Now) {
        if self.is_accepted {
            let mut waking = std::mem::take(&mut self.waking);

            let patience = PATIENCE * self.settings.raft.election_timeout;
            self.wake_next(now, &mut waking.leaderless, |child, since| {
                child.leader().is_some() && now.time.since(since) > patience
            });
            self.wake_next(now, &mut waking.led, |_, _| false);
            self.waking = waking;
        }
    }

    /// Replaces the woken ranges of a queue that rest again or are `done`.
    fn wake_next(&mut self, now: Now, queue: &mut Queue, done: impl Fn(&Replica, Time) -> bool) {
        if queue.waiting.is_empty() {
            return;
        }
        queue.woken.retain(|range, since| {
            self.replicas.get(*range).is_some_and(|child| !child.is_resting() && !done(child, *since))
        });
        // Ranges that stay awake must not keep the others waiting for ever.
        let least = usize::from(self.system_leader().is_some());
        let mut room = AT_ONCE.saturating_sub(queue.woken.len()).max(least);
        while room > 0
            && let Some(range) = queue.waiting.pop_first()
        {
            if self.with(now, range, |child, host, _| child.wake_unless_led(host)) == Some(true) {
                queue.woken.insert(range, now.time);
                room -= 1;
            }
        }
    }
}
