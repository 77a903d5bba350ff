//! Decodes and encodes the messages of PostgreSQL's protocol. No other crate knows their bytes.
//!
//! A library such as `pgwire` does not fit, because it replaces invalid UTF-8 where PostgreSQL refuses it.

mod fields;
mod formats;
mod header;
mod request;
mod response;
mod row;
mod startup;

pub use formats::Formats;
pub use header::{Header, Kind};
pub use request::{Bind, Execute, Parameters, Parse, Request, Target};
pub use response::{Column, Response, TransactionStatus};
pub use row::RowEncoder;
pub use startup::{Encryption, Greeting, SaslStart, Startup, packet_body_bytes};

/// The length of the longest name of a user, a database, a statement or a portal, in bytes.
const NAME_BYTES: usize = 63;

/// Cuts a name to the length that counts. As in PostgreSQL, the rest is ignored.
#[must_use]
pub fn truncate_name(name: &str) -> &str {
    &name[..name.floor_char_boundary(NAME_BYTES)]
}
