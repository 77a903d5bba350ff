//! The modes in which statements lock rows and tables.

/// The strength of a row lock, from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum RowMode {
    /// Others may not delete the row.
    KeyShare,
    /// Others may not change the row.
    Share,
    /// Others may only lock the row in `KeyShare` mode. An `UPDATE` takes this.
    NoKeyUpdate,
    /// Others may not lock the row. A `DELETE` takes this.
    Update,
}

/// What a statement does about a lock that another transaction has. Of several clauses, the latest one here counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum IfLocked {
    /// It waits.
    Wait,
    /// `SKIP LOCKED`.
    Skip,
    /// `NOWAIT`.
    Fail,
}

/// The modes of `LOCK TABLE`, from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[expect(missing_docs, reason = "the names are those of SQL")]
pub enum TableMode {
    AccessShare,
    RowShare,
    RowExclusive,
    ShareUpdateExclusive,
    Share,
    ShareRowExclusive,
    Exclusive,
    AccessExclusive,
}

impl TableMode {
    /// All of them, in their order.
    pub const ALL: [Self; 8] = [
        Self::AccessShare,
        Self::RowShare,
        Self::RowExclusive,
        Self::ShareUpdateExclusive,
        Self::Share,
        Self::ShareRowExclusive,
        Self::Exclusive,
        Self::AccessExclusive,
    ];
}
