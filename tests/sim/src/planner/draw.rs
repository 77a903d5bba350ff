//! What a seed draws in addition to the plan for whole nodes.

use operator_plan::{Retention, Spec};

use super::objects::template;
use super::regions::{self, RegionEvent};
use crate::kit::Rng;
use crate::kit::fault::{self, Fault, RangeFault};
use crate::nodes::plan::Plan;

const MILLI: u64 = 1_000_000;
/// Maximum number of volumes at a time, including those of new and of removed members.
const HOSTS: usize = 14;
/// One in this many clusters is split into ranges.
const SPLITTING: u64 = 4;

/// Everything that is determined before a run.
#[derive(Clone, Debug)]
pub struct Draw {
    /// The plan for the nodes.
    pub nodes: Plan,
    /// The initial spec of the KvCluster.
    pub spec: Spec,
    /// Number of zones that the machines are in.
    pub zones: u64,
    /// What happens to the regions, and when.
    pub regions: Vec<(u64, RegionEvent)>,
    /// Maximum number of changes by which a list lags behind.
    pub lag: u64,
    /// Maximum delay of a request or a response, in nanoseconds.
    pub delay: u64,
    /// How many of 1,000 calls are refused.
    pub refused: u64,
    /// How many of 1,000 calls take effect but are never answered.
    pub unanswered: u64,
    /// How often the operator crashes in 1,000 calls, at each point where it can.
    pub crashes: u64,
    /// Maximum time that Kubernetes needs for a step, in nanoseconds.
    pub slowness: u64,
    /// The size in bytes beyond which the storage cannot expand a volume.
    pub largest_volume: u64,
}

impl Draw {
    /// Draws everything from `seed`.
    pub fn of(seed: u64) -> Draw {
        let mut plan = Plan::of_one_range(seed);
        let rng = &mut Rng::new(seed, 11);
        let election = plan.election;
        plan.voters = 1;
        plan.learners = 0;
        plan.hosts = HOSTS;
        plan.transactions = 50;
        plan.clients = rng.range(2, 3) as usize;
        plan.think = rng.pick(&[20, 60, 150]) * MILLI;
        plan.client_timeout = rng.pick(&[election / 2, election, election * 2]);
        plan.end = election * rng.range(60, 140);
        plan.most_events = 3_000_000;
        plan.faults = schedule(rng, (election * 8, plan.end), election);
        if seed % SPLITTING == 1 {
            let rng = &mut Rng::new(seed, 13);
            for latest in [election * 20, plan.end] {
                let fault = RangeFault::Split { count: rng.pick(&[1, 1, 2, 5]), then: None };
                plan.add_split(rng.range(election * 8, latest), fault, rng);
            }
        }
        let retention = if rng.coin() { Retention::Retain } else { Retention::Delete };
        let of_layout = &mut Rng::new(seed, 14);
        Draw {
            spec: Spec {
                generation: 1,
                replicas: rng.pick(&[1, 3, 3, 4, 5]),
                replication: of_layout.pick(&[None, Some(3)]),
                merges: of_layout.coin(),
                split_keys: Vec::new(),
                regions: Vec::new(),
                rules: Vec::new(),
                paused: false,
                deleting: false,
                volume_size: 2 << 30,
                retention,
                retained_volumes: None,
                replace_after_millis: None,
                template: template(0, false),
                recovery: operator_plan::RecoverySpec::default(),
            },
            zones: of_layout.range(1, 3),
            regions: regions::draw(seed, &plan),
            lag: rng.pick(&[0, 1, 3, 8]),
            delay: rng.pick(&[MILLI, election / 20, election / 8]),
            refused: rng.pick(&[0, 20, 100]),
            unanswered: rng.pick(&[0, 20, 100]),
            crashes: rng.pick(&[0, 20, 100, 300]),
            slowness: rng.pick(&[election / 20, election / 4, election]),
            largest_volume: rng.range(2, 6) << 30,
            nodes: plan,
        }
    }
}

fn schedule(rng: &mut Rng, when: (u64, u64), election: u64) -> Vec<Fault> {
    let count = rng.range(8, 26) as usize;
    fault::schedule(rng, &fault::OF_CLUSTERS, count, when, election)
}
