//! Converts what a leader reports about regions.

use operator_plan::{NodeId, Regions, Rule, RuleReport, RuleState};
use proto::admin::v1::rule_status::State;
use proto::admin::v1::{self as pb, NodeStatusResponse};

/// The cluster version from which nodes accept regions and rules.
const VERSION: u32 = 11;

/// Returns the regions and rules of a cluster. `None` if it would refuse them.
pub(super) fn of(status: &NodeStatusResponse) -> Option<Regions> {
    let layout = status.layout.as_ref().filter(|_| status.cluster_version >= VERSION)?;
    Some(Regions {
        members: layout.regions.iter().map(|member| (NodeId(member.node), member.region.clone())).collect(),
        rules: layout.rules.iter().map(rule).collect(),
        reports: status.rules.iter().filter_map(report).collect(),
    })
}

fn rule(rule: &pb::Rule) -> Rule {
    let pb::Rule { prefix, regions, readers, local } = rule.clone();
    Rule { prefix: prefix.to_vec(), regions, readers, local }
}

/// Returns `None` for a state that only a newer node knows.
fn report(status: &pb::RuleStatus) -> Option<RuleReport> {
    let state = match status.state() {
        State::Unspecified => return None,
        State::Met => RuleState::Met,
        State::Moving => RuleState::Moving,
        State::Unmet => RuleState::Unmet(status.reason.clone()),
    };
    Some(RuleReport { prefix: status.prefix.to_vec(), state, needed_regions: status.needed_regions.clone() })
}
