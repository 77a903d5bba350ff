//! Decides where the replicas of ranges live.
//!
//! [`plan`] remembers nothing. A replica moves in three plans: a learner is added, it is promoted, and the
//! range, which now has a voter too many, loses its worst one. So each plan first works out where the moves
//! in flight will end, then plays through all that is left to do, and hands out the part that can begin now.
//!
//! It comes to rest because one order decides both which moves begin and which voter leaves: health and duty,
//! then rules and spread, then space outside its band, then load outside its band. Every move improves one of them and
//! worsens none that comes earlier. Only a merge goes against that order, and it ends with a range less.

mod balance;
mod cluster;
mod gauge;
mod goal;
mod group;
mod leavers;
mod merge;
mod plan;
mod planner;
mod readers;
mod regions;
mod repair;
mod rule;
mod sites;
mod spread;
mod steps;
mod targets;
mod tolerance;
mod verdicts;

pub use cluster::{Cluster, Duty, Health, Node, Range};
pub use plan::{Move, MoveStep, Plan, Reason};
pub use rule::{Obstacle, Rule, RuleState, RuleStatus, needed_regions};
pub use tolerance::{Limit, Member, Quorums, RangeSample, Tolerance, Weakest};

use gauge::Measure;
use planner::Planner;

/// Plans the next steps.
///
/// While a serving node is silent, or the cluster has fewer nodes than `replication`, only repairs and drains
/// begin, and other moves are not counted as left to do.
#[must_use]
pub fn plan(cluster: &Cluster) -> Plan {
    let mut planner = Planner::new(cluster);
    planner.continue_moves();
    planner.repair();
    planner.merge();
    if planner.may_balance() {
        planner.spread();
        planner.place_readers();
        planner.balance(Measure::Space);
        planner.balance(Measure::Load);
        planner.align_neighbours();
    }
    planner.finish()
}
