//! Bugs that can be planted, one at a time, for the simulation to catch. Without the feature `mutant`, none of them
//! exists in the binary.

mutants::mutants! {
    /// A replayed transaction goes on even though the client has seen other responses.
    ReplayIgnoresHash,
    /// A cached plan does not add its lookups to the footprint of the transaction.
    PlanAddsNoFootprint,
    /// A cached plan is used although the catalog has other answers to its lookups.
    StalePlanIsUsed,
    /// The sessions of all databases share their plans.
    DatabasesSharePlans,
    /// A new listener gets the notifications that the watch had yet to deliver.
    ListenerGetsEarlierNotifications,
    /// A replay keeps the notifications of the earlier attempt.
    ReplayKeepsNotifications,
}

mutants::planting!();
