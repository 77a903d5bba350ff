//! Bugs that can be planted, one at a time, for the simulation to catch. Without the feature `mutant`, none of them
//! exists in the binary.

mutants::mutants! {
    /// A replayed transaction goes on even though the client has seen other responses.
    ReplayIgnoresHash,
}

mutants::planting!();
