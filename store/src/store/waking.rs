//! Wakes resting ranges a few at a time. If thousands woke together, their heartbeats would make the nodes so slow that
//! they took each other for dead, which would wake all ranges again. A request wakes its range at once.

use std::collections::BTreeSet;

use raft::RangeId;

use super::Store;
use crate::engine::Engine;
use crate::log_store::LogReader;
use crate::replica::{Now, Replica};

/// How many ranges a node wakes before it waits for them to rest again.
const AT_ONCE: usize = 256;

/// The ranges that have to be woken.
#[derive(Debug, Default)]
pub(super) struct Waking {
    /// By id, so that parents come before their children.
    waiting: BTreeSet<RangeId>,
    woken: BTreeSet<RangeId>,
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Wakes the ranges that have no live leader and, with `also_led`, those that this node leads.
    pub(super) fn wake_ranges(&mut self, now: Now, also_led: bool) {
        for range in self.replicas.children().map(|child| child.state().range()).collect::<Vec<_>>() {
            let is_due = self.with(now, range, |child, host, out| {
                child.look_at_leader(host, out);
                child.leader().is_none() || also_led && child.leads_since().is_some()
            });
            if is_due == Some(true) {
                self.waking.waiting.insert(range);
            }
        }
        self.wake_some(now);
    }

    /// Wakes the next ranges. Before its boot is accepted, this node could not take part in their elections.
    pub(super) fn wake_some(&mut self, now: Now) {
        if self.waking.waiting.is_empty() || !self.is_accepted {
            return;
        }
        let Self { waking, replicas, .. } = self;
        waking.woken.retain(|range| !replicas.get(*range).is_some_and(Replica::is_resting));
        // Ranges that stay awake must not keep the others waiting for ever.
        let least = usize::from(self.system_leader().is_some());
        let mut room = AT_ONCE.saturating_sub(self.waking.woken.len()).max(least);
        while room > 0
            && let Some(range) = self.waking.waiting.pop_first()
        {
            if self.with(now, range, |child, host, _| child.wake_unless_led(host)) == Some(true) {
                self.waking.woken.insert(range);
                room -= 1;
            }
        }
    }
}
