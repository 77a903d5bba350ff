//! A link between two nodes is cut, while the third node reaches both.

use std::collections::BTreeMap;

use bytes::Bytes;
use raft::{Envelope, Header, Peer, RoleKind, Target};
use store::command::control::ControlMessage;
use store::command::request::{Consistency, Operation, Request, Write};
use store::store::{Alone, NodeEnvelope};
use store::types::ClusterVersion;

use crate::cluster::node::{disk, id};
use crate::cluster::ranges::{bytes, spread};
use crate::cluster::world::{CLUSTER, World};
use crate::cluster::{get, isolate, put, value, written};

/// Long enough for two election timeouts, in milliseconds.
const A_WHILE: usize = 400;

impl World {
    /// Returns the first key of a range that a node leads.
    fn key_led_by(&self, at: usize) -> Bytes {
        let led = self.ranges(at).into_iter().find(|range| range.raft.role == RoleKind::Leader);
        led.unwrap().descriptor.start
    }

    fn detours(&self, at: usize) -> BTreeMap<raft::NodeId, raft::NodeId> {
        self.nodes[at].store.as_ref().unwrap().detours()
    }

    /// Returns an envelope with one control message for the node `to`.
    pub fn envelope(&self, from: Peer, to: usize, message: ControlMessage) -> NodeEnvelope {
        let header = Header { cluster: CLUSTER, from, to: Target { node: id(to), disk: disk(to) } };
        NodeEnvelope {
            envelope: Envelope { header, messages: Vec::new() },
            control_messages: vec![message],
            clock_millis: self.now(0).wall_millis,
            spare_bytes: 1 << 30,
            supported: ClusterVersion::NEWEST,
        }
    }

    /// Passes node 0 a question that `via` relays for `sender`, and returns whether it answers.
    fn answers_relayed(&mut self, sender: Peer, via: Peer) -> bool {
        let (now, range) = (self.now(0), self.ranges(0)[0].range);
        let mut inner = Vec::new();
        self.envelope(sender, 0, ControlMessage::AskBounds { range }).encode(&mut inner);
        let outer = self.envelope(via, 0, ControlMessage::Relayed { to: id(0), envelope: inner.into() });
        let store = self.nodes[0].store.as_mut().unwrap();
        store.receive(now, outer);
        let sent = std::iter::from_fn(|| store.poll_output(now, &mut Alone)).flat_map(|of| of.envelopes);
        sent.flat_map(|of| of.control_messages)
            .any(|message| matches!(message, ControlMessage::Bounds(of, _) if of == range))
    }
}

#[test]
fn writes_over_the_ranges_of_both_ends_go_on_and_leave_no_locks() {
    let pairs = (0..3).flat_map(|one| [(one, (one + 1) % 3), (one, (one + 2) % 3)]);
    let mut world = spread();
    for ((one, other), is_one_way) in pairs.flat_map(|pair| [(pair, true), (pair, false)]) {
        let keys = [one, other].map(|at| world.key_led_by(at));
        world.cut.insert((one, other));
        world.cut.extend((!is_one_way).then_some((other, one)));
        world.pass_millis(A_WHILE);
        let operations = keys.clone().map(|key| Operation::Put { key, value: bytes("v") }).to_vec();
        written(world.routed(Request::Write(Write { operations, ..Write::default() })).unwrap());
        world.until("the end of the transaction", |world| {
            (0..3).flat_map(|at| world.ranges(at)).all(|range| range.locks + range.commits == 0)
        });
        assert_eq!([one, other].map(|at| world.key_led_by(at)), keys, "no leader had to move");
        assert_eq!(world.detours(one), [(id(other), id(3 - one - other))].into());

        world.cut.clear();
        world.until("the end of the detours", |world| (0..3).all(|at| world.detours(at).is_empty()));
    }
}

#[test]
fn a_node_that_needs_a_snapshot_from_beyond_the_cut_gets_it_from_another_leader() {
    let mut world = World::split_at(["m"]);
    let leader = world.leader().unwrap();
    let far = (leader + 1) % 3;
    world.crash(far);
    for number in 0..60 {
        written(world.routed(put("z", &number.to_string())).unwrap());
    }
    let (last, installed) = (written(world.routed(put("z", "last")).unwrap()), world.installed);
    world.pass_millis(A_WHILE);
    world.cut.extend([(leader, far), (far, leader)]);
    world.start(far);
    world.until("the snapshot", |world| {
        world.installed > installed && world.ranges(far).get(1).is_some_and(|of| of.applied.timestamp >= last)
    });
    assert_eq!(value(world.answer(far, get("z", Consistency::Snapshot(last)))).1, Some(bytes("last")));
}

#[test]
fn there_is_no_detour_to_a_node_that_is_down() {
    let mut world = World::split_at(["m"]);
    world.crash(2);
    world.pass_millis(A_WHILE);
    assert!(world.detours(0).is_empty() && world.detours(1).is_empty());
}

#[test]
fn a_cluster_that_depends_on_a_detour_survives_no_failure() {
    let mut world = World::split_at(["m"]);
    let leader = world.leader().unwrap();
    let tolerance =
        |world: &World| world.nodes[leader].store.as_ref().unwrap().status(world.now(leader)).tolerance;
    // The leader is at one end of the link, and then on the way around it.
    for (one, other) in [(leader, (leader + 1) % 3), ((leader + 1) % 3, (leader + 2) % 3)] {
        world.until("a whole cluster", |world| tolerance(world).is_some_and(|of| of.failures == 1));
        world.cut.extend([(one, other), (other, one)]);
        world.until("the verdict", |world| tolerance(world).is_some_and(|of| of.failures == 0));
        assert!(tolerance(&world).unwrap().needed.contains_key(&id(3 - one - other)));
        world.cut.clear();
    }
}

#[test]
fn only_a_member_may_relay_and_only_for_a_node_without_a_link() {
    let peer = |at| Peer { node: id(at), disk: disk(at), ..Peer::default() };
    let cases = [
        ("a member relays for a node without a link", peer(2), peer(1), true),
        ("the sender has a link of its own", peer(1), peer(2), false),
        ("the relay is not a member", peer(2), peer(3), false),
        ("the relay has another disk", peer(2), Peer { disk: disk(3), ..peer(1) }, false),
    ];
    for (case, sender, via, is_answered) in cases {
        let mut world = World::split_at(["m"]);
        isolate(&mut world, 2);
        world.pass_millis(A_WHILE);
        assert_eq!(world.answers_relayed(sender, via), is_answered, "{case}");
    }
}
