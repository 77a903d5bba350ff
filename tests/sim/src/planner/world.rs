//! The simulated world around the nodes: the API server, Kubernetes, the user and two operators.

use std::collections::BTreeMap;

use operator_plan::{Failure, Lease, NodeId};

use super::coverage::{Coverage, Mark};
use super::draw::Draw;
use super::event::{Event, Process, Step};
use super::objects::{Claim, Cluster, Kind, Pod, Set, Status, is_bad, template};
use super::operator::Operator;
use super::regions::Outages;
use super::rules::Rules;
use crate::kit::coverage::Table;
use crate::kit::run::Report;
use crate::kit::{Condition, Queue, Rng, Trace, Violation};
use crate::nodes::host::Host;
use crate::nodes::outside::Outside;
use crate::nodes::world::World as Nodes;

/// The key of the only KvCluster in its list.
pub const CLUSTER: NodeId = NodeId(0);

/// A call that a node is processing.
#[derive(Clone, Copy, Debug)]
pub struct Pending {
    /// The process that is waiting for the response.
    pub process: Process,
    /// The number of the call in that process.
    pub number: u64,
    /// The host, and the process on it.
    pub host: (usize, u64),
}

/// The state of the whole simulation.
pub struct World {
    pub(super) nodes: Nodes,
    pub(super) draw: Draw,
    pub(super) rng: Rng,
    pub(super) queue: Queue<Event>,
    pub(super) clusters: Kind<Cluster>,
    pub(super) claims: Kind<Claim>,
    pub(super) sets: Kind<Set>,
    pub(super) pods: Kind<Pod>,
    /// The host with the volume of each claim.
    pub(super) volumes: BTreeMap<NodeId, usize>,
    pub(super) operators: [Operator; 2],
    pub(super) lease: Option<Lease>,
    /// The end of the current outage of the API server.
    pub(super) unavailable_until: u64,
    /// The calls that nodes are processing, by token.
    pub(super) calls: BTreeMap<u64, Pending>,
    /// Number of calls that have not arrived at a node yet.
    pub(super) calls_in_flight: usize,
    /// Time until which peers may not have noticed the loss of a disk.
    pub(super) in_doubt_until: u64,
    pub(super) templates: u64,
    pub(super) outages: Outages,
    pub(super) rules: Rules,
    pub(super) coverage: Coverage,
    /// Whether the faults outside the nodes have been ended.
    has_healed: bool,
}

impl World {
    /// Creates the world that `draw` describes. A KvCluster has just been applied.
    ///
    /// # Errors
    /// An invariant that is violated right at the start.
    pub fn new(draw: Draw, seed: u64, trace: Trace) -> Result<World, Violation> {
        let mut nodes = Nodes::new(draw.nodes.clone(), seed, trace)?;
        nodes.outside = Some(Outside::default());
        nodes.hosts.iter_mut().for_each(|host| host.held = true);
        nodes.schedule();
        let mut clusters = Kind::new();
        clusters.create(CLUSTER, Cluster { spec: draw.spec.clone(), status: Status::default() });
        let mut world = World {
            nodes,
            rng: Rng::new(seed, 12),
            queue: Queue::default(),
            clusters,
            claims: Kind::new(),
            sets: Kind::new(),
            pods: Kind::new(),
            volumes: BTreeMap::new(),
            operators: [0, 1].map(|at: usize| Operator::new(at.to_string(), 0)),
            lease: None,
            unavailable_until: 0,
            calls: BTreeMap::new(),
            calls_in_flight: 0,
            in_doubt_until: 0,
            templates: 0,
            outages: Outages::default(),
            rules: Rules::default(),
            coverage: Coverage::default(),
            has_healed: false,
            draw,
        };
        for event in [Event::Start(0), Event::Start(1), Event::Elect, Event::Probe] {
            world.queue.push(0, event);
        }
        for (at, event) in world.draw.regions.clone() {
            world.queue.push(at, Event::Regions(event));
        }
        Ok(world)
    }

    /// Runs to the end.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn run(&mut self) -> Result<(), Violation> {
        while !self.nodes.done {
            match (self.queue.next_at(), self.nodes.queue.next_at()) {
                (Some(at), inner) if inner.is_none_or(|inner| at <= inner) => {
                    if let Some((at, event)) = self.queue.pop() {
                        self.nodes.now = at;
                        self.nodes.events += 1;
                        self.dispatch(event)?;
                    }
                }
                _ => self.nodes.step()?,
            }
            self.after_event()?;
        }
        self.nodes.finish()
    }

    /// Adds the results of the run to `report`.
    pub fn report(self, report: &mut Report) {
        let Self { nodes, coverage, .. } = self;
        nodes.report(report);
        // Some faults of whole nodes are never scheduled here.
        let of_nodes = std::mem::take(&mut report.coverage).0.into_iter();
        let optional = of_nodes.map(|(words, count, _)| (words, count, false));
        report.coverage = Table(coverage.lines().chain(optional).collect());
    }

    pub(super) fn now(&self) -> u64 {
        self.nodes.now
    }

    pub(super) fn election(&self) -> u64 {
        self.draw.nodes.election
    }

    /// Whether all faults have ended.
    pub(super) fn is_healing(&self) -> bool {
        self.nodes.healing.is_some()
    }

    pub(super) fn cluster(&self) -> Cluster {
        self.clusters.list()[&CLUSTER].object.clone()
    }

    /// Schedules an event after a delay of at least `least` nanoseconds, and up to `more` in addition.
    pub(super) fn later(&mut self, least: u64, more: u64, event: Event) {
        let at = self.now() + least + self.rng.below(more + 1);
        self.queue.push(at, event);
    }

    /// Adds an entry to the trace. Only the numbers count when two runs are compared.
    pub(super) fn note(&mut self, numbers: [u64; 3], words: impl FnOnce() -> String) {
        let [a, b, c] = numbers;
        self.nodes.trace.note(self.nodes.now, [100, a, b, c], words);
    }

    fn dispatch(&mut self, event: Event) -> Result<(), Violation> {
        match event {
            Event::Reconcile(node) => self.reconcile(node),
            Event::Probe => self.probe(),
            Event::Elect => {
                self.elect();
                Ok(())
            }
            Event::Start(operator) => {
                self.operators[operator].boot();
                Ok(())
            }
            Event::Step(process, step) => {
                self.step(process, step);
                Ok(())
            }
            Event::Write(process, number, write) => self.write(process, number, write),
            Event::Call(process, number, call) => self.call(process, number, call),
            Event::Regions(event) => self.change_regions(event),
            Event::Correct => {
                self.correct_template();
                Ok(())
            }
            Event::Edit(node, again) => {
                if !self.is_healing() {
                    self.edit_set(node, again);
                }
                Ok(())
            }
        }
    }

    /// Handles what an event has caused outside the nodes, and checks the log.
    fn after_event(&mut self) -> Result<(), Violation> {
        let is_damaged = |host: &Host| host.damaged.is_some() && host.condition == Condition::Fine;
        if self.nodes.watch.is_some() || self.nodes.hosts.iter().any(is_damaged) {
            self.expect_lost_disk();
        }
        let Some(outside) = &mut self.nodes.outside else { return Ok(()) };
        let (answers, faults) = (std::mem::take(&mut outside.answers), std::mem::take(&mut outside.faults));
        for (token, response) in answers {
            self.answered(token, response)?;
        }
        for (fault, pick) in faults {
            self.inject(fault, pick)?;
        }
        if self.is_healing() && !self.has_healed {
            self.has_healed = true;
            self.unavailable_until = 0;
            self.operators.iter_mut().for_each(Operator::resume);
            self.edit_spec(|spec| spec.paused = false);
            self.correct_template();
        }
        let nodes = &self.nodes;
        self.calls.retain(|_, pending| nodes.runs(pending.host.0, pending.host.1));
        let busy = self.calls_in_flight > 0 || !self.calls.is_empty();
        if let Some(outside) = &mut self.nodes.outside {
            outside.is_busy = busy;
        }
        self.notify_operators();
        self.check_log()
    }

    /// Changes the spec like a user.
    pub(super) fn edit_spec(&mut self, change: impl FnOnce(&mut operator_plan::Spec)) {
        self.clusters.edit(CLUSTER, |cluster| {
            cluster.spec.generation += 1;
            change(&mut cluster.spec);
        });
        let spec = self.cluster().spec;
        self.rules.paused(spec.paused, self.nodes.now);
        self.note([1, u64::from(spec.replicas), 0], || format!("the user applies {spec:?}"));
    }

    /// Applies a new template. The pods of a bad one cannot run.
    pub(super) fn new_template(&mut self, bad: bool) {
        self.templates += 1;
        let number = self.templates;
        self.edit_spec(|spec| spec.template = template(number, bad));
    }

    /// Replaces a template whose pods cannot run.
    fn correct_template(&mut self) {
        if is_bad(&self.cluster().spec.template) {
            self.new_template(false);
        }
    }

    /// Sends the response to a call back to the process that made it.
    pub(super) fn respond(&mut self, process: Process, number: u64, result: Result<u64, Failure>) {
        let delay = self.draw.delay;
        self.later(1, delay, Event::Step(process, Step::Response(number, result)));
    }

    /// Counts a mark once.
    pub(super) fn hit(&mut self, mark: Mark) {
        self.coverage.hit(mark);
    }
}
