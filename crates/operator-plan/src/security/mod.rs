//! Decisions about certificates and modes. Their order keeps members, operator and clients able to talk to each other.

mod clients;
mod modes;
mod trouble;
mod trust;

pub use modes::{Access, Kept, MemberModes, Modes, Request, Situation, Tls};
pub use trouble::{Findings, Trouble};
pub(crate) use trouble::{HANDSHAKE_REFUSED, condition, open};
pub use trust::{Authority, Certificate, Holder, Lifetimes, Loaded, Rotation, Source, Trust, Validity};
