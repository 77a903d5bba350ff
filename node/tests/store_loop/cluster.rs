//! Clusters of three nodes.

use std::sync::atomic::Ordering;

use raft::RoleKind;
use store::command::request::RequestError;

use crate::store_loop::rig::{Cluster, block_on, put};

#[test]
fn every_node_reads_what_the_leader_wrote() {
    block_on(async {
        let cluster = Cluster::start().await;
        cluster.put(None, "a", "1").await;
        for place in 0..3 {
            assert_eq!(cluster.get(place, "a").await.as_deref(), Some("1"), "at {place}");
        }
        let refused = loop {
            let leader = cluster.leader(None).await;
            let before = cluster.node(leader).handle.summary().borrow().clone();
            let follower = cluster.node((leader + 1) % 3);
            let response = follower.requests.call(put("a", "2")).await;
            let term = follower.handle.status().await.unwrap().first.unwrap().raft.term;
            // On a busy machine, the follower may have begun an election meanwhile.
            if before.serves_writes && term == before.term && response != Err(RequestError::NoLeader) {
                break response;
            }
        };
        assert!(matches!(refused, Err(RequestError::NotLeader { leader: Some(_) })), "{refused:?}");
        cluster.stop();
    });
}

#[test]
fn two_of_three_continue_without_the_leader_which_catches_up_later() {
    block_on(async {
        let mut cluster = Cluster::start().await;
        cluster.put(None, "a", "1").await;
        let first = cluster.leader(None).await;
        cluster.stop_node(first);
        cluster.put(None, "a", "2").await;
        cluster.start_node(first);
        assert_eq!(cluster.get(first, "a").await.as_deref(), Some("2"));
        cluster.stop();
    });
}

#[test]
fn an_isolated_leader_steps_down_and_acknowledges_nothing() {
    block_on(async {
        let cluster = Cluster::start().await;
        cluster.put(None, "a", "1").await;
        let first = loop {
            let leader = cluster.leader(None).await;
            cluster.cut_off[leader].store(true, Ordering::Relaxed);
            match cluster.node(leader).requests.call(put("a", "lost")).await {
                Err(RequestError::OutcomeUnknown) => break leader,
                // On a busy machine, it may have stepped down before it got the write.
                Err(RequestError::NoLeader | RequestError::NotLeader { .. }) => {}
                other => panic!("{other:?}"),
            }
            cluster.cut_off[leader].store(false, Ordering::Relaxed);
        };
        cluster.node(first).until(|summary| summary.role != Some(RoleKind::Leader)).await;
        cluster.put(Some(first), "a", "2").await;
        cluster.cut_off[first].store(false, Ordering::Relaxed);
        cluster.node(first).until(|summary| summary.leader.is_some() && !summary.serves_writes).await;
        assert_eq!(cluster.get(first, "a").await.as_deref(), Some("2"));
        cluster.stop();
    });
}
