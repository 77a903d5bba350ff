//! The state of a plan in the making.

use crate::gauge::Measure;
use crate::goal::Goal;
use crate::group::Group;
use crate::sites::{Sites, Standing};
use crate::targets::Targets;
use crate::{Cluster, Move, MoveStep, Plan, Reason, Rule, leavers};

/// The cluster as it will be once all moves that have been decided so far have ended.
pub(crate) struct Planner<'a> {
    pub goal: Goal,
    pub rules: &'a [Rule],
    pub sites: Sites,
    pub groups: Vec<Group<'a>>,
    pub targets: Targets,
    /// The most urgent reason for which a copy waits. Copies for lesser reasons do not overtake it.
    waiting: Option<Reason>,
    /// Each with the number of live voters of its range.
    moves: Vec<(Move, usize)>,
    bytes_to_copy: u64,
}

impl<'a> Planner<'a> {
    pub fn new(cluster: &'a Cluster) -> Self {
        let mut sites = Sites::new(cluster);
        let goal = Goal::new(cluster.replication, &sites);
        let mut groups: Vec<_> =
            cluster.ranges.iter().map(|range| Group::new(range, &sites, goal, cluster.least_bytes)).collect();
        sites.weigh(&groups, cluster.least_load);
        groups.iter().filter(|group| group.is_available()).for_each(|group| sites.book_learners(group));
        leavers::choose(&mut groups, &mut sites, goal);
        let targets = Targets::new(&sites, Measure::Space);
        Self {
            goal,
            rules: &cluster.rules,
            sites,
            groups,
            targets,
            waiting: None,
            moves: Vec::new(),
            bytes_to_copy: 0,
        }
    }

    /// A silent node is most likely restarting, and that must move nothing.
    pub fn may_balance(&self) -> bool {
        !self.goal.lacks_nodes() && self.sites.iter().all(|site| site.standing != Standing::Silent)
    }

    /// Hands out a step, unless the range is held.
    pub fn take_step(&mut self, at: usize, step: MoveStep, reason: Reason) {
        let group = &mut self.groups[at];
        group.is_moving = true;
        if !group.range.is_held {
            self.moves.push((Move { range: group.range.id, step, reason }, group.live_voters));
        }
    }

    pub fn count_copies(&mut self, at: usize, copies: usize) {
        let bytes = self.groups[at].range.bytes.saturating_mul(copies as u64);
        self.bytes_to_copy = self.bytes_to_copy.saturating_add(bytes);
    }

    /// Decides on a new replica, in place of the one on `source`. The copy begins now if it can. If not, it
    /// still counts: sending it to a worse node that happens to be free would mean moving it twice.
    pub fn copy(&mut self, at: usize, source: Option<usize>, target: usize, reason: Reason) {
        let group = &self.groups[at];
        let has_slots = self.sites.can_receive(target, group, reason) && self.sites.can_send(group, reason);
        let has_turn = reason.is_urgent() || self.waiting.is_none_or(|waiting| waiting >= reason);
        if has_slots && has_turn && !group.is_moving {
            self.sites.book_transfer(group, target);
            self.take_step(at, MoveStep::Add(self.sites[target].id), reason);
        } else {
            self.waiting = Some(self.waiting.map_or(reason, |waiting| waiting.min(reason)));
        }
        self.count_copies(at, 1);

        let group = &mut self.groups[at];
        group.is_moving = true;
        group.homes.push(target);
        self.targets.update(&mut self.sites, target, |site| {
            site.room = site.room.saturating_sub(group.range.stored_bytes);
            site.charge(group);
        });
        if let Some(source) = source {
            group.homes.retain(|&home| home != source);
            self.targets.update(&mut self.sites, source, |site| site.discharge(group));
        }
    }

    pub fn finish(mut self) -> Plan {
        self.moves.sort_by_key(|&(next, live_voters)| (next.reason, live_voters));
        let rules = self.judge_rules();
        let moves = self.moves.into_iter().map(|(next, _)| next).collect();
        let mut plan = Plan { moves, rules, bytes_to_copy: self.bytes_to_copy, ..Plan::default() };
        for group in &self.groups {
            plan.short_of_copies += usize::from(group.live_voters < self.goal.replication);
            plan.unavailable += usize::from(!group.is_available());
            plan.moving += usize::from(group.is_moving);
            plan.blocked += usize::from(group.is_blocked);
        }
        plan
    }
}
