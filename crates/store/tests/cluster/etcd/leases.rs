//! Owners, limits, and ids that are used again.

use store::command::etcd::{Command, Error, Response};
use store::command::request::{Requester, Token};
use store::mutant::Mutant;
use store::types::Owner;

use super::{cluster, cluster_with, grant, outcome, put_on, request};
use crate::cluster::catches;
use crate::cluster::world::World;

fn run_as(world: &mut World, name: &str, confined: bool, command: Command) -> Result<Response, Error> {
    let by = Requester { owner: Some(Owner::named(name)), confined };
    let token = Token(1_000_000 + world.responses.len() as u64);
    world.call(world.leader().unwrap(), |store, now| store.request_by(now, token, by, request(command)));
    outcome(world.wait_for(token))
}

#[test]
fn only_its_owner_and_callers_that_are_not_confined_use_a_lease() {
    let mut world = cluster();
    let keys = Command::TimeToLive { id: 1, with_keys: true };
    let uses = [put_on(1, "k", "v"), Command::KeepAlive(1), keys, Command::Revoke(1)];
    for (name, confined) in [("owner", true), ("admin", false)] {
        run_as(&mut world, "owner", true, grant(1)).unwrap();
        run_as(&mut world, "other", true, Command::TimeToLive { id: 1, with_keys: false }).unwrap();
        for command in &uses {
            assert_eq!(run_as(&mut world, "other", true, command.clone()), Err(Error::NotOwner));
            run_as(&mut world, name, confined, command.clone()).unwrap();
        }
    }
}

#[test]
fn the_keep_alives_of_another_caller_do_not_prolong_a_lease() {
    let mut world = cluster();
    run_as(&mut world, "owner", true, grant(1)).unwrap();
    world.pass_millis(1_500);
    assert_eq!(run_as(&mut world, "other", true, Command::KeepAlive(1)), Err(Error::NotOwner));
    world.pass_millis(600);
    assert_eq!(world.etcd_leases(), []);
}

#[test]
fn a_lease_gets_no_more_keys_than_its_end_can_delete() {
    catches(Mutant::LeaseTooLarge, || {
        let mut world = cluster_with(|settings| settings.limits.entry_bytes = 2_000);
        world.run(grant(1));
        let refused = (0..50).find_map(|key| world.etcd(put_on(1, &format!("{key:050}"), "v")).err());
        world.pass_millis(2_100);
        assert_eq!(world.etcd_keys(), []);
        assert!(matches!(refused, Some(Error::TooLarge { limit: 1_000, .. })), "{refused:?}");
    });
}

#[test]
fn the_numbers_of_leases_and_of_their_keys_are_limited() {
    let mut world = cluster_with(|settings| (settings.limits.leases, settings.limits.etcd_keys) = (1, 2));
    for command in [grant(1), put_on(1, "a", "v"), put_on(1, "b", "v"), put_on(1, "b", "w")] {
        world.run(command);
    }
    assert!(matches!(world.etcd(grant(2)), Err(Error::TooLarge { limit: 1, .. })));
    assert!(matches!(world.etcd(put_on(1, "c", "v")), Err(Error::TooLarge { limit: 2, .. })));
    world.run(put_on(0, "a", "v"));
    world.run(put_on(1, "c", "v"));
}

#[test]
fn a_lease_does_not_inherit_the_timer_of_an_earlier_one_with_its_id() {
    catches(Mutant::ExpiryIgnoresRenewal, || {
        let mut world = cluster();
        world.run(grant(1));
        world.pass_millis(1_980);
        // The expiry stays in flight, and so does the next grant.
        world.stalled.extend(0..3);
        world.pass_millis(50);
        let token = world.submit(request(grant(1)));
        world.pass_millis(50);
        world.stalled.clear();
        outcome(world.wait_for(token)).unwrap();
        assert_eq!(world.etcd_leases(), [1]);
    });
}
