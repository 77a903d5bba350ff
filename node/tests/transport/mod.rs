//! Tests of the transport between nodes, on real sockets.

mod cluster;
mod fetching;
mod forwarding;
mod leader;
mod member;
mod receiving;
mod recorder;
mod sending;
mod server;
