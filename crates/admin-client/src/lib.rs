//! The client of the administration port (`kvcluster.admin.v1`), for kvctl and the operator.
//!
//! A [`Dialer`] opens connections, and a [`Node`] is the connection to one node. [`leader`] finds the leader of the
//! cluster, and [`Nodes`] sends each call to whichever node can serve it. Every failure is an [`Error`], whose [`Kind`]
//! says whether another attempt makes sense. All retries go through [`retry`].

mod dialer;
mod error;
mod leader;
mod node;
mod nodes;
mod retry;

pub use dialer::{Channel, Dialer, TokenFile};
pub use error::{Error, Kind};
pub use leader::{leader, leader_now, leader_status_if_prompt, leader_within};
pub use node::Node;
pub use nodes::Nodes;
pub use retry::{PAUSE, retry};
