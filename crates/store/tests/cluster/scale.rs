//! Large clusters with default settings: they grow, idle, take writes and lose nodes. `--nocapture` shows what that
//! costs the leader of the system range, and an ordinary node.
//!
//! The largest cluster does not fit into one process. So one test has all of its members, but few ranges. Another has few
//! members, each with as many replicas as in that cluster, and with its whole directory.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use keys::{Bounds, Timestamp};
use raft::{Change, ChangeError, LogIndex, MAX_MEMBERS, Peer, RangeId, ReplicaId, Term};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use store::command::control::ControlMessage;
use store::command::directory::{Description, Seat};
use store::command::request::RequestError::{Busy, NoLeader, NotLeader, OutcomeUnknown};
use store::command::request::{Request, RequestError, Response, Token};
use store::replica::{MAX_RANGES, Settings};
use store::snapshot_worker;
use store::store::{AdminError, AdminRequest, AdminResponse, Routes};

use crate::cluster::cost::Cost;
use crate::cluster::node::{disk, id};
use crate::cluster::ranges::{numbered, split};
use crate::cluster::world::{CLUSTER, World};

/// The step of the clock, and so the time that a message takes, in microseconds.
const STEP: u64 = 2_000;
/// The most requests that are under way.
const AT_ONCE: usize = 1_024;
const SESSIONS: usize = 1_000;
const WRITES_PER_STEP: usize = 4;
/// The keys of the ranges that only exist in the directory begin with this.
const DISTANT: &str = "g";

/// Returns the start key of range number `at`. The first ranges lie far apart, and later ones between them.
fn key(at: usize) -> String {
    format!("{:08x}", (at as u32).reverse_bits())
}

/// Returns three voters, and nodes that wait to be added.
fn bootstrapped(nodes: usize) -> World {
    let mut world = World::new(1, nodes);
    world.is_checked = false;
    for at in 0..nodes {
        world.crash(at);
        // More transfers only shorten the test.
        world.nodes[at].settings = Settings { transfers: 64, ..Settings::default() };
        world.nodes[at].snapshot_settings = snapshot_worker::Settings { exports: 64, ..Default::default() };
        world.nodes[at].offset = 0;
        world.start(at);
    }
    world.bootstrap(3);
    world.until("a leader", |world| world.leader().is_some());
    world
}

/// Describes a range of members that are not simulated. Its keys come after all others.
fn distant_range(at: usize) -> Description {
    let start = |at: usize| format!("{DISTANT}{at:08}").into();
    let seat = |copy| Seat {
        node: id(MAX_MEMBERS + (at + copy) % MAX_MEMBERS),
        replica: ReplicaId(1),
        is_voter: true,
    };
    Description {
        are_learners_fed: false,
        range: RangeId((1 << 30) + at as u64),
        // Otherwise the last simulated range would seem to have absorbed it.
        epoch: 1 << 30,
        bounds: Bounds { start: start(at), end: start(at + 1) },
        term: Term(1),
        leader: seat(0).node,
        members_at: LogIndex(1),
        seats: (0..3).map(seat).collect(),
        next_replica: ReplicaId(2),
        is_pinned: false,
        may_merge: false,
        bytes: 300 << 20,
        stored_bytes: 200 << 20,
        load: 0,
    }
}

fn addition(at: usize) -> Vec<Change> {
    vec![Change::Reserve { abandon: None }, Change::AddLearner { node: id(at), disk: disk(at), boot: 0 }]
}

impl World {
    fn oracle(&self) -> usize {
        self.leader().unwrap()
    }

    /// Returns a member that runs, and does not lead the system range.
    fn witness(&self) -> usize {
        (0..3).find(|at| self.status(*at).is_some_and(|of| !of.serves_writes)).unwrap()
    }

    fn routes(&mut self, at: usize) -> Routes {
        self.call(at, |store, _| store.routes()).unwrap()
    }

    /// Lets time pass until something holds, which is checked once per heartbeat.
    fn run_until(&mut self, what: &str, mut holds: impl FnMut(&mut World) -> bool) {
        let end = self.time + Duration::from_secs(600);
        while !holds(self) {
            assert!(self.time < end, "waited in vain for {what}");
            (0..100_000 / STEP).for_each(|_| self.pass(STEP));
        }
    }

    fn run_until_moved(&mut self) {
        let begun = self.time;
        self.run_until("the end of the moves", |world| {
            let is_planned = world.time.since(begun) > Duration::from_secs(1) && world.tolerance().is_some();
            is_planned
                && world
                    .placement()
                    .is_some_and(|of| of.plan.moving == 0 && of.plan.short_of_copies == of.plan.unavailable)
        });
    }

    /// Sends each request to the leader of its key, at most `per_step` at a time, until all have succeeded.
    fn send_all(
        &mut self,
        requests: impl IntoIterator<Item = (String, Request)>,
        per_step: usize,
    ) -> Vec<Response> {
        let mut waiting: VecDeque<_> = requests.into_iter().collect();
        let (mut sent, mut responses) = (BTreeMap::<Token, _>::new(), Vec::new());
        let (end, mut routes) = (self.time + Duration::from_secs(600), Routes::default());
        for step in 0.. {
            if waiting.is_empty() && sent.is_empty() {
                break;
            }
            assert!(self.time < end, "{} requests are left", waiting.len() + sent.len());
            if step % 10 == 0 {
                routes = self.routes(self.witness());
            }
            for _ in 0..per_step.min(waiting.len()).min(AT_ONCE - sent.len()) {
                let (key, request) = waiting.pop_front().unwrap();
                let leader =
                    routes.at(key.as_bytes()).and_then(|route| route.leader).filter(|_| !key.is_empty());
                let at = leader.map(|leader| leader.0 as usize - 1).or_else(|| self.leader());
                match at.filter(|at| self.nodes[*at].store.is_some()) {
                    Some(at) => _ = sent.insert(self.request(at, request.clone()), (key, request)),
                    None => waiting.push_back((key, request)),
                }
            }
            self.pass(STEP);
            for (token, answer) in self.responses.drain(..) {
                match (sent.remove(&token), answer) {
                    (_, Ok(response)) => responses.push(response),
                    (again, Err(NotLeader { .. } | NoLeader | Busy { .. } | OutcomeUnknown)) => {
                        waiting.extend(again)
                    }
                    (request, Err(error)) => panic!("{request:?}: {error}"),
                }
            }
        }
        responses
    }

    /// Splits all ranges in half, again and again, until there are `to` instead of `from`.
    fn split_up(&mut self, mut from: usize, to: usize) {
        while from < to {
            let next = to.min(2 * from);
            self.send_all((from..next).map(|at| (key(at), split(&key(at)))), AT_ONCE / 8);
            from = next;
        }
    }

    fn describe_distant_ranges(&mut self, count: usize) {
        let (oracle, from) = (self.oracle(), self.witness());
        let status = self.call(from, |store, now| store.status(now)).unwrap();
        let sender = Peer { node: id(from), disk: disk(from), boot: status.boot };
        for first in (0..count).step_by(256) {
            let described = ControlMessage::Described((first..count).take(256).map(distant_range).collect());
            let envelope = self.envelope(sender, oracle, described);
            self.call(oracle, |store, now| store.receive(now, envelope));
            self.pass(STEP);
        }
        let total = status.ranges.total + count;
        self.run_until("the directory", |world| world.counts().iter().all(|of| of.total == total));
    }

    /// Writes once to each of these keys, in all sessions by turns.
    fn write(&mut self, keys: Vec<String>, sessions: &[Timestamp], number: &mut u64) {
        for keys in keys.chunks(sessions.len()) {
            *number += 1;
            let writes =
                keys.iter().zip(sessions).map(|(key, of)| (key.clone(), numbered(&[key], *of, *number)));
            self.send_all(writes, WRITES_PER_STEP);
        }
    }

    /// Runs a phase, and prints and returns what it has cost the oracle and the last node.
    fn phase(&mut self, name: &str, run: impl FnOnce(&mut World)) -> Phase {
        let (begun, nodes) = (self.time, [self.oracle(), self.nodes.len() - 1]);
        let applied = |world: &World| world.status(world.witness()).unwrap().applied.position.index.0;
        let entries = applied(self);
        self.costs = nodes.map(|at| (at, Cost::default())).into();
        run(self);
        let seconds = self.time.since(begun).as_secs_f64();
        let entries_per_second = (applied(self) - entries) as f64 / seconds;
        println!("{name}: {seconds:.1} s, {entries_per_second:.0} entries/s in the system range");
        let [oracle, node] = nodes.map(|at| self.costs[&at]);
        for (who, cost) in [("oracle", oracle), ("node", node)] {
            println!(
                "  {who}: {:.1} % of a core, longest call {:.1?}, longest plan {:.1?}, sends {:.0} envelopes/s, {:.0} kB/s",
                100.0 * cost.busy.as_secs_f64() / seconds,
                cost.longest_call,
                cost.longest_plan,
                cost.envelopes_sent as f64 / seconds,
                cost.bytes_sent as f64 / seconds / 1_000.0,
            );
        }
        Phase { seconds, entries_per_second, node }
    }
}

struct Phase {
    seconds: f64,
    entries_per_second: f64,
    node: Cost,
}

fn grow_work_and_fail(nodes: usize, ranges: usize, distant_ranges: usize) -> World {
    let mut world = bootstrapped(nodes);
    let term = world.status(0).unwrap().raft.term;
    let first = nodes.next_power_of_two().max(64);
    world.split_up(1, first);
    let additions: Vec<_> = (3..nodes).flat_map(addition).collect();
    world.phase("growing", |world| {
        additions.chunks(16).for_each(|changes| world.change(changes.to_vec(), false).unwrap());
        world.run_until_moved();
    });
    world.phase("splitting", |world| {
        world.split_up(first, ranges);
        world.run_until_moved();
        world.run_until("rest", |world| world.is_quiescent());
    });
    assert!(world.counts().iter().all(|of| of.total == ranges && of.leaderless + of.behind == 0));
    let replicas = || world.counts().into_iter().map(|of| of.replicas);
    println!(
        "{nodes} nodes, {ranges} ranges: {:?} to {:?} replicas a node",
        replicas().min(),
        replicas().max()
    );

    world.describe_distant_ranges(distant_ranges);
    let idle = world.phase("idle", |world| (0..2_000_000 / STEP).for_each(|_| world.pass(STEP)));
    assert!(idle.node.bytes_sent < 150 * idle.node.envelopes_sent, "a heartbeat grows with the cluster");

    let opened = world.send_all(vec![(String::new(), Request::OpenSession); SESSIONS], AT_ONCE);
    let session =
        |response| if let Response::Session(session) = response { session } else { panic!("{response:?}") };
    let (sessions, mut number) = (opened.into_iter().map(session).collect::<Vec<_>>(), 0);
    let keys = (0..6 * SESSIONS).map(|_| key(world.random.below(ranges))).collect();
    let writing = world.phase("writing", |world| world.write(keys, &sessions, &mut number));
    assert!(writing.entries_per_second < 20.0, "each node reports in entries of its own");
    assert_eq!(world.status(0).unwrap().raft.term, term, "the system range had an election");

    world.phase("all nodes restart", |world| {
        (0..nodes).for_each(|at| {
            world.nodes[at].engine.flush().unwrap();
            world.crash(at);
        });
        (0..nodes).for_each(|at| world.start(at));
        world.run_until("leaders", |world| world.counts().iter().all(|of| of.leaderless + of.behind == 0));
        world.run_until("a plan", |world| world.tolerance().is_some());
    });
    world.run_until("rest", |world| world.is_quiescent());

    // Each of them goes silent, and a hundred of the ranges that it has led are written to.
    for (name, at) in [("a node fails", Some(nodes - 2)), ("the oracle fails", None)] {
        let at = at.unwrap_or(world.oracle());
        let routes = world.routes(at);
        let led = routes.iter().skip(1).filter(|route| route.leader == Some(id(at))).take(100);
        let keys = led.map(|route| String::from_utf8_lossy(route.start).into()).chain([key(1)]).collect();
        let failover = world.phase(name, |world| {
            world.crash(at);
            world.write(keys, &sessions, &mut number);
            world.run_until("new leaders", |world| {
                world
                    .routes(world.witness())
                    .iter()
                    .take_while(|route| route.start < DISTANT.as_bytes())
                    .all(|route| route.leader.is_some_and(|of| of != id(at)))
            });
        });
        // Two elections in a row, either of which may be repeated. Thousands of ranges wake a few hundred at a time.
        assert!(failover.seconds < 6.0 + ranges as f64 / nodes as f64 / 1_000.0, "{name}");
        world.run_until("a plan", |world| world.tolerance().is_some());
        world.phase("  its copies are replaced", |world| {
            world.change(vec![Change::Remove { node: id(at) }], true).unwrap();
            world.run_until_moved();
        });
    }
    assert_eq!(world.tolerance().unwrap().short_of_copies.count, distant_ranges);
    world
}

#[test]
fn more_members_than_the_releases_allow() {
    grow_work_and_fail(66, 1_024, 0);
}

#[test]
#[ignore = "takes minutes"]
fn the_most_members() {
    grow_work_and_fail(MAX_MEMBERS, 2_048, 0);
}

#[test]
#[ignore = "takes minutes"]
fn the_most_ranges() {
    let mut world = grow_work_and_fail(8, 8_192, MAX_RANGES - 8_192);
    let one_more = world.routed(split(&key(MAX_RANGES)));
    assert!(matches!(one_more, Err(RequestError::TooLarge { limit: MAX_RANGES, .. })), "{one_more:?}");
}

#[test]
fn the_number_of_members_is_limited() {
    let add = |world: &mut World, at| -> Result<(), AdminError> {
        let planned_on = world.status(world.oracle()).unwrap().raft.configuration_at;
        let request = AdminRequest::Change { range: FIRST_RANGE, planned_on, changes: addition(at) };
        match world.administer(world.oracle(), request)? {
            AdminResponse::Changed(result) => result.error.map_or(Ok(()), |error| Err(error.into())),
            other => panic!("{other:?}"),
        }
    };
    let voters = (0..=MAX_MEMBERS).map(|at| (id(at), disk(at))).collect();
    let begun = World::new(1, 1).administer(0, AdminRequest::Bootstrap { cluster: CLUSTER, voters });
    assert!(matches!(begun, Err(AdminError::Voters { .. })), "{begun:?}");

    let mut world = bootstrapped(MAX_MEMBERS + 1);
    (3..MAX_MEMBERS).for_each(|at| add(&mut world, at).unwrap());
    assert_eq!(add(&mut world, MAX_MEMBERS), Err(ChangeError::TooManyMembers { limit: MAX_MEMBERS }.into()));
}
