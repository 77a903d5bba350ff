//! Estimates which keys the large values belong to. They are in files of their own, and RocksDB does not report that.

use std::sync::{Arc, Mutex, PoisonError};

use rocksdb::LiveFile;
use store::engine::Span;

use crate::rocks::database::{Database, LARGE_VALUE};
use crate::rocks::failure::Cause;

/// The tables of a database, as of the last look.
#[derive(Default)]
pub(super) struct Catalog(Mutex<Option<(u64, Arc<References>)>>);

impl Catalog {
    /// Returns the references of the current tables, which are only listed again after a change.
    pub(super) fn references(&self, database: &Database) -> Result<Arc<References>, Cause> {
        let version = database.property("rocksdb.current-super-version-number")?;
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, references)) = known.as_ref().filter(|(of, _)| *of == version) {
            return Ok(Arc::clone(references));
        }
        let references = Arc::new(References::of(database.db.live_files()?));
        *known = Some((version, Arc::clone(&references)));
        Ok(references)
    }
}

/// How many large values each table may refer to.
pub(super) struct References {
    /// The tables of a run are in order, and do not overlap.
    runs: Vec<Vec<Table>>,
    all: u64,
}

struct Table {
    first: Vec<u8>,
    last: Vec<u8>,
    bytes: u64,
    references: u64,
}

impl References {
    fn of(mut files: Vec<LiveFile>) -> Self {
        files.sort_unstable_by(|a, b| (a.level, &a.start_key).cmp(&(b.level, &b.start_key)));
        let table = |file: &LiveFile| Table {
            first: file.start_key.clone().unwrap_or_default(),
            last: file.end_key.clone().unwrap_or_default(),
            bytes: file.size as u64,
            // The other entries are needed to fill the table. An ingested one even holds its large values itself.
            references: file.num_entries.saturating_sub(file.num_deletions + file.size as u64 / LARGE_VALUE),
        };
        let runs = files.chunk_by(|a, b| a.level == b.level && a.level > 0);
        let runs: Vec<Vec<_>> = runs.map(|run| run.iter().map(table).collect()).collect();
        Self { all: runs.iter().flatten().map(|table| table.references).sum(), runs }
    }

    /// Returns about how many references are in `span`, of which the tables have `bytes`.
    pub(super) fn within(&self, span: &Span, bytes: u64) -> f64 {
        let overlapping = self.runs.iter().flat_map(|run| {
            let from = run.partition_point(|table| table.last < span.start);
            run[from..].iter().take_while(|table| table.first < span.end)
        });
        let (mut whole, mut cut) = ((0, 0), (0, 0));
        for table in overlapping {
            let sum = if span.start <= table.first && table.last < span.end { &mut whole } else { &mut cut };
            *sum = (sum.0 + table.bytes, sum.1 + table.references);
        }
        let part = bytes.saturating_sub(whole.0).min(cut.0) as f64 / cut.0.max(1) as f64;
        whole.1 as f64 + part * cut.1 as f64
    }

    pub(super) fn all(&self) -> u64 {
        self.all
    }
}
