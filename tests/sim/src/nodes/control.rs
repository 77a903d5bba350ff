//! Listens to the control messages between nodes, and checks the rules of the timestamp oracle, of quiescence and of
//! boots.

use std::collections::BTreeMap;

use keys::Timestamp;
use raft::{Body, Message, NodeId, RoleKind, Term};
use storage::FIRST_RANGE;
use store::command::control::ControlMessage;
use store::range::RangeKind;
use store::store::NodeEnvelope;

use super::world::World;
use crate::kit::Violation;

/// Probability, in parts per thousand, that reads overtake a block of timestamps.
const OVERTAKEN: u64 = 120;

/// What one process has been told.
#[derive(Debug, Default)]
pub struct Told {
    /// The last timestamp and term of the oracle when each request first arrived, by node, boot and number.
    requests: BTreeMap<(NodeId, u64, u64), (Timestamp, Term)>,
    /// The number of heartbeats since each node last said that it is alive.
    silence: BTreeMap<NodeId, u32>,
    /// Whether a leader of the first range has accepted this boot.
    is_accepted: bool,
}

impl World {
    /// Returns the highest timestamp that is known to be issued.
    pub(super) fn issued(&self) -> Timestamp {
        self.monitor.model.commands.keys().next_back().map_or(self.issued, |last| self.issued.max(*last))
    }

    /// An envelope arrives at a host.
    pub(super) fn control_received(&mut self, host: usize, envelope: &NodeEnvelope) {
        let (from, issued) = (envelope.envelope.header.from.node, self.issued());
        for control in &envelope.control_messages {
            let state = &mut self.hosts[host];
            match control {
                ControlMessage::Relayed { to, envelope: inner }
                    if *to == envelope.envelope.header.to.node =>
                {
                    if let Ok(inner) = NodeEnvelope::decode(inner.clone())
                        && let Some(store) = &state.store
                        && store.takes_relayed_from(inner.envelope.header.from.node)
                    {
                        self.control_received(host, &inner);
                    }
                }
                ControlMessage::TimestampRequest(request) => {
                    state
                        .told
                        .requests
                        .entry((from, request.id.boot.counter, request.id.number))
                        .or_insert((issued, self.monitor.first().term()));
                }
                ControlMessage::Alive(alive) => {
                    state.told.silence.insert(from, 0);
                    state.told.is_accepted |=
                        alive.accepts.is_some_and(|boot| boot.counter == state.disk.boots());
                }
                _ => {}
            }
        }
    }

    /// Checks an envelope that a host sends.
    pub(super) fn check_sent(
        &mut self,
        host: usize,
        target: usize,
        envelope: &NodeEnvelope,
    ) -> Result<(), Violation> {
        let to = envelope.envelope.header.to.node;
        for control in &envelope.control_messages {
            match control {
                ControlMessage::TimestampBlock(block) => {
                    let issued =
                        self.hosts[host].told.requests.get(&(to, block.id.boot.counter, block.id.number));
                    if issued.is_none_or(|(issued, term)| {
                        block.timestamp <= *issued || self.is_before(host, FIRST_RANGE, *term)
                    }) {
                        let detail = format!("h{host} sends {block:?} after {issued:?}");
                        return Err(Violation::new(
                            "only the current oracle issues timestamps, and they rise",
                            detail,
                        ));
                    }
                    self.issued = self.issued.max(block.timestamp);
                    if self.now >= self.idle_until && self.rng.client.per_mille(OVERTAKEN) {
                        self.probe_reads(target);
                    }
                }
                ControlMessage::Transaction(message) => self.monitor.promises.sent.push((**message).clone()),
                ControlMessage::Alive(_) => self.check_quiescence(host, to)?,
                _ => {}
            }
        }
        self.check_votes(host, &envelope.envelope.messages)
    }

    /// Counts a heartbeat of a host. No replica may stay quiescent once the node of its leader is silent,
    /// unless the host may not take part in elections yet.
    fn check_quiescence(&mut self, host: usize, peer: NodeId) -> Result<(), Violation> {
        let (silence, raft) =
            (self.hosts[host].told.silence.entry(peer).or_default(), &self.plan.settings.raft);
        *silence += 1;
        if raft.heartbeat * (*silence - 1) <= raft.election_timeout {
            return Ok(());
        }
        *silence = 0;
        if !self.hosts[host].told.is_accepted {
            return Ok(());
        }
        match self
            .replicas(host)
            .iter()
            .find(|status| status.is_quiescent && status.raft.leader == Some(peer))
        {
            Some(status) => {
                let detail =
                    format!("range {} is quiescent on h{host}, but node {peer} is silent", status.range);
                Err(Violation::new("a range is quiescent only while its leader is alive", detail))
            }
            None => Ok(()),
        }
    }

    /// Notes the role of a host in the first range, whose leader accepts its own boot.
    pub(super) fn note_role(&mut self, host: usize, role: RoleKind) {
        self.hosts[host].told.is_accepted |= role == RoleKind::Leader;
    }

    /// Checks that a host votes in other ranges only after the first one has accepted its boot, which it must not do
    /// if it can tell that the disk was rolled back.
    fn check_votes(&self, host: usize, messages: &[Message]) -> Result<(), Violation> {
        if self.hosts[host].told.is_accepted
            && !self.watch.is_some_and(|watch| watch.is_on(host, FIRST_RANGE))
        {
            return Ok(());
        }
        let votes = |message: &&Message| match &message.body {
            Body::VoteReply(response) => response.granted,
            body => matches!(body, Body::Vote(_)),
        };
        match messages
            .iter()
            .filter(|message| !RangeKind::initial(message.range).holds_cluster_state())
            .find(votes)
        {
            Some(vote) => {
                Err(Violation::new("only an accepted boot votes", format!("h{host} sends {vote:?}")))
            }
            None => Ok(()),
        }
    }
}
