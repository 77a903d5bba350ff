//! Known bugs that the tests have to catch.

mutants::mutants! {
    /// Each span of a base is read at a timestamp of its own.
    TimestampPerSpan,
    /// Incremental backups leave out deletes.
    DeletesOmitted,
    /// The bookmark moves before the manifest is stored.
    BookmarkMovesEarly,
    /// A bookmark that announces the next backup no longer holds the end of the last one.
    StartNotHeld,
    /// The parent of a backup is the newest one in the destination, whatever the bookmark says.
    ParentFromDestination,
    /// An incremental backup ends although a page was closed at an earlier timestamp.
    EndsBeforeClosed,
    /// A file is named before it is stored.
    FileNamedEarly,
    /// The last base before the window is pruned.
    NeededBasePruned,
    /// A catalog lacks the inner parts of a folded backup at which bases and other backups begin.
    InnerPartsOmitted,
    /// A manifest that was read once is not read again after it has changed.
    ManifestRemembered,
    /// The hash of a file is not compared with the manifest.
    HashUnchecked,
    /// Keys with a TTL are restored.
    LeaseRestored,
    /// A resumed import does not fence off the worker before it.
    DeadWorkerWrites,
    /// A backup copies the etcd keyspace although an import has replaced it since the announcement.
    CopiesLaterImport,
    /// A backup gets its time from a clock that disagrees with the cluster's.
    ClockUnchecked,
    /// A clock that is far ahead ends the retention of all backups.
    FastClockPrunes,
    /// Only the backups of the same cluster id decide whether a run needs a key, and which.
    OnlyOwnBackupsJudged,
    /// A catalog does not compare the files of a backup with its manifest.
    LostFilesUnnoticed,
    /// A base that has lost files lets the backups before it expire.
    DamagedBaseCounts,
    /// A restored cluster takes the place of its source although it has another name.
    CopyReplacesSource,
    /// A restored cluster takes the place of a source that has stored backups since.
    LivingSourceReplaced,
    /// A restored cluster prunes the backups of a source whose next backup may still come.
    SourcePrunedAtOnce,
    /// A prune disregards the longer retention of another schedule.
    OtherScheduleIgnored,
    /// Two destinations with the same name use one bookmark.
    BookmarkShared,
}

mutants::planting!();
