//! Random events hit a cluster while the operator makes plans. Its views may be outdated or come from a deposed leader,
//! the lists of objects differ in age, and calls are repeated.

mod event;
mod regions;
mod rules;

use std::collections::VecDeque;

use operator_plan::{Action, Observed, Plan, Role, Template, plan, voters_of};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use crate::world::{BAD, CRASHING, Caches, Held, MISSPELT, World, hold};
use event::{Event, Leader, event, regional_event};

/// Number of plans in the report of a failure.
const HISTORY: usize = 8;
/// Maximum number of steps until the cluster comes to rest.
const STEPS: usize = 1_000;
/// Maximum number of steps until every member has a new template.
const STEPS_OF_A_ROLL: usize = 200;

/// An initial cluster and a sequence of events.
#[derive(Clone, Debug, Default)]
pub struct Case {
    replicas: u32,
    begun: bool,
    is_split: bool,
    zones: &'static str,
    homes: &'static str,
    regions: &'static str,
    events: Vec<Event>,
}

pub fn case() -> impl Strategy<Value = Case> {
    // A large cluster has more members to remove than fit into one call.
    let replicas = prop_oneof![40 => 1..8_u32, 1 => Just(20)];
    (replicas, any::<bool>(), vec(event(), 0..120)).prop_map(|(replicas, begun, events)| Case {
        replicas,
        begun,
        events,
        ..Case::default()
    })
}

pub fn split_case() -> impl Strategy<Value = Case> {
    case().prop_map(|case| Case { is_split: true, ..case })
}

pub fn zoned_case() -> impl Strategy<Value = Case> {
    let zones = select(&["ab", "abc", "aacb", "aaabbc", "abacad"][..]);
    (case(), any::<bool>(), zones).prop_map(|(case, is_split, zones)| Case { is_split, zones, ..case })
}

pub fn regional_case() -> impl Strategy<Value = Case> {
    let (homes, regions) = (select(&["", "a", "ab", "cbd"][..]), select(&["", "ab", "abc", "abc"][..]));
    (zoned_case(), homes, regions, vec(regional_event(), 0..120))
        .prop_map(|(case, homes, regions, events)| Case { homes, regions, events, ..case })
}

/// Whether an action removes something. Such an action is only carried out after a late look if the current state leads
/// to the same plan.
fn takes_away(action: &Action) -> bool {
    matches!(
        action,
        Action::ChangeMembers { .. }
            | Action::ScaleSet { .. }
            | Action::DeletePod { .. }
            | Action::DeleteSet { .. }
            | Action::DeleteClaim { .. }
            | Action::MarkRemoved { .. }
    )
}

/// A cluster and its operator.
struct Run {
    world: World,
    caches: Caches,
    /// The state at the last plan.
    earlier: Observed,
}

impl Run {
    fn new(replicas: u32) -> Self {
        let world = World::new(replicas);
        Self { caches: Caches::default(), earlier: world.observe(), world }
    }

    /// Runs one pass of the operator.
    fn pass(&mut self, looked_at: &Observed, performed_twice: bool) -> Result<Plan, String> {
        let planned = plan(looked_at);
        rules::of_plan(looked_at, &planned)?;
        self.world.note(looked_at);
        let Some(action) = &planned.action else { return Ok(planned) };
        if let Action::ChangeMembers { changes, .. } = action
            && !self.world.confirms_volumes(looked_at, changes)
        {
            return Ok(planned);
        }
        rules::of_action(&self.world, looked_at, action)?;
        self.world.perform(action)?;
        if performed_twice {
            self.world.perform(action)?;
        }
        Ok(planned)
    }

    /// Runs a pass that sees the current state.
    fn pass_now(&mut self, performed_twice: bool) -> Result<Plan, String> {
        let now = self.world.observe();
        let planned = plan(&now);
        rules::of_truth(&self.world, &planned)?;
        self.pass(&now, performed_twice)
    }

    fn pass_late(&mut self, performed_twice: bool) -> Held {
        let now = self.world.observe();
        // The spec and the status are read from the API server, so they are always current.
        let late =
            Observed { spec: now.spec.clone(), recorded: now.recorded.clone(), ..self.earlier.clone() };
        let action = plan(&late).action;
        if action
            .as_ref()
            .is_none_or(|action| !takes_away(action) || plan(&now).action.as_ref() == Some(action))
        {
            self.pass(&late, performed_twice)?;
        }
        self.earlier = now;
        Ok(())
    }

    fn pass_through_caches(&mut self, fresh: [bool; 3], leader: Leader, performed_twice: bool) -> Held {
        self.world.refresh(&mut self.caches, fresh);
        let mut looked_at = self.world.observe_through(&self.caches);
        match leader {
            Leader::Now => {}
            Leader::Deposed => looked_at.leader = self.world.deposed_view(),
            Leader::Unseen => looked_at.leader = None,
        }
        self.pass(&looked_at, performed_twice).map(drop)
    }

    fn happen(&mut self, event: Event) -> Held {
        match event {
            Event::Plan { performed_twice } => {
                self.earlier = self.world.observe();
                self.pass_now(performed_twice)?;
            }
            Event::PlanLate { performed_twice } => self.pass_late(performed_twice)?,
            Event::PlanThroughCaches { fresh, leader, performed_twice } => {
                self.pass_through_caches(fresh, leader, performed_twice)?;
            }
            Event::Recreate | Event::Orphan => {
                match event {
                    Event::Orphan => self.world.orphan(),
                    _ => self.world.recreate(),
                }
                self.world.refresh(&mut self.caches, [true; 3]);
                self.earlier = self.world.observe();
            }
            other => event::happen(&mut self.world, other),
        }
        Ok(())
    }

    /// Ends all disturbances from outside, and answers pending questions.
    fn calm(&mut self) {
        let world = &mut self.world;
        if [BAD, CRASHING].contains(&world.spec.template.0.as_str()) {
            world.spec.template = Template("corrected".to_owned());
        }
        world.spec.paused = false;
        world.group.is_slow = false;
        world.spec.regions.retain(|region| region != MISSPELT);
        world.lose_region(None);
    }

    /// Checks that a refused action does not block others: all existing members get the current template.
    fn go_on_without_new_volumes(&mut self) -> Held {
        self.calm();
        for _ in 0..STEPS_OF_A_ROLL {
            self.world.goes_on();
            self.pass_now(false)?;
        }
        let world = &self.world;
        let is_well =
            |node| world.is_caught_up(node) && !world.is_doomed(node) && !world.is_to_be_replaced(node);
        // Until a person has decided which cluster this will be, no member gets anything.
        let is_decided = world.recorded.cluster_id.is_some();
        let is_whole = is_decided
            && world.voters().len() % 2 == 1
            && world.members().iter().all(|(node, _)| is_well(*node));
        let is_current = |node| world.template_of(node) == Some(&world.spec.template);
        hold(!is_whole || world.members().iter().all(|(node, _)| is_current(*node)), || {
            format!("a refused action blocks a new template: {:?}", plan(&world.observe()).doing)
        })
    }

    fn come_to_rest(&mut self) -> Held {
        self.calm();
        self.world.may_create_claims = true;
        let mut last = VecDeque::new();
        for _ in 0..STEPS {
            self.world.goes_on();
            self.world.count_time_without_leader();
            let planned = self.pass_now(false)?;
            if planned.settled {
                return Ok(());
            }
            if planned.action.is_none() && self.world.recorded.cluster_id.is_none() {
                self.world.decide(true);
            }
            last.push_back(format!("{:?} {:?}", planned.action, planned.doing));
            while last.len() > HISTORY {
                last.pop_front();
            }
        }
        Err(format!("the cluster does not come to rest: {last:#?}"))
    }
}

/// Checks that the cluster matches its spec.
pub fn fulfilled(world: &World) -> Held {
    let replicas = world.spec.replicas;
    let is_decommissioning = |(node, _): &(_, _)| world.decommissioning.contains_key(node);
    hold(!world.members().iter().any(is_decommissioning), || "a member is being drained".to_owned())?;
    hold(world.repairing == 0, || "ranges are short of copies".to_owned())?;
    let copies = world.layout.replication.unwrap_or_default() as usize;
    let is_right = (voters_of(replicas.min(5))..=voters_of(replicas)).contains(&copies);
    hold(is_right || !world.is_split, || format!("{copies} copies on {replicas} members"))?;
    hold(world.members().len() == replicas as usize, || "wrong number of members".to_owned())?;
    hold(world.voters().len() == voters_of(replicas), || "wrong number of voters".to_owned())?;
    regions::fulfilled(world)?;
    let zones = world.zones_of_voters();
    let voters_in = |zone| zones.matches(zone).count();
    let most = zones.chars().map(voters_in).max().unwrap_or_default();
    for (node, role) in world.members() {
        let is_better = role == Role::Learner
            && world.spec.regions.is_empty()
            && world.zone(node).is_some_and(|zone| voters_in(zone) + 1 < most);
        hold(!is_better, || format!("the voters are in the zones {zones}, but member {node} is a learner"))?;
        hold(world.lives(node), || format!("member {node} is not running"))?;
        let template = world.template_of(node);
        hold(template == Some(&world.spec.template), || format!("wrong template of member {node}"))?;
        let set = world.object(node).and_then(|objects| objects.set.as_ref());
        let is_whole = set.is_some_and(|set| set.replicas == 1 && set.template == world.spec.template);
        hold(is_whole, || format!("wrong StatefulSet of member {node}: {set:?}"))?;
    }
    let cluster = world.recorded.cluster_id.as_ref();
    for (node, claim) in world.claims().filter(|(_, claim)| claim.cluster_id.as_ref() == cluster) {
        let member = world.members().iter().any(|(other, _)| other == node);
        hold(member != claim.removed || claim.deleting, || {
            format!("wrong state of the volume of member {node}")
        })?;
    }
    Ok(())
}

/// Checks that no event puts anything at risk, and that the cluster comes to rest once the events stop.
pub fn run(case: &Case) -> Held {
    let mut run = Run::new(case.replicas);
    (run.world.zones, run.world.homes) = (case.zones, case.homes);
    run.world.ask_for_regions(case.regions);
    if case.begun {
        run.come_to_rest()?;
    }
    run.world.is_split = case.is_split;
    for event in &case.events {
        run.happen(*event)?;
    }
    if !run.world.may_create_claims {
        run.go_on_without_new_volumes()?;
    }
    run.come_to_rest()?;
    fulfilled(&run.world)?;
    let idle = plan(&run.world.observe());
    hold(idle.action.is_none() && idle.doing.is_empty(), || {
        format!("still pending at rest: {:?}", idle.doing)
    })
}

/// Returns a pass that sees the current leader, and only the `fresh` kinds of objects as they are.
fn cached(fresh: [bool; 3]) -> Event {
    Event::PlanThroughCaches { fresh, leader: Leader::Now, performed_twice: false }
}

#[test]
fn surplus_learners_wait_for_a_voter_that_is_being_replaced() {
    let events =
        [Event::Replace(18), Event::Scale(7), Event::Wipe(2), Event::Plan { performed_twice: false }];
    run(&Case { replicas: 20, begun: true, is_split: true, events: events.into(), ..Case::default() })
        .unwrap();
}

#[test]
fn a_voter_whose_removal_has_begun_keeps_its_vote_if_the_cluster_has_been_scaled_up_since() {
    let plan = Event::Plan { performed_twice: false };
    let events = [
        &[Event::Depose, Event::NextLeaderLacksIt(true), Event::Replace(20), Event::Doom(3), Event::Scale(1)]
            [..],
        &[cached([false, true, false]), cached([false, false, true]), plan, Event::Orphan],
        &[Event::CommitsSlowly(true), Event::Wipe(3), plan, plan, Event::Damage(5), plan, plan, plan],
        // The removal of member 5 has been recorded, but its demotion is lost with the leader.
        &[Event::Scale(5), Event::Depose],
    ];
    run(&Case {
        replicas: 20,
        begun: true,
        is_split: true,
        zones: "ab",
        events: events.concat(),
        ..Case::default()
    })
    .unwrap();
}

#[test]
fn a_voter_that_was_promoted_before_an_adoption_gets_its_statefulset_back() {
    let plan = Event::Plan { performed_twice: false };
    let events = [
        &[Event::CommitsSlowly(true), Event::Doom(0), plan, plan, Event::Orphan, plan][..],
        // The deposed leader does not know that member 2 votes.
        &[Event::PlanThroughCaches { fresh: [false; 3], leader: Leader::Deposed, performed_twice: false }],
        &[Event::KillPod(0), Event::DeleteSet(1)],
    ];
    run(&Case { replicas: 4, begun: true, zones: "aacb", events: events.concat(), ..Case::default() })
        .unwrap();
}

#[test]
fn a_cluster_that_runs_on_a_deleted_claim_alone_is_adopted_and_saved() {
    let events = [
        // The only vote moves to member 2, whose claim still looks fine in the cache.
        &[Event::Regions("ba"), cached([false, false, true]), Event::Doom(1), cached([false; 3])][..],
        &[Event::Plan { performed_twice: false }, Event::Wipe(0), Event::Orphan],
    ];
    let events = events.concat();
    run(&Case { replicas: 2, begun: true, zones: "ab", regions: "ab", events, ..Case::default() }).unwrap();
}

#[test]
fn a_cluster_that_stops_beside_older_volumes_is_adopted_once_those_are_labelled() {
    let plan = Event::Plan { performed_twice: false };
    let events = [
        &[Event::Recreate, Event::Decide { adopt: false }, plan, plan, cached([true, false, false])][..],
        &[Event::GoesOn, plan, plan, plan, Event::Orphan, Event::GoesOn],
        // Its only member stops before the operator has seen the decision.
        &[Event::Decide { adopt: true }, Event::DeleteSet(0)],
    ];
    run(&Case { replicas: 3, begun: true, zones: "ab", events: events.concat(), ..Case::default() }).unwrap();
}

#[test]
fn a_new_cluster_does_not_inherit_the_repairs_of_a_deleted_one() {
    let plan = Event::Plan { performed_twice: false };
    let events = [
        &[Event::Orphan, plan, plan, plan, Event::Retention(false)][..],
        &[plan; 7],
        &[Event::Damage(0), cached([false; 3]), Event::Recreate, plan, plan, plan, Event::GoesOn],
        &[plan, plan, plan, Event::Template(0), plan, plan],
    ];
    run(&Case { replicas: 4, begun: true, is_split: true, events: events.concat(), ..Case::default() })
        .unwrap();
}

#[test]
fn a_volume_that_was_just_discarded_is_not_chosen_to_bootstrap_the_cluster() {
    let plan = Event::Plan { performed_twice: false };
    let events = [
        &[Event::Regions("a"), plan, plan, Event::Regions(""), Event::LoseRegion(Some("a"))][..],
        &[cached([true, false, false]), Event::GoesOn, plan],
        // The pod starts after all, and the cache of claims has not seen the deletion.
        &[Event::LoseRegion(None), cached([false, true, true])],
    ];
    run(&Case { replicas: 1, zones: "ab", events: events.concat(), ..Case::default() }).unwrap();
}

#[test]
fn learners_that_are_down_do_not_block_their_own_replacement() {
    let plan = Event::Plan { performed_twice: false };
    let events = [
        &[Event::Damage(0), Event::Depose, Event::Scale(1)][..],
        &[plan; 7],
        &[Event::Template(0), Event::DeleteSet(2), plan, Event::Orphan, plan, Event::KillPod(8)],
        // Two learners get the bad image. Their claims are deleted, so their pods are not restarted.
        &[Event::Doom(0), plan, Event::GoesOn, Event::Doom(2), Event::KillPod(0), Event::Doom(3)],
        &[Event::Scale(4)],
    ];
    let events = events.concat();
    run(&Case { replicas: 6, begun: true, is_split: true, zones: "ab", events, ..Case::default() }).unwrap();
}

#[test]
fn a_member_is_not_restarted_for_a_discarded_claim_in_the_cache() {
    let plan = Event::Plan { performed_twice: false };
    let events = [
        &[plan, plan, Event::LoseRegion(Some("a")), plan, Event::GoesOn, Event::Regions(""), plan][..],
        &[cached([true, false, false]), Event::GoesOn, plan, Event::GoesOn, plan, plan, plan],
        // The cluster has been bootstrapped on a second claim, but the cache still shows the first.
        &[cached([false, false, true])],
    ];
    let events = events.concat();
    run(&Case { replicas: 1, zones: "ab", regions: "ab", events, ..Case::default() }).unwrap();
}
