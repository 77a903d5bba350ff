//! Compares the rates of single requests.

use super::{EtcdOptions, filled};
use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::load::Load;
use crate::measure::Spread;
use crate::targets::{Line, Target};
use crate::workload::Workload;

/// Each workload, with its target as a multiple of etcd's rate.
const WORKLOADS: [(&str, Workload, f64); 3] =
    [("Put", Workload::Put, 1.5), ("update Txn", Workload::Cas, 1.5), ("Get", Workload::Get, 2.0)];

pub async fn measure(options: &EtcdOptions, setup: &Setup, load: &Load) -> Result<Vec<Line>, BenchError> {
    let mut beds = [
        filled(System::Ours, setup, options.keys, load.seed).await?,
        filled(System::Etcd, setup, options.keys, load.seed).await?,
    ];
    let mut lines = Vec::new();
    for (name, workload, factor) in WORKLOADS {
        let (load, mut rates) = (Load { workload, ..load.clone() }, [Vec::new(), Vec::new()]);
        // The systems take turns, so that a change in the speed of the machine affects both.
        for _ in 0..options.runs {
            for (bed, rates) in beds.iter_mut().zip(&mut rates) {
                let name = format!("{name}, {:?}", bed.cluster.system);
                rates.push(options.rate(bed, &name, &load).await?.operations_per_second);
            }
        }
        let [ours, etcd] = rates.map(|rates| Spread::of(rates).median);
        let line = Line::new(format!("{name}, {} clients: op/s", load.clients), ours);
        lines.push(line.beside(etcd).target(Target::AtLeast(factor * etcd)));
    }
    for bed in beds {
        bed.cluster.stop().await;
    }
    Ok(lines)
}
