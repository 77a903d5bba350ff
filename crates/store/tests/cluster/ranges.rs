//! Clusters with several ranges. The simulator checks their safety under faults; these tests show what they are like to use.

use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use raft::{Body, Change, Envelope, Header, LostDisk, Message, Peer, RangeId, RoleKind, Target};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::key::{version, version_prefix};
use store::command::request::{
    self, Attempt, Consistency, Operation, Query, Read, Request, RequestError, Response, Scan, Token, Write,
};
use store::replica::{ReplicaStatus, Settings};
use store::store::{AdminError, AdminRequest, AdminResponse, NodeEnvelope, RangeCounts};
use store::types::ClusterVersion;

use crate::cluster::node::id;
use crate::cluster::world::World;
use crate::cluster::{get, put, value, written};

pub fn bytes(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

pub fn split(key: &str) -> Request {
    Request::Split { key: bytes(key) }
}

impl World {
    /// Returns a cluster of three nodes that is split at these keys.
    pub fn split_at(keys: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        Self::split_with(keys, |_| {})
    }

    pub fn split_with(
        keys: impl IntoIterator<Item = impl AsRef<str>>,
        change: impl Fn(&mut Settings),
    ) -> Self {
        let mut world = World::new(7, 3);
        world.restart_with(change);
        world.bootstrap_and_upgrade();
        for key in keys {
            assert_eq!(world.routed(split(key.as_ref())), Ok(Response::Done));
        }
        world
    }

    /// Makes all nodes voters, and waits until they have the newest cluster version that they support.
    fn bootstrap_and_upgrade(&mut self) {
        let (nodes, version) = (self.nodes.len(), self.nodes[0].settings.supported);
        self.bootstrap(nodes);
        self.until("the upgrade", |world| {
            (0..nodes).all(|at| world.status(at).is_some_and(|of| of.cluster_version == version))
        });
    }

    pub fn until(&mut self, what: &str, holds: impl Fn(&World) -> bool) {
        for _ in 0..10_000 {
            if holds(self) {
                return;
            }
            self.pass_millis(1);
        }
        panic!("waited in vain for {what}: {:#?}", self.counts());
    }

    /// Sends a request, and follows the hints to its leader.
    pub fn routed(&mut self, request: Request) -> request::Result<Response> {
        let mut at = self.leader().unwrap();
        for _ in 0..3 {
            match self.answer(at, request.clone()) {
                Err(RequestError::NotLeader { leader: Some(leader) }) => at = leader.0 as usize - 1,
                answer => return answer,
            }
        }
        panic!("the hints for {request:?} go in circles");
    }

    /// Returns the counts of the nodes that run.
    pub fn counts(&self) -> Vec<RangeCounts> {
        let of = |at: usize| Some(self.nodes[at].store.as_ref()?.status(self.now(at)).ranges);
        (0..self.nodes.len()).filter_map(of).collect()
    }

    pub fn ranges(&self, at: usize) -> Vec<ReplicaStatus> {
        let listed = self.nodes[at].store.as_ref().unwrap().ranges(self.now(at), b"", usize::MAX);
        listed
            .into_iter()
            .filter_map(|range| range.replica)
            .filter(|replica| replica.is_initialized)
            .collect()
    }

    pub fn is_quiescent(&self) -> bool {
        self.counts().iter().all(|of| of.quiescent == of.replicas)
    }

    pub fn open_session(&mut self) -> Timestamp {
        let Ok(Response::Session(session)) = self.routed(Request::OpenSession) else { panic!("no session") };
        session
    }

    pub fn mute(&mut self, range: RangeId) {
        self.muted.extend((0..3).map(|at| (range, at)));
    }
}

/// Returns a cluster of twelve quiescent ranges whose leaders are spread.
pub fn spread() -> World {
    let mut world = World::split_with(('b'..='l').map(String::from), |settings| settings.spread_ranges = 12);
    world.until("even leaders", |world| world.counts().iter().all(|of| of.led == 4) && world.is_quiescent());
    world
}

pub fn numbered(keys: &[&str], session: Timestamp, number: u64) -> Request {
    let operations = keys.iter().map(|key| Operation::Put { key: bytes(key), value: bytes("v") }).collect();
    let attempt = Some(Attempt { session, number, acknowledged_below: number });
    Request::Write(Write { operations, attempt, ..Write::default() })
}

#[test]
fn repeated_and_pointless_splits_change_nothing() {
    let mut world = World::split_at(["\0"]);
    assert!(matches!(world.routed(split("")), Err(RequestError::Invalid { .. })));
    assert!(matches!(world.routed(split(&"k".repeat(5_000))), Err(RequestError::TooLarge { .. })));
    assert!(world.counts().iter().all(|of| !of.is_split));

    let world = World::split_at(["m", "m", "\0", "f"]);
    let ranges = world.ranges(world.leader().unwrap());
    let starts: Vec<_> = ranges.iter().map(|of| &of.descriptor.start[..]).collect();
    assert_eq!(starts, [b"\0", b"f", b"m"]);
    assert_eq!([ranges[0].range, ranges[2].range], [RangeId(2), RangeId(3)]);
}

#[test]
fn scans_over_ranges_show_one_moment() {
    let mut world = World::split_at(["f", "g", "m"]);
    for reverse in [false, true] {
        let mut keys = ["a", "g", "l", "m", "z"];
        for key in keys {
            world.routed(put(key, "old")).unwrap();
        }
        let mut scan = Scan { start: Bytes::new(), end: Bytes::new(), reverse, limit: 0, keys_only: false };
        let (mut consistency, mut rows) = (Consistency::Stale(Duration::from_secs(60)), Vec::new());
        loop {
            let read = Request::Read(Read { query: Query::Scan(scan.clone()), consistency });
            let Ok(Response::Page { timestamp, page }) = world.routed(read) else { panic!("no page") };
            rows.extend(page.rows.into_iter().map(|row| (row.key, row.value)));
            let Some(resume) = page.resume else { break };
            if reverse {
                scan.end = resume
            } else {
                scan.start = resume
            }
            consistency = Consistency::Snapshot(timestamp);
            for key in keys {
                world.routed(put(key, "new")).unwrap();
            }
        }
        if reverse {
            keys.reverse();
        }
        assert_eq!(rows, keys.map(|key| (bytes(key), bytes("old"))));
    }
}

#[test]
fn a_write_that_was_done_before_a_split_keeps_its_outcome() {
    let mut world = World::split_at([""; 0]);
    let session = world.open_session();
    let first = world.routed(numbered(&["z", "a"], session, 1)).unwrap();
    world.routed(split("m")).unwrap();
    assert_eq!(world.routed(numbered(&["z", "a"], session, 1)), Ok(first));
}

#[test]
fn a_session_lives_while_it_writes_to_any_range() {
    let mut world = World::split_at(["m"]);
    let session = world.open_session();
    world.routed(numbered(&["a"], session, 1)).unwrap();
    for number in 2..10 {
        world.pass_millis(400);
        world.routed(numbered(&["z"], session, number)).unwrap();
    }
    assert_eq!(world.ranges(0).iter().map(|of| of.sessions).collect::<Vec<_>>(), [0, 1]);
    assert_eq!(
        world.routed(numbered(&["a"], session, 1)),
        Err(RequestError::AlreadyAcknowledged { session, number: 1 })
    );
    world.until("the expiry", |world| world.ranges(0).iter().all(|of| of.sessions == 0));
    assert_eq!(world.routed(numbered(&["z"], session, 9)), Err(RequestError::SessionExpired { session }));
}

#[test]
fn an_outcome_goes_where_the_first_key_of_its_write_goes() {
    let mut world = World::split_at(["b"]);
    let session = world.open_session();
    let first = world.routed(numbered(&["y", "n"], session, 1)).unwrap();
    for key in ["m", "x"] {
        world.routed(split(key)).unwrap();
    }
    world.until("a single record", |world| world.ranges(0).iter().map(|of| of.sessions).eq([0, 0, 1, 0]));
    assert_eq!(world.routed(numbered(&["y", "n"], session, 1)), Ok(first));
}

#[test]
fn garbage_is_collected_in_quiescent_ranges_up_to_the_holds() {
    let mut world = World::split_at(["m"]);
    let old = written(world.routed(put("z", "1")).unwrap());
    let hold = Request::Hold { timestamp: old, duration: Duration::from_secs(80) };
    world.routed(hold).unwrap();
    let new = written(world.routed(put("z", "2")).unwrap());
    (0..15_000).for_each(|_| world.pass(5_000));
    assert_eq!(value(world.routed(get("z", Consistency::Snapshot(old)))).1, Some(bytes("1")));
    world.until("the threshold", |world| world.ranges(0)[1].gc_threshold >= new && world.is_quiescent());
}

#[test]
fn quiescent_ranges_send_nothing_but_replace_a_dead_leader() {
    let mut world = spread();
    let sent = world.range_messages;
    world.pass_millis(3_000);
    assert_eq!(world.range_messages, sent);
    world.crash(0);
    world.until("new leaders", |world| world.counts().iter().all(|of| of.led == 6) && world.is_quiescent());
    world.start(0);
    world.until("the return", |world| {
        world.counts().iter().all(|of| of.led == 4 && of.is_caught_up()) && world.is_quiescent()
    });
}

#[test]
fn a_node_that_stops_or_cannot_reach_the_clock_gives_its_ranges_away() {
    let mut world = spread();
    let clock = world.leader().unwrap();
    let (cut_off, stopping) = ((clock + 1) % 3, (clock + 2) % 3);
    // There is no detour for what the system range loses.
    world.muted.insert((FIRST_RANGE, cut_off));
    world.until("the transfers", |world| world.counts()[cut_off].led == 0);
    world.muted.clear();
    world.administer(stopping, AdminRequest::Resign).unwrap();
    world.until("the transfers", |world| {
        world.counts()[stopping].led == 0 && world.counts()[cut_off].led == 6
    });
}

#[test]
fn a_silent_clock_stops_writes_but_not_plain_gets() {
    let mut world = World::split_at(["m"]);
    let at = written(world.routed(put("a", "1")).unwrap());
    let leader = world.leader().unwrap();
    world.mute(FIRST_RANGE);
    world.until("the end of the clock", |world| world.leader().is_none());
    assert_eq!(world.answer(leader, put("a", "2")), Err(RequestError::NoLeader));
    assert_eq!(value(world.answer(leader, get("a", Consistency::Latest))).1, Some(bytes("1")));
    assert_eq!(value(world.answer(leader, get("z", Consistency::Snapshot(at)))), (at, None));
}

#[test]
fn a_range_without_quorum_holds_up_only_its_own_keys_and_removals() {
    let mut world = World::split_at(["m"]);
    let leader = world.leader().unwrap();
    world.mute(RangeId(3));
    assert!(world.routed(put("z", "1")).is_err());
    world.routed(put("a", "1")).unwrap();

    let node = id((leader + 1) % 3);
    let remove = |world: &mut World| {
        let planned_on = world.status(leader).unwrap().raft.configuration_at;
        world.administer(
            leader,
            AdminRequest::Change { range: FIRST_RANGE, planned_on, changes: vec![Change::Remove { node }] },
        )
    };
    assert_eq!(remove(&mut world), Err(AdminError::RangesBehind { ranges: 1 }));
    world.muted.clear();
    world.until("the moves", |world| world.ranges(node.0 as usize - 1).is_empty());
    assert!(matches!(remove(&mut world), Ok(AdminResponse::Changed(result)) if result.error.is_none()));
    world.until("the removals", |world| {
        world.ranges(leader).iter().all(|of| of.raft.configuration.members.len() == 2)
    });
}

#[test]
fn large_reads_in_one_range_do_not_starve_another() {
    let mut world = World::split_at(["m"]);
    let at = written(world.routed(put("a", &"v".repeat(300))).unwrap());
    world.routed(put("z", "1")).unwrap();
    let (leader, last) = (world.leader().unwrap(), Token(1_100));
    let now = world.now(leader);
    let store = world.nodes[leader].store.as_mut().unwrap();
    for token in 1_000..last.0 {
        store.request(now, Token(token), get("a", Consistency::Snapshot(at)));
    }
    store.request(now, last, get("z", Consistency::Snapshot(at)));
    world.responses.clear();
    world.pump(leader);
    assert!(world.responses[..4].iter().any(|(token, _)| *token == last));
}

#[test]
fn idle_ranges_take_nothing_from_the_log_of_a_busy_one() {
    let mut world = spread();
    for _ in 0..40 {
        world.routed(put("z", "1")).unwrap();
    }
    // This wakes idle ranges, too.
    world.crash(1);
    world.until("new leaders", |world| world.counts().iter().all(|of| of.led == 6) && world.is_quiescent());
    let tail = world.nodes[0].settings.compaction.tail_entries;
    let logs: Vec<_> = world.ranges(0).iter().map(|of| of.log.0).collect();
    assert!(logs[11] >= tail && logs[..11].iter().all(|entries| *entries < tail), "{logs:?}");
}

#[test]
fn a_restart_wakes_only_some_ranges_at_a_time() {
    let mut world = World::new(1, 1);
    world.bootstrap(1);
    world.pass_millis(1_000);
    for key in 0..400 {
        world.done(split(&format!("{key:03}")));
    }
    world.crash(0);
    world.start(0);
    world.until("all leaders", |world| {
        let counts = world.counts()[0];
        assert!(counts.total - counts.quiescent < 300, "{counts:?}");
        counts.led == 401
    });
}

#[test]
fn a_growing_range_is_halved() {
    let mut world = World::split_with([""; 0], |settings| {
        (settings.split_bytes, settings.maintenance_interval) = (10_000, Duration::from_millis(100))
    });
    let keys =
        (0..200).map(|number| format!("a/long/common/prefix/{number:020}")).chain(["0".into(), "z".into()]);
    let operations = keys.map(|key| Operation::Put { key: key.into(), value: vec![0; 80].into() }).collect();
    world.routed(Request::Write(Write { operations, ..Write::default() })).unwrap();
    world.pass_millis(4_000);
    assert!((3..6).contains(&world.ranges(0).len()), "{:?}", world.counts());
}

/// Returns a cluster whose last range begins at "k", and splits at about 1,000 puts of [`put_keys`].
fn with_small_ranges() -> World {
    World::split_with(["k"], |settings| {
        (settings.split_bytes, settings.maintenance_interval) = (100_000, Duration::from_millis(100))
    })
}

fn put_keys(world: &mut World, numbers: impl Iterator<Item = usize>) {
    let put = |number| Operation::Put { key: bytes(&format!("k{number:05}")), value: vec![0; 80].into() };
    world
        .routed(Request::Write(Write { operations: numbers.map(put).collect(), ..Write::default() }))
        .unwrap();
    world.pass_millis(500);
}

fn assert_halved(world: &World, ranges: usize) {
    let all = world.ranges(world.leader().unwrap());
    let sizes: Vec<_> = all.iter().filter(|of| of.descriptor.start >= "k").map(|of| of.exact_bytes).collect();
    let is_fine = |bytes: &Option<u64>| bytes.is_some_and(|bytes| (40_000..=100_000).contains(&bytes));
    assert!(sizes.len() >= ranges && sizes.iter().all(is_fine), "{sizes:?}");
}

#[test]
fn ranges_that_grow_evenly_split_again_without_being_read() {
    let mut world = with_small_ranges();
    let ends =
        ["k", "z"].map(|key| version(key.as_bytes(), written(world.routed(put(key, "value")).unwrap())));
    (0..12).for_each(|_| put_keys(&mut world, 0..100));
    assert_halved(&world, 2);
    // A scan of the first or the last range would now stop the node.
    for node in &world.nodes {
        node.engine.flush().unwrap();
        assert!(ends.iter().all(|key| node.engine.damage(key)));
    }
    (0..40).for_each(|_| put_keys(&mut world, 0..100));
    assert_halved(&world, 6);
}

#[test]
fn a_range_that_grows_at_its_end_is_halved_too() {
    let mut world = with_small_ranges();
    (0..50).for_each(|round| put_keys(&mut world, 100 * round..100 * (round + 1)));
    assert_halved(&world, 6);
}

#[test]
fn a_huge_range_is_halved_by_estimates_unless_they_are_wrong() {
    let key = |number: usize| bytes(&format!("k{number:03}"));
    for (wrong_bytes, first_split) in [(0, 240..=360), (1 << 20, 50..=150)] {
        let mut world = World::split_with([""; 0], |settings| {
            (settings.split_bytes, settings.maintenance_interval) = (10_000, Duration::from_millis(100))
        });
        // With large values, a table is a single block. Keys from all over the range make each table end near the top.
        for (node, last) in world.nodes.iter().flat_map(|node| [(node, 598), (node, 599)]) {
            node.engine.overestimate(&version_prefix(&key(last)), wrong_bytes);
        }
        let put = |number| Operation::Put { key: key(number), value: vec![0; 80].into() };
        let operations = (0..600).map(put).collect();
        world.routed(Request::Write(Write { operations, ..Write::default() })).unwrap();
        let split = |world: &World| {
            world.ranges(0).into_iter().map(|of| of.descriptor.start).find(|at| at.starts_with(b"k"))
        };
        world.until("a split", |world| split(world).is_some());
        let start = split(&world).unwrap();
        assert!(first_split.clone().any(|number| key(number) == start), "split at {start:?}");
    }
}

#[test]
fn a_range_under_load_is_split_but_not_the_only_one() {
    for (splits, is_split) in [(&[][..], false), (&["a"], true)] {
        let mut world = World::split_with(splits, |settings| {
            (settings.split_requests_per_second, settings.maintenance_interval) =
                (700, Duration::from_millis(20))
        });
        for number in 0..1_500 {
            world.request(
                world.leader().unwrap(),
                get(&format!("k{:03}", number * 619 % 997), Consistency::Latest),
            );
            world.pass_millis(1);
        }
        assert_eq!(world.ranges(0).len(), if is_split { 3 } else { 1 });
    }
}

#[test]
fn few_leaders_spread_only_while_one_node_cannot_do_the_work() {
    let mut world = World::split_at(["h", "p"]);
    let clock = world.leader().unwrap();
    for (own, others, led) in [(70, 70, 3), (80, 30, 1), (20, 20, 1), (15, 15, 3), (30, 80, 1)] {
        for (at, node) in world.nodes.iter_mut().enumerate() {
            node.store.as_mut().unwrap().set_cpu_percent(if at == clock { own } else { others });
        }
        world.pass_millis(4_000);
        assert_eq!(world.counts()[clock].led, led, "at {own} and {others} %");
    }
}

#[test]
fn a_child_that_is_created_on_a_lost_disk_takes_no_part() {
    let mut world = World::split_at(["h"]);
    let (leader, follower) = (world.leader().unwrap(), (world.leader().unwrap() + 1) % 3);
    world.until("quiescence", World::is_quiescent);
    let parent = world.ranges(leader)[1].range;
    // The follower hears nothing of the child, and learns of the split when that is committed.
    world.muted.extend((parent.0..parent.0 + 5).map(|range| (RangeId(range), follower)));
    world.routed(split("p")).unwrap();
    world.muted.remove(&(parent, follower));
    world.stalled.insert(follower);
    world.until("the split", |world| {
        let status = &world.ranges(follower)[1].raft;
        status.commit > status.applied
    });

    let [from, to] = [leader, follower].map(|at| {
        let status = world.nodes[at].store.as_ref().unwrap().status(world.now(at));
        let (cluster, node) = status.identity.member.unwrap();
        (cluster, Peer { node, disk: status.identity.disk, boot: status.boot })
    });
    let ((cluster, from), (_, to)) = (from, to);
    let raft = world.status(leader).unwrap().raft;
    let replica = |peer: Peer| raft.configuration.members[&peer.node].replica;
    let body = Body::LostDisk(LostDisk { disk: to.disk, boot: to.boot });
    let verdict = Message { range: FIRST_RANGE, from: replica(from), to: replica(to), term: raft.term, body };
    let header = Header { cluster, from, to: Target { node: to.node, disk: to.disk } };
    let now = world.now(follower);
    let envelope = NodeEnvelope {
        envelope: Envelope { header, messages: vec![verdict] },
        control_messages: Vec::new(),
        clock_millis: now.wall_millis,
        spare_bytes: u64::MAX,
        supported: ClusterVersion::NEWEST,
    };
    world.nodes[follower].store.as_mut().unwrap().receive(now, envelope);
    world.pump(follower);
    world.stalled.clear();
    world.until("the child", |world| world.ranges(follower).len() == 3);
    assert!(world.ranges(follower).iter().all(|of| of.raft.role == RoleKind::LostDisk));
}

#[test]
fn a_leader_learns_from_the_child_that_its_split_is_committed() {
    let mut world = World::new(7, 5);
    world.bootstrap_and_upgrade();
    world.routed(split("f")).unwrap();
    world.until("quiescence", World::is_quiescent);
    let [ahead, stuck, lost, late @ ..] = [0, 1, 2, 3, 4].map(|next| (world.leader().unwrap() + next) % 5);
    let (oldest, parent, child) = (RangeId(3), RangeId(4), RangeId(5));
    let replica = |world: &World, at: usize, range| world.ranges(at).into_iter().find(|of| of.range == range);

    // Two nodes miss the creation of the parent.
    world.muted.extend(late.iter().flat_map(|at| [(oldest, *at), (parent, *at)]));
    world.routed(split("m")).unwrap();
    (0..60).for_each(|_| drop(world.routed(put("g", "1")).unwrap()));

    // One node has the split of the parent in its log, but does not learn that it is committed.
    let before = replica(&world, stuck, parent).unwrap().raft.last;
    world.stalled.insert(lost);
    world.request(ahead, split("t"));
    world.until("the entry", |world| replica(world, stuck, parent).unwrap().raft.last > before);
    world.muted.insert((parent, stuck));
    world.stalled.clear();

    // The two get the child from a snapshot.
    world.muted.retain(|(range, _)| *range != oldest);
    world.until("the child", |world| late.iter().all(|at| replica(world, *at, child).is_some()));

    // Nobody who has applied the split is left, and the two refuse a parent that overlaps the child.
    world.crash(ahead);
    world.crash(lost);
    world.muted.clear();
    world.until("the election", |world| replica(world, stuck, parent).unwrap().raft.role == RoleKind::Leader);
    world.until("the split", |world| replica(world, stuck, child).is_some());
    world.until("the parent", |world| late.iter().all(|at| replica(world, *at, parent).is_some()));
    let is_led = |world: &World, range| replica(world, stuck, range).unwrap().raft.leader.is_some();
    world.until("the leaders", |world| is_led(world, parent) && is_led(world, child));
    ["n", "u"].into_iter().for_each(|key| drop(world.routed(put(key, "1")).unwrap()));
}
