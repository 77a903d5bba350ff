//! The decisions of the KvCluster operator, without I/O.
//!
//! [`plan`] selects at most one action for an observed cluster. A [`Pass`] puts the steps around it in order: observe,
//! plan, confirm, maintain, record, act. After each action the operator observes the cluster again, so that a crash
//! between any two calls is harmless: the next plan starts from the actual state. Sources of truth, from most to least
//! trusted: the leader's member list, a live read of the API server, a cache, the status that the operator wrote
//! itself.
//!
//! ```text
//!   plan        the next action, by rules in order of priority: start, recover, admit, layout, regions, repair,
//!               cleanup, grow, zones, shrink, roll, decommission
//!   origin      the new cluster id after a restore or a recovery; jobs: the Jobs that carry these out
//!   conditions  the conditions of the status
//!   ranges      what waits for the ranges of a cluster that has been split
//!   regions     the region of each member, and the rules that place ranges in regions
//!   tolerance   whether a member may go now; budget: how many a drain may evict
//!   pass        one pass, step by step
//!   look        the leader and the input of a plan, whose types are in observed
//!   confirm     what is looked up again right before an action
//!   record      what the status keeps for later passes; memory holds what the operator remembers
//!   volumes     the size of each volume, and whether its claim is deleted with the KvCluster
//!   security    when certificates and authorities are replaced, and in which order modes change
//!   lease       which operator may act
//!   pace        when the next pass is due, and how often the status is written
//! ```

mod action;
mod admit;
mod budget;
mod cleanup;
mod complete;
mod conditions;
mod confirm;
mod contests;
mod decommission;
mod failure;
mod grow;
mod ids;
mod jobs;
mod layout;
mod lease;
mod members;
mod memory;
pub mod mutant;
mod observations;
mod observed;
mod origin;
mod pace;
mod pass;
mod plan;
mod pods;
mod ranges;
mod record;
mod recover;
mod regions;
mod repair;
mod restore;
mod retained;
mod roll;
pub mod security;
mod shrink;
mod start;
mod tolerance;
mod volumes;
mod zones;

pub use action::{Action, Change};
pub use budget::Budget;
pub use conditions::{Condition, Kind, Truth};
pub use confirm::Precondition;
pub use contests::Contests;
pub use failure::Failure;
pub use ids::{ClusterId, DiskId, Fingerprint, NodeId, Position, Template, Uid};
pub use jobs::{Job, JobState, Task};
pub use layout::{Layout, LayoutChange, Site};
pub use lease::{Candidate, Claiming, Lease, Timing};
pub use members::{MOST_VOTERS, voters_of};
pub use memory::Memory;
pub use observations::{NodeObservations, StatusResponse, is_from};
pub use observed::{
    Claim, LeaderView, MemberObjects, MemberView, Observed, Pod, Recorded, Refusal, Remembered, Report,
    ReportedState, RetainedVolumes, Retention, Role, Set, Spec, VolumeSize,
};
pub use origin::{Origin, RecoveryRecord, RecoverySpec, Restored};
pub use pace::News;
pub use pass::{Contested, Pass, Step, Version};
pub use plan::{Plan, plan};
pub use ranges::{Placement, RangeSummary, Ranges};
pub use recover::{Accepted, Offer, RECOVER, Request};
pub use regions::{Regions, RegionsChange, Rule, RuleReport, RuleState};
pub use tolerance::Tolerance;
pub use volumes::{Owners, Resize, Volume, Volumes};
