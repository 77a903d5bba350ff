//! The condition `Placed`: whether members and ranges are in the regions that the spec asks for.

use std::collections::BTreeSet;

use super::{Regions, RuleReport, RuleState, assign, tell};
use crate::conditions::{Condition, Kind, Truth, join, unknown};
use crate::ids::NodeId;
use crate::members::Members;
use crate::mutant::{Mutant, planted};
use crate::observed::Observed;

const LABEL: &str = "topology.kubernetes.io/region";

/// Returns the condition. Only a cluster with regions has it.
pub(crate) fn condition(observed: &Observed, members: &Members<'_>) -> Option<Condition> {
    if observed.spec.regions.is_empty() {
        return None;
    }
    let of_machines = stranded(observed).or_else(|| unlabelled(observed, members));
    Some(of_machines.unwrap_or_else(|| match members.view.map(|view| &view.regions) {
        None => unknown(Kind::Placed),
        Some(None) => {
            not("NeedsUpgrade", "some members run a version without regions: upgrade spec.image".to_owned())
        }
        Some(Some(told)) if tell::change(observed, members, told).is_some() => {
            not("Moving", "the cluster has yet to learn the rules, or the regions of its members".to_owned())
        }
        Some(Some(told)) => of_rules(told),
    }))
}

fn not(reason: &'static str, message: String) -> Condition {
    Condition { kind: Kind::Placed, status: Truth::False, reason, message }
}

fn stranded(observed: &Observed) -> Option<Condition> {
    let mut new =
        observed.objects.iter().filter(|(_, all)| all.claim.as_ref().is_some_and(|claim| claim.unused));
    let (node, region) = new.find_map(|(node, objects)| Some((node, assign::stranded(objects)?)))?;
    let message = format!(
        "no machine in region {region} takes new member {node} yet: if that lasts, add one with the label \
         {LABEL}={region}, or take the region out of spec.regions"
    );
    Some(not("NoMachine", message))
}

fn unlabelled(observed: &Observed, members: &Members<'_>) -> Option<Condition> {
    let has_machine = |node| observed.objects.get(node).is_some_and(|all| all.machine_region.is_some());
    let nodes: Vec<NodeId> = (members.iter().map(|member| &member.node))
        .filter(|node| has_machine(*node) && observed.region(**node).is_none())
        .copied()
        .collect();
    let message = format!(
        "the label {LABEL} of the machine of member {} is missing or cannot be read: set it and let the operator list \
         nodes, or replace the member",
        join(&nodes)
    );
    (!nodes.is_empty()).then(|| not("RegionUnknown", message))
}

fn of_rules(told: &Regions) -> Condition {
    let unmet = |report: &RuleReport| match &report.state {
        // The advice of the leader is for clusters without an operator.
        RuleState::Unmet(why) if report.prefix.is_empty() => Some(format!(
            "spec.regions is not met: {why} (the operator moves the votes, and adds members to a region when \
             spec.replicas is raised or one is replaced)"
        )),
        RuleState::Unmet(why) => Some(format!("{} is not met: {why}", name(report))),
        RuleState::Met | RuleState::Moving => None,
    };
    let unmet: Vec<String> = told.reports.iter().filter_map(unmet).collect();
    if !unmet.is_empty() && !planted(Mutant::UnmetRuleUnreported) {
        return not("RuleUnmet", unmet.join("; "));
    }
    if let Some(moving) = told.reports.iter().find(|report| report.state == RuleState::Moving) {
        return not("Moving", format!("ranges are moving to meet {}", name(moving)));
    }
    if !told.rules.iter().all(|rule| told.reports.iter().any(|report| report.prefix == rule.prefix)) {
        let message = "the leader has not planned the places of the ranges yet".to_owned();
        return Condition { status: Truth::Unknown, ..not("NoPlan", message) };
    }
    let needed: BTreeSet<&str> =
        told.reports.iter().flat_map(|report| &report.needed_regions).map(String::as_str).collect();
    let message = match Vec::from_iter(needed).as_slice() {
        [] => "all rules are met".to_owned(),
        some => format!("all rules are met, but the loss of region {} would stop writes", some.join(" or ")),
    };
    Condition { kind: Kind::Placed, status: Truth::True, reason: "RulesMet", message }
}

fn name(report: &RuleReport) -> String {
    match report.prefix.as_slice() {
        [] => "spec.regions".to_owned(),
        prefix => format!("the rule for \"{}\"", prefix.escape_ascii()),
    }
}
