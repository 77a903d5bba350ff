//! Network faults that affect only a part of each envelope, so that the ranges of one node disagree about their peers.

use raft::{Body, Message, RangeId};
use store::store::NodeEnvelope;

use super::coverage::Mark;
use super::event::{Content, Event, Packet};
use super::world::World;
use crate::kit::fault::Traffic;

/// A fault on all links of a host.
#[derive(Clone, Copy, Debug)]
pub struct Filter {
    traffic: Traffic,
    range: RangeId,
    host: usize,
    until: u64,
}

impl Filter {
    fn drops(&self, message: &Message) -> bool {
        match self.traffic {
            Traffic::Range => message.range == self.range,
            Traffic::Appends => message.range == self.range && matches!(message.body, Body::Append(_)),
            Traffic::Control => false,
        }
    }
}

impl World {
    /// Disturbs some traffic of a range's leader, or of any host. Returns true if there is a victim.
    pub(super) fn add_filter(&mut self, traffic: Traffic, pick: u32, length: u64) -> bool {
        let (range, victims) = (self.some_range(pick), self.victims());
        let leader = self.leader_of(range).filter(|_| pick & 0x100 == 0).map(|(host, _)| host);
        let any = victims.get((pick >> 10) as usize % victims.len().max(1)).copied();
        let Some(host) = leader.or(any) else { return false };
        let filter = Filter { traffic, range, host, until: self.now + length };
        self.trace.note(self.now, [25, host as u64, range.0, 0], || format!("fault: {filter:?}"));
        self.filters.push(filter);
        true
    }

    /// Makes a host lose all messages of one range.
    pub(super) fn cut_off_replica(&mut self, host: usize, range: RangeId, length: u64) {
        self.filters.push(Filter { traffic: Traffic::Range, range, host, until: self.now + length });
    }

    /// Takes out of an envelope what is lost or late.
    pub(super) fn filter(&mut self, from: usize, to: usize, envelope: &mut NodeEnvelope) {
        self.filters.retain(|filter| filter.until > self.now);
        for filter in self.filters.iter().filter(|filter| filter.host == from || filter.host == to) {
            let lost = envelope.envelope.messages.extract_if(.., |message| filter.drops(message)).count();
            self.coverage.add(Mark::RangeMessageLost, lost as u64);
            if filter.traffic == Traffic::Control && !envelope.control_messages.is_empty() {
                let mut late = envelope.clone();
                late.envelope.messages.clear();
                envelope.control_messages.clear();
                let packet =
                    Packet { from, process: self.hosts[from].process, content: Content::Envelope(late) };
                let most = self.rng.net.pick(&[self.plan.election / 4, self.plan.election * 3]);
                let at = self.now + self.rng.net.below(most);
                self.queue.push(at, Event::Deliver { host: to, packet: Box::new(packet) });
                self.coverage.hit(Mark::ControlLate);
            }
        }
    }
}
