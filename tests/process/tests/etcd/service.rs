//! A rolling restart behind a load balancer, for clients that repeat no request.

use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::time::Duration;

use testing::{Etcd, Signal, wait_until};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tonic::Code;
use tonic::transport::Endpoint;

use super::calls::*;
use super::json::{Gateway, http_client, send};
use super::restarts::ready;

/// How long the load balancer takes to notice that a node is not ready.
const LAG: Duration = Duration::from_millis(500);

/// Passes each new connection to the next of the endpoints, and leaves the others alone, like a Service of Kubernetes.
async fn balance(listener: TcpListener, endpoints: &RefCell<Vec<SocketAddr>>) {
    loop {
        let (mut client, _) = listener.accept().await.unwrap();
        endpoints.borrow_mut().rotate_left(1);
        let endpoint = endpoints.borrow()[0];
        tokio::spawn(async move {
            let mut node = TcpStream::connect(endpoint).await?;
            [&client, &node].into_iter().try_for_each(|socket| socket.set_nodelay(true))?;
            copy_bidirectional(&mut client, &mut node).await
        });
    }
}

#[tokio::test]
async fn a_rolling_restart_fails_no_request() {
    let mut cluster = start(3, &["--etcd-shutdown-delay=2s"]).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let endpoints =
        RefCell::new(cluster.nodes.iter().map(testing::NodeProcess::etcd_address).collect::<Vec<_>>());
    let is_done = Cell::new(false);

    let in_json = async |kept_connections| {
        let client = http_client().pool_max_idle_per_host(kept_connections).build().unwrap();
        let gateway = Gateway { client, url: url.clone() };
        for path in ["/v3/kv/put", "/v3/kv/range"].into_iter().cycle().take_while(|_| !is_done.get()) {
            let (status, answer) = send(gateway.post(path, r#"{"key": "aw=="}"#)).await;
            assert_eq!(status, 200, "{answer}");
        }
    };
    let in_grpc = async || {
        let etcd = Etcd(Endpoint::from_shared(url.clone()).unwrap().connect_lazy());
        while !is_done.get() {
            let written = etcd.kv().put(put("k", "v")).await.map(drop);
            let read = etcd.kv().range(get("k")).await.map(drop);
            // tonic cancels a call that it has not sent when GOAWAY arrives. etcd's libraries send it on the next connection.
            assert!(
                [&written, &read]
                    .iter()
                    .all(|of| of.as_ref().err().is_none_or(|of| of.code() == Code::Cancelled)),
                "{written:?}, {read:?}"
            );
        }
    };
    let roll = async {
        for node in 1..=3 {
            let process = cluster.node_mut(node);
            let (etcd, http) = (process.etcd_address(), process.http_address());
            process.signal(Signal::TERM);
            let is_unready =
                async || testing::get(http, "/readyz").ok().is_none_or(|page| page.0 != 200).then_some(());
            wait_until("the node is not ready", is_unready).await;
            tokio::time::sleep(LAG).await;
            endpoints.borrow_mut().retain(|endpoint| *endpoint != etcd);
            assert_eq!(process.wait().await.code(), Some(0));
            process.start();
            ready(&cluster, node).await;
            endpoints.borrow_mut().push(etcd);
        }
        is_done.set(true);
    };
    tokio::select! {
        _ = async { tokio::join!(roll, in_json(0), in_json(1), in_json(1), in_json(1), in_grpc(), in_grpc()) } => {}
        () = balance(listener, &endpoints) => {}
    }
}
