//! Tests of the cluster version: of new clusters, of older data, and of peers that run other programs.

use std::time::Duration;

use raft::Envelope;
use storage::engine::{Batch, Engine};
use storage::key::{Local, local};
use store::command::request::{Consistency, Request, RequestError, Response};
use store::mutant::Mutant;
use store::store::NodeEnvelope;
use store::types::ClusterVersion;

use crate::cluster::ranges::numbered;
use crate::cluster::world::World;
use crate::cluster::{catches, get, put, value, written};

const MINIMUM: ClusterVersion = ClusterVersion::MIN_SUPPORTED;
/// The version of a program that does not exist yet.
const FUTURE: ClusterVersion = ClusterVersion(ClusterVersion::NEWEST.0 + 1);
/// The newest version of the second release.
const OLD: u8 = 5;

fn version(world: &World, at: usize) -> ClusterVersion {
    world.status(at).unwrap().cluster_version
}

/// Sends a request to one node after the other until it succeeds. Clients do not wait until a leader says that it
/// serves writes. Returns the response, and the node that gave it.
fn first_success(world: &mut World, nodes: usize, request: &Request) -> (Response, usize) {
    let attempt = |at| {
        let response = world.answer(at, request.clone()).inspect_err(|_| world.pass(500));
        Some((response.ok()?, at))
    };
    (0..nodes).cycle().take(4_000).find_map(attempt).expect("no node serves the request")
}

/// Returns a stopped cluster that is split at these keys, and whose disks have the version [`OLD`] and the key `k`.
fn with_old_data(splits: &[&str]) -> World {
    let mut world = World::split_at(splits);
    written(world.routed(put("k", "old")).unwrap());
    world.settle();
    world.pass_millis(500);
    world.responses.clear();
    world.is_checked = false;
    for at in 0..world.nodes.len() {
        let mut batch = Batch::default();
        let user_ranges = world.ranges(at).into_iter().map(|status| status.range);
        for range in user_ranges.chain([storage::FIRST_RANGE]) {
            batch.put(local(range, Local::ClusterVersion), vec![2, OLD]);
        }
        let engine = &world.nodes[at].engine;
        engine.write(batch).unwrap();
        engine.flush().unwrap();
        world.crash(at);
        // Otherwise the periodic maintenance would raise the version almost as early.
        world.nodes[at].settings.maintenance_interval = Duration::from_secs(10);
    }
    world
}

#[test]
fn a_new_cluster_has_a_supported_version_before_its_first_write() {
    catches(Mutant::ServesBelowMinimum, || {
        for seed in 0..10 {
            let mut world = World::new(seed, 3);
            world.restart_with(|settings| settings.maintenance_interval = Duration::from_secs(10));
            world.bootstrap(3);
            let (Response::Session(session), leader) = first_success(&mut world, 3, &Request::OpenSession)
            else {
                panic!("no session")
            };
            assert!(version(&world, leader) >= MINIMUM, "seed {seed}");
            written(world.done(numbered(&["a"], session, 1)));
            let other = world.answer(leader, numbered(&["b"], session, 1));
            assert!(matches!(other, Err(RequestError::Invalid { .. })), "seed {seed}: {other:?}");
        }
    });
}

#[test]
fn a_new_cluster_does_not_wait_for_a_silent_first_voter() {
    catches(Mutant::MinimumAwaitsAllMembers, || {
        let mut world = World::new(1, 3);
        world.restart_with(|settings| settings.supported = FUTURE);
        world.crash(2);
        world.bootstrap(3);
        let (_, leader) = first_success(&mut world, 2, &put("k", "1"));
        assert_eq!(version(&world, leader), MINIMUM);
        world.start(2);
        world.until("the upgrade", |world| version(world, 0) == FUTURE);
    });
}

#[test]
fn a_majority_raises_the_version_of_old_data_before_it_serves_writes() {
    for mutant in [Mutant::ServesBelowMinimum, Mutant::MinimumAwaitsAllMembers] {
        catches(mutant, || {
            let mut world = with_old_data(&[]);
            (0..2).for_each(|at| world.start(at));
            assert_eq!(version(&world, 0), ClusterVersion(OLD.into()));
            let (_, leader) = first_success(&mut world, 2, &put("new", "1"));
            assert_eq!(version(&world, leader), MINIMUM);
            world.settle();
            assert_eq!(value(world.answer(2, get("k", Consistency::Linearizable))).1.unwrap(), "old");
            assert!(version(&world, 2) >= MINIMUM);
        });
    }
}

#[test]
fn user_ranges_with_old_data_wait_for_the_version() {
    catches(Mutant::ServesBelowMinimum, || {
        let mut world = with_old_data(&["m"]);
        (0..3).for_each(|at| world.start(at));
        let (_, leader) = first_success(&mut world, 3, &put("new", "1"));
        assert!(version(&world, leader) >= MINIMUM);
        assert_eq!(value(world.routed(get("k", Consistency::Linearizable))).1.unwrap(), "old");
    });
}

#[test]
fn the_version_is_raised_once_all_members_support_it() {
    let mut world = World::new(17, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    let versions = |world: &World| [0, 1, 2].map(|at| version(world, at));
    for at in 0..3 {
        world.pass_millis(1_000);
        assert_eq!(versions(&world), [ClusterVersion::NEWEST; 3], "node {at} runs the old program");
        world.crash(at);
        world.nodes[at].settings.supported = FUTURE;
        world.start(at);
    }
    world.until("the upgrade", |world| versions(world) == [FUTURE; 3]);
}

#[test]
fn a_peer_that_is_too_old_is_refused() {
    catches(Mutant::OldPeerAccepted, || {
        let mut world = World::new(1, 2);
        world.crash(1);
        world.nodes[1].settings.supported = ClusterVersion(MINIMUM.0 - 1);
        world.start(1);
        world.bootstrap(2);
        for _ in 0..2_000 {
            world.pass(1_000);
            assert!((0..2).all(|at| world.status(at).is_none_or(|status| status.raft.leader.is_none())));
        }
    });

    let from_old_peer = NodeEnvelope {
        envelope: Envelope { header: raft::Header::default(), messages: Vec::new() },
        control_messages: Vec::new(),
        clock_millis: 0,
        spare_bytes: 0,
        supported: ClusterVersion(OLD.into()),
    };
    let error = from_old_peer.check_version().unwrap_err().to_string();
    assert!(
        error.contains("only supports cluster version 5, but this node needs at least version 12"),
        "{error}"
    );
}
