//! `Kv.Watch`: the threads and sockets around the node's [watches](store::watch).
//!
//! ```text
//!   driver    hands out their reads, passes on the responses, and wakes their readers; also for etcd's watches
//!   watching  the native watches on that driver
//!   reads     sends their reads to the leaders
//!   stream    the responses of one watch
//! ```

mod driver;
mod reads;
mod stream;
mod watching;

pub(crate) use driver::{Driver, Machine};
pub use stream::WatchStream;
pub use watching::Watching;
