//! Bugs that can be planted, one at a time, for the simulation to catch. Without the feature `mutant`, none of them
//! exists in the binary.

mutants::mutants! {
    /// A rollback to a savepoint does not hide the changes in runs that also have earlier changes.
    RollbackMissesRuns,
    /// A spill keeps only the newest version of each key, although an earlier mark may still be in use.
    SpillDropsVersions,
    /// A merge returns entries with equal keys in the wrong order.
    MergeSwapsTies,
}

mutants::planting!();
