//! Encoding of the values of range-local state.
//!
//! ```text
//! value      = FORMAT fields                      nothing may follow
//! applied    = index term timestamp last-write
//! descriptor = kind epoch start end
//! session    = last-active acknowledged-below [owner]
//! recorded   = [ANCHOR key] outcome
//! outcome    = [REQUEST request] WRITTEN timestamp deleted
//!            | [REQUEST request] FAILED timestamp index version value
//!            | REQUEST request CONFLICT timestamp index version key
//!            | GIVEN-UP
//! hold       = timestamp expires [owner]
//! bookmark   = name timestamp content
//! lease      = version ttl
//! locked     = lock [ttls]
//! held spans = spans
//! policy     = version content
//! term       = number
//! barrier    = number
//! ceiling    = timestamp next-range
//! origin     = parent index term configuration
//! merging    = LEFT right index | RIGHT left epoch index
//! mark       =                                    of a pin, or of a merged range
//! ```
//!
//! Numbers, timestamps and byte strings are encoded as in [`effects`](crate::command::effects).

use bytes::Bytes;
use keys::Timestamp;
use raft::{LogIndex, RangeId, Term};
use storage::key::Local;

use super::{Applied, Descriptor, Hold, Lease, Merging, Policy, RangeKind, Recorded, Session, SplitOrigin};
use crate::command::bookmark::Bookmark;
use crate::command::directory::Description;
use crate::command::effects::{Ceiling, Fingerprint};
use crate::command::intent::{Holder, KeySet};
use crate::command::layout::Layout;
use crate::command::request::WriteOutcome;
use crate::command::row_lock::RowLock;
use crate::command::transaction::{Commit, Lock};
use crate::range::StateError;
use crate::types::codec::{Malformed, Reader, Writer};
use crate::types::{ClusterVersion, Owner};

/// The first byte of every value.
const FORMAT: u8 = 1;

/// The first byte of a cluster version from 3 on, and of the descriptor of the system range, with the same layout.
/// Version 0.1.0 then reports a newer format. It would otherwise take what it does not know for damage.
const VERSION_FORMAT: u8 = 2;

const USER: u8 = 1;
const SYSTEM: u8 = 2;

const LEFT: u8 = 1;
const RIGHT: u8 = 2;

const WRITTEN: u8 = 1;
const FAILED: u8 = 2;
// The following exist since cluster version 2.
const GIVEN_UP: u8 = 3;
const REQUEST: u8 = 4;
// Since cluster version 4.
const ANCHOR: u8 = 5;
// Since cluster version 5.
const CONFLICT: u8 = 6;

pub(in crate::range) fn encoded(room: usize, write: impl FnOnce(&mut Writer<'_, Vec<u8>>)) -> Bytes {
    let mut out = Vec::with_capacity(1 + room);
    let mut writer = Writer::new(&mut out);
    writer.byte(FORMAT);
    write(&mut writer);
    // With spare capacity, `Bytes` would need a second allocation.
    out.into_boxed_slice().into()
}

pub(in crate::range) fn decoded<T>(
    what: Local,
    value: &Bytes,
    read: impl FnOnce(&mut Reader<'_>) -> Result<T, Malformed>,
) -> Result<T, StateError> {
    match value.first() {
        Some(&FORMAT) => {}
        Some(&VERSION_FORMAT) if matches!(what, Local::ClusterVersion | Local::Descriptor) => {}
        Some(&found) => return Err(StateError::NewerFormat { what, found }),
        None => return Err(StateError::Local { what, cause: Malformed::Truncated }),
    }
    let mut reader = Reader::new(&value[1..], value);
    let whole = read(&mut reader).and_then(|read| reader.end().map(|()| read));
    whole.map_err(|cause| StateError::Local { what, cause })
}

pub(crate) fn encode_applied(applied: &Applied) -> Bytes {
    encoded(36, |out| {
        out.position(applied.position);
        out.timestamp(applied.timestamp);
        out.timestamp(applied.last_write);
    })
}

pub(crate) fn decode_applied(value: &Bytes) -> Result<Applied, StateError> {
    decoded(Local::Applied, value, |from| {
        let position = from.position()?;
        Ok(Applied { position, timestamp: from.timestamp()?, last_write: from.timestamp()? })
    })
}

pub(crate) fn encode_descriptor(descriptor: &Descriptor) -> Bytes {
    let mut encoded = match descriptor.kind {
        RangeKind::Unsplit | RangeKind::User => vec![FORMAT, USER],
        RangeKind::System => vec![VERSION_FORMAT, SYSTEM],
    };
    let mut out = Writer::new(&mut encoded);
    out.number(descriptor.epoch);
    out.sized(&descriptor.start);
    out.sized(&descriptor.end);
    encoded.into()
}

pub(crate) fn decode_descriptor(range: RangeId, value: &Bytes) -> Result<Descriptor, StateError> {
    decoded(Local::Descriptor, value, |from| {
        let kind = match from.byte()? {
            USER => RangeKind::initial(range),
            SYSTEM => RangeKind::System,
            found => return Err(Malformed::UnknownFlag { found }),
        };
        Ok(Descriptor { kind, epoch: from.number()?, start: from.sized()?, end: from.sized()? })
    })
}

/// A range that was never split has no stored descriptor.
pub(crate) fn decode_descriptor_or_whole(
    range: RangeId,
    stored: Option<Bytes>,
) -> Result<Descriptor, StateError> {
    stored.map_or(Ok(Descriptor::whole()), |value| decode_descriptor(range, &value))
}

pub(crate) fn encode_cluster_version(version: ClusterVersion) -> Bytes {
    let mut out = vec![if version < ClusterVersion::ACCESS { FORMAT } else { VERSION_FORMAT }];
    Writer::new(&mut out).number(u64::from(version.0));
    out.into()
}

pub(crate) fn decode_cluster_version(value: &Bytes) -> Result<ClusterVersion, StateError> {
    decoded(Local::ClusterVersion, value, |from| from.small_number().map(ClusterVersion))
}

pub(crate) fn encode_timestamp(timestamp: Timestamp) -> Bytes {
    encoded(8, |out| out.timestamp(timestamp))
}

pub(crate) fn decode_timestamp(what: Local, value: &Bytes) -> Result<Timestamp, StateError> {
    decoded(what, value, |from| from.timestamp())
}

pub(crate) fn encode_term(term: Term) -> Bytes {
    encoded(10, |out| out.number(term.0))
}

pub(crate) fn decode_term(what: Local, value: &Bytes) -> Result<Term, StateError> {
    decoded(what, value, |from| from.number().map(Term))
}

pub(crate) fn encode_barrier(barrier: u64) -> Bytes {
    encoded(10, |out| out.number(barrier))
}

pub(crate) fn decode_barrier(value: &Bytes) -> Result<u64, StateError> {
    decoded(Local::Barrier, value, |from| from.number())
}

pub(crate) fn encode_session(session: &Session) -> Bytes {
    encoded(34, |out| {
        out.timestamp(session.last_active);
        out.number(session.acknowledged_below);
        out.owner(session.owner);
    })
}

/// Decodes a session without its writes, whose numbers are in the keys of their outcomes.
pub(crate) fn decode_session(what: Local, value: &Bytes) -> Result<Session, StateError> {
    decoded(what, value, |from| {
        let (last_active, acknowledged_below) = (from.timestamp()?, from.number()?);
        Ok(Session { last_active, acknowledged_below, writes: Default::default(), owner: owner(from)? })
    })
}

pub(crate) fn encode_outcome(recorded: &Recorded) -> Bytes {
    let value = match &recorded.outcome {
        Some(WriteOutcome::ConditionFailed { value: Some(value), .. }) => value.len(),
        _ => 0,
    };
    encoded(41 + value + recorded.anchor.as_ref().map_or(0, Bytes::len), |out| {
        if let Some(anchor) = &recorded.anchor {
            out.byte(ANCHOR);
            out.sized(anchor);
        }
        if let Some(Fingerprint(request)) = recorded.request {
            out.byte(REQUEST);
            out.number(request.into());
        }
        match &recorded.outcome {
            Some(WriteOutcome::Written { timestamp, deleted }) => {
                out.byte(WRITTEN);
                out.timestamp(*timestamp);
                out.number(*deleted);
            }
            Some(WriteOutcome::ConditionFailed { timestamp, index, version, value }) => {
                out.byte(FAILED);
                out.timestamp(*timestamp);
                out.number(u64::from(*index));
                out.timestamp(*version);
                out.optional(value.as_deref());
            }
            Some(WriteOutcome::Conflict { timestamp, index, key, version }) => {
                out.byte(CONFLICT);
                out.timestamp(*timestamp);
                out.number(u64::from(*index));
                out.timestamp(*version);
                out.sized(key);
            }
            None => out.byte(GIVEN_UP),
        }
    })
}

pub(crate) fn decode_outcome(what: Local, value: &Bytes) -> Result<Recorded, StateError> {
    decoded(what, value, |from| {
        let (mut kind, mut request, mut anchor) = (from.byte()?, None, None);
        if kind == ANCHOR {
            anchor = Some(from.sized()?);
            kind = from.byte()?;
        }
        if kind == REQUEST {
            request = Some(Fingerprint(from.small_number()?));
            kind = from.byte()?;
        }
        let outcome = match kind {
            WRITTEN => Some(WriteOutcome::Written { timestamp: from.timestamp()?, deleted: from.number()? }),
            FAILED => Some(WriteOutcome::ConditionFailed {
                timestamp: from.timestamp()?,
                index: from.small_number()?,
                version: from.timestamp()?,
                value: from.optional()?,
            }),
            CONFLICT => Some(WriteOutcome::Conflict {
                timestamp: from.timestamp()?,
                index: from.small_number()?,
                version: from.timestamp()?,
                key: from.sized()?,
            }),
            GIVEN_UP => None,
            found => return Err(Malformed::UnknownFlag { found }),
        };
        Ok(Recorded { outcome, request, anchor })
    })
}

pub(crate) fn encode_hold(hold: &Hold) -> Bytes {
    encoded(32, |out| {
        out.timestamp(hold.timestamp);
        out.timestamp(hold.expires);
        out.owner(hold.owner);
    })
}

pub(crate) fn decode_hold(what: Local, value: &Bytes) -> Result<Hold, StateError> {
    decoded(what, value, |from| {
        Ok(Hold { timestamp: from.timestamp()?, expires: from.timestamp()?, owner: owner(from)? })
    })
}

pub(crate) fn encode_bookmark(bookmark: &Bookmark) -> Bytes {
    encoded(128, |out| out.bookmark(bookmark))
}

pub(crate) fn decode_bookmark(what: Local, value: &Bytes) -> Result<Bookmark, StateError> {
    decoded(what, value, |from| from.bookmark())
}

pub(crate) fn encode_cluster_origin(origin: &[u8]) -> Bytes {
    encoded(10 + origin.len(), |out| out.sized(origin))
}

pub(crate) fn decode_cluster_origin(value: &Bytes) -> Result<Bytes, StateError> {
    decoded(Local::ClusterOrigin, value, |from| from.sized())
}

/// Reads the owner at the end of a value, if there is one. Owners exist since cluster version 3.
fn owner(from: &mut Reader<'_>) -> Result<Option<Owner>, Malformed> {
    (from.remaining() >= size_of::<Owner>()).then(|| from.owner()).transpose()
}

pub(crate) fn encode_policy(policy: &Policy) -> Bytes {
    encoded(18 + policy.content.len(), |out| {
        out.timestamp(policy.version);
        out.sized(&policy.content);
    })
}

pub(crate) fn decode_policy(value: &Bytes) -> Result<Policy, StateError> {
    decoded(Local::Policy, value, |from| Ok(Policy { version: from.timestamp()?, content: from.sized()? }))
}

pub(crate) fn encode_ceiling(ceiling: Ceiling) -> Bytes {
    encoded(18, |out| out.ceiling(ceiling))
}

pub(crate) fn decode_ceiling(value: &Bytes) -> Result<Ceiling, StateError> {
    decoded(Local::Ceiling, value, |from| from.ceiling())
}

pub(crate) fn encode_origin(origin: &SplitOrigin) -> Bytes {
    encoded(128, |out| {
        out.number(origin.parent.0);
        out.position(origin.at);
        out.configuration(&origin.configuration);
    })
}

pub(crate) fn decode_origin(value: &Bytes) -> Result<SplitOrigin, StateError> {
    decoded(Local::SplitOrigin, value, |from| {
        Ok(SplitOrigin {
            parent: RangeId(from.number()?),
            at: from.position()?,
            configuration: from.configuration()?,
        })
    })
}

pub(crate) fn encode_mark() -> Bytes {
    encoded(0, |_| {})
}

pub(crate) fn decode_mark(what: Local, value: &Bytes) -> Result<(), StateError> {
    decoded(what, value, |_| Ok(()))
}

pub(crate) fn encode_merging(merging: &Merging) -> Bytes {
    encoded(32, |out| match *merging {
        Merging::Left { right, at } => {
            out.byte(LEFT);
            [right.0, at.0].into_iter().for_each(|number| out.number(number));
        }
        Merging::Right { left, epoch, at } => {
            out.byte(RIGHT);
            [left.0, epoch, at.0].into_iter().for_each(|number| out.number(number));
        }
    })
}

pub(crate) fn decode_merging(value: &Bytes) -> Result<Merging, StateError> {
    decoded(Local::Merging, value, |from| match from.byte()? {
        LEFT => Ok(Merging::Left { right: RangeId(from.number()?), at: LogIndex(from.number()?) }),
        RIGHT => Ok(Merging::Right {
            left: RangeId(from.number()?),
            epoch: from.number()?,
            at: LogIndex(from.number()?),
        }),
        found => Err(Malformed::UnknownFlag { found }),
    })
}

pub(crate) fn encode_layout(layout: &Layout) -> Bytes {
    encoded(128, |out| out.layout(layout))
}

pub(crate) fn decode_layout(value: &Bytes) -> Result<Layout, StateError> {
    decoded(Local::Layout, value, |from| {
        let layout = from.layout()?;
        if from.remaining() == 0 { Ok(layout) } else { from.with_regions(layout) }
    })
}

pub(crate) fn encode_description(description: &Description) -> Bytes {
    encoded(description.size(), |out| out.description(description))
}

pub(crate) fn decode_description(what: Local, value: &Bytes) -> Result<Description, StateError> {
    decoded(what, value, |from| from.description())
}

pub(crate) fn encode_lock(lock: &Lock) -> Bytes {
    encoded(lock.size(), |out| {
        out.lock(lock);
        out.ttls(&lock.changes);
    })
}

pub(crate) fn decode_lock(what: Local, value: &Bytes) -> Result<Lock, StateError> {
    decoded(what, value, |from| {
        let mut lock = from.lock()?;
        if from.remaining() > 0 {
            from.ttls(&mut lock.changes)?;
        }
        Ok(lock)
    })
}

pub(crate) fn encode_lease(lease: Lease) -> Bytes {
    encoded(13, |out| {
        out.timestamp(lease.version);
        out.number(lease.ttl.millis().into());
    })
}

pub(crate) fn decode_lease(value: &Bytes) -> Result<Lease, StateError> {
    decoded(Local::Leases, value, |from| Ok(Lease { version: from.timestamp()?, ttl: from.ttl()? }))
}

pub(crate) fn encode_commit(commit: &Commit) -> Bytes {
    encoded(128, |out| out.commit(commit))
}

pub(crate) fn decode_commit(what: Local, value: &Bytes) -> Result<Commit, StateError> {
    decoded(what, value, |from| from.commit())
}

pub(crate) fn encode_holder(holder: &Holder) -> Bytes {
    encoded(128, |out| out.holder(holder))
}

/// Decodes a holder without its locked spans.
pub(crate) fn decode_holder(what: Local, value: &Bytes) -> Result<Holder, StateError> {
    decoded(what, value, |from| from.holder())
}

pub(crate) fn encode_held_spans(spans: &KeySet) -> Bytes {
    encoded(spans.bytes(), |out| out.spans(spans.spans()))
}

pub(crate) fn decode_held_spans(what: Local, value: &Bytes) -> Result<KeySet, StateError> {
    decoded(what, value, |from| from.key_set())
}

pub(crate) fn encode_row_lock(lock: &RowLock) -> Bytes {
    encoded(64 + lock.key.len(), |out| out.row_lock(lock))
}

pub(crate) fn decode_row_lock(what: Local, value: &Bytes) -> Result<RowLock, StateError> {
    decoded(what, value, |from| from.row_lock())
}
