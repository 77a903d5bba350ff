//! Known bugs that the simulator has to catch.

mutants::mutants! {
    /// A split or a merge at the end of a log is applied, although it may have been overwritten elsewhere.
    UnsureReshapingApplied,
    /// Keys with a TTL stay.
    LeaseSurvives,
}

mutants::planting!();
