//! `FOR UPDATE` and its weaker forms, all of which claim rows.

use std::collections::BTreeMap;

use pg_query::protobuf::{LockClauseStrength, LockWaitPolicy, Node, SelectStmt};
use sql_types::{Error, Result, bail};

use crate::binder::Binder;

/// The locking clauses of one query.
#[derive(Default)]
pub(crate) struct Locks {
    /// How one of them is spelled, if there are any.
    spelling: Option<&'static str>,
    /// Whether one applies to all tables.
    cover_all: bool,
    /// The names after `OF`, with their locations.
    names: BTreeMap<String, i32>,
}

impl Locks {
    /// Returns whether they apply to the table, view or subquery with this name.
    pub(super) fn cover(&self, name: Option<&str>) -> bool {
        self.cover_all || name.is_some_and(|name| self.names.contains_key(name))
    }

    /// Fails if one names an item that has no rows to claim.
    pub(super) fn forbid_name(&self, name: Option<&str>, what: &str) -> Result<()> {
        match self.spelling.zip(name.and_then(|name| self.names.get(name))) {
            Some((spelling, location)) => {
                fail!(*location, FEATURE_NOT_SUPPORTED, "{spelling} cannot be applied to {what}")
            }
            None => Ok(()),
        }
    }

    pub(super) fn spelling(&self) -> &'static str {
        self.spelling.unwrap_or("FOR UPDATE")
    }
}

impl Binder<'_> {
    pub(super) fn locking_clauses(&mut self, nodes: &[Node], is_inherited: bool) -> Result<()> {
        let locks = &mut self.scopes.current_mut().locks;
        (locks.cover_all, locks.spelling) = (is_inherited, is_inherited.then_some("FOR UPDATE"));
        for node in nodes {
            let clause = contents!(node, LockingClause)?;
            let spelling = match clause.strength() {
                LockClauseStrength::LcsForkeyshare => "FOR KEY SHARE",
                LockClauseStrength::LcsForshare => "FOR SHARE",
                LockClauseStrength::LcsFornokeyupdate => "FOR NO KEY UPDATE",
                _ => "FOR UPDATE",
            };
            match clause.wait_policy() {
                LockWaitPolicy::LockWaitSkip => return Err(Error::unsupported("SKIP LOCKED")),
                LockWaitPolicy::LockWaitError => return Err(Error::unsupported("NOWAIT")),
                _ => {}
            }
            locks.spelling = Some(spelling);
            locks.cover_all |= clause.locked_rels.is_empty();
            for node in &clause.locked_rels {
                let name = contents!(node, RangeVar)?;
                if !name.schemaname.is_empty() {
                    fail!(name.location, SYNTAX_ERROR, "{spelling} must specify unqualified relation names");
                }
                locks.names.insert(name.relname.clone(), name.location);
            }
            self.footprint.count_volatile_call();
        }
        Ok(())
    }

    /// Fails if there is a locking clause, in a query whose rows are not those of tables.
    pub(super) fn forbid_locks(&self, construct: &str) -> Result<()> {
        match self.scopes.current().locks.spelling {
            Some(spelling) => bail!(FEATURE_NOT_SUPPORTED, "{spelling} is not allowed with {construct}"),
            None => Ok(()),
        }
    }

    pub(super) fn check_locks(&self, select: &SelectStmt) -> Result<()> {
        let level = self.scopes.current();
        let Some(spelling) = level.locks.spelling else { return Ok(()) };
        let obstacles = [
            (!select.distinct_clause.is_empty(), "DISTINCT clause"),
            (!select.group_clause.is_empty(), "GROUP BY clause"),
            (select.having_clause.is_some(), "HAVING clause"),
            (!level.aggregates.is_empty(), "aggregate functions"),
            (level.windows.are_used(), "window functions"),
            (!level.sets.is_empty(), "set-returning functions in the target list"),
        ];
        if let Some((_, construct)) = obstacles.iter().find(|(is_present, _)| *is_present) {
            return self.forbid_locks(construct);
        }
        for (name, location) in &level.locks.names {
            if !level.items.iter().any(|item| item.name.as_deref() == Some(name)) {
                fail!(
                    *location,
                    UNDEFINED_TABLE,
                    "relation \"{name}\" in {spelling} clause not found in FROM clause"
                );
            }
        }
        Ok(())
    }
}
