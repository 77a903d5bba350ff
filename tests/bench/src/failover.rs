//! Measures how long writes are unavailable after the leader is killed, frozen or stopped.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;

use crate::bed::{Bed, Placement, unary};
use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::json::save;
use crate::link::{Protocol, connect};
use crate::load::{Load, NOT_SENT, run};
use crate::measure::{Spread, millis};
use crate::workload::Workload;

/// Time limit for a unary call, as for a client that then tries another server.
const ATTEMPT: Duration = Duration::from_secs(1);
/// Operations that start later than this are dropped: too little of their time limit would be left.
const LATE: Duration = Duration::from_millis(100);
/// Measured time before the leader is taken down.
const BEFORE: Duration = Duration::from_secs(1);
/// Measured time after that.
const AFTER: Duration = Duration::from_secs(5);
const WARM_UP: Duration = Duration::from_secs(1);
const CLIENTS: usize = 64;
/// Maximum number of concurrent operations at half of the peak.
const PACED_CLIENTS: usize = 512;
const CONNECTIONS: usize = 12;
const KEYS: usize = 100_000;
const VALUE: usize = 256;

/// Settings of the `failover` command.
#[derive(Clone, Debug)]
pub struct Failover {
    /// Paths of programs and data.
    pub setup: Setup,
    /// Systems to measure.
    pub systems: Vec<System>,
    /// How many times to take the leader down in each way.
    pub tries: usize,
    /// File for the results as JSON.
    pub json: Option<PathBuf>,
    /// Seed for all random choices.
    pub seed: u64,
}

/// How the leader is taken down.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Way {
    /// SIGKILL.
    Killed,
    /// SIGSTOP, which looks like a machine that has gone silent.
    Frozen,
    /// SIGTERM.
    Stopped,
}

#[derive(Debug, Serialize)]
struct Figures {
    system: System,
    way: Way,
    /// Offered writes per second.
    rate: f64,
    /// The longest time without a successful write in each try. For KvCluster, the longest write counts as well, since
    /// other ranges may go on meanwhile.
    unavailable_millis: Vec<f64>,
    spread: Spread,
}

impl Failover {
    /// Runs the measurement and prints the result.
    ///
    /// # Errors
    /// Fails if a cluster does not start or does not recover.
    pub async fn run(&self) -> Result<(), BenchError> {
        say!("seed {}", self.seed);
        let mut results = Vec::new();
        for system in &self.systems {
            let mut bed = Bed::start(*system, &self.setup, KEYS).await?;
            let load = self.load(None, WARM_UP + BEFORE, CLIENTS);
            let peak =
                bed.run(unary(*system), Placement::Random, CONNECTIONS, &load).await?.operations_per_second;
            for way in [Way::Killed, Way::Frozen, Way::Stopped] {
                let rate = peak / 2.0;
                let mut gaps = Vec::new();
                for number in 1..=self.tries {
                    let gap = self.take_down(&mut bed, way, rate).await?;
                    say!("{system:?} leader {way:?}, try {number}: no write for {} ms", millis(gap));
                    gaps.push(gap.as_secs_f64() * 1000.0);
                }
                let spread = Spread::of(gaps.iter().copied());
                say!(
                    "{system:?} leader {way:?} at {rate:.0} writes/s: no write for {:.0} ms (median; {:.0}-{:.0})",
                    spread.median,
                    spread.least,
                    spread.most
                );
                results.push(Figures { system: *system, way, rate, unavailable_millis: gaps, spread });
                save(self.json.as_deref(), &results)?;
            }
            bed.cluster.stop().await;
        }
        Ok(())
    }

    /// Takes the leader down under load and restarts it afterwards. Returns the longest time without a successful
    /// write.
    async fn take_down(&self, bed: &mut Bed, way: Way, rate: f64) -> Result<Duration, BenchError> {
        let leader = bed.cluster.settled().await?;
        bed.find_leaders().await?;
        let (mut load, keys) = (self.load(Some(rate), BEFORE + AFTER, PACED_CLIENTS), Arc::clone(&bed.keys));
        let has_client = bed.cluster.system == System::Ours && self.setup.tls.is_none();
        let links = if has_client {
            // The client retries by itself.
            load.deadline = AFTER;
            connect(Protocol::Client, &bed.cluster.addresses(), None, 1)?.into()
        } else {
            bed.links(unary(bed.cluster.system), Placement::Random, CONNECTIONS, leader)?
        };
        let server = &mut bed.cluster.servers[leader];
        let go = async {
            tokio::time::sleep(WARM_UP + BEFORE).await;
            match way {
                Way::Killed => server.kill().await,
                Way::Frozen => server.freeze(),
                Way::Stopped => server.stop().await,
            }
        };
        let (outcome, ()) = tokio::join!(run(links, keys, &load, &[]), go);
        server.kill().await;
        server.restart()?;
        bed.cluster.settled().await?;
        let longest_write = Duration::from_micros(outcome.recorder.latencies.max());
        let failures = outcome.recorder.failures.iter().filter(|(kind, _)| has_client && **kind != NOT_SENT);
        failures.for_each(|(kind, count)| say!("  {count} x {kind}"));
        Ok(outcome.recorder.longest_gap().max(if has_client { longest_write } else { Duration::ZERO }))
    }

    fn load(&self, rate: Option<f64>, measure: Duration, clients: usize) -> Load {
        Load {
            rate,
            scatter: true,
            warm_up: WARM_UP,
            begin_within: LATE,
            deadline: ATTEMPT,
            ..Load::closed(Workload::Put, clients, VALUE, measure, self.seed)
        }
    }
}
