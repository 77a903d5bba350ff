//! The basic values that all layers use, and their encoding.

mod clock;
mod cluster_version;
pub mod codec;
mod lease_name;
mod owner;

pub use clock::{Earliest, MedianClock, TimestampSource};
pub use cluster_version::ClusterVersion;
pub use lease_name::LeaseName;
pub use owner::Owner;
