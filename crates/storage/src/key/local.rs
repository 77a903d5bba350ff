//! Keys of range-local state: what a range stores about itself, apart from user data.

use std::fmt;

use keys::Timestamp;
use raft::{LogIndex, RangeId};

use super::{DecodeError, Tag, span_of, untagged};
use crate::engine::Span;

const APPLIED: u8 = 0x01;
const DESCRIPTOR: u8 = 0x02;
const CLUSTER_VERSION: u8 = 0x03;
const GC_THRESHOLD: u8 = 0x04;
const SESSION_FLOOR: u8 = 0x05;
const POLICY: u8 = 0x06;
const CEILING: u8 = 0x07;
const SPLIT_ORIGIN: u8 = 0x08;
const FOLLOWED: u8 = 0x09;
const LAYOUT: u8 = 0x0a;
const PINNED: u8 = 0x0b;
const MERGING: u8 = 0x0c;
const CLUSTER_ORIGIN: u8 = 0x0d;
const BARRIER: u8 = 0x0e;
const SESSION: u8 = 0x10;
const SESSION_WRITE: u8 = 0x11;
const HOLD: u8 = 0x20;
const TERM: u8 = 0x21;
const BOOKMARK: u8 = 0x22;
const LOCK: u8 = 0x30;
const COMMIT: u8 = 0x31;
const HOLDER: u8 = 0x32;
const HELD_SPANS: u8 = 0x33;
const ROW_LOCK: u8 = 0x34;
const DESCRIPTION: u8 = 0x40;
const MERGED: u8 = 0x41;
const LEASES: u8 = 0x50;
// The tables of the etcd keyspace follow these.
const ETCD_REVISIONS: u8 = 0x60;
const ETCD_LEASE: u8 = 0x61;
const ETCD_SWEPT: u8 = 0x62;

/// A piece of range-local state.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Local {
    /// The index, term and timestamp of the last applied entry.
    Applied,
    /// The kind, span and epoch of the range.
    Descriptor,
    /// The cluster version, which determines the effects that may be proposed.
    ClusterVersion,
    /// The garbage collection threshold. Versions that are shadowed at this timestamp may be gone.
    GcThreshold,
    /// The session floor. Sessions that were opened before it have expired, unless they are stored.
    SessionFloor,
    /// The policy of the cluster.
    Policy,
    /// The ceiling of the timestamp oracle.
    Ceiling,
    /// The split that created the range.
    SplitOrigin,
    /// No longer written or read, but older data have it.
    Followed,
    /// The layout of the cluster.
    Layout,
    /// Present if the range must not be merged into the one before it.
    Pinned,
    /// The merge that the range takes part in.
    Merging,
    /// Where the cluster got its first data.
    ClusterOrigin,
    /// The barrier.
    Barrier,
    /// A session.
    Session(
        /// Its id: the timestamp at which it was opened.
        Timestamp,
    ),
    /// The outcome of a session's write. It is stored apart from the session, because it may contain a value.
    SessionWrite(
        /// The session.
        Timestamp,
        /// The number of the write.
        u64,
    ),
    /// A hold, which protects versions from garbage collection.
    Hold(
        /// Its id.
        u64,
    ),
    /// The first entry of a term. Stored from cluster version 2 on.
    Term(
        /// The index of the entry.
        LogIndex,
    ),
    /// A bookmark.
    Bookmark(
        /// The id of its hold.
        u64,
    ),
    /// The lock of a transaction.
    Lock(
        /// The id of the transaction.
        Timestamp,
    ),
    /// The record that a transaction is committed.
    Commit(
        /// The id of the transaction.
        Timestamp,
    ),
    /// A transaction that has staged locks, and the bounds of its intents.
    Holder(
        /// Its id.
        Timestamp,
    ),
    /// The spans that such a transaction has locked.
    HeldSpans(
        /// The id of the holder.
        Timestamp,
    ),
    /// A row lock.
    RowLock(
        /// Its grant.
        u64,
    ),
    /// An entry of the directory.
    Description(
        /// The range that it describes.
        RangeId,
    ),
    /// The record that a range was merged into another one.
    Merged(
        /// The range that has ended.
        RangeId,
    ),
    /// The table of leases. Only its [rows](lease) are stored.
    Leases,
    /// The revisions of the etcd keyspace.
    EtcdRevisions,
    /// A lease of the etcd keyspace.
    EtcdLease(
        /// Its id.
        i64,
    ),
    /// How far this copy of the etcd keyspace has been swept.
    EtcdSwept,
}

impl fmt::Display for Local {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Local::Applied => f.write_str("the position of the last applied entry"),
            Local::Descriptor => f.write_str("the descriptor of the range"),
            Local::ClusterVersion => f.write_str("the cluster version"),
            Local::GcThreshold => f.write_str("the garbage collection threshold"),
            Local::SessionFloor => f.write_str("the session floor"),
            Local::Policy => f.write_str("the policy"),
            Local::Ceiling => f.write_str("the ceiling of the timestamp oracle"),
            Local::SplitOrigin => f.write_str("the split that created the range"),
            Local::Followed => f.write_str("an unused record"),
            Local::Layout => f.write_str("the layout"),
            Local::Pinned => f.write_str("the pin of the range"),
            Local::Merging => f.write_str("the merge in progress"),
            Local::ClusterOrigin => f.write_str("the origin of the cluster"),
            Local::Barrier => f.write_str("the barrier"),
            Local::Bookmark(id) => write!(f, "bookmark {id}"),
            Local::Leases => f.write_str("the table of leases"),
            Local::EtcdRevisions => f.write_str("the revisions of the etcd keyspace"),
            Local::EtcdLease(id) => write!(f, "etcd lease {id:x}"),
            Local::EtcdSwept => f.write_str("the position of the sweep in the etcd keyspace"),
            Local::Description(range) => write!(f, "the description of range {range}"),
            Local::Merged(range) => write!(f, "the end of range {range}"),
            Local::Session(session) => write!(f, "session {session}"),
            Local::SessionWrite(session, number) => write!(f, "write {number} of session {session}"),
            Local::Lock(id) => write!(f, "the lock of transaction {id}"),
            Local::Commit(id) => write!(f, "the commit of transaction {id}"),
            Local::Holder(id) => write!(f, "holder {id} of intents"),
            Local::HeldSpans(id) => write!(f, "the spans of holder {id}"),
            Local::RowLock(grant) => write!(f, "row lock {grant}"),
            Local::Hold(id) => write!(f, "hold {id}"),
            Local::Term(first) => write!(f, "the term that begins with entry {first}"),
        }
    }
}

fn prefix(range: RangeId) -> Vec<u8> {
    // The length of the longest key.
    let mut out = Vec::with_capacity(1 + 8 + 1 + 16);
    out.push(Tag::Local as u8);
    out.extend(range.0.to_be_bytes());
    out
}

fn kind_span(range: RangeId, kind: u8, suffix: &[u8]) -> Span {
    let mut out = prefix(range);
    out.push(kind);
    out.extend(suffix);
    span_of(out)
}

/// Returns the key of a piece of range-local state.
#[must_use]
pub fn local(range: RangeId, what: Local) -> Vec<u8> {
    let mut out = prefix(range);
    let (kind, suffix) = match what {
        Local::Applied => (APPLIED, [None; 2]),
        Local::Descriptor => (DESCRIPTOR, [None; 2]),
        Local::ClusterVersion => (CLUSTER_VERSION, [None; 2]),
        Local::GcThreshold => (GC_THRESHOLD, [None; 2]),
        Local::SessionFloor => (SESSION_FLOOR, [None; 2]),
        Local::Policy => (POLICY, [None; 2]),
        Local::Ceiling => (CEILING, [None; 2]),
        Local::SplitOrigin => (SPLIT_ORIGIN, [None; 2]),
        Local::Followed => (FOLLOWED, [None; 2]),
        Local::Layout => (LAYOUT, [None; 2]),
        Local::Pinned => (PINNED, [None; 2]),
        Local::Merging => (MERGING, [None; 2]),
        Local::ClusterOrigin => (CLUSTER_ORIGIN, [None; 2]),
        Local::Barrier => (BARRIER, [None; 2]),
        Local::Bookmark(id) => (BOOKMARK, [Some(id), None]),
        Local::Leases => (LEASES, [None; 2]),
        Local::EtcdRevisions => (ETCD_REVISIONS, [None; 2]),
        Local::EtcdLease(id) => (ETCD_LEASE, [Some(id.cast_unsigned()), None]),
        Local::EtcdSwept => (ETCD_SWEPT, [None; 2]),
        Local::Description(of) => (DESCRIPTION, [Some(of.0), None]),
        Local::Merged(of) => (MERGED, [Some(of.0), None]),
        Local::Session(session) => (SESSION, [Some(session.0), None]),
        Local::SessionWrite(session, number) => (SESSION_WRITE, [Some(session.0), Some(number)]),
        Local::Hold(id) => (HOLD, [Some(id), None]),
        Local::Term(first) => (TERM, [Some(first.0), None]),
        Local::Lock(id) => (LOCK, [Some(id.0), None]),
        Local::Commit(id) => (COMMIT, [Some(id.0), None]),
        Local::Holder(id) => (HOLDER, [Some(id.0), None]),
        Local::HeldSpans(id) => (HELD_SPANS, [Some(id.0), None]),
        Local::RowLock(grant) => (ROW_LOCK, [Some(grant), None]),
    };
    out.push(kind);
    out.extend(suffix.into_iter().flatten().flat_map(u64::to_be_bytes));
    out
}

/// Returns the key of the lease on a user key.
#[must_use]
pub fn lease(range: RangeId, key: &[u8]) -> Vec<u8> {
    [&local(range, Local::Leases), key].concat()
}

/// Returns the user key if this is the key of a [`lease`].
#[must_use]
pub fn leased_key(engine_key: &[u8]) -> Option<&[u8]> {
    untagged(engine_key, Tag::Local).ok()?.get(size_of::<RangeId>()..)?.strip_prefix(&[LEASES])
}

/// Returns the span of all range-local state of a range.
#[must_use]
pub fn local_span(range: RangeId) -> Span {
    span_of(prefix(range))
}

/// Returns the span of every [`Local::Session`] of a range, oldest first.
#[must_use]
pub fn sessions_span(range: RangeId) -> Span {
    kind_span(range, SESSION, &[])
}

/// Returns the span of every [`Local::SessionWrite`] of a session, by number.
#[must_use]
pub fn session_writes_span(range: RangeId, session: Timestamp) -> Span {
    kind_span(range, SESSION_WRITE, &session.0.to_be_bytes())
}

/// Returns the span of every [`Local::Hold`] of a range.
#[must_use]
pub fn holds_span(range: RangeId) -> Span {
    kind_span(range, HOLD, &[])
}

fn number(rest: &mut &[u8]) -> Result<u64, DecodeError> {
    let (number, after) = rest.split_first_chunk().ok_or(DecodeError::Truncated)?;
    *rest = after;
    Ok(u64::from_be_bytes(*number))
}

/// Decodes the key of a piece of range-local state.
///
/// # Errors
/// The key is not exactly what [`local`] returns.
pub fn decode_local(engine_key: &[u8]) -> Result<(RangeId, Local), DecodeError> {
    let mut rest = untagged(engine_key, Tag::Local)?;
    let range = RangeId(number(&mut rest)?);
    let (kind, mut rest) = rest.split_first().ok_or(DecodeError::Truncated)?;
    let what = match *kind {
        APPLIED => Local::Applied,
        DESCRIPTOR => Local::Descriptor,
        CLUSTER_VERSION => Local::ClusterVersion,
        GC_THRESHOLD => Local::GcThreshold,
        SESSION_FLOOR => Local::SessionFloor,
        POLICY => Local::Policy,
        CEILING => Local::Ceiling,
        SPLIT_ORIGIN => Local::SplitOrigin,
        FOLLOWED => Local::Followed,
        LAYOUT => Local::Layout,
        PINNED => Local::Pinned,
        MERGING => Local::Merging,
        CLUSTER_ORIGIN => Local::ClusterOrigin,
        BARRIER => Local::Barrier,
        BOOKMARK => Local::Bookmark(number(&mut rest)?),
        LEASES => Local::Leases,
        ETCD_REVISIONS => Local::EtcdRevisions,
        ETCD_LEASE => Local::EtcdLease(number(&mut rest)?.cast_signed()),
        ETCD_SWEPT => Local::EtcdSwept,
        DESCRIPTION => Local::Description(RangeId(number(&mut rest)?)),
        MERGED => Local::Merged(RangeId(number(&mut rest)?)),
        SESSION => Local::Session(Timestamp(number(&mut rest)?)),
        SESSION_WRITE => Local::SessionWrite(Timestamp(number(&mut rest)?), number(&mut rest)?),
        HOLD => Local::Hold(number(&mut rest)?),
        TERM => Local::Term(LogIndex(number(&mut rest)?)),
        LOCK => Local::Lock(Timestamp(number(&mut rest)?)),
        COMMIT => Local::Commit(Timestamp(number(&mut rest)?)),
        HOLDER => Local::Holder(Timestamp(number(&mut rest)?)),
        HELD_SPANS => Local::HeldSpans(Timestamp(number(&mut rest)?)),
        ROW_LOCK => Local::RowLock(number(&mut rest)?),
        kind => return Err(DecodeError::UnknownLocal { kind }),
    };
    match rest.len() {
        0 => Ok((range, what)),
        bytes => Err(DecodeError::Trailing { bytes }),
    }
}
