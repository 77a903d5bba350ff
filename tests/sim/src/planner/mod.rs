//! Simulation of clusters under the planner. Whole nodes are the pods of a model of Kubernetes, and two operators
//! manage them. The decisions of the operators come from the crate `operator-plan` as shipped. This module adds a Kubernetes
//! that fails, and whose lists are outdated.
//!
//! ```text
//!   draw        what a seed draws in addition to the plan for whole nodes
//!   world       the whole simulation around the nodes; event: its events
//!   objects     the objects on the API server, with their earlier versions
//!   kubernetes  the StatefulSet controller, the kubelets and the volumes
//!   user        faults: changes by the user, and damage to objects, volumes and operators
//!   regions     regions in the spec, their loss, and the rules for them
//!   operator    processes that hold a lease, run the passes of the planner, and crash
//!   answers     what operators observe; calls: their requests to the API server and to nodes
//!   rules       invariants, and the state that every cluster has to reach at the end
//!   mutant      the planted bugs that this simulation has to find
//! ```

mod answers;
mod calls;
mod coverage;
mod draw;
mod event;
mod kubernetes;
mod mutant;
mod objects;
mod operator;
mod regions;
mod rules;
mod user;
mod world;

use operator_plan::mutant::{Mutant, Planted};

use crate::kit::Trace;
use crate::kit::fault::Fault;
use crate::kit::run::{Job, Report, Simulation, guarded};

use draw::Draw;
use world::World;

/// Clusters under the planner.
#[derive(Debug)]
pub struct Clusters;

impl Simulation for Clusters {
    type Mutant = Mutant;

    const COMMAND: &str = "plan ";
    const LEAST: (u64, u64) = (100, 5);
    const MOST_SEEDS: u64 = 2_000;

    fn mutants() -> Vec<(&'static str, Mutant)> {
        mutant::ALL.iter().map(|mutant| (mutant.name(), *mutant)).collect()
    }

    fn faults(seed: u64) -> Vec<Fault> {
        Draw::of(seed).nodes.faults
    }

    fn run(job: &Job<Self>) -> Report {
        let _planted = Planted::new(job.mutant);
        let mut report = Report::default();
        let mut draw = Draw::of(job.seed);
        draw.nodes.faults = job.faults();
        match guarded(|| World::new(draw, job.seed, Trace::new(job.keep_text))) {
            Ok(mut world) => {
                report.violation = guarded(|| world.run()).err();
                world.report(&mut report);
            }
            Err(violation) => report.violation = Some(violation),
        }
        report
    }
}
