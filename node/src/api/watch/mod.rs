//! `Kv.Watch`: the threads and sockets around the node's [watches](store::watch).
//!
//! ```text
//!   driver   sends their requests to the leaders, and passes on the replies
//!   reads    converts those requests and replies
//!   stream   the responses of one watch
//! ```

mod driver;
mod reads;
mod stream;

pub use driver::Watching;
pub use stream::WatchStream;
