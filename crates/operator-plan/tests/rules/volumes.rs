//! Volume claims: the sizes that they request, and their owners.

use std::collections::BTreeMap;
use std::time::Duration;

use operator_plan::{
    Claim, Memory, NodeId, NodeObservations, Observed, Owners, Pass, Retention, Uid, Version, Volume,
    VolumeSize,
};

use crate::common::at_rest;

const GIB: u64 = 1 << 30;
const MIB: u64 = 1 << 20;
const NODE: NodeId = NodeId(1);
const QUOTA: &str = "exceeded quota";

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn pass(observed: Observed) -> Pass {
    Pass::new(Version { uid: Uid("kv".to_owned()), version: "1".to_owned() }, observed)
}

fn claim_of(observed: &mut Observed) -> &mut Claim {
    observed.objects.get_mut(&NODE).unwrap().claim.as_mut().unwrap()
}

/// Returns a cluster at rest whose spec requires volumes of `wanted` GiB. Member 1 has a volume of 20 GiB, and the
/// operator has requested `requested` GiB for it.
fn cluster(wanted: u64, requested: u64) -> Observed {
    let mut observed = at_rest(3).observe();
    observed.spec.volume_size = wanted * GIB;
    claim_of(&mut observed).volume = Volume {
        requested: Some(requested * GIB),
        requested_by_operator: Some(requested * GIB),
        capacity: Some(20 * GIB),
        bound: true,
        infeasible: false,
    };
    observed
}

/// Returns the sizes that a pass requests.
fn requests(observed: &Observed, memory: &Memory, at: u64) -> Vec<u64> {
    let resizes = pass(observed.clone()).resizes(memory, seconds(at));
    assert!(resizes.iter().all(|resize| resize.node == NODE), "{resizes:?}");
    resizes.into_iter().map(|resize| resize.size).collect()
}

/// Refuses the size that the next pass requests. Returns whether that is reported.
fn refuse(observed: &Observed, memory: &mut Memory, at: u64) -> bool {
    let resize = pass(observed.clone()).resizes(memory, seconds(at)).remove(0);
    memory.volumes.refused(resize, QUOTA.to_owned(), seconds(at))
}

#[test]
pub fn a_refused_size_is_requested_again_after_five_minutes() {
    let (small, mut memory) = (cluster(200, 20), Memory::default());
    refuse(&small, &mut memory, 0);
    for at in [1, 299] {
        assert_eq!(requests(&small, &memory, at), [], "after {at} s");
    }
    refuse(&small, &mut memory, 300);
    // The quota is raised now. Nobody tells the operator.
    assert_eq!(requests(&small, &memory, 599), []);
    assert_eq!(requests(&small, &memory, 600), [200 * GIB]);
    memory.volumes.accepted(&pass(small).resizes(&memory, seconds(600))[0]);
    assert_eq!(requests(&cluster(200, 200), &memory, 601), []);
    assert_eq!(requests(&cluster(300, 200), &memory, 601), [300 * GIB]);
}

#[test]
fn another_size_is_requested_at_once() {
    let mut memory = Memory::default();
    refuse(&cluster(200, 20), &mut memory, 0);
    assert_eq!(requests(&cluster(100, 20), &memory, 1), [100 * GIB]);
    // The member has a new volume.
    let mut replaced = cluster(200, 20);
    claim_of(&mut replaced).uid = Uid("next".to_owned());
    assert_eq!(requests(&replaced, &memory, 1), [200 * GIB]);
}

#[test]
fn a_refused_size_is_reported_once() {
    let mut memory = Memory::default();
    let told = [0, 300, 600].map(|at| refuse(&cluster(200, 20), &mut memory, at));
    assert_eq!(told, [true, false, false]);
    assert!(refuse(&cluster(100, 20), &mut memory, 601), "another size");
}

#[test]
fn the_status_explains_a_refused_size() {
    let mut memory = Memory::default();
    refuse(&cluster(200, 20), &mut memory, 0);
    let size = |wanted| {
        let Observed { spec, recorded, objects, .. } = cluster(wanted, 20);
        let answers = BTreeMap::from([(NODE, None)]);
        let look =
            NodeObservations::new(answers, recorded.cluster_id.as_ref(), &mut memory.clone(), seconds(1));
        let claim = look.observed(spec, recorded, objects).objects.remove(&NODE).unwrap().claim.unwrap();
        (claim.size, claim.not_grown)
    };
    assert_eq!(size(200), (VolumeSize::Fixed, Some(QUOTA.to_owned())));
    assert_eq!(size(100), (VolumeSize::Grows, None));
    assert_eq!(size(20), (VolumeSize::Enough, None));
}

#[test]
pub fn a_size_can_be_corrected_until_the_volume_has_grown() {
    let memory = Memory::default();
    // 200Gi instead of 20Gi
    assert_eq!(
        requests(&cluster(20, 200), &memory, 0),
        [20 * GIB + MIB],
        "the least that Kubernetes accepts"
    );
    assert_eq!(requests(&cluster(30, 200), &memory, 0), [30 * GIB]);
    assert_eq!(requests(&cluster(200, 200), &memory, 0), [], "the size is still required");
    let mut grown = cluster(20, 200);
    claim_of(&mut grown).volume.capacity = Some(200 * GIB);
    assert_eq!(requests(&grown, &memory, 0), []);
}

#[test]
fn a_size_that_a_person_requested_stays() {
    let mut theirs = cluster(20, 200);
    for by_operator in [None, Some(30 * GIB)] {
        claim_of(&mut theirs).volume.requested_by_operator = by_operator;
        assert_eq!(requests(&theirs, &Memory::default(), 0), []);
    }
}

#[test]
fn only_volumes_that_may_be_used_again_are_expanded() {
    let changed = |change: fn(&mut Observed)| {
        let mut observed = cluster(200, 20);
        change(&mut observed);
        requests(&observed, &Memory::default(), 0)
    };
    assert_eq!(changed(|_| {}), [200 * GIB]);
    assert_eq!(changed(|observed| observed.spec.paused = true), []);
    assert_eq!(changed(|observed| observed.leader = None), [], "nobody knows who the members are");
    for unusable in [
        |observed: &mut Observed| claim_of(observed).removed = true,
        |observed: &mut Observed| claim_of(observed).deleting = true,
        |observed: &mut Observed| claim_of(observed).cluster_id = None,
        |observed: &mut Observed| claim_of(observed).volume.bound = false,
    ] {
        assert_eq!(changed(unusable), []);
    }
}

/// Returns the owners of a claim of the cluster.
fn owners(observed: &Observed, clusters: &[&str]) -> Owners {
    let clusters = clusters.iter().map(|uid| Uid((*uid).to_owned())).collect();
    Owners { cluster_id: observed.recorded.cluster_id.clone(), removed: false, deleting: false, clusters }
}

fn with_retention(retention: Retention) -> Observed {
    let mut observed = at_rest(1).observe();
    observed.spec.retention = retention;
    observed
}

fn next_owner(observed: &Observed, owners: &Owners) -> Option<Retention> {
    pass(observed.clone()).next_owner(owners, &Memory::default())
}

#[test]
fn a_retained_volume_outlives_every_kvcluster() {
    let mut retain = with_retention(Retention::Retain);
    assert_eq!(next_owner(&retain, &owners(&retain, &[])), None);
    for paused in [false, true] {
        retain.spec.paused = paused;
        for owner in ["kv", "earlier"] {
            let mut owned = owners(&retain, &[owner]);
            assert_eq!(next_owner(&retain, &owned), Some(Retention::Retain), "{owner}, paused: {paused}");
            owned.removed = true;
            assert_eq!(next_owner(&retain, &owned), Some(Retention::Retain), "{owner}, of a removed member");
            owned.cluster_id = None;
            assert_eq!(next_owner(&retain, &owned), None, "{owner}, of another cluster");
        }
    }
}

#[test]
fn a_volume_is_only_deleted_with_a_kvcluster_that_is_there_to_stay() {
    let delete = with_retention(Retention::Delete);
    let free = owners(&delete, &[]);
    assert_eq!(next_owner(&delete, &free), Some(Retention::Delete));
    assert_eq!(next_owner(&delete, &owners(&delete, &["earlier"])), Some(Retention::Delete));
    assert_eq!(next_owner(&delete, &owners(&delete, &["kv"])), None);
    assert_eq!(next_owner(&delete, &Owners { removed: true, ..free.clone() }), None, "it was retained");
    for (paused, deleting) in [(true, false), (false, true)] {
        let mut left_alone = delete.clone();
        (left_alone.spec.paused, left_alone.spec.deleting) = (paused, deleting);
        assert_eq!(next_owner(&left_alone, &free), None, "paused: {paused}, deleting: {deleting}");
    }
}

#[test]
fn the_owners_of_all_volumes_are_confirmed_for_each_generation() {
    let (mut retain, mut memory) = (with_retention(Retention::Retain), Memory::default());
    let (free, owned) = (owners(&retain, &[]), owners(&retain, &["kv"]));
    let checks = |observed: &Observed, cached: &Owners, memory: &Memory| {
        pass(observed.clone()).checks_owners([cached.clone()], memory)
    };
    assert!(checks(&retain, &free, &memory));
    pass(retain.clone()).owners_checked(false, false, &mut memory);
    assert!(checks(&retain, &free, &memory), "a change failed");
    pass(retain.clone()).owners_checked(true, false, &mut memory);
    assert!(!checks(&retain, &free, &memory));
    assert!(checks(&retain, &owned, &memory), "somebody changed the owner back");
    retain.spec.generation += 1;
    assert!(checks(&retain, &free, &memory), "the cache may lag behind");
    retain.recorded.cluster_id = None;
    assert!(!checks(&retain, &free, &memory), "there are no volumes yet");
}

#[test]
fn a_volume_that_the_operator_may_not_own_is_retained() {
    let (mut delete, mut memory) = (with_retention(Retention::Delete), Memory::default());
    let free = owners(&delete, &[]);
    assert!(free.may_stay());
    pass(delete.clone()).owners_checked(true, true, &mut memory);
    assert_eq!(pass(delete.clone()).next_owner(&free, &memory), None);
    pass(delete.clone()).owners_checked(true, false, &mut memory);
    assert_eq!(pass(delete.clone()).next_owner(&free, &memory), None, "until the spec changes");
    delete.spec.generation += 1;
    assert_eq!(pass(delete).next_owner(&free, &memory), Some(Retention::Delete));
}

#[test]
fn a_volume_that_would_be_deleted_against_the_spec_is_no_success() {
    assert!(!owners(&with_retention(Retention::Retain), &["kv"]).may_stay());
}
