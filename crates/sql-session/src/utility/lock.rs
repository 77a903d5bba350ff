//! `LOCK TABLE`, and the locks that schema changes take.

use pg_query::NodeEnum;
use pg_query::protobuf::{AlterTableType, ConstrType, LockStmt, Node};
use sql_catalog::{Catalog, IfLocked, Kind, Object, Privileges, TableMode};
use sql_functions::Environment;
use sql_system::Found;
use sql_txn::ChangeLock;
use sql_types::{Error, Oid, Result, bail};

use super::contents;
use super::control::needs_block;
use crate::Session;
use crate::scope::Scope;
use crate::session::Block;

/// The commands of `ALTER TABLE` beside which PostgreSQL lets others read and write.
const WEAK_COMMANDS: [AlterTableType; 3] = [
    AlterTableType::AtValidateConstraint,
    AlterTableType::AtSetRelOptions,
    AlterTableType::AtResetRelOptions,
];

impl Session {
    pub(super) async fn lock_tables(&mut self, statement: &LockStmt) -> Result<&'static str> {
        if self.state.block == Block::None {
            return Err(needs_block("LOCK TABLE"));
        }
        let mode = usize::try_from(statement.mode - 1).ok().and_then(|at| TableMode::ALL.get(at).copied());
        let mode = mode.ok_or_else(|| Error::internal("LOCK TABLE has no mode"))?;
        let if_locked = if statement.nowait { IfLocked::Fail } else { IfLocked::Wait };
        let (scope, has_queried) = (self.scope()?, self.state.has_queried);
        let catalog = scope.catalog();
        for node in &statement.relations {
            let NodeEnum::RangeVar(name) = contents(node)? else { continue };
            let name = sql_bind::relation_name(name, &scope)?;
            let id = match (scope.find_relation(&name)?, &name.schema) {
                (Some(Found::User(Kind::Table | Kind::View, id)), _) => id,
                (Some(Found::User(..)), _) => {
                    bail!(WRONG_OBJECT_TYPE, "cannot lock relation \"{}\"", name.name)
                }
                (Some(Found::System(_)), _) => return Err(Error::unsupported("locking a system table")),
                (None, Some(schema)) => {
                    bail!(UNDEFINED_TABLE, "relation \"{schema}.{}\" does not exist", name.name)
                }
                (None, None) => bail!(UNDEFINED_TABLE, "relation \"{}\" does not exist", name.name),
            };
            catalog
                .object(id)
                .and_then(Object::schema)
                .map(|schema| catalog.require(scope.role, schema, Privileges::USAGE))
                .transpose()?;
            for (table, name) in tables_of(id, scope.role, mode, catalog)? {
                if !self.transaction()?.lock_table(table, mode, if_locked, has_queried).await? {
                    bail!(LOCK_NOT_AVAILABLE, "could not obtain lock on relation \"{name}\"");
                }
            }
        }
        Ok("LOCK TABLE")
    }
}

/// Returns the ids and the names of the tables that locking a relation locks. The owner of a view needs the privileges on
/// its sources.
fn tables_of(id: Oid, role: Oid, mode: TableMode, catalog: &Catalog) -> Result<Vec<(Oid, &str)>> {
    let any_of = Privileges::UPDATE | Privileges::DELETE | Privileges::TRUNCATE;
    let any_of = match mode {
        TableMode::AccessShare => any_of | Privileges::INSERT | Privileges::SELECT,
        TableMode::RowShare | TableMode::RowExclusive => any_of | Privileges::INSERT,
        _ => any_of,
    };
    let (mut tables, mut seen, mut pending) =
        (Vec::new(), std::collections::BTreeSet::new(), vec![(id, role)]);
    while let Some((id, role)) = pending.pop() {
        catalog.require(role, id, any_of)?;
        match catalog.object(id).filter(|_| seen.insert(id)) {
            Some(Object::Table(table)) => tables.push((id, table.name.as_str())),
            Some(Object::View(view)) => {
                pending.extend(view.sources.iter().rev().map(|source| (source.id, view.access.owner)))
            }
            _ => {}
        }
    }
    Ok(tables)
}

/// Returns the table of `ALTER TABLE` or `CREATE INDEX`, if the statement shuts out its writers.
pub(super) fn altered_table(node: &Node, scope: &Scope) -> Result<Option<Oid>> {
    let validates = |command: &Node| matches!(&command.node, Some(NodeEnum::AlterTableCmd(it)) if it.subtype() == AlterTableType::AtValidateConstraint);
    let relation = match &node.node {
        Some(NodeEnum::AlterTableStmt(statement)) if statement.cmds.iter().all(validates) => None,
        Some(NodeEnum::AlterTableStmt(statement)) => statement.relation.as_ref(),
        Some(NodeEnum::IndexStmt(statement)) => statement.relation.as_ref(),
        _ => None,
    };
    let Some(relation) = relation else { return Ok(None) };
    let name = sql_bind::relation_name(relation, scope)?;
    Ok(match scope.find_relation(&name)? {
        Some(Found::User(Kind::Table, id)) => Some(id),
        _ => None,
    })
}

/// Returns how a schema change locks the tables whose writers it concerns.
pub(super) fn lock_of_change(node: &Node, is_alone: bool) -> ChangeLock {
    let [shuts_out_writers, shuts_out_all] =
        [TableMode::ShareRowExclusive, TableMode::AccessExclusive].map(ChangeLock::Queued);
    // With other locks, a statement that lets writers pass could be in a deadlock that shows only late.
    let weakest = if is_alone { ChangeLock::BetweenWriters } else { shuts_out_writers };
    let of_command = |command: &Node| {
        let Some(NodeEnum::AlterTableCmd(command)) = &command.node else { return shuts_out_all };
        match command.def.as_ref().and_then(|def| def.node.as_ref()) {
            Some(NodeEnum::Constraint(key)) if key.contype() == ConstrType::ConstrForeign => {
                shuts_out_writers
            }
            _ if WEAK_COMMANDS.contains(&command.subtype()) => weakest,
            _ => shuts_out_all,
        }
    };
    match &node.node {
        Some(NodeEnum::AlterTableStmt(statement)) => {
            statement.cmds.iter().map(of_command).fold(weakest, Ord::max)
        }
        Some(NodeEnum::IndexStmt(statement)) if !statement.concurrent => shuts_out_writers,
        Some(NodeEnum::DropStmt(statement)) if !statement.concurrent => shuts_out_all,
        Some(NodeEnum::TruncateStmt(_) | NodeEnum::RenameStmt(_) | NodeEnum::AlterObjectSchemaStmt(_)) => {
            shuts_out_all
        }
        _ => weakest,
    }
}
