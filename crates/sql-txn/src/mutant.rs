//! Bugs that can be planted, one at a time, for the simulation to catch. Without the feature `mutant`, none of them
//! exists in the binary.

mutants::mutants! {
    /// A commit does not test the version of the catalog.
    CommitIgnoresVersion,
    /// The first read does not check the version of the catalog.
    ReadIgnoresVersion,
    /// A transaction that starts over uses the newest catalog, and not that of its snapshot.
    OldSnapshotUsesNewestCatalog,
    /// A transaction shares a read of the version that was sent before it asked.
    SharesEarlierProbe,
    /// The snapshot is moved back to a time before the value of the first read was written.
    SnapshotPrecedesRead,
    /// A commit whose outcome is unknown counts as a conflict.
    UnknownOutcomeIsReplayed,
    /// A commit does not test the keys that were assumed to be absent.
    AssumptionIsNotTested,
    /// A commit does not test that the parents of its rows exist.
    ParentIsNotTested,
    /// Rolling back to a savepoint forgets the reads.
    RollbackForgetsReads,
    /// A scan counts only the keys that it found as read.
    ScanIgnoresGaps,
    /// Two spans that were read are merged into the first.
    CoarseningLosesReads,
    /// A block of a counter is taken without a condition.
    BlockIsTakenBlindly,
    /// The key of a sequence is written without a condition.
    SequenceIsWrittenBlindly,
    /// Prefetched values of a sequence are handed out after another gateway has drawn later ones.
    OvertakenPrefetchIsUsed,
    /// Prefetched values are handed out on the strength of what the gateway remembers, without a read.
    PrefetchIsUsedWithoutRead,
    /// A request gets a prefetched value on the strength of a read that was sent before it came.
    LatecomerGetsPrefetched,
    /// Prefetched values are returned without a condition.
    PrefetchIsReturnedBlindly,
    /// The unused values of a statement are taken back after later ones were handed out.
    OvertakenRunIsTakenBack,
    /// A statement uses values that an earlier one of its transaction has left over.
    StatementUsesOldValues,
    /// `setval` restarts the sequence, so it counts only with the commit.
    SetvalWaitsForCommit,
    /// A `setval` whose write is delayed can take effect after a later one.
    LateSetvalIsApplied,
    /// A repair in another cluster counts as one in this cluster.
    NewClusterIsNotNoticed,
    /// A repair from before an import counts as one of the imported data.
    ImportIsNotNoticed,
    /// A repair does not look at the stored keys and rows.
    RepairIgnoresRows,
    /// A repair does not skip the values that were handed out in the lost time.
    RepairHasNoMargin,
    /// A writer does not wait for the lock of a large commit.
    WriterIgnoresLock,
    /// A table is read although a large commit has locked it.
    LockedTableIsRead,
    /// A chunk of a large commit is applied without a condition.
    ChunkIsAppliedTwice,
    /// A staged commit does not validate the spans that it has read.
    ReadsAreNotValidated,
    /// A staged commit does not lock those spans.
    SpanIsNotLocked,
    /// A staged commit does not lock the parents of its rows.
    ParentIsNotLocked,
    /// A staged commit goes on although a key has failed its check.
    StagedConflictIsIgnored,
    /// A replay stages its changes under the number of the first attempt.
    ReplayKeepsItsAttempt,
    /// A staged commit is decided although its record has expired.
    DecisionIgnoresRecord,
    /// The record of a staged commit is deleted before all its intents are resolved.
    RecordGoesBeforeIntents,
    /// A staged commit keeps its locks while it waits for an older one.
    YoungerWaitsWithLocks,
    /// A replay that conflicts before its commit keeps the locks.
    ReplayKeepsLocksForEver,
    /// A replay gets the ids of a storage that an earlier attempt has filled.
    ReplayReusesFilledStorage,
    /// A load does not look for its sorted keys among those that it has written.
    LoadMissesEarlierBatches,
    /// A load keeps only the first of two rows that are neighbours in its merge.
    LoadMissesNeighbours,
    /// A load whose writes are rejected sends them without their condition in the end.
    RejectedLoadGoesOn,
    /// The chunks of a large value are read at a fresh timestamp, and not at that of their row.
    ChunksAreReadInPresent,
    /// The chunks of a large value stay when it is replaced.
    OldChunksStay,
    /// A hold is released before the next one is taken.
    HoldIsReleasedFirst,
    /// A commit tests nothing where it should test the barrier.
    CommitIgnoresBarrier,
    /// The barrier is raised after the commit of a schema change.
    BarrierIsRaisedLate,
    /// The first read does not look at the barrier that comes with it.
    ReadIgnoresBarrier,
    /// A slot of a group is written without a condition.
    SlotIsWrittenBlindly,
    /// A load replaces a table in which rows have appeared.
    LoadReplacesRows,
    /// A write is sent without a condition that asks the clock.
    WriteSkipsClock,
    /// Changes are read only up to the timestamp at which the first page is closed.
    ChangesEndBeforeClosed,
    /// The changes of the keys that a page leaves out are not read.
    ChangesSkipRest,
    /// A commit is rebased and sent again whatever has changed in the catalog.
    ResentCommitIgnoresChanges,
    /// A schema change is rebased if the objects that it writes are the same, whatever else it has looked up.
    RebasedSchemaChangeChecksOnlyWrites,
    /// What a statement looks up after the first read is not compared with the catalog of the snapshot.
    LateLookupIsNotChecked,
    /// A transaction moves to a catalog that has the lock of a large commit, or away from one.
    RebaseIgnoresLock,
    /// A commit that schema changes keep overtaking does not make them wait.
    ResentCommitTakesNoClaim,
    /// A write of a sequence that a schema change has overtaken depends on the whole catalog again.
    RejectedDrawTestsVersion,
    /// A gateway takes its number without a condition.
    NumberIsTakenBlindly,
    /// A gateway goes on with a number that another one has taken.
    LostNumberIsKept,
    /// A question that needs all answers does without that of a gateway that is only slow.
    SlowGatewayIsNotAwaited,
    /// A session uses its temporary objects whatever its record says.
    TemporaryRecordIsNotRead,
    /// A commit that uses temporary objects does not test the record of its session.
    TemporaryWriteIsNotTested,
    /// A change of temporary objects whose outcome is unknown counts as rolled back.
    UnknownTemporaryChangeIsForgotten,
    /// The rows of temporary tables count as belonging to no table.
    RepairIgnoresTemporaryTables,
    /// A transaction goes on without a lock that it has lost.
    LostLockIsForgiven,
    /// A commit does not test the advisory locks of its session.
    CommitIgnoresSessionLocks,
    /// A transaction without writes ends without asking whether it still has its locks.
    ReaderIgnoresLostLock,
    /// A cycle of waits counts as a deadlock as soon as it is seen.
    PhantomDeadlock,
    /// Each member of a deadlock fails.
    AllAreVictims,
    /// A gateway gives up its shared lock on a table while sessions use that.
    SharedLockEndsUnderUsers,
    /// A replay adds to the counts of advisory locks that the first try has left.
    ReplayCountsLocksAgain,
    /// A transaction below SERIALIZABLE commits although a table that it has written has been altered.
    WrittenTableMayChange,
    /// A statement goes on with the row of its snapshot after it has locked that.
    LockedRowIsNotRead,
    /// A row that has got another primary key counts as deleted.
    MovedRowIsSkipped,
    /// Constraints read the snapshot of the statement, and not what was committed until their lock.
    ConstraintReadsSnapshot,
    /// A SERIALIZABLE transaction keeps the snapshot that it had before it waited for a lock.
    WaiterKeepsSnapshot,
    /// `LOCK TABLE` does not keep out the writers that take no locks.
    TableLockMissesOptimists,
    /// `LOCK TABLE` does not change the version of the catalog.
    TableLockKeepsVersion,
    /// A schema change does not wait for the users of its table.
    SchemaChangeTakesNoLock,
    /// A transaction commits with a later catalog without asking whether it still has its table locks.
    LostTableLockCommits,
}

mutants::planting!();
