//! Creates and alters enums.

use std::collections::BTreeSet;
use std::sync::Arc;

use pg_query::protobuf::{AlterEnumStmt, CreateEnumStmt};
use sql_catalog::{Catalog, Enum, Object, Target, View};
use sql_types::text::quote_literal;
use sql_types::{Label, Oid, Result, Scalar, bail, error};

use crate::change::SchemaChange;
use crate::naming::MAX_NAME;
use crate::syntax::{optional, range_var, refuse, strings};
use crate::{expression, lookup, owner};

pub(crate) async fn create_enum(change: &mut SchemaChange<'_>, statement: &CreateEnumStmt) -> Result<()> {
    let relation = range_var(&strings(&statement.type_name)?)?;
    let (schema, name) = (lookup::schema_for(change, &relation).await?, relation.relname);
    // A permanent table could use it, and would lose columns when the session ends.
    refuse(&[(lookup::is_temporary(change, schema), "a temporary type")])?;
    lookup::check_no_type(change, schema, &name)?;
    let (mut labels, mut seen) = (Vec::new(), BTreeSet::new());
    for (label, order) in strings(&statement.vals)?.into_iter().zip(1_u32..) {
        check_label(label)?;
        if !seen.insert(label) {
            bail!(UNIQUE_VIOLATION, "enum label \"{label}\" used more than once");
        }
        labels.push(Arc::new(Label { name: label.to_owned(), order: order.into() }));
    }
    let (id, access) = (change.new_ids(2).await?, owner::new_access(change));
    change.draft_mut().put(Object::Enum(Arc::new(Enum { id, schema, name, labels, comment: None, access })));
    Ok(())
}

pub(crate) fn alter_enum(change: &mut SchemaChange<'_>, statement: &AlterEnumStmt) -> Result<()> {
    let id = lookup::enum_named(change, &strings(&statement.type_name)?)?;
    let (labels, name) = (change.draft().enumeration(id)?.labels.clone(), statement.new_val.clone());
    check_label(&name)?;
    let position = |name: &str| {
        let position = labels.iter().position(|label| label.name == name);
        position.ok_or_else(|| error!(INVALID_PARAMETER_VALUE, "\"{name}\" is not an existing enum label"))
    };
    let (renames, has_neighbor) = enum_clauses(change, statement);
    let renamed = renames.then(|| position(&statement.old_val)).transpose()?;
    if position(&name).is_ok() {
        let error = error!(DUPLICATE_OBJECT, "enum label \"{name}\" already exists");
        return change.skip_or_fail(statement.skip_if_new_val_exists, error);
    }
    if let Some(at) = renamed {
        let is_spelled = !views_spelling(change.draft(), id, &statement.old_val).is_empty();
        refuse(&[(is_spelled, "renaming an enum label that a view may use")])?;
        let before = Catalog::clone(change.draft());
        change
            .draft_mut()
            .edit_enum(id, |ty| ty.labels[at] = Arc::new(Label { name, order: labels[at].order }))?;
        // Their text may spell the label, and so mean something else from now on.
        for (table, _) in before.builds() {
            change.draft_mut().cancel_builds(table.id, |build| {
                matches!(build.target, Target::View(_) | Target::Check(_))
            })?;
        }
        return expression::reprint(change, &before);
    }
    let mut at = labels.len();
    if has_neighbor {
        at = position(&statement.new_val_neighbor)? + usize::from(statement.new_val_is_after);
    }
    let (lower, higher) = labels.split_at(at);
    let order = between(lower.last().map(|label| label.order), higher.first().map(|label| label.order))?;
    change.draft_mut().edit_enum(id, |ty| ty.labels.insert(at, Arc::new(Label { name, order })))
}

/// Returns whether the statement says `RENAME VALUE`, and whether it says `BEFORE` or `AFTER`. The parse tree does
/// not tell an empty label from none, but both forms have a second string.
fn enum_clauses(change: &SchemaChange<'_>, statement: &AlterEnumStmt) -> (bool, bool) {
    use pg_query::protobuf::Token;
    if optional(&statement.old_val).or(optional(&statement.new_val_neighbor)).is_some() {
        return (!statement.old_val.is_empty(), statement.old_val.is_empty());
    }
    let tokens = sql_bind::tokens(change.request().text).unwrap_or_default();
    let after_label = tokens.iter().map(|it| it.token()).skip_while(|token| *token != Token::Sconst);
    let after_label: Vec<Token> = after_label.collect();
    let has = |token| after_label.contains(&token);
    (has(Token::To), has(Token::Before) || has(Token::After))
}

fn check_label(label: &str) -> Result<()> {
    if label.len() > MAX_NAME {
        return Err(error!(INVALID_NAME, "invalid enum label \"{label}\"")
            .with_detail(format!("Labels must be {MAX_NAME} bytes or less.")));
    }
    Ok(())
}

/// Returns the order for a new label between its neighbors.
fn between(lower: Option<f64>, higher: Option<f64>) -> Result<f64> {
    let (Some(lower), Some(higher)) = (lower, higher) else {
        return Ok(lower
            .map(|order| order.floor() + 1.0)
            .or(higher.map(|order| order.ceil() - 1.0))
            .unwrap_or(1.0));
    };
    // A number with few decimals comes back from the JSON of a descriptor exactly.
    let middle = (f64::midpoint(lower, higher) * 1e9).round() / 1e9;
    if middle <= lower || middle >= higher {
        bail!(PROGRAM_LIMIT_EXCEEDED, "too many enum labels were inserted at this place");
    }
    Ok(middle)
}

/// Returns the views whose text may have a label of an enum.
pub(crate) fn views_spelling(catalog: &Catalog, ty: Oid, label: &str) -> Vec<Oid> {
    let users = catalog.users_of(ty).flat_map(|user| catalog.users_of(user.id()).chain([user]));
    let spells = |it: &&Object| matches!(it, Object::View(view) if may_spell(catalog, view, ty, label));
    users.filter(spells).map(Object::id).collect()
}

/// Returns whether the text of a view may have a label of an enum, alone or in an array.
fn may_spell(catalog: &Catalog, view: &View, ty: Oid, label: &str) -> bool {
    let is_it = |scalar| scalar == Scalar::Enum(ty);
    let sees_type = view.types.iter().any(|(_, id)| *id == ty)
        || view.sources.iter().any(|source| match catalog.object(source.id) {
            Some(Object::Table(table)) => table.columns.iter().any(|column| is_it(column.ty.scalar)),
            Some(Object::View(inner)) => inner.columns.iter().any(|column| is_it(column.ty.scalar)),
            _ => false,
        });
    let is_hidden = view.query.contains(['{', '$', '\\']);
    sees_type && (is_hidden || view.query.contains(&quote_literal(label)))
}
