//! Clusters that have been split into ranges.

use planner::{
    Action, Change, Kind, Memory, NodeId, Observed, RangeSummary, Ranges, ReportedState, Role, Template,
    Truth, plan,
};

use crate::common::{at_rest, comes_to_rest_by, condition, silence};
use crate::passes::{before, ends, pass_at, seen};
use crate::world::{RANGES, World};

fn split(replicas: u32) -> World {
    let mut world = at_rest(replicas);
    world.is_split = true;
    world
}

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

const ADAPTING: Ranges = Ranges { adapting: 1, ..RANGES };
const BEHIND: Ranges = Ranges { behind: 20, ..RANGES };
const LEADERLESS: Ranges = Ranges { leaderless: 2, ..RANGES };

fn changes(observed: &Observed) -> Vec<Change> {
    match plan(observed).action {
        Some(Action::ChangeMembers { changes, .. }) => changes,
        _ => Vec::new(),
    }
}

fn before_promotion() -> Observed {
    let mut world = split(3);
    (world.spec.replicas, world.spec.generation) = (5, 2);
    before(world, "change-members").0
}

/// Returns the state in which the pod of the last member is about to be restarted.
fn before_restart(replicas: u32) -> Observed {
    let mut world = split(replicas);
    world.spec.template = Template("next".to_owned());
    before(world, "delete-pod").0
}

#[test]
pub fn a_member_that_lacks_ranges_is_not_counted_on() {
    for lacking in [BEHIND, Ranges { has_all_keys: false, ..RANGES }] {
        assert_eq!(plan(&with(&before_promotion(), &[4], lacking)).action, None);
        let action = plan(&with(&before_restart(3), &[2], lacking)).action;
        assert!(
            matches!(action, Some(Action::UpdateSet { node: NodeId(2), .. })),
            "it goes first: {action:?}"
        );
        assert_eq!(plan(&with(&before_restart(3), &[1, 2], lacking)).action, None);
        let observed = with(&split(3).observe(), &[1], lacking);
        assert_eq!(condition(&observed, Kind::Ready), Some((Truth::False, "Changing")));
        assert_eq!(condition(&observed, Kind::Degraded), Some((Truth::True, "MembersDown")));
    }
}

#[test]
pub fn planned_changes_wait_until_the_ranges_have_followed() {
    let mut shrinks = split(5);
    shrinks.spec.replicas = 3;
    for observed in
        [before_promotion(), before_restart(3), before_restart(4), shrinks.observe(), split(3).observe()]
    {
        let planned = plan(&with(&observed, &[1], ADAPTING));
        assert_eq!((planned.action, planned.settled), (None, false));
        assert_eq!(planned.doing.concat().matches("has followed").count(), 1, "{:?}", planned.doing);
    }
}

#[test]
fn a_restart_is_called_off_if_a_range_has_lost_its_leader_since() {
    let observed = before_restart(3);
    assert!(observed.still_leads(NodeId(3), observed.leader.as_ref()));
    assert!(!observed.still_leads(NodeId(3), with(&observed, &[1], LEADERLESS).leader.as_ref()));
}

#[test]
fn ranges_that_never_follow_do_not_block_their_cure() {
    let mut observed = with(&before_restart(3), &[1], ADAPTING);
    assert!(matches!(plan(&with(&observed, &[3], BEHIND)).action, Some(Action::DeletePod { .. })));
    observed.remembered.doing_millis = 600_000;
    assert!(matches!(plan(&observed).action, Some(Action::DeletePod { .. })));

    let mut observed = with(&split(5).observe(), &[1], ADAPTING);
    observed.spec.replicas = 3;
    assert_eq!(changes(&with(&observed, &[2], BEHIND)), [Change::Remove(NodeId(2))]);
    silence(&mut observed, NodeId(3));
    assert_eq!(changes(&observed), [Change::Remove(NodeId(3))]);
}

#[test]
fn voters_stay_while_those_that_would_be_left_lack_ranges() {
    let mut observed = with(&split(3).observe(), &[1], BEHIND);
    observed.spec.replicas = 1;
    assert_eq!(plan(&observed).action, None);
}

#[test]
fn a_removal_that_was_left_half_done_is_completed_for_the_same_member() {
    let mut world = split(5);
    world.spec.replicas = 3;
    world.perform(&plan(&world.observe()).action.unwrap()).unwrap();
    assert!(world.members().contains(&(NodeId(5), Role::Learner)));
    assert!(comes_to_rest_by(&mut world, |planned| {
        let Some(Action::ChangeMembers { changes, .. }) = &planned.action else { return };
        assert!(changes.iter().all(|change| matches!(change, Change::Remove(NodeId(4 | 5)))), "{changes:?}");
    }));
    assert_eq!(world.voters(), [1, 2, 3].map(NodeId));
}

#[test]
pub fn a_removal_that_waits_for_the_ranges_blocks_no_repair() {
    let lose = |observed: &mut Observed, node| {
        observed.objects.get_mut(&NodeId(node)).unwrap().report.as_mut().unwrap().state =
            ReportedState::LostDisk;
    };
    // The leader has demoted member 2, and has not noticed yet that it is silent.
    let half_removed = |replicas| {
        let mut observed = with(&split(replicas).observe(), &[1], ADAPTING);
        lose(&mut observed, 2);
        observed.leader.as_mut().unwrap().members[1].role = Role::Learner;
        observed
    };
    assert_eq!(changes(&half_removed(3)), [Change::Remove(NodeId(2))]);
    assert_eq!(changes(&half_removed(4)), [Change::Promote(NodeId(4))]);
    let mut observed = half_removed(5);
    lose(&mut observed, 4);
    assert_eq!(changes(&observed), [Change::Remove(NodeId(4))]);
}

#[test]
pub fn a_learner_that_copies_ranges_is_neither_down_nor_overdue() {
    let (mut observed, mut memory) = (before_promotion(), Memory::default());
    let looks =
        [(0, 40, "Working"), (500, 30, "Working"), (1_000, 35, "Working"), (1_100, 30, "DeadlineExceeded")];
    for (at, behind, reason) in looks {
        report(&mut observed, &[4], Ranges { behind, ..RANGES });
        let now = seen(&observed, &mut memory, at);
        assert_eq!(condition(&now, Kind::Progressing), Some((Truth::True, reason)), "at {at} s");
        assert_eq!(condition(&now, Kind::Degraded), Some((Truth::False, "AllMembersServe")));
        let share = format!("copied {} % of the ranges", 100 - 2 * behind);
        assert!(plan(&now).doing.concat().contains(&share), "{:?}", plan(&now).doing);
        pass_at(&now, &mut memory, at, ends);
    }
}

#[test]
fn ranges_without_a_leader_are_an_outage_unless_they_are_electing_one() {
    let (mut observed, mut memory) = (split(3).observe(), Memory::default());
    report(&mut observed, &[1, 2], LEADERLESS);
    assert!(plan(&seen(&observed, &mut memory, 0)).settled, "member 3 knows their leaders");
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
    let whole = RangeSummary { total: 50, leaderless: 0, short_of_copies: 0, adapting: 0 };
    let counted = |observed: &Observed| plan(observed).ranges.unwrap();
    assert_eq!(counted(&at_rest(3).observe()), RangeSummary { total: 1, ..whole });
    let mut observed = split(4).observe();
    assert_eq!(counted(&with(&observed, &[4], BEHIND)), whole, "learners do not count");
    assert_eq!(counted(&with(&observed, &[2], BEHIND)), RangeSummary { short_of_copies: 20, ..whole });
    assert_eq!(counted(&with(&observed, &[1], ADAPTING)), RangeSummary { adapting: 1, ..whole });
    assert_eq!(counted(&with(&observed, &[1, 2, 3, 4], LEADERLESS)), RangeSummary { leaderless: 2, ..whole });
    silence(&mut observed, NodeId(3));
    assert_eq!(counted(&observed), RangeSummary { short_of_copies: 50, ..whole });
    observed.leader = None;
    assert_eq!(plan(&observed).ranges, None);
}
