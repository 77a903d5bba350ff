//! Limits the memory held by answers that clients have not read.
//!
//! A large answer is only made once there is room for it. A client that finds none waits in a line, or is refused.
//! Meanwhile, the clients that hold memory and read nothing are disconnected.
//!
//! ```text
//!   memory    the memory of all connections, and which of them have to go
//!   line      the connections that wait for memory
//!   answers   the share of one connection, and the rules of admission
//!   unread    one answer that counts, and when it last moved
//!   body      counts the frames of a response until they are sent
//!   messages  encodes streams of messages
//! ```

mod answers;
mod body;
mod line;
mod memory;
mod messages;
mod unread;

pub use answers::Answers;
pub(crate) use answers::SHARE_BYTES;
pub(crate) use body::counted;
pub use memory::ResponseMemory;
pub(crate) use messages::{PREFIX, Streamed, put_message, with_messages};
pub(crate) use unread::Unread;
