//! The load generator, which is the same for every system.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::journal::Write;
use crate::link::{Failure, Links};
use crate::process::Usage;
use crate::recorder::{Expected, Recorder};
use crate::workload::{Answer, Keys, Source, Values, Workload};

/// Time limit for an operation. In an open loop, it counts from the scheduled start.
pub const DEADLINE: Duration = Duration::from_secs(5);
/// Pause of a closed-loop client after a failure, to avoid hammering a node that refuses requests.
const PAUSE: Duration = Duration::from_millis(10);
/// Timer resolution of an open loop.
const PACE: Duration = Duration::from_micros(50);
/// The failure of operations that were never sent because their start was too late.
pub const NOT_SENT: Failure = "not begun in time";

/// The operations to run, and for how long.
#[derive(Clone, Debug)]
pub struct Load {
    /// Mix of operations.
    pub workload: Workload,
    /// Maximum number of concurrent operations.
    pub clients: usize,
    /// Size of written values.
    pub value_bytes: usize,
    /// Operations per second of an open loop, which measures latency from the scheduled start of each operation. `None`
    /// for a closed loop, in which each client starts an operation when its last one has finished.
    pub rate: Option<f64>,
    /// Whether every operation uses a random connection. Otherwise each client stays on one.
    pub scatter: bool,
    /// Time before the measured part.
    pub warm_up: Duration,
    /// Length of the measured part, unless it lasts as long as something else.
    pub measure: Duration,
    /// Operations of an open loop that are later than this are not sent and count as failed.
    pub begin_within: Duration,
    /// Time limit for the answer, from the scheduled start.
    pub deadline: Duration,
    /// Seed for all random choices.
    pub seed: u64,
}

impl Load {
    /// Creates a closed loop without a warm-up, in which each client stays on one connection.
    #[must_use]
    pub fn closed(
        workload: Workload,
        clients: usize,
        value_bytes: usize,
        measure: Duration,
        seed: u64,
    ) -> Self {
        Self {
            workload,
            clients,
            value_bytes,
            rate: None,
            scatter: false,
            warm_up: Duration::ZERO,
            measure,
            begin_within: DEADLINE,
            deadline: DEADLINE,
            seed,
        }
    }
}

/// The result of a load.
#[derive(Debug)]
pub struct Outcome {
    /// Actual length of the measured part.
    pub elapsed: Duration,
    /// Latencies, failures and the longest gap.
    pub recorder: Recorder,
    /// Resource usage of each of the `pids`, in their order, followed by that of the load generator itself.
    pub usage: Vec<Usage>,
}

impl Outcome {
    /// Returns the successful operations per second.
    #[must_use]
    pub fn rate(&self) -> f64 {
        self.recorder.latencies.len() as f64 / self.elapsed.as_secs_f64()
    }
}

struct Shared {
    load: Load,
    links: Links,
    keys: Arc<Keys>,
    recorder: Mutex<Recorder>,
    stop: AtomicBool,
    pace: Option<Pace>,
}

struct Pace {
    start: Instant,
    rate: f64,
    begun: AtomicU64,
    due: Semaphore,
}

impl Pace {
    /// Waits until the next operation is due and returns its scheduled start, or `None` when the run is over.
    async fn turn(&self) -> Option<Instant> {
        self.due.acquire().await.ok()?.forget();
        let number = self.begun.fetch_add(1, Ordering::Relaxed);
        Some(self.start + Duration::from_secs_f64(number as f64 / self.rate))
    }

    /// Releases operations when they are due. Needs its own thread: the runtime's timers only have a resolution of 1
    /// ms.
    fn drive(&self) {
        let mut given = 0;
        while !self.due.is_closed() {
            // The first operation is due immediately.
            let due = (self.start.elapsed().as_secs_f64() * self.rate) as u64 + 1;
            let more = usize::try_from(due.saturating_sub(given)).unwrap_or(0);
            if more > 0 {
                self.due.add_permits(more);
                given = due;
            }
            let next = self.start + Duration::from_secs_f64(given as f64 / self.rate);
            std::thread::sleep(next.saturating_duration_since(Instant::now()).max(PACE));
        }
    }
}

/// Runs `load` over the `links` on the key space `keys`, and records the resource usage of the processes `pids`. Must
/// be called on a current-thread runtime.
pub async fn run(links: impl Into<Links>, keys: Arc<Keys>, load: &Load, pids: &[u32]) -> Outcome {
    // A timer starts when it is created, which has to be after the warm-up.
    let work = async { tokio::time::sleep(load.measure).await };
    run_during(work, links, keys, load, pids).await.0
}

/// Like [`run`], but the measured part lasts as long as `work`, which starts after the warm-up. Also returns the result
/// of `work`.
pub async fn run_during<T>(
    work: impl Future<Output = T>,
    links: impl Into<Links>,
    keys: Arc<Keys>,
    load: &Load,
    pids: &[u32],
) -> (Outcome, T) {
    // This takes a while, and would make the first operations late if the schedule had started.
    let values = Values::new(load.value_bytes, load.seed);
    let shared = Arc::new(Shared::new(load, links.into(), keys));
    let driver = shared.pace.is_some().then(|| {
        let shared = Arc::clone(&shared);
        std::thread::spawn(move || shared.pace.iter().for_each(Pace::drive))
    });
    let mut clients = JoinSet::new();
    for number in 0..load.clients {
        let source = Source::new(load.workload, values.clone(), load.seed.wrapping_add(number as u64));
        clients.spawn(client(Arc::clone(&shared), source, number));
    }

    let pids: Vec<u32> = pids.iter().copied().chain([std::process::id()]).collect();
    let usage = || pids.iter().map(|pid| Usage::of(*pid)).collect::<Vec<_>>();
    tokio::time::sleep(load.warm_up).await;
    let (before, start) = (usage(), Instant::now());
    shared.recorder().open(start);
    let result = work.await;
    let end = Instant::now();
    shared.recorder().close(end);
    let after = usage();

    shared.stop.store(true, Ordering::Relaxed);
    if let Some(pace) = &shared.pace {
        pace.due.close();
    }
    while clients.join_next().await.is_some() {}
    if let Some(driver) = driver {
        // It ends within one interval. If it had panicked, operations would be missing from the result.
        let _ = driver.join();
    }
    let recorder = std::mem::take(&mut *shared.recorder());
    let usage = after.into_iter().zip(before).map(|(after, before)| after.since(before)).collect();
    (Outcome { elapsed: end - start, recorder, usage }, result)
}

impl Shared {
    /// The schedule of an open loop starts with this call.
    fn new(load: &Load, links: Links, keys: Arc<Keys>) -> Self {
        let pace = load.rate.map(|rate| Pace {
            start: Instant::now(),
            rate,
            begun: AtomicU64::new(0),
            due: Semaphore::new(0),
        });
        Shared {
            load: load.clone(),
            links,
            keys,
            recorder: Mutex::default(),
            stop: AtomicBool::new(false),
            pace,
        }
    }

    fn recorder(&self) -> MutexGuard<'_, Recorder> {
        self.recorder.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn client(shared: Arc<Shared>, mut source: Source, number: usize) {
    while !shared.stop.load(Ordering::Relaxed) {
        let intended = match &shared.pace {
            None => Instant::now(),
            Some(pace) => match pace.turn().await {
                Some(intended) => intended,
                None => return,
            },
        };
        perform(&shared, &mut source, number, intended).await;
    }
}

/// Performs and records the next operation of client `number`, which was scheduled to start at `intended`.
async fn perform(shared: &Shared, source: &mut Source, number: usize, intended: Instant) {
    let load = &shared.load;
    let (key, operation) = source.next(&shared.keys);
    let expected = Expected::of(&operation);
    if intended.elapsed() > load.begin_within {
        shared.recorder().record(expected, Err(NOT_SENT), intended, Instant::now());
        return;
    }
    let links = shared.links.of(key);
    let link = if load.scatter { source.below(links.len()) } else { number % links.len() };
    let mut link = links[link].clone();
    let deadline = intended + load.deadline;
    let answer = match tokio::time::timeout_at(deadline.into(), link.call(operation)).await {
        Ok(answer) => answer,
        Err(_) => Err("no answer in time"),
    };
    if let Ok(Answer::Written(version) | Answer::Other(version)) = answer {
        shared.keys.saw(key, version);
    }
    if let Ok(Answer::Written(version)) = answer {
        shared.keys.journal.note(Write { version, key, due: intended });
    }
    shared.recorder().record(expected, answer, intended, Instant::now());
    if answer.is_err() && shared.pace.is_none() {
        tokio::time::sleep(PAUSE).await;
    }
}

/// These wait for events rather than for a fixed time, so that a busy machine only makes them slower.
#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::{Protocol, connect};
    use crate::stand_in::StandIn;

    const HOUR: Duration = Duration::from_secs(3600);
    /// Longer than a test waits, and short enough for the histogram.
    const LATE: Duration = Duration::from_secs(90);

    fn load(workload: Workload, clients: usize, rate: Option<f64>) -> Load {
        Load { rate, ..Load::closed(workload, clients, 32, HOUR, 1) }
    }

    async fn links(server: &StandIn, protocol: Protocol) -> Links {
        connect(protocol, &[server.clone().serve().await], None, 2).unwrap().into()
    }

    fn keys() -> Arc<Keys> {
        Arc::new(Keys::new(20))
    }

    /// Runs `load` until the server has served `count` operations.
    async fn run_for(count: usize, server: StandIn, protocol: Protocol, load: &Load) -> Outcome {
        let work = server.until(|served| served >= count);
        run_during(work, links(&server, protocol).await, keys(), load, &[]).await.0
    }

    /// Performs one operation that was due [`LATE`] ago.
    async fn perform_late(server: StandIn, begin_within: Duration, deadline: Duration) -> Recorder {
        let load = Load { begin_within, deadline, ..load(Workload::Put, 1, Some(1.0)) };
        let shared = Shared::new(&load, links(&server, Protocol::Unary).await, keys());
        let mut source = Source::new(load.workload, Values::new(load.value_bytes, 1), 1);
        shared.recorder().open(Instant::now());
        let operation = perform(&shared, &mut source, 0, Instant::now().checked_sub(LATE).unwrap());
        tokio::time::timeout(Duration::from_secs(60), operation).await.expect("the operation does not end");
        shared.recorder.into_inner().unwrap()
    }

    /// In a closed loop, a stall only delays the few operations in flight. An open loop has to count the delay of every
    /// operation that was due during the stall.
    #[tokio::test]
    async fn an_open_loop_shows_a_stall_that_a_closed_loop_hides() {
        let slow = async |rate| {
            let stalled = StandIn::stalled(100, Duration::from_millis(400));
            let outcome = run_for(400, stalled, Protocol::Unary, &load(Workload::Put, 2, rate)).await;
            let latencies = outcome.recorder.latencies;
            (latencies.len() - latencies.count_between(0, 200_000), latencies.max())
        };
        let (closed, _) = slow(None).await;
        let (open, longest) = slow(Some(500.0)).await;
        // Two clients are stalled once. Allows for a second stall of the machine itself.
        assert!((2..=4).contains(&closed), "{closed} slow operations in a closed loop");
        // Operations of the first 200 ms of the stall take more than 200 ms: 100, at 500 per second.
        assert!(open >= 80, "{open} slow operations in an open loop");
        assert!(longest >= 350_000, "{longest}");
    }

    #[tokio::test]
    async fn an_open_loop_keeps_its_rate() {
        let (server, load) = (StandIn::default(), load(Workload::Put, 50, Some(1000.0)));
        // If the machine stalls, the run goes on until the loop has caught up.
        let work = async {
            let start = Instant::now();
            server
                .until(|served| served >= 1000 && served as f64 > 980.0 * start.elapsed().as_secs_f64())
                .await;
        };
        let (outcome, ()) = run_during(work, links(&server, Protocol::Batch).await, keys(), &load, &[]).await;
        assert!((900.0..1100.0).contains(&outcome.rate()), "{}", outcome.rate());
        assert_eq!(outcome.recorder.failures.len(), 0);
    }

    #[tokio::test]
    async fn the_schedule_starts_once_the_values_are_ready() {
        let (server, keys) = (StandIn::default(), keys());
        let links = links(&server, Protocol::Unary).await;
        let load = load(Workload::Put, 1, Some(1000.0));
        let time_values = |_| {
            let start = Instant::now();
            drop(Values::new(load.value_bytes, load.seed));
            start.elapsed()
        };
        let preparation = (0..3).map(time_values).min().unwrap();
        keys.journal.open();
        let start = Instant::now();
        run_during(server.until(|served| served > 0), links, Arc::clone(&keys), &load, &[]).await;
        let first = keys.journal.close()[0].due - start;
        assert!(first > preparation / 50, "first due after {first:?}, but values take {preparation:?}");
    }

    #[tokio::test]
    async fn the_measured_part_can_last_as_long_as_something_else() {
        let (server, load) = (StandIn::default(), load(Workload::Put, 2, Some(500.0)));
        let work = async {
            let start = Instant::now();
            server.until(|served| served >= 150).await;
            start.elapsed()
        };
        let (outcome, took) =
            run_during(work, links(&server, Protocol::Unary).await, keys(), &load, &[]).await;
        assert!((took..took * 3).contains(&outcome.elapsed), "{:?} for {took:?}", outcome.elapsed);
        assert!(outcome.recorder.latencies.len() > 100);
    }

    #[tokio::test]
    async fn latencies_count_from_the_scheduled_start() {
        let recorder = perform_late(StandIn::default(), HOUR, HOUR).await;
        assert_eq!(recorder.latencies.len(), 1);
        assert!(Duration::from_micros(recorder.latencies.max()) >= LATE);
    }

    #[tokio::test]
    async fn operations_that_start_too_late_count_as_failed() {
        let recorder = perform_late(StandIn::stalled(0, HOUR), LATE / 2, HOUR).await;
        assert_eq!(recorder.failures, [(NOT_SENT, 1)].into());
        assert_eq!(recorder.latencies.len(), 0);
    }

    /// Operations that wait for a free client have less time left for their answer.
    #[tokio::test]
    async fn deadlines_count_from_the_scheduled_start() {
        let deadline = LATE + Duration::from_millis(50);
        let recorder = perform_late(StandIn::stalled(0, HOUR), HOUR, deadline).await;
        assert_eq!(recorder.failures, [("no answer in time", 1)].into());
        assert_eq!(recorder.latencies.len(), 0);
    }

    #[tokio::test]
    async fn a_run_without_answers_is_one_long_gap() {
        let links = links(&StandIn::stalled(0, HOUR), Protocol::Unary).await;
        let (measure, deadline) = (Duration::from_millis(300), Duration::from_millis(50));
        let load = Load { measure, deadline, ..load(Workload::Put, 1, Some(200.0)) };
        let outcome = run(links, keys(), &load, &[]).await;
        assert_eq!(outcome.recorder.latencies.len(), 0);
        assert!(outcome.recorder.longest_gap() >= measure);
    }

    #[tokio::test]
    async fn conditions_on_the_last_seen_version_hold() {
        for protocol in [Protocol::Unary, Protocol::Batch] {
            let outcome = run_for(200, StandIn::default(), protocol, &load(Workload::Cas, 1, None)).await;
            assert!(outcome.recorder.latencies.len() > 100);
            assert_eq!(outcome.recorder.conditions_failed, 0, "{protocol:?}");
        }
    }

    #[tokio::test]
    async fn reads_of_missing_keys_are_counted() {
        let outcome = run_for(200, StandIn::default(), Protocol::Unary, &load(Workload::Get, 4, None)).await;
        assert!(outcome.recorder.missing > 100);
        assert_eq!(outcome.recorder.missing, outcome.recorder.latencies.len());
        assert_eq!(outcome.usage.len(), 1);
    }
}
