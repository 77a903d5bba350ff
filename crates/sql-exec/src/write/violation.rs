//! The errors for rows that violate a constraint.

use sql_catalog::{Check, Column, ColumnId, Index, Privileges, Table};
use sql_functions::Environment;
use sql_types::{Error, Type, Value, error, text};

use super::project;
use super::references::Reference;

/// The values of a failing row are cut after this many bytes.
const SHOWN_BYTES: usize = 64;

pub(super) fn not_null(
    table: &Table,
    column: &Column,
    row: &[Value],
    environment: &dyn Environment,
) -> Error {
    let (name, relation) = (&column.name, &table.name);
    let error = error!(
        NOT_NULL_VIOLATION,
        "null value in column \"{name}\" of relation \"{relation}\" violates not-null constraint"
    );
    in_table(error, table, environment)
        .in_routine("ReportNotNullViolationError")
        .in_column(name)
        .with_detail(failing_row(table, row, environment))
}

pub(super) fn check(table: &Table, check: &Check, row: &[Value], environment: &dyn Environment) -> Error {
    let (name, relation) = (&check.name, &table.name);
    let error =
        error!(CHECK_VIOLATION, "new row for relation \"{relation}\" violates check constraint \"{name}\"");
    in_table(error, table, environment)
        .in_routine("ExecConstraints")
        .in_constraint(name)
        .with_detail(failing_row(table, row, environment))
}

pub(super) fn unique(table: &Table, index: &Index, row: &[Value], environment: &dyn Environment) -> Error {
    let columns = Vec::from_iter(index.columns.iter().map(|part| part.column));
    let key = key(table, &columns, &project(table, row, &columns), text::quote_identifier, environment);
    let error = error!(UNIQUE_VIOLATION, "duplicate key value violates unique constraint \"{}\"", index.name);
    in_table(error, table, environment)
        .in_routine("_bt_check_unique")
        .in_constraint(&index.name)
        .with_detail(format!("{key} already exists."))
}

pub(super) fn no_parent(reference: &Reference, values: &[Value], environment: &dyn Environment) -> Error {
    let (child, parent, name) = (&reference.child.name, &reference.parent.name, &reference.key().name);
    let detail = if values.iter().any(Value::is_null) {
        "MATCH FULL does not allow mixing of null and nonnull key values.".to_owned()
    } else {
        let key = key(&reference.child, &reference.key().columns, values, str::to_owned, environment);
        format!("{key} is not present in table \"{parent}\".")
    };
    let error = error!(
        FOREIGN_KEY_VIOLATION,
        "insert or update on table \"{child}\" violates foreign key constraint \"{name}\""
    );
    in_foreign_key(error, reference, environment).with_detail(detail)
}

pub(super) fn still_referenced(
    reference: &Reference,
    values: &[Value],
    environment: &dyn Environment,
) -> Error {
    let (child, parent, name) = (&reference.child.name, &reference.parent.name, &reference.key().name);
    let error = error!(
        FOREIGN_KEY_VIOLATION,
        "update or delete on table \"{parent}\" violates foreign key constraint \"{name}\" on table \"{child}\""
    );
    of_parent(error, "still referenced", reference, values, environment)
}

pub(super) fn restricted(reference: &Reference, values: &[Value], environment: &dyn Environment) -> Error {
    let (child, parent, name) = (&reference.child.name, &reference.parent.name, &reference.key().name);
    let error = error!(
        RESTRICT_VIOLATION,
        "update or delete on table \"{parent}\" violates RESTRICT setting of foreign key constraint \"{name}\" on \
         table \"{child}\""
    );
    of_parent(error, "referenced", reference, values, environment)
}

fn of_parent(
    error: Error,
    is: &str,
    reference: &Reference,
    values: &[Value],
    environment: &dyn Environment,
) -> Error {
    let key = key(&reference.parent, &reference.key().parent_columns, values, str::to_owned, environment);
    let detail = format!("{key} is {is} from table \"{}\".", reference.child.name);
    in_foreign_key(error, reference, environment).with_detail(detail)
}

fn in_foreign_key(error: Error, reference: &Reference, environment: &dyn Environment) -> Error {
    in_table(error, &reference.child, environment)
        .in_constraint(&reference.key().name)
        .in_routine("ri_ReportViolation")
}

fn in_table(error: Error, table: &Table, environment: &dyn Environment) -> Error {
    error.in_table(environment.catalog().schema(table.schema).map_or("", |schema| &schema.name), &table.name)
}

/// An error must not show values that the role cannot read.
fn may_show(table: &Table, environment: &dyn Environment) -> bool {
    environment.catalog().allows(environment.role(), table.id, Privileges::SELECT)
}

/// Returns a text such as `Key (a, b)=(1, 2)`.
fn key(
    table: &Table,
    columns: &[ColumnId],
    values: &[Value],
    spell: fn(&str) -> String,
    environment: &dyn Environment,
) -> String {
    if !may_show(table, environment) {
        return "Key".to_owned();
    }
    let columns = columns.iter().filter_map(|id| table.column(*id)).zip(values);
    let (names, values): (Vec<_>, Vec<_>) =
        columns.map(|(column, value)| (spell(&column.name), show(value, column.ty, environment))).unzip();
    format!("Key ({})=({})", names.join(", "), values.join(", "))
}

fn failing_row(table: &Table, row: &[Value], environment: &dyn Environment) -> String {
    if !may_show(table, environment) {
        return "The failing row is only shown to roles that may read the table.".to_owned();
    }
    let values = table.columns.iter().zip(row).map(|(column, value)| {
        let text = show(value, column.ty, environment);
        if text.len() <= SHOWN_BYTES {
            return text;
        }
        let end = (0..=SHOWN_BYTES).rfind(|end| text.is_char_boundary(*end)).unwrap_or(0);
        format!("{}...", &text[..end])
    });
    format!("Failing row contains ({}).", Vec::from_iter(values).join(", "))
}

fn show(value: &Value, ty: Type, environment: &dyn Environment) -> String {
    match value {
        Value::Null => "null".to_owned(),
        _ => text::format(value, ty, environment.context()).unwrap_or_else(|_| "?".to_owned()),
    }
}
