//! Regions: what a seed draws for them, their loss, and what has to hold once the cluster is at rest.

use operator_plan::{Kind, NodeId, Rule, RuleReport, RuleState, Spec};
use raft::Configuration;
use store::command::layout;
use store::store::{self as node, NodeStatus};

use super::coverage::Mark;
use super::objects::Status;
use super::world::World;
use crate::kit::{Rng, Violation};
use crate::nodes::plan::Plan;

/// The regions that have machines.
const ALL: [&str; 3] = ["x", "y", "z"];
/// How many of 1,000 clusters have regions.
const REGIONAL: u64 = 300;

/// Something that happens to the regions.
#[derive(Clone, Debug)]
pub enum RegionEvent {
    /// The user sets the regions of the spec, and the rules.
    Ask(Vec<String>, Vec<Rule>),
    /// All machines of a region go down, with their disks intact.
    Lose(&'static str),
    /// They come back.
    Return,
    /// They come back, but take no new members. The user takes the region out of the spec.
    Close,
}

/// The regions that lack machines.
#[derive(Debug, Default)]
pub struct Outages {
    lost: Option<&'static str>,
    closed: Option<&'static str>,
}

/// Draws the events of a seed, with their times. Most seeds have none.
pub fn draw(seed: u64, plan: &Plan) -> Vec<(u64, RegionEvent)> {
    let rng = &mut Rng::new(seed, 21);
    if !rng.per_mille(REGIONAL) {
        return Vec::new();
    }
    let ask = |rng: &mut Rng| {
        let mut regions = ALL.map(str::to_owned).to_vec();
        rng.shuffle(&mut regions);
        regions.truncate(rng.pick(&[2, 3, 3]));
        // The bounds of a rule split the cluster, which only some plans are ready for.
        let rule = Rule { prefix: b"b".to_vec(), regions: regions[1..].to_vec(), ..Rule::default() };
        RegionEvent::Ask(regions, Vec::from_iter((plan.splits && rng.coin()).then_some(rule)))
    };
    // Some clusters get their regions while they run.
    let mut events = vec![(rng.pick(&[0, 0, plan.end / 4]), ask(rng))];
    if rng.coin() {
        events.push((rng.range(plan.end / 4, plan.end / 2), ask(rng)));
    }
    let lost_at = rng.range(plan.end / 8, plan.end / 2);
    let end = if rng.coin() { RegionEvent::Return } else { RegionEvent::Close };
    events.extend([
        (lost_at, RegionEvent::Lose(rng.pick(&ALL))),
        (rng.range(plan.end / 2 + 1, plan.end - 1), end),
    ]);
    events
}

impl World {
    /// Returns the region of the machines that the pod of a member can run on.
    pub(super) fn region(&self, node: NodeId) -> String {
        let assigned = self.claims.get(node).and_then(|claim| claim.object.region.clone());
        assigned.unwrap_or_else(|| ALL[(node.0 % self.draw.zones) as usize].to_owned())
    }

    /// Whether a machine takes the pod of a member.
    pub(super) fn has_machine(&self, node: NodeId) -> bool {
        let (region, Outages { lost, closed }) = (self.region(node), &self.outages);
        let is_new = self.claims.get(node).is_some_and(|claim| claim.object.region.is_some())
            && !self.volumes.contains_key(&node);
        let region = Some(region.as_str());
        *lost != region && !(is_new && *closed == region)
    }

    pub(super) fn change_regions(&mut self, event: RegionEvent) -> Result<(), Violation> {
        self.note([6, 0, 0], || format!("{event:?}"));
        match event {
            RegionEvent::Ask(regions, rules) => {
                self.edit_spec(|spec| (spec.regions, spec.rules) = (regions, rules));
                self.hit(Mark::Regions);
            }
            RegionEvent::Lose(region) => {
                self.outages.lost = Some(region);
                let pods = self.pods.list().keys().copied();
                for node in pods.filter(|node| self.region(*node) == region).collect::<Vec<_>>() {
                    self.stop(node)?;
                    self.pods.delete(node);
                    self.reconcile_soon(node);
                    self.hit(Mark::RegionLost);
                }
            }
            RegionEvent::Return => self.outages.lost = None,
            RegionEvent::Close => {
                self.outages.closed = self.outages.lost.take();
                let closed = self.outages.closed;
                self.edit_spec(|spec| {
                    spec.regions.retain(|region| Some(region.as_str()) != closed);
                    spec.rules.retain(|rule| rule.regions.iter().all(|region| spec.regions.contains(region)));
                });
            }
        }
        Ok(())
    }

    /// Returns how the regions of the cluster differ from the spec: in its rules, in its voters, or in its leader.
    pub(super) fn wrong_regions(
        &self,
        spec: &Spec,
        members: &Configuration,
        status: &Status,
    ) -> Option<String> {
        let leader = self.leader_status()?;
        let Some(told) = regions(&leader) else {
            return Some("the cluster does not know regions".to_owned());
        };
        let system = Rule { regions: spec.regions.clone(), ..Rule::default() };
        let region = |node: raft::NodeId| self.region(NodeId(node.0));
        let located = members.members.keys().map(|node| (NodeId(node.0), region(*node)));
        if told.rules != [&[system], &spec.rules[..]].concat() || told.members != located.collect() {
            return Some(format!("the cluster has {told:?}, but the spec is {spec:?}"));
        }
        let place = |node| spec.regions.iter().position(|wanted| *wanted == region(node));
        let cost = |node, old| {
            let beside = members.voters().filter(|voter| *voter != old && region(*voter) == region(node));
            place(node).map_or((usize::MAX, 0), |place| (beside.count(), place))
        };
        for new in members.members.keys().copied().filter(|node| !members.is_voter(*node)) {
            if let Some(old) = members.voters().find(|old| cost(new, *old) < cost(*old, *old)) {
                return Some(format!("{new} should vote in place of {old}: {told:?}"));
            }
        }
        if members.voters().filter_map(place).min() != place(leader.first?.raft.node) {
            return Some(format!("the leader is not in the first region with a voter: {told:?}"));
        }
        let is_met = told.reports.iter().all(|report| report.state == RuleState::Met);
        (super::rules::holds(status, Kind::Placed) != is_met)
            .then(|| format!("the cluster reports {:?}, but the status is {status:?}", told.reports))
    }
}

/// Converts what a leader knows about regions.
pub fn regions(status: &NodeStatus) -> Option<operator_plan::Regions> {
    let told = status.shown_layout()?.regions;
    let rules = told.rules().iter().map(|(prefix, rule)| Rule {
        prefix: prefix.to_vec(),
        regions: rule.places.regions.clone(),
        readers: rule.places.readers.clone(),
        local: rule.is_local,
    });
    let reports = status.rules.iter().map(|(prefix, status)| RuleReport {
        prefix: prefix.to_vec(),
        state: match &status.state {
            node::RuleState::Met => RuleState::Met,
            node::RuleState::Unmet(why) => RuleState::Unmet(why.to_string()),
            _ => RuleState::Moving,
        },
        needed_regions: status.needed_regions.iter().cloned().collect(),
    });
    Some(operator_plan::Regions {
        members: told.members().iter().map(|(node, region)| (NodeId(node.0), region.clone())).collect(),
        rules: rules.collect(),
        reports: reports.collect(),
    })
}

/// Converts a change for the nodes.
pub fn change(change: operator_plan::RegionsChange) -> layout::RegionsChange {
    let set = change.rules.into_iter().map(|Rule { prefix, regions, readers, local }| {
        (prefix.into(), Some(layout::Rule { places: layout::Places { regions, readers }, is_local: local }))
    });
    layout::RegionsChange {
        members: change.members.into_iter().map(|(node, region)| (raft::NodeId(node.0), region)).collect(),
        rules: set.chain(change.removed_rules.into_iter().map(|prefix| (prefix.into(), None))).collect(),
    }
}
