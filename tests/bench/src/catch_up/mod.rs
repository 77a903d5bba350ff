//! Measures how long a member needs to get its data, and what this costs.

mod applied;
mod idle;
mod load;
mod returning;
mod table;

use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use serde::Serialize;

use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::json::save;
use idle::Idle;
use load::Loaded;
use returning::Returning;
use table::{Column, Table};

/// Time limit for a transfer.
const LIMIT: Duration = Duration::from_secs(600);

/// A measurement of the `catch-up` command.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Part {
    /// A learner joins a single server without load.
    Idle,
    /// A member returns after 1 % of the keys have changed, and needs a snapshot.
    Returning,
    /// A learner joins three servers at a quarter of their peak load.
    Load,
    /// The same, but the learner is killed halfway.
    Killed,
}

/// Settings of the `catch-up` command.
#[derive(Clone, Debug)]
pub struct CatchUp {
    /// Paths of programs and data.
    pub setup: Setup,
    /// What to measure.
    pub parts: Vec<Part>,
    /// Another kv-node to compare with.
    pub other: Option<PathBuf>,
    /// Whether to compare the idle transfer with that of etcd.
    pub with_etcd: bool,
    /// Runs per side of each part.
    pub runs: usize,
    /// What the servers contain.
    pub data: Data,
    /// File for the results as JSON.
    pub json: Option<PathBuf>,
}

/// The data of a cluster.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Data {
    /// Number of keys.
    pub keys: usize,
    /// Size of each value.
    pub value_bytes: usize,
    /// Seed for all random choices.
    pub seed: u64,
}

impl Data {
    /// Returns the size of all values.
    fn bytes(self) -> u64 {
        (self.keys * self.value_bytes) as u64
    }
}

/// A program that is measured.
#[derive(Debug)]
struct Side {
    name: &'static str,
    system: System,
    setup: Setup,
}

/// The figures of a run, as columns of a table.
trait Columns {
    fn columns(&self) -> Vec<Column>;
}

/// All results. Parts that did not run are empty.
#[derive(Debug, Serialize)]
struct Results {
    data: Data,
    idle: Vec<Run<Idle>>,
    returning: Vec<Run<Returning>>,
    load: Vec<Run<Loaded>>,
    killed: Vec<Run<Loaded>>,
}

#[derive(Debug, Serialize)]
struct Run<T> {
    side: &'static str,
    #[serde(flatten)]
    figures: T,
}

impl CatchUp {
    /// Runs the measurements and prints their tables.
    ///
    /// # Errors
    /// Fails if a server does not start or a member does not catch up.
    pub async fn run(&self) -> Result<(), BenchError> {
        let Data { keys, value_bytes, seed } = self.data;
        say!("{keys} values of {value_bytes} B, seed {seed}");
        let sides = self.sides()?;
        let nodes: Vec<_> = sides.iter().filter(|side| side.system == System::Ours).collect();
        let everyone: Vec<_> = sides.iter().collect();
        let mut results = Results {
            data: self.data,
            idle: Vec::new(),
            returning: Vec::new(),
            load: Vec::new(),
            killed: Vec::new(),
        };
        for part in &self.parts {
            match part {
                Part::Idle => {
                    let measure =
                        async |side: &Side| idle::measure(side.system, &side.setup, self.data).await;
                    results.idle = self.repeat("A learner joins, no load", &everyone, measure).await?;
                }
                Part::Returning => {
                    let measure = async |side: &Side| returning::measure(&side.setup, self.data).await;
                    let title = "A member returns, 1 % of the keys have changed";
                    results.returning = self.repeat(title, &nodes, measure).await?;
                }
                Part::Load => {
                    let measure = async |side: &Side| load::measure(&side.setup, self.data, false).await;
                    let title = "A learner joins, a quarter of the peak load";
                    results.load = self.repeat(title, &nodes, measure).await?;
                }
                Part::Killed => {
                    let measure = async |side: &Side| load::measure(&side.setup, self.data, true).await;
                    let title = "The same, with the learner killed halfway";
                    results.killed = self.repeat(title, &nodes, measure).await?;
                }
            }
            save(self.json.as_deref(), &results)?;
        }
        Ok(())
    }

    fn sides(&self) -> Result<Vec<Side>, BenchError> {
        let side = |name, system, setup| Side { name, system, setup };
        let mut sides = vec![side("ours", System::Ours, self.setup.clone())];
        if let Some(other) = &self.other {
            if !other.is_file() {
                let hint = "--other needs the path of a kv-node";
                return Err(BenchError::NoProgram { path: other.clone(), hint });
            }
            sides.push(side("other", System::Ours, Setup { kv_node: other.clone(), ..self.setup.clone() }));
        }
        if self.with_etcd {
            sides.push(side("etcd", System::Etcd, self.setup.clone()));
        }
        Ok(sides)
    }

    /// Measures all sides in turn, and then the next round. Prints each run when it ends.
    async fn repeat<T: Columns>(
        &self,
        title: &str,
        sides: &[&Side],
        measure: impl AsyncFn(&Side) -> Result<T, BenchError>,
    ) -> Result<Vec<Run<T>>, BenchError> {
        say!("\n{title}");
        let (mut table, mut runs) = (Table::default(), Vec::new());
        for _ in 0..self.runs {
            for side in sides {
                let figures = measure(side).await?;
                crate::output::write(format_args!("{}", table.add(side.name, &figures.columns())));
                runs.push(Run { side: side.name, figures });
            }
        }
        crate::output::write(format_args!("{}", table.summary()));
        Ok(runs)
    }
}
