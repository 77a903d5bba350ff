//! Tests of starting a cluster, and of its members.

use std::time::Duration;

use bytes::Bytes;
use raft::{
    Body, Boot, CampaignId, Change, DiskId, Envelope, Header, Heartbeat, LogIndex, LogPosition, Message,
    NodeId, Peer, ReplicaId, Round, Target, Term, VoteRequest,
};
use storage::FIRST_RANGE;
use storage::log_store::{DiskIdentity, LogItem};
use store::command::request::{Consistency, RequestError};
use store::store::{AdminError, AdminRequest, AdminResponse, Alone, NodeEnvelope};
use store::types::ClusterVersion;

use crate::cluster::node::disk;
use crate::cluster::world::{self, World};
use crate::cluster::{get, put, value, written};

#[test]
fn an_empty_disk_waits_for_a_leader_to_name_it() {
    let mut world = World::new(10, 2);
    world.bootstrap(1);
    let timestamp = written(world.done(put("k", "1")));
    let status = |world: &World, at: usize| world.nodes[at].store.as_ref().unwrap().status(world.now(at));
    let empty = status(&world, 1);
    assert_eq!((empty.identity.member, empty.first), (None, None));
    let refused = world.answer(1, get("k", Consistency::Snapshot(timestamp)));
    assert_eq!(refused, Err(RequestError::NotLeader { leader: None }));

    let (cluster, node) = (world::CLUSTER, World::node_id(0));
    let again = |cluster, node| AdminRequest::Bootstrap { cluster, voters: vec![(node, disk(0))] };
    assert_eq!(world.administer(0, again(cluster, node)), Ok(AdminResponse::Bootstrapped));
    let other = again(raft::ClusterId(7), node);
    assert_eq!(world.administer(0, other), Err(AdminError::Member { cluster, node }));
    let on_other = world.administer(1, again(cluster, node));
    assert!(matches!(on_other, Err(AdminError::Voters { .. })));

    let node = World::node_id(1);
    let changes =
        vec![Change::Reserve { abandon: None }, Change::AddLearner { node, disk: disk(1), boot: 1 }];
    let planned_on = world.status(0).unwrap().raft.configuration_at;
    let added = world.administer(0, AdminRequest::Change { range: FIRST_RANGE, planned_on, changes });
    assert!(matches!(added, Ok(AdminResponse::Changed(result)) if result.committed == 2));
    world.settle();
    assert_eq!(status(&world, 1).identity.member, Some((cluster, node)));
    let found = value(world.answer(1, get("k", Consistency::Linearizable)));
    assert_eq!(found.1, Some("1".into()), "a learner serves reads, too");
}

#[test]
fn only_a_leader_that_names_the_disk_makes_it_a_member() {
    let mut world = World::new(16, 1);
    let now = world.now(0);
    let heartbeat = Heartbeat {
        round: Round(1),
        commit: LogIndex(0),
        promise: Duration::ZERO,
        ask_start: false,
        behind: false,
    };
    let vote = VoteRequest { campaign: CampaignId(1), last: LogPosition::default(), forced: false };
    let mut receive = |named, body| {
        let from = Peer { node: NodeId(7), disk: DiskId(70), boot: Boot { counter: 1, nonce: 1 } };
        let to = Target { node: NodeId(9), disk: named };
        let (range, term) = (FIRST_RANGE, Term(3));
        let message = Message { range, from: ReplicaId(1), to: ReplicaId(5), term, body };
        let header = Header { cluster: world::CLUSTER, from, to };
        let envelope = Envelope { header, messages: vec![message] };
        let supported = ClusterVersion::NEWEST;
        let envelope = NodeEnvelope {
            envelope,
            control_messages: Vec::new(),
            clock_millis: 0,
            spare_bytes: 0,
            supported,
        };
        let store = world.nodes[0].store.as_mut().unwrap();
        store.receive(now, envelope);
        store.poll_output(now, &mut Alone)
    };
    assert_eq!(receive(disk(0), Body::Vote(vote)), None);
    assert_eq!(receive(disk(1), Body::Heartbeat(heartbeat)), None, "the message names another disk");
    let output = receive(disk(0), Body::Heartbeat(heartbeat)).unwrap();
    let member = Some((world::CLUSTER, NodeId(9)));
    let identity = LogItem::Identity(DiskIdentity { disk: disk(0), member });
    let (seq, batch) = output.log.unwrap();
    assert_eq!((batch.items, output.envelopes.len()), (vec![identity], 0));
    assert_eq!(
        receive(disk(0), Body::Heartbeat(heartbeat)),
        None,
        "nothing is sent before the identity is durable"
    );
    let store = world.nodes[0].store.as_mut().unwrap();
    store.log_persisted(now, seq);
    let (_, batch) = store.poll_output(now, &mut Alone).unwrap().log.unwrap();
    assert_eq!(batch.items, [LogItem::Create(FIRST_RANGE, ReplicaId(5))]);
}

/// The bootstrap completes when it is repeated, no matter how much of it was durable.
#[test]
fn an_interrupted_bootstrap_can_be_repeated() {
    for seed in 0..40 {
        let mut world = World::new(seed, 1);
        let voters = vec![(World::node_id(0), disk(0))];
        let request = AdminRequest::Bootstrap { cluster: world::CLUSTER, voters };
        world.admin(0, request.clone());
        for _ in 0..seed % 8 {
            world.pass(1_000);
        }
        world.crash(0);
        world.start(0);
        assert_eq!(world.administer(0, request), Ok(AdminResponse::Bootstrapped), "seed {seed}");
        written(world.done(put("k", "1")));
    }
}

#[test]
fn a_cluster_grows_from_one_node_and_transfers_its_leadership() {
    let mut world = World::new(3, 3);
    world.bootstrap(1);
    world.done(put("k", "1"));
    for at in 1..3 {
        for step in 0..2 {
            let leader = world.leader().unwrap();
            let status = world.status(leader).unwrap().raft;
            let node = World::node_id(at);
            let changes = match step {
                0 => vec![
                    Change::Reserve { abandon: None },
                    Change::AddLearner { node, disk: disk(at), boot: 1 },
                ],
                _ => vec![Change::Promote { node }],
            };
            let planned_on = status.configuration_at;
            let request = AdminRequest::Change { range: FIRST_RANGE, planned_on, changes };
            match world.administer(leader, request) {
                Ok(AdminResponse::Changed(result)) => assert_eq!(result.error, None),
                response => panic!("{response:?}"),
            }
            world.pass_millis(600);
        }
    }
    world.settle();
    let leader = world.leader().unwrap();
    assert_eq!(leader, 0);
    let to = World::node_id(1);
    let started = world.administer(leader, AdminRequest::Transfer { range: FIRST_RANGE, to });
    assert_eq!(started, Ok(AdminResponse::TransferStarted));
    for _ in 0..1_000 {
        if world.leader() != Some(0) {
            break;
        }
        world.pass(1_000);
    }
    world.settle();
    assert_eq!(world.leader(), Some(1));
    for at in 0..3 {
        let found = value(world.answer(at, get("k", Consistency::Linearizable)));
        assert_eq!(found.1, Some(Bytes::from("1")));
        assert_eq!(world.status(at).unwrap().raft.configuration.voters().count(), 3);
    }
}
