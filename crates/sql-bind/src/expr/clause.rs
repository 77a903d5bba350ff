//! Where an expression stands, which decides what it may contain.

#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Clause {
    #[default]
    Select,
    FromSubquery,
    FromFunction,
    JoinCondition,
    Where,
    GroupBy,
    Having,
    Filter,
    WindowDefinition,
    OrderBy,
    DistinctOn,
    Limit,
    Offset,
    Values,
    /// The `VALUES` of an `INSERT` of one row.
    SingleRow,
    Update,
    ConflictTarget,
    Returning,
    Check,
    Default,
}

impl Clause {
    /// Returns its name in messages.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Select => "SELECT",
            Self::FromSubquery => "FROM clause of their own query level",
            Self::FromFunction => "functions in FROM",
            Self::JoinCondition => "JOIN conditions",
            Self::Where => "WHERE",
            Self::GroupBy => "GROUP BY",
            Self::Having => "HAVING",
            Self::Filter => "FILTER",
            Self::WindowDefinition => "window definitions",
            Self::OrderBy => "ORDER BY",
            Self::DistinctOn => "DISTINCT ON",
            Self::Limit => "LIMIT",
            Self::Offset => "OFFSET",
            Self::Values | Self::SingleRow => "VALUES",
            Self::Update => "UPDATE",
            Self::ConflictTarget => "index expressions",
            Self::Returning => "RETURNING",
            Self::Check => "check constraints",
            Self::Default => "DEFAULT expressions",
        }
    }

    /// Returns whether its expression is printed, and kept in a descriptor.
    pub(super) fn is_stored(self) -> bool {
        matches!(self, Self::Check | Self::Default)
    }

    pub(super) fn allows_windows(self) -> bool {
        matches!(self, Self::Select | Self::OrderBy | Self::DistinctOn)
    }

    pub(super) fn allows_aggregates(self) -> bool {
        self.allows_windows() || matches!(self, Self::Having | Self::WindowDefinition)
    }

    pub(super) fn allows_sets(self) -> bool {
        self.allows_windows() || matches!(self, Self::GroupBy | Self::SingleRow | Self::FromFunction)
    }

    pub(super) fn allows_subqueries(self) -> bool {
        !matches!(self, Self::Check | Self::Default | Self::ConflictTarget)
    }
}
