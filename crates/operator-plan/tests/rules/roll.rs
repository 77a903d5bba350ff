//! Rollouts of new templates, and restarts.

use operator_plan::{Action, NodeId, Observed, Template, plan};

use crate::common::{STEPS, at_rest, comes_to_rest, pod_of, stick};
use crate::world::{BAD, World};

#[test]
fn of_two_voters_none_is_restarted_by_a_roll() {
    let world = at_rest(3);
    let mut observed = world.observe();
    let gone = NodeId(3);
    observed.leader.as_mut().unwrap().members.retain(|member| member.node != gone);
    observed.objects.remove(&gone);
    observed.spec.template = Template("other".to_owned());
    let action = plan(&observed).action;
    assert!(!matches!(action, Some(Action::DeletePod { .. } | Action::UpdateSet { .. })), "{action:?}");
}

#[test]
fn without_a_leader_only_those_that_are_down_get_another_template() {
    let world = at_rest(5);
    let mut observed = world.observe();
    observed.leader = None;
    observed.recorded.voters.truncate(3);
    observed.spec.template = Template("other".to_owned());
    assert_eq!(plan(&observed).action, None);
}

#[test]
fn without_a_leader_for_long_the_next_pods_get_the_template_and_the_present_ones_stay() {
    let mut world = at_rest(3);
    world.spec.template = Template("other".to_owned());
    let unled = |world: &World| Observed { leader: None, leaderless_millis: 30_000, ..world.observe() };
    for _ in 0..3 {
        let action = plan(&unled(&world)).action.unwrap();
        assert!(matches!(action, Action::UpdateSet { .. }), "{action:?}");
        world.perform(&action).unwrap();
    }
    let planned = plan(&unled(&world));
    assert_eq!(planned.action, None);
    assert!(planned.doing.iter().any(|why| why.contains("member 1, 2, 3 runs")), "{:?}", planned.doing);
}

/// Returns the pods as Kubernetes reports them while another container in them crashes. The nodes themselves serve.
fn crashing(world: &World, nodes: &[u64]) -> Observed {
    let mut observed = world.observe();
    for node in nodes {
        let pod = observed.objects.get_mut(&NodeId(*node)).unwrap().pod.as_mut();
        // A deleted pod does not exist yet.
        if let Some(pod) = pod.filter(|pod| pod.template != world.spec.template) {
            (pod.ready, pod.stuck) = (false, Some("CrashLoopBackOff".to_owned()));
        }
    }
    observed
}

#[test]
fn members_that_answer_are_restarted_one_at_a_time_though_none_is_ready() {
    let mut world = at_rest(3);
    world.spec.template = Template("corrected".to_owned());
    let mut restarted = Vec::new();
    for _ in 0..STEPS {
        let Some(action) = plan(&crashing(&world, &[1, 2, 3])).action else {
            world.goes_on();
            continue;
        };
        if let Action::DeletePod { node, .. } = action {
            let others = [1, 2, 3].map(NodeId).into_iter().filter(|other| *other != node);
            assert!(others.into_iter().all(|other| world.is_caught_up(other)), "after {restarted:?} {node}");
            restarted.push(node);
        }
        world.perform(&action).unwrap();
    }
    assert_eq!(restarted.len(), 3, "{restarted:?}");
}

#[test]
fn a_member_that_answers_again_is_not_restarted_for_what_a_cache_says_while_another_is_down() {
    let mut world = at_rest(3);
    world.spec.template = Template("other".to_owned());
    world.doom(NodeId(3));
    world.kill_pod(NodeId(3));
    let action = plan(&crashing(&world, &[2])).action;
    assert!(!matches!(action, Some(Action::DeletePod { .. })), "{action:?}");
}

#[test]
fn a_voter_that_is_not_ready_gets_the_template_that_may_cure_it_first() {
    let mut world = at_rest(3);
    world.spec.template = Template("corrected".to_owned());
    let action = plan(&crashing(&world, &[2])).action;
    assert!(matches!(action, Some(Action::UpdateSet { node: NodeId(2), .. })), "{action:?}");
}

#[test]
fn a_template_that_cannot_run_costs_one_voter_and_no_volume_and_a_corrected_one_heals() {
    for replicas in [2, 3, 5, 6] {
        let mut world = at_rest(replicas);
        let members = world.members();
        world.spec.replace_after_millis = Some(20_000);
        world.spec.template = Template(BAD.to_owned());
        for _ in 0..STEPS {
            world.goes_on();
            plan(&world.observe()).action.into_iter().for_each(|action| world.perform(&action).unwrap());
        }
        assert_eq!(world.members(), members, "{replicas} members");
        let voters = world.voters();
        let living = voters.iter().filter(|node| world.lives(**node)).count();
        assert!(living > 0 && living + 1 >= voters.len(), "{living} live of {} voters", voters.len());
        world.spec.template = Template("corrected".to_owned());
        assert!(comes_to_rest(&mut world), "{:?}", plan(&world.observe()).doing);
    }
}

/// Returns a cluster whose last member already has the next template, but is not ready yet.
fn with_the_last_ahead(replicas: u32) -> Observed {
    let (mut world, last) = (at_rest(replicas), NodeId(replicas.into()));
    world.spec.template = Template("next".to_owned());
    while world.template_of(last) != Some(&world.spec.template) {
        plan(&world.observe()).action.into_iter().for_each(|action| world.perform(&action).unwrap());
        world.goes_on();
    }
    world.observe()
}

/// Returns the member that gets the template next.
fn next_to_roll(observed: &Observed) -> Option<NodeId> {
    match plan(observed).action {
        Some(Action::UpdateSet { node, .. }) => Some(node),
        None => None,
        other => panic!("{other:?}"),
    }
}

#[test]
fn no_voter_is_restarted_for_a_template_that_a_learner_still_tries() {
    let ahead = with_the_last_ahead(4);
    assert_eq!(next_to_roll(&ahead), None, "it is running, but may still crash");
    let mut between = ahead.clone();
    between.objects.get_mut(&NodeId(4)).unwrap().pod = None;
    assert_eq!(next_to_roll(&between), None, "its next pod is about to be created");

    let mut stuck = ahead.clone();
    stick(&mut stuck, NodeId(4), "ErrImagePull");
    let planned = plan(&stuck);
    assert_eq!(planned.action, None);
    let told = "member 3 gets the current template once member 4 is ready with it: ErrImagePull";
    assert!(planned.doing.iter().any(|why| why == told), "{:?}", planned.doing);
    let mut overdue = stuck.clone();
    overdue.remembered.doing_millis = 600_000;
    assert_eq!(next_to_roll(&overdue), Some(NodeId(3)), "three voters do not wait forever");

    let mut pending = ahead;
    stick(&mut pending, NodeId(4), "Unschedulable");
    assert_eq!(next_to_roll(&pending), Some(NodeId(3)), "a missing machine says nothing about the template");
}

#[test]
fn a_template_that_somebody_is_ready_with_goes_on_past_a_learner_that_cannot_run() {
    let mut observed = with_the_last_ahead(4);
    stick(&mut observed, NodeId(4), "CreateContainerError");
    let template = observed.spec.template.clone();
    observed.objects.get_mut(&NodeId(3)).unwrap().set.as_mut().unwrap().template = template.clone();
    pod_of(&mut observed, NodeId(3)).template = template;
    assert_eq!(next_to_roll(&observed), Some(NodeId(2)));
}

#[test]
fn a_voter_that_crashes_stops_a_roll_between_two_crashes_too() {
    let mut observed = with_the_last_ahead(3);
    observed.remembered.doing_millis = 600_000;
    observed.leader.as_mut().unwrap().members.iter_mut().for_each(|member| member.caught_up = true);
    assert_eq!(next_to_roll(&observed), None);
}

#[test]
fn the_only_voter_is_restarted_when_the_learners_are_ready_or_cannot_become_so_without_it() {
    let ahead = with_the_last_ahead(2);
    assert_eq!(next_to_roll(&ahead), None);
    let mut stalled = ahead.clone();
    stalled.leader.as_mut().unwrap().catch_up_stalled.push(NodeId(2));
    assert_eq!(next_to_roll(&stalled), Some(NodeId(1)));
    let mut pending = ahead.clone();
    stick(&mut pending, NodeId(2), "Unschedulable");
    assert_eq!(next_to_roll(&pending), Some(NodeId(1)), "no machine fits the learner");

    let mut overdue = ahead;
    overdue.remembered.doing_millis = 600_000;
    assert_eq!(next_to_roll(&overdue), None, "no other member could serve if the template is wrong");
    pod_of(&mut overdue, NodeId(2)).deleting = true;
    assert_eq!(next_to_roll(&overdue), Some(NodeId(1)), "the machine of the learner is down");
}
