//! The messages of PostgreSQL's protocol that follow the handshake.
//!
//! They are not left to a library such as `pgwire`, which replaces invalid UTF-8 where PostgreSQL refuses it.

mod output;
mod request;
mod response;

pub(crate) use output::{Output, Replay, check_row_size};
pub use request::Request;
pub(crate) use request::{Bind, Execute, Formats, Parse, Target, query};
pub use response::fatal_message;
pub(crate) use response::{Column, Signal};
