//! A timer wheel that says which groups are due. It is used because deadlines move with every heartbeat, and
//! scanning 10,000 groups costs more than the groups themselves.

use std::time::Duration;

use raft::Time;

/// The accuracy of deadlines. Whatever falls due in the same slot goes out together.
pub const SLOT: Duration = Duration::from_millis(10);
/// The number of slots. Groups with a later deadline are looked at earlier and put back.
const SLOTS: u64 = 256;

/// The groups by the slot of their deadline.
pub struct Wheel {
    slots: Vec<Vec<usize>>,
    /// The slot in which each group waits.
    waits_in: Vec<u64>,
    /// The next slot.
    next: u64,
}

fn slot_of(time: Time) -> u64 {
    time.as_nanos().div_ceil(SLOT.as_nanos() as u64)
}

impl Wheel {
    pub fn new(groups: usize) -> Self {
        let slots = (0..SLOTS).map(|_| Vec::new()).collect();
        let mut wheel = Self { slots, waits_in: vec![u64::MAX; groups], next: 0 };
        for group in 0..groups {
            wheel.schedule(group, Time::ZERO);
        }
        wheel
    }

    /// Notes a new deadline of a group. A later deadline is noticed when the earlier one is due.
    pub fn schedule(&mut self, group: usize, deadline: Time) {
        let slot = slot_of(deadline).clamp(self.next, self.next + SLOTS - 1);
        if slot < self.waits_in[group] {
            self.waits_in[group] = slot;
            self.slots[(slot % SLOTS) as usize].push(group);
        }
    }

    /// Returns the groups that wait in the next slot. Each has to be scheduled again.
    pub fn turn(&mut self) -> Vec<usize> {
        let now = self.next;
        self.next += 1;
        let mut due = std::mem::take(&mut self.slots[(now % SLOTS) as usize]);
        due.retain(|group| self.waits_in[*group] == now);
        for group in &due {
            self.waits_in[*group] = u64::MAX;
        }
        due
    }
}
