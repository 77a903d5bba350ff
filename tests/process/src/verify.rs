//! Checks what the clients saw against what the nodes have on their disks.

use std::collections::BTreeMap;

use keys::Timestamp;
use raft::{Entry, LogIndex, Payload, RangeId};
use rustix::process::Signal;
use sim::nodes::check::Check;
use sim::nodes::history::{self, Done, Outcome};
use sim::nodes::model::Model;
use sim::nodes::rules::Rules;
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::{LogReader, LogStore};
use storage::memory::MemoryEngine;
use storage_rocks::log_store::{DiskLogStore, LogSettings};
use storage_rocks::{EngineSettings, RocksEngine};
use store::command::effects::{Record, decode};
use store::command::request::{Attempt, Consistency, Limits, Query, Read, Request, RequestError, Response};
use store::range::{RangeState, apply, runs, state_hash};
use store::replica::Settings;
use store::types::ClusterVersion;
use testing::{Cluster, NodeProcess, wait_until};

use crate::load::Seen;

/// Number of entries to apply at a time.
const STEP: usize = 1_000;
const READ_BYTES: usize = 4 << 20;

/// Stops the `members` of a cluster and checks that the history of the clients matches their logs, that the logs agree,
/// and that they lead to the same data on every member. Prints the longest time without a successful write.
///
/// # Panics
/// Panics if a check fails.
pub async fn verify(fault: &str, cluster: &mut Cluster, members: &[u64], mut seen: Seen) {
    let committed = settled(cluster, members).await;
    for member in members {
        cluster.node(*member).signal(Signal::TERM);
    }
    for member in members {
        assert_eq!(cluster.node_mut(*member).wait().await.code(), Some(0), "exit code of node {member}");
    }
    let stores: Vec<_> = members.iter().map(|member| open_log(cluster.node(*member))).collect();
    let engines: Vec<_> = members.iter().map(|member| open_engine(cluster.node(*member))).collect();
    let mut entries = BTreeMap::new();
    for (range, committed) in committed {
        let logs: Vec<_> = stores.iter().map(|store| Log::read(store, range)).collect();
        let applied = engines.iter().map(|engine| state(engine, range).applied().position.index.0).max();
        entries.insert(range, common(&logs, committed, applied.unwrap_or_default().max(committed)));
    }

    let (model, rules) = model(fault, &entries);
    date_plain_gets(&mut seen.history, &model);
    let checked =
        Check { failures_recorded: false, history: &seen.history, model: &model, limits: &Limits::default() }
            .run();
    let checked = checked.unwrap_or_else(|violation| panic!("{fault}: {violation:?}"));
    for done in &seen.history {
        if let Outcome::Refused(RequestError::TooOld { timestamp, oldest }) = &done.outcome {
            assert!(rules.is_too_old(*timestamp, *oldest), "{fault}: {done:?}");
        }
    }

    let expected = replay(&MemoryEngine::default(), &entries);
    for (member, engine) in members.iter().zip(engines) {
        assert_eq!(replay(&engine, &entries), expected, "the data of node {member}");
    }
    let (longest, written) = (seen.longest.as_secs_f64(), seen.written);
    crate::say(&format!(
        "{fault}: longest time without a successful write {longest:.2} s; {written} writes, {checked} answers and \
         {} entries checked",
        entries.values().map(Vec::len).sum::<usize>()
    ));
}

/// Returns the number of snapshots that a stopped node was installing.
#[must_use]
pub fn open_installs(node: &NodeProcess) -> usize {
    let log = open_log(node);
    log.reader().replicas().unwrap().iter().filter(|(_, replica)| replica.intent.is_some()).count()
}

/// Returns the number of log entries that the engine of a stopped node lacks.
#[must_use]
pub fn unapplied_entries(node: &NodeProcess) -> u64 {
    let (log, engine) = (open_log(node), open_engine(node));
    let replicas = log.reader().replicas().unwrap();
    replicas.iter().map(|(range, log)| log.last.0 - state(&engine, *range).applied().position.index.0).sum()
}

/// Executes the commands of all ranges in the order of their timestamps.
fn model(fault: &str, entries: &BTreeMap<RangeId, Vec<Entry>>) -> (Model, Rules) {
    let mut commands = Vec::new();
    for (range, entries) in entries {
        let mut last = Timestamp::ZERO;
        for entry in entries {
            let Payload::Command(bytes) = &entry.payload else { continue };
            let effects = decode(bytes).unwrap();
            assert!(effects.timestamp > last, "{fault}: {effects:?} follows {last:?} in range {range}");
            last = effects.timestamp;
            commands.push((*range, effects));
        }
    }
    commands.sort_by_key(|(_, effects)| effects.timestamp);
    let (settings, mut model) = (Settings::default(), Model::default());
    let mut rules = Rules::new(settings.session_expiry, &settings.limits, settings.retention);
    for (range, effects) in commands {
        // A write has arrived before it gets its timestamp.
        if let Some(&Record { session, number, acknowledged_below, .. }) = effects.record() {
            rules.arrived(&Attempt { session, number, acknowledged_below });
        }
        let at = effects.timestamp.millis() * 1_000_000;
        rules.command_of(range, at, &effects).unwrap_or_else(|violation| panic!("{fault}: {violation:?}"));
        model.add(effects);
    }
    (model, rules)
}

/// Gives each answer without a timestamp the first one after its request at which it was right.
fn date_plain_gets(history: &mut [Done], model: &Model) {
    let seen = history::Observations::new(history);
    // What the gets before have shown, by the event at which they returned.
    let (mut dated, mut shown) = (BTreeMap::<u64, Timestamp>::new(), Timestamp::ZERO);
    let mut in_order: Vec<_> = history.iter_mut().collect();
    in_order.sort_by_key(|done| done.invoked);
    for done in in_order {
        if let Request::Read(Read { query: Query::Get { key }, consistency: Consistency::Latest }) =
            &done.request
            && let Outcome::Answered(Response::Value { timestamp, found }) = &mut done.outcome
        {
            while let Some(first) = dated.first_entry().filter(|first| *first.key() < done.invoked) {
                shown = shown.max(first.remove());
            }
            let before = seen.before(done.invoked).max(shown);
            let found = found.as_ref().map(|found| (found.version, &found.value));
            let mut moments = [before].into_iter().chain(model.commands.range(before..).map(|(at, _)| *at));
            *timestamp = moments.find(|at| model.get(key, *at) == found).unwrap_or(before);
            dated.insert(done.returned, *timestamp);
        }
    }
}

/// Waits until all members have applied everything that is committed now. Returns that index for each range.
async fn settled(cluster: &Cluster, members: &[u64]) -> BTreeMap<RangeId, u64> {
    let mut committed = BTreeMap::new();
    for member in members {
        let (applied, first) =
            wait_until("a member answers", async || progress(cluster.node(*member)).await).await;
        for (range, index) in applied.into_iter().chain([(FIRST_RANGE, first)]) {
            let highest = committed.entry(range).or_default();
            *highest = index.max(*highest);
        }
    }
    for member in members {
        wait_until("a member has applied everything", async || {
            let (applied, _) = progress(cluster.node(*member)).await?;
            committed.iter().all(|(range, index)| applied.get(range) >= Some(index)).then_some(())
        })
        .await;
    }
    committed
}

/// Returns the applied index of each range, and the commit index of the first one.
async fn progress(node: &NodeProcess) -> Option<(BTreeMap<RangeId, u64>, u64)> {
    let (ranges, first) = (node.list_ranges().await?, node.status().await?);
    let applied = ranges.iter().map(|range| (RangeId(range.id), range.applied_index));
    Some((applied.chain([(FIRST_RANGE, first.applied_index)]).collect(), first.commit_index))
}

/// The part of the log that a node still has.
struct Log {
    base: u64,
    entries: Vec<Entry>,
}

impl Log {
    fn read(log: &DiskLogStore, range: RangeId) -> Self {
        let reader = log.reader();
        let replicas = reader.replicas().unwrap();
        let (_, replica) = replicas.iter().find(|(stored, _)| *stored == range).expect("the range");
        let base = replica.base.last.index.0;
        let mut entries: Vec<Entry> = Vec::new();
        loop {
            let next = LogIndex(base + entries.len() as u64 + 1);
            if next > replica.last {
                return Self { base, entries };
            }
            entries.extend(reader.entries(range, next, replica.last, READ_BYTES).unwrap());
        }
    }

    fn get(&self, index: u64) -> Option<&Entry> {
        self.entries.get(usize::try_from(index.checked_sub(self.base + 1)?).ok()?)
    }

    fn last(&self) -> u64 {
        self.base + self.entries.len() as u64
    }
}

/// Merges the logs up to `end`. Every log has to reach `committed`, and up to there all logs must have the same
/// entries.
fn common(logs: &[Log], committed: u64, end: u64) -> Vec<Entry> {
    assert!(logs.iter().all(|log| log.last() >= committed), "a member lacks committed entries");
    let mut entries = Vec::new();
    let base = logs.iter().map(|log| log.base).min().unwrap_or_default();
    for index in base + 1..=end {
        let mut found: Vec<&Entry> = Vec::new();
        for log in logs {
            found.extend(log.get(index));
        }
        let first = *found.first().unwrap_or_else(|| panic!("no member still has entry {index}"));
        // After the last committed entry, a log may end with entries that will never be committed.
        assert!(
            index > committed || found.iter().all(|entry| *entry == first),
            "the logs differ at index {index}: {found:?}"
        );
        entries.push(first.clone());
    }
    entries
}

fn open_log(node: &NodeProcess) -> DiskLogStore {
    DiskLogStore::open(&node.data().join("log"), &LogSettings::default()).unwrap()
}

fn open_engine(node: &NodeProcess) -> RocksEngine {
    RocksEngine::open(&node.data().join("engine"), &EngineSettings::default()).unwrap()
}

fn state<E: Engine>(engine: &E, range: RangeId) -> RangeState {
    RangeState::load(&engine.view(), range, ClusterVersion::NEWEST).unwrap()
}

/// Applies the entries that an engine does not have yet. Returns the hash of each range.
fn replay<E: Engine>(engine: &E, entries: &BTreeMap<RangeId, Vec<Entry>>) -> Vec<[u8; 32]> {
    // A child has a higher id than its parent.
    for (range, entries) in entries {
        let mut state = state(engine, *range);
        let next = state.applied().position.index.next();
        let missing = &entries[entries.partition_point(|entry| entry.index < next)..];
        assert!(
            missing.first().is_none_or(|entry| entry.index == next),
            "no member still has entry {next} of range {range}"
        );
        for run in missing.chunks(STEP).flat_map(runs) {
            let mut applied = apply(&mut state, run).unwrap();
            if let Some(mut child) = applied.child {
                let created = state.finish_split(&mut child, &engine.view(), &mut applied.batch).unwrap();
                applied.batch.changes.extend(created.changes);
            }
            engine.write(applied.batch).unwrap();
        }
    }
    entries.keys().map(|range| state_hash(&engine.view(), *range).unwrap()).collect()
}
