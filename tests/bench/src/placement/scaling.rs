//! Gives three nodes and six nodes the same load per node, and counts the work for each request.

use std::sync::Arc;

use futures_util::future::join_all;
use serde::Serialize;

use super::CONNECTIONS_PER_NODE;
use crate::bed::{Bed, Placement};
use crate::cluster::{Server, Setup, System};
use crate::error::BenchError;
use crate::link::Protocol;
use crate::load::{Load, run_during};
use crate::measure::{Measured, as_millis};
use crate::process::Usage;

const NODES: [usize; 2] = [3, 6];
/// The clients of a closed loop.
const CLIENTS_PER_NODE: usize = 16;
const SYNCS: &str = "kvcluster_log_syncs_total";
const MESSAGES: &str = "kvcluster_transport_sent_envelopes_total";
const SENT_BYTES: &str = "kvcluster_transport_sent_bytes_total";

#[derive(Debug, Serialize)]
pub struct Figures {
    nodes: usize,
    /// Offered operations per second. `None` for a closed loop.
    rate: Option<f64>,
    measured: Measured,
    cpu_micros: Work,
    written_bytes: Work,
    syncs: Work,
    messages: Work,
    sent_bytes: Work,
}

/// One kind of work, divided by the requests of the whole cluster.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
struct Work {
    all: f64,
    busiest: f64,
}

impl Work {
    fn of(nodes: impl Iterator<Item = u64>, requests: u64) -> Self {
        let (all, busiest) = nodes.fold((0, 0), |(all, busiest), node| (all + node, node.max(busiest)));
        let [all, busiest] = [all, busiest].map(|amount| amount as f64 / requests.max(1) as f64);
        Work { all, busiest }
    }

    fn cell(self, digits: usize) -> String {
        format!("{:.digits$} / {:.digits$}", self.all, self.busiest)
    }
}

/// Writes to the leaders of the keys: at `rate` for each node, and in a closed loop.
pub async fn measure(setup: &Setup, keys: usize, load: &Load, rate: f64) -> Result<Vec<Figures>, BenchError> {
    say!("\nscaling");
    let mut figures = Vec::new();
    for servers in NODES {
        let mut bed = Bed::start(System::Ours, &Setup { servers, ..setup.clone() }, keys).await?;
        let paced = Load { rate: Some(rate * servers as f64), ..*load };
        let closed = Load { clients: CLIENTS_PER_NODE * servers, ..*load };
        for load in [paced, closed] {
            figures.push(run(&mut bed, &load).await?);
        }
        bed.cluster.stop().await;
    }
    figures.sort_by_key(|figures| figures.rate.is_none());
    print(&figures);
    Ok(figures)
}

async fn run(bed: &mut Bed, load: &Load) -> Result<Figures, BenchError> {
    let leader = bed.cluster.settled().await?;
    bed.find_leaders().await?;
    let (servers, nodes) = (&bed.cluster.servers, bed.cluster.servers.len());
    let links = bed.links(Protocol::Unary, Placement::Leader, CONNECTIONS_PER_NODE * nodes, leader)?;
    let counted = async {
        let before = join_all(servers.iter().map(counters)).await;
        tokio::time::sleep(load.measure).await;
        (before, join_all(servers.iter().map(counters)).await)
    };
    let (outcome, (before, after)) =
        run_during(counted, links, Arc::clone(&bed.keys), load, &bed.cluster.pids()).await;
    bed.cluster.alive()?;

    let measured = Measured::of(Protocol::Unary, &outcome, leader);
    let used =
        |amount: fn(&Usage) -> u64| Work::of(outcome.usage[..nodes].iter().map(amount), measured.operations);
    let (before, after): (Vec<_>, Vec<_>) =
        (before.into_iter().collect::<Result<_, _>>()?, after.into_iter().collect::<Result<_, _>>()?);
    let [syncs, messages, sent_bytes] = std::array::from_fn(|counter| {
        let nodes =
            before.iter().zip(&after).map(|(before, after)| after[counter].saturating_sub(before[counter]));
        Work::of(nodes, measured.operations)
    });
    let (cpu_micros, written_bytes) = (used(|usage| usage.cpu_micros), used(|usage| usage.written_bytes));
    Ok(Figures { nodes, rate: load.rate, measured, cpu_micros, written_bytes, syncs, messages, sent_bytes })
}

async fn counters(server: &Server) -> Result<[u64; 3], BenchError> {
    let read = async |name| {
        server.metric(name).await.ok_or_else(|| BenchError::Call {
            what: format!("the metrics of {}", server.plan.name),
            reason: format!("there is no {name}"),
        })
    };
    Ok([read(SYNCS).await?, read(MESSAGES).await?, read(SENT_BYTES).await?])
}

fn print(rows: &[Figures]) {
    say!(
        "\nWork per request: of all nodes / of the busiest node.\n\n| load | nodes | writes/s | p99 ms | CPU us \
         | bytes written | log syncs | messages | bytes sent | errors |\n|---|{}",
        "--:|".repeat(9)
    );
    for row in rows {
        let load = match row.rate {
            Some(rate) => format!("{:.0}/s per node", rate / row.nodes as f64),
            None => format!("{CLIENTS_PER_NODE} clients per node"),
        };
        say!(
            "| {load} | {} | {:.0} | {} | {} | {} | {} | {} | {} | {} |",
            row.nodes,
            row.measured.operations_per_second,
            as_millis(row.measured.p99_micros),
            row.cpu_micros.cell(1),
            row.written_bytes.cell(0),
            row.syncs.cell(2),
            row.messages.cell(2),
            row.sent_bytes.cell(0),
            row.measured.errors(),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_is_divided_by_the_requests_of_all_nodes() {
        assert_eq!(Work::of([10, 40, 30].into_iter(), 20), Work { all: 4.0, busiest: 2.0 });
        assert_eq!(Work::of([0].into_iter(), 0).cell(1), "0.0 / 0.0");
    }
}
