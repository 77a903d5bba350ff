//! The operators: processes that compete for a lease. The holder runs the passes of the planner, one after the other.
//! It can crash between any two steps.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use operator_plan::{
    Candidate, Claiming, Failure, Lease, Memory, News, NodeId, NodeObservations, Observed, Pass,
    Precondition, Resize, StatusResponse, Uid, Version,
};

use super::coverage::Mark;
use super::event::{Event, Process, Step, Write};
use super::objects::{Claim, Cluster, List, Pod, Set, Status, Stored};
use super::world::{CLUSTER, World};

/// Time without a renewal after which another operator may take the lease.
const LEASE: Duration = Duration::from_secs(6);
/// Time after a renewal for which the holder may act. Its last calls arrive before another operator takes over.
const CLAIM: Duration = Duration::from_secs(4);
/// Timeout of a call, in election timeouts.
const CALL_TIMEOUT: u64 = 3;

/// An operator.
#[derive(Debug)]
pub struct Operator {
    candidate: Candidate,
    /// How many times it had been started before.
    start: u64,
    up: bool,
    suspended_until: u64,
    leads: bool,
    /// Time until which it may act, if it leads.
    held_until: u64,
    /// The latest states that it has seen of the lists of KvClusters, claims, StatefulSets and pods.
    states: [u64; 4],
    /// Number of scheduled passes. Only the last one begins.
    scheduled: u64,
    /// Whether a watch has already caused the next pass.
    is_notified: bool,
    memory: Memory,
    run: Option<Run>,
    /// Number of calls so far.
    calls: u64,
}

/// A pass in progress, with everything it is based on.
#[derive(Debug)]
pub struct Run {
    /// The KvCluster as last read or written.
    pub cluster: Stored<Cluster>,
    /// The listed claims.
    pub claims: Rc<List<Claim>>,
    /// The listed StatefulSets.
    pub sets: Rc<List<Set>>,
    /// The listed pods.
    pub pods: Rc<List<Pod>>,
    /// Members whose volumes are on lost machines.
    pub lost: BTreeSet<NodeId>,
    /// The member at whose address the leader answers.
    pub leader_at: Option<NodeId>,
    responses: BTreeMap<NodeId, StatusResponse>,
    look: Option<NodeObservations>,
    pass: Option<Pass>,
    /// The number of the call that the pass is waiting for.
    awaited: Option<u64>,
    /// Whether that call writes the status.
    is_recording: bool,
    /// Whether some objects could not be maintained.
    maintenance_failed: bool,
    /// Members for whose volumes the pass has already requested another size.
    resized: BTreeSet<NodeId>,
    /// The size that the awaited call requests for a volume.
    resizing: Option<Resize>,
}

impl Operator {
    /// Creates an operator whose process has not started yet.
    pub(super) fn new(identity: String, start: u64) -> Self {
        Self {
            candidate: Candidate::new(identity),
            start,
            up: false,
            suspended_until: 0,
            leads: false,
            held_until: 0,
            states: [0; 4],
            scheduled: 0,
            is_notified: false,
            memory: Memory::default(),
            run: None,
            calls: 0,
        }
    }

    pub(super) fn leads(&self) -> bool {
        self.up && self.leads
    }

    pub(super) fn boot(&mut self) {
        self.up = true;
    }

    /// Suspends the process.
    pub(super) fn suspend(&mut self, until: u64) {
        self.suspended_until = self.suspended_until.max(until);
    }

    pub(super) fn resume(&mut self) {
        self.suspended_until = 0;
    }

    pub(super) fn run(&self) -> Option<&Run> {
        self.run.as_ref()
    }
}

fn version(cluster: &Stored<Cluster>) -> Version {
    Version { uid: uid(cluster.uid), version: cluster.version.to_string() }
}

/// Converts the uid of an object.
pub fn uid(number: u64) -> Uid {
    Uid(number.to_string())
}

impl World {
    /// Lets every operator take or renew the lease. One that has lost it ends and restarts.
    pub(super) fn elect(&mut self) {
        let (now, election) = (self.now(), self.election());
        for at in 0..self.operators.len() {
            let operator = &self.operators[at];
            if !operator.up || operator.suspended_until > now {
                continue;
            }
            let fails = !self.is_healing() && self.rng.per_mille(self.draw.refused);
            if self.unavailable_until <= now && !fails {
                self.claim(at);
            }
            let operator = &self.operators[at];
            let holder = self.lease.as_ref().and_then(|lease| lease.holder.as_deref());
            if operator.leads && (operator.held_until <= now || holder != Some(operator.candidate.identity()))
            {
                self.crash(at);
            }
        }
        self.later(election / 4, election / 8, Event::Elect);
    }

    /// Takes or renews the lease for an operator, if the planner allows it.
    fn claim(&mut self, at: usize) {
        let clock = self.clock();
        let candidate = &mut self.operators[at].candidate;
        if candidate.decide(self.lease.as_ref(), clock) == Claiming::Wait {
            return;
        }
        let holder = Some(candidate.identity().to_owned());
        let is_other = |name: &String| !name.starts_with(&at.to_string());
        let is_taken = self.lease.as_ref().and_then(|lease| lease.holder.as_ref()).is_some_and(is_other);
        self.lease = Some(Lease { holder, duration: LEASE, mark: format!("{clock:?}") });
        self.operators[at].held_until = self.now() + self.nanos(CLAIM);
        if !self.operators[at].leads {
            self.operators[at].leads = true;
            self.coverage.hit_if(is_taken, Mark::HandedOver);
            self.begin(at);
        }
    }

    /// Schedules the first pass of an operator that has taken the lease.
    fn begin(&mut self, at: usize) {
        // The first state has no KvCluster.
        let mut states = self.last_states().map(|last| last.saturating_sub(self.lag()));
        states[0] = states[0].max(1);
        self.operators[at].states = states;
        self.note([10, at as u64, 0], || format!("operator {at} leads, with lists at {states:?}"));
        self.schedule_pass(at, 0);
    }

    fn last_states(&self) -> [u64; 4] {
        [self.clusters.last(), self.claims.last(), self.sets.last(), self.pods.last()]
    }

    /// Returns the number of changes by which a list lags behind.
    fn lag(&mut self) -> u64 {
        if self.is_healing() { 0 } else { self.rng.below(self.draw.lag + 1) }
    }

    /// Ends the process of an operator, which restarts later.
    pub(super) fn crash(&mut self, at: usize) {
        self.note([11, at as u64, 0], || format!("operator {at} ends"));
        let start = self.operators[at].start + 1;
        // A new process may have the same identity as the old one.
        let name = if self.rng.coin() { format!("{at}") } else { format!("{at} after {start} starts") };
        self.operators[at] = Operator::new(name, start);
        let election = self.election();
        self.later(election / 4, election, Event::Start(at));
    }

    /// Schedules a pass for every operator whose lists are outdated, as its watches would. One that is in the middle of
    /// a pass is notified afterwards.
    pub(super) fn notify_operators(&mut self) {
        let last = self.last_states();
        for at in 0..self.operators.len() {
            let operator = &mut self.operators[at];
            let is_idle = operator.leads() && operator.run.is_none() && !operator.is_notified;
            if is_idle && operator.states != last {
                operator.is_notified = true;
                self.schedule_pass(at, 1);
            }
        }
    }

    fn process(&self, at: usize) -> Process {
        Process { operator: at, start: self.operators[at].start }
    }

    fn schedule(&mut self, at: usize, least: u64, step: Step) {
        let (process, more) = (self.process(at), self.draw.delay);
        self.later(least, more, Event::Step(process, step));
    }

    /// Schedules the next pass after a pause, in place of any that was scheduled before.
    fn schedule_pass(&mut self, at: usize, pause: u64) {
        self.operators[at].scheduled += 1;
        let number = self.operators[at].scheduled;
        self.schedule(at, pause, Step::Begin(number));
    }

    /// Takes the next step of an operator.
    pub(super) fn step(&mut self, process: Process, step: Step) {
        let at = process.operator;
        let operator = &self.operators[at];
        if operator.start != process.start || !operator.up {
            return;
        }
        if operator.suspended_until > self.now() {
            self.queue.push(operator.suspended_until, Event::Step(process, step));
            return;
        }
        match step {
            Step::Begin(number) if number == operator.scheduled => self.look(at),
            Step::Begin(_) => {}
            Step::Ask(node) => self.ask(at, node),
            Step::Plan => self.plan(at),
            Step::Continue => self.continue_pass(at),
            Step::Response(number, result) => self.on_response(at, number, result),
            Step::GiveUp(number) => {
                if self.waits_for(at, number) {
                    self.hit(Mark::GaveUp);
                    self.fail(at, Failure::Other, "the call was not answered in time");
                }
            }
        }
    }

    fn waits_for(&self, at: usize, number: u64) -> bool {
        self.operators[at].run.as_ref().is_some_and(|run| run.awaited == Some(number))
    }

    /// Begins a pass: takes the lists, which may be outdated, and queries the nodes in all listed pods.
    fn look(&mut self, at: usize) {
        let last = self.last_states();
        for (kind, last) in last.into_iter().enumerate() {
            let newest = last.saturating_sub(self.lag());
            let state = &mut self.operators[at].states[kind];
            *state = newest.max(*state);
        }
        let states = self.operators[at].states;
        self.coverage.hit_if(states != last, Mark::StaleList);
        let pods = self.pods.as_of(states[3]);
        let wait = self.election() / 4;
        for node in pods.keys().copied() {
            let ask = self.rng.below(wait);
            self.schedule(at, ask, Step::Ask(node));
        }
        self.operators[at].is_notified = false;
        self.operators[at].run = Some(Run {
            cluster: self.clusters.as_of(states[0])[&CLUSTER].clone(),
            claims: self.claims.as_of(states[1]),
            sets: self.sets.as_of(states[2]),
            pods,
            lost: BTreeSet::new(),
            leader_at: None,
            responses: BTreeMap::new(),
            look: None,
            pass: None,
            awaited: None,
            is_recording: false,
            maintenance_failed: false,
            resized: BTreeSet::new(),
            resizing: None,
        });
        self.schedule(at, wait + self.draw.delay, Step::Plan);
    }

    fn ask(&mut self, at: usize, node: NodeId) {
        let response = self.response_at(at, node);
        if let (Some(response), Some(run)) = (response, &mut self.operators[at].run) {
            run.responses.insert(node, response);
        }
    }

    /// Returns the response from the address that the pod of a member had when it was listed.
    fn response_at(&mut self, at: usize, node: NodeId) -> Option<StatusResponse> {
        let is_lost = !self.is_healing() && self.rng.per_mille(self.draw.refused);
        let listed = self.operators[at].run.as_ref()?.pods.get(&node)?.uid;
        let pods = self.pods.list();
        let is_there = pods.get(&node).is_some_and(|pod| pod.uid == listed);
        // The address of a deleted pod may belong to another pod by now.
        let other = self.rng.index(pods.len().max(1));
        let found = if is_there { Some(node) } else { pods.keys().nth(other).copied() }?;
        let is_own = operator_plan::is_from(&format!("m{found}"), &format!("m{node}"));
        self.response(found).filter(|_| is_own && !is_lost)
    }

    /// Plans, based on the responses that have arrived.
    fn plan(&mut self, at: usize) {
        let now = self.clock();
        let Some(mut run) = self.operators[at].run.take() else { return };
        let memory = &mut self.operators[at].memory;
        for (node, claim) in run.claims.iter().filter(|(node, _)| !run.responses.contains_key(node)) {
            let is_lost = memory.known_lost(*node, now).unwrap_or_else(|| {
                memory.learn_lost(*node, claim.object.is_on_lost_machine, now);
                claim.object.is_on_lost_machine
            });
            if is_lost {
                run.lost.insert(*node);
            }
        }
        let nodes = run.claims.keys().chain(run.sets.keys()).chain(run.pods.keys());
        let responses = nodes.map(|node| (*node, run.responses.get(node).cloned())).collect();
        let recorded = &run.cluster.object.status.recorded;
        let look = NodeObservations::new(responses, recorded.cluster_id.as_ref(), memory, now);
        run.leader_at = look.leader_at;
        let observed = self.observed(&run, &look, &run.cluster.object);
        self.coverage.hit_if(observed.leader.is_none(), Mark::Leaderless);
        (run.pass, run.look) = (Some(Pass::new(version(&run.cluster), observed)), Some(look));
        self.operators[at].run = Some(run);
        self.note_plan(at);
        self.continue_pass(at);
    }

    fn note_plan(&mut self, at: usize) {
        let Some(plan) = self.pass(at).map(|pass| pass.plan().clone()) else { return };
        self.note([12, at as u64, u64::from(plan.action.is_some())], || {
            format!("operator {at} plans {:?} ({})", plan.action, plan.doing.join("; "))
        });
    }

    fn pass(&self, at: usize) -> Option<&Pass> {
        self.operators[at].run.as_ref()?.pass.as_ref()
    }

    /// Carries out the next step of the pass.
    fn continue_pass(&mut self, at: usize) {
        let now = self.clock();
        let Operator { run: Some(Run { pass: Some(pass), .. }), memory, .. } = &mut self.operators[at] else {
            return;
        };
        match pass.next(memory, now) {
            operator_plan::Step::Read => self.read_again(at),
            operator_plan::Step::Confirm(preconditions) => self.confirm(at, &preconditions),
            operator_plan::Step::Maintain => self.maintain(at),
            operator_plan::Step::Record => self.record(at),
            operator_plan::Step::Act(action) => self.act(at, &action),
            operator_plan::Step::Yield(what) => {
                self.hit(Mark::Yielded);
                let why = format!("somebody else keeps changing {what}");
                let refused = Failure::Refused { why, is_deletion: false };
                self.fail(at, refused, "somebody else keeps changing an object");
            }
            operator_plan::Step::Rest => self.rest(at),
            operator_plan::Step::End(due) => {
                self.operators[at].run = None;
                self.schedule_pass(at, self.nanos(due));
            }
        }
    }

    /// Requests the next size for a volume. After the last one, the pass ends.
    fn rest(&mut self, at: usize) {
        let now = self.clock();
        let Operator { run: Some(run), memory, .. } = &mut self.operators[at] else { return };
        let resizes = run.pass.as_ref().map(|pass| pass.resizes(memory, now)).unwrap_or_default();
        match resizes.into_iter().find(|resize| !run.resized.contains(&resize.node)) {
            Some(resize) => {
                let Stored { uid, version, object } = &run.claims[&resize.node];
                let is_lower = Some(resize.size) < object.volume.requested;
                let write = Write::Resize(resize.node, (*uid, *version), resize.size);
                run.resized.insert(resize.node);
                run.resizing = Some(resize);
                self.coverage.hit_if(is_lower, Mark::SizeLowered);
                self.send(at, write);
            }
            None if run.maintenance_failed => {
                self.fail(at, Failure::Other, "some objects could not be maintained");
            }
            None => self.continue_pass(at),
        }
    }

    /// Handles the response to the request for another size of a volume.
    fn resized(&mut self, at: usize, resize: Resize, result: Result<u64, Failure>) {
        let now = self.clock();
        let memory = &mut self.operators[at].memory;
        match result {
            Ok(_) => memory.volumes.accepted(&resize),
            Err(Failure::Refused { why, .. }) => {
                memory.volumes.refused(resize, why, now);
                self.hit(Mark::SizeRefused);
            }
            Err(Failure::Race) => {}
            Err(Failure::Other) => return self.fail(at, Failure::Other, "the call failed"),
        }
        self.rest(at);
    }

    fn read_again(&mut self, at: usize) {
        if self.unavailable_until > self.now() {
            return self.fail(at, Failure::Other, "the API server is unavailable");
        }
        let live = self.clusters.list()[&CLUSTER].clone();
        let Some(mut run) = self.operators[at].run.take() else { return };
        let observed = run.look.as_ref().map(|look| self.observed(&run, look, &live.object));
        if let (Some(pass), Some(observed)) = (&mut run.pass, observed) {
            assert!(pass.read(Some((version(&live), observed))), "there is one KvCluster");
        }
        run.cluster = live;
        self.operators[at].run = Some(run);
        self.note_plan(at);
        self.schedule(at, 1, Step::Continue);
    }

    /// Looks up again what the next action depends on.
    fn confirm(&mut self, at: usize, preconditions: &[Precondition]) {
        let Some(observed) = self.pass(at).map(|pass| pass.observed().clone()) else { return };
        for precondition in preconditions {
            if self.unavailable_until > self.now() && !matches!(precondition, Precondition::Leader(_)) {
                return self.fail(at, Failure::Other, "the API server is unavailable");
            }
            if !self.is_as_observed(at, &observed, *precondition) {
                self.hit(Mark::NotConfirmed);
                return self.fail(at, Failure::Race, "a precondition of the action no longer holds");
            }
        }
        self.schedule(at, 1, Step::Continue);
    }

    fn is_as_observed(&mut self, at: usize, observed: &Observed, precondition: Precondition) -> bool {
        match precondition {
            Precondition::Claims => {
                let mut claims = self.claims.list().iter();
                claims.all(|(node, claim)| observed.has_claim(*node, Some(&uid(claim.uid))))
            }
            Precondition::Claim(node) => {
                observed.has_claim(node, self.claims.get(node).map(|claim| uid(claim.uid)).as_ref())
            }
            Precondition::Leader(node) => {
                let leader = self.operators[at].run.as_ref().and_then(|run| run.leader_at);
                let live = leader.and_then(|leader| self.response_at(at, leader)?.leads);
                observed.still_leads(node, live.as_ref())
            }
            Precondition::Pods(node) => {
                let pods = self.pods.list().iter();
                let live = pods.map(|(node, pod)| (*node, (uid(pod.uid), pod.object.deleting))).collect();
                observed.lost_pod(node, &live).is_none()
            }
        }
    }

    /// Sometimes reports that a Service could not be maintained. The simulation has no Services and no labels.
    fn maintain(&mut self, at: usize) {
        let fails = !self.is_healing() && self.rng.per_mille(self.draw.refused);
        if let Some(run) = &mut self.operators[at].run
            && let Some(pass) = run.pass.as_mut().filter(|_| fails)
        {
            run.maintenance_failed = true;
            pass.maintained(Some("the Service is refused".to_owned()), None);
            self.hit(Mark::NotMaintained);
        }
        self.schedule(at, 1, Step::Continue);
    }

    /// Writes the status if it has changed and is due.
    fn record(&mut self, at: usize) {
        let (now, random) = (self.clock(), u128::from(self.rng.next()));
        let Operator { run: Some(run), memory, .. } = &mut self.operators[at] else { return };
        let Some(pass) = &mut run.pass else { return };
        let wanted =
            Status { recorded: pass.record(false, random), conditions: pass.plan().conditions.clone() };
        let is_news = wanted != run.cluster.object.status;
        if !pass.tells(if is_news { News::Something } else { News::Nothing }, memory, now) {
            return self.schedule(at, 1, Step::Continue);
        }
        let over = pass.over().map(|_| (run.cluster.uid, run.cluster.version));
        run.cluster.object.status = wanted.clone();
        run.is_recording = true;
        self.send(at, Write::Status(over, Box::new(wanted)));
    }

    /// Handles the response to a call.
    fn on_response(&mut self, at: usize, number: u64, result: Result<u64, Failure>) {
        if !self.waits_for(at, number) || self.crashes(at, Mark::CrashUnseen) {
            return;
        }
        let resizing = self.operators[at].run.as_mut().and_then(|run| run.resizing.take());
        if let Some(resize) = resizing {
            return self.resized(at, resize, result);
        }
        match result {
            Ok(version) => self.done(at, version),
            Err(failure) => self.fail(at, failure, "the call failed"),
        }
    }

    /// Continues the pass after a successful call. `version`: that of the KvCluster, after a write.
    pub(super) fn done(&mut self, at: usize, version: u64) {
        let now = self.clock();
        let Operator { run: Some(run), memory, .. } = &mut self.operators[at] else { return };
        let Some(pass) = &mut run.pass else { return };
        run.awaited = None;
        if std::mem::take(&mut run.is_recording) {
            run.cluster.version = version;
            pass.written(version.to_string(), memory, now);
        } else {
            pass.acted(memory, now);
        }
        self.schedule(at, 1, Step::Continue);
    }

    /// Ends the pass early, and schedules the next one.
    pub(super) fn fail(&mut self, at: usize, failure: Failure, why: &'static str) {
        self.note([13, at as u64, 0], || format!("the pass of operator {at} fails: {why}"));
        let (now, random) = (self.clock(), self.rng.below(1_000) as f64 / 1_000.0);
        self.operators[at].run = None;
        let pause = self.operators[at].memory.failed(&failure, now, random);
        self.schedule_pass(at, self.nanos(pause));
    }

    /// Crashes the operator at random. Returns whether it did.
    fn crashes(&mut self, at: usize, mark: Mark) -> bool {
        let crashes = !self.is_healing() && self.rng.per_mille(self.draw.crashes);
        if crashes {
            self.hit(mark);
            self.crash(at);
        }
        crashes
    }

    /// Sends a write to the API server, if the lease is held.
    pub(super) fn send(&mut self, at: usize, write: Write) {
        self.issue(at, |process, number| Event::Write(process, number, write));
    }

    /// Sends a call that changes something, if the lease is held, and waits for the response.
    pub(super) fn issue(&mut self, at: usize, event: impl FnOnce(Process, u64) -> Event) {
        if self.operators[at].held_until <= self.now() {
            self.hit(Mark::NotHeld);
            return self.fail(at, Failure::Other, "the lease is not held");
        }
        if self.crashes(at, Mark::CrashBefore) {
            return;
        }
        let (process, timeout) = (self.process(at), self.election() * CALL_TIMEOUT);
        self.operators[at].calls += 1;
        let number = self.operators[at].calls;
        if let Some(run) = &mut self.operators[at].run {
            run.awaited = Some(number);
        }
        self.later(timeout, 1, Event::Step(process, Step::GiveUp(number)));
        let event = event(process, number);
        self.calls_in_flight += usize::from(matches!(event, Event::Call(..)));
        let delay = self.draw.delay;
        self.later(1, delay, event);
        self.crashes(at, Mark::CrashDuring);
    }

    /// Returns the time on the planner's clock, where an election timeout is one second.
    fn clock(&self) -> Duration {
        Duration::from_micros(self.now() * 1_000_000 / self.election())
    }

    /// Converts a duration on the planner's clock to nanoseconds of the simulation.
    fn nanos(&self, pause: Duration) -> u64 {
        u64::try_from(pause.as_micros() * u128::from(self.election()) / 1_000_000).unwrap_or(u64::MAX / 2)
    }
}
