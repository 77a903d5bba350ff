//! Starts the threads of a store on a data folder, and stops them.

use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use storage::engine::Engine;
use storage::log_store::LogStore;
use store::replica::Settings;
use store::snapshot_worker::{self, SnapshotWorker};
use store::store::Start;
use tokio::sync::watch;

use super::applied::Applied;
use super::background::{Background, SnapshotSummary, free_for_snapshots};
use super::ballast::Ballast;
use super::capacity::Capacity;
use super::congestion_meter::CongestionMeter;
use super::counters::Counters;
use super::cpu_meter::CpuMeter;
use super::fault::{Fault, Faults};
use super::flusher::Flusher;
use super::folders::{self, Folders};
use super::inbox::{Inbox, InboxLimits};
use super::load_meter::LoadMeter;
use super::log_writer::LogWriter;
use super::offline::{Offline, open_store};
use super::prefetch::{self, Prefetcher};
use super::queue::{Owner, Queue};
use super::run::{Outbound, StoreLoop};
use super::space::{SpaceChecker, Volume, free_bytes};
use super::summary::Publisher;
use super::surveyor::Surveyor;
use super::waiting::Waiting;
use super::watchdog::{Pulse, Watched, watch};
use super::workers::{self, Sharing};
use super::{Databases, Handle, clock, plan_runner};
use crate::config::cpu_limit;
use storage_rocks::log_store::{LogSettings, Upkeep};
use storage_rocks::{EngineSettings, RocksView};

/// The parts that a store is made of.
pub struct Parts {
    /// The data folder, which is created if necessary.
    pub data: PathBuf,
    /// The memory of the data engine.
    pub engine: EngineSettings,
    /// The sizes of the log's files and buffers.
    pub log: LogSettings,
    /// The settings of the store.
    pub settings: Settings,
    /// The settings for snapshot transfers.
    pub snapshot_worker: snapshot_worker::Settings,
    /// The limits of the inbox.
    pub inbox: InboxLimits,
    /// The number of threads for the store. `None`: one for each core, as they are needed.
    pub threads: Option<usize>,
    /// Sends envelopes to other nodes.
    pub outbound: Box<dyn Outbound>,
}

/// The state that all threads share.
#[derive(Clone)]
pub(super) struct Shared {
    pub(super) inbox: Arc<Inbox>,
    pub(super) counters: Arc<Counters>,
    pub(super) faults: Faults,
}

/// Opens the data, completes operations that a crash interrupted, and starts the threads.
///
/// # Errors
/// The process must exit with [`Fault::exit_code`].
pub fn start(parts: Parts) -> Result<(Handle, Running), Fault> {
    // Nothing is written to a folder that is incomplete.
    Folders::of(&parts.data).check_log()?;
    let free = free_bytes(&parts.data)?;
    let mut ballast =
        Ballast::open(&parts.data, parts.snapshot_worker.reserve_bytes, parts.engine.max_scale, free)
            .map_err(|error| Fault::NoFreeSpace { detail: error.to_string() })?;
    // The loop must go on sending heartbeats, so the store throttles its clients instead.
    let engine = EngineSettings { is_throttled: true, ..parts.engine.clone() };
    let offline = Offline { data: parts.data.clone(), engine, log: parts.log.clone() };
    let (log, engine) = offline.open()?;
    ballast.refresh();
    let databases: Databases = Arc::new([(folders::LOG, log.gauge()), (folders::ENGINE, engine.gauge())]);
    let has_hard_links = engine.has_hard_links();
    start_on(log, engine, has_hard_links, databases, ballast, parts)
}

pub(super) fn start_on<S, E>(
    mut log: S,
    engine: E,
    has_hard_links: bool,
    databases: Databases,
    ballast: Ballast,
    parts: Parts,
) -> Result<(Handle, Running), Fault>
where
    S: LogStore<Reader: Send + Sync + 'static> + Upkeep + Send + 'static,
    E: Engine<View = RocksView> + Send + Sync + 'static,
{
    let Parts { data, settings, snapshot_worker, inbox, threads, outbound, .. } = parts;
    let raft::Settings { caught_up_entries, election_timeout, .. } = *settings.raft;
    let (mut store, Start { free_bytes, nonce: boot, .. }) = open_store(&mut log, &engine, &data, settings)?;
    let surveyor = Surveyor::new(log.reader(), engine.clone());
    // If the node seemed smaller for a moment, its restart would move ranges.
    let mut capacity = Capacity::new();
    store.set_capacity_bytes(capacity.measure(&data)?);
    let (tick, reserve) = (snapshot_worker.tick, snapshot_worker.reserve_bytes);
    let snapshot_worker = SnapshotWorker::open(
        engine.clone(),
        snapshot_worker,
        free_for_snapshots(free_bytes, reserve, has_hard_links),
        boot,
    )?;

    let counters = Arc::new(Counters::default());
    let inbox = Arc::new(Inbox::new(inbox, Arc::clone(&counters)));
    let faults = Faults::new(Arc::clone(&inbox));
    let shared = Shared { inbox, counters, faults };
    let (batches, tasks) = (Arc::new(Queue::new()), Arc::new(Queue::new()));
    let (flushes, to_flush) = mpsc::sync_channel(1);
    let (plan_jobs, to_plan) = mpsc::sync_channel(1);
    let (turns, writes) = (Arc::new(Pulse::default()), Arc::new(Pulse::default()));
    let publisher = Publisher::new(store.status(clock::now()), caught_up_entries);
    let snapshots = watch::Sender::new(SnapshotSummary::default());
    let policy = watch::Sender::new(store.policy().cloned().unwrap_or_default());
    let applied = Arc::<Applied>::default();
    applied.update(&store, false);
    let prefetcher = Arc::new(Prefetcher::new(Arc::clone(&shared.inbox)));
    let handle = Handle {
        prefetcher: Arc::clone(&prefetcher),
        policy: policy.subscribe(),
        applied: Arc::clone(&applied),
        inbox: Arc::clone(&shared.inbox),
        summary: publisher.subscribe(),
        counters: Arc::clone(&shared.counters),
        background: Arc::clone(&tasks),
        snapshots: snapshots.subscribe(),
        databases: Arc::clone(&databases),
        surveyor: surveyor.clone(),
        faults: shared.faults.clone(),
    };

    let cores = cpu_limit();
    let (sharing, pool) = Sharing::start(threads, cores, Arc::clone(&shared.counters))?;
    let store_loop = StoreLoop {
        store,
        log: Owner(Arc::clone(&batches)),
        background: Owner(Arc::clone(&tasks)),
        flushes,
        plan_jobs,
        outbound,
        publisher,
        policy,
        applied,
        waiting: Waiting::new(),
        pulse: Arc::clone(&turns),
        meter: LoadMeter::new(&shared.counters),
        cpu: CpuMeter::new(cores),
        congestion: CongestionMeter::new(&databases, election_timeout),
        sharing,
        shared: shared.clone(),
    };
    let log_writer = LogWriter { store: log, batches, pulse: Arc::clone(&writes), shared: shared.clone() };
    let flusher = Flusher { engine: engine.clone(), flushes: to_flush, shared: shared.clone() };
    let volume = Arc::new(Volume::new(data.clone(), reserve));
    let space = SpaceChecker {
        volume: Arc::clone(&volume),
        databases,
        engine: engine.clone(),
        ballast,
        shared: shared.clone(),
    };
    let background = Background {
        snapshot_worker,
        capacity,
        tick,
        tasks,
        volume,
        has_hard_links,
        waiting: Vec::new(),
        summary: snapshots,
        shared: shared.clone(),
    };
    let reads: [Arc<Pulse>; prefetch::THREADS] = Default::default();
    let mut watched =
        vec![Watched::new(turns, "a turn of the store loop"), Watched::new(writes, "a write of the log")];
    watched.extend(reads.iter().map(|pulse| Watched::new(Arc::clone(pulse), "a read for a request")));
    let (stopped, stop) = mpsc::channel();
    let (checking, checks_ended) = mpsc::channel();
    let (faults, inbox) = (shared.faults.clone(), Arc::clone(&shared.inbox));

    let mut running = Running {
        shared,
        prefetcher,
        surveyor,
        threads: Vec::new(),
        checking: Some(checking),
        watchdog: None,
    };
    running.spawn("watchdog", move || watch(watched, &stop, &data, &faults))?;
    running.watchdog = running.threads.pop().map(|thread| (stopped, thread));
    running.spawn("log", move || log_writer.run())?;
    running.spawn("flush", move || flusher.run())?;
    running.spawn("placement", move || plan_runner::run(&to_plan, &inbox))?;
    running.spawn("background", move || background.run())?;
    running.spawn("space", move || space.run(&checks_ended))?;
    for (thread, pulse) in reads.into_iter().enumerate() {
        let (prefetcher, counters) = (Arc::clone(&running.prefetcher), Arc::clone(&running.shared.counters));
        let engine = engine.clone();
        running.spawn("prefetch", move || prefetcher.run(thread, &engine, &pulse, &counters))?;
    }
    // On a thread of the pool, the loop takes back the work that no other thread has begun.
    running.spawn(workers::NAME, move || pool.install(|| store_loop.run()))?;
    Ok((handle, running))
}

/// The running threads of a store. If this is dropped, they stop, but nothing waits for them.
pub struct Running {
    shared: Shared,
    prefetcher: Arc<Prefetcher>,
    surveyor: Surveyor,
    threads: Vec<JoinHandle<()>>,
    /// The space thread ends when this is dropped.
    checking: Option<mpsc::Sender<()>>,
    /// Ends when the sender is dropped.
    watchdog: Option<(mpsc::Sender<()>, JoinHandle<()>)>,
}

impl Running {
    fn spawn(&mut self, name: &'static str, body: impl FnOnce() + Send + 'static) -> Result<(), Fault> {
        let guard = self.shared.faults.guard(name);
        let spawned = std::thread::Builder::new().name(name.into()).spawn(move || {
            // Dropped last: when it reports a panic, the thread has released everything else.
            let _guard = guard;
            body();
        });
        match spawned {
            Ok(thread) => {
                self.threads.push(thread);
                Ok(())
            }
            Err(error) => Err(Fault::NoThread { thread: name, detail: error.to_string() }),
        }
    }

    /// Waits for a fault. The process must then exit at once with [`Fault::exit_code`], and nothing more is answered.
    pub fn fault(&self) -> impl Future<Output = Fault> + Send + 'static {
        let mut told = self.shared.faults.watch();
        async move {
            match told.wait_for(Option::is_some).await.map(|told| told.clone()) {
                Ok(Some(fault)) => fault,
                // The node was stopped normally.
                Ok(None) | Err(_) => std::future::pending().await,
            }
        }
    }

    /// Stops the threads. All waiting callers get an error, and the log is durable and the data closed when this
    /// returns. It blocks, forever if a thread is stuck; [`Running::fault`] reports that.
    ///
    /// # Errors
    /// A thread failed, before or during the stop.
    pub fn stop(mut self) -> Result<(), Fault> {
        self.close();
        self.surveyor.close();
        for thread in std::mem::take(&mut self.threads) {
            // A panic was already reported as a fault.
            let _ = thread.join();
        }
        if let Some((stopped, watchdog)) = self.watchdog.take() {
            drop(stopped);
            let _ = watchdog.join();
        }
        let fault = self.shared.faults.watch().borrow().clone();
        fault.map_or(Ok(()), Err)
    }

    fn close(&mut self) {
        self.checking = None;
        self.shared.inbox.close();
        self.prefetcher.close();
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.close();
    }
}
