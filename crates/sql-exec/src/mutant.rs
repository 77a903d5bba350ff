//! Bugs that can be planted, one at a time, for the simulation to catch. Without the feature `mutant`, none of them
//! exists in the binary.

mutants::mutants! {
    /// A scan reads what its own statement has written, so that an `UPDATE` meets a row again.
    StatementSeesItsOwnWrites,
    /// A row that has changed before it was locked need not meet the conditions again.
    ChangedRowIsNotRechecked,
    /// A row gives up a unique key without locking that.
    LostKeyIsNotLocked,
    /// A cascade changes children without locking them.
    ChildrenAreNotLocked,
    /// `ON CONFLICT DO UPDATE` does not lock the row that it changes.
    UpsertLocksNoRow,
    /// During the build of a unique index, a delete does not check whose entry it removes.
    DeleteRemovesEntryOfOtherRow,
    /// A writer does not report a row that violates a check which is being validated.
    WriterIgnoresPendingCheck,
    /// Deleting a parent goes unnoticed by a foreign key that is being validated.
    ParentIgnoresPendingKey,
}

mutants::planting!();
