//! Bugs that can be planted, one at a time, for the simulation to catch. Without the feature `canary`, none of them
//! exists in the binary.

canaries::canaries! {
    /// A replayed transaction goes on even though the client has seen other answers.
    ReplayIgnoresHash,
}

canaries::planting!();
