//! Clusters with more nodes than copies. The simulator checks their safety under faults; these tests show where ranges go.

use std::time::Duration;

use raft::Change;
use storage::FIRST_RANGE;
use storage::engine::{Cursor, Engine, View};
use storage::key::user_span;
use store::command::layout::{Drain, LayoutChange, Site};
use store::command::request::{Consistency, Request, RequestError, Response};
use store::replica::Settings;
use store::snapshot::pace::Urgency;
use store::store::{AdminError, AdminRequest, AdminResponse, Listed, PlacementStatus, Tolerance};
use store::types::ClusterVersion;

use crate::cluster::node::{disk, id};
use crate::cluster::ranges::{bytes, numbered, split};
use crate::cluster::world::World;
use crate::cluster::{get, put, value};

const KEYS: [&str; 12] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"];

/// Returns three voters and some learners, with one of the keys in each range.
pub fn cluster(nodes: usize, change: impl Fn(&mut Settings)) -> World {
    cluster_of(7, nodes, change)
}

fn cluster_of(seed: u64, nodes: usize, change: impl Fn(&mut Settings)) -> World {
    let mut world = World::new(seed, nodes);
    world.restart_with(change);
    world.bootstrap(3);
    world.until("the upgrade", |world| {
        world.status(0).is_some_and(|of| of.cluster_version == ClusterVersion::NEWEST)
    });
    KEYS.iter().for_each(|key| drop(world.done(put(key, key))));
    KEYS[1..].iter().for_each(|key| drop(world.routed(split(key)).unwrap()));
    for at in 3..nodes {
        let add = Change::AddLearner { node: id(at), disk: disk(at), boot: 0 };
        world.change(vec![Change::Reserve { abandon: None }, add], false).unwrap();
    }
    world.settle_placement();
    world
}

impl World {
    pub fn change(&mut self, changes: Vec<Change>, gone: bool) -> Result<(), AdminError> {
        let leader = self.leader().unwrap();
        let planned_on = self.status(leader).unwrap().raft.configuration_at;
        let request = match gone {
            true => AdminRequest::ChangeWithGone { planned_on, changes },
            false => AdminRequest::Change { range: FIRST_RANGE, planned_on, changes },
        };
        let response = self.administer(leader, request)?;
        assert!(
            matches!(&response, AdminResponse::Changed(result) if result.error.is_none()),
            "{response:?}"
        );
        Ok(())
    }

    pub fn lay_out(&mut self, change: LayoutChange) {
        assert_eq!(self.routed(Request::ChangeLayout(change)), Ok(Response::Done));
    }

    /// Restarts all nodes with the default timeouts of snapshots, in proportion to the election timeout.
    fn use_default_timeouts_of_snapshots(&mut self) {
        let default = store::snapshot_worker::Settings::default();
        for at in 0..self.nodes.len() {
            self.crash(at);
            let node = &mut self.nodes[at];
            node.snapshot_settings.tick = node.settings.raft.election_timeout / 10;
            node.snapshot_settings.snapshots.resend_ticks = default.snapshots.resend_ticks;
            node.snapshot_settings.snapshots.give_up_ticks = default.snapshots.give_up_ticks;
            self.start(at);
        }
        self.settle_placement();
    }

    pub fn placement(&self) -> Option<PlacementStatus> {
        let leader = self.leader()?;
        self.nodes[leader].store.as_ref()?.status(self.now(leader)).placement.as_deref().cloned()
    }

    pub fn tolerance(&self) -> Option<Tolerance> {
        let leader = self.leader()?;
        self.nodes[leader].store.as_ref()?.status(self.now(leader)).tolerance.as_deref().cloned()
    }

    pub fn set_replication(&mut self, copies: u32) {
        let replication = Some(Some(copies));
        self.lay_out(LayoutChange::Set { replication, merges: None, split_keys: None, sites: None });
    }

    fn settle_placement(&mut self) {
        self.pass_millis(500);
        self.until("the end of the moves", |world| {
            world.is_quiescent() && world.placement().is_some_and(|of| of.plan.moving == 0)
        });
    }

    pub fn listed(&self) -> Vec<Listed> {
        let leader = self.leader().unwrap();
        self.nodes[leader].store.as_ref().unwrap().ranges(self.now(leader), b"", usize::MAX)
    }

    fn replicas(&self) -> Vec<usize> {
        self.counts().iter().map(|of| of.replicas).collect()
    }

    fn has_user_keys(&self, at: usize) -> bool {
        let (view, span) = (self.nodes[at].engine.view(), user_span(b"", b""));
        let mut cursor = view.cursor(&span);
        cursor.seek(&span.start).unwrap();
        cursor.entry().is_some()
    }

    fn assert_all_keys(&mut self) {
        for key in KEYS {
            assert_eq!(value(self.routed(get(key, Consistency::Linearizable))).1, Some(bytes(key)));
        }
    }
}

#[test]
fn new_nodes_take_their_share_and_every_node_knows_all_ranges() {
    let mut world = cluster(6, |_| {});
    assert_eq!(world.replicas(), [6; 6]);
    assert!(world.counts().iter().all(|of| of.total == 12 && of.is_caught_up()));
    world.assert_all_keys();
    let session = world.open_session();
    assert!(
        matches!(world.routed(numbered(&KEYS, session, 1)), Ok(Response::Write(_))),
        "a write spans all nodes"
    );
}

#[test]
fn only_copies_for_balance_are_optional() {
    let mut world = cluster(5, |settings| settings.replace_after = Duration::from_secs(1));
    assert_eq!(std::mem::take(&mut world.urgencies), [Urgency::Optional].into());
    world.lay_out(LayoutChange::Drain(id(4), Some(Drain::Draining)));
    world.until("the drain", |world| world.replicas()[4] == 0);
    assert!(std::mem::take(&mut world.urgencies).contains(&Urgency::Needed));
    world.settle_placement();
    world.urgencies.clear();
    world.crash(3);
    world.until("the repair", |world| world.listed().iter().all(|of| of.voters == [0, 1, 2].map(id)));
    assert_eq!(world.urgencies, [Urgency::Needed].into());
}

#[test]
fn a_copy_for_balance_becomes_needed_if_a_voter_fails_or_the_log_grows() {
    for fails in [true, false] {
        let mut world = cluster(4, |_| {});
        world.lay_out(LayoutChange::Drain(id(3), Some(Drain::Draining)));
        world.settle_placement();
        (world.no_chunks, world.urged) = (true, 0);
        world.urgencies.clear();
        world.lay_out(LayoutChange::Drain(id(3), None));
        world.until("a move", |world| world.urgencies.contains(&Urgency::Optional));
        assert_eq!(world.urged, 0);
        if fails {
            world.crash((world.leader().unwrap() + 1) % 3);
        } else {
            KEYS.iter().for_each(|key| drop(world.routed(put(key, &"v".repeat(1_500))).unwrap()));
        }
        world.until("the news", |world| world.urged > 0);
    }
}

#[test]
fn a_range_splits_while_it_is_being_copied() {
    let causes: [fn(&mut World, String); 3] = [
        |world, key| assert_eq!(world.routed(split(&key)), Ok(Response::Done)),
        |world, key| {
            let split_keys = Some(vec![bytes(&key)]);
            world.lay_out(LayoutChange::Set { replication: None, merges: None, split_keys, sites: None });
        },
        |world, key| {
            (0..6).for_each(|at| drop(world.routed(put(&format!("{key}{at}"), &"v".repeat(1_000))).unwrap()));
        },
    ];
    for cause in causes {
        let mut world = cluster(4, |settings| settings.split_bytes = 2_500);
        world.use_default_timeouts_of_snapshots();
        world.no_chunks = true;
        world.lay_out(LayoutChange::Drain(id(3), Some(Drain::Draining)));
        let moving = |world: &World| world.listed().into_iter().skip(1).find(|of| !of.learners.is_empty());
        world.until("a move", |world| moving(world).is_some());
        world.pass_millis(300);
        let key = format!("{}/half", char::from(moving(&world).unwrap().start[0]));
        cause(&mut world, key);
        world.until("the split", |world| world.listed().len() > KEYS.len());
        world.no_chunks = false;
        world.settle_placement();
        assert_eq!(world.replicas()[3], 0);
        world.assert_all_keys();
    }
}

/// Returns a cluster in which node 3 has just begun to fetch ranges from the leader, and gets no data.
fn cluster_with_stalled_copies() -> World {
    let mut world = cluster(4, |_| {});
    world.lay_out(LayoutChange::Drain(id(3), Some(Drain::Draining)));
    world.settle_placement();
    world.use_default_timeouts_of_snapshots();
    let leader = world.leader().unwrap();
    world.no_chunks = true;
    world.lay_out(LayoutChange::Drain(id(3), None));
    world.lay_out(LayoutChange::Drain(id((leader + 1) % 3), Some(Drain::Draining)));
    world.until("a fetch", |world| {
        world.nodes[3].snapshot_worker.as_ref().unwrap().status().iter().any(|range| range.fetching)
    });
    world
}

#[test]
fn a_copy_goes_on_from_the_next_leader_when_its_sender_dies() {
    let mut world = cluster_with_stalled_copies();
    let status = world.nodes[3].snapshot_worker.as_ref().unwrap().status();
    let range = status.iter().find(|range| range.fetching).unwrap().range;
    let sender = world.listed().into_iter().find(|of| of.range == range).unwrap().leader.unwrap();
    world.crash(sender.0 as usize - 1);
    world.no_chunks = false;
    let begun = world.time;
    world.until("the copy", |world| world.ranges(3).iter().any(|of| of.range == range));
    let took = world.time.since(begun);
    assert!(took < 7 * world.nodes[3].settings.raft.election_timeout, "{took:?}");
}

#[test]
fn a_copy_goes_on_soon_after_an_outage() {
    let mut world = cluster_with_stalled_copies();
    let election_timeout = world.nodes[3].settings.raft.election_timeout;
    world.pass_millis(8 * election_timeout.as_millis() as usize);
    world.no_chunks = false;
    let begun = world.time;
    world.until("a copy", |world| !world.ranges(3).is_empty());
    let took = world.time.since(begun);
    assert!(took < 2 * election_timeout, "{took:?}");
}

#[test]
fn copies_are_spread_over_zones() {
    let mut world = cluster(6, |_| {});
    let sites = (0..6).map(|at| (id(at), Site { zone: (at / 2).to_string(), host: String::new() })).collect();
    world.lay_out(LayoutChange::Set {
        replication: None,
        merges: None,
        split_keys: None,
        sites: Some(sites),
    });
    world.settle_placement();
    for range in world.listed() {
        assert_eq!(range.voters.iter().map(|node| (node.0 - 1) / 2).collect::<Vec<_>>(), [0, 1, 2]);
    }
}

#[test]
fn a_drain_empties_the_disk_and_can_be_called_off() {
    let mut world = cluster(4, |_| {});
    world.lay_out(LayoutChange::Drain(id(1), Some(Drain::Draining)));
    world.settle_placement();
    assert_eq!(world.replicas(), [12, 0, 12, 12]);
    world.until("the removal of the keys", |world| !world.has_user_keys(1));
    world.crash(1);
    world.start(1);
    world.pass_millis(1_000);
    assert_eq!(world.replicas()[1], 0, "a restart does not end the drain");
    world.lay_out(LayoutChange::Drain(id(1), None));
    world.settle_placement();
    assert!(world.replicas().iter().all(|count| (8..=10).contains(count)), "{:?}", world.replicas());
    world.assert_all_keys();
}

#[test]
fn a_drain_without_room_keeps_all_copies() {
    let mut world = cluster(3, |_| {});
    world.lay_out(LayoutChange::Drain(id(1), Some(Drain::Draining)));
    world.until("the verdict", |world| world.placement().is_some_and(|of| of.plan.blocked == 12));
    assert_eq!(world.replicas(), [12; 3]);
    let stranger = Request::ChangeLayout(LayoutChange::Drain(id(8), Some(Drain::Draining)));
    assert!(matches!(world.routed(stranger), Err(RequestError::Invalid { .. })));
}

#[test]
fn a_node_is_removed_only_once_it_is_empty() {
    let mut world = cluster(4, |_| {});
    world.no_chunks = true;
    let (remove, ranges) = (vec![Change::Remove { node: id(3) }], world.replicas()[3]);
    assert_eq!(world.change(remove.clone(), false), Err(AdminError::RangesBehind { ranges }));
    world.no_chunks = false;
    world.settle_placement();
    assert_eq!(world.change(remove, false), Ok(()));
    let leader = world.leader().unwrap();
    let status = world.nodes[leader].store.as_ref().unwrap().status(world.now(leader));
    assert_eq!(status.shown_layout().unwrap().drains, [].into(), "a former member is not shown as leaving");
    assert_eq!(world.replicas()[..3], [12; 3]);
}

#[test]
fn a_range_without_quorum_does_not_keep_a_lost_node_in_the_cluster() {
    let mut world = cluster(5, |_| {});
    let stuck = world.listed().into_iter().find(|range| range.voters.contains(&id(4))).unwrap().range;
    world.muted.extend((0..5).map(|at| (stuck, at)));
    world.crash(4);
    assert_eq!(world.change(vec![Change::Remove { node: id(4) }], true), Ok(()));
    let is_repaired = |range: &Listed| range.voters.len() == 3 && !range.voters.contains(&id(4));
    world.until("the other ranges", |world| {
        world.listed().iter().all(|of| is_repaired(of) || of.range == stuck)
    });
    world.muted.clear();
    world.until("the last range", |world| world.listed().iter().all(is_repaired));
    world.assert_all_keys();
}

#[test]
fn a_silent_node_keeps_its_replicas_for_a_while() {
    let mut world = cluster(4, |settings| settings.replace_after = Duration::from_secs(3));
    let before = world.replicas();
    world.crash(3);
    world.pass_millis(2_500);
    assert_eq!(
        (world.replicas(), world.placement().unwrap().plan.short_of_copies),
        (before[..3].to_vec(), before[3])
    );
    world.until("the copies", |world| world.placement().unwrap().plan.short_of_copies == 0);
    assert_eq!(world.replicas(), [12; 3]);
}

#[test]
fn only_ranges_that_nobody_has_pinned_are_merged() {
    let mut world = cluster(5, |settings| {
        (settings.merge_after, settings.session_expiry) =
            (Duration::from_millis(300), Duration::from_secs(60))
    });
    let session = world.open_session();
    let first = world.routed(numbered(&["dd"], session, 1)).unwrap();
    let set = |merges, keys: &[&str]| {
        let split_keys = Some(keys.iter().map(|key| bytes(key)).collect());
        LayoutChange::Set { replication: None, merges: Some(merges), split_keys, sites: None }
    };
    world.lay_out(set(false, &[]));
    for key in ["c", "d", "e", "no range starts here"] {
        assert_eq!(world.routed(Request::Unpin { key: bytes(key) }), Ok(Response::Done));
    }
    world.pass_millis(2_000);
    assert_eq!(world.listed().len(), 12, "merges are off");

    world.lay_out(set(true, &["e", "x"]));
    let starts = |world: &World| world.listed().into_iter().flat_map(|range| range.start).collect::<Vec<_>>();
    world.until("the merges", |world| starts(world) == b"\0befghijklx");
    assert_eq!(world.routed(numbered(&["dd"], session, 1)), Ok(first), "the outcome has moved with its key");
    world.assert_all_keys();
}

#[test]
fn a_voter_stays_while_the_others_could_not_commit_without_it() {
    // With about half of the seeds, the full node leads in between.
    (1..=8).for_each(|seed| drain_beside_a_full_node(cluster_of(seed, 3, |_| {})));
}

fn drain_beside_a_full_node(mut world: World) {
    let leader = world.leader().unwrap();
    let (leaving, full) = ((leader + 1) % 3, (leader + 2) % 3);
    world.nodes[full].store.as_mut().unwrap().set_free_bytes(0);
    world.pass_millis(300);
    world.routed(put("a", "a")).unwrap();
    world.lay_out(LayoutChange::Drain(id(leaving), Some(Drain::Leaving)));
    // A new leader knows least about its followers.
    let range = world.listed()[0].range;
    world.administer(leader, AdminRequest::Transfer { range, to: id(leaving) }).unwrap();
    world.pass_millis(2_000);
    assert!(world.listed()[0].voters.contains(&id(leaving)));
    assert!(matches!(world.routed(put("a", "a")), Ok(Response::Write(_))));
}

#[test]
fn the_size_of_a_range_follows_its_writes_and_its_garbage_under_any_leader() {
    const VALUE: usize = 100_000;
    let mut world = cluster(3, |_| {});
    let wait_for = |world: &mut World, values: usize| {
        // Changes below 256 KiB are not reported.
        world.until("the size", |world| world.listed()[0].bytes.abs_diff((values * VALUE) as u64) < 300_000);
    };
    let write = |world: &mut World, keys: usize| {
        (0..keys).for_each(|key| drop(world.routed(put(&format!("a{key}"), &"v".repeat(VALUE))).unwrap()));
    };
    write(&mut world, 20);
    wait_for(&mut world, 20);
    for versions in [30, 40] {
        let Listed { range, leader, .. } = world.listed().remove(0);
        let at = (0..3).find(|at| Some(id(*at)) == leader).unwrap();
        world.administer(at, AdminRequest::Transfer { range, to: id((at + 1) % 3) }).unwrap();
        write(&mut world, 10);
        wait_for(&mut world, versions);
    }
    // The retention passes, and then once more until the threshold is flushed.
    (0..35_000).for_each(|_| world.pass(5_000));
    wait_for(&mut world, 20);
}

#[test]
fn a_node_gets_a_share_that_goes_by_its_capacity() {
    let mut world = cluster(6, |_| {});
    world.nodes[5].store.as_mut().unwrap().set_capacity_bytes(1 << 38);
    world.settle_placement();
    assert!(world.replicas()[5] <= 2, "{:?}", world.replicas());
}

#[test]
fn a_node_that_a_range_needs_is_not_given_up() {
    let mut world = cluster(5, |_| {});
    let leader = world.leader().unwrap();
    let others =
        |range: &Listed| (0..5).filter(|at| *at != leader && range.voters.contains(&id(*at))).collect();
    // One of the two is a learner of the system range, which therefore keeps its majority.
    let pair = world.listed().iter().map(others).find(|nodes: &Vec<_>| nodes[nodes.len() - 1] > 2).unwrap();
    let down = &pair[pair.len() - 2..];
    down.iter().for_each(|at| world.crash(*at));
    world.until("the silence", |world| world.tolerance().is_some_and(|of| of.unavailable.count > 0));
    world.pass_millis(500);
    for node in down.iter().map(|at| id(*at)) {
        let ranges = world.tolerance().unwrap().unavailable;
        assert_eq!(
            world.change(vec![Change::Remove { node }], true),
            Err(AdminError::Needed { node, ranges })
        );
    }
    down.iter().for_each(|at| world.start(*at));
    world.settle_placement();
    world.assert_all_keys();
}

#[test]
fn the_tolerance_is_never_that_of_an_earlier_layout() {
    let mut world = cluster(5, |_| {});
    assert_eq!(world.tolerance().map(|of| (of.failures, of.short_of_copies.count)), Some((1, 0)));
    world.no_chunks = true;
    world.set_replication(5);
    world.until("the answer", |world| world.tolerance().is_some());
    assert_eq!(world.tolerance().unwrap().short_of_copies.count, 12);
    world.no_chunks = false;
    world.settle_placement();
    let Tolerance { failures, limit, .. } = world.tolerance().unwrap();
    assert_eq!((failures, limit.unwrap().to_string()), (1, "the system range has 3 voters".to_owned()));
}

#[test]
fn fewer_copies_drop_those_on_nodes_that_have_just_failed() {
    let mut world = cluster(5, |_| {});
    world.set_replication(5);
    world.settle_placement();
    let down = [(world.leader().unwrap() + 1) % 3, 3];
    down.iter().for_each(|at| world.crash(*at));
    world.set_replication(3);
    let live: Vec<_> = (0..5).filter(|at| !down.contains(at)).map(id).collect();
    world.until("the removals", |world| world.listed().iter().all(|range| range.voters == live));
    world.assert_all_keys();
}

#[test]
fn a_learner_that_may_have_been_promoted_is_not_given_up_with_a_voter() {
    let mut world = cluster(4, |_| {});
    world.lay_out(LayoutChange::Drain(id(3), Some(Drain::Draining)));
    world.settle_placement();
    world.no_chunks = true;
    world.lay_out(LayoutChange::Drain(id(3), None));
    let moving = |world: &World| world.listed().into_iter().find(|range| !range.learners.is_empty());
    world.until("a move", |world| moving(world).is_some());
    world.pass_millis(300);
    // The range reports nothing more, like one that has promoted the learner and then lost its majority.
    let range = moving(&world).unwrap().range;
    world.muted.extend((0..4).map(|at| (range, at)));
    let voter = (world.leader().unwrap() + 1) % 3;
    [voter, 3].into_iter().for_each(|at| world.crash(at));
    world.pass_millis(1_000);
    let refused = world.change(vec![Change::Remove { node: id(3) }], true);
    assert!(
        matches!(&refused, Err(AdminError::Needed { ranges, .. }) if ranges.first.contains(&range)),
        "{refused:?}"
    );
}

#[test]
fn a_plan_that_the_layout_has_overtaken_moves_nothing() {
    let mut world = cluster(4, |_| {});
    let before = world.replicas();
    world.holds_plans = true;
    let has_plan = |world: &World| world.nodes.iter().any(|node| node.planned.is_some());
    world.until("a plan", has_plan);
    world.lay_out(LayoutChange::Drain(id(3), Some(Drain::Draining)));
    // Ends the plan from before the drain, so that the next one empties the node.
    world.holds_plans = false;
    world.pass_millis(1);
    world.holds_plans = true;
    world.until("the next plan", has_plan);

    world.lay_out(LayoutChange::Drain(id(3), None));
    world.holds_plans = false;
    for _ in 0..500 {
        world.pass_millis(1);
        assert_eq!(world.replicas(), before);
    }
}
