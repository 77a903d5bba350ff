//! Clients that write and read at a limited rate.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use kvcluster::{Client, Error, Tls};
use rand::RngExt;
use rand::rngs::StdRng;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};

use super::check::{Violation, check};
use super::history::{Done, Found, Outcome, Request};
use super::report::Report;
use super::scan::Scanned;

/// Number of keys that all clients write to.
const SHARED: u32 = 8;
/// The same number for a load that scans: enough to spread them over many ranges.
pub const SCANNED_KEYS: u32 = 100;
/// Interval between the starts of two scans.
const BETWEEN_SCANS: Duration = Duration::from_millis(500);
/// Time limit for a request, including retries.
const DEADLINE: Duration = Duration::from_secs(15);
/// Interval between progress messages.
const PROGRESS: Duration = Duration::from_secs(1);

/// Settings of a load.
#[derive(Clone, Debug)]
pub struct Options {
    /// Addresses of the nodes (host:port).
    pub endpoints: Vec<String>,
    /// Number of concurrent clients. Each has one request in flight.
    pub clients: u32,
    /// Maximum number of requests per second, over all clients.
    pub rate: u32,
    /// Maximum number of requests, so that the history fits in memory.
    pub most: u64,
    /// Prefix of all keys. No such keys may exist yet.
    pub prefix: String,
    /// Whether another client keeps scanning the keys that all clients write to.
    pub scan: bool,
    /// The authorities to trust. `None`: no TLS.
    pub tls_ca_file: Option<PathBuf>,
    /// The token to send.
    pub token_file: Option<PathBuf>,
}

/// Returns one of the keys that all clients write to.
#[must_use]
pub fn shared_key(prefix: &str, number: u32) -> String {
    format!("{prefix}shared/{number:02}")
}

/// Returns the prefix of the keys that only this client writes, each once.
#[must_use]
pub fn own_prefix(prefix: &str, client: u32) -> String {
    format!("{prefix}own/{client}/")
}

/// Sends requests until `stop` turns true, then reads all keys and checks the history.
///
/// # Errors
/// Fails if the cluster cannot be reached at the start or read at the end.
pub async fn run(options: Options, stop: watch::Receiver<bool>) -> Result<Report, Error> {
    let mut builder = Client::builder(options.endpoints.clone()).deadline(DEADLINE);
    if let Some(file) = &options.tls_ca_file {
        builder = builder.tls(Tls::new().authorities(file));
    }
    if let Some(file) = &options.token_file {
        builder = builder.token_file(file);
    }
    let client = builder.connect().await?;
    let begun = Instant::now();
    let left = Arc::new(AtomicU64::new(options.most));
    let written = Arc::new(AtomicU64::new(0));
    let mut writers = JoinSet::new();
    for name in 0..options.clients {
        let writer = Writer {
            client: client.clone(),
            name,
            begun,
            pause: Duration::from_secs(1) * options.clients / options.rate.max(1),
            prefix: options.prefix.clone(),
            shared: if options.scan { SCANNED_KEYS } else { SHARED },
            left: Arc::clone(&left),
            written: Arc::clone(&written),
            random: rand::make_rng(),
            count: 0,
        };
        writers.spawn(writer.run(stop.clone()));
    }
    let progress = tokio::spawn(say_progress(written));
    let scans = keep_scanning(&client, &options, begun, stop).await;
    let history: Vec<Done> = writers.join_all().await.into_iter().flatten().collect();
    progress.abort();
    let mut report = Report::of(&history);
    report.scans = scans.iter().flatten().count() as u64;
    report.unread += scans.len() as u64 - report.scans;
    report.most_pages = scans.iter().flatten().map(Scanned::pages).max().unwrap_or_default() as u64;
    let last = Scanned::read(&client, &options.prefix, false, begun).await?;
    Ok(report.checked(check_all(history, scans.into_iter().flatten(), last, &options.prefix)))
}

pub(crate) async fn say_progress(written: Arc<AtomicU64>) {
    let mut ticks = interval(PROGRESS);
    let mut before = 0;
    loop {
        ticks.tick().await;
        let now = written.load(Ordering::Relaxed);
        println!("{now} writes acknowledged, {} in the last second", now - before);
        before = now;
    }
}

struct Writer {
    client: Client,
    name: u32,
    begun: Instant,
    pause: Duration,
    prefix: String,
    shared: u32,
    left: Arc<AtomicU64>,
    written: Arc<AtomicU64>,
    random: StdRng,
    count: u64,
}

impl Writer {
    async fn run(mut self, mut stop: watch::Receiver<bool>) -> Vec<Done> {
        let mut history = Vec::new();
        let mut ticks = interval(self.pause);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                // Also ends if the sender is gone, since nothing else could stop this client.
                _ = stop.wait_for(|stop| *stop) => return history,
            }
            let taken =
                self.left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1));
            if taken.is_err() {
                return history;
            }
            let (key, request) = self.choose();
            let invoked = self.begun.elapsed();
            let outcome = self.ask(&key, &request).await;
            history.push(Done { key, request, invoked, returned: self.begun.elapsed(), outcome });
        }
    }

    /// Chooses the next request. Half of the writes create keys that are never overwritten, so the final read notices
    /// if one is lost.
    fn choose(&mut self) -> (String, Request) {
        let (prefix, name) = (&self.prefix, self.name);
        let shared = shared_key(prefix, self.random.random_range(0..self.shared));
        if self.random.random_ratio(1, 3) {
            return (shared, Request::Get);
        }
        self.count += 1;
        let count = self.count;
        let key = if self.random.random() { shared } else { format!("{}{count}", own_prefix(prefix, name)) };
        (key, Request::Put(format!("{name}-{count}")))
    }

    async fn ask(&self, key: &str, request: &Request) -> Outcome {
        let answer = match request {
            Request::Put(value) => {
                let answer = self.client.put(key.to_owned(), value.clone()).await;
                answer.map(|put| Outcome::Answered { timestamp: put.timestamp, found: None })
            }
            Request::Get => self.client.get(key.to_owned()).await.map(|got| {
                let found = got.value.map(|value| Found::new(value.version, &value.value));
                Outcome::Answered { timestamp: got.timestamp, found }
            }),
        };
        match answer {
            Ok(answered) => {
                if matches!(request, Request::Put(_)) {
                    self.written.fetch_add(1, Ordering::Relaxed);
                }
                answered
            }
            Err(error) => {
                println!("{request:?} of {key}: {error}");
                if error.outcome_unknown() { Outcome::Unknown } else { Outcome::Failed }
            }
        }
    }
}

/// Scans the shared keys until `stop` turns true, forwards and backwards in turn. A scan that failed is `None`.
async fn keep_scanning(
    client: &Client,
    options: &Options,
    begun: Instant,
    mut stop: watch::Receiver<bool>,
) -> Vec<Option<Scanned>> {
    let prefix = format!("{}shared/", options.prefix);
    let most = if options.scan { options.most / u64::from(SCANNED_KEYS) } else { 0 };
    let (mut scans, mut ticks) = (Vec::new(), interval(BETWEEN_SCANS));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    for number in 0..most {
        tokio::select! {
            _ = ticks.tick() => {}
            _ = stop.wait_for(|stop| *stop) => break,
        }
        let scanned = Scanned::read(client, &prefix, number % 2 == 1, begun).await;
        scans.push(scanned.inspect_err(|error| println!("scan of {prefix}: {error}")).ok());
    }
    scans
}

/// Checks the history together with the scans of the shared keys, and the `last` scan, which covers all keys.
fn check_all(
    mut history: Vec<Done>,
    scans: impl Iterator<Item = Scanned>,
    last: Scanned,
    prefix: &str,
) -> Result<usize, Violation> {
    let last = last.into_reads(history.iter().map(|done| done.key.clone()))?;
    history.extend(last);
    for scan in scans {
        history.extend(scan.into_reads((0..SCANNED_KEYS).map(|number| shared_key(prefix, number)))?);
    }
    check(&history)
}
