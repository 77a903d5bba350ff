//! The functions that return objects as SQL.

use sql_catalog::Object;
use sql_functions::{Body, Call, Function, Slot};
use sql_types::{Oid, Result, Scalar, Type, Value, bail};

use super::{BOOL, INT4, OID, TEXT, null, oid, stable};
use crate::constraint::Constraint;
use crate::lookup::Lookup;
use crate::procedure::{Procedure, pseudo_type_name};
use crate::relation::{Relation, Source, column_name, index_definition, view_definition};
use crate::table::{Cell, NULL};

pub(super) static FUNCTIONS: &[Function] = &[
    stable("format_type", &[OID, INT4], TEXT, format_type).called_on_null(),
    stable("oidvectortypes", &[Slot::Is(Type::OIDVECTOR)], TEXT, type_names),
    stable("pg_get_expr", &[TEXT, OID], TEXT, expression),
    stable("pg_get_expr", &[TEXT, OID, BOOL], TEXT, expression),
    stable("pg_get_indexdef", &[OID], TEXT, index),
    stable("pg_get_indexdef", &[OID, INT4, BOOL], TEXT, index),
    stable("pg_get_constraintdef", &[OID], TEXT, constraint),
    stable("pg_get_constraintdef", &[OID, BOOL], TEXT, constraint),
    stable("pg_get_viewdef", &[OID], TEXT, view),
    stable("pg_get_viewdef", &[OID, BOOL], TEXT, view),
    stable("pg_get_viewdef", &[OID, INT4], TEXT, view),
    stable("pg_get_viewdef", &[TEXT], TEXT, view),
    stable("pg_get_viewdef", &[TEXT, BOOL], TEXT, view),
    stable("pg_get_ruledef", &[OID], TEXT, rule),
    stable("pg_get_ruledef", &[OID, BOOL], TEXT, rule),
    stable("pg_get_serial_sequence", &[TEXT, TEXT], TEXT, serial_sequence),
    stable("pg_get_function_result", &[OID], TEXT, function_result),
    stable("pg_get_function_arguments", &[OID], TEXT, function_arguments),
    stable("pg_get_function_identity_arguments", &[OID], TEXT, function_arguments),
    stable("pg_get_function_sqlbody", &[OID], TEXT, null),
    stable("pg_get_triggerdef", &[OID], TEXT, null),
    stable("pg_get_triggerdef", &[OID, BOOL], TEXT, null),
    stable("pg_get_partkeydef", &[OID], TEXT, null),
    stable("pg_get_partition_constraintdef", &[OID], TEXT, null),
    stable("pg_get_statisticsobjdef", &[OID], TEXT, null),
    stable("pg_get_statisticsobjdef_columns", &[OID], TEXT, null),
];

/// Returns whether the last argument asks for the pretty form.
fn is_pretty(arguments: &[Value]) -> bool {
    matches!(arguments.last(), Some(Value::Bool(true)))
}

fn type_name(lookup: Lookup<'_>, id: Oid) -> String {
    let relation = || Relation::with_id(lookup.catalog, id).filter(|relation| relation.has_row_type());
    (lookup.type_with_id(id).map(|ty| lookup.type_name(ty)))
        .or_else(|| Some(lookup.relation_name(relation()?)))
        .unwrap_or_else(|| pseudo_type_name(id).unwrap_or(if id == 0 { "-" } else { "???" }).to_owned())
}

fn type_names(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let name = |id| Ok(type_name(Lookup::of(call.environment), oid(id)?));
    Ok(Value::text(
        arguments[0].as_array()?.elements.iter().map(name).collect::<Result<Vec<_>>>()?.join(", "),
    ))
}

fn format_type(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    if arguments[0].is_null() {
        return Ok(NULL);
    }
    let (lookup, id) = (Lookup::of(call.environment), oid(&arguments[0])?);
    let modifier = arguments[1].as_int().ok().and_then(|modifier| i32::try_from(modifier).ok());
    Ok(Value::text(match (lookup.type_with_id(id), modifier) {
        (Some(ty), Some(modifier @ 0..)) => lookup.type_name(Type { modifier, ..ty }),
        // `character` would mean a length of 1.
        (Some(Type { scalar: Scalar::Bpchar, is_array, .. }), Some(_)) => {
            if is_array { "bpchar[]" } else { "bpchar" }.to_owned()
        }
        _ => type_name(lookup, id),
    }))
}

fn expression(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    Lookup::of(call.environment).expression(arguments[0].as_text()?, is_pretty(arguments)).map(Value::text)
}

/// Returns the definition of an index, or the column at a position other than 0.
fn index(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let lookup = Lookup::of(call.environment);
    let relation = Relation::with_id(lookup.catalog, oid(&arguments[0])?);
    let Some(Source::Index(table, index)) = relation.map(|relation| relation.source) else { return Ok(NULL) };
    Ok(Value::text(match arguments.get(1).map_or(Ok(0), Value::as_int)? {
        0 => index_definition(lookup, table, index, is_pretty(arguments)),
        position => {
            let key = usize::try_from(position - 1).ok().and_then(|position| index.columns.get(position));
            key.map(|key| column_name(table, key.column)).unwrap_or_default()
        }
    }))
}

fn constraint(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let lookup = Lookup::of(call.environment);
    let constraint = Constraint::with_id(lookup.catalog, oid(&arguments[0])?);
    Ok(constraint.map(|it| it.definition(lookup, is_pretty(arguments))).transpose()?.value())
}

fn view(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let lookup = Lookup::of(call.environment);
    let id = match &arguments[0] {
        Value::Text(name) => lookup.relation_named(name)?.id,
        id => oid(id)?,
    };
    Ok(match lookup.catalog.object(id) {
        Some(Object::View(view)) => view_definition(view).value(),
        _ => NULL,
    })
}

fn rule(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let lookup = Lookup::of(call.environment);
    let Some(Object::View(view)) = lookup.catalog.object(oid(&arguments[0])?) else { return Ok(NULL) };
    let name = lookup.qualify(view.schema, &view.name);
    Ok(format!("CREATE RULE \"_RETURN\" AS\n    ON SELECT TO {name} DO INSTEAD {}", view_definition(view))
        .value())
}

fn serial_sequence(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let lookup = Lookup::of(call.environment);
    let (relation, name) = (lookup.relation_named(arguments[0].as_text()?)?, arguments[1].as_text()?);
    let Some(column) = relation.attributes().into_iter().find(|column| column.name == name) else {
        bail!(UNDEFINED_COLUMN, "column \"{name}\" of relation \"{}\" does not exist", relation.name);
    };
    let owned =
        lookup.catalog.sequences_of(relation.id).filter(|it| it.owner == Some((relation.id, column.number)));
    // A column may own several, of which its default names one.
    let owned = owned.min_by_key(|sequence| column.sequence() != Some(sequence.id));
    Ok(owned.map(|sequence| lookup.qualify(sequence.schema, &sequence.name)).value())
}

fn function_result(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let result = Procedure::with_id(oid(&arguments[0])?).map(|procedure| {
        let is_set = procedure.function.is_some_and(|function| matches!(function.body, Body::Set(_)));
        let name = type_name(Lookup::of(call.environment), procedure.result);
        if is_set { format!("SETOF {name}") } else { name }
    });
    Ok(result.value())
}

fn function_arguments(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let parameters = Procedure::with_id(oid(&arguments[0])?).map(|procedure| {
        let names = procedure.parameters.iter().map(|&id| type_name(Lookup::of(call.environment), id));
        names.collect::<Vec<_>>().join(", ")
    });
    Ok(parameters.value())
}
