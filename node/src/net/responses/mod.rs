//! Limits the memory held by responses that clients have not read.
//!
//! A large response is only made once there is room for it. A client that finds none waits in a line, or is refused.
//! Meanwhile, the clients that hold memory and read nothing are disconnected.
//!
//! ```text
//!   memory    the memory of all connections, and which of them have to go
//!   line      the connections that wait for memory
//!   share     the share of one connection, and the rules of admission
//!   unread    one response that counts, and when it last moved
//!   body      counts the frames of a response until they are sent
//!   messages  encodes streams of messages
//! ```

mod body;
mod line;
mod memory;
mod messages;
mod share;
mod unread;

pub(crate) use body::counted;
pub use memory::ResponseMemory;
pub(crate) use messages::{PREFIX, Streamed, put_message, with_messages};
pub use share::Responses;
pub(crate) use share::SHARE_BYTES;
pub(crate) use unread::Unread;
