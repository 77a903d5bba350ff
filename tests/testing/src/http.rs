//! A minimal HTTP client.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

/// Gets a page, and returns its status code and body.
///
/// # Errors
/// Returns an error if there is no valid answer within a few seconds.
pub fn get(address: SocketAddr, path: &str) -> io::Result<(u16, String)> {
    let mut answer = String::new();
    send(address, "GET", path)?.read_to_string(&mut answer)?;
    let (head, body) = answer.split_once("\r\n\r\n").ok_or(io::ErrorKind::InvalidData)?;
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    Ok((status.ok_or(io::ErrorKind::InvalidData)?, body.to_owned()))
}

/// Makes a request, and returns only the first line of the answer. Some servers take long to close the connection.
pub(crate) fn status_line(address: SocketAddr, method: &str, path: &str) -> io::Result<String> {
    BufReader::new(send(address, method, path)?).lines().next().ok_or(io::ErrorKind::UnexpectedEof)?
}

fn send(address: SocketAddr, method: &str, path: &str) -> io::Result<TcpStream> {
    let timeout = Duration::from_secs(5);
    let mut stream = TcpStream::connect_timeout(&address, timeout)?;
    stream.set_read_timeout(Some(timeout))?;
    write!(stream, "{method} {path} HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n")?;
    Ok(stream)
}
