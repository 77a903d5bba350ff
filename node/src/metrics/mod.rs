//! Metrics for Prometheus, in base units. All names begin with `kvcluster_`, and
//! `docs/reference/metrics.md` lists them.

mod etcd;
mod page;
mod process;
mod ranges;
mod replica;
mod rocks;
mod security;
mod threads;
mod traffic;
mod transactions;
mod watches;

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::encoding::text;
use prometheus_client::registry::Registry;
use store::store::NodeStatus;
use tokio::time::timeout;

use crate::api::{RequestTimes, Watching};
use crate::guard::Guard;
use crate::net::{MemoryBudgets, Occupancy};
use crate::store_loop::{Handle, now};
use crate::transport::TransportCounters;
use page::{Labels, Page};
use replica::{Sums, Totals};

const PREFIX: &str = "kvcluster";
/// Sums over ranges that take longer are left out, so that an overloaded node still shows its other metrics.
const SUMS_TIMEOUT: Duration = Duration::from_secs(2);

/// Renders the metrics on request.
#[derive(Default)]
pub struct Scrape {
    /// Set once the node is running.
    sources: Mutex<Option<Sources>>,
    /// Locked while the ranges are read, so that counters are seen in order.
    totals: tokio::sync::Mutex<Totals>,
}

/// The parts of a running node that have metrics.
#[derive(Clone)]
pub struct Sources {
    /// The store.
    pub handle: Handle,
    /// The transport between nodes.
    pub transport: Arc<TransportCounters>,
    /// The durations of requests.
    pub times: Arc<RequestTimes>,
    /// The watches.
    pub watching: Watching,
    /// The services of etcd's API.
    pub etcd: Arc<crate::etcd::Shared>,
    /// The memory for messages in transit.
    pub budgets: MemoryBudgets,
    /// The connections of clients, and those of peers.
    pub ports: [Occupancy; 2],
    /// The certificates, and the counts of refusals.
    pub guard: Guard,
}

impl Scrape {
    /// Sets the sources once the node is running.
    pub fn set(&self, sources: Sources) {
        *self.sources.lock().unwrap_or_else(PoisonError::into_inner) = Some(sources);
    }

    fn sources(&self) -> Option<Sources> {
        self.sources.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Renders all metrics.
    ///
    /// # Errors
    /// A value cannot be encoded.
    pub async fn page(&self, ready: bool) -> Result<String, fmt::Error> {
        let sources = self.sources();
        let status = match &sources {
            Some(sources) => sources.handle.status().await,
            None => None,
        };
        let sums = match (&sources, &status) {
            (Some(sources), Some(status)) if status.ranges.is_split => {
                let gather = async { self.totals.lock().await.gather(&sources.handle).await };
                timeout(SUMS_TIMEOUT, gather).await.ok().flatten()
            }
            _ => None,
        };
        let mut registry = Registry::with_prefix(PREFIX);
        registry.register_collector(Box::new(Shown { ready, sources, status, sums }));
        let mut page = String::new();
        text::encode(&mut page, &registry)?;
        Ok(page)
    }
}

/// The state at the time of a request.
struct Shown {
    ready: bool,
    sources: Option<Sources>,
    status: Option<NodeStatus>,
    sums: Option<Sums>,
}

impl fmt::Debug for Shown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shown")
            .field("ready", &self.ready)
            .field("status", &self.status)
            .finish_non_exhaustive()
    }
}

impl Collector for Shown {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut page = Page(encoder);
        let version = vec![("version", env!("CARGO_PKG_VERSION").to_owned())];
        page.gauges("build", "Version of the program", [(version, 1.0)])?;
        page.gauge("ready", "1 if this node is ready for traffic", f64::from(u8::from(self.ready)))?;
        process::write(&mut page)?;
        if let Some(Sources { handle, transport, times, watching, etcd, budgets, ports, guard }) =
            &self.sources
        {
            threads::write(&mut page, handle)?;
            let times = times.methods().map(|(method, times)| (vec![("method", method.to_owned())], times));
            page.histograms("request_seconds", "Time from the arrival of a request to its answer", times)?;
            watches::write(&mut page, &watching.status())?;
            etcd::write_watches(&mut page, etcd)?;
            security::write(&mut page, guard)?;
            rocks::write(&mut page, handle.databases())?;
            traffic::write(&mut page, transport, handle.counters().envelopes_sent.get())?;
            traffic::write_connections(&mut page, ports)?;
            traffic::write_budgets(&mut page, budgets)?;
            traffic::write_snapshots(&mut page, &handle.snapshots().borrow())?;
        }
        let Some(status) = &self.status else { return Ok(()) };
        let node = status.identity.member.map_or(0, |(_, node)| node.0);
        page.gauge("node", "Node id, 0 if it has none yet", node as f64)?;
        page.gauge("boot", "Number of starts on this disk", status.boot.counter as f64)?;
        page.gauge("disk_free_bytes", "Free space on the disk", status.free_bytes as f64)?;
        let events = status.counters;
        let events = [
            (
                "node_identity_drops",
                "Envelopes dropped because they were not meant for this disk",
                events.identity_drops,
            ),
            (
                "node_damaged_messages",
                "Messages dropped because an entry was damaged",
                events.damaged_messages,
            ),
            ("node_clock_jumps", "Jumps of the wall clock", events.clock_jumps),
        ];
        for (name, help, value) in events {
            page.counters(name, help, [(Labels::new(), value as f64)])?;
        }
        let oldest = status.bookmarks.values().map(|bookmark| bookmark.timestamp.millis()).min();
        let age = oldest.map_or(0, |oldest| now().wall_millis.saturating_sub(oldest));
        page.gauge(
            "bookmark_age_seconds",
            "Age of the oldest bookmark, 0 if there is none",
            age as f64 / 1e3,
        )?;
        ranges::write(&mut page, status)?;
        transactions::write(&mut page, &status.counters.transactions)?;
        status.first.iter().try_for_each(|first| etcd::write_keyspace(&mut page, first))?;
        status.first.as_ref().map_or(Ok(()), |first| replica::write(&mut page, first, self.sums.as_ref()))
    }
}
