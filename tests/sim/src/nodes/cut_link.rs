//! Checks progress during a fault: a cluster that has recovered loses one link between two leaders, and must go on.

use bytes::Bytes;
use store::command::request::{Operation, Request, Response, Write, WriteOutcome};

use super::coverage::Mark;
use super::event::Event;
use super::history::{Done, Outcome};
use super::world::World;

/// How many writes over the ranges of both leaders must succeed. Each needs the lock of the one before resolved.
const WRITES: usize = 3;

/// The link that is cut.
#[derive(Clone, Debug)]
pub struct CutLink {
    since: u64,
    /// The directions that are cut, by sending and receiving host.
    pairs: Vec<(usize, usize)>,
    /// A key in each of two ranges with different leaders.
    keys: [Bytes; 2],
}

impl World {
    /// Returns whether a third node would reach both ends of a link between two ranges.
    pub(super) fn may_cut_link(&self) -> bool {
        self.plan.cuts_link
            && self.monitor.first().members.members.len() >= 3
            && self.monitor.user_ranges().count() >= 2
    }

    /// Lets the clients work again, and makes the nodes so busy that they spread their leaders.
    pub(super) fn resume_under_load(&mut self) {
        self.hosts.iter_mut().filter_map(|host| host.store.as_mut()).for_each(|of| of.set_cpu_percent(100));
        // Like the default deadline. A write may wait three election timeouts for its turn, and then still has to commit
        // over a detour.
        (self.plan.client_timeout, self.plan.late) = (self.plan.election * 5, 0);
        for client in 0..self.clients.len() {
            self.clients[client].resume();
            self.queue.push(self.now, Event::Wake { client });
        }
    }

    /// Cuts the link between the leaders of two ranges, or between one of them and the oracle. Returns `None` while one
    /// node leads all ranges.
    pub(super) fn cut_link(&mut self) -> Option<CutLink> {
        let led = self.monitor.user_ranges().filter_map(|(range, reference)| {
            Some((self.leader_of(range)?.0, reference.descriptor().start.clone()))
        });
        let (mut led, (clock, _)) = (led.collect::<Vec<_>>(), self.leader()?);
        self.rng.fault.shuffle(&mut led);
        let (one, key) = led.pop()?;
        let (other, other_key) = led.into_iter().find(|(host, _)| *host != one)?;
        let other = if one != clock && self.rng.fault.per_mille(300) { clock } else { other };
        let (there, back) = ((one, other), (other, one));
        let pairs = self.rng.fault.pick(&[&[there][..], &[back], &[there, back]]).to_vec();
        pairs.iter().for_each(|(from, to)| self.net.cut(*from, *to));
        self.trace.note(self.now, [27, one as u64, other as u64, pairs.len() as u64], || {
            format!("fault: the links {pairs:?} stay cut until the clients have got through")
        });
        self.coverage.hit(if pairs.len() == 1 { Mark::LinkCutOneWay } else { Mark::LinkCut });
        self.coverage.hit_if(one == clock || other == clock, Mark::OracleLinkCut);
        Some(CutLink { since: self.now, pairs, keys: [key, other_key] })
    }

    pub(super) fn mend_link(&mut self, link: &CutLink) {
        for (from, to) in &link.pairs {
            self.net.mend(*from, *to);
        }
    }

    /// Returns the keys of the cut link until enough writes over both have succeeded.
    pub(super) fn unwritten_across_cut(&self) -> Option<&[Bytes; 2]> {
        let link = self.healing.as_ref()?.cut_link()?;
        let crosses = |done: &&Done| match (&done.request, &done.outcome) {
            (Request::Write(write), Outcome::Answered(Response::Write(WriteOutcome::Written { .. }))) => {
                let changes = |key: &Bytes| write.operations.iter().any(|one| one.keys().contains(key));
                done.invoked_at >= link.since && link.keys.iter().all(changes)
            }
            _ => false,
        };
        let recent = self.history.iter().rev().take_while(|done| done.returned_at >= link.since);
        (recent.filter(crosses).count() < WRITES).then_some(&link.keys)
    }

    /// Returns a write over both ranges of the cut link, if more of them are needed.
    pub(super) fn write_across_cut(&mut self, client: usize) -> Option<Write> {
        let keys = self.unwritten_across_cut()?.clone();
        let operations = keys.map(|key| Operation::Put { key, value: self.clients[client].next_value() });
        Some(Write { operations: operations.into(), ..Write::default() })
    }
}
