//! `FOR UPDATE` and its weaker forms.

use std::collections::BTreeMap;

use pg_query::protobuf::{LockClauseStrength, LockWaitPolicy, Node, SelectStmt};
use sql_catalog::{IfLocked, RowMode};
use sql_ir::Locking;
use sql_types::{Result, bail};

use crate::binder::Binder;

/// The locking clauses of one query.
#[derive(Default)]
pub(crate) struct Locks {
    /// How one of them is spelled, if there are any.
    spelling: Option<&'static str>,
    /// How those without `OF` lock all tables.
    of_all: Option<Locking>,
    /// The names after `OF`, with their locations.
    names: BTreeMap<String, (i32, Locking)>,
}

/// Returns what two clauses for the same table amount to.
fn strongest(one: Option<Locking>, other: Locking) -> Locking {
    let one = one.unwrap_or(other);
    Locking { mode: one.mode.max(other.mode), if_locked: one.if_locked.max(other.if_locked), ..other }
}

fn spelling(mode: RowMode) -> &'static str {
    match mode {
        RowMode::KeyShare => "FOR KEY SHARE",
        RowMode::Share => "FOR SHARE",
        RowMode::NoKeyUpdate => "FOR NO KEY UPDATE",
        RowMode::Update => "FOR UPDATE",
    }
}

impl Locks {
    /// Returns how they lock the table, view or subquery with this name.
    pub(super) fn cover(&self, name: Option<&str>) -> Option<Locking> {
        name.and_then(|name| self.names.get(name))
            .map(|(_, own)| strongest(self.of_all, *own))
            .or(self.of_all)
    }

    /// Fails if one names an item that has no rows to lock.
    pub(super) fn forbid_name(&self, name: Option<&str>, what: &str) -> Result<()> {
        match self.spelling.zip(name.and_then(|name| self.names.get(name))) {
            Some((spelling, (location, _))) => {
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
    pub(super) fn locking_clauses(&mut self, nodes: &[Node], inherited: Option<Locking>) -> Result<()> {
        let locks = &mut self.scopes.current_mut().locks;
        (locks.of_all, locks.spelling) = (inherited, inherited.map(|locking| spelling(locking.mode)));
        for node in nodes {
            let clause = contents!(node, LockingClause)?;
            let mode = match clause.strength() {
                LockClauseStrength::LcsForkeyshare => RowMode::KeyShare,
                LockClauseStrength::LcsForshare => RowMode::Share,
                LockClauseStrength::LcsFornokeyupdate => RowMode::NoKeyUpdate,
                _ => RowMode::Update,
            };
            let if_locked = match clause.wait_policy() {
                LockWaitPolicy::LockWaitSkip => IfLocked::Skip,
                LockWaitPolicy::LockWaitError => IfLocked::Fail,
                _ => IfLocked::Wait,
            };
            let (spelling, locking) = (spelling(mode), Locking { mode, if_locked, is_explicit: true });
            locks.spelling = Some(spelling);
            if clause.locked_rels.is_empty() {
                locks.of_all = Some(strongest(locks.of_all, locking));
            }
            for node in &clause.locked_rels {
                let name = contents!(node, RangeVar)?;
                if !name.schemaname.is_empty() {
                    fail!(name.location, SYNTAX_ERROR, "{spelling} must specify unqualified relation names");
                }
                let earlier = locks.names.get(&name.relname).map(|(_, earlier)| *earlier);
                locks.names.insert(name.relname.clone(), (name.location, strongest(earlier, locking)));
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
        for (name, (location, _)) in &level.locks.names {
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
