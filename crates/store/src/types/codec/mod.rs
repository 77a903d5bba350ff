//! The encoding of numbers, flags, timestamps and byte strings, which the formats of this crate share. Each value has
//! exactly one encoding, and everything else is refused.

mod error;
mod reader;
mod writer;

pub use error::Malformed;
pub(crate) use reader::Reader;
pub(crate) use writer::{Sink, Writer};
