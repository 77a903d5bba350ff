//! The simulated world of whole nodes: hosts, network, clients and an operator around one event queue.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use keys::Timestamp;
use raft::{Change, ClusterId, LogIndex, NodeId, RangeId, RoleKind, Status, Term};
use storage::FIRST_RANGE;
use store::command::request::{RequestError, Token};
use store::replica::ReplicaStatus;
use store::store::AdminRequest;

use super::arranger::Echoes;
use super::barrier::Barrier;
use super::check::Check;
use super::client::Client;
use super::coverage::{Coverage, Mark};
use super::disks::Watch;
use super::etcd::Etcd;
use super::event::Event;
use super::filters::Filter;
use super::heal::Healing;
use super::history::Done;
use super::holders::Holders;
use super::host::{Disk, Host};
use super::lockers::Lockers;
use super::monitor::Monitor;
use super::operator::Operator;
use super::outside::Outside;
use super::plan::Plan;
use super::probes::Probes;
use super::regions::distance;
use super::splits::Splits;
use super::stagers::Stagers;
use super::tails::Tails;
use super::watchers::Watchers;
use crate::kit::run::Report;
use crate::kit::{Clock, Network, Queue, Streams, Trace, Violation, fault, random_disk};

/// The approximate wall clock time of all hosts at the start, in milliseconds.
const WALL: u64 = 1_700_000_000_000;

/// The state of the whole simulation.
pub struct World {
    /// What the seed has drawn.
    pub plan: Plan,
    /// The real time, in nanoseconds.
    pub now: u64,
    pub(crate) queue: Queue<Event>,
    pub(crate) trace: Trace,
    pub(crate) rng: Streams,
    pub(crate) net: Network,
    /// All machines.
    pub hosts: Vec<Host>,
    pub(crate) address: BTreeMap<NodeId, usize>,
    pub(crate) clients: Vec<Client>,
    pub(crate) watchers: Watchers,
    pub(crate) holders: Holders,
    pub(crate) stagers: Stagers,
    pub(crate) lockers: Lockers,
    pub(crate) etcd: Etcd,
    /// The client that waits for each token.
    pub(crate) waiting: BTreeMap<u64, usize>,
    pub(crate) operator: Operator,
    /// The external driver that replaces the operator, if any.
    pub(crate) outside: Option<Outside>,
    pub(crate) history: Vec<Done>,
    /// What the cluster has applied.
    pub monitor: Monitor,
    pub(crate) tails: Tails,
    pub(crate) splits: Splits,
    pub(crate) probes: Probes,
    /// The highest timestamp that the oracle has sent to another node.
    pub(crate) issued: Timestamp,
    pub(crate) filters: Vec<Filter>,
    /// Duplicates of requests for locks that have yet to arrive, by transaction and start of the range.
    pub(crate) echoes: BTreeMap<(Timestamp, Bytes), Event>,
    pub(crate) old_envelopes: Echoes,
    /// Clients start no requests before this time.
    pub(crate) idle_until: u64,
    pub(crate) barrier: Barrier,
    pub(crate) coverage: Coverage,
    /// The id of the cluster.
    pub cluster: ClusterId,
    pub(crate) watch: Option<Watch>,
    pub(crate) healing: Option<Healing>,
    pub(crate) tokens: u64,
    /// Counts the starts and ends of requests.
    pub(crate) moments: u64,
    pub(crate) injected: u64,
    pub(crate) operations: u64,
    pub(crate) checked: u64,
    pub(crate) events: u64,
    pub(crate) done: bool,
}

impl World {
    /// Creates the world described by `plan`.
    ///
    /// # Errors
    /// An invariant that is violated right at the start.
    pub fn new(plan: Plan, seed: u64, trace: Trace) -> Result<World, Violation> {
        let mut rng = Streams::new(seed);
        let wild = rng.fault.below(8) as usize;
        let hosts = (0..plan.hosts).map(|host| {
            let local = rng.fault.range(1, 1 << 40);
            let clock = Clock::new(0, local, fault::drift(&mut rng.fault));
            let skew = rng.fault.below(if host == wild { 1 << 31 } else { 200 });
            let wall = WALL + skew - local / 1_000_000;
            Host::new(Disk::empty(random_disk(&mut rng.identity)), clock, wall, plan.hosts)
        });
        let (hosts, round_trip) = (hosts.collect(), plan.settings.round_trip.as_nanos() as u64);
        let mut monitor = Monitor::new(&plan.settings)?;
        monitor.model.local.lifetime = plan.settings.raft.election_timeout;
        Ok(World {
            net: Network::new(plan.hosts, plan.weather)
                .with_distances(|from, to| distance(from, to, round_trip)),
            clients: Client::all(&plan, &mut rng.client),
            watchers: Watchers::new(&plan),
            holders: Holders::new(&plan),
            stagers: Stagers::new(&plan),
            lockers: Lockers::new(&plan),
            etcd: Etcd::default(),
            operator: Operator::new(plan.voters, plan.learners),
            outside: None,
            cluster: ClusterId(u128::from(rng.identity.next())),
            monitor,
            tails: Tails::default(),
            splits: Splits::default(),
            probes: Probes::default(),
            issued: Timestamp::ZERO,
            filters: Vec::new(),
            echoes: BTreeMap::new(),
            old_envelopes: Echoes::new(),
            idle_until: 0,
            barrier: Barrier::default(),
            address: BTreeMap::new(),
            waiting: BTreeMap::new(),
            history: Vec::new(),
            queue: Queue::default(),
            coverage: Coverage::default(),
            watch: None,
            healing: None,
            now: 0,
            tokens: 0,
            moments: 0,
            injected: 0,
            operations: 0,
            checked: 0,
            events: 0,
            done: false,
            plan,
            trace,
            rng,
            hosts,
        })
    }

    /// Starts all hosts, and bootstraps the cluster on the first voters.
    ///
    /// # Errors
    /// An invariant that is violated right at the start.
    pub fn start(&mut self) -> Result<(), Violation> {
        for host in 0..self.hosts.len() {
            self.boot(host)?;
        }
        let voters: Vec<_> =
            (0..self.plan.voters).map(|h| (NodeId(h as u64 + 1), self.hosts[h].disk.id)).collect();
        for host in 0..self.plan.voters {
            self.address.insert(voters[host].0, host);
            let request = AdminRequest::Bootstrap { cluster: self.cluster, voters: voters.clone() };
            self.admin(host, request)?;
        }
        self.queue.push(self.plan.election * 2, Event::Operate);
        if self.plan.splits {
            self.queue.push(self.plan.election * 4, Event::Arrange);
        }
        self.schedule();
        Ok(())
    }

    /// Schedules the clients, the faults and the end of the faults.
    pub(crate) fn schedule(&mut self) {
        for client in 0..self.clients.len() {
            let at = self.plan.election / 2 + self.rng.client.below(self.plan.election);
            self.queue.push(at, Event::Wake { client });
        }
        let watchers = (0..self.plan.watchers).map(|watcher| Event::ReadWatch { watcher });
        let holders = (0..self.plan.holders).map(|holder| Event::HoldLock { holder });
        let stagers = (0..self.plan.stagers).map(|stager| Event::Stage { stager });
        let lockers = (0..self.plan.lockers).map(|locker| Event::LockRows { locker });
        for event in watchers.chain(holders).chain(stagers).chain(lockers) {
            self.queue.push(self.plan.election + self.rng.client.below(self.plan.election), event);
        }
        self.schedule_etcd();
        for (number, fault) in self.plan.faults.iter().enumerate() {
            self.queue.push(fault.at, Event::Fault(number));
        }
        self.queue.push(self.plan.end, Event::Heal);
    }

    /// Runs the simulation to the end.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn run(&mut self) -> Result<(), Violation> {
        while !self.done {
            self.step()?;
        }
        self.finish()
    }

    /// Handles the next event.
    ///
    /// # Errors
    /// An invariant that is violated.
    pub fn step(&mut self) -> Result<(), Violation> {
        let Some((at, event)) = self.queue.pop() else {
            return Err(Violation::new("liveness", "no event is pending".to_owned()));
        };
        assert!(at >= self.now, "time never goes backwards");
        self.now = at;
        if self.plan.has_regions {
            let layout = Arc::clone(self.monitor.first().state.layout());
            self.monitor.model.local.observe(&layout, at);
        }
        self.dispatch(event)?;
        self.check_watch()
    }

    /// Checks states and histories at the end of the run.
    ///
    /// # Errors
    /// An invariant that is violated.
    pub(crate) fn finish(&mut self) -> Result<(), Violation> {
        for host in 0..self.hosts.len() {
            self.compare(host)?;
        }
        self.coverage.hit_if(self.monitor.rules.threshold > Default::default(), Mark::Collected);
        self.coverage.add_commands(&self.monitor.model);
        let (model, limits) = (&self.monitor.model, &self.plan.settings.limits);
        self.checked = Check { failures_recorded: true, history: &self.history, model, limits }.run()?;
        self.monitor.check_commits()?;
        self.watchers.check(model, &self.history)?;
        self.barrier.check(&self.history)?;
        self.holders.check(&self.monitor)?;
        self.lockers.check(model)?;
        self.checked += self.check_etcd()?;
        self.check_gets()
    }

    /// Adds the results of the run to the report.
    pub fn report(mut self, report: &mut Report) {
        for host in 0..self.hosts.len() {
            self.count_core(host);
        }
        self.coverage.add_history(&self.history);
        (report.events, report.simulated) = (self.events, self.now);
        (report.operations, report.checked, report.injected) = (self.operations, self.checked, self.injected);
        report.coverage = self.coverage.table();
        report.hash = self.trace.hash();
        report.text = self.trace.into_text();
    }

    /// Handles one event.
    pub(crate) fn dispatch(&mut self, event: Event) -> Result<(), Violation> {
        self.events += 1;
        if self.events > self.plan.most_events {
            return Err(Violation::new("liveness", format!("more than {} events", self.events - 1)));
        }
        if let Some(host) = event.process_host()
            && self.hosts[host].paused
        {
            self.hosts[host].backlog.push(event);
            return Ok(());
        }
        match event {
            Event::Deliver { host, packet } => self.deliver(host, *packet),
            Event::Tick { host } => self.tick(host),
            Event::Poll { host } => self.pump(host),
            Event::Synced { host, process } => self.synced(host, process),
            Event::Notice { host, process, seq } => self.notice(host, process, seq),
            Event::Flushed { host, process } => self.flushed(host, process),
            Event::Planned { host, process, planned } => self.planned(host, process, *planned),
            Event::Carry { host } => self.carry(host),
            Event::SnapshotCalls { host, process } => self.snapshot_calls(host, process),
            Event::Wake { client } => self.wake(client),
            Event::Request { host, token, request } => self.request(host, token, *request),
            Event::Response { token, answer } => self.take_client_response(token, *answer),
            Event::GiveUp { client, token } => self.give_up(client, token),
            Event::ReadWatch { watcher } => self.read_watch(watcher),
            Event::TickWatches { node } => {
                self.tick_watches(node);
                Ok(())
            }
            Event::HoldLock { holder } => {
                self.hold_lock(holder);
                Ok(())
            }
            Event::Stage { stager } => {
                self.stage(stager);
                Ok(())
            }
            Event::LockRows { locker } => {
                self.lock_rows(locker);
                Ok(())
            }
            Event::Etcd(event) => self.dispatch_etcd(event),
            Event::Lost { token } => self.answered_once(token, &Err(RequestError::NoLeader)).map(drop),
            Event::Fault(number) => self.inject(number),
            Event::Split { key } => self.split(key),
            Event::Unpin { key } => self.unpin(key),
            Event::Arrange => self.arrange(),
            Event::Blow { host, blow } => self.blow(host, blow),
            Event::Ambush { key, ambush } => self.ambush(&key, ambush),
            Event::Quit { host, process } => self.quit(host, process),
            Event::Cut { pairs, length } => self.cut(pairs, length),
            Event::Mend(pairs) => self.mend(&pairs),
            Event::Calm => self.calm(),
            Event::Space => self.free_space(),
            Event::Compacted { host } => {
                self.congest(host, 0, false);
                Ok(())
            }
            Event::Boot { host } => self.boot(host),
            Event::Resume { host } => self.resume(host),
            Event::RollBack { host } => self.roll_back(host),
            Event::LoseData { host } => self.lose_data(host),
            Event::Operate => self.operate(),
            Event::Heal => self.heal(),
            Event::CheckHealed => self.check_healed(),
        }
    }

    /// Returns whether the process that an event belongs to is still running.
    pub(crate) fn runs(&self, host: usize, process: u64) -> bool {
        self.hosts[host].store.is_some() && self.hosts[host].process == process
    }

    /// Returns the status of a host's replica of the first range.
    pub(crate) fn status(&self, host: usize) -> Option<ReplicaStatus> {
        self.replica(host, FIRST_RANGE)
    }

    /// Returns the status of a replica.
    pub(crate) fn replica(&self, host: usize, range: RangeId) -> Option<ReplicaStatus> {
        let state = &self.hosts[host];
        state.store.as_ref()?.replica_status(state.now(self.now), range)
    }

    /// Returns the status of all replicas of a host, parents before their children.
    pub(crate) fn replicas(&self, host: usize) -> Vec<ReplicaStatus> {
        let Some(store) = &self.hosts[host].store else { return Vec::new() };
        let now = self.hosts[host].now(self.now);
        let mut replicas = Vec::with_capacity(self.monitor.ranges.len());
        replicas.extend(store.states().filter_map(|state| store.replica_status(now, state.range())));
        replicas
    }

    /// Returns whether a host reports that no range in which it votes lacks data there.
    pub(crate) fn has_caught_up(&self, host: usize) -> bool {
        let state = &self.hosts[host];
        state.store.as_ref().is_some_and(|store| store.status(state.now(self.now)).ranges.is_caught_up())
    }

    /// Returns whether a replica has not reached a term yet.
    pub(crate) fn is_before(&self, host: usize, range: RangeId, term: Term) -> bool {
        self.replica(host, range).is_some_and(|status| status.raft.term < term)
    }

    /// Returns the applied index of a replica.
    pub(crate) fn applied(&self, host: usize, range: RangeId) -> LogIndex {
        self.replica(host, range).map_or(LogIndex::ZERO, |status| status.applied.position.index)
    }

    /// Returns the host that leads the first range in the highest term, with its status.
    pub(crate) fn leader(&self) -> Option<(usize, Status)> {
        self.leader_of(FIRST_RANGE)
    }

    /// Returns the host that leads a range in the highest term, with its status.
    pub(crate) fn leader_of(&self, range: RangeId) -> Option<(usize, Status)> {
        let mut found: Option<(usize, Status)> = None;
        for host in (0..self.hosts.len()).filter(|host| self.hosts[*host].is_live()) {
            let Some(status) = self.replica(host, range).map(|status| status.raft) else { continue };
            if status.role == RoleKind::Leader && found.as_ref().is_none_or(|(_, f)| f.term < status.term) {
                found = Some((host, status));
            }
        }
        found
    }

    /// Returns an unused token for a call to a store.
    pub(crate) fn token(&mut self) -> u64 {
        self.tokens += 1;
        self.tokens
    }

    /// Sends an administrative request to a node. The answer goes to the operator.
    pub(crate) fn admin(&mut self, host: usize, request: AdminRequest) -> Result<u64, Violation> {
        let (token, now) = (self.token(), self.hosts[host].now(self.now));
        self.trace.note(self.now, [13, host as u64, token, 0], || {
            format!("h{host} receives administrative request {token}: {request:?}")
        });
        if let AdminRequest::ChangeWithGone { changes, .. } = &request {
            let removed = changes.iter().filter_map(|change| match change {
                Change::Remove { node } => Some(*node),
                _ => None,
            });
            self.monitor.gone.extend(removed);
        }
        if let Some(store) = &mut self.hosts[host].store {
            store.admin(now, Token(token), request);
        }
        self.pump(host)?;
        Ok(token)
    }
}
