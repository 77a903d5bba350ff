//! The effects of a command, as stored in the log: evaluated once on the leader, and applied as they are on every
//! replica.
//!
//! ```text
//! entry    = FORMAT kind epoch timestamp body [anchor] [ttls] crc
//! written  = deleted recorded [record] count change*    the keys of the changes rise strictly
//! change   = length key value
//! ttls     = count (index milliseconds)*                 of the changes that have one, by rising index
//! failed   = record index version value
//! conflict = record index version key
//! given-up = record
//! record   = session number acknowledged-below [request]
//! value    = length-plus-one bytes, or 0 for none
//! ```
//!
//! Numbers are LEB128 in as few bytes as possible, timestamps take eight bytes (little-endian), and a flag is a byte of
//! 0 or 1. Each value has exactly one encoding, and everything else is refused: encoding a decoded value gives the same
//! bytes. Decoding allocates in proportion to the input and never panics.
//!
//! The last four bytes are the CRC-32 of everything before them, computed by the proposer and stored little-endian.
//! This holds for all future formats, so that [`verify`] can tell damage from a newer version without knowing anything
//! else. A change of the layout requires a new [`FORMAT`]. A new kind requires a new number, and a cluster version from
//! which on it may be proposed.
//!
//! Writes whose record contains a fingerprint of the request have kinds of their own, because the first release only
//! knows records without it.

mod decode;
mod encode;
mod error;
mod intact;
mod types;

pub(crate) use decode::is_etcd;
pub use decode::{decode, is_split, stands_alone, verify};
pub use encode::encode;
pub use error::{Damaged, DecodeError};
pub(crate) use intact::{check_intact, is_intact};
pub use types::{
    Body, Ceiling, Change, ConditionFailed, Conflict, Effects, Fingerprint, MergeStep, Record, SessionUse,
    Split, Written,
};

/// The first byte of every encoding.
pub const FORMAT: u8 = 1;

/// The kinds of effects. The numbers are part of the format and never change; 0 is unused.
mod kind {
    pub const TICK: u8 = 1;
    pub const WRITTEN: u8 = 2;
    pub const CONDITION_FAILED: u8 = 3;
    pub const OPEN_SESSION: u8 = 4;
    pub const EXPIRE_SESSIONS: u8 = 5;
    pub const GC_THRESHOLD: u8 = 6;
    pub const HOLD: u8 = 7;
    pub const RELEASE_HOLD: u8 = 8;
    pub const SET_CLUSTER_VERSION: u8 = 9;
    pub const GIVEN_UP: u8 = 10;
    pub const CLOSE_SESSION: u8 = 11;
    /// [`WRITTEN`] with a record that contains a fingerprint of the request.
    pub const REQUEST_WRITTEN: u8 = 12;
    /// [`CONDITION_FAILED`] with a record that contains a fingerprint of the request.
    pub const REQUEST_FAILED: u8 = 13;
    /// [`OPEN_SESSION`], followed by the 16 bytes of an owner.
    pub const OPEN_OWNED_SESSION: u8 = 14;
    /// [`HOLD`], followed by the 16 bytes of an owner.
    pub const OWNED_HOLD: u8 = 15;
    pub const SET_POLICY: u8 = 16;
    pub const SPLIT: u8 = 17;
    pub const CEILING: u8 = 18;
    pub const SESSIONS_USED: u8 = 19;
    pub const FORGET_SESSIONS: u8 = 20;
    pub const FOLLOWED: u8 = 21;
    pub const CONFLICT: u8 = 22;
    pub const LOCK: u8 = 23;
    pub const COMMIT: u8 = 24;
    pub const RESOLVE: u8 = 25;
    pub const FORGET_COMMITS: u8 = 26;
    pub const DESCRIBED: u8 = 27;
    pub const SET_LAYOUT: u8 = 28;
    pub const PIN: u8 = 29;
    pub const MERGE: u8 = 30;
    /// [`SPLIT`] with a pinned child.
    pub const PINNED_SPLIT: u8 = 31;
    pub const KEEP_ALIVE: u8 = 32;
    pub const BOOKMARK: u8 = 33;
    pub const BARRIER: u8 = 34;
    /// [`SET_LAYOUT`], followed by regions.
    pub const SET_LAYOUT_WITH_REGIONS: u8 = 35;
    pub const ETCD: u8 = 36;
    pub const STAGE: u8 = 37;
    pub const RESOLVE_INTENTS: u8 = 38;
    pub const ROW_LOCKS: u8 = 39;
    /// Added to a kind if some of its changes have a TTL.
    pub const LEASED: u8 = 0x40;
    /// Added to a kind if an anchor follows the body.
    pub const ANCHORED: u8 = 0x80;
}

/// The steps of a merge, which follow its kind.
mod step {
    pub const BEGIN: u8 = 1;
    pub const FREEZE: u8 = 2;
    pub const COMMIT: u8 = 3;
    pub const ABORT: u8 = 4;
    pub const THAW: u8 = 5;
}
