//! The basic values that all layers use, and their encoding.

mod bounds;
mod cluster_version;
pub mod codec;
mod lease_name;
mod lookup_map;
mod owner;
mod place;
mod range_id;
mod timestamp;
mod ttl;

pub use bounds::Bounds;
pub(crate) use bounds::prefix_end;
pub use cluster_version::ClusterVersion;
pub use lease_name::LeaseName;
pub use lookup_map::LookupMap;
pub use owner::Owner;
pub use place::{LOWEST_KEY, Place};
pub use range_id::FIRST_RANGE;
pub use timestamp::{Earliest, MedianClock, Timestamp, TimestampSource};
pub use ttl::Ttl;
