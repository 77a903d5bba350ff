//! Three nodes that are connected only by this transport.

use std::time::Duration;

use raft::NodeId;
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use crate::store_loop::rig::{block_on, found, get, put};
use crate::transport::member::Member;

struct Cluster {
    data: Vec<TempDir>,
    members: Vec<Option<Member>>,
}

impl Cluster {
    /// Starts a cluster in which only the first node knows the addresses of the others.
    async fn start() -> Self {
        let data: Vec<TempDir> = (0..3).map(|_| TempDir::new().unwrap()).collect();
        let members: Vec<Member> = data.iter().map(|data| Member::start(data.path())).collect();
        for (place, member) in members.iter().enumerate().skip(1) {
            members[0].book.learn(id(place), Some(member.server.address.to_string()), None);
        }
        let voters: Vec<_> =
            members.iter().enumerate().map(|(place, member)| (id(place), member.node.disk())).collect();
        for member in &members {
            member.node.bootstrap(voters.clone()).await;
        }
        Self { data, members: members.into_iter().map(Some).collect() }
    }

    fn running(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().flatten()
    }

    /// Writes to the leader, however often that changes.
    async fn put(&self, key: &str, value: &str) {
        loop {
            for member in self.running() {
                if member.node.handle.summary().borrow().serves_writes
                    && member.node.requests.call(put(key, value)).await.is_ok()
                {
                    return;
                }
            }
            sleep(Duration::from_millis(5)).await;
        }
    }

    async fn get(&self, place: usize, key: &str) -> Option<String> {
        let member = self.members[place].as_ref().unwrap();
        loop {
            let response = member.node.requests.call(get(key)).await;
            if response.is_ok() {
                return found(response);
            }
            sleep(Duration::from_millis(5)).await;
        }
    }

    fn stop(self) {
        self.members.into_iter().flatten().for_each(Member::stop);
    }
}

fn id(place: usize) -> NodeId {
    NodeId(place as u64 + 1)
}

#[test]
fn nodes_learn_addresses_from_those_that_contact_them() {
    block_on(async {
        let cluster = Cluster::start().await;
        cluster.put("a", "1").await;
        for place in 0..3 {
            assert_eq!(cluster.get(place, "a").await.as_deref(), Some("1"), "at {place}");
        }
        for (place, member) in cluster.running().enumerate().skip(1) {
            let others = (0..3).filter(|other| *other != place);
            assert!(others.into_iter().all(|other| member.book.peer(id(other)).is_some()), "at {place}");
            let first = &cluster.members[0].as_ref().unwrap().server.address;
            assert_eq!(member.book.client(id(0)), Some(format!("client-of-{first}")));
        }
        for (place, of) in cluster.running().enumerate() {
            for member in cluster.running().filter(|member| member.server.address != of.server.address) {
                member.knows_client(id(place), &of.server.address.to_string()).await;
            }
        }
        cluster.stop();
    });
}

#[test]
fn a_node_that_moved_is_found_and_fetches_a_snapshot() {
    block_on(async {
        let mut cluster = Cluster::start().await;
        cluster.put("first", "1").await;
        assert_eq!(cluster.get(2, "first").await.as_deref(), Some("1"));
        let away = cluster.members[2].take().unwrap();
        let old = away.server.address.to_string();
        away.stop();
        let mut number = 0;
        let mut logs_are_cut = false;
        while !logs_are_cut {
            number += 1;
            cluster.put(&format!("key {number}"), "2").await;
            logs_are_cut = true;
            for member in cluster.running() {
                let status = member.node.handle.status().await.unwrap();
                logs_are_cut &= status.first.unwrap().raft.base.index.0 > 50;
            }
        }
        // It uses another port. It remembers the addresses of the others, and announces its new one to them.
        let again = Member::start(cluster.data[2].path());
        let new = again.server.address.to_string();
        assert_ne!(new, old);
        let mut snapshots = again.node.handle.snapshots();
        cluster.members[2] = Some(again);
        snapshots.wait_for(|snapshots| snapshots.counters.installed == 1).await.unwrap();
        for (key, value) in [("first", "1"), (&format!("key {number}"), "2")] {
            assert_eq!(cluster.get(2, key).await.as_deref(), Some(value));
        }
        // A follower learns the address even though the node that moved has nothing else to tell it.
        for member in cluster.running() {
            member.knows_client(id(2), &new).await;
        }
        for member in cluster.running().take(2) {
            assert_eq!(member.book.peer(id(2)), Some(new.clone()));
        }
        cluster.stop();
    });
}

#[test]
fn a_node_with_an_outdated_name_is_reached_at_the_address_it_connects_from() {
    block_on(async {
        let mut cluster = Cluster::start().await;
        cluster.put("a", "1").await;
        assert_eq!(cluster.get(2, "a").await.as_deref(), Some("1"));
        cluster.members[2].take().unwrap().stop();
        cluster.put("a", "2").await;
        // Resolvers may return the old address of a pod for some time. Nothing listens there.
        cluster.members[2] = Some(Member::start_named(cluster.data[2].path(), "127.0.0.2"));
        let read = timeout(Duration::from_secs(20), cluster.get(2, "a")).await;
        assert_eq!(read.expect("the node should be reached").as_deref(), Some("2"));
        cluster.stop();
    });
}
