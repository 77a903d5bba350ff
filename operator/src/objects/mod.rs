//! The desired objects of a cluster, as pure functions of a KvCluster and, for the objects of a member, its node id.

mod affinity;
pub mod annotations;
pub mod budget;
pub mod claim;
pub mod compare;
pub mod container;
pub mod edits;
pub mod gateways;
pub mod labels;
pub mod metadata;
pub mod names;
pub mod platform;
pub mod pod;
pub mod quantity;
pub mod region;
mod resources;
pub mod services;
pub mod set;
pub mod template;

pub use budget::budget;
pub use claim::claim;
pub use compare::{needs_apply, repair};
pub use platform::Platform;
pub use services::{client_service, peer_service};
pub use set::set;
pub use template::{is_current, template_hash};
