//! Bugs that can be planted, one at a time, for the simulation to catch. Without the feature `mutant`, none of them
//! exists in the binary.

mutants::mutants! {
    /// A step of a build does not test that its rows are unchanged, so the entry of a deleted row stays.
    BuildDoesNotTestRows,
    /// A step of a build does not test its progress, so two gateways count the same rows.
    BuildIgnoresProgress,
    /// Groups are built from the present rows, so that an insert counts twice.
    GroupsAreBuiltFromPresent,
    /// A build is published although a writer has reported a violation.
    BuildIgnoresViolation,
    /// The commit does not test the rows that have validated a constraint, although writers did not know that constraint.
    NewConstraintIsSkimmed,
    /// Indexes that were filled from a snapshot are used although their table has been rewritten since.
    BackfillIgnoresSchemaChange,
    /// A build catches up only to some moment before writers maintain it.
    CatchUpEndsEarly,
    /// A build that catches up does not add the entries of rows that have changed since it began to remove others.
    CatchUpIgnoresLaterChanges,
    /// A build that catches up leaves the entries that the changed rows had at its snapshot.
    CatchUpKeepsOldEntries,
    /// Temporary objects stay as they are when another session drops or alters what they depend on.
    TemporaryIgnoresDrop,
    /// A copy of a database reads each page of rows at a fresh timestamp.
    TemplateIsReadInPresent,
}

mutants::planting!();
