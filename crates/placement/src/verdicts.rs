//! Judges how far each rule is followed.

use crate::group::Group;
use crate::planner::Planner;
use crate::sites::{Site, Standing};
use crate::{Obstacle, Rule, RuleState, RuleStatus, needed_regions};

impl Planner<'_> {
    /// Returns the status of each rule. This comes last, because it depends on which ranges move.
    pub fn judge_rules(&self) -> Vec<RuleStatus> {
        let status = |rule| {
            let state = self.lack_of_nodes(rule).map_or(RuleState::Met, RuleState::Unmet);
            RuleStatus { state, ..RuleStatus::default() }
        };
        let mut all: Vec<_> = self.rules.iter().map(status).collect();
        let may_balance = self.may_balance();
        for group in &self.groups {
            let Some(at) = group.range.rule.filter(|at| *at < all.len()) else { continue };
            let (status, state) = (&mut all[at], self.state_of(group, &self.rules[at], may_balance));
            if state > status.state {
                status.state = state;
            }
            let live: Vec<_> =
                self.voters(group).filter(|site| site.is_live).map(|site| self.region(site)).collect();
            for region in needed_regions(group.voters, &live) {
                if !status.needed_regions.contains(region) {
                    status.needed_regions.insert(region.to_owned());
                }
            }
        }
        all
    }

    /// Returns each region of a rule with the copies that it should have of a range.
    fn wanted<'r>(&self, rule: &'r Rule) -> impl Iterator<Item = (&'r String, usize)> {
        rule.quotas(self.goal.replication).chain(rule.readers.iter().map(|region| (region, 1)))
    }

    fn lack_of_nodes(&self, rule: &Rule) -> Option<Obstacle> {
        self.wanted(rule).find_map(|(region, needs)| {
            let has = self.fit_in(region, self.sites.iter());
            (has < needs).then(|| Obstacle::TooFewNodes { region: region.clone(), has, needs })
        })
    }

    fn state_of(&self, group: &Group, rule: &Rule, may_balance: bool) -> RuleState {
        let learners = || group.range.learners.iter().filter_map(|id| self.sites.find(*id));
        let copies = || self.voters(group).chain(learners().map(|index| &self.sites[index]));
        let is_placed = rule
            .quotas(self.goal.replication)
            .all(|(region, quota)| self.fit_in(region, self.voters(group)) >= quota)
            && self.voters(group).all(|site| rule.regions.iter().any(|region| region == self.region(site)))
            && rule.readers.iter().all(|region| self.fit_in(region, copies()) > 0);
        let rank = |site: &Site| rule.rank(self.region(site));
        let best = self.voters(group).filter(|site| site.standing == Standing::Sound).map(rank).min();
        let leader = self.sites.find(group.range.leader).map(|index| rank(&self.sites[index]));
        if !group.is_available() {
            RuleState::Unmet(Obstacle::NoMajority)
        } else if !is_placed && (group.is_moving || group.range.is_held) || group.feeds_readers(&self.sites) {
            RuleState::MovingCopies
        } else if !is_placed {
            RuleState::Unmet(if may_balance { Obstacle::NoRoom } else { Obstacle::MovesWait })
        } else if best.is_some_and(|best| leader.is_none_or(|leader| leader > best)) {
            RuleState::MovingLeaders
        } else {
            RuleState::Met
        }
    }

    fn voters(&self, group: &Group) -> impl Iterator<Item = &Site> {
        group.range.voters.iter().filter_map(|id| self.sites.find(*id)).map(|index| &self.sites[index])
    }

    fn region(&self, site: &Site) -> &str {
        self.sites.regions.name(site.region)
    }

    fn fit_in<'s>(&self, region: &str, sites: impl Iterator<Item = &'s Site>) -> usize {
        sites.filter(|site| site.standing.is_fit() && self.region(site) == region).count()
    }
}
