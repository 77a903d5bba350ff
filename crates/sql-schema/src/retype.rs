//! `ALTER COLUMN … TYPE`. Rows are only read if the type may narrow, and only written if a value changes.

use pg_query::NodeEnum as N;
use pg_query::protobuf::{ColumnDef, Node, NullTest, NullTestType};
use sql_catalog::{Column, ColumnDefault, ColumnId, Object, Table};
use sql_functions::cast::{Coercion, coercion};
use sql_ir::{Expr, Var};
use sql_types::text::quote_identifier;
use sql_types::{Error, Oid, Result, Scalar, Type, bail, error};

use crate::change::SchemaChange;
use crate::column::{check_column_type, column};
use crate::expression::{bind_check, used_columns, without_implicit_casts};
use crate::rows::{Reading, Scan};
use crate::syntax::{check_collation, malformed, required};
use crate::{constraint, expression, foreign_key, index, rows, sequence};

pub(crate) async fn retype(
    change: &mut SchemaChange<'_>,
    table: &Table,
    old: &Column,
    definition: &ColumnDef,
) -> Result<()> {
    let ty = sql_bind::type_name(required(&definition.type_name)?, &change.scope())?;
    check_column_type(&old.name, ty)?;
    definition.coll_clause.iter().try_for_each(|clause| check_collation(&clause.collname, ty))?;
    let position = table.position(old.id).ok_or_else(malformed)?;
    let itself = Expr::Var(Var(u32::try_from(position).map_err(Error::internal)?), old.ty);
    let source = match &definition.raw_default {
        Some(using) => bind_using(change, using, table, old, ty)?,
        None => itself.clone(),
    };
    // In PostgreSQL, all conversions of a statement see the row as it was before.
    let mut used = used_columns(&source, table).into_iter().chain([old]);
    if used.any(|column| change.is_retyped(column.id)) {
        return Err(Error::unsupported("using a column whose type the same statement has changed"));
    }
    change.note_retyped(old.id);
    if let Some(ColumnDefault::Identity(_, sequence)) = old.default {
        sequence::set_sequence_type(change, sequence, ty)?;
    }
    let Some(conversion) = assigned(source, ty) else {
        let (name, ty) = (&old.name, change.type_text(ty));
        return Err(error!(DATATYPE_MISMATCH, "column \"{name}\" cannot be cast automatically to type {ty}")
            .with_hint(format!("You might need to specify \"USING {}::{ty}\".", quote_identifier(name))));
    };
    check_no_view(change, table.id, old)?;
    set_type(change, table.id, old, ty)?;
    let keeps_values = only_widens(&conversion, &itself);
    adapt_constraints(change, table.id, old.id)?;
    if !keeps_values {
        if changes_a_value(change, table, position, &conversion).await? {
            rows::rewrite(change, table, Some((old.id, &conversion))).await?;
        }
        revalidate(change, table.id, old.id).await?;
    }
    Ok(())
}

fn bind_using(
    change: &SchemaChange<'_>,
    using: &Node,
    table: &Table,
    column: &Column,
    ty: Type,
) -> Result<Expr> {
    if let Some(N::AConst(_)) = using.node {
        return sql_bind::constant(using, &column.name, ty, &change.scope());
    }
    // The binder takes conditions on a row, so this makes one and takes it apart again.
    let (arg, nulltesttype) = (Some(Box::new(using.clone())), NullTestType::IsNull.into());
    let test = N::NullTest(Box::new(NullTest { arg, nulltesttype, ..NullTest::default() }));
    match sql_bind::check(&Node { node: Some(test) }, table, &change.scope())? {
        Expr::IsNull(value) => Ok(*value),
        _ => Err(Error::unsupported("this expression after USING")),
    }
}

fn check_no_view(change: &SchemaChange<'_>, table: Oid, column: &Column) -> Result<()> {
    for object in change.draft().users_of(table) {
        if let Object::View(view) = object
            && view.sources.iter().any(|source| source.id == table && source.used.contains(&column.id))
        {
            return Err(error!(
                FEATURE_NOT_SUPPORTED,
                "cannot alter type of a column used by a view or rule"
            )
            .with_detail(format!("View {} depends on column \"{}\".", view.name, column.name)));
        }
    }
    Ok(())
}

/// Changes the type in the descriptor, and that of the default.
fn set_type(change: &mut SchemaChange<'_>, table: Oid, old: &Column, ty: Type) -> Result<()> {
    let mut new = Column { ty, ..old.clone() };
    if !matches!(old.default, Some(ColumnDefault::Identity(..)))
        && let Some(default) = expression::bind_default(old, &change.scope())?
    {
        let Some(default) = assigned(without_implicit_casts(&default).clone(), ty) else {
            let (name, ty) = (&old.name, change.type_text(ty));
            bail!(
                DATATYPE_MISMATCH,
                "default for column \"{name}\" cannot be cast automatically to type {ty}"
            );
        };
        new.default = expression::stored_default(change, &default, &new)?;
    }
    change.draft_mut().edit_column(table, old.id, |column| *column = new)
}

/// Makes sure that the indexes and constraints of a column work with its new type.
fn adapt_constraints(change: &mut SchemaChange<'_>, table: Oid, id: ColumnId) -> Result<()> {
    let (table, scope) = (change.table(table)?, change.scope());
    let parts = table.all_indexes().flat_map(|index| &index.columns);
    parts
        .filter(|part| part.column == id)
        .try_for_each(|part| index::check_indexable(change, &table, part))?;
    for child in table.referenced_by.iter().chain([&table.id]) {
        let child = change.draft().table(*child)?;
        child.foreign_keys.iter().try_for_each(|key| foreign_key::check_key_types(change, child, key))?;
    }
    let mut checks = table.checks.clone();
    for check in checks.iter_mut().filter(|check| check.columns.contains(&id)) {
        check.expression = expression::stored_check(change, &bind_check(check, &table, &scope)?, &table)?;
    }
    change.draft_mut().edit_table(table.id, |table| table.checks = checks)
}

async fn changes_a_value(
    change: &mut SchemaChange<'_>,
    table: &Table,
    position: usize,
    conversion: &Expr,
) -> Result<bool> {
    if expression::is_volatile(conversion) {
        return Ok(true);
    }
    let (scope, mut scan) = (change.scope(), Scan::new(change, table));
    while let Some(row) = scan.next(change.transaction()).await? {
        let value = change.evaluate(conversion, &row, &scope).await?;
        if !row.get(position).is_some_and(|old| old.is_identical(&value)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Validates all constraints that concern a column.
async fn revalidate(change: &mut SchemaChange<'_>, table: Oid, id: ColumnId) -> Result<()> {
    let table = change.table(table)?;
    let column = column(&table, id)?;
    if column.not_null {
        constraint::validate_not_null(change, &table, column).await?;
    }
    for check in table.checks.iter().filter(|check| check.validated && check.columns.contains(&id)) {
        constraint::validate_check(change, &table, check, Reading::Tested).await?;
    }
    for key in table.foreign_keys.iter().filter(|key| key.validated && key.columns.contains(&id)) {
        foreign_key::validate_foreign_key(change, &table, key, Reading::Tested).await?;
    }
    for child in &table.referenced_by {
        let child = change.table(*child)?;
        for key in &child.foreign_keys {
            if key.validated && key.parent == table.id && key.parent_columns.contains(&id) {
                foreign_key::validate_foreign_key(change, &child, key, Reading::Tested).await?;
            }
        }
    }
    Ok(())
}

/// Returns a value with the cast that stores it in a column, if there is one.
pub(crate) fn assigned(value: Expr, ty: Type) -> Option<Expr> {
    if value.ty() == ty {
        return Some(value);
    }
    let allowed = value.ty().base() == ty.base() || coercion(value.ty(), ty)? <= Coercion::Assignment;
    allowed.then(|| Expr::Cast(Box::new(value), ty, Coercion::Assignment))
}

/// Returns whether an expression is a column with casts that accept all its values as they are.
fn only_widens(mut expr: &Expr, column: &Expr) -> bool {
    while let Expr::Cast(inner, ty, _) = expr
        && includes(*ty, inner.ty())
    {
        expr = inner;
    }
    expr == column
}

/// Returns whether each value of `narrow` is one of `wide`.
fn includes(wide: Type, narrow: Type) -> bool {
    use Scalar::{Int2, Int4, Int8, Numeric, Text, Time, Timestamp, TimestampTz, Varchar};
    let is_longer = wide.modifier < 0 || (0..=wide.modifier).contains(&narrow.modifier);
    wide.is_array == narrow.is_array
        && match (narrow.scalar, wide.scalar) {
            (Int2, Int4 | Int8) | (Int4, Int8) => true,
            (Text | Varchar, Text | Varchar) => is_longer,
            (from, to) if from != to => false,
            (Time | Timestamp | TimestampTz, _) => is_longer,
            // The low half of the modifier is the scale.
            (Numeric, _) => wide.modifier < 0 || is_longer && (wide.modifier ^ narrow.modifier) & 0xffff == 0,
            _ => wide.modifier < 0 || wide == narrow,
        }
}
