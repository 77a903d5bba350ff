//! Encoding of control messages: their number, then the kind and the fields of each, as in
//! [`effects`](crate::command::effects).

use bytes::Bytes;
use keys::Bounds;
use placement::MoveStep;
use raft::codec::MAX_MESSAGES;
use raft::{Boot, LogIndex, MAX_MEMBERS, NodeId, RangeId};

use super::{Alive, ControlMessage, Fence, Order, Reachability, RequestId, TimestampBlock, TimestampRequest};
use crate::types::codec::{Malformed, Reader, Writer};

const ALIVE: u8 = 1;
const TIMESTAMP_REQUEST: u8 = 2;
const TIMESTAMP_BLOCK: u8 = 3;
const SESSIONS_USED: u8 = 4;
const QUIESCE: u8 = 5;
const ASK_BOUNDS: u8 = 6;
const BOUNDS: u8 = 7;
const TRANSACTION: u8 = 8;
const DESCRIBED: u8 = 9;
const ORDER: u8 = 10;
const FROZEN: u8 = 11;
const ASK_APPLIED: u8 = 12;
const APPLIED: u8 = 13;
const RELAYED: u8 = 14;

const ASK_INVENTORY: u8 = 15;
const INVENTORY: u8 = 16;
const LACKS_HALF: u8 = 17;

// Released versions refuse a whole stream for a kind of control message that they do not know, but ignore the bounds of
// a range that they do not have. So these kinds are written as the start key of a range that never exists.
const REACHABILITY: RangeId = RangeId(0);
const ASK_TIMERS: RangeId = RangeId(u64::MAX);
const TIMERS: RangeId = RangeId(u64::MAX - 1);

const ADD: u8 = 1;
const PROMOTE: u8 = 2;
const REMOVE: u8 = 3;
const MERGE: u8 = 4;

pub(crate) fn encode(messages: &[ControlMessage], out: &mut Vec<u8>) {
    let mut writer = Writer::new(out);
    writer.count(messages.len());
    messages.iter().for_each(|control| writer.control_message(control));
}

pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Vec<ControlMessage>, Malformed> {
    match reader.count(1)? {
        count @ 1..=MAX_MESSAGES => (0..count).map(|_| reader.control_message()).collect(),
        _ => Err(Malformed::NotCanonical { what: "no control messages, or too many" }),
    }
}

/// Decodes a control message that was [written as bounds](Writer::wrap_in_bounds).
fn from_bounds(
    Bounds { start, end }: &Bounds,
    read: impl FnOnce(&mut Reader<'_>) -> Result<ControlMessage, Malformed>,
) -> Result<ControlMessage, Malformed> {
    if !end.is_empty() {
        return Err(Malformed::NotCanonical { what: "bytes after a control message" });
    }
    let mut reader = Reader::new(start, start);
    let control = read(&mut reader)?;
    reader.end().map(|()| control)
}

impl Writer<'_, Vec<u8>> {
    fn control_message(&mut self, control: &ControlMessage) {
        match control {
            ControlMessage::Alive(alive) => {
                self.byte(ALIVE);
                self.number(alive.leads.into());
                self.flag(alive.may_lead);
                self.flag(alive.is_caught_up);
                self.number(alive.cpu_percent.into());
                self.number(alive.capacity_bytes);
                self.flag(alive.is_loaded);
                self.flag(alive.accepts.is_some());
                alive.accepts.into_iter().for_each(|boot| self.boot(boot));
            }
            ControlMessage::TimestampRequest(request) => {
                self.byte(TIMESTAMP_REQUEST);
                self.request_id(request.id);
                self.number(request.timestamps.into());
                self.number(request.ranges.into());
            }
            ControlMessage::TimestampBlock(block) => {
                self.byte(TIMESTAMP_BLOCK);
                self.request_id(block.id);
                self.timestamp(block.timestamp);
                self.number(block.range.0);
                self.number(block.applied.0);
            }
            ControlMessage::SessionsUsed(uses) => {
                self.byte(SESSIONS_USED);
                self.session_uses(uses);
            }
            ControlMessage::Quiesce { range, last } => {
                self.byte(QUIESCE);
                self.number(range.0);
                self.position(*last);
            }
            ControlMessage::AskBounds { range } => {
                self.byte(ASK_BOUNDS);
                self.number(range.0);
            }
            ControlMessage::Bounds(range, bounds) => {
                self.byte(BOUNDS);
                self.range_with(*range, bounds);
            }
            ControlMessage::AskApplied(range, bounds) => {
                self.byte(ASK_APPLIED);
                self.range_with(*range, bounds);
            }
            ControlMessage::Applied { range, position } => {
                self.byte(APPLIED);
                self.number(range.0);
                self.position(*position);
            }
            ControlMessage::Described(all) => {
                self.byte(DESCRIBED);
                self.list(all, Writer::description);
            }
            ControlMessage::Order(order) => {
                self.byte(ORDER);
                self.order(order);
            }
            ControlMessage::Frozen { left, epoch } => {
                self.byte(FROZEN);
                self.number(left.0);
                self.number(*epoch);
            }
            ControlMessage::AskInventory(id) => {
                self.byte(ASK_INVENTORY);
                self.request_id(*id);
            }
            ControlMessage::Inventory(id, inventory) => {
                self.byte(INVENTORY);
                self.request_id(*id);
                self.flag(inventory.is_some());
                inventory.iter().for_each(|inventory| self.inventory(inventory));
            }
            ControlMessage::LacksHalf { left, merge } => {
                self.byte(LACKS_HALF);
                self.number(left.0);
                self.number(merge.0);
            }
            ControlMessage::Transaction(message) => {
                self.byte(TRANSACTION);
                self.message(message);
            }
            ControlMessage::Reachability(reachability) => {
                self.wrap_in_bounds(REACHABILITY, |writer| writer.reachability(reachability))
            }
            ControlMessage::AskTimers(asked) => {
                self.wrap_in_bounds(ASK_TIMERS, |writer| writer.ask_timers(asked))
            }
            ControlMessage::Timers(page) => self.wrap_in_bounds(TIMERS, |writer| writer.timers_page(page)),
            ControlMessage::Relayed { to, envelope } => {
                self.byte(RELAYED);
                self.number(to.0);
                self.sized(envelope);
            }
        }
    }

    fn wrap_in_bounds(&mut self, kind: RangeId, write: impl FnOnce(&mut Writer<'_, Vec<u8>>)) {
        let mut start = Vec::new();
        write(&mut Writer::new(&mut start));
        self.byte(BOUNDS);
        self.range_with(kind, &Bounds { start: start.into(), end: Bytes::new() });
    }

    fn reachability(&mut self, reachability: &Reachability) {
        self.flag(reachability.hears_receiver);
        self.list(&reachability.unlinked, |writer, node| writer.number(node.0));
        self.number(reachability.next_node.0);
    }

    fn range_with(&mut self, range: RangeId, bounds: &Bounds) {
        self.number(range.0);
        self.sized(&bounds.start);
        self.sized(&bounds.end);
    }

    fn order(&mut self, Order { range, fence, step }: &Order) {
        let (kind, id) = match step {
            MoveStep::Add(node) => (ADD, node.0),
            MoveStep::Promote(node) => (PROMOTE, node.0),
            MoveStep::Remove(node) => (REMOVE, node.0),
            MoveStep::Merge(right) => (MERGE, right.0),
        };
        [range.0, fence.epoch, fence.members_at.0, id].into_iter().for_each(|number| self.number(number));
        self.byte(kind);
    }

    fn request_id(&mut self, id: RequestId) {
        self.boot(id.boot);
        self.number(id.number);
    }

    fn boot(&mut self, boot: Boot) {
        self.number(boot.counter);
        self.number(boot.nonce);
    }
}

impl Reader<'_> {
    fn control_message(&mut self) -> Result<ControlMessage, Malformed> {
        Ok(match self.byte()? {
            ALIVE => ControlMessage::Alive(Alive {
                leads: self.small_number()?,
                may_lead: self.flag()?,
                is_caught_up: self.flag()?,
                cpu_percent: self.small_number()?,
                capacity_bytes: self.number()?,
                is_loaded: self.flag()?,
                accepts: self.flag()?.then(|| self.boot()).transpose()?,
            }),
            TIMESTAMP_REQUEST => ControlMessage::TimestampRequest(TimestampRequest {
                id: self.request_id()?,
                timestamps: self.small_number()?,
                ranges: self.small_number()?,
            }),
            TIMESTAMP_BLOCK => ControlMessage::TimestampBlock(TimestampBlock {
                id: self.request_id()?,
                timestamp: self.timestamp()?,
                range: self.range()?,
                applied: LogIndex(self.number()?),
            }),
            SESSIONS_USED => ControlMessage::SessionsUsed(self.session_uses()?),
            QUIESCE => ControlMessage::Quiesce { range: self.range()?, last: self.position()? },
            ASK_BOUNDS => ControlMessage::AskBounds { range: self.range()? },
            BOUNDS => match (self.range()?, Bounds { start: self.sized()?, end: self.sized()? }) {
                (REACHABILITY, bounds) => {
                    from_bounds(&bounds, |of| of.reachability().map(ControlMessage::Reachability))?
                }
                (ASK_TIMERS, bounds) => {
                    from_bounds(&bounds, |of| of.ask_timers().map(ControlMessage::AskTimers))?
                }
                (TIMERS, bounds) => {
                    from_bounds(&bounds, |of| of.timers_page().map(Box::new).map(ControlMessage::Timers))?
                }
                (range, bounds) => ControlMessage::Bounds(range, bounds),
            },
            ASK_APPLIED => {
                ControlMessage::AskApplied(self.range()?, Bounds { start: self.sized()?, end: self.sized()? })
            }
            APPLIED => ControlMessage::Applied { range: self.range()?, position: self.position()? },
            DESCRIBED => ControlMessage::Described(self.list(Reader::description)?),
            ORDER => ControlMessage::Order(self.order()?),
            FROZEN => ControlMessage::Frozen { left: self.range()?, epoch: self.number()? },
            ASK_INVENTORY => ControlMessage::AskInventory(self.request_id()?),
            INVENTORY => ControlMessage::Inventory(
                self.request_id()?,
                self.flag()?.then(|| self.inventory()).transpose()?,
            ),
            LACKS_HALF => ControlMessage::LacksHalf { left: self.range()?, merge: LogIndex(self.number()?) },
            TRANSACTION => ControlMessage::Transaction(Box::new(self.message()?)),
            RELAYED => ControlMessage::Relayed { to: NodeId(self.number()?), envelope: self.sized()? },
            found => return Err(Malformed::UnknownFlag { found }),
        })
    }

    fn reachability(&mut self) -> Result<Reachability, Malformed> {
        let (hears_receiver, unlinked) = (self.flag()?, self.list(|reader| reader.number().map(NodeId))?);
        if unlinked.len() > 2 * MAX_MEMBERS {
            return Err(Malformed::NotCanonical { what: "too many links" });
        }
        Ok(Reachability { hears_receiver, unlinked, next_node: NodeId(self.number()?) })
    }

    fn order(&mut self) -> Result<Order, Malformed> {
        let range = self.range()?;
        let (fence, id) =
            (Fence { epoch: self.number()?, members_at: LogIndex(self.number()?) }, self.number()?);
        let step = match self.byte()? {
            ADD => MoveStep::Add(NodeId(id)),
            PROMOTE => MoveStep::Promote(NodeId(id)),
            REMOVE => MoveStep::Remove(NodeId(id)),
            MERGE => MoveStep::Merge(RangeId(id)),
            found => return Err(Malformed::UnknownFlag { found }),
        };
        Ok(Order { range, fence, step })
    }

    fn range(&mut self) -> Result<RangeId, Malformed> {
        self.number().map(RangeId)
    }

    fn request_id(&mut self) -> Result<RequestId, Malformed> {
        Ok(RequestId { boot: self.boot()?, number: self.number()? })
    }

    fn boot(&mut self) -> Result<Boot, Malformed> {
        Ok(Boot { counter: self.number()?, nonce: self.number()? })
    }
}
