//! Clusters that have been split into ranges.

use operator_plan::{Action, Kind, Memory, NodeId, Observed, RangeSummary, Ranges, Template, Truth, plan};

use crate::common::{at_rest, condition, min_available, placement, silence, split};
use crate::passes::{before, ends, pass_at, seen};
use crate::world::RANGES;

/// Changes what these members report about their replicas.
fn report(observed: &mut Observed, nodes: &[u64], ranges: Ranges) {
    for node in nodes.iter().copied().map(NodeId) {
        observed.objects.get_mut(&node).unwrap().report.as_mut().unwrap().ranges = Some(ranges);
        if let Some(view) = observed.leader.as_mut().filter(|view| view.leader == node) {
            view.ranges = Some(ranges);
        }
    }
}

/// Returns the result of a look at which these members report these replicas. Member 1 leads.
fn with(observed: &Observed, nodes: &[u64], ranges: Ranges) -> Observed {
    let mut observed = observed.clone();
    report(&mut observed, nodes, ranges);
    seen(&observed, &mut Memory::default(), 0)
}

const BEHIND: Ranges = Ranges { behind: 20, ..RANGES };
const LEADERLESS: Ranges = Ranges { leaderless: 2, ..RANGES };

fn before_promotion() -> Observed {
    let mut world = split(3);
    (world.spec.replicas, world.spec.generation) = (5, 2);
    before(world, "change-members").0
}

/// Returns the state in which the pod of the last member is about to be restarted.
pub fn before_restart(replicas: u32) -> Observed {
    let mut world = split(replicas);
    world.spec.template = Template("next".to_owned());
    before(world, "delete-pod").0
}

pub fn restarts(observed: &Observed) -> bool {
    matches!(plan(observed).action, Some(Action::DeletePod { .. }))
}

#[test]
fn a_member_that_lacks_ranges_is_not_counted_on() {
    assert_eq!(plan(&with(&before_promotion(), &[4], BEHIND)).action, None);
    let action = plan(&with(&before_restart(3), &[2], BEHIND)).action;
    assert!(matches!(action, Some(Action::UpdateSet { node: NodeId(2), .. })), "it goes first: {action:?}");
    assert_eq!(plan(&with(&before_restart(3), &[1, 2], BEHIND)).action, None);
    assert_eq!(plan(&with(&before_restart(6), &[2, 6], BEHIND)).action, None, "they may share a range");
}

#[test]
fn ordinary_moves_leave_the_cluster_ready() {
    let (mut observed, mut memory) = (split(4).observe(), Memory::default());
    observed.recorded.available_at = Some(observed.spec.generation);
    placement(&mut observed).is_moving = true;
    report(&mut observed, &[1, 4], Ranges { behind: 1, leaderless: 1, ..RANGES });
    assert!(plan(&seen(&observed, &mut memory, 0)).settled);
    report(&mut observed, &[1], RANGES);
    let later = seen(&observed, &mut memory, 15);
    assert_eq!(condition(&later, Kind::Ready), Some((Truth::False, "Changing")));
    assert_eq!(condition(&later, Kind::Degraded), Some((Truth::True, "MembersDown")));
    assert!(plan(&later).doing.concat().contains("copied 90 % of its ranges"), "{:?}", plan(&later).doing);
}

#[test]
fn learners_are_restarted_one_at_a_time() {
    let mut observed = before_restart(6);
    assert!(matches!(plan(&observed).action, Some(Action::DeletePod { node: NodeId(6), .. })));
    observed.leader.as_mut().unwrap().members[1].answers = false;
    assert!(!restarts(&observed), "it may share ranges with member 2");
}

#[test]
fn a_learner_that_is_down_holds_up_restarts_until_its_ranges_have_moved() {
    let mut observed = before_restart(4);
    silence(&mut observed, NodeId(4));
    let pod = observed.objects.get_mut(&NodeId(4)).unwrap().pod.as_mut().unwrap();
    (pod.template, pod.unschedulable) = (observed.spec.template.clone(), true);
    observed.remembered.doing_millis = 600_000;
    assert_eq!(plan(&observed).action, None);
    placement(&mut observed).replicas.remove(&NodeId(4));
    assert!(matches!(plan(&observed).action, Some(Action::UpdateSet { node: NodeId(3), .. })));
}

#[test]
fn missing_copies_hold_up_restarts_but_not_for_ever() {
    let mut observed = before_restart(3);
    placement(&mut observed).short_of_copies = 1;
    assert!(!restarts(&observed));
    observed.remembered.doing_millis = 600_000;
    assert!(restarts(&observed), "the template may be the cure");

    let mut observed = split(3).observe();
    placement(&mut observed).short_of_copies = 1;
    assert_eq!(plan(&observed).doing, ["waiting until every range has all its copies"]);
    observed.leader.as_mut().unwrap().placement = None;
    assert!(!plan(&observed).settled, "a new leader does not know yet");
}

#[test]
fn a_restart_is_called_off_if_the_ranges_have_become_unsteady_since() {
    let observed = before_restart(4);
    let holds = |now: &Observed| observed.still_leads(NodeId(3), now.leader.as_ref());
    let mut short = observed.clone();
    placement(&mut short).short_of_copies = 1;
    assert!(holds(&observed) && !holds(&short));
    assert!(!holds(&with(&observed, &[1], LEADERLESS)) && !holds(&with(&observed, &[4], BEHIND)));
}

#[test]
fn the_budget_covers_all_members() {
    let mut observed = split(8).observe();
    let budget =
        |observed: &Observed| (min_available(observed), plan(observed).budget.unwrap().protects_learners);
    assert_eq!(budget(&observed), (Some(7), true));
    placement(&mut observed).short_of_copies = 1;
    assert_eq!(budget(&observed), (Some(8), true));
    assert_eq!(budget(&at_rest(8).observe()), (Some(6), false));
}

#[test]
fn a_single_copy_is_not_highly_available() {
    let mut observed = split(3).observe();
    observed.spec.replication = Some(1);
    assert_eq!(condition(&observed, Kind::NotHighlyAvailable), Some((Truth::True, "SingleCopy")));
}

#[test]
fn a_repair_that_makes_progress_is_not_overdue() {
    let (mut observed, mut memory) = (split(3).observe(), Memory::default());
    observed.recorded.available_at = Some(observed.spec.generation);
    let looks =
        [(0, 40, "Working"), (500, 30, "Working"), (1_000, 30, "Working"), (1_100, 30, "DeadlineExceeded")];
    for (at, short, reason) in looks {
        placement(&mut observed).short_of_copies = short;
        let now = seen(&observed, &mut memory, at);
        assert_eq!(condition(&now, Kind::Progressing), Some((Truth::True, reason)), "at {at} s");
        assert_eq!(condition(&now, Kind::Degraded), Some((Truth::True, "RangesShortOfCopies")));
        pass_at(&now, &mut memory, at, ends);
    }
}

#[test]
fn ranges_without_a_leader_are_an_outage_unless_they_are_electing_one() {
    let (mut observed, mut memory) = (split(3).observe(), Memory::default());
    report(&mut observed, &[2], LEADERLESS);
    assert!([0, 15].iter().all(|at| plan(&seen(&observed, &mut memory, *at)).settled), "member 2 is cut off");
    report(&mut observed, &[3], LEADERLESS);
    observed.spec.template = Template("next".to_owned());
    let mut at = |seconds| seen(&observed, &mut memory, seconds);
    assert_eq!(condition(&at(20), Kind::Available), Some((Truth::True, "Serving")));
    assert_eq!(condition(&at(30), Kind::Available), Some((Truth::False, "RangesWithoutLeader")));
    assert_eq!(plan(&at(49)).action, None);
    assert!(matches!(plan(&at(50)).action, Some(Action::UpdateSet { .. })), "the template may be the cure");
}

#[test]
fn ranges_are_counted() {
    let whole = RangeSummary { total: 80, leaderless: 0, short_of_copies: Some(0) };
    let counted = |observed: &Observed| plan(observed).ranges.unwrap();
    let mut single = at_rest(3).observe();
    assert_eq!(counted(&single), RangeSummary { total: 1, ..whole });
    silence(&mut single, NodeId(3));
    assert_eq!(counted(&single).short_of_copies, Some(1));

    let mut observed = split(4).observe();
    assert_eq!(counted(&with(&observed, &[2, 4], LEADERLESS)), RangeSummary { leaderless: 2, ..whole });
    let planned = placement(&mut observed);
    (planned.short_of_copies, planned.unavailable) = (7, 3);
    assert_eq!(counted(&observed), RangeSummary { leaderless: 3, short_of_copies: Some(7), ..whole });
    observed.leader = None;
    assert_eq!(plan(&observed).ranges, None);
}

#[test]
fn clients_are_admitted_once_the_ranges_have_their_copies() {
    let mut observed = split(3).observe();
    observed.recorded.became_available = false;
    assert!(plan(&observed).serving);
    placement(&mut observed).short_of_copies = 1;
    assert!(!plan(&observed).serving);
    placement(&mut observed).unavailable = 1;
    assert!(plan(&observed).serving, "a lost range does not keep clients from the others");
}
