//! The table of the bank's results.

use serde::Serialize;

use super::choice::Choice;
use super::run::Figures;
use crate::link::Protocol;
use crate::measure::Spread;

/// All runs of one side of a row.
#[derive(Debug, Serialize)]
pub struct Side {
    pub accounts: usize,
    pub choice: Choice,
    pub protocol: Protocol,
    pub ranges: usize,
    pub runs: Vec<Figures>,
}

impl Side {
    pub fn name(&self) -> String {
        let Side { accounts, choice, protocol, ranges, .. } = self;
        let ranges = match (protocol, ranges) {
            (Protocol::Etcd, _) => String::new(),
            (_, 1) => ", 1 range".to_owned(),
            _ => format!(", {ranges} ranges"),
        };
        format!("{accounts} {choice:?}: {protocol:?}{ranges}").to_lowercase()
    }

    fn line(&self, etcd: Option<&Side>) -> String {
        let spread = |figure: fn(&Figures) -> f64| Spread::of(self.runs.iter().map(figure));
        let ratio = etcd.map_or_else(String::new, |etcd| {
            let rounds = self.runs.iter().zip(&etcd.runs);
            let ratios = rounds.map(|(own, etcd)| own.transfers_per_second / etcd.transfers_per_second);
            format!("{:.2}", Spread::of(ratios).median)
        });
        format!(
            "| {} | {:.0} | {ratio} | {:.2} | {:.2} | {:.1} | {:.0} | {:.2} | {:.2} | {:.2} | {} |",
            self.name(),
            spread(|run| run.transfers_per_second).median,
            spread(|run| run.conflicts_per_transfer).median,
            spread(|run| run.p50_millis).median,
            spread(|run| run.p99_millis).median,
            spread(|run| run.max_millis).most,
            spread(|run| run.commit_p50_millis).median,
            spread(|run| run.put_p50_millis).median,
            spread(|run| run.commit_p50_millis / run.put_p50_millis).median,
            self.runs.iter().flat_map(|run| run.failures.values()).sum::<u64>(),
        )
    }
}

/// Prints the medians of the runs of each side.
pub fn print(rows: &[Vec<Side>]) {
    say!(
        "\n| accounts and side | transfers/s | x etcd | conflicts per transfer | p50 ms | p99 ms | max ms \
         | commit p50 ms | put p50 ms | commit / put | failures |\n|---|{}",
        "--:|".repeat(10)
    );
    for row in rows {
        let etcd = row.iter().find(|side| side.protocol == Protocol::Etcd);
        row.iter().for_each(|side| say!("{}", side.line(etcd)));
    }
}
