//! Measures the store of a single node, without a network. Each client waits for its response before it sends the next
//! request: `dev/cargo run --profile dist -p node --example closed_loop -- --help`.

use std::cell::Cell;
use std::error::Error;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use clap::{Parser, ValueEnum};
use futures_util::future::try_join_all;
use node::store_loop::{Handle, InboxLimits, Outbound, Parts, RequestSender, now, start};
use raft::{ClusterId, NodeId};
use rustix::time::{ClockId, clock_gettime};
use storage_rocks::EngineSettings;
use storage_rocks::log_store::LogSettings;
use store::command::request::{Consistency, Operation, Query, Read, Request, RequestError, Scan, Write};
use store::replica::Settings;
use store::snapshot::ChunkRequest;
use store::snapshot_worker;
use store::store::{AdminRequest, NodeEnvelope};
use store::types::ClusterVersion;
use tokio::task::{LocalSet, spawn_local};

/// The same as that of `kv-node`.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const KEYS: u32 = 100_000;
/// The keys that one write fills.
const FILLED: usize = 100;

/// Measures the store of a single node, without a network.
#[derive(Parser)]
struct Options {
    /// What the clients do, each time at a random key.
    #[arg(long, value_enum, default_value = "put")]
    workload: Workload,
    /// Number of concurrent requests.
    #[arg(long, default_value_t = 64)]
    clients: u32,
    /// Duration of the measurement.
    #[arg(long, default_value_t = 5)]
    seconds: u64,
    /// Size of the values.
    #[arg(long, default_value_t = 256)]
    value_bytes: usize,
    /// Number of ranges.
    #[arg(long, default_value_t = 1)]
    ranges: u32,
    /// Number of threads of the store.
    #[arg(long)]
    threads: Option<usize>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Workload {
    Put,
    Get,
    /// Reads 100 rows.
    Scan,
}

impl Workload {
    fn request(self, value: &Bytes) -> Request {
        let number = rand::random_range(0..KEYS);
        let query = match self {
            Workload::Put => return put([number], value),
            Workload::Get => Query::Get { key: key(number) },
            Workload::Scan => Query::Scan(Scan {
                start: key(number),
                end: Bytes::new(),
                reverse: false,
                limit: 100,
                keys_only: false,
            }),
        };
        Request::Read(Read { query, consistency: Consistency::Linearizable })
    }
}

fn key(number: u32) -> Bytes {
    format!("{number:08}").into()
}

fn put(numbers: impl IntoIterator<Item = u32>, value: &Bytes) -> Request {
    let operations =
        numbers.into_iter().map(|number| Operation::Put { key: key(number), value: value.clone() });
    Request::Write(Write { operations: operations.collect(), ..Write::default() })
}

struct Nowhere;

impl Outbound for Nowhere {
    fn send(&mut self, _: Vec<NodeEnvelope>) {}
    fn fetch(&mut self, _: NodeId, _: ChunkRequest) {}
}

fn main() -> Result<(), Box<dyn Error>> {
    let options = Options::parse();
    let data = tempfile::tempdir()?;
    let (handle, running) = start(Parts {
        data: data.path().to_owned(),
        engine: EngineSettings::default(),
        log: LogSettings::default(),
        settings: Settings { split_requests_per_second: 0, ..Settings::default() },
        snapshot_worker: snapshot_worker::Settings::default(),
        inbox: InboxLimits::default(),
        threads: options.threads,
        outbound: Box::new(Nowhere),
    })?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    LocalSet::new().block_on(&runtime, async {
        let (requests, responses) = handle.requests();
        spawn_local(responses);
        let value = Bytes::from(vec![b'v'; options.value_bytes]);
        prepare(&handle, &requests, options.ranges, &value).await?;
        measure(&handle, &requests, &options, &value).await
    })?;
    Ok(running.stop()?)
}

/// Bootstraps the cluster, writes all keys, and splits them.
async fn prepare(
    handle: &Handle,
    requests: &RequestSender,
    ranges: u32,
    value: &Bytes,
) -> Result<(), Box<dyn Error>> {
    let voters = vec![(NodeId(1), handle.summary().borrow().identity.disk)];
    handle.admin(AdminRequest::Bootstrap { cluster: ClusterId(1), voters }).await?;
    handle.summary().wait_for(|summary| summary.cluster_version == Some(ClusterVersion::NEWEST)).await?;
    for first in (0..KEYS).step_by(FILLED) {
        requests.call(put((first..).take(FILLED), value)).await?;
    }
    for range in 1..ranges {
        requests.call(Request::Split { key: key(KEYS / ranges * range) }).await?;
    }
    Ok(())
}

async fn measure(
    handle: &Handle,
    requests: &RequestSender,
    options: &Options,
    value: &Bytes,
) -> Result<(), Box<dyn Error>> {
    let counters = handle.counters();
    let count = || [counters.log_syncs.get(), counters.turns.get(), counters.shared_steps.get()];
    let (before, begun, used) = (count(), now().time, cpu_micros()?);
    let (responses, is_on) = (Rc::new(Cell::new(0_u64)), Rc::new(Cell::new(true)));
    let client = |_| {
        let (workload, requests, value) = (options.workload, requests.clone(), value.clone());
        let (responses, is_on) = (Rc::clone(&responses), Rc::clone(&is_on));
        spawn_local(async move {
            while is_on.get() {
                requests.call(workload.request(&value)).await?;
                responses.set(responses.get() + 1);
            }
            Ok::<_, RequestError>(())
        })
    };
    let clients: Vec<_> = (0..options.clients).map(client).collect();
    tokio::time::sleep(Duration::from_secs(options.seconds)).await;
    is_on.set(false);
    try_join_all(clients).await?.into_iter().collect::<Result<(), _>>()?;
    let (seconds, after, used) = (now().time.since(begun).as_secs_f64(), count(), cpu_micros()? - used);
    let [syncs, turns, shared] = [0, 1, 2].map(|place| after[place] - before[place]);
    let responses = responses.get() as f64;
    println!("{:.0} op/s, {:.1} us CPU per operation", responses / seconds, used / responses);
    println!("{turns} turns, {shared} shared steps, {syncs} syncs");
    Ok(())
}

/// Returns the user and system time of this process so far.
fn cpu_micros() -> Result<f64, Box<dyn Error>> {
    let used = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime))?;
    Ok(used.as_secs_f64() * 1e6)
}
