//! A whole node: its services and their ports, its startup and its shutdown.

mod connections;
mod front;
mod http;
mod idle;
mod local;
mod node;
mod services;
mod stop;

pub use node::{Addresses, Node};
