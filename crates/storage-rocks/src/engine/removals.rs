//! Decides which new tables are compacted at once, because they have a long row of removals.
//!
//! In the youngest level, such a compaction rewrites the whole next one. If every flush caused one, writes would be half
//! as fast. The mere share of removals in a table says nothing about the space that they free: see `early`.

use storage::key::{Tag, etcd};

/// The least number of removals in a long row. Any value ends a row, and a sweep of versions beside writers leaves a few
/// between its removals.
const LONG_ROW: usize = 10_000;
/// A table in the youngest level needs this many removals of history for each of its values. Otherwise there are writers,
/// whose next flushes soon fill that level anyway.
const REMOVALS_PER_VALUE: usize = 10;

/// What a row of removals costs until it is compacted.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cost {
    /// Requests have to skip it.
    Time,
    /// The history of the etcd keyspace is only scanned above what has been swept, and intents only where they are not
    /// resolved. But both hold values.
    Space,
}

impl Cost {
    fn of(key: &[u8]) -> Option<Self> {
        if etcd::decode_history(key).is_some() || key.first() == Some(&(Tag::Intent as u8)) {
            Some(Self::Space)
        } else if key.first() != Some(&(Tag::Local as u8)) || etcd::is_in_tables(key) {
            Some(Self::Time)
        } else {
            // Records of sessions, locks and commit records are small, and no request scans them. They are removed in
            // about the order of their keys, so each flush has long rows of them.
            None
        }
    }
}

/// The removals in one table.
#[derive(Default)]
pub(super) struct Removals {
    is_youngest: bool,
    values: usize,
    /// The cost of the current row, and its length.
    row: (Option<Cost>, usize),
    /// The length of the longest row that costs time.
    time_row: usize,
    /// The same for space.
    space_row: usize,
}

impl rocksdb_ext::compaction_trigger::Trigger for Removals {
    fn new(is_youngest: bool) -> Self {
        Self { is_youngest, ..Self::default() }
    }

    fn add(&mut self, key: &[u8], is_removal: bool) {
        self.values += usize::from(!is_removal);
        let cost = if is_removal { Cost::of(key) } else { None };
        let length = if cost == self.row.0 { self.row.1 + 1 } else { 1 };
        self.row = (cost, length);
        match cost {
            Some(Cost::Time) => self.time_row = self.time_row.max(length),
            Some(Cost::Space) => self.space_row = self.space_row.max(length),
            None => {}
        }
    }

    fn is_due(&self) -> bool {
        let has_writers = self.is_youngest && self.space_row < self.values * REMOVALS_PER_VALUE;
        self.time_row >= LONG_ROW || self.space_row >= LONG_ROW && !has_writers
    }
}

#[cfg(test)]
mod tests {
    use keys::Timestamp;
    use rocksdb::WriteBatch;
    use rocksdb_ext::compaction_trigger::Trigger;
    use storage::FIRST_RANGE;
    use storage::key::{Local, local, version};
    use tempfile::TempDir;

    use super::*;
    use crate::EngineSettings;
    use crate::database::Database;

    /// Returns whether RocksDB wants to compact a table of 100,000 versions, of which these are removals.
    fn is_compacted(is_removal: impl Fn(u64) -> bool) -> bool {
        is_compacted_with(user, is_removal)
    }

    fn user(number: u64) -> Vec<u8> {
        version(&number.to_be_bytes(), Timestamp(1))
    }

    /// The same with other keys.
    fn is_compacted_with(key: fn(u64) -> Vec<u8>, is_removal: impl Fn(u64) -> bool) -> bool {
        let folder = TempDir::new().unwrap();
        let options = EngineSettings::default().options().unwrap();
        let database = Database::open_idle(folder.path(), options).unwrap();
        let mut batch = WriteBatch::default();
        for number in 0..100_000 {
            if is_removal(number) { batch.delete(key(number)) } else { batch.put(key(number), []) }
        }
        database.db.write(batch).unwrap();
        database.db.flush().unwrap();
        database.property("rocksdb.compaction-pending").unwrap() > 0
    }

    #[test]
    fn a_sweep_beside_writers_causes_no_compaction() {
        for values in [60, 1_000, 9_000] {
            assert!(!is_compacted(|key| key < 60_000 && key % values > 0), "one value in {values}");
        }
    }

    #[test]
    fn many_removals_in_a_row_cause_a_compaction() {
        assert!(is_compacted(|key| (777..10_777).contains(&key)));
        assert!(!is_compacted(|key| (777..10_776).contains(&key)));
    }

    #[test]
    fn sessions_and_transactions_cause_no_compaction() {
        let keys: [fn(u64) -> Vec<u8>; 4] = [
            |number| local(FIRST_RANGE, Local::SessionWrite(Timestamp(1), number)),
            |id| local(FIRST_RANGE, Local::Session(Timestamp(id))),
            |id| local(FIRST_RANGE, Local::Lock(Timestamp(id))),
            |id| local(FIRST_RANGE, Local::Commit(Timestamp(id))),
        ];
        assert_eq!(keys.map(|key| is_compacted_with(key, |number| number < 99_000)), [false; 4]);
    }

    #[test]
    fn a_sweep_of_the_history_only_causes_a_compaction_beside_few_writers() {
        let is_compacted =
            |swept| is_compacted_with(|event| etcd::history(Timestamp(event)), |event| event < swept);
        assert_eq!([50_000, 90_000, 91_000].map(is_compacted), [false, false, true]);
    }

    #[test]
    fn swept_history_passes_the_older_levels_although_they_have_values() {
        let is_due = |is_youngest| {
            let mut table = Removals::new(is_youngest);
            (0..100_000).for_each(|event| table.add(&etcd::history(Timestamp(event)), event < 10_000));
            table.is_due()
        };
        assert_eq!([true, false].map(is_due), [false, true]);
    }

    #[test]
    fn removals_that_lists_of_etcd_have_to_skip_cause_a_compaction() {
        let keys: [fn(u64) -> Vec<u8>; 2] =
            [|number| etcd::attachment(1, &number.to_be_bytes()), |number| etcd::index(&user(number))];
        assert_eq!(keys.map(|key| is_compacted_with(key, |number| number < 10_000)), [true; 2]);
    }

    #[test]
    fn a_table_of_mostly_removals_causes_no_compaction() {
        assert!(!is_compacted(|key| key % 10 > 0));
    }
}
