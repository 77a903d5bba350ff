//! Bugs that can be planted, one at a time, for the simulation to catch. Without the feature `mutant`, none of them
//! exists in the binary.

mutants::mutants! {
    /// A lookup that finds nothing is left out of the footprint.
    MissIsNotNoted,
    /// A walk over all objects is left out of the footprint.
    WalkIsNotNoted,
}

mutants::planting!();
