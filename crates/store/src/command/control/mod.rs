//! Control messages: what the nodes of a cluster tell each other outside of Raft. They may be lost, duplicated
//! and delayed.

mod codec;
mod inventory;
mod timers;

pub(crate) use codec::{decode, encode};
pub use inventory::{Inventory, InventoryItem};
pub use timers::{AskTimers, TimersPage};

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use placement::MoveStep;
use raft::{Boot, LogIndex, LogPosition, NodeId, RangeId};

use crate::command::directory::Description;
use crate::command::effects::SessionUse;
use crate::command::transaction::Message;

/// A message from one store to another.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ControlMessage {
    /// Sent to every member at the interval of heartbeats. It stands in for the heartbeats of quiesced ranges.
    Alive(Alive),
    /// Asks the leader of the system range for timestamps.
    TimestampRequest(TimestampRequest),
    /// The answer to that.
    TimestampBlock(TimestampBlock),
    /// Tells the leader of the system range which sessions have written.
    SessionsUsed(Vec<SessionUse>),
    /// The leader of a range quiesces it: it stops sending heartbeats.
    Quiesce {
        /// The range.
        range: RangeId,
        /// The end of its log.
        last: LogPosition,
    },
    /// Asks for the keys of a range whose replica on the sender is not initialized yet.
    AskBounds {
        /// The range.
        range: RangeId,
    },
    /// The answer to that.
    Bounds(RangeId, Bounds),
    /// Asks how far a range with these bounds was applied. It comes from a leader that cannot commit.
    AskApplied(RangeId, Bounds),
    /// The answer to that, from a node that has the range or one of its children.
    Applied {
        /// The range.
        range: RangeId,
        /// An entry that some replica has applied.
        position: LogPosition,
    },
    /// Asks the leader of the system range to update the directory.
    Described(Vec<Description>),
    /// Tells the leader of a range to take a step.
    Order(Order),
    /// Tells the leader of a range that the sender has durably frozen the one after it.
    Frozen {
        /// The range that began the merge.
        left: RangeId,
        /// Its epoch.
        epoch: u64,
    },
    /// Asks a node for its inventory. It comes from one that has known no leader since its start.
    AskInventory(RequestId),
    /// The answer to that. `None` if the sender has known a leader, so that the cluster has already started.
    Inventory(RequestId, Option<Inventory>),
    /// Tells the leader of a range that the sender cannot apply a merge, because it lacks the frozen right half.
    LacksHalf {
        /// The left half.
        left: RangeId,
        /// The entry that commits the merge.
        merge: LogIndex,
    },
    /// Asks for the timers of a range's leases. It comes from a replica that does not know when they were renewed.
    AskTimers(AskTimers),
    /// The answer to that.
    Timers(Box<TimersPage>),
    /// A message for the leader of a range.
    Transaction(Box<Message>),
    /// Sent to every member at the interval of heartbeats, to find out which links work.
    Reachability(Reachability),
    /// An envelope on its way around a cut link. It is only sent to nodes that send [`ControlMessage::Reachability`].
    Relayed {
        /// The receiver of that envelope.
        to: NodeId,
        /// Its encoding.
        envelope: Bytes,
    },
}

/// Whom the sender hears without a detour. It lists the exceptions, because all members send one to all others.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reachability {
    /// Whether it hears the receiver.
    pub hears_receiver: bool,
    /// The nodes that it does not hear, or that do not hear it.
    pub unlinked: Vec<NodeId>,
    /// The lowest id that it does not know to be in use. It is linked with no node from here on.
    pub next_node: NodeId,
}

impl Reachability {
    /// Returns whether the sender and another member hear each other.
    pub(crate) fn is_linked(&self, node: NodeId) -> bool {
        node < self.next_node && !self.unlinked.contains(&node)
    }
}

/// The next step of a range towards its place.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Order {
    /// The range.
    pub range: RangeId,
    /// What the step was planned on.
    pub fence: Fence,
    /// The step.
    pub step: MoveStep,
}

/// Identifies the bounds and the members of a range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Fence {
    /// The epoch of its descriptor.
    pub epoch: u64,
    /// The index of its committed configuration.
    pub members_at: LogIndex,
}

/// The state of the sender.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Alive {
    /// How many user ranges it leads.
    pub leads: u32,
    /// Whether it is fit to lead more: it is not stopping or draining, has disk space, and reaches the oracle.
    pub may_lead: bool,
    /// Whether all of its voting replicas are caught up.
    pub is_caught_up: bool,
    /// How much of its processor time it has used lately, in percent.
    pub cpu_percent: u32,
    /// The disk space above its reserve that it would have without data.
    pub capacity_bytes: u64,
    /// From the leader of the system range: whether the load is too high for one node to lead all ranges.
    pub is_loaded: bool,
    /// From the leader of the system range: the boot of the receiver that it has accepted.
    pub accepts: Option<Boot>,
}

/// Identifies a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RequestId {
    /// The boot that asks.
    pub boot: Boot,
    /// Counts its requests.
    pub number: u64,
}

/// A request to the timestamp oracle.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimestampRequest {
    /// Its id, which the block repeats.
    pub id: RequestId,
    /// How many timestamps are needed.
    pub timestamps: u32,
    /// How many ids for new ranges are needed.
    pub ranges: u32,
}

/// As many consecutive timestamps and range ids as were requested.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimestampBlock {
    /// The request.
    pub id: RequestId,
    /// The first timestamp.
    pub timestamp: Timestamp,
    /// The first range id.
    pub range: RangeId,
    /// The receiver must apply the system range up to here before it uses the block.
    pub applied: LogIndex,
}

impl ControlMessage {
    /// Returns whether the control message never takes a detour.
    pub(crate) fn is_direct(&self) -> bool {
        matches!(self, ControlMessage::Reachability(_) | ControlMessage::Relayed { .. })
    }

    /// Returns about how many bytes the control message takes in memory.
    #[must_use]
    pub fn size(&self) -> usize {
        size_of::<Self>()
            + match self {
                ControlMessage::SessionsUsed(uses) => size_of_val(&uses[..]),
                ControlMessage::Bounds(_, bounds) | ControlMessage::AskApplied(_, bounds) => {
                    bounds.start.len() + bounds.end.len()
                }
                ControlMessage::Inventory(_, Some(inventory)) => inventory.size(),
                ControlMessage::Described(all) => all.iter().map(Description::size).sum(),
                ControlMessage::Transaction(message) => {
                    size_of::<Message>() + message.from.len() + message.to.len() + message.step.size()
                }
                ControlMessage::AskTimers(asked) => asked.size(),
                ControlMessage::Timers(page) => page.size(),
                ControlMessage::Reachability(reachability) => size_of_val(&reachability.unlinked[..]),
                ControlMessage::Relayed { envelope, .. } => envelope.len(),
                _ => 0,
            }
    }
}
