//! The plan that a seed draws before the run.

use std::sync::Arc;
use std::time::Duration;

use store::command::request::Limits;
use store::replica::{Compaction, Settings};
use store::{snapshot, snapshot_worker, watch};

use super::watchers;
use crate::kit::fault::{self, Blow, Fault, FaultKind, RangeFault};
use crate::kit::{Rng, Weather, core_settings};

const MILLI: u64 = 1_000_000;
/// Room for the entry of a split, which names all members.
const SPLIT_BYTES: usize = 500;
/// Every schedule has at least this many faults.
const LEAST_FAULTS: usize = 6;
/// Share of the overloaded plans that stay so, in parts per thousand. They get a weaker check of progress.
const OVERLOADS_KEPT: u64 = 140;
/// About the most requests that the clients of the etcd keyspace have in progress.
const ETCD_REQUESTS: usize = 20;

/// The parameters of a run, all fixed before it begins. Times are in nanoseconds.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Initial number of voters.
    pub voters: usize,
    /// Number of learners that the operator adds at the start.
    pub learners: usize,
    /// Number of hosts, including spare ones.
    pub hosts: usize,
    /// The settings of every node.
    pub settings: Settings,
    /// The settings of the snapshot workers.
    pub snapshot_worker: snapshot_worker::Settings,
    /// The election timeout, which all other durations scale with.
    pub election: u64,
    /// The network conditions outside of storms.
    pub weather: Weather,
    /// One in this many appends has a bit flipped in transit; 0 for none.
    pub wire_flips: u64,
    /// Minimum duration of a sync.
    pub sync: u64,
    /// Maximum additional duration of a sync.
    pub sync_jitter: u64,
    /// Maximum duration of a flush of the data.
    pub flush: u64,
    /// Probability, in parts per thousand, that some data become durable on their own after an event.
    pub self_flush: u64,
    /// Probability, in parts per thousand, of a compaction after an event.
    pub compactions: u64,
    /// Number of clients.
    pub clients: usize,
    /// Number of clients that watch keys.
    pub watchers: usize,
    /// The settings of the nodes that serve them.
    pub watches: watch::Settings,
    /// Number of clients that take locks.
    pub holders: usize,
    /// Number of clients that stage their commits.
    pub stagers: usize,
    /// The number of clients that take row locks.
    pub lockers: usize,
    /// The settings of the streams of etcd watches, if the etcd keyspace has clients.
    pub etcd: Option<watch::etcd::Settings>,
    /// Number of keys in use.
    pub keys: usize,
    /// Share of reads among the requests, in parts per thousand.
    pub reads: u64,
    /// Share of transactions among the things that clients do, in parts per thousand.
    pub transactions: u64,
    /// Share of writes whose keys are drawn from all ranges, in parts per thousand.
    pub spanning: u64,
    /// Share of numbered writes that race with a duplicate or with `Settle`, in parts per thousand.
    pub rivals: u64,
    /// Share of the steps of transactions that a fault is aimed at, in parts per thousand.
    pub ambushes: u64,
    /// Share of the control messages about transactions that are late or duplicated, in parts per thousand.
    pub late_steps: u64,
    /// Share of clients that always ask the same node, in parts per thousand.
    pub pinned: u64,
    /// Share of requests that go to an arbitrary node, in parts per thousand.
    pub stray: u64,
    /// Share of requests that arrive very late, in parts per thousand.
    pub late: u64,
    /// Maximum pause of a client between two requests.
    pub think: u64,
    /// Time after which a client retries.
    pub client_timeout: u64,
    /// Maximum delay of a timer.
    pub tick_late: u64,
    /// Number of threads that share the work of a store.
    pub threads: usize,
    /// Share of requests and envelopes after which a process waits for more, in parts per thousand.
    pub batched: u64,
    /// Maximum number of events in a run. More than that means an endless loop.
    pub most_events: u64,
    /// The time at which the faults end.
    pub end: u64,
    /// Whether the cluster is split into ranges during the run.
    pub splits: bool,
    /// Whether there are more nodes than copies, and an administrator who drains them and allows merges.
    pub moves: bool,
    /// Whether a link between two leaders is cut once the cluster has recovered.
    pub cuts_link: bool,
    /// Whether clients raise and test the barrier.
    pub has_barrier: bool,
    /// Whether the hosts are in regions that are far apart, and an administrator changes the rules.
    pub has_regions: bool,
    /// The faults.
    pub faults: Vec<Fault>,
}

impl Plan {
    /// Returns whether the cluster of a seed is split into ranges.
    #[must_use]
    pub fn splits(seed: u64) -> bool {
        seed % 2 == 1
    }

    /// Returns whether the clients of a seed run transactions.
    #[must_use]
    pub fn has_transactions(seed: u64) -> bool {
        seed % 4 >= 2
    }

    /// Returns whether the ranges of a seed are moved and merged.
    #[must_use]
    pub fn moves(seed: u64) -> bool {
        Plan::splits(seed) && seed % 8 >= 4
    }

    /// Returns whether a seed has watches and leases, if its cluster version allows them.
    #[must_use]
    pub fn has_watches(seed: u64) -> bool {
        seed % 16 >= 8
    }

    /// Returns whether the clients of a seed use the barrier.
    #[must_use]
    pub fn has_barrier(seed: u64) -> bool {
        seed % 64 / 8 == 6
    }

    /// Returns whether the hosts of a seed are in regions, if its cluster version allows them.
    #[must_use]
    pub fn has_regions(seed: u64) -> bool {
        Plan::splits(seed) && matches!(seed % 64 / 8, 4 | 7)
    }

    /// Returns whether a seed may [add](Plan::add_etcd) clients of the etcd keyspace.
    #[must_use]
    pub fn has_etcd(seed: u64) -> bool {
        seed % 7 == 3
    }

    /// Returns whether a seed may [add](Plan::add_staging) clients that stage their commits.
    #[must_use]
    pub fn has_staging(seed: u64) -> bool {
        seed % 5 == 2
    }

    /// Returns whether a seed may [add](Plan::add_row_locks) clients that take row locks.
    #[must_use]
    pub fn has_row_locks(seed: u64) -> bool {
        matches!(seed % 10, 2 | 9)
    }

    /// Draws the plan of `seed`.
    #[must_use]
    pub fn draw(seed: u64) -> Plan {
        let mut plan = Plan::of_one_range(seed);
        if Plan::splits(seed) {
            let (rng, election) = (&mut Rng::new(seed, 13), plan.election);
            plan.keys = plan.keys.max(4);
            // Some rules only matter while most of the cluster works.
            let kept = rng.pick(&[300, 600, 1_000]);
            plan.faults.retain(|_| rng.per_mille(kept));
            let count = rng.range(5, 12) as usize;
            plan.faults.extend(fault::schedule(
                rng,
                &fault::OF_RANGES,
                count,
                (election * 3, plan.end),
                election,
            ));
            let at = election * 2 + rng.pick(&[0, election, election, plan.end / 3]) + rng.below(election);
            let (count, then) = (
                rng.pick(&[1, 2, 3, 4, 9]),
                rng.pick(&[None, None, None, Some(Blow::PowerLoss), Some(Blow::Strand)]),
            );
            plan.add_split(at, RangeFault::Split { count, then }, rng);
        }
        let rng = &mut Rng::new(seed, 14);
        if Plan::has_transactions(seed) {
            plan.add_transactions(rng);
        }
        if plan.splits {
            plan.add_growth(rng);
        }
        if Plan::moves(seed) {
            plan.add_moves(&mut Rng::new(seed, 15));
        }
        let rng = &mut Rng::new(seed, 16);
        (plan.threads, plan.batched) = (rng.pick(&[1, 2, 3, 8]), rng.pick(&[0, 0, 300, 900]));
        if rng.per_mille(250) {
            // Reads then wait for later outputs.
            plan.settings.response_bytes = rng.pick(&[1, 200]);
        }
        let rng = &mut Rng::new(seed, 17);
        if !rng.per_mille(OVERLOADS_KEPT) {
            plan.admit_all_clients();
        }
        plan.cuts_link = plan.splits && rng.coin();
        plan.has_barrier = Plan::has_barrier(seed);
        if Plan::has_watches(seed) && !plan.is_overloaded() {
            plan.add_watches(&mut Rng::new(seed, 18));
        }
        if Plan::has_regions(seed) {
            plan.add_regions(&mut Rng::new(seed, 19));
        }
        plan
    }

    /// Returns whether a node admits fewer requests than there are clients.
    #[must_use]
    pub fn is_overloaded(&self) -> bool {
        self.settings.waiting.min(self.settings.raft.pending_reads) < self.clients
    }

    /// Raises the limits no further than necessary, so that retries and late requests still reach them.
    fn admit_all_clients(&mut self) {
        let raft = Arc::make_mut(&mut self.settings.raft);
        raft.pending_reads = raft.pending_reads.max(self.clients);
        self.settings.waiting = self.settings.waiting.max(self.clients);
    }

    fn add_watches(&mut self, rng: &mut Rng) {
        (self.watchers, self.holders) = (rng.range(1, 3) as usize, rng.pick(&[0, 2, 3]));
        self.watches = watchers::settings(self, rng);
        self.settings.recent_bytes = rng.pick(&[0, 1_000, 1 << 20, 1 << 20]);
        self.settings.limits.shortest_ttl_millis = (2 * self.election / MILLI) as u32;
        // Their requests come on top of those of the other clients.
        let more = 4 * (self.watchers + self.holders);
        Arc::make_mut(&mut self.settings.raft).pending_reads += more;
        self.settings.waiting += more;
    }

    /// Adds clients of the etcd keyspace, if the cluster can serve them.
    pub fn add_etcd(&mut self, seed: u64) {
        if self.is_overloaded() {
            return;
        }
        let (rng, election) = (&mut Rng::new(seed, 20), Duration::from_nanos(self.election));
        self.etcd = Some(watch::etcd::Settings {
            watches: watchers::settings(self, rng),
            progress_interval: election * rng.pick(&[1, 3]) / 2,
            leaderless: 3 * election,
            ..watch::etcd::Settings::default()
        });
        self.settings.etcd_retention = election * rng.pick(&[0, 0, 3]);
        self.settings.etcd_sweep_delay = election * rng.pick(&[0, 1, 4]) / 2;
        self.settings.limits.shortest_ttl_millis = self.settings.limits.shortest_ttl_millis.min(1_000);
        // Their requests come on top of those of the other clients.
        Arc::make_mut(&mut self.settings.raft).pending_reads += ETCD_REQUESTS;
        self.settings.waiting += ETCD_REQUESTS;
    }

    /// Adds clients that stage their commits, if the cluster can serve them.
    pub fn add_staging(&mut self, seed: u64) {
        if self.is_overloaded() {
            return;
        }
        self.stagers = Rng::new(seed, 23).range(1, 3) as usize;
        self.settings.limits.shortest_ttl_millis = (2 * self.election / MILLI) as u32;
        // Watches then take every commit of several keys for a large one.
        (self.watches.limits.batch_operations, self.watches.limits.delete_range_keys) = (1, 0);
        // Their requests come on top of those of the other clients, and only a part of all may wait.
        Arc::make_mut(&mut self.settings.raft).pending_reads += 8 * self.stagers;
        self.settings.waiting += 8 * self.stagers;
    }

    /// Adds clients that take row locks, if the cluster can serve them.
    pub fn add_row_locks(&mut self) {
        if self.is_overloaded() {
            return;
        }
        (self.lockers, self.settings.lock_lifetime) = (3, Duration::from_nanos(2 * self.election));
        Arc::make_mut(&mut self.settings.raft).pending_reads += 8 * self.lockers;
        self.settings.waiting += 8 * self.lockers;
    }

    fn add_regions(&mut self, rng: &mut Rng) {
        self.has_regions = true;
        self.settings.round_trip = Duration::from_nanos(self.election / rng.pick(&[10, 10, 20, 50]));
        // Rules take a while to have an effect, and a commit takes five round trips.
        let start = self.election * 2;
        self.faults.iter_mut().for_each(|fault| fault.at += fault.at.saturating_sub(start) / 2);
        self.end += self.end / 2;
        self.client_timeout = self.client_timeout.max(self.election);
    }

    fn add_moves(&mut self, rng: &mut Rng) {
        self.moves = true;
        (self.voters, self.learners) =
            rng.pick(&[(3, 0), (3, 1), (3, 1), (3, 2), (3, 2), (3, 3), (1, 2), (5, 1)]);
        self.hosts = self.voters + self.learners + 1;
        // A move takes some election timeouts, and needs the oracle.
        let (kept, mut number) = (rng.pick(&[300, 600, 1_000]), 0);
        self.faults.retain(|fault| {
            number += 1;
            number <= LEAST_FAULTS || rng.per_mille(kept) || fault.is_split()
        });
        let start = self.election * 2;
        self.faults.iter_mut().for_each(|fault| fault.at += fault.at.saturating_sub(start) / 2);
        self.end += self.end / 2;
        self.think = self.think.max(rng.pick(&[10 * MILLI, 40 * MILLI]));
        self.add_split(start, RangeFault::Split { count: rng.pick(&[2, 3, 5]), then: None }, rng);
        let elections = |count| Duration::from_nanos(self.election * count);
        self.settings.replace_after = elections(rng.pick(&[1, 3, 1_000]));
        self.settings.merge_after = elections(rng.pick(&[0, 1, 1, 1_000]));
        self.settings.transfers = rng.pick(&[1, 4]);
    }

    /// Sometimes lets ranges split by themselves. They only split at keys in use, so they stay few.
    fn add_growth(&mut self, rng: &mut Rng) {
        if !rng.per_mille(60) {
            self.settings.split_bytes = rng.pick(&[0, 0, 0, 0, 0, 0, 300, 1_000]);
            return;
        }
        // One leadership has to see a steady load for twenty maintenance intervals, so the faults begin later.
        let calm = self.election * 6;
        self.faults.iter_mut().for_each(|fault| fault.at += calm);
        self.end += calm;
        self.add_split(self.election * 2, RangeFault::Split { count: 1, then: None }, rng);
        (self.pinned, self.late, self.think) = (0, 0, self.election / 20);
        self.settings.maintenance_interval = Duration::from_nanos(self.election / 5);
        self.settings.split_requests_per_second = 1;
    }

    fn add_transactions(&mut self, rng: &mut Rng) {
        self.transactions = rng.pick(&[150, 400, 800]);
        self.spanning = rng.pick(&[400, 900]);
        self.rivals = rng.pick(&[0, 100, 300]);
        self.ambushes = rng.pick(&[0, 10, 30, 80]);
        self.late_steps = rng.pick(&[0, 50, 250]);
        self.pinned /= 3;
        if self.splits {
            self.keys = self.keys.max(rng.pick(&[4, 8]));
            // A commit needs the oracle and several leaders at once, which a full schedule rarely leaves.
            let (kept, mut number) = (rng.pick(&[0, 400, 1_000]), 0);
            rng.shuffle(&mut self.faults);
            self.faults.retain(|fault| {
                number += 1;
                number <= LEAST_FAULTS || rng.per_mille(kept) || fault.is_split()
            });
            self.faults.sort_by_key(|fault| fault.at);
        }
    }

    /// Adds splits to the schedule.
    pub fn add_split(&mut self, at: u64, fault: RangeFault, rng: &mut Rng) {
        self.splits = true;
        self.faults.push(Fault { at, kind: FaultKind::Ranges { fault, pick: rng.next() as u32 } });
        self.faults.sort_by_key(|fault| fault.at);
        let raft = Arc::make_mut(&mut self.settings.raft);
        raft.entry_bytes = raft.entry_bytes.max(raft::ENTRY_OVERHEAD + SPLIT_BYTES);
        raft.uncommitted_bytes = raft.uncommitted_bytes.max(raft.entry_bytes);
        raft.unpersisted_bytes = raft.unpersisted_bytes.max(raft.entry_bytes);
        self.settings.limits.entry_bytes = raft.entry_bytes - raft::ENTRY_OVERHEAD;
    }

    /// Draws a plan without splits.
    #[must_use]
    pub fn of_one_range(seed: u64) -> Plan {
        let rng = &mut Rng::new(seed, 10);
        let election = rng.range(100, 300) * MILLI;
        let voters = rng.pick(&[1, 2, 3, 3, 3, 3, 3, 3, 3, 5]);
        let learners = rng.pick(&[0, 0, 0, 0, 1]);
        let end = election * rng.range(10, 18);
        let count = rng.range(6, 18) as usize;
        let faults = fault::schedule(rng, &fault::OF_NODES, count, (election * 3, end), election);
        let weather = Weather {
            delay: rng.range(100_000, 2 * MILLI),
            jitter: rng.pick(&[100_000, MILLI, 3 * MILLI]),
            loss: rng.pick(&[0, 0, 0, 5, 20, 60]),
            duplicate: rng.pick(&[0, 0, 5, 50]),
            reorder: rng.pick(&[0, 0, 20, 200]),
            straggle: rng.pick(&[0, 0, 1, 5, 20]),
        };
        // Mostly large, so that many writes are in flight.
        let sync_bytes = Rng::new(seed, 22).pick(&[50, 4 << 20, 4 << 20, 4 << 20, 4 << 20]);
        Plan {
            voters,
            learners,
            hosts: voters.max(3) + learners + 2,
            settings: Settings { sync_bytes, ..settings(rng, election) },
            snapshot_worker: snapshot_settings(rng, election),
            election,
            weather,
            wire_flips: rng.pick(&[0, 0, 20, 200]),
            sync: rng.range(50_000, MILLI),
            sync_jitter: rng.pick(&[50_000, MILLI, 5 * MILLI]),
            flush: rng.pick(&[100_000, 5 * MILLI, election / 2]),
            self_flush: rng.pick(&[0, 2, 20, 100]),
            compactions: Rng::new(seed, 21).pick(&[0, 5, 50]),
            clients: rng.range(3, 6) as usize,
            watchers: 0,
            watches: watch::Settings::default(),
            holders: 0,
            stagers: 0,
            lockers: 0,
            etcd: None,
            keys: rng.range(2, 8) as usize,
            reads: rng.pick(&[200, 400, 600]),
            transactions: 0,
            spanning: 80,
            rivals: 0,
            ambushes: 0,
            late_steps: 0,
            pinned: rng.pick(&[0, 300, 600]),
            stray: rng.pick(&[20, 100, 400]),
            late: rng.pick(&[0, 10, 80]),
            think: rng.pick(&[3 * MILLI, 10 * MILLI, 40 * MILLI]),
            client_timeout: rng.pick(&[election / 5, election, election * 2, election * 3]),
            tick_late: rng.pick(&[0, 0, MILLI, election / 20]),
            threads: 1,
            batched: 0,
            most_events: 500_000,
            end,
            splits: false,
            moves: false,
            cuts_link: false,
            has_barrier: false,
            has_regions: false,
            faults,
        }
    }
}

impl Fault {
    fn is_split(&self) -> bool {
        matches!(self.kind, FaultKind::Ranges { fault: RangeFault::Split { .. }, .. })
    }
}

fn settings(rng: &mut Rng, election: u64) -> Settings {
    let mut raft = core_settings(rng, election);
    raft.heartbeat = Duration::from_nanos(election / rng.range(3, 6));
    let entry_bytes = rng.pick(&[raft::ENTRY_OVERHEAD + 200, 1 << 20, 1 << 20]);
    raft.entry_bytes = entry_bytes;
    raft.uncommitted_bytes = raft.uncommitted_bytes.max(entry_bytes);
    raft.unpersisted_bytes = raft.unpersisted_bytes.max(entry_bytes);
    let limits = Limits {
        entry_bytes: entry_bytes - raft::ENTRY_OVERHEAD,
        page_keys: rng.pick(&[1, 2, 1_000]),
        page_bytes: rng.pick(&[1, 30, 1 << 20]),
        delete_range_keys: rng.pick(&[2, 10_000]),
        session_writes: rng.pick(&[2, 256]),
        sessions: rng.pick(&[2, 10_000]),
        holds: rng.pick(&[1, 100]),
        ..Limits::default()
    };
    let tiny = rng.coin();
    let compaction = Compaction {
        bytes: 1 << 20,
        entries: if tiny { rng.range(4, 20) } else { rng.range(20, 80) },
        tail_bytes: rng.pick(&[500, 1 << 18]),
        tail_entries: if tiny { rng.range(1, 6) } else { rng.range(6, 30) },
    };
    Settings {
        raft: raft.into(),
        limits,
        compaction,
        flush_bytes: rng.pick(&[1_000, 1 << 20]),
        flush_entries: rng.range(2, 40) as usize,
        retention: Duration::from_secs(60),
        session_expiry: Duration::from_nanos(election * rng.pick(&[1, 3, 8, 30])),
        maintenance_interval: Duration::from_nanos(election / rng.range(2, 6)),
        waiting: rng.pick(&[2, 65_536, 65_536]),
        catch_up_bytes_per_second: rng.pick(&[Some(10_000), Some(1_000_000), None]),
        reserve_bytes: 1 << 20,
        sweep_versions: rng.pick(&[1, 2, 5, 1_000]),
        tombstone_span_keys: 1,
        split_bytes: 0,
        split_requests_per_second: 0,
        spread_ranges: super::splits::MANY,
        ..Settings::default()
    }
}

/// Draws settings that produce many small tables and blocks.
fn snapshot_settings(rng: &mut Rng, election: u64) -> snapshot_worker::Settings {
    snapshot_worker::Settings {
        snapshots: snapshot::Settings {
            table_bytes: rng.pick(&[300, 3_000]),
            block_bytes: rng.pick(&[100, 400]),
            part_bytes: rng.pick(&[50, 200]),
            staged_bytes: rng.pick(&[500, 5_000]),
            kept: rng.pick(&[1, 2]),
            window: rng.pick(&[1, 8]),
            held_bytes: rng.pick(&[1, 20_000]),
            resend_ticks: 2,
            give_up_ticks: rng.pick(&[8, 30]),
            offer_ticks: rng.pick(&[20, 500]),
        },
        bytes_per_second: rng.pick(&[Some(50_000), Some(2_000_000), None]),
        reserve_bytes: 1 << 20,
        tick: Duration::from_nanos(election / 10),
        retry_ticks: 5,
        ..snapshot_worker::Settings::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_seeds_are_overloaded() {
        let overloaded = (0..2_000).filter(|seed| Plan::draw(*seed).is_overloaded()).count();
        assert!((100..200).contains(&overloaded), "{overloaded} of 2,000 seeds, not 5 to 10 %");
    }

    #[test]
    fn every_seed_draws_valid_settings() {
        for seed in 0..2_000 {
            let plan = Plan::draw(seed);
            assert_eq!(plan.settings.raft.validate(), Ok(()), "seed {seed}");
            let needed = plan.settings.limits.entry_bytes + raft::ENTRY_OVERHEAD;
            assert!(needed <= plan.settings.raft.entry_bytes && plan.faults.len() >= 6);
        }
    }
}
