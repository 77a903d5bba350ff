//! Known bugs that the simulator has to catch.

mutants::mutants! {
    /// The clock opens at the present, although the old cluster has handed out later timestamps.
    ClockOpensLow,
    /// Logs are only applied as far as they are known to be committed.
    TailDropped,
    /// Every log is applied to its end, although a better one contradicts it.
    EveryTailApplied,
    /// A parent that has missed its split hides its child.
    ParentHidesChild,
    /// Every copy of a range stays, whatever its position.
    StaleCopyVotes,
    /// A surviving voter counts for a range although it has no copy.
    VoterWithoutCopyCounts,
    /// The locks of committed transactions are discarded.
    CommittedLockDropped,
    /// A lock whose anchor is damaged is taken for aborted, and is not reported.
    DoubtNotReported,
    /// Commits with parts in damaged spans are not reported.
    TornCommitNotReported,
    /// The intents of staged commits are discarded, whatever their records say.
    IntentsDropped,
    /// Intents whose record is damaged are not reported.
    DoubtfulIntentsNotReported,
}

mutants::planting!();
