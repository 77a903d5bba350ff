//! Bugs that can be planted, one at a time, for the simulation to catch. Without the feature `mutant`, none of them
//! exists in the binary.

mutants::mutants! {
    /// A lookup that finds nothing is left out of the footprint.
    MissIsNotNoted,
    /// A walk over all objects is left out of the footprint.
    WalkIsNotNoted,
    /// A transaction moves to a catalog in which its database has been dropped.
    DroppedDatabaseIsNotNoticed,
    /// Dropping a role looks for its objects only in the database of the session.
    RoleHoldsOnlyWhatIsSeen,
}

mutants::planting!();
