//! The rows of a comparison.

use serde::Serialize;

use crate::bed::Placement;
use crate::error::BenchError;
use crate::link::Protocol;
use crate::workload::Workload;

/// Default value size in bytes.
const VALUE: usize = 256;
/// Maximum number of keys.
const KEYS: usize = 100_000;
/// Maximum total size of all values, in bytes.
const SPACE: usize = 256 << 20;

/// One workload to compare the systems with.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Row {
    /// Mix of operations.
    pub workload: Workload,
    /// Maximum number of concurrent operations.
    pub clients: usize,
    /// Size of written values.
    pub value_bytes: usize,
    /// Server that clients send their operations to.
    pub placement: Placement,
    /// Offered load as a share of etcd's peak, which an earlier row measured. `None` for a closed loop.
    pub share_of_peak: Option<f64>,
    /// Whether to measure KvCluster's batch stream as well, and for plain puts and gets its client.
    pub stream: bool,
}

impl Row {
    fn new(workload: Workload, clients: usize) -> Self {
        let placement = Placement::Leader;
        Row { workload, clients, value_bytes: VALUE, placement, share_of_peak: None, stream: false }
    }

    /// Returns the row for a workload with all other settings at their defaults, as in a point of a curve.
    #[must_use]
    pub fn of_curve(workload: Workload, clients: usize) -> Self {
        Row::new(workload, clients).streamed()
    }

    fn streamed(self) -> Self {
        Row { stream: true, ..self }
    }

    fn random(self) -> Self {
        Row { placement: Placement::Random, ..self }
    }

    fn values(self, value_bytes: usize) -> Self {
        Row { value_bytes, ..self }
    }

    fn paced(self, share: f64) -> Self {
        Row { share_of_peak: Some(share), ..self }
    }

    /// Returns the name of the row, which `--only` selects it by.
    #[must_use]
    pub fn name(&self) -> String {
        let workload = match self.workload {
            Workload::Put => "put",
            Workload::PutHot => "put-hot",
            Workload::Get => "get",
            Workload::GetAbsent => "get-absent",
            Workload::GetTimestamp => "get-timestamp",
            Workload::Scan => "scan",
            Workload::Cas => "cas",
            Workload::Mix95 => "mix95",
            Workload::Mix50 => "mix50",
        };
        let mut name = format!("{workload}/{}", self.clients);
        match self.value_bytes {
            VALUE => {}
            bytes if bytes % 1024 == 0 => name += &format!("/{}KiB", bytes / 1024),
            bytes => name += &format!("/{bytes}B"),
        }
        if let Some(share) = self.share_of_peak {
            name += &format!("/{:.0}%", share * 100.0);
        }
        if self.placement == Placement::Random {
            name += "/random";
        }
        name
    }

    /// Returns whether `text` selects this row: it has to be the whole name or, if none of `rows` has that name, part
    /// of it.
    fn matches(&self, text: &str, rows: &[Row]) -> bool {
        match rows.iter().any(|row| row.name() == text) {
            true => self.name() == text,
            false => self.name().contains(text),
        }
    }

    /// Returns the protocols to measure, in the order in which they take turns.
    #[must_use]
    pub fn protocols(&self) -> Vec<Protocol> {
        let mut protocols = vec![Protocol::Etcd, Protocol::Unary];
        if self.stream {
            protocols.push(Protocol::Batch);
        }
        if self.stream && self.placement == Placement::Leader && Protocol::Client.supports(self.workload) {
            protocols.push(Protocol::Client);
        }
        protocols
    }

    /// Returns the number of connections. Unary calls use as many as etcd's own benchmarks do; a batch stream is
    /// designed to carry many clients.
    #[must_use]
    pub fn connections(&self, protocol: Protocol) -> usize {
        match (protocol, self.clients) {
            (Protocol::Batch, clients) => clients.min(2),
            (Protocol::Client, _) => 1,
            (_, 0..16) => self.clients,
            (_, 16..256) => 4,
            _ => 100,
        }
    }

    /// Returns the number of keys.
    #[must_use]
    pub fn keys(&self) -> usize {
        KEYS.min(SPACE / self.value_bytes.max(1))
    }

    /// Returns whether the keys have to exist before the run.
    #[must_use]
    pub fn filled(&self) -> bool {
        !matches!(self.workload, Workload::Put | Workload::PutHot)
    }

    /// Returns the row that measures the peak for this one.
    #[must_use]
    pub fn peak(&self) -> Row {
        Row { share_of_peak: None, ..self.clone() }
    }
}

/// Returns the most informative rows.
#[must_use]
pub fn short() -> Vec<Row> {
    use Workload::{Cas, Get, Mix50, Mix95, Put, PutHot, Scan};
    vec![
        Row::new(Put, 1).streamed(),
        Row::new(Put, 64).streamed(),
        Row::new(Put, 1000).streamed(),
        Row::new(Put, 1000).paced(0.5),
        Row::new(Get, 64).streamed(),
        Row::new(Get, 1000).streamed(),
        Row::new(PutHot, 64),
        Row::new(Scan, 64),
        Row::new(Cas, 64),
        Row::new(Mix95, 64),
        Row::new(Mix50, 64),
        Row::new(Put, 64).values(16),
        Row::new(Put, 64).values(4 << 10),
        Row::new(Put, 64).values(64 << 10),
        Row::new(Get, 64).values(4 << 10),
        Row::new(Put, 64).random(),
        Row::new(Put, 1000).random(),
        Row::new(Get, 64).random(),
        Row::new(Get, 1000).random(),
    ]
}

/// Returns all rows.
#[must_use]
pub fn full() -> Vec<Row> {
    let workloads = [
        Workload::Put,
        Workload::PutHot,
        Workload::Get,
        Workload::Scan,
        Workload::Cas,
        Workload::Mix95,
        Workload::Mix50,
    ];
    let mut rows = Vec::new();
    for workload in workloads {
        for clients in [1, 64, 1000] {
            rows.push(Row::new(workload, clients).streamed());
            rows.push(Row::new(workload, clients).streamed().random());
        }
    }
    for share in [0.25, 0.5, 0.75] {
        rows.push(Row::new(Workload::Put, 1000).streamed().paced(share));
        rows.push(Row::new(Workload::Get, 1000).streamed().paced(share));
    }
    for bytes in [16, 1 << 10, 4 << 10, 16 << 10, 64 << 10] {
        for clients in [1, 64, 1000] {
            rows.push(Row::new(Workload::Put, clients).streamed().values(bytes));
        }
    }
    rows
}

/// Returns the rows that an item of `only` selects, or all if it is empty.
pub fn select(rows: Vec<Row>, only: &[String]) -> Result<Vec<Row>, BenchError> {
    if let Some(text) = only.iter().find(|text| !rows.iter().any(|row| row.matches(text, &rows))) {
        let names = Vec::from_iter(rows.iter().map(Row::name)).join(", ");
        return Err(BenchError::Unable(format!("--only {text} selects no row: choose one of {names}")));
    }
    let is_chosen = |row: &&Row| only.is_empty() || only.iter().any(|text| row.matches(text, &rows));
    Ok(rows.iter().filter(is_chosen).cloned().collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_are_unique_and_peaks_precede_paced_rows() {
        for rows in [short(), full()] {
            let names: BTreeSet<_> = rows.iter().map(Row::name).collect();
            assert_eq!(names.len(), rows.len());
            for (at, row) in rows.iter().enumerate().filter(|(_, row)| row.share_of_peak.is_some()) {
                assert!(rows[..at].iter().any(|before| before.name() == row.peak().name()), "{}", row.name());
            }
        }
    }

    #[test]
    fn a_full_name_selects_one_row_and_a_partial_name_several() {
        let selected = |text: &str| select(short(), &[text.to_owned()]).unwrap().len();
        assert_eq!((selected("put/1"), selected("get")), (1, 5));
    }

    #[test]
    fn a_name_that_selects_nothing_is_refused() {
        let error = select(short(), &["get".to_owned(), "put/1,put/64".to_owned()]).unwrap_err().to_string();
        assert!(error.starts_with("--only put/1,put/64 selects no row: choose one of put/1, "), "{error}");
    }

    #[test]
    fn names_include_only_non_default_settings() {
        assert_eq!(Row::new(Workload::Put, 64).values(64 << 10).random().name(), "put/64/64KiB/random");
        assert_eq!(Row::new(Workload::Get, 1000).paced(0.5).name(), "get/1000/50%");
    }
}
