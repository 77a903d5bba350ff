//! The tables of a database, with their keys and levels.

use std::sync::{Arc, Mutex, PoisonError};

use rocksdb::{DB, LiveFile};

use crate::disk::Cause;

/// The number of levels: RocksDB's default.
pub(crate) const LEVELS: usize = 7;

/// The tables of a database, as of the last look.
#[derive(Default)]
pub(crate) struct Catalog(Mutex<Option<(u64, Arc<Tables>)>>);

impl Catalog {
    /// Returns the current tables, which are only listed again after a change.
    pub(crate) fn tables(&self, db: &DB) -> Result<Arc<Tables>, Cause> {
        let version = db.property_int_value("rocksdb.current-super-version-number")?.unwrap_or_default();
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, tables)) = known.as_ref().filter(|(of, _)| *of == version) {
            return Ok(Arc::clone(tables));
        }
        let base = db.property_int_value("rocksdb.base-level")?.unwrap_or_default();
        let totals = Totals::of(db)?;
        let tables = Arc::new(Tables {
            compression: totals.compression(),
            metadata_bytes: totals.sum(&["index block size", "filter block size"]),
            ..Tables::new(Table::all_of(db)?, base as usize)
        });
        *known = Some((version, Arc::clone(&tables)));
        Ok(tables)
    }
}

/// The properties of all tables added up, as RocksDB prints them.
struct Totals(String);

impl Totals {
    fn of(db: &DB) -> Result<Self, Cause> {
        // These are in memory, because all tables are open.
        Ok(Self(db.property_value("rocksdb.aggregated-table-properties")?.unwrap_or_default()))
    }

    /// Returns the sum of the properties whose names begin with one of `names`.
    fn sum(&self, names: &[&str]) -> u64 {
        let lines = self.0.split("; ").filter(|line| names.iter().any(|name| line.starts_with(name)));
        lines.filter_map(|line| line.rsplit_once('=')?.1.parse::<u64>().ok()).sum()
    }

    /// Returns the size of the keys and values, for each byte that they take in the tables.
    fn compression(&self) -> f64 {
        match self.sum(&["data block size"]) {
            0 => 1.0,
            stored => self.sum(&["raw key size", "raw value size"]) as f64 / stored as f64,
        }
    }
}

/// A file with sorted entries.
#[derive(Debug, Default)]
pub(crate) struct Table {
    /// The name of the file in the folder of its database.
    pub(crate) name: String,
    pub(crate) level: usize,
    pub(crate) first: Vec<u8>,
    pub(crate) last: Vec<u8>,
    pub(crate) bytes: u64,
    /// Its entries, apart from removals.
    pub(crate) values: u64,
    pub(crate) removals: u64,
}

impl Table {
    /// Returns the tables of a database, in the order of their first keys.
    pub(crate) fn all_of(db: &DB) -> Result<Vec<Self>, Cause> {
        let table = |file: LiveFile| Self {
            // RocksDB puts a slash before it.
            name: file.name.trim_start_matches('/').to_owned(),
            level: usize::try_from(file.level).unwrap_or_default(),
            first: file.start_key.unwrap_or_default(),
            last: file.end_key.unwrap_or_default(),
            bytes: file.size as u64,
            values: file.num_entries.saturating_sub(file.num_deletions),
            removals: file.num_deletions,
        };
        let mut tables: Vec<_> = db.live_files()?.into_iter().map(table).collect();
        tables.sort_unstable_by(|a, b| (&a.first, &a.last).cmp(&(&b.first, &b.last)));
        Ok(tables)
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.first <= other.last && other.first <= self.last
    }
}

/// A compaction that is possible: of the youngest level, or of an older table, with what it overlaps in the next level.
#[derive(Debug)]
pub(crate) struct Compaction<'a> {
    /// The table that is moved down, or the largest of them.
    pub(crate) table: &'a Table,
    /// The level that it is merged into.
    pub(crate) into: usize,
    /// The size of all that is rewritten.
    pub(crate) bytes: u64,
    /// The part of it in the youngest level.
    pub(crate) youngest_bytes: u64,
    /// The removals that are moved down.
    pub(crate) removals: u64,
}

/// All tables of a database.
#[derive(Debug)]
pub(crate) struct Tables {
    /// From the youngest to the oldest. Only tables of the youngest level overlap each other.
    levels: [Vec<Table>; LEVELS],
    /// The level into which the youngest is merged. Those between them are empty.
    base: usize,
    largest_compaction: u64,
    level_bytes: [u64; LEVELS],
    /// How many times larger their keys and values are without compression.
    pub(crate) compression: f64,
    /// The size of their indexes and filters.
    pub(crate) metadata_bytes: u64,
}

impl Tables {
    /// Takes tables in the order of their keys.
    fn new(tables: Vec<Table>, base: usize) -> Self {
        let (base, mut levels) = (base.clamp(1, LEVELS - 1), <[Vec<Table>; LEVELS]>::default());
        tables.into_iter().for_each(|table| levels[table.level.min(LEVELS - 1)].push(table));
        let level_bytes = levels.each_ref().map(bytes_of);
        let mut all =
            Self { levels, base, largest_compaction: 0, level_bytes, compression: 1.0, metadata_bytes: 0 };
        // The youngest level may be empty now, but not for long.
        let least = all.level_bytes(base);
        all.largest_compaction = all.compactions().map(|compaction| compaction.bytes).fold(least, u64::max);
        all
    }

    /// Returns the size of all tables.
    pub(crate) fn bytes(&self) -> u64 {
        self.level_bytes.iter().sum()
    }

    /// Returns how many levels there are from the one that the youngest is merged into.
    pub(crate) fn older_levels(&self) -> usize {
        LEVELS - self.base
    }

    /// Returns the size of the tables in one level.
    pub(crate) fn level_bytes(&self, level: usize) -> u64 {
        self.level_bytes[level]
    }

    /// Returns the number of entries in all tables, apart from removals.
    pub(crate) fn values(&self) -> u64 {
        self.levels.iter().flatten().map(|table| table.values).sum()
    }

    /// Returns all compactions that are possible now.
    pub(crate) fn compactions(&self) -> impl Iterator<Item = Compaction<'_>> {
        let (youngest, youngest_bytes) = (&self.levels[0], self.level_bytes(0));
        let merge = youngest.iter().max_by_key(|table| table.bytes).map(|table| Compaction {
            table,
            into: self.base,
            bytes: youngest_bytes + self.level_bytes(self.base),
            youngest_bytes,
            removals: youngest.iter().map(|table| table.removals).sum(),
        });
        let others = self.levels[1..LEVELS - 1].iter().flatten().map(|table| Compaction {
            table,
            into: table.level + 1,
            bytes: self.compaction_of(table),
            youngest_bytes: 0,
            removals: table.removals,
        });
        merge.into_iter().chain(others)
    }

    /// Returns the most that one compaction has to rewrite.
    pub(crate) fn largest_compaction(&self) -> u64 {
        self.largest_compaction
    }

    /// Returns groups of tables that are in order and do not overlap.
    pub(crate) fn runs(&self) -> impl Iterator<Item = &[Table]> {
        self.levels[0].chunks(1).chain(self.levels[1..].iter().map(Vec::as_slice))
    }

    /// Returns a table whose compaction would rewrite more than `limit` bytes once the `incoming` ones are below it. They
    /// must have no keys in common with the database.
    pub(crate) fn burdened_by(&self, incoming: &[Table], limit: u64) -> Option<&Table> {
        let above = incoming.iter().filter_map(|new| {
            // RocksDB puts an ingested table into the oldest level that has a gap for it.
            let level = (self.base..LEVELS).rfind(|level| self.overlapping(*level, new).is_empty())?;
            (level > self.base).then(|| self.overlapping(level - 1, new))
        });
        above.flatten().find(|table| {
            let added = bytes_of(incoming.iter().filter(|new| new.overlaps(table)));
            self.compaction_of(table) + added > limit
        })
    }

    fn compaction_of(&self, table: &Table) -> u64 {
        table.bytes + bytes_of(self.overlapping(table.level + 1, table))
    }

    fn overlapping(&self, level: usize, table: &Table) -> &[Table] {
        let tables = &self.levels[level];
        let rest = &tables[tables.partition_point(|other| other.last < table.first)..];
        &rest[..rest.partition_point(|other| other.first <= table.last)]
    }
}

fn bytes_of<'a>(tables: impl IntoIterator<Item = &'a Table>) -> u64 {
    tables.into_iter().map(|table| table.bytes).sum()
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    fn table(level: usize, first: u8, last: u8, bytes: u64) -> Table {
        Table { level, first: vec![first], last: vec![last], bytes, ..Table::default() }
    }

    /// Returns a table of 10 bytes for each key.
    fn full(level: usize, keys: Range<u8>) -> Vec<Table> {
        keys.map(|key| table(level, key, key, 10)).collect()
    }

    fn tables<const N: usize>(upper: [Table; N], oldest: Vec<Table>, base: usize) -> Tables {
        Tables::new(upper.into_iter().chain(oldest).collect(), base)
    }

    #[test]
    fn totals_include_properties_with_remarks_in_their_names() {
        let folder = tempfile::TempDir::new().unwrap();
        let db = DB::open_default(folder.path()).unwrap();
        db.put([1; 100], [2; 300]).and_then(|()| db.flush()).unwrap();
        let totals = Totals::of(&db).unwrap();
        assert_eq!(totals.sum(&["raw key size", "raw value size"]), 108 + 300);
        assert!(totals.sum(&["index block size"]) > 0);
    }

    #[test]
    fn the_youngest_level_is_merged_with_the_base_level_alone() {
        let youngest = || [table(0, 0, 99, 3), table(0, 0, 99, 4)];
        assert_eq!(tables(youngest(), full(6, 0..50), 6).largest_compaction(), 507);
        assert_eq!(tables(youngest(), full(6, 0..50), 4).largest_compaction(), 7);
        assert_eq!(tables([], Vec::new(), 6).largest_compaction(), 0);
    }

    #[test]
    fn an_older_table_is_merged_with_those_that_it_overlaps() {
        let largest = |upper| tables([upper], full(6, 10..50), 4).largest_compaction();
        assert_eq!(
            [table(5, 0, 9, 1), table(5, 0, 10, 1), table(5, 20, 22, 1), table(5, 0, 99, 1)].map(largest),
            [1, 11, 31, 401]
        );
    }

    #[test]
    fn only_the_table_right_above_the_incoming_ones_is_burdened() {
        let level = |upper, oldest, keys| {
            let tables = tables([table(4, 0, 99, 1), upper], oldest, 4);
            tables.burdened_by(&full(0, keys), 100).map(|table| table.level)
        };
        assert_eq!(level(table(5, 0, 99, 1), full(6, 0..5), 50..54), None);
        assert_eq!(level(table(5, 0, 99, 1), full(6, 0..5), 50..55), Some(5));
        assert_eq!(level(table(5, 0, 9, 1), full(6, 0..5), 50..70), None);
        assert_eq!(level(table(5, 0, 9, 1), vec![table(6, 0, 99, 1)], 50..70), Some(4));
        assert_eq!(level(table(5, 0, 99, 1), vec![table(6, 0, 99, 1)], 50..70), None);
    }
}
