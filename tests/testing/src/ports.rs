//! Ports for nodes. A node that is stopped for a while must get its ports back, so they must not be among those that the
//! kernel gives to outgoing connections, by default from 32768 on.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU16, Ordering};

/// The lowest port.
const FIRST: u16 = 10_000;
/// The number of ports that a process of tests uses before it starts over.
const BLOCK: u16 = 500;
/// The number of blocks, and so of processes that can run at the same time.
const BLOCKS: u16 = 40;

/// The first port of this process's block. Listening on it keeps other processes out of the block.
static CLAIM: LazyLock<(u16, TcpListener)> = LazyLock::new(|| {
    // The block of a process that has just ended may still have connections that are closing.
    let start = (std::process::id() % u32::from(BLOCKS)) as u16;
    (start..start + BLOCKS)
        .map(|block| FIRST + block % BLOCKS * BLOCK)
        .find_map(|port| Some((port, TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok()?)))
        .expect("all blocks of ports are in use")
});
static USED: AtomicU16 = AtomicU16::new(0);

/// Returns an address on loopback whose port nobody uses at the moment.
///
/// # Panics
/// Panics if there is none.
pub fn free_address() -> SocketAddr {
    for _ in 0..BLOCK {
        let port = CLAIM.0 + USED.fetch_add(1, Ordering::Relaxed) % BLOCK;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        if TcpListener::bind(address).is_ok() {
            return address;
        }
    }
    panic!("all ports of this process are in use")
}
