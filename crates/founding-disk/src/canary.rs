//! Known bugs that the simulator has to catch.

canaries::canaries! {
    /// A split or a merge at the end of a log is applied, although it may have been overwritten elsewhere.
    UnsureReshapingApplied,
    /// Keys with a TTL stay.
    LeaseSurvives,
}

canaries::planting!();
