//! The leader's answer to whether a member may go now.

use operator_plan::{Action, Budget, Change, Kind, NodeId, Observed, Role, Tolerance, Truth, plan};

use crate::common::{at_rest, condition, min_available, placement, pod_of, silence, split};
use crate::ranges::{before_restart, restarts};

/// Returns the same state, in which the leader needs these members.
fn needing(observed: &Observed, nodes: &[u64]) -> Observed {
    let mut observed = observed.clone();
    let needed = nodes.iter().copied().map(NodeId).collect();
    observed.leader.as_mut().unwrap().tolerance = Some(Tolerance { needed, ..Tolerance::default() });
    observed
}

#[test]
fn a_cluster_that_needs_a_member_is_not_ready_and_allows_no_eviction() {
    for (world, protects_learners) in [(at_rest(3), false), (split(3), true)] {
        let budget = Budget { min_available: 3, protects_learners, protects_unready: false };
        assert_eq!(min_available(&needing(&world.observe(), &[])), Some(2));
        let mut observed = needing(&world.observe(), &[1, 2]);
        assert_eq!(condition(&observed, Kind::Ready), Some((Truth::False, "Changing")));
        assert_eq!(plan(&observed).budget, Some(budget));
        pod_of(&mut observed, NodeId(3)).ready = false;
        assert_eq!(plan(&observed).budget, Some(budget), "member 3 may go");
        pod_of(&mut observed, NodeId(2)).ready = false;
        assert_eq!(plan(&observed).budget, Some(Budget { protects_unready: true, ..budget }));
    }
}

#[test]
fn a_member_that_is_needed_is_never_restarted() {
    let planned = needing(&before_restart(3), &[]);
    let mut observed = needing(&planned, &[1, 2, 3]);
    assert!(restarts(&planned) && !restarts(&observed));
    assert!(!planned.still_leads(NodeId(3), observed.leader.as_ref()), "it has become needed since the plan");
    observed.remembered.doing_millis = 600_000;
    assert!(!restarts(&observed), "however long it takes");

    let set = observed.objects.get_mut(&NodeId(3)).unwrap().set.as_mut().unwrap();
    set.template.0 = "earlier".to_owned();
    let action = plan(&observed).action;
    assert!(matches!(action, Some(Action::UpdateSet { node: NodeId(3), .. })), "a person may delete its pod");
}

#[test]
fn single_copies_hold_up_nothing() {
    assert!(restarts(&needing(&before_restart(1), &[1])));
    assert!(plan(&needing(&at_rest(2).observe(), &[1])).settled);
    let mut world = split(3);
    (world.spec.replication, world.layout.replication) = (Some(1), Some(1));
    let observed = needing(&world.observe(), &[1, 2, 3]);
    assert!(plan(&observed).settled);
    assert_eq!(min_available(&observed), Some(2));
}

/// Returns five members. A range has its copies on members 3, 4 and 5, of which 4 is silent and 5 has lost its volume.
fn without_majority() -> Observed {
    let mut observed = needing(&split(5).observe(), &[3, 4, 5]);
    [4, 5].into_iter().for_each(|node| silence(&mut observed, NodeId(node)));
    observed.objects.get_mut(&NodeId(5)).unwrap().claim = None;
    placement(&mut observed).unavailable = 1;
    observed.remembered.leaderless_ranges_millis = 20_000;
    observed
}

#[test]
fn a_lost_member_stays_while_a_range_has_no_majority_without_it() {
    let removal = |observed: &Observed| match plan(observed).action {
        Some(Action::ChangeMembers { changes, gone, .. }) => Some((changes, gone)),
        _ => None,
    };
    let mut observed = without_majority();
    assert_eq!(removal(&observed), Some((vec![Change::Remove(NodeId(5))], false)), "it only departs");

    let view = observed.leader.as_mut().unwrap();
    view.members[4].role = Role::Learner;
    view.layout.as_mut().unwrap().decommissioning = vec![NodeId(5)];
    assert!(matches!(plan(&observed).action, Some(Action::Reserve { .. })), "the replacement does not wait");
    let mut waiting = observed.clone();
    waiting.spec.replicas = 4;
    waiting.leader.as_mut().unwrap().layout.as_mut().unwrap().replication = Some(3);
    waiting.leader.as_mut().unwrap().members[3].role = Role::Learner;
    let doing = plan(&waiting).doing.concat();
    assert!(doing.contains("member 5 has lost its disk, but is not removed"), "{doing}");

    assert_eq!(removal(&needing(&observed, &[3, 4])), Some((vec![Change::Remove(NodeId(5))], true)));
}

#[test]
fn a_range_whose_disks_are_lost_needs_a_person() {
    let mut observed = without_majority();
    assert_eq!(condition(&observed, Kind::DataLost), Some((Truth::False, "NotLost")), "member 4 may return");
    observed.objects.get_mut(&NodeId(4)).unwrap().claim = None;
    assert_eq!(condition(&observed, Kind::DataLost), Some((Truth::True, "RangeDisksGone")));
    assert_eq!(condition(&observed, Kind::Stalled), Some((Truth::True, "RangeDisksGone")));
}

#[test]
fn a_member_that_is_needed_for_ever_does_not_hold_up_the_others() {
    let mut observed = needing(&before_restart(5), &[5]);
    assert_eq!(plan(&observed).action, None);
    observed.remembered.doing_millis = 600_000;
    assert_eq!(
        plan(&observed).action.map(|action| matches!(action, Action::UpdateSet { node: NodeId(4), .. })),
        Some(true)
    );
}
