//! Defaults and checks, which descriptors keep as text.

use std::collections::BTreeSet;
use std::sync::Arc;

use pg_query::NodeEnum as N;
use pg_query::protobuf::Node;
use sql_catalog::{Catalog, Check, Column, ColumnDefault, Object, Table};
use sql_functions::cast::Coercion;
use sql_functions::{Body, Environment, SequenceCall, Volatility};
use sql_ir::Expr;
use sql_types::{Error, Oid, Result, Type, Value};

use crate::change::SchemaChange;
use crate::print::print;
use crate::retype::assigned;
use crate::scope::Scope;

/// Returns the text to store for a check.
pub(crate) fn stored_check(change: &SchemaChange<'_>, condition: &Expr, table: &Table) -> Result<String> {
    let text = print(condition, &table.columns, change.draft(), change.session())?;
    // What cannot be bound again would make the table unusable.
    sql_bind::check(&parse(&text)?, table, &change.scope())?;
    Ok(text)
}

/// Returns what to store for a default. NULL needs nothing.
pub(crate) fn stored_default(
    change: &SchemaChange<'_>,
    default: &Expr,
    column: &Column,
) -> Result<Option<ColumnDefault>> {
    let default = without_implicit_casts(default);
    if matches!(default, Expr::Const(Value::Null, _)) && column.ty.modifier < 0 {
        return Ok(None);
    }
    if let Expr::Call(call) = default
        && let Body::Sequence(SequenceCall::Nextval) = call.function.body
        && let [Expr::Const(Value::Int(id), _)] = call.arguments[..]
        && let Some(id) = Oid::try_from(id).ok().filter(|id| change.draft().sequence(*id).is_ok())
        && matches!(column.ty, Type::INT2 | Type::INT4 | Type::INT8)
    {
        return Ok(Some(ColumnDefault::Sequence(id)));
    }
    let text = print(default, &[], change.draft(), change.session())?;
    sql_bind::constant(&parse(&text)?, &column.name, column.ty, &change.scope())?;
    Ok(Some(ColumnDefault::Expression(text)))
}

/// Returns the default of a column, with its type.
pub(crate) fn bind_default(column: &Column, scope: &Scope<'_>) -> Result<Option<Expr>> {
    Ok(match &column.default {
        None => None,
        Some(ColumnDefault::Expression(text)) => {
            Some(sql_bind::constant(&parse(text)?, &column.name, column.ty, scope)?)
        }
        Some(ColumnDefault::Sequence(id) | ColumnDefault::Identity(_, id)) => {
            let node = parse(&format!("nextval('{id}')"))?;
            assigned(sql_bind::constant(&node, &column.name, Type::INT8, scope)?, column.ty)
        }
    })
}

/// Brings the names in defaults and checks up to date, after something in the catalog `before` has been renamed.
pub(crate) fn reprint(change: &mut SchemaChange<'_>, before: &Catalog) -> Result<()> {
    let changed = change.draft().changed().filter_map(|id| before.object(id));
    let affected = changed.flat_map(|object| before.mentioning(object).into_iter().chain([object]));
    let ids = affected.map(Object::id).collect();
    reprint_tables(change, before, ids)
}

/// Like [`reprint`], for the tables among some objects.
pub(crate) fn reprint_tables(
    change: &mut SchemaChange<'_>,
    before: &Catalog,
    ids: BTreeSet<Oid>,
) -> Result<()> {
    let scope = change.scope_of(before);
    let is_stale =
        |text: &str| before.mentioned(text).into_iter().any(|id| is_renamed(id, before, change.draft()));
    let mut reprinted = Vec::new();
    for old in ids.into_iter().filter_map(|id| before.table(id).ok()) {
        let mut new = change.table(old.id)?;
        for (at, column) in old.columns.iter().enumerate() {
            if matches!(&column.default, Some(ColumnDefault::Expression(text)) if is_stale(text))
                && let Some(default) = bind_default(column, &scope)?
                && let Some(column) = Arc::make_mut(&mut new).columns.get_mut(at)
            {
                column.default = stored_default(change, &default, column)?;
            }
        }
        for (at, check) in new.checks.clone().iter().enumerate() {
            let is_column_renamed =
                |id: &_| old.column(*id).map(|it| &it.name) != new.column(*id).map(|it| &it.name);
            if check.columns.iter().any(is_column_renamed) || is_stale(&check.expression) {
                let text = stored_check(change, &bind_check(check, old, &scope)?, &new)?;
                Arc::make_mut(&mut new).checks[at].expression = text;
            }
        }
        if !Arc::ptr_eq(&new, change.draft().table(old.id)?) {
            reprinted.push(Object::Table(new));
        }
    }
    reprinted.into_iter().for_each(|table| change.draft_mut().put(table));
    Ok(())
}

/// Returns whether the name of an enum or a relation has changed, or that of its schema, or a label.
fn is_renamed(id: Oid, before: &Catalog, after: &Catalog) -> bool {
    let names = |catalog: &Catalog| {
        let (schema, name) = crate::lookup::place(catalog, id).ok()?;
        let labels = catalog.enumeration(id).ok().map(|ty| ty.labels.clone());
        Some((catalog.schema(schema).ok()?.name.clone(), name.to_owned(), labels))
    };
    names(before) != names(after)
}

pub(crate) fn bind_check(check: &Check, table: &Table, environment: &dyn Environment) -> Result<Expr> {
    sql_bind::check(&parse(&check.expression)?, table, environment)
}

fn parse(expression: &str) -> Result<Node> {
    if let Some(N::SelectStmt(mut select)) =
        sql_bind::parse(&format!("SELECT {expression}"))?.pop().and_then(|it| it.node.node)
        && let Some(N::ResTarget(target)) = select.target_list.pop().and_then(|target| target.node)
        && let Some(value) = target.val
    {
        return Ok(*value);
    }
    Err(Error::corrupt("a default or a check"))
}

/// Returns an expression without the casts that storing it in a column has added.
pub(crate) fn without_implicit_casts(mut expr: &Expr) -> &Expr {
    while let Expr::Cast(inner, _, Coercion::Implicit | Coercion::Assignment) = expr {
        expr = inner;
    }
    expr
}

/// Returns an expression and all that are below it.
fn descendants(expr: &Expr) -> impl Iterator<Item = &Expr> {
    let mut stack = vec![expr];
    std::iter::from_fn(move || {
        stack.pop().inspect(|next| match next {
            // In SQL, the array comes last.
            Expr::Quantified { array, test, .. } => stack.extend([&**test, &**array]),
            _ => stack.extend(next.children()),
        })
    })
}

pub(crate) fn is_volatile(expr: &Expr) -> bool {
    descendants(expr)
        .any(|it| matches!(it, Expr::Call(call) if call.function.volatility == Volatility::Volatile))
}

/// Returns the columns that a check uses, in the order in which it names them.
pub(crate) fn used_columns<'t>(condition: &Expr, table: &'t Table) -> Vec<&'t Column> {
    let mut positions = Vec::new();
    for expr in descendants(condition) {
        if let Expr::Var(var, _) = expr {
            positions.push(var.0 as usize);
        }
    }
    // The last operand was visited first.
    let mut seen = BTreeSet::new();
    positions.into_iter().rev().filter(|at| seen.insert(*at)).filter_map(|at| table.columns.get(at)).collect()
}
