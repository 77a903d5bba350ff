//! The names of constraints, and those that are made up for objects without one.

use sql_catalog::{Catalog, ColumnId, Table};
use sql_types::{Error, Oid, Result, bail, error};

/// The length of the longest name, in bytes.
pub(crate) const MAX_NAME: usize = 63;

/// A constraint of a table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Rule {
    /// A primary key or unique constraint, by the id of its index.
    Key(Oid),
    Check(Oid),
    ForeignKey(Oid),
    NotNull(ColumnId),
}

fn rules(table: &Table) -> impl Iterator<Item = (&str, Rule)> {
    let keys = table.all_indexes().filter(|index| index.is_constraint());
    let not_null =
        table.columns.iter().filter_map(|it| Some((it.not_null_name.as_deref()?, Rule::NotNull(it.id))));
    (keys.map(|index| (&*index.name, Rule::Key(index.id))))
        .chain(table.checks.iter().map(|check| (&*check.name, Rule::Check(check.id))))
        .chain(table.foreign_keys.iter().map(|key| (&*key.name, Rule::ForeignKey(key.id))))
        .chain(not_null)
}

pub(crate) fn rule_named(table: &Table, name: &str) -> Result<Rule> {
    let rule = rules(table).find(|(other, _)| *other == name).map(|(_, rule)| rule);
    rule.ok_or_else(|| no_rule(&table.name, name))
}

pub(crate) fn no_rule(table: &str, name: &str) -> Error {
    error!(UNDEFINED_OBJECT, "constraint \"{name}\" of relation \"{table}\" does not exist")
}

pub(crate) fn check_no_rule(table: &Table, name: &str) -> Result<()> {
    if rules(table).any(|(other, _)| other == name) {
        bail!(DUPLICATE_OBJECT, "constraint \"{name}\" for relation \"{}\" already exists", table.name);
    }
    Ok(())
}

/// Returns whether any table of a schema has a constraint with this name.
pub(crate) fn has_rule(catalog: &Catalog, schema: Oid, name: &str) -> bool {
    !catalog.tables_with_constraint(schema, name).is_empty()
}

/// Returns the name for a new constraint without an index: the given one, or one that its schema does not have yet.
pub(crate) fn rule_name(
    catalog: &Catalog,
    table: &Table,
    given: &str,
    columns: &[&str],
    label: &str,
) -> Result<String> {
    if given.is_empty() {
        return Ok(choose(&table.name, columns, label, |name| has_rule(catalog, table.schema, name)));
    }
    check_no_rule(table, given).map(|()| given.to_owned())
}

/// Returns `table_columns_label`, shortened to fit, and with the lowest number after it that makes it free.
pub(crate) fn choose(table: &str, columns: &[&str], label: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let columns = columns.join("_");
    let (mut name, mut number) = (compose(table, &columns, label), 0_u64);
    while is_taken(&name) {
        number += 1;
        name = compose(table, &columns, &format!("{label}{number}"));
    }
    name
}

fn compose(table: &str, columns: &str, label: &str) -> String {
    let separator = if columns.is_empty() { "" } else { "_" };
    let available = MAX_NAME - label.len() - 1 - separator.len();
    // The longer part is cut first.
    let table_bytes = table.len().min(available.div_ceil(2).max(available.saturating_sub(columns.len())));
    let cut = |part: &str, bytes: usize| part[..part.floor_char_boundary(bytes)].to_owned();
    format!("{}{separator}{}_{label}", cut(table, table_bytes), cut(columns, available - table_bytes))
}
