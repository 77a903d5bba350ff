//! An administrator who drains nodes and changes the layout, and the faults that strike right around moves and merges.

use std::collections::BTreeMap;

use bytes::Bytes;
use raft::{NodeId, RangeId};
use storage::FIRST_RANGE;
use store::command::control::ControlMessage;
use store::command::effects::MergeStep;
use store::command::layout::{Drain, LayoutChange, Site};
use store::command::request::Request;
use store::range::{FIRST_USER_RANGE, RangeKind};
use store::store::NodeEnvelope;

use super::ambush::Ambush;
use super::coverage::Mark;
use super::event::{Content, Event, Packet};
use super::world::World;
use crate::kit::Violation;
use crate::kit::fault::{Blow, FaultKind, MemberOp};

/// How many old envelopes are kept for each range.
const ECHOES: usize = 6;

/// Old envelopes, which arrive once more after their range has changed.
pub type Echoes = BTreeMap<RangeId, Vec<Event>>;

/// Something that a range has just done.
#[derive(Clone, Copy, Debug)]
pub enum Turn {
    /// It has changed its members.
    Moved,
    /// It has taken a step of a merge.
    Merged(MergeStep),
}

impl World {
    /// The administrator does something, or tidies up once the faults are over.
    pub(super) fn arrange(&mut self) -> Result<(), Violation> {
        let again = self.now + self.rng.operator.range(self.plan.election / 4, self.plan.election * 2);
        self.queue.push(again, Event::Arrange);
        if self.healing.is_some() {
            return self.call_off_drains();
        }
        // Nobody would shrink a range while one of its members is about to fail.
        if self.watch.is_some() || self.hosts.iter().any(|host| host.damaged.is_some()) {
            return Ok(());
        }
        if self.plan.has_regions {
            self.arrange_regions()?;
        }
        if !self.plan.moves {
            return Ok(());
        }
        let (first, rng) = (self.monitor.first(), &mut self.rng.operator);
        let nodes: Vec<_> = first.members.members.keys().copied().collect();
        let Some(&node) = nodes.get(rng.index(nodes.len())) else { return Ok(()) };
        let set =
            |replication, sites| LayoutChange::Set { replication, merges: None, split_keys: None, sites };
        let change = match (rng.below(12), first.state.layout().drains.keys().next()) {
            (0..=4, Some(draining)) => LayoutChange::Drain(*draining, None),
            (0..=5, _) => LayoutChange::Drain(node, Some(Drain::Draining)),
            (6, _) => set(Some(rng.pick(&[None, Some(1), Some(3), Some(3), Some(5)])), None),
            (7, _) => {
                let site =
                    |node| (node, Site { zone: rng.pick(&["a", "b", "c"]).to_owned(), host: String::new() });
                set(None, Some(nodes.into_iter().map(site).collect()))
            }
            (8, _) => {
                let op = MemberOp::Scale { voters: rng.pick(&[3, 3, 3, 5]), learners: rng.index(3) };
                self.operator.ask(op, 0);
                return Ok(());
            }
            (9, _) => {
                let (pick, down) = (rng.next() as u32, rng.below(self.plan.election * 4));
                return self.carry_out(FaultKind::Wipe { pick, down }).map(drop);
            }
            _ => {
                let pick = rng.next() as u32;
                self.want_splits(2, None, pick);
                return Ok(());
            }
        };
        self.administer(FIRST_RANGE, Request::ChangeLayout(change))
    }

    /// Calls off the drains that cannot end, and the removals that the operator has given up.
    fn call_off_drains(&mut self) -> Result<(), Violation> {
        let Some((_, leader)) = self.leader().filter(|_| self.outside.is_none()) else { return Ok(()) };
        let is_complete = !self.operator.is_busy() && self.wrong_size(&leader).is_none();
        let (layout, members) = (self.monitor.first().state.layout(), &leader.configuration);
        let serving = self.serving_nodes(members).len();
        let lacks_room = serving < layout.replication_with(members);
        // If all nodes drain, a voter has to stay: the operator may still be removing the others.
        let may_stay =
            |node: &NodeId| members.members.contains_key(node) && (serving > 0 || members.is_voter(*node));
        let mut drains = layout.drains.iter().filter(|(node, _)| may_stay(node));
        match drains.find(|(_, drain)| if **drain == Drain::Leaving { is_complete } else { lacks_room }) {
            Some((&node, _)) => {
                self.administer(FIRST_RANGE, Request::ChangeLayout(LayoutChange::Drain(node, None)))
            }
            None => Ok(()),
        }
    }

    /// Returns the members that are meant to have replicas.
    pub(super) fn serving_nodes(&self, members: &raft::Configuration) -> Vec<NodeId> {
        let layout = self.monitor.first().state.layout();
        let serves = |node: &NodeId| {
            !layout.drains.contains_key(node)
                && (layout.replication_with(members) > 1 || members.is_voter(*node))
        };
        members.members.keys().copied().filter(serves).collect()
    }

    /// Sends a request to the leader of a range, once.
    pub(super) fn administer(&mut self, range: RangeId, request: Request) -> Result<(), Violation> {
        let Some((host, _)) = self.leader_of(range) else { return Ok(()) };
        let token = self.token();
        self.dispatch(Event::Request { host, token, request: Box::new(request) })
    }

    /// Sometimes removes a node while the first user range has no leader, so that the directory is still empty.
    pub(super) fn leave_during_first_split(&mut self) {
        if self.plan.moves && self.healing.is_none() && self.rng.fault.per_mille(40) {
            (0..self.hosts.len())
                .for_each(|host| self.cut_off_replica(host, FIRST_USER_RANGE, self.plan.election * 5));
            self.operator.ask(MemberOp::RemoveLeader, 0);
            self.operator.ask(MemberOp::Scale { voters: 1, learners: 0 }, 0);
        }
    }

    /// Sometimes takes back a split that has just been acknowledged.
    pub(super) fn regret_split(&mut self, key: Bytes) {
        if self.plan.moves && self.rng.operator.per_mille(750) {
            let at = self.now + self.rng.operator.below(self.plan.election * 2);
            self.queue.push(at, Event::Unpin { key });
        }
    }

    pub(super) fn unpin(&mut self, key: Bytes) -> Result<(), Violation> {
        self.administer(self.monitor.range_of(&key), Request::Unpin { key })
    }

    /// Keeps some of the envelopes that would do harm if they were believed later.
    pub(super) fn keep_echo(&mut self, from: usize, to: usize, envelope: &NodeEnvelope) {
        if !self.plan.moves || self.healing.is_some() {
            return;
        }
        let noted = envelope.control_messages.iter().find_map(|control| match control {
            ControlMessage::Described(all) => all.first().map(|first| first.range),
            ControlMessage::Order(order) => Some(order.range),
            ControlMessage::Frozen { left, .. } => Some(*left),
            _ => None,
        });
        let sent = envelope.envelope.messages.last().map(|message| message.range);
        let Some(range) = noted
            .or(sent.filter(|range| RangeKind::initial(*range).is_placed() && self.rng.net.per_mille(30)))
        else {
            return;
        };
        let packet =
            Packet { from, process: self.hosts[from].process, content: Content::Envelope(envelope.clone()) };
        let kept = self.old_envelopes.entry(range).or_default();
        if kept.len() == ECHOES {
            kept.swap_remove(self.rng.net.index(ECHOES));
        }
        kept.push(Event::Deliver { host: to, packet: Box::new(packet) });
    }

    /// Aims faults at the ranges that `host` is the first to have moved or merged.
    pub(super) fn aim_at_turns(&mut self, host: usize) {
        for (range, turn) in std::mem::take(&mut self.monitor.turns) {
            self.coverage.hit(match turn {
                Turn::Moved => Mark::Moved,
                Turn::Merged(MergeStep::Begin { .. } | MergeStep::Freeze { .. }) => Mark::MergeBegun,
                Turn::Merged(MergeStep::Commit { .. }) => Mark::Merged,
                Turn::Merged(MergeStep::Abort) => Mark::MergeAborted,
                Turn::Merged(MergeStep::Thaw) => Mark::Thawed,
            });
            if self.plan.moves && self.healing.is_none() {
                self.aim_at_turn(host, range, turn);
            }
        }
    }

    fn aim_at_turn(&mut self, host: usize, range: RangeId, turn: Turn) {
        let (now, election) = (self.now, self.plan.election);
        let (ended, odds) = match turn {
            Turn::Merged(MergeStep::Commit { right }) => (right, 12),
            Turn::Merged(_) => (range, 20),
            Turn::Moved => (range, 80),
        };
        for echo in self.old_envelopes.get(&ended).into_iter().flatten() {
            if self.rng.fault.per_mille(300) {
                self.queue.push(now + self.rng.fault.below(election * 2), echo.clone());
            }
        }
        let key = self.monitor.ranges[&range].descriptor().start.clone();
        let (other, length) =
            (self.rng.fault.index(self.hosts.len()), self.rng.fault.range(election / 2, election * 4));
        let ambush = match self.rng.fault.below(odds) {
            0 => Ambush::Blow(Blow::PowerLoss),
            1 => Ambush::Blow(Blow::Strand),
            2 => Ambush::Blow(Blow::Crash),
            3 | 4 => Ambush::Split,
            5 => Ambush::Transfer,
            6..=8 if other != host => return self.cut_off_replica(other, range, length),
            _ => return,
        };
        let most = self.rng.fault.pick(&[1, election / 20, election / 2]);
        self.queue.push(now + self.rng.fault.below(most), Event::Ambush { key, ambush });
    }
}
