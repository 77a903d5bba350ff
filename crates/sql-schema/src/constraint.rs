//! Adds and validates constraints.

use pg_query::protobuf::{ConstrType as C, Constraint};
use sql_catalog::{Check, Column, ColumnDefault, ColumnId, Index, IndexKind, KeyColumn, Table, Target};
use sql_types::key::Direction;
use sql_types::{Error, Oid, Result, Value, bail, error};

use crate::change::Change;
use crate::column::{column, column_text};
use crate::expression::{bind_check, is_volatile, used_columns};
use crate::index::{NewIndex, check_no_primary_key};
use crate::lookup::column_of;
use crate::naming::{Rule, check_no_rule, rule_name, rule_named};
use crate::rows::Scan;
use crate::syntax::{check_storage, malformed, optional, refuse, required, set_options, strings};

/// Returns constraints in the order in which they are added, without unique ones that repeat another key.
pub(crate) fn ordered(mut constraints: Vec<Constraint>) -> Vec<Constraint> {
    constraints.sort_by_key(|constraint| match constraint.contype() {
        C::ConstrCheck => 0,
        C::ConstrNotnull => 1,
        C::ConstrPrimary => 2,
        C::ConstrUnique => 3,
        _ => 4,
    });
    let mut kept: Vec<Constraint> = Vec::new();
    for constraint in constraints {
        let is_plain =
            !constraint.deferrable && !constraint.nulls_not_distinct && constraint.including.is_empty();
        let repeats = |other: &&mut Constraint| {
            matches!(other.contype(), C::ConstrPrimary | C::ConstrUnique) && other.keys == constraint.keys
        };
        if constraint.contype() == C::ConstrUnique
            && is_plain
            && let Some(other) = kept.iter_mut().find(repeats)
        {
            if other.conname.is_empty() {
                other.conname = constraint.conname;
            }
        } else {
            kept.push(constraint);
        }
    }
    kept
}

impl Change<'_> {
    pub async fn add_constraint(&mut self, table: Oid, constraint: &Constraint) -> Result<()> {
        let (table, kind) = (self.table(table)?, constraint.contype());
        refuse(&[
            (constraint.is_no_inherit, "NO INHERIT"),
            (matches!(kind, C::ConstrCheck | C::ConstrForeign) && !constraint.is_enforced, "NOT ENFORCED"),
        ])?;
        match kind {
            C::ConstrCheck => self.add_check(&table, constraint).await,
            C::ConstrForeign => self.add_foreign_key(&table, constraint).await,
            C::ConstrPrimary => self.add_key(&table, constraint, IndexKind::PrimaryKey).await,
            C::ConstrUnique => self.add_key(&table, constraint, IndexKind::UniqueConstraint).await,
            C::ConstrNotnull => {
                refuse(&[(constraint.skip_validation, "NOT NULL with NOT VALID")])?;
                let [name] = strings(&constraint.keys)?[..] else { return Err(malformed()) };
                self.set_not_null(table.id, column_of(&table, name)?.id, &constraint.conname, true).await
            }
            _ => Err(Error::unsupported("an exclusion constraint")),
        }
    }

    async fn add_key(&mut self, table: &Table, constraint: &Constraint, kind: IndexKind) -> Result<()> {
        refuse(&[
            (constraint.deferrable, "a deferrable primary key or unique constraint"),
            (constraint.nulls_not_distinct, "NULLS NOT DISTINCT"),
            (constraint.without_overlaps, "WITHOUT OVERLAPS"),
            (!constraint.including.is_empty(), "INCLUDE"),
        ])?;
        check_storage(&constraint.indexspace, "", "")?;
        if !constraint.indexname.is_empty() {
            return self.adopt_index(table, constraint, kind).await;
        }
        let mut columns: Vec<KeyColumn> = Vec::new();
        for name in strings(&constraint.keys)? {
            let column = table.column_named(name);
            let column = column
                .ok_or_else(|| error!(UNDEFINED_COLUMN, "column \"{name}\" named in key does not exist"))?
                .id;
            if columns.iter().any(|part| part.column == column) {
                bail!(DUPLICATE_COLUMN, "column \"{name}\" appears twice in a key constraint");
            }
            columns.push(KeyColumn { column, direction: Direction::default(), class: None });
        }
        let options = set_options(Vec::new(), &constraint.options)?;
        self.add_index(table.id, NewIndex { name: &constraint.conname, kind, columns, options })
            .await
            .map(drop)
    }

    /// `USING INDEX`.
    async fn adopt_index(&mut self, table: &Table, constraint: &Constraint, kind: IndexKind) -> Result<()> {
        refuse(&[(self.new_table.is_some(), "an existing index in CREATE TABLE")])?;
        let old = &constraint.indexname;
        let found = self.draft.relation_in(table.schema, old).and_then(|(_, id)| self.draft.index(id));
        let Some((owner, index)) = found else { bail!(UNDEFINED_OBJECT, "index \"{old}\" does not exist") };
        if owner.id != table.id || index.is_constraint() {
            bail!(
                OBJECT_NOT_IN_PREREQUISITE_STATE,
                "index \"{old}\" belongs to a constraint or to another table"
            );
        }
        let is_special = |part: &KeyColumn| part.direction != Direction::default() || part.class.is_some();
        if !index.is_unique() || index.columns.iter().any(is_special) {
            bail!(WRONG_OBJECT_TYPE, "\"{old}\" is not a unique index with the default sorting behavior");
        }
        let name = optional(&constraint.conname).unwrap_or(old).to_owned();
        let index = Index { name, kind, ..index.clone() };
        check_no_rule(table, &index.name)?;
        if index.name != *old {
            self.check_no_relation(table.schema, &index.name)?;
            let statement = "ALTER TABLE / ADD CONSTRAINT USING INDEX";
            self.notice(format!("{statement} will rename index \"{old}\" to \"{}\"", index.name), None);
        }
        if kind != IndexKind::PrimaryKey {
            return self.draft.edit_index(index.id, |old| *old = index);
        }
        check_no_primary_key(table)?;
        self.draft.discard(sql_catalog::keys::index_prefix(table, &index));
        self.draft.edit_table(table.id, |table| table.indexes.retain(|other| other.id != index.id))?;
        self.set_primary(table.id, index, None).await
    }

    async fn add_check(&mut self, table: &Table, constraint: &Constraint) -> Result<()> {
        let condition = sql_bind::check(required(&constraint.raw_expr)?, table, &self.scope())?;
        let used = used_columns(&condition, table);
        let only = if let [only] = used[..] { vec![&*only.name] } else { Vec::new() };
        let check = Check {
            name: rule_name(&self.draft, table, &constraint.conname, &only, "check")?,
            expression: self.stored_check(&condition, table)?,
            columns: used.iter().map(|column| column.id).collect(),
            validated: !constraint.skip_validation || self.new_table.is_some(),
            comment: None,
            id: self.new_ids(1).await?,
        };
        if check.validated {
            self.validate_check(table, &check).await?;
        }
        self.push_check(table.id, check)
    }

    pub fn push_check(&mut self, table: Oid, check: Check) -> Result<()> {
        self.draft.edit_table(table, |table| {
            table.checks.insert(table.checks.partition_point(|other| other.name < check.name), check);
        })
    }

    pub async fn validate_check(&mut self, table: &Table, check: &Check) -> Result<()> {
        // Writers would evaluate it too, and must see no effects of that.
        let is_volatile = is_volatile(&bind_check(check, table, &self.scope())?);
        if !is_volatile && self.take_build(table, Target::Check(check.clone())).await?.is_some() {
            return Ok(());
        }
        self.test_check(table, check, Scan::new(self, table)).await
    }

    pub async fn test_check(&mut self, table: &Table, check: &Check, mut scan: Scan<'_>) -> Result<()> {
        let scope = self.scope();
        let condition = bind_check(check, table, &scope)?;
        while let Some(row) = scan.next(self.transaction).await? {
            if let Value::Bool(false) = self.evaluate(&condition, &row, &scope).await? {
                let (check, name) = (&check.name, &table.name);
                return Err(error!(
                    CHECK_VIOLATION,
                    "check constraint \"{check}\" of relation \"{name}\" is violated by some row"
                )
                .in_table(&self.draft.schema(table.schema)?.name, name)
                .in_constraint(check));
            }
        }
        Ok(())
    }

    /// `VALIDATE CONSTRAINT`.
    pub async fn validate(&mut self, table: &Table, name: &str) -> Result<()> {
        if let Rule::Key(_) = rule_named(table, name)? {
            bail!(WRONG_OBJECT_TYPE, "cannot validate constraint \"{name}\" of relation \"{}\"", table.name);
        }
        if let Some(check) = table.checks.iter().find(|check| check.name == name && !check.validated) {
            self.validate_check(table, check).await?;
        }
        if let Some(key) = table.foreign_keys.iter().find(|key| key.name == name && !key.validated) {
            self.validate_foreign_key(table, key).await?;
        }
        self.draft.edit_table(table.id, |table| {
            table.checks.iter_mut().for_each(|check| check.validated |= check.name == name);
            table.foreign_keys.iter_mut().for_each(|key| key.validated |= key.name == name);
        })
    }

    /// Makes a column `NOT NULL`. The name of the constraint is made up if it is empty.
    pub async fn set_not_null(&mut self, table: Oid, id: ColumnId, name: &str, validate: bool) -> Result<()> {
        let table = self.table(table)?;
        let column = column(&table, id)?;
        if column.not_null && (name.is_empty() || column.not_null_name.as_deref() == Some(name)) {
            return Ok(());
        }
        if column.not_null && self.new_table.is_none() {
            bail!(
                OBJECT_NOT_IN_PREREQUISITE_STATE,
                "{} already has a not-null constraint",
                column_text(&table, column)
            );
        }
        let name = rule_name(&self.draft, &table, name, &[&column.name], "not_null")?;
        if validate {
            self.validate_not_null(&table, column).await?;
        }
        self.draft
            .edit_column(table.id, id, |column| (column.not_null, column.not_null_name) = (true, Some(name)))
    }

    pub async fn validate_not_null(&mut self, table: &Table, column: &Column) -> Result<()> {
        if self.take_build(table, Target::NotNull(column.id)).await?.is_some() {
            return Ok(());
        }
        self.test_not_null(table, column, Scan::new(self, table)).await
    }

    pub async fn test_not_null(&mut self, table: &Table, column: &Column, scan: Scan<'_>) -> Result<()> {
        let mut scan = scan.of_columns(vec![column.id]);
        while let Some(row) = scan.next(self.transaction).await? {
            if row.iter().any(Value::is_null) {
                return Err(self.null_violation(table, column)?);
            }
        }
        Ok(())
    }

    /// Returns the error for a column that is to be `NOT NULL`, but has a NULL.
    pub fn null_violation(&self, table: &Table, column: &Column) -> Result<Error> {
        Ok(error!(NOT_NULL_VIOLATION, "{} contains null values", column_text(table, column))
            .in_table(&self.draft.schema(table.schema)?.name, &table.name)
            .in_column(&column.name))
    }

    pub fn drop_not_null(&mut self, table: &Table, column: &Column) -> Result<()> {
        if let Some(ColumnDefault::Identity(..)) = column.default {
            bail!(SYNTAX_ERROR, "{} is an identity column", column_text(table, column));
        }
        if table.primary.columns.iter().any(|part| part.column == column.id) {
            bail!(INVALID_TABLE_DEFINITION, "column \"{}\" is in a primary key", column.name);
        }
        self.draft.edit_column(table.id, column.id, |column| {
            (column.not_null, column.not_null_name, column.not_null_comment) = (false, None, None);
        })
    }
}
