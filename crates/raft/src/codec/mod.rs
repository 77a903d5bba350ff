//! The encoding of envelopes between nodes, and of entries, hard states and snapshot metadata on disk.
//!
//! ```text
//! envelope  = FORMAT header count message*        no trailing bytes
//! header    = cluster node disk boot node disk    sender, then receiver
//! message   = head range from to term [boot] body
//! head      = kind | FLAG | SAME_BOOT             a reply has a boot, or SAME_BOOT for that of the previous
//!                                                reply; a heartbeat has BEHIND in place of SAME_BOOT
//! append    = prev commit count entry*            indexes follow from prev
//! entry     = tag [increase of the term] [configuration | length bytes]
//! ```
//!
//! Numbers are LEB128 in as few bytes as possible. Random ids have a fixed size and are little-endian. Every
//! value has exactly one encoding and anything else is refused, so whatever decodes encodes to the same
//! bytes. Decoding never panics, and allocates in proportion to the input. There is **no checksum**: the
//! transport and the disk format around these bytes have to ensure their integrity. A change of the layout
//! needs a new [`FORMAT`].

mod entry;
mod envelope;
mod error;
mod message;
mod reader;
mod writer;

pub use entry::{
    decode_configuration, decode_entry, decode_hard_state, decode_snapshot_meta, encode_configuration,
    encode_entry, encode_hard_state, encode_snapshot_meta,
};
pub use envelope::{decode_envelope, encode_envelope};
pub use error::DecodeError;

/// The first byte of every encoding.
pub const FORMAT: u8 = 1;
/// The maximum number of messages in one envelope.
pub const MAX_MESSAGES: usize = 1 << 20;
/// The maximum number of entries in one append. [`crate::Settings::validate`] keeps `append_bytes` below it.
pub const MAX_ENTRIES: usize = 1 << 20;
/// Durations of this many seconds or more are refused. That is beyond 64 bits of nanoseconds, and far below
/// an overflow.
const MAX_SECONDS: u64 = 1 << 35;
