//! Bugs that can be planted, one at a time, for the simulation to catch. Without the feature `canary`, none of them
//! exists in the binary.

canaries::canaries! {
    /// A step of a build does not test that its rows are unchanged, so the entry of a deleted row stays.
    BuildDoesNotTestRows,
}

canaries::planting!();
