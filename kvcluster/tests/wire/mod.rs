//! Tests what the client sends and how it reacts to answers, silence and broken connections, against a mock node whose
//! responses are scripted by the test. The tests in `tests/cluster` use real nodes.

mod attempts;
mod distance;
mod locks;
mod multiplexing;
mod node;
mod ranges;
mod transactions;
mod watches;
