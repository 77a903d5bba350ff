//! The speed of the network between the servers.

use std::io::{self, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Instant;

use crate::error::BenchError;

const PIECE: usize = 1 << 20;

/// Sends `bytes` bytes over one connection on loopback. Returns the seconds until all have arrived.
///
/// # Errors
/// Fails if there is no free port, or the connection breaks.
pub async fn seconds(bytes: usize) -> Result<f64, BenchError> {
    let sent = tokio::task::spawn_blocking(move || send(bytes)).await;
    sent.unwrap_or_else(|error| Err(io::Error::other(error)))
        .map_err(|error| BenchError::Unable(format!("cannot send over loopback: {error}")))
}

fn send(bytes: usize) -> io::Result<f64> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let mut sender = TcpStream::connect(listener.local_addr()?)?;
    let mut receiver = BufReader::with_capacity(PIECE, listener.accept()?.0);
    let (piece, start) = (vec![1; PIECE], Instant::now());
    let arrived = std::thread::spawn(move || io::copy(&mut receiver, &mut io::sink()));
    for sent in (0..bytes).step_by(PIECE) {
        sender.write_all(&piece[..PIECE.min(bytes - sent)])?;
    }
    drop(sender);
    arrived.join().map_err(|_| io::Error::other("the receiver has panicked"))??;
    Ok(start.elapsed().as_secs_f64())
}
