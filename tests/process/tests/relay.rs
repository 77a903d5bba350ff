//! The proxies that the other tests and the benchmarks rely on.

use std::time::{Duration, Instant};

use testing::network::{Distances, Network, Region};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::etcd::calls::soon;

const TRIP: Duration = Duration::from_millis(200);

/// Connects to a server in A through a proxy that takes callers for C once they have sent a `C`. Returns both ends.
async fn connected(network: &Network) -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let origin = |sent: &[u8]| sent.contains(&b'C').then_some(Region::C);
    let proxy = network.for_callers(listener.local_addr().unwrap(), Region::A, origin).unwrap();
    (TcpStream::connect(proxy).await.unwrap(), listener.accept().await.unwrap().0)
}

#[tokio::test]
async fn both_directions_are_delayed_once_the_caller_is_known() {
    let network = Network::new(Distances([Duration::ZERO, TRIP, Duration::ZERO])).unwrap();
    let (mut client, mut server) = connected(&network).await;
    client.write_u8(b'?').await.unwrap();
    assert_eq!(server.read_u8().await.unwrap(), b'?');
    for byte in *b"C?" {
        let begun = Instant::now();
        client.write_u8(byte).await.unwrap();
        let received = server.read_u8().await.unwrap();
        server.write_u8(received).await.unwrap();
        assert_eq!(client.read_u8().await.unwrap(), byte);
        assert!(begun.elapsed() >= TRIP);
    }
}

#[tokio::test]
async fn a_delay_does_not_limit_the_rate() {
    let network = Network::new(Distances([Duration::from_hours(1); 3])).unwrap();
    let (mut client, _server) = connected(&network).await;
    // This is more than the buffers of the sockets hold, and none of it arrives during the test.
    soon(client.write_all(&vec![b'C'; 48 << 20])).await.unwrap();
}

#[tokio::test]
async fn a_delay_loses_nothing_at_the_end() {
    let network = Network::new(Distances([TRIP; 3])).unwrap();
    let (mut client, mut server) = connected(&network).await;
    let (sent, mut received) = (Vec::from_iter(0..=250_u8).repeat(64 << 10), Vec::new());
    let send = async {
        client.write_all(&sent).await.unwrap();
        drop(client);
    };
    tokio::join!(send, server.read_to_end(&mut received)).1.unwrap();
    assert!(received == sent, "{} of {} bytes", received.len(), sent.len());
}
