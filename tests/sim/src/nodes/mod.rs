//! Simulation of whole nodes: each runs the [`Store`](store::store::Store) as shipped, on in-memory models of
//! its storage. The histories of the clients are checked by replaying them.
//!
//! ```text
//!   plan       what a seed draws
//!   world      the whole simulation around one event queue; event: the events
//!   host       a machine: log, data, clock and, while its process runs, a store
//!   process    starts and stops; shell: handles the output of a store; snapshot: snapshot transfers
//!   workers    the threads that share the work of a store
//!   client     runs one request at a time, with retries; workload: the requests; history: their outcomes
//!   operator   membership changes; cluster_identity: mistakes of administrators, and removed nodes;
//!              outside: an external driver that replaces the operator
//!   inject     faults; disks: faults that destroy disks; heal: the end of the faults
//!   cut_link   progress while one link is cut
//!   splits     splits, and faults right around them; filters: faults in the traffic of one range
//!   arranger   drains, layouts and merges, and faults right around them; moves: their rules;
//!              removals: rules for the coming and going of replicas
//!   regions    distances, rules and the loss of regions; local: which writes may be dated early
//!   observe    checks the replicas of a host after each of its steps; children: rules that protect them in a split
//!   control    checks the control messages between nodes; probes: requests at the worst moments
//!   monitor    compares every replica with a reference state machine that no fault affects
//!   rules      invariants of the logs; check: replays the histories by timestamp on a model map
//!   transaction  the transactions of clients; atomicity: rules of commits over several ranges;
//!              ambush: faults in the middle of them
//!   watchers   clients that watch keys; holders: clients that take locks with leases
//!   stagers    clients that stage their commits
//!   lockers    clients that take row locks
//!   etcd       clients of the etcd keyspace, and its model
//!   tails      the parts of the log that leaders keep for followers that catch up
//! ```

mod ambush;
mod arranger;
mod atomicity;
mod barrier;
pub mod check;
mod children;
mod client;
mod cluster_identity;
mod control;
mod coverage;
mod cut_link;
mod disks;
mod etcd;
mod event;
mod filters;
mod heal;
pub mod history;
mod holders;
pub mod host;
mod inject;
pub mod local;
mod lockers;
pub mod model;
pub mod monitor;
mod moves;
mod observe;
mod operator;
pub(crate) mod outside;
pub mod plan;
mod probes;
mod process;
mod regions;
mod removals;
pub mod rules;
mod shell;
mod snapshot;
mod splits;
mod stagers;
mod tails;
mod transaction;
mod watchers;
mod workers;
mod workload;
pub mod world;

use store::mutant::{Mutant, Planted};

use crate::kit::Trace;
use crate::kit::fault::Fault;
use crate::kit::run::{Job, Report, Simulation, guarded};

use plan::Plan;
use world::World;

/// Bugs that only show with exact timing, or do no harm that a client could prove. The store's own tests plant them.
const IN_SCENARIOS: &[Mutant] = &[
    Mutant::ServesBelowMinimum,
    Mutant::MinimumAwaitsAllMembers,
    Mutant::OldPeerAccepted,
    Mutant::DelayedOvertaken,
    Mutant::CongestedTakesCommands,
    Mutant::CongestedRefusesOldTerms,
    Mutant::CongestedKeepsReads,
    Mutant::CongestedTakesLocks,
    Mutant::OverrunTakesEtcd,
    Mutant::WritesOutrunFlushes,
    Mutant::WaitsForFlushesForever,
    Mutant::WritesOutrunLog,
    Mutant::AwaitsSyncOfNothing,
    Mutant::BurstGathersAtOracle,
    Mutant::BurstGathersWhileParked,
    Mutant::BurstGathersOnRelease,
    Mutant::ReadsHoldUpWrites,
    Mutant::WaitsForSyncsForever,
    Mutant::BacklogIgnored,
    Mutant::BusyDiskSeemsStalled,
    Mutant::BlockedPartUnreported,
    Mutant::ClaimNotExtended,
    Mutant::PauseUnbounded,
    Mutant::DropsBeforeMergeFlushed,
    Mutant::DropsBelowLock,
    Mutant::ClosesUnconfirmed,
    Mutant::ChangesBelowThreshold,
    Mutant::KeepAliveShed,
    Mutant::RefusalNotCounted,
    Mutant::NoGrace,
    Mutant::ExpiryJudgedEarly,
    Mutant::AliveAfterExpiry,
    Mutant::TimersSurviveSnapshot,
    Mutant::ElectionRenews,
    Mutant::RestartRenews,
    Mutant::TimersAskedBeforeCatchUp,
    Mutant::TakesOutdatedTimer,
    Mutant::LeaderTakesTimer,
    Mutant::RestartOfAllRenews,
    Mutant::CheckpointIsNotFlushed,
    Mutant::CheckpointSurvivesRenewal,
    Mutant::CheckpointSurvivesSnapshot,
    Mutant::CheckpointSurvivesMerge,
    Mutant::CheckpointOfOtherState,
    Mutant::StaleCheckpointIsRevived,
    Mutant::ExpiryIgnoresLocks,
    Mutant::BookmarksFillDisks,
    Mutant::OverdraftUnlimited,
    Mutant::OverdraftIgnoresLoss,
    Mutant::PartCannotFreeSpace,
    Mutant::SpreadIgnoresRule,
    Mutant::ReturnsAtOnce,
    Mutant::OldGrantUsed,
    Mutant::GetWaitsForOldest,
    Mutant::PrefetchedBeforeOffice,
    Mutant::PrefetchedStays,
    Mutant::LocalBeyondRule,
    Mutant::PrefetchedMissesSession,
    Mutant::WatchStartsOpen,
    Mutant::TombstoneSpansSurviveSnapshot,
    Mutant::TombstoneSpansSurviveMerge,
    Mutant::ViewDuringInstall,
    Mutant::PreviousFromLaterView,
    Mutant::LeaseTooLarge,
    Mutant::WatchWithoutLeader,
    Mutant::ExpiryIgnoresRenewal,
    Mutant::CancelsFutureWatch,
    Mutant::CatchesUpByLease,
    Mutant::EtcdResponseByLease,
    Mutant::PollPassesIntents,
    Mutant::RecordReadUnconfirmed,
    Mutant::OldAnswerEndsOwner,
    Mutant::ResolvedBeforeDecision,
    Mutant::ResolvedWithoutProof,
    Mutant::DecisionTakesPrefetched,
    Mutant::ExpiryIgnoresIntents,
    Mutant::KeepAliveIgnoresIntents,
    Mutant::ConflictForgotten,
    Mutant::StageIgnoresReserve,
    Mutant::DropsBelowIntents,
    Mutant::FreezesWithIntents,
    Mutant::LargeCommitBuffered,
    Mutant::RenewsUnconfirmed,
    Mutant::GrantShowsWriteInFlight,
    Mutant::PreparedLockIsShared,
    Mutant::ExistsPassesRowLocks,
    Mutant::AbortEndsRowLocks,
    Mutant::DurableLockUnlogged,
    Mutant::HandoverLosesRowLocks,
    Mutant::SplitLosesRowLocks,
    Mutant::ChildForgetsRowLocks,
    Mutant::FreezesWithRowLocks,
];

fn is_of_etcd(mutant: Mutant) -> bool {
    mutant >= Mutant::HeaderBehind && !is_of_staging(mutant)
}

fn is_of_staging(mutant: Mutant) -> bool {
    mutant >= Mutant::ReadIgnoresIntents
}

fn is_of_row_locks(mutant: Mutant) -> bool {
    mutant >= Mutant::LostLockCommits
}

/// Whole nodes on simulated hosts.
#[derive(Debug)]
pub struct Nodes;

impl Simulation for Nodes {
    type Mutant = Mutant;

    const COMMAND: &str = "store ";
    const LEAST: (u64, u64) = (100, 5);
    const MOST_SEEDS: u64 = 20_000;

    fn mutants() -> Vec<(&'static str, Mutant)> {
        Mutant::ALL
            .iter()
            .filter(|mutant| !IN_SCENARIOS.contains(mutant))
            .map(|mutant| (mutant.name(), *mutant))
            .collect()
    }

    fn is_hunted_in(mutant: Mutant, seed: u64) -> bool {
        // The bugs are in this order: those of one range, of several, of transactions, of moves, of watches and
        // leases, of the barrier, of regions, of the etcd keyspace, of staged commits, and of row locks.
        if is_of_row_locks(mutant) {
            return Plan::has_row_locks(seed)
                && (mutant != Mutant::GrantPassesIntents || Plan::has_staging(seed));
        }
        if is_of_staging(mutant) {
            return Plan::has_staging(seed)
                && Plan::splits(seed)
                && (mutant != Mutant::ClosesOverIntents || Plan::has_watches(seed));
        }
        if is_of_etcd(mutant) {
            return Plan::has_etcd(seed);
        }
        if mutant as usize >= Mutant::GrantServesLater as usize {
            return Plan::has_regions(seed)
                && (mutant != Mutant::StepTakesPrefetched || Plan::has_transactions(seed));
        }
        if mutant as usize >= Mutant::DecidesWithoutBarrier as usize {
            return Plan::has_barrier(seed) && Plan::splits(seed);
        }
        if mutant as usize >= Mutant::ClosesUnconfirmed as usize {
            return Plan::has_watches(seed)
                && Plan::splits(seed)
                && (mutant != Mutant::FloorSurvivesMerge || Plan::moves(seed));
        }
        if mutant as usize >= Mutant::RemovedByOldDescription as usize {
            return Plan::moves(seed);
        }
        Plan::splits(seed) == (mutant as usize >= Mutant::OracleUnconfirmed as usize)
            && Plan::has_transactions(seed) == (mutant as usize >= Mutant::ChangeMissedInFlight as usize)
    }

    fn faults(seed: u64) -> Vec<Fault> {
        Plan::draw(seed).faults
    }

    fn run(job: &Job<Self>) -> Report {
        let _planted = Planted::new(job.mutant);
        let mut report = Report::default();
        let mut plan = Plan { faults: job.faults(), ..Plan::draw(job.seed) };
        // Its clients would only slow down the hunt for other bugs.
        if Plan::has_etcd(job.seed) && job.mutant.is_none_or(is_of_etcd) {
            plan.add_etcd(job.seed);
        }
        if Plan::has_staging(job.seed) && job.mutant.is_none_or(is_of_staging) {
            plan.add_staging(job.seed);
        }
        if Plan::has_row_locks(job.seed) && job.mutant.is_none_or(is_of_row_locks) {
            plan.add_row_locks();
        }
        match guarded(|| World::new(plan, job.seed, Trace::new(job.keep_text))) {
            Ok(mut world) => {
                world.holders.mutant = job.mutant;
                report.violation = guarded(|| world.start().and_then(|()| world.run())).err();
                world.report(&mut report);
            }
            Err(violation) => report.violation = Some(violation),
        }
        report
    }
}
