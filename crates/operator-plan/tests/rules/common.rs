//! Common initial states.

use operator_plan::{Kind, NodeId, Observed, Placement, Plan, Pod, Truth, plan};
use proptest::test_runner::{RngAlgorithm, TestRng};

use crate::world::World;

pub const STEPS: usize = 500;

pub fn at_rest(replicas: u32) -> World {
    let mut world = World::new(replicas);
    assert!(comes_to_rest(&mut world), "a new cluster must come to rest");
    world
}

/// Returns a cluster that has been split, at rest. Member 1 leads.
pub fn split(replicas: u32) -> World {
    let mut world = World::new(replicas);
    world.is_split = true;
    assert!(comes_to_rest(&mut world), "a new cluster must come to rest");
    world
}

pub fn placement(observed: &mut Observed) -> &mut Placement {
    observed.leader.as_mut().unwrap().placement.as_mut().unwrap()
}

pub fn comes_to_rest(world: &mut World) -> bool {
    comes_to_rest_by(world, |_| ())
}

/// Runs passes until the cluster comes to rest, and shows each plan to `look`.
pub fn comes_to_rest_by(world: &mut World, mut look: impl FnMut(&Plan)) -> bool {
    for _ in 0..STEPS {
        world.goes_on();
        let looked_at = world.observe();
        world.note(&looked_at);
        let planned = plan(&looked_at);
        look(&planned);
        if planned.settled {
            return true;
        }
        if planned.action.is_some_and(|action| world.perform(&action).is_err()) {
            return false;
        }
    }
    false
}

pub fn condition(observed: &Observed, kind: Kind) -> Option<(Truth, &'static str)> {
    let conditions = plan(observed).conditions;
    let condition = conditions.into_iter().find(|condition| condition.kind == kind)?;
    Some((condition.status, condition.reason))
}

pub fn min_available(observed: &Observed) -> Option<u32> {
    plan(observed).budget.map(|budget| budget.min_available)
}

/// Makes a member silent towards both its leader and the operator.
pub fn silence(observed: &mut Observed, node: NodeId) {
    let mut members = observed.leader.iter_mut().flat_map(|view| &mut view.members);
    let member = members.find(|member| member.node == node).unwrap();
    (member.answers, member.caught_up, member.silent_millis) = (false, false, 20_000);
    let objects = observed.objects.get_mut(&node).unwrap();
    objects.pod.as_mut().unwrap().ready = false;
    objects.report = None;
}

pub fn pod_of(observed: &mut Observed, node: NodeId) -> &mut Pod {
    observed.objects.get_mut(&node).unwrap().pod.as_mut().unwrap()
}

/// Makes the pod of a member fail for this reason.
pub fn stick(observed: &mut Observed, node: NodeId, reason: &str) {
    let pod = pod_of(observed, node);
    (pod.ready, pod.stuck) = (false, Some(reason.to_owned()));
    pod.unschedulable = reason == "Unschedulable";
}

/// Returns a generator that gives the same numbers for the same seed.
pub fn seeded(seed: u32) -> TestRng {
    TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(8))
}
