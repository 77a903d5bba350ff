//! Decides who may do what. There is no I/O here, and time is an input.
//!
//! ```text
//!   policy ─► Rules ─┐
//!          Standing ─┴─► Gate ─► admit: may this connection, with this token, call this method? Who is it?
//!                           └──► check: may this caller make this request on keys?
//! ```
//!
//! [`Rules`] are what administrators have set. [`Standing`] is what one node knows beyond them, such as whether its
//! rules are up to date. [`stage`] decides when members start and stop using TLS.

mod caller;
mod gate;
mod method;
pub mod mutant;
mod need;
mod policy;
mod refusal;
mod rules;
mod spans;
pub mod stage;
mod standing;
mod succession;
mod token;

pub use caller::Caller;
pub use gate::{Check, Gate, Origin, Port, Verdict, locks_out};
pub use method::Audience;
pub use need::{Need, verb_name};
pub use policy::{InvalidPolicy, check_grant, check_issuer, check_policy, check_spaces, check_subject};
pub use refusal::{Missing, Refusal};
pub use rules::Rules;
pub use standing::{CONFIRMED_FOR, Presets, Roster, Standing};
pub use succession::succeed;
pub use token::{LastToken, TokenError};
