//! Keeps the rules of the cluster equal to the spec, and tells it the regions of its members.

use std::collections::BTreeMap;

use super::{Regions, RegionsChange, Rule};
use crate::action::Action;
use crate::members::Members;
use crate::observed::{MemberView, Observed, Spec};
use crate::plan::Step;

pub(crate) fn step(observed: &Observed, members: &Members<'_>) -> Step {
    let Some(told) = members.changeable().and(observed.told()) else { return Step::Done };
    let Some(change) = change(observed, members, told) else { return Step::Done };
    let what = match change.rules.is_empty() && change.removed_rules.is_empty() {
        true => "the regions of its members",
        false => "the rules for regions",
    };
    Step::Act(Action::SetRegions(change), format!("telling the cluster {what}"))
}

/// Returns what the cluster has yet to be told, if anything. Like split keys, rules that the spec lacks are removed.
pub(super) fn change(observed: &Observed, members: &Members<'_>, told: &Regions) -> Option<RegionsChange> {
    let moved = |member: &MemberView| {
        let region = observed.region(member.node);
        (region != told.members.get(&member.node)).then(|| (member.node, region.cloned().unwrap_or_default()))
    };
    let wanted = rules(&observed.spec);
    let is_foreign = |rule: &&Rule| !wanted.contains_key(&rule.prefix);
    let change = RegionsChange {
        members: members.iter().filter_map(moved).collect(),
        removed_rules: told.rules.iter().filter(is_foreign).map(|rule| rule.prefix.clone()).collect(),
        rules: wanted.into_values().filter(|rule| !told.rules.contains(rule)).collect(),
    };
    (change != RegionsChange::default()).then_some(change)
}

/// Returns the rules of the spec by their prefixes, including the system rule.
fn rules(spec: &Spec) -> BTreeMap<Vec<u8>, Rule> {
    let system = Rule { regions: spec.regions.clone(), ..Rule::default() };
    let all = spec.rules.iter().cloned().chain((!spec.regions.is_empty()).then_some(system));
    all.map(|rule| (rule.prefix.clone(), rule)).collect()
}
