//! When the port is open, and what it refuses.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use etcd_proto::etcdserverpb::auth_client::AuthClient;
use etcd_proto::etcdserverpb::cluster_client::ClusterClient;
use etcd_proto::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_proto::etcdserverpb::*;
use proto::v1::kv_client::KvClient;
use testing::{Cluster, Etcd, Options};
use tonic::Code;
use tonic::transport::Endpoint;

use super::calls::*;

#[tokio::test]
async fn the_port_is_closed_by_default_and_serves_only_what_is_supported() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let node = cluster.node_mut(1);
    let log = std::fs::read_to_string(node.log()).unwrap();
    assert!(TcpStream::connect(node.etcd_address()).is_err() && !log.contains(":2379"), "{log}");
    node.stop().await;
    node.options.etcd = true;
    node.start();
    cluster.leader().await;
    let (node, etcd) = (cluster.node(1), cluster.node(1).etcd());

    let status = MaintenanceClient::new(etcd.0.clone()).status(StatusRequest {}).await.unwrap().into_inner();
    assert_eq!((&status.version[..], status.leader), ("3.7.0", status.header.unwrap().member_id));
    let listed = ClusterClient::new(etcd.0.clone()).member_list(MemberListRequest::default()).await;
    let members = listed.unwrap().into_inner().members;
    assert_eq!((members.len(), members[0].id), (1, status.leader));
    assert_eq!(members[0].client_ur_ls, [format!("http://{}", node.etcd_address())]);
    let mut auth = AuthClient::new(etcd.0.clone());
    assert!(!auth.auth_status(AuthStatusRequest {}).await.unwrap().into_inner().enabled);
    assert_eq!(auth.auth_enable(AuthEnableRequest {}).await.unwrap_err().code(), Code::Unimplemented);

    for method in ["Cluster/MemberAdd", "Maintenance/Snapshot", "Maintenance/MoveLeader", "Auth/UserAdd"] {
        let mut client = tonic::client::Grpc::new(etcd.0.clone());
        client.ready().await.unwrap();
        let path = format!("/etcdserverpb.{method}").try_into().unwrap();
        let answer =
            client.unary::<(), (), _>(tonic::Request::new(()), path, tonic_prost::ProstCodec::default());
        assert_eq!(answer.await.unwrap_err().code(), Code::Unimplemented, "{method}");
    }
    // Each port has its own API.
    let native = KvClient::new(etcd.0.clone()).get(proto::v1::GetRequest::default()).await;
    assert_eq!(native.unwrap_err().code(), Code::Unimplemented);
    let other =
        Etcd(Endpoint::from_shared(format!("http://{}", node.client_address())).unwrap().connect_lazy());
    assert_eq!(other.kv().put(put("a", "")).await.unwrap_err().code(), Code::Unimplemented);
}

/// Go's client 3.5.0 sends such an authority, and no library for Rust can.
#[tokio::test]
async fn a_list_of_endpoints_may_stand_in_for_the_authority() {
    const RST_STREAM: u8 = 3;
    let cluster = start(1, &[]).await;
    let frame = |kind: u8, flags: u8, stream: u8, payload: &[u8]| {
        [&[0, 0, payload.len() as u8, kind, flags, 0, 0, 0, stream], payload].concat()
    };
    // GET, http, the path and the authority, in HPACK.
    let headers = b"\x82\x86\x44\x08/version\x41\x14#initially=[a:1;b:2]";
    let request =
        [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(), frame(4, 0, 0, &[]), frame(1, 5, 1, headers)];
    let mut connection = TcpStream::connect(cluster.node(1).etcd_address()).unwrap();
    connection.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    connection.write_all(&request.concat()).unwrap();
    let body = loop {
        let mut head = [0; 9];
        connection.read_exact(&mut head).unwrap();
        let mut payload = vec![0; u16::from_be_bytes([head[1], head[2]]).into()];
        connection.read_exact(&mut payload).unwrap();
        assert_ne!(head[3], RST_STREAM);
        if head[3] == 0 {
            break String::from_utf8(payload).unwrap();
        }
    };
    assert!(body.contains("3.7.0"), "{body}");
}
