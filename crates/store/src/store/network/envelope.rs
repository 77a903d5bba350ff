//! The envelopes that nodes exchange: the messages of all ranges, together with a report about the sending node.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes};
use raft::codec::{DecodeError, MAX_MESSAGES, decode_envelope, encode_envelope};
use raft::{Body, ClusterId, Entry, Envelope, Header, Message, NodeId, Outgoing, Peer, Target};
use thiserror::Error;

use crate::command::control::{self, ControlMessage};
use crate::mutant::{Mutant, planted};
use crate::types::ClusterVersion;
use crate::types::codec::Reader;

/// Limits for one envelope, far below what a receiver accepts. A single message may exceed the size.
const ENVELOPE_MESSAGES: usize = 16 * 1024;
const ENVELOPE_BYTES: usize = 4 << 20;
/// The first byte of the encoding.
const FORMAT: u8 = 1;
/// The first byte if control messages follow the report.
const WITH_CONTROL: u8 = 2;
/// The encoded length of the format, clock, spare space and version.
const REPORT: usize = 21;

/// A batch of messages from one node to another.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeEnvelope {
    /// The sender, the receiver and the messages.
    pub envelope: Envelope,
    /// Messages for the store itself.
    pub control_messages: Vec<ControlMessage>,
    /// The sender's wall clock, in milliseconds since 1970.
    pub clock_millis: u64,
    /// Free space on the sender's disk above its own reserve, which only the sender knows; 0 means that it is short
    /// of space.
    pub spare_bytes: u64,
    /// The newest cluster version that the sender supports.
    pub supported: ClusterVersion,
}

/// The sender of an envelope runs a program that is too old to work with this program.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error(
    "node {node} only supports cluster version {}, but this node needs at least version {}: start the same program on \
     node {node}",
    supported.0,
    ClusterVersion::MIN_SUPPORTED.0
)]
pub struct PeerTooOld {
    node: NodeId,
    supported: ClusterVersion,
}

impl NodeEnvelope {
    /// Checks that the sender supports [`ClusterVersion::MIN_SUPPORTED`]. The store drops the envelope otherwise.
    ///
    /// # Errors
    /// The sender's program is too old.
    pub fn check_version(&self) -> Result<(), PeerTooOld> {
        if self.supported < ClusterVersion::MIN_SUPPORTED && !planted(Mutant::OldPeerAccepted) {
            return Err(PeerTooOld { node: self.envelope.header.from.node, supported: self.supported });
        }
        Ok(())
    }

    /// Appends the encoded envelope to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.put_u8(if self.control_messages.is_empty() { FORMAT } else { WITH_CONTROL });
        out.put_u64_le(self.clock_millis);
        out.put_u64_le(self.spare_bytes);
        out.put_u32_le(self.supported.0);
        if !self.control_messages.is_empty() {
            control::encode(&self.control_messages, out);
        }
        encode_envelope(&self.envelope, out);
    }

    /// Decodes an envelope. Its commands share the memory of `bytes`.
    ///
    /// # Errors
    /// The bytes are not a complete encoding as produced by [`NodeEnvelope::encode`].
    pub fn decode(mut bytes: Bytes) -> Result<Self, DecodeError> {
        match bytes.first() {
            Some(&(FORMAT | WITH_CONTROL)) if bytes.len() >= REPORT => {}
            None | Some(&(FORMAT | WITH_CONTROL)) => return Err(DecodeError::Truncated),
            Some(&found) => return Err(DecodeError::UnknownFormat { found }),
        }
        let (mut rest, mut control_messages) = (bytes.split_off(REPORT), Vec::new());
        if bytes.get_u8() == WITH_CONTROL {
            let mut reader = Reader::new(&rest, &rest);
            control_messages = control::decode(&mut reader)
                .map_err(|_| DecodeError::NotCanonical { what: "malformed control messages" })?;
            rest = rest.slice(rest.len() - reader.remaining()..);
        }
        let envelope = decode_envelope(rest)?;
        let (clock_millis, spare_bytes) = (bytes.get_u64_le(), bytes.get_u64_le());
        let supported = ClusterVersion(bytes.get_u32_le());
        Ok(Self { envelope, control_messages, clock_millis, spare_bytes, supported })
    }
}

/// Groups Raft messages and control messages by receiver into envelopes.
pub(super) fn close(
    messages: Vec<Outgoing>,
    control_messages: Vec<(Target, ControlMessage)>,
    (cluster, from): (ClusterId, Peer),
    (clock_millis, spare_bytes, supported): (u64, u64, ClusterVersion),
) -> Vec<NodeEnvelope> {
    let mut by_target: BTreeMap<Target, (NodeEnvelope, usize)> = BTreeMap::new();
    let mut closed = Vec::new();
    let empty = |to| NodeEnvelope {
        envelope: Envelope { header: Header { cluster, from, to }, messages: Vec::new() },
        control_messages: Vec::new(),
        clock_millis,
        spare_bytes,
        supported,
    };
    let mut add = |to, size, message: Option<Message>, control: Option<ControlMessage>| {
        let (open, bytes) = by_target.entry(to).or_insert_with(|| (empty(to), 0));
        let count = open.envelope.messages.len() + open.control_messages.len();
        if count >= ENVELOPE_MESSAGES.min(MAX_MESSAGES) || count > 0 && *bytes + size > ENVELOPE_BYTES {
            closed.push(std::mem::replace(open, empty(to)));
            *bytes = 0;
        }
        open.envelope.messages.extend(message);
        open.control_messages.extend(control);
        *bytes += size;
    };
    for Outgoing { to, message } in messages {
        add(to, size_of(&message), Some(message), None);
    }
    for (to, control) in control_messages {
        add(to, control.size(), None, Some(control));
    }
    closed.extend(by_target.into_values().map(|(open, _)| open));
    closed
}

/// Returns the approximate size of a message in bytes.
fn size_of(message: &Message) -> usize {
    match &message.body {
        Body::Append(append) => append.entries.iter().map(Entry::size).sum(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::control::{
        Alive, AskTimers, Fence, Inventory, InventoryItem, Order, Reachability, RequestId, TimersPage,
        TimestampBlock, TimestampRequest,
    };
    use crate::command::effects::SessionUse;
    use crate::types::LeaseName;
    use keys::{Bounds, Timestamp};
    use placement::MoveStep;
    use raft::{Append, LogIndex, LogPosition, NodeId, Payload, RangeId, ReplicaId, Term};

    const REPORTED: (u64, u64, ClusterVersion) = (5, 6, ClusterVersion(7));

    fn append(to: u64, bytes: usize) -> Outgoing {
        let payload = Payload::Command(vec![7; bytes].into());
        let entries = vec![Entry { index: LogIndex(1), term: Term(1), payload }];
        let body = Body::Append(Append { prev: LogPosition::default(), entries, commit: LogIndex::ZERO });
        let (from, term) = (ReplicaId(1), Term(1));
        let message = Message { range: RangeId(1), from, to: ReplicaId(to), term, body };
        Outgoing { to: Target { node: NodeId(to), ..Target::default() }, message }
    }

    #[test]
    fn messages_to_one_node_share_an_envelope_up_to_a_size() {
        let messages = vec![append(1, 3 << 20), append(2, 8 << 20), append(1, 2 << 20), append(1, 9)];
        let closed = close(messages, Vec::new(), (ClusterId(3), Peer::default()), REPORTED);
        let found: Vec<_> = closed
            .iter()
            .map(|closed| (closed.envelope.header.to.node.0, closed.envelope.messages.len()))
            .collect();
        assert_eq!(found, [(1, 1), (1, 2), (2, 1)]);
    }

    #[test]
    fn control_messages_survive_encoding_and_damage_causes_no_panic() {
        let (range, timestamp, boot) =
            (RangeId(300), Timestamp(1 << 50), raft::Boot { counter: 2, nonce: u64::MAX });
        let id = RequestId { boot, number: 9 };
        let item = InventoryItem {
            range,
            replica: ReplicaId(2),
            committed: LogPosition::new(LogIndex(3), Term(4)),
            last: LogPosition::new(LogIndex(5), Term(6)),
            voters: vec![(NodeId(7), ReplicaId(8))],
        };
        let asked = AskTimers { range, applied: LogIndex(7), after: Some(LeaseName::Etcd(-3)) };
        let control_messages = [
            ControlMessage::Alive(Alive {
                leads: 1,
                may_lead: true,
                is_caught_up: false,
                cpu_percent: 80,
                capacity_bytes: 1 << 40,
                is_loaded: true,
                accepts: Some(boot),
            }),
            ControlMessage::TimestampRequest(TimestampRequest { id, timestamps: 200, ranges: 1 }),
            ControlMessage::TimestampBlock(TimestampBlock { id, timestamp, range, applied: LogIndex(4) }),
            ControlMessage::SessionsUsed(vec![SessionUse {
                session: Timestamp(5),
                last_active: timestamp,
                acknowledged_below: 6,
            }]),
            ControlMessage::Quiesce { range, last: LogPosition::new(LogIndex(7), Term(8)) },
            ControlMessage::AskBounds { range },
            ControlMessage::Bounds(range, Bounds { start: "m".into(), end: "x".into() }),
            ControlMessage::AskApplied(range, Bounds { start: "n".into(), end: "y".into() }),
            ControlMessage::Applied { range, position: LogPosition::new(LogIndex(9), Term(2)) },
            ControlMessage::Order(Order {
                range,
                fence: Fence { epoch: 3, members_at: LogIndex(4) },
                step: MoveStep::Add(NodeId(5)),
            }),
            ControlMessage::Frozen { left: range, epoch: 3 },
            ControlMessage::AskInventory(id),
            ControlMessage::Inventory(id, None),
            ControlMessage::Inventory(id, Some(Inventory { has_all_ranges: true, replicas: vec![item] })),
            ControlMessage::LacksHalf { left: range, merge: LogIndex(6) },
            ControlMessage::AskTimers(asked.clone()),
            ControlMessage::Timers(Box::new(TimersPage {
                asked,
                applied: LogIndex(8),
                remaining: vec![(LeaseName::Key("k".into()), std::time::Duration::from_millis(1_500))],
            })),
            ControlMessage::Reachability(Reachability {
                hears_receiver: true,
                unlinked: vec![NodeId(2), NodeId(300)],
                next_node: NodeId(301),
            }),
            ControlMessage::Relayed { to: NodeId(2), envelope: "inner".into() },
        ];
        let addressed = control_messages.clone().map(|control| (Target::default(), control)).to_vec();
        let mut bytes = Vec::new();
        close(Vec::new(), addressed, (ClusterId(3), Peer::default()), REPORTED)[0].encode(&mut bytes);
        assert_eq!(NodeEnvelope::decode(bytes.clone().into()).unwrap().control_messages, control_messages);
        for at in 0..bytes.len() {
            assert!(NodeEnvelope::decode(Bytes::copy_from_slice(&bytes[..at])).is_err());
            let mut damaged = bytes.clone();
            damaged[at] ^= 0xff;
            assert_ne!(NodeEnvelope::decode(damaged.into()), NodeEnvelope::decode(bytes.clone().into()));
        }
    }

    #[test]
    fn version_0_1_0_reads_reachability_as_the_bounds_of_no_range() {
        let encoded = |control| {
            let mut bytes = Vec::new();
            control::encode(&[control], &mut bytes);
            bytes
        };
        let reachability =
            Reachability { hears_receiver: true, unlinked: vec![NodeId(7)], next_node: NodeId(9) };
        let bounds = Bounds { start: vec![1, 1, 7, 9].into(), end: Bytes::new() };
        assert_eq!(
            encoded(ControlMessage::Reachability(reachability)),
            encoded(ControlMessage::Bounds(RangeId(0), bounds))
        );
    }

    #[test]
    fn envelopes_survive_encoding_and_truncation_is_detected() {
        for sent in
            close(vec![append(1, 100), append(2, 0)], Vec::new(), (ClusterId(3), Peer::default()), REPORTED)
        {
            let mut bytes = Vec::new();
            sent.encode(&mut bytes);
            assert_eq!(NodeEnvelope::decode(bytes.clone().into()), Ok(sent));
            assert_eq!(bytes[..REPORT], [1, 5, 0, 0, 0, 0, 0, 0, 0, 6, 0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0]);
            for length in 0..bytes.len() {
                assert!(NodeEnvelope::decode(Bytes::copy_from_slice(&bytes[..length])).is_err());
            }
        }
    }
}
