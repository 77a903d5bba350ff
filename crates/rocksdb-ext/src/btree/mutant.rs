//! Known bugs that the tests have to catch.

mutants::mutants! {
    /// A node skips the bytes that its entries share, although other keys may still reach it.
    PrefixOfEntries,
    /// Entries with equal heads count as equal.
    TiesUnresolved,
    /// A cursor ends at the last entry of a leaf.
    UpperFenceOmitted,
    /// An entry goes into the leaf of the last one, even if it belongs elsewhere.
    FingerIgnoresFences,
}

mutants::planting!();
