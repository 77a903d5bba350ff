//! The end of a run: all faults end, and the nodes must recover on their own.

use raft::{NodeId, RangeId, Status};
use storage::FIRST_RANGE;
use store::store::RuleState;

use super::client::Client;
use super::cut_link::CutLink;
use super::event::Event;
use super::world::World;
use crate::kit::{Condition, Violation, Weather};

/// Time allowed for recovery, in election timeouts.
const TIMEOUT_ELECTIONS: u64 = 120;
/// The same with an external driver, which has more to do than the operator.
const LONG_TIMEOUT_ELECTIONS: u64 = 800;
/// Number of requests that each client must get answered after the faults.
const PROGRESS: u64 = 3;
/// Time allowed for the leaders to spread before a link is cut, in election timeouts. With single copies they cannot.
const SPREADING: u64 = 8;

/// The progress of the recovery.
#[derive(Clone, Debug)]
pub struct Healing {
    since: u64,
    deadline: u64,
    /// For each client, the number of requests answered when the faults ended.
    done_before: Vec<u64>,
    stage: Stage,
}

/// What the run waits for.
#[derive(Clone, Debug)]
enum Stage {
    /// The clients have to be served.
    Serving,
    /// The clients have stopped, and the replicas have to converge.
    Settling { is_last: bool },
    /// The clients work again, and the leaders move apart.
    Spreading,
    /// The clients have to be served although a link is cut.
    Cut(CutLink),
}

impl Healing {
    pub(super) fn cut_link(&self) -> Option<&CutLink> {
        if let Stage::Cut(link) = &self.stage { Some(link) } else { None }
    }
}

impl World {
    /// Ends all faults and starts every process that is down.
    pub(super) fn heal(&mut self) -> Result<(), Violation> {
        self.trace.note(self.now, [19, 0, 0, 0], || "all faults end".to_owned());
        self.net.heal();
        self.filters.clear();
        self.idle_until = 0;
        self.net.weather = Weather { loss: 0, duplicate: 0, reorder: 0, straggle: 0, ..self.plan.weather };
        self.begin_stage(Stage::Serving);
        self.operator.settle();
        self.clients.iter_mut().for_each(Client::unpin);
        self.free_space()?;
        (0..self.hosts.len()).for_each(|host| self.congest(host, 0, false));
        for host in 0..self.hosts.len() {
            let state = &mut self.hosts[host];
            state.armed = None;
            (state.stalled_until, state.slow_until) = (self.now, self.now);
            state.checkpoint = None;
            self.resume(host)?;
            self.boot(host)?;
        }
        self.queue.push(self.now + self.plan.election, Event::CheckHealed);
        Ok(())
    }

    /// Begins a stage with its own deadline. Only what the clients get done from now on counts.
    fn begin_stage(&mut self, stage: Stage) {
        let done_before = self.clients.iter().map(|client| client.done()).collect();
        let timeout = if self.outside.is_some() { LONG_TIMEOUT_ELECTIONS } else { TIMEOUT_ELECTIONS };
        let deadline = self.now + self.plan.election * timeout;
        self.healing = Some(Healing { since: self.now, deadline, done_before, stage });
    }

    /// Checks whether everything has recovered.
    pub(super) fn check_healed(&mut self) -> Result<(), Violation> {
        let Some(healing) = self.healing.clone() else { return Ok(()) };
        let trouble = match healing.stage {
            Stage::Serving | Stage::Cut(_) => self.unwell(&healing),
            Stage::Settling { .. } => self.unsettled(),
            Stage::Spreading => None,
        };
        match trouble {
            None => self.end_stage(&healing),
            Some(_) if self.now > healing.deadline && self.may_wait_for_watcher(&healing) => {
                let deadline = self.now + self.plan.election * TIMEOUT_ELECTIONS;
                self.healing = Some(Healing { deadline, ..healing });
            }
            Some(trouble) if self.now > healing.deadline => {
                let late = (self.now - healing.since) / self.plan.election;
                let (rule, event) = match healing.cut_link() {
                    Some(_) => ("one cut link stops nothing", "a link was cut"),
                    None => ("liveness", "the last fault"),
                };
                return Err(Violation::new(
                    rule,
                    format!("{late} election timeouts after {event}, {trouble}"),
                ));
            }
            Some(_) => {}
        }
        self.queue.push(self.now + self.plan.election / 2, Event::CheckHealed);
        Ok(())
    }

    /// Returns whether a watcher that is behind gets more time. With a buffer of one byte, its watch passes over all
    /// of its ranges for each timestamp.
    fn may_wait_for_watcher(&self, healing: &Healing) -> bool {
        matches!(healing.stage, Stage::Settling { .. })
            && self.plan.watches.buffer_bytes == 1
            && self.watchers.behind().is_some()
            && self.now < healing.since + self.plan.election * LONG_TIMEOUT_ELECTIONS
    }

    fn end_stage(&mut self, healing: &Healing) {
        match &healing.stage {
            Stage::Serving => self.stop_clients(false),
            Stage::Settling { is_last: false } if self.may_cut_link() => {
                self.resume_under_load();
                self.begin_stage(Stage::Spreading);
            }
            Stage::Settling { .. } => self.done = true,
            Stage::Spreading => match self.cut_link() {
                Some(link) => self.begin_stage(Stage::Cut(link)),
                None if self.now > healing.since + self.plan.election * SPREADING => self.stop_clients(true),
                None => {}
            },
            Stage::Cut(link) => {
                self.mend_link(link);
                self.stop_clients(true);
            }
        }
    }

    /// Lets the cluster settle, within the deadline of the stage that ends.
    fn stop_clients(&mut self, is_last: bool) {
        self.clients.iter_mut().for_each(Client::stop);
        self.watchers.stop();
        self.holders.stop();
        self.lockers.stop();
        self.healing.iter_mut().for_each(|healing| healing.stage = Stage::Settling { is_last });
    }

    /// Returns what has to recover before the clients may stop.
    fn unwell(&self, healing: &Healing) -> Option<String> {
        let Some((_, leader)) = self.leader() else { return Some("there is no leader".to_owned()) };
        if self.operator.is_busy() || leader.configuration_at.index > leader.commit {
            return Some("a membership change is still in progress".to_owned());
        }
        let mut members = leader.configuration.members.iter();
        if let Some((node, _)) = members.find(|(node, member)| self.is_gone(**node, member.disk)) {
            return Some(format!("{node:?}, whose disk is lost, is still a member"));
        }
        if let Some(key) = self.splits.wanted.first() {
            return Some(format!("the split at {key:?} is not acknowledged"));
        }
        if let Some(range) = self.unproven() {
            return Some(format!("range {range} has not executed a write"));
        }
        if let Some(keys) = self.unwritten_across_cut() {
            return Some(format!("writes of both {keys:?} do not get through"));
        }
        let starves =
            |client: &Client| client.transaction.as_ref().is_some_and(|of| of.began <= healing.since);
        // Under overload, or over many far ranges, a try may keep outlasting its claims. The contention ends halfway, when
        // the clients stop. The transaction then still has to get through.
        let is_slow = self.plan.is_overloaded() || self.plan.has_regions;
        let ends_contention = is_slow && self.now > healing.since.midpoint(healing.deadline);
        if let Some(client) = self.clients.iter().position(starves).filter(|_| !ends_contention) {
            return Some(format!("the transaction of client {client} has not got through"));
        }
        let stuck = self.clients.iter().zip(&healing.done_before);
        let stuck = stuck.enumerate().find(|(_, (client, before))| client.done() < *before + PROGRESS);
        stuck.map(|(client, _)| format!("client {client} has not had {PROGRESS} requests answered"))
    }

    /// Returns what is missing before the run can end: every member must have applied everything.
    fn unsettled(&self) -> Option<String> {
        if let Some(client) = self.clients.iter().position(|client| !client.is_idle()) {
            return Some(format!("client {client} is waiting for an answer"));
        }
        if let Some(watcher) = self.watchers.behind() {
            return Some(format!("watcher {watcher} has not seen all changes"));
        }
        if !self.stagers.is_idle() {
            return Some("a staged commit has not ended".to_owned());
        }
        let mut ranges = self.monitor.ranges.values().filter(|range| !range.is_merged);
        if !self.lockers.is_idle() || ranges.clone().any(|range| range.state.row_locks().len() > 0) {
            return Some("a row lock has not ended".to_owned());
        }
        if !self.holders.is_idle() || ranges.any(|range| !range.state.leases().is_empty()) {
            return Some("a lease has not ended".to_owned());
        }
        let Some((_, leader)) = self.leader() else { return Some("there is no leader".to_owned()) };
        if let Some(range) = self.monitor.range_with_transaction() {
            return Some(format!("range {range} still has a lock or the record of a commit"));
        }
        let trouble = match &self.outside {
            Some(outside) => outside.trouble.clone(),
            None => self.wrong_size(&leader),
        };
        trouble
            .or_else(|| self.behind(FIRST_RANGE, &leader))
            .or_else(|| {
                self.monitor.user_ranges().find_map(|(range, _)| self.unsettled_user_range(range, &leader))
            })
            .or_else(|| self.miscounted(&leader))
            .or_else(|| self.etcd_unsettled(self.member_hosts(&leader)))
    }

    /// Returns a range that has yet to execute a write after the end of the faults.
    pub(super) fn unproven(&self) -> Option<RangeId> {
        let since = self.healing.as_ref()?.since;
        self.monitor.user_ranges().find(|(_, reference)| reference.written_at < since).map(|(range, _)| range)
    }

    /// Returns what is missing until a range has its copies, is in the directory, and is quiescent on all of its nodes.
    fn unsettled_user_range(&self, range: RangeId, first: &Status) -> Option<String> {
        let Some((_, leader)) = self.leader_of(range) else {
            return Some(format!("range {range} has no leader"));
        };
        let (system, members) = (&self.monitor.first().state, &leader.configuration.members);
        let serving = self.serving_nodes(&first.configuration);
        let most = system.layout().replication_with(&first.configuration);
        let least = most.min(serving.len().saturating_sub(1) | 1);
        let has_part = |node: NodeId| leader.configuration.is_voter(node) || self.may_be_reader(range, node);
        if !(least..=most).contains(&leader.configuration.voters().count())
            || !members.keys().all(|node| serving.contains(node) && has_part(*node))
        {
            return Some(format!(
                "range {range} has the members {members:?}, not {most} voters among {serving:?}"
            ));
        }
        let (own, described) = (self.monitor.ranges[&range].descriptor(), system.directory().get(range));
        if described.is_none_or(|of| {
            (&of.bounds.start, &of.bounds.end, of.leader) != (&own.start, &own.end, leader.node)
                || !of.seats.iter().map(|seat| &seat.node).eq(members.keys())
        }) {
            return Some(format!("the directory has {described:?} for range {range}"));
        }
        let is_awake = |host: &usize| self.replica(*host, range).is_some_and(|status| !status.is_quiescent);
        let awake = self.member_hosts(&leader).find(is_awake);
        self.behind(range, &leader).or(awake.map(|host| format!("range {range} is not quiescent on h{host}")))
    }

    /// Returns a member whose status, routes or data do not show that all ranges have settled.
    fn miscounted(&self, first: &Status) -> Option<String> {
        let total = self.monitor.user_ranges().count();
        self.member_hosts(first).filter(|_| total > 0).find_map(|host| {
            let store = self.hosts[host].store.as_ref()?;
            let (status, routes) = (store.status(self.hosts[host].now(self.now)), store.routes());
            let routes: Vec<_> = routes.iter().collect();
            let (counts, plan) = (status.ranges, status.placement.as_ref().map(|placement| &placement.plan));
            let is_right = counts.is_caught_up()
                && (counts.total, counts.quiescent, counts.leaderless) == (total, counts.replicas, 0)
                && plan.is_none_or(|plan| {
                    plan.moves.is_empty() && plan.moving + plan.blocked + plan.unavailable == 0
                })
                && status
                    .rules
                    .values()
                    .all(|rule| matches!(rule.state, RuleState::Met | RuleState::Unmet(_)))
                && routes.len() == total
                && routes
                    .iter()
                    .all(|route| route.leader == self.leader_of(route.range).map(|(_, leader)| leader.node));
            (!is_right)
                .then(|| format!("h{host} reports {counts:?}, {plan:?}, {:?} and {routes:?}", status.rules))
                .or_else(|| self.left_over(host))
        })
    }

    fn member_hosts(&self, leader: &Status) -> impl Iterator<Item = usize> {
        leader.configuration.members.keys().filter_map(|node| self.address.get(node).copied())
    }

    /// Returns how the cluster differs from its target size, as far as there are enough hosts.
    pub(super) fn wrong_size(&self, leader: &Status) -> Option<String> {
        let (voters, members) = (leader.configuration.voters().count(), leader.configuration.members.len());
        let (want_voters, want_learners) = self.operator.wanted();
        let learner_waits = voters < want_voters && members > voters;
        let host_waits = members < want_voters + want_learners && self.spare_host().is_some();
        let too_many = voters > want_voters && members >= want_voters + want_learners;
        (learner_waits || host_waits || too_many).then(|| {
            format!("{voters} voters, {members} members, not {want_voters} and {want_learners} learners")
        })
    }

    fn behind(&self, range: RangeId, leader: &Status) -> Option<String> {
        if leader.applied < leader.last.index {
            return Some(format!(
                "{:?} has not committed and applied {:?} of range {range}",
                leader.node, leader.last
            ));
        }
        leader.configuration.members.keys().find_map(|node| {
            let Some(host) = self.address.get(node).copied() else {
                return Some(format!("{node:?} has no host"));
            };
            let fine = self.hosts[host].up && self.hosts[host].condition == Condition::Fine;
            let applied = self.applied(host, range);
            (!fine || applied < leader.last.index).then(|| {
                format!("{node:?} has applied only {applied:?} of {:?} in range {range}", leader.last)
            })
        })
    }
}
