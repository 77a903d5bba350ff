//! Faults that strike in the middle of a commit over several ranges.

use bytes::Bytes;
use store::command::control::ControlMessage;
use store::command::transaction::TxnStep;
use store::store::NodeEnvelope;

use super::coverage::Mark;
use super::event::{Content, Event, Packet};
use super::workload::KEYS;
use super::world::World;
use crate::kit::Violation;
use crate::kit::fault::{Blow, FaultKind};

/// What happens to a range.
#[derive(Clone, Copy, Debug)]
pub enum Ambush {
    /// It is split.
    Split,
    /// Another node takes over.
    Transfer,
    /// The process of its leader is paused.
    Pause,
    /// Its leader loses touch with the followers, but still reaches the oracle and the other ranges.
    Depose,
    /// A fault strikes the host of its leader.
    Blow(Blow),
}

/// Splits and transfers are the most frequent, because the clients can go on right after them.
const AMBUSHES: [Ambush; 12] = [
    Ambush::Split,
    Ambush::Split,
    Ambush::Split,
    Ambush::Split,
    Ambush::Split,
    Ambush::Transfer,
    Ambush::Transfer,
    Ambush::Pause,
    Ambush::Depose,
    Ambush::Blow(Blow::Crash),
    Ambush::Blow(Blow::Isolate),
    Ambush::Blow(Blow::PowerLoss),
];

impl World {
    /// Sometimes schedules a fault for the range of one of these keys. Returns whether it did.
    fn lay_ambush(&mut self, keys: [&Bytes; 2]) -> bool {
        let rng = &mut self.rng.fault;
        let strikes = rng.per_mille(self.plan.ambushes);
        if strikes {
            self.queue
                .push(self.now, Event::Ambush { key: rng.pick(&keys).clone(), ambush: rng.pick(&AMBUSHES) });
        }
        strikes
    }

    /// Aims reads and faults at the locks that have just been written or committed.
    pub(super) fn aim_at_locks(&mut self) {
        for lock in std::mem::take(&mut self.monitor.fresh_locks) {
            let Some(access) = lock.accesses.last().filter(|_| self.healing.is_none()) else { continue };
            self.lay_ambush([&lock.anchor, &access.keys.start]);
            self.probe_lock(&lock);
        }
        for [record, key] in std::mem::take(&mut self.monitor.fresh_intents) {
            if self.healing.is_none() && self.monitor.is_split() {
                self.lay_ambush([&record, &key]);
            }
        }
    }

    /// Delays and duplicates some control messages about transactions.
    pub(super) fn disturb_steps(&mut self, from: usize, to: usize, envelope: &mut NodeEnvelope) {
        if self.healing.is_some() {
            return;
        }
        for index in (0..envelope.control_messages.len()).rev() {
            let ControlMessage::Transaction(message) = &envelope.control_messages[index] else { continue };
            let part = |key: &Bytes| (message.transaction, key.clone());
            match message.step {
                TxnStep::Prepare(..) if self.rng.net.per_mille(self.plan.late_steps) => {
                    self.echoes.insert(part(&message.to), self.note_alone(from, to, envelope, index));
                }
                // The worst moment for a duplicate: the lock is gone, but the commit is not forgotten yet.
                TxnStep::Resolved(_) => {
                    if let Some(echo) = self.echoes.remove(&part(&message.from)) {
                        self.queue.push(self.now, echo);
                    }
                }
                _ => {}
            }
            let is_ambushed = self.lay_ambush([&message.from, &message.to]);
            if !is_ambushed && !self.rng.net.per_mille(self.plan.late_steps) {
                continue;
            }
            let (late, rng) = (self.note_alone(from, to, envelope, index), &mut self.rng.net);
            if is_ambushed || rng.per_mille(300) {
                envelope.control_messages.remove(index);
                self.coverage.hit(Mark::StepLate);
            } else {
                self.coverage.hit(Mark::StepTwice);
            }
            let most = rng.pick(&[self.plan.election / 8, self.plan.election / 2, self.plan.election * 3]);
            self.queue.push(self.now + rng.below(most), late);
        }
    }

    /// Returns the arrival of one control message without the rest of its envelope.
    fn note_alone(&self, from: usize, to: usize, envelope: &NodeEnvelope, index: usize) -> Event {
        let mut alone = envelope.clone();
        alone.envelope.messages.clear();
        alone.control_messages = vec![envelope.control_messages[index].clone()];
        let packet = Packet { from, process: self.hosts[from].process, content: Content::Envelope(alone) };
        Event::Deliver { host: to, packet: Box::new(packet) }
    }

    /// A fault strikes the range of a key.
    pub(super) fn ambush(&mut self, key: &Bytes, ambush: Ambush) -> Result<(), Violation> {
        let range = self.monitor.range_of(key);
        let leader = self.leader_of(range).filter(|_| self.healing.is_none() && self.watch.is_none());
        let Some((host, _)) = leader else { return Ok(()) };
        self.trace.note(self.now, [26, host as u64, range.0, 0], || {
            format!("fault in range {range}, led by h{host}: {ambush:?}")
        });
        let (pick, length) = (self.rng.fault.next() as u32, self.rng.fault.below(self.plan.election * 3));
        let hit = match ambush {
            Ambush::Split => {
                let start = &self.monitor.ranges[&range].descriptor().start;
                let keys = KEYS[..self.plan.keys].iter().copied();
                let inside: Vec<_> =
                    keys.filter(|key| start != key && self.monitor.range_of(key) == range).collect();
                let Some(key) = inside.get(self.rng.fault.index(inside.len())) else { return Ok(()) };
                self.want_split(Bytes::from_static(key));
                true
            }
            Ambush::Transfer => self.transfer(range, pick)?,
            Ambush::Pause => self.strike(host, pick, FaultKind::Pause { pick, length })?,
            Ambush::Depose => {
                // The successor is on its way before the leader could notice anything.
                self.transfer(range, pick)?;
                self.cut_off_replica(host, range, length);
                true
            }
            Ambush::Blow(blow) => {
                self.coverage.hit(Mark::LeaderStruck);
                return self.blow(host, blow);
            }
        };
        self.injected += u64::from(hit);
        Ok(())
    }
}
