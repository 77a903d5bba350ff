//! Known bugs that the tests have to catch. `point_lookup.cc` lists them in the same order.

mutants::mutants! {
    /// A lookup stops at the first table with the key, although an older table may have a newer version.
    StopsAtFirstTable,
    /// A lookup reads only one table of a level, although the versions of a key may go on in the next.
    OneTablePerLevel,
    /// An entry in an older table replaces one with the same key in a younger table.
    OlderEntryWins,
    /// A lookup sees what was written after its snapshot.
    SnapshotIgnored,
    /// A removal ends the search, although there may be an older version.
    RemovalHidesAll,
    /// A removal does not hide its key in older tables.
    RemovedEntryStays,
    /// A span that was removed in the active memtable still has its entries.
    SpanRemovedInMemtable,
    /// The same in a memtable that waits for its flush.
    SpanRemovedInFullMemtable,
    /// The same in a table.
    SpanRemovedInTable,
    /// A filter of whole keys is asked for a prefix.
    ForeignFilterTrusted,
    /// A table without a least suffix is taken to have only old versions.
    MissingSuffixTrusted,
    /// What follows a removal is not sought in the tables that were skipped for it.
    SkippedTableStaysClosed,
}

mutants::planting!();

#[cfg(feature = "mutant")]
#[unsafe(no_mangle)]
extern "C" fn point_lookup_planted(mutant: u8) -> bool {
    planted(Mutant::ALL[usize::from(mutant)])
}
