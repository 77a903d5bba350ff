//! Decoding of effects.

use std::sync::Arc;

use bytes::Bytes;
use keys::Timestamp;
use raft::codec::decode_configuration;
use raft::{Configuration, Entry, LogIndex, LogPosition, Payload, RangeId, Term};

use super::error::{Damaged, DecodeError};
use super::{
    Body, Ceiling, Change, ConditionFailed, Conflict, Effects, FORMAT, Fingerprint, MergeStep, Record,
    SessionUse, Split, Written, kind, step,
};
use crate::mutant::{Mutant, planted};
use crate::types::ClusterVersion;
use crate::types::codec::{Malformed, Reader};

/// The smallest encoded change: the length of a key, and the marker of a deletion.
const LEAST_CHANGE: usize = 2;

/// Checks that an entry of any format is undamaged. To be called before an entry is appended to the log.
///
/// # Errors
/// The entry is damaged.
pub fn verify(bytes: &[u8]) -> Result<(), Damaged> {
    content(bytes).map(drop)
}

/// Returns whether an entry claims to be a split, without decoding it.
#[must_use]
pub fn is_split(bytes: &[u8]) -> bool {
    matches!(bytes, [FORMAT, kind::SPLIT | kind::PINNED_SPLIT, ..])
}

/// Returns whether an entry claims to be a split or a step of a merge, which are applied one at a time.
#[must_use]
pub fn stands_alone(bytes: &[u8]) -> bool {
    is_split(bytes) || bytes.starts_with(&[FORMAT, kind::MERGE])
}

/// Returns whether an entry claims to concern only the etcd keyspace.
pub(crate) fn is_etcd(entry: &Entry) -> bool {
    matches!(&entry.payload, Payload::Command(command) if command.starts_with(&[FORMAT, kind::ETCD]))
}

/// Returns the bytes that the checksum covers, if it matches.
fn content(bytes: &[u8]) -> Result<&[u8], Damaged> {
    match bytes.split_last_chunk() {
        // The checksum of no bytes is zero, and a region that was never written also contains zeros.
        Some((content, crc))
            if !content.is_empty()
                && (crc32fast::hash(content) == u32::from_le_bytes(*crc)
                    || planted(Mutant::ChecksumIgnored)) =>
        {
            Ok(content)
        }
        _ => Err(Damaged { bytes: bytes.len() }),
    }
}

/// Verifies and decodes an entry. Keys and values share the memory of `bytes`.
///
/// # Errors
/// The bytes are not exactly what [`encode`](super::encode) returns.
pub fn decode(bytes: &Bytes) -> Result<Effects, DecodeError> {
    let mut reader = Reader::new(content(bytes)?, bytes);
    match reader.byte()? {
        FORMAT => {}
        found => return Err(DecodeError::NewerFormat { found }),
    }
    let found = reader.byte()?;
    let kind = found & !(kind::ANCHORED | kind::LEASED);
    let (epoch, timestamp) = (reader.number()?, reader.timestamp()?);
    let mut body = match kind {
        kind::TICK => Body::Tick,
        kind::WRITTEN => {
            let deleted = reader.number()?;
            let record = if reader.flag()? { Some(reader.record()?) } else { None };
            Body::Written(reader.written(deleted, record)?)
        }
        kind::REQUEST_WRITTEN => {
            let deleted = reader.number()?;
            let record = reader.record_of_request()?;
            Body::Written(reader.written(deleted, Some(record))?)
        }
        kind::CONDITION_FAILED => {
            let record = reader.record()?;
            Body::ConditionFailed(reader.condition_failed(record)?)
        }
        kind::REQUEST_FAILED => {
            let record = reader.record_of_request()?;
            Body::ConditionFailed(reader.condition_failed(record)?)
        }
        kind::GIVEN_UP => Body::GivenUp(reader.record()?),
        kind::CLOSE_SESSION => Body::CloseSession { session: reader.timestamp()? },
        kind::OPEN_SESSION => Body::OpenSession { owner: None },
        kind::OPEN_OWNED_SESSION => Body::OpenSession { owner: Some(reader.owner()?) },
        kind::BOOKMARK => {
            Body::Bookmark { bookmark: Box::new(reader.bookmark()?), expires: reader.timestamp()? }
        }
        kind::ETCD => Body::Etcd(Box::new(reader.etcd_update()?)),
        kind::STAGE => Body::Stage(Box::new(reader.staged()?)),
        kind::RESOLVE_INTENTS => Body::ResolveIntents(Box::new(reader.resolved_intents()?)),
        kind::ROW_LOCKS => Body::RowLocks(reader.logged_locks()?),
        kind::BARRIER => Body::Barrier(reader.number()?),
        kind::SET_POLICY => Body::SetPolicy { content: reader.sized()? },
        kind::EXPIRE_SESSIONS => Body::ExpireSessions { floor: reader.timestamp()? },
        kind::GC_THRESHOLD => Body::GcThreshold { threshold: reader.timestamp()? },
        kind::HOLD | kind::OWNED_HOLD => {
            let (id, timestamp, expires) = (reader.number()?, reader.timestamp()?, reader.timestamp()?);
            let owner = (kind == kind::OWNED_HOLD).then(|| reader.owner()).transpose()?;
            Body::Hold { id, timestamp, expires, owner }
        }
        kind::RELEASE_HOLD => Body::ReleaseHold { id: reader.number()? },
        kind::SET_CLUSTER_VERSION => {
            Body::SetClusterVersion { version: ClusterVersion(reader.small_number()?) }
        }
        kind::SPLIT | kind::PINNED_SPLIT => {
            let (key, child) = (reader.sized()?, RangeId(reader.number()?));
            Body::Split(Split {
                key,
                child,
                configuration: reader.configuration()?,
                is_pinned: kind == kind::PINNED_SPLIT,
            })
        }
        kind::CEILING => Body::Ceiling(reader.ceiling()?),
        kind::SESSIONS_USED => Body::SessionsUsed(reader.session_uses()?),
        kind::FORGET_SESSIONS => Body::ForgetSessions(reader.list(Reader::timestamp)?),
        kind::FOLLOWED => Body::Followed { index: LogIndex(reader.number()?) },
        kind::DESCRIBED => Body::Described(reader.list(Reader::description)?),
        kind::SET_LAYOUT => Body::SetLayout(Arc::new(reader.layout()?)),
        kind::SET_LAYOUT_WITH_REGIONS => {
            let layout = reader.layout()?;
            Body::SetLayout(Arc::new(reader.with_regions(layout)?))
        }
        kind::PIN => Body::Pin(reader.flag()?),
        kind::MERGE => Body::Merge(reader.merge_step()?),
        kind::CONFLICT => Body::Conflict(Conflict {
            record: reader.record_of_request()?,
            index: reader.small_number()?,
            version: reader.timestamp()?,
            key: reader.sized()?,
        }),
        kind::LOCK => Body::Lock(Arc::new(reader.lock()?)),
        kind::COMMIT => {
            let deleted = reader.number()?;
            let record = reader.flag()?.then(|| reader.record_of_request()).transpose()?;
            Body::Commit(reader.written(deleted, record)?, Box::new(reader.commit()?))
        }
        kind::RESOLVE => {
            Body::Resolve { transaction: reader.timestamp()?, committed: reader.optional_timestamp()? }
        }
        kind::FORGET_COMMITS => Body::ForgetCommits(reader.list(Reader::timestamp)?),
        kind::KEEP_ALIVE => Body::KeepAlive(reader.list(Reader::sized)?),
        _ => return Err(DecodeError::NewerKind { found }),
    };
    let anchor = (found & kind::ANCHORED != 0).then(|| reader.sized()).transpose()?;
    if found & kind::LEASED != 0 {
        reader.ttls(body.changes_mut())?;
    }
    reader.end()?;
    Ok(Effects { epoch, timestamp, body, anchor })
}

impl Reader<'_> {
    pub(crate) fn position(&mut self) -> Result<LogPosition, Malformed> {
        Ok(LogPosition::new(LogIndex(self.number()?), Term(self.number()?)))
    }

    pub(crate) fn configuration(&mut self) -> Result<Arc<Configuration>, Malformed> {
        let decoded = decode_configuration(&self.sized()?).ok().filter(|members| members.is_sound());
        decoded.ok_or(Malformed::NotCanonical { what: "an invalid list of members" })
    }

    pub(crate) fn ceiling(&mut self) -> Result<Ceiling, Malformed> {
        Ok(Ceiling { timestamp: self.timestamp()?, next_range: RangeId(self.number()?) })
    }

    pub(crate) fn session_uses(&mut self) -> Result<Vec<SessionUse>, Malformed> {
        let count = self.count(2 * size_of::<Timestamp>())?;
        let used = |_| {
            let (session, last_active) = (self.timestamp()?, self.timestamp()?);
            Ok(SessionUse { session, last_active, acknowledged_below: self.number()? })
        };
        (0..count).map(used).collect()
    }

    fn merge_step(&mut self) -> Result<MergeStep, Malformed> {
        Ok(match self.byte()? {
            step::BEGIN => MergeStep::Begin { right: RangeId(self.number()?) },
            step::FREEZE => MergeStep::Freeze { left: RangeId(self.number()?), epoch: self.number()? },
            step::COMMIT => MergeStep::Commit { right: RangeId(self.number()?) },
            step::ABORT => MergeStep::Abort,
            step::THAW => MergeStep::Thaw,
            found => return Err(Malformed::UnknownFlag { found }),
        })
    }

    fn written(&mut self, deleted: u64, record: Option<Record>) -> Result<Written, Malformed> {
        Ok(Written { changes: self.changes()?, deleted, record })
    }

    pub(crate) fn changes(&mut self) -> Result<Vec<Change>, Malformed> {
        let count = self.count(LEAST_CHANGE)?;
        // Small changes take more memory than input. Reserve only as much as the input has; the rest follows if they
        // exist.
        let room = count.min(self.remaining() / size_of::<Change>() + 1);
        let mut changes: Vec<Change> = Vec::with_capacity(room);
        for _ in 0..count {
            let change = Change::new(self.sized()?, self.optional()?);
            if changes.last().is_some_and(|last| last.key >= change.key) {
                return Err(Malformed::NotCanonical { what: "the keys of the changes do not rise" });
            }
            changes.push(change);
        }
        Ok(changes)
    }

    /// Reads the TTLs of changes that have at least one.
    pub(crate) fn ttls(&mut self, changes: &mut [Change]) -> Result<(), Malformed> {
        let wrong = Malformed::NotCanonical { what: "the TTLs do not fit the changes" };
        let ttls = self.list(|from| Ok((from.small_number()? as usize, from.ttl()?)))?;
        if ttls.is_empty() || !ttls.is_sorted_by(|a, b| a.0 < b.0) {
            return Err(wrong);
        }
        for (at, ttl) in ttls {
            changes.get_mut(at).filter(|change| change.value.is_some()).ok_or(wrong)?.ttl = Some(ttl);
        }
        Ok(())
    }

    fn condition_failed(&mut self, record: Record) -> Result<ConditionFailed, Malformed> {
        let index = self.small_number()?;
        Ok(ConditionFailed { record, index, version: self.timestamp()?, value: self.optional()? })
    }

    fn record(&mut self) -> Result<Record, Malformed> {
        let (session, number) = (self.timestamp()?, self.number()?);
        Ok(Record { session, number, acknowledged_below: self.number()?, request: None })
    }

    fn record_of_request(&mut self) -> Result<Record, Malformed> {
        let record = self.record()?;
        Ok(Record { request: Some(Fingerprint(self.small_number()?)), ..record })
    }
}
