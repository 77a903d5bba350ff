//! Measures the behaviour of servers under far more load than they can handle.

use std::path::PathBuf;
use std::time::Duration;

use serde::Serialize;

use crate::bed::{Bed, Placement, unary};
use crate::cluster::cgroup::Quota;
use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::json::save;
use crate::load::{DEADLINE, Load};
use crate::measure::Measured;
use crate::process::Usage;
use crate::workload::Workload;

/// Offered load as a multiple of the peak.
const TIMES: f64 = 10.0;
/// Measured time of the peak and of the loads before and after the overload.
const MEASURE: Duration = Duration::from_secs(20);
const WARM_UP: Duration = Duration::from_secs(3);
/// Time between the overload and the start of the last measurement.
const RECOVERY: Duration = Duration::from_secs(10);
const CLIENTS: usize = 64;
/// Maximum number of concurrent operations during the overload.
const MAX_CLIENTS: usize = 10_000;
/// Operations that wait longer for a free client are not sent: most of their latency would come from the load
/// generator.
const LATE: Duration = Duration::from_millis(100);
/// Clients per connection, fewer than a server allows.
const CLIENTS_OF_CONNECTION: usize = 100;
const KEYS: usize = 100_000;
const VALUE: usize = 256;

/// Settings of the `overload` command.
#[derive(Clone, Debug)]
pub struct Overload {
    /// Paths of programs and data.
    pub setup: Setup,
    /// Systems to measure.
    pub systems: Vec<System>,
    /// Share of one core that each server may use.
    pub share: f64,
    /// Duration of the overload.
    pub measure: Duration,
    /// File for the results as JSON.
    pub json: Option<PathBuf>,
    /// Seed for all random choices.
    pub seed: u64,
}

#[derive(Debug, Serialize)]
struct Figures {
    system: System,
    /// Closed loop.
    peak: Measured,
    /// Half of the peak load, before the overload.
    before: Measured,
    /// Ten times the peak load.
    overload: Measured,
    /// Half of the peak load, starting ten seconds after the overload.
    after: Measured,
    /// Throughput during the overload relative to the peak.
    goodput: f64,
    /// Increase of the term since the peak was measured.
    elections: u64,
    /// Highest resident memory of any server.
    rss_most_bytes: u64,
}

impl Overload {
    /// Runs the measurement and prints the result.
    ///
    /// # Errors
    /// Fails if a cluster does not start or there is no cgroup CPU controller.
    pub async fn run(&self) -> Result<(), BenchError> {
        say!("seed {}", self.seed);
        let mut results = Vec::new();
        for system in &self.systems {
            let result = self.one(*system).await?;
            say!(
                "{system:?}: {}; goodput {:.0} % of the peak, {} elections, peak RSS {} MiB; \
                 p99 at half of the peak load {} us before, {} us after",
                result.overload.breakdown(),
                result.goodput * 100.0,
                result.elections,
                result.rss_most_bytes >> 20,
                result.before.p99_micros,
                result.after.p99_micros,
            );
            results.push(result);
            save(self.json.as_deref(), &results)?;
        }
        Ok(())
    }

    async fn one(&self, system: System) -> Result<Figures, BenchError> {
        let mut bed = Bed::start(system, &self.setup, KEYS).await?;
        let pids = bed.cluster.pids();
        let quotas: Result<Vec<_>, _> = pids.iter().map(|pid| Quota::hold(*pid, self.share)).collect();
        let quotas = quotas?;
        let peak = run(&mut bed, "peak", &self.load(None, CLIENTS)).await?;
        let term = bed.cluster.term().await;
        let half = self.load(Some(peak.operations_per_second / 2.0), CLIENTS * 4);
        let before = run(&mut bed, "half, before", &half).await?;
        let rate = peak.operations_per_second * TIMES;
        let clients = ((rate * DEADLINE.as_secs_f64()) as usize).clamp(CLIENTS, MAX_CLIENTS);
        let load = Load { begin_within: LATE, measure: self.measure, ..self.load(Some(rate), clients) };
        let overload = run(&mut bed, "overload", &load).await?;
        let after = run(&mut bed, "half, after", &Load { warm_up: RECOVERY, ..half }).await?;
        let result = Figures {
            system,
            goodput: overload.operations_per_second / peak.operations_per_second,
            elections: bed.cluster.term().await.saturating_sub(term),
            rss_most_bytes: pids.into_iter().map(|pid| Usage::of(pid).rss_most_bytes).max().unwrap_or(0),
            peak,
            before,
            overload,
            after,
        };
        bed.cluster.stop().await;
        // Cgroups can only be removed once their processes have exited.
        drop(quotas);
        Ok(result)
    }

    fn load(&self, rate: Option<f64>, clients: usize) -> Load {
        Load { rate, warm_up: WARM_UP, ..Load::closed(Workload::Put, clients, VALUE, MEASURE, self.seed) }
    }
}

async fn run(bed: &mut Bed, what: &str, load: &Load) -> Result<Measured, BenchError> {
    let connections = load.clients.div_ceil(CLIENTS_OF_CONNECTION);
    let measured = bed.run(unary(bed.cluster.system), Placement::Leader, connections, load).await?;
    say!("  {what:<13} {}", measured.line());
    Ok(measured)
}
