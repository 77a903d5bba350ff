//! Membership: a cluster starts only once, and removed nodes serve no requests.

use proto::admin::v1::{
    AddLearnerRequest, BootstrapRequest, FirstVoter, MemberRequest, NodeStatusResponse, ReserveMemberRequest,
};
use proto::v1::cluster_client::ClusterClient;
use proto::v1::{DeleteRangeRequest, GetClusterRequest, GetRequest};
use testing::{Cluster, NodeProcess, Options, wait_until};
use tonic::{Code, Status};

fn voter(node: u64, status: &NodeStatusResponse) -> FirstVoter {
    FirstVoter { node, disk_id: status.disk_id.clone(), peer_address: status.peer_address.clone() }
}

async fn bootstrap(node: &NodeProcess, cluster_id: &str, voters: &[FirstVoter]) -> Result<(), Status> {
    let request = BootstrapRequest { cluster_id: cluster_id.to_owned(), voters: voters.to_vec() };
    node.admin().bootstrap(request).await.map(drop)
}

fn refused(result: Result<(), Status>, why: &str) {
    let status = result.expect_err(why);
    assert!(status.message().contains(why), "{status}");
}

#[tokio::test]
async fn a_cluster_of_one_is_not_bootstrapped_again_with_empty_nodes() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let mut voters = vec![voter(1, &cluster.node(1).status().await.unwrap())];
    let id = cluster.node(1).status().await.unwrap().cluster_id;
    for node in 2..=3 {
        voters.push(voter(node, &cluster.add_process().await));
    }
    for _ in 0..2 {
        // Any node may get the call first, for example from a program of the first release.
        for node in 1..=3 {
            refused(bootstrap(cluster.node(node), &id, &voters).await, "kvctl admin add");
        }
        assert!(
            bootstrap(cluster.node(1), &id, &voters[..1]).await.is_ok(),
            "repeating the first call is harmless"
        );
        cluster.node_mut(1).kill();
        cluster.node_mut(1).start();
        cluster.leader().await;
    }
    for node in 2..=3 {
        assert_eq!(cluster.node(node).status().await.unwrap().cluster_id, "");
    }
}

#[tokio::test]
async fn a_repeated_bootstrap_leaves_a_new_disk_empty() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    let id = cluster.leader().await.cluster_id;
    cluster.node_mut(1).kill();
    std::fs::remove_dir_all(cluster.node(1).data()).unwrap();
    cluster.node_mut(1).start();
    let new = cluster.node_mut(1).wait_live().await;
    let mut voters = vec![voter(1, &new)];
    for node in 2..=3 {
        voters.push(voter(node, &cluster.node(node).status().await.unwrap()));
    }
    refused(bootstrap(cluster.node(1), &id, &voters).await, "began on other disks");
    refused(bootstrap(cluster.node(2), &id, &voters).await, "kvctl admin remove 1");
    assert_eq!(cluster.node(1).status().await.unwrap().cluster_id, "");
}

async fn empty_nodes(
    folder: &std::path::Path,
    flags: impl Fn(&[NodeProcess]) -> Vec<String>,
) -> Vec<NodeProcess> {
    let node = |number| NodeProcess::new(&folder.join(format!("node-{number}")), Options::default());
    let mut nodes: Vec<_> = (1..=3).map(node).collect();
    let flags = flags(&nodes);
    for node in &mut nodes {
        node.options.flags.clone_from(&flags);
        node.start();
    }
    for node in &mut nodes {
        node.wait_live().await;
    }
    nodes
}

fn peer_addresses(nodes: &[NodeProcess]) -> Vec<String> {
    let addresses: Vec<_> =
        (1..).zip(nodes).map(|(id, node)| format!("{id}={}", node.peer_address())).collect();
    vec!["--peer-addresses".to_owned(), addresses.join(",")]
}

#[tokio::test]
async fn the_order_of_peer_addresses_matters() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = empty_nodes(folder.path(), peer_addresses).await;
    let mut voters = Vec::new();
    for (id, node) in [(1, &nodes[1]), (2, &nodes[0]), (3, &nodes[2])] {
        voters.push(voter(id, &node.status().await.unwrap()));
    }
    for node in &nodes {
        refused(bootstrap(node, &"1".repeat(32), &voters).await, "in the order of their ids");
    }
}

#[tokio::test]
async fn no_cluster_starts_if_a_node_advertises_the_address_of_another() {
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = empty_nodes(folder.path(), |_| Vec::new()).await;
    let stranger = Cluster::start(1, Options::default()).await;
    for taken in [nodes[0].peer_address(), stranger.node(1).peer_address()] {
        nodes[2].kill();
        nodes[2].options.flags = vec!["--peer-advertise".to_owned(), taken.to_string()];
        nodes[2].start();
        let mut voters = Vec::new();
        for (id, node) in (1..).zip(&mut nodes) {
            voters.push(voter(id, &node.wait_live().await));
        }
        // The call names the address that the node advertises, or the one at which it really is.
        for address in [taken, nodes[2].peer_address()] {
            voters[2].peer_address = address.to_string();
            for node in &nodes {
                refused(bootstrap(node, &"1".repeat(32), &voters).await, "correct its peer_advertise");
            }
        }
    }
}

/// This happens if somebody runs the command on each of three machines.
#[tokio::test]
async fn configured_peers_start_only_one_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = empty_nodes(folder.path(), peer_addresses).await;
    let mut begun = 0;
    let mut alone = Vec::new();
    for node in &nodes {
        alone.push(voter(1, &node.status().await.unwrap()));
    }
    for (number, (node, voter)) in nodes.iter().zip(&alone).enumerate() {
        let id = format!("{:032x}", number + 1);
        match bootstrap(node, &id, std::slice::from_ref(voter)).await {
            Ok(()) => begun += 1,
            refused => self::refused(refused, "kvctl admin add"),
        }
    }
    assert_eq!(begun, 1);
}

#[tokio::test]
async fn simultaneous_bootstraps_start_at_most_one_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = empty_nodes(folder.path(), |_| Vec::new()).await;
    let mut statuses = Vec::new();
    for node in &nodes {
        statuses.push(node.status().await.unwrap());
    }
    let order = |first: usize| -> Vec<FirstVoter> {
        (0..3).map(|at| voter(at as u64 + 1, &statuses[(first + at) % 3])).collect()
    };
    let (ids, orders) = (["1".repeat(32), "2".repeat(32), "3".repeat(32)], [order(0), order(1), order(2)]);
    tokio::join!(
        async { bootstrap(&nodes[0], &ids[0], &orders[0]).await.ok() },
        async { bootstrap(&nodes[1], &ids[1], &orders[1]).await.ok() },
        async { bootstrap(&nodes[2], &ids[2], &orders[2]).await.ok() },
    );
    let mut clusters = std::collections::BTreeSet::new();
    for node in &nodes {
        clusters.insert(node.status().await.unwrap().cluster_id);
    }
    clusters.remove("");
    assert!(clusters.len() <= 1, "{clusters:?}");
}

#[tokio::test]
async fn a_removed_node_serves_no_requests_and_says_how_to_reuse_its_machine() {
    let cluster = Cluster::start(3, Options::default()).await;
    let leader = cluster.leader().await;
    let gone = (1..=3).find(|node| *node != leader.node).unwrap();
    let request = MemberRequest { planned_on: leader.configuration_at, node: gone };
    cluster.node(leader.node).admin().remove(request).await.unwrap();
    let status = wait_until("the node learns that it was removed", async || {
        cluster.node(gone).status().await.filter(|status| status.removed)
    })
    .await;
    wait_until("the node is not ready", async || {
        cluster.node(gone).status().await.filter(|status| status.not_ready_reason.contains("removed"))
    })
    .await;

    let node = cluster.node(gone);
    let get = GetRequest { key: "k".into(), ..GetRequest::default() };
    let everything = DeleteRangeRequest::default();
    let endpoint = format!("http://{}", node.client_address());
    let mut discovery = ClusterClient::connect(endpoint).await.unwrap();
    for response in [
        node.kv().get(get).await.map(drop),
        node.kv().delete_range(everything).await.map(drop),
        discovery.get_cluster(GetClusterRequest {}).await.map(drop),
    ] {
        let error = response.unwrap_err();
        assert_eq!(error.code(), Code::FailedPrecondition);
        assert!(error.message().contains("delete its data folder"), "{error}");
    }
    let alone = [voter(gone, &status)];
    refused(bootstrap(node, &status.cluster_id, &alone).await, "delete its data folder");

    // Its disk can never be added again.
    refused(cluster.node(leader.node).add_learner(status).await.map(drop), "delete its data folder");
}

#[tokio::test]
async fn nodes_that_can_never_join_are_not_added() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let other = Cluster::start(1, Options::default()).await;
    let planned_on = cluster.leader().await.configuration_at;
    let mut admin = cluster.node(1).admin();
    let request = ReserveMemberRequest { planned_on, abandon: 0 };
    let reserved = admin.reserve_member(request).await.unwrap().into_inner();
    let add = |status: NodeStatusResponse, peer_address: String| AddLearnerRequest {
        planned_on: reserved.configuration_at,
        node: reserved.node,
        disk_id: status.disk_id,
        boot_counter: status.boot_counter,
        peer_address,
    };
    let stranger = other.node(1).status().await.unwrap();
    let address = stranger.peer_address.clone();
    refused(admin.add_learner(add(stranger, address)).await.map(drop), "of another cluster");

    let mut confused = cluster.add_process().await;
    let at = confused.peer_address.clone();
    let taken = cluster.node(1).peer_address().to_string();
    cluster.node_mut(2).kill();
    cluster.node_mut(2).options.flags = vec!["--peer-advertise".to_owned(), taken];
    cluster.node_mut(2).start();
    confused = cluster.node_mut(2).wait_live().await;
    refused(admin.add_learner(add(confused, at)).await.map(drop), "correct its peer_advertise");
}
