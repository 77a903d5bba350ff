//! Regions. The operator decides in which region a new member runs and which members vote in the system range. The
//! leader places everything else, including itself, according to the rules.
//!
//! ```text
//!   assign  the region of a new member
//!   tell    keeps the cluster's rules, and the regions of its members, up to date
//!   leader  where the cluster moves its leader
//!   placed  the condition Placed
//! ```

pub(crate) mod assign;
mod leader;
pub(crate) mod placed;
pub(crate) mod tell;

use std::collections::BTreeMap;

use crate::ids::NodeId;
use crate::observed::Observed;

/// Places the keys with a prefix in regions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rule {
    /// Empty for the system rule, which covers the system range and all keys without another rule.
    pub prefix: Vec<u8>,
    /// The regions that share the voters, earlier ones first.
    pub regions: Vec<String>,
    /// The regions that get a copy without a vote.
    pub readers: Vec<String>,
    /// Whether writes within one range skip the trip to the clock.
    pub local: bool,
}

/// What a cluster has been told about regions, and how far it follows that.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Regions {
    /// The members whose region it knows.
    pub members: BTreeMap<NodeId, String>,
    /// Its rules.
    pub rules: Vec<Rule>,
    /// One for each rule, once the leader has made a plan.
    pub reports: Vec<RuleReport>,
}

/// How far the cluster follows a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleReport {
    /// The prefix of the rule.
    pub prefix: Vec<u8>,
    /// Whether its ranges are where it wants them.
    pub state: RuleState,
    /// The regions whose loss would stop writes to its keys.
    pub needed_regions: Vec<String>,
}

/// Whether the ranges of a rule are where it wants them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RuleState {
    /// All of them are.
    Met,
    /// Some are on their way.
    Moving,
    /// Some cannot get there, for this reason.
    Unmet(String),
}

/// What differs between the [`Regions`] and the spec.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegionsChange {
    /// New regions of members. An empty name takes a member out of its region.
    pub members: BTreeMap<NodeId, String>,
    /// Rules to add or to replace.
    pub rules: Vec<Rule>,
    /// The prefixes of the rules to remove.
    pub removed_rules: Vec<Vec<u8>>,
}

impl Observed {
    /// Returns the region of a member: the one that it was assigned to, or else that of its machine. If neither is
    /// known, it stays where it was. Always `None` unless the spec has regions.
    pub(crate) fn region(&self, node: NodeId) -> Option<&String> {
        let objects = self.objects.get(&node);
        let assigned = objects.and_then(|objects| objects.claim.as_ref()?.region.as_ref());
        let of_machine = objects.and_then(|objects| objects.machine_region.as_ref());
        let told = || self.told()?.members.get(&node);
        let known = assigned.or(of_machine.filter(|region| !region.is_empty())).or_else(told);
        known.filter(|_| !self.spec.regions.is_empty())
    }

    /// Returns what the leader knows about regions.
    fn told(&self) -> Option<&Regions> {
        self.leader.as_ref()?.regions.as_ref()
    }
}
