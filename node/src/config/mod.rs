//! The configuration. Flags take precedence over the environment (`KV_NODE_*`), the environment over the file, and
//! the file over the defaults. A setting has the same name everywhere, and unknown names are refused.

mod budget;
mod check;
mod convert;
mod error;
mod layers;
mod machine;
mod reference;
mod settings;
mod value;

pub use budget::{Budget, MIN_MEMORY};
pub use error::ConfigError;
pub use layers::{Effective, Origin, file};
pub use machine::{MemoryLimit, cpu_limit, memory_limit};
pub use reference::reference;
pub use settings::{Config, SETTINGS, Setting};
pub use value::{Failover, LogFormat, Size, TlsMode, TornRestore, Value};

/// The maximum size of a message between nodes, in bytes: an entry of the maximum size, and its overhead.
pub const PEER_MESSAGE_BYTES: usize = 16 << 20;
