//! The functions, operators, casts and aggregates of SQL, and the rules that choose among them.

pub mod aggregate;
pub mod cast;
mod environment;
mod function;
mod library;
pub mod resolve;

pub use environment::{
    Activity, Environment, LARGE_BYTES, Pause, PreparedStatement, SessionLock, SessionState, Setting, Signal,
    Topic, Waiting,
};
pub use function::{AdvisoryCall, Body, Call, Function, Rows, SequenceCall, Slot, Volatility};
pub use library::FUNCTIONS;
