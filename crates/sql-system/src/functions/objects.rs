//! The functions that find objects, and their comments.

use sql_functions::{Body, Call, Function, Rows, Slot};
use sql_types::{Result, SqlState, Type, Value};

use super::{BOOL, INT4, NAME, OID, REGCLASS, TEXT, null, oid, record, stable};
use crate::lookup::Lookup;
use crate::namespace::parse_type;
use crate::procedure::Procedure;
use crate::relation::Relation;
use crate::selection::Selection;
use crate::table::{Cell, NULL, Scope};
use crate::tables::{COLLATIONS, Description, class};
use crate::type_info::OPERATOR_CLASSES;
use crate::{SystemTable, role};

/// Declares `_pg_expandarray` for one type of array, since the columns of a function cannot be polymorphic.
macro_rules! expand_array {
    ($array:expr, $element:expr) => {
        Function::new("_pg_expandarray", &[Slot::Is($array)], Slot::Is(Type::RECORD), Body::Set(expand_array))
            .with_columns(&[("x", $element), ("n", Type::INT4)])
    };
}

pub(super) static FUNCTIONS: &[Function] = &[
    stable("obj_description", &[OID], TEXT, object_description),
    stable("obj_description", &[OID, NAME], TEXT, object_description),
    stable("col_description", &[OID, INT4], TEXT, column_description),
    stable("shobj_description", &[OID, NAME], TEXT, |call, arguments| {
        let database = call.environment.catalog().database(oid(&arguments[0])?).ok();
        let is_meant = arguments[1].as_text()? == "pg_database";
        Ok(database.filter(|_| is_meant).and_then(|database| database.comment.as_ref()).value())
    }),
    stable("pg_table_is_visible", &[OID], BOOL, is_relation_visible),
    stable("pg_type_is_visible", &[OID], BOOL, is_type_visible),
    stable("pg_function_is_visible", &[OID], BOOL, |_, arguments| {
        Ok(Procedure::with_id(oid(&arguments[0])?).map(|_| true).value())
    }),
    stable("pg_collation_is_visible", &[OID], BOOL, |_, arguments| {
        let id = oid(&arguments[0])?;
        Ok(COLLATIONS.iter().any(|collation| collation.0 == id).then_some(true).value())
    }),
    stable("pg_opclass_is_visible", &[OID], BOOL, |_, arguments| {
        let id = oid(&arguments[0])?;
        Ok(OPERATOR_CLASSES.iter().any(|class| class.0 == id).then_some(true).value())
    }),
    stable("pg_statistics_obj_is_visible", &[OID], BOOL, null),
    stable("pg_get_userbyid", &[OID], NAME, |call, arguments| {
        let id = oid(&arguments[0])?;
        Ok(role::name(call.environment, id)
            .map_or_else(|| format!("unknown (OID={id})"), str::to_owned)
            .value())
    }),
    stable("to_regclass", &[TEXT], REGCLASS, find),
    stable("to_regtype", &[TEXT], Slot::Is(Type::REGTYPE), find),
    stable("to_regnamespace", &[TEXT], Slot::Is(Type::REGNAMESPACE), find),
    stable("to_regproc", &[TEXT], Slot::Is(Type::REGPROC), find),
    stable("to_regtypemod", &[TEXT], INT4, |call, arguments| {
        let ty = parse_type(Lookup::of(call.environment), arguments[0].as_text()?);
        null_if_missing(ty.map(|ty| ty.modifier.value()))
    }),
    stable("pg_typeof", &[Slot::Any], Slot::Is(Type::REGTYPE), |call, _| Ok(call.arguments[0].oid().value()))
        .called_on_null(),
    stable("pg_relation_is_publishable", &[REGCLASS], BOOL, |call, arguments| {
        let relation = Relation::with_id(call.environment.catalog(), oid(&arguments[0])?);
        Ok(relation.map(|relation| relation.table().is_some()).value())
    }),
    // No table is a partition.
    Function::new("pg_partition_ancestors", &[REGCLASS], REGCLASS, Body::Set(no_rows)).stable(),
    Function::new("pg_available_extensions", &[], Slot::Is(Type::RECORD), Body::Set(no_rows))
        .stable()
        .with_columns(&[("name", Type::NAME), ("default_version", Type::TEXT), ("comment", Type::TEXT)]),
    expand_array!(Type::INT2VECTOR, Type::INT2),
    expand_array!(Type::OIDVECTOR, Type::OID),
    expand_array!(Type::INT2.array(), Type::INT2),
    expand_array!(Type::INT4.array(), Type::INT4),
    expand_array!(Type::OID.array(), Type::OID),
    expand_array!(Type::TEXT.array(), Type::TEXT),
];

fn no_rows(_: Call<'_>, _: &[Value]) -> Result<Rows> {
    Ok(Box::new(std::iter::empty()))
}

fn object_description(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let id = oid(&arguments[0])?;
    let catalog = arguments.get(1).map(Value::as_text).transpose()?;
    let selection = Selection::of_id(call.environment.catalog(), id);
    let found = Description::all(Scope::new(call.environment).only(&selection)).find(
        |Description { object, .. }| {
            let is_in = |name| SystemTable::with_id(object.class).is_some_and(|table| table.name == name);
            object.id == id && object.column == 0 && catalog.is_none_or(is_in)
        },
    );
    Ok(found.map(|description| description.text).value())
}

fn column_description(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (id, column) = (oid(&arguments[0])?, arguments[1].as_int()?);
    let selection = Selection::of_id(call.environment.catalog(), id);
    let found = Description::all(Scope::new(call.environment).only(&selection)).find(
        |Description { object, .. }| {
            object.class == class::RELATION && object.id == id && i64::from(object.column) == column
        },
    );
    Ok(found.map(|description| description.text).value())
}

fn is_relation_visible(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let lookup = Lookup::of(call.environment);
    let relation = Relation::with_id(lookup.catalog, oid(&arguments[0])?);
    Ok(relation.map(|relation| lookup.is_relation_visible(relation)).value())
}

fn is_type_visible(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let lookup = Lookup::of(call.environment);
    match lookup.type_with_id(oid(&arguments[0])?) {
        Some(ty) => Ok(lookup.is_type_visible(ty).value()),
        None => is_relation_visible(call, arguments),
    }
}

/// Like a cast to the result, but NULL if there is no such object.
fn find(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    null_if_missing(sql_types::text::parse(arguments[0].as_text()?, call.result, call.environment.context()))
}

fn null_if_missing(result: Result<Value>) -> Result<Value> {
    result.or_else(|error| match error.state {
        SqlState::FEATURE_NOT_SUPPORTED | SqlState::SYNTAX_ERROR | SqlState::INVALID_PARAMETER_VALUE => {
            Err(error)
        }
        _ => Ok(NULL),
    })
}

/// Returns the elements of an array with their positions, from 1.
fn expand_array(call: Call<'_>, arguments: &[Value]) -> Result<Rows> {
    let columns = [("x", call.arguments[0].element().unwrap_or(Type::TEXT)), ("n", Type::INT4)];
    let numbered = arguments[0].clone().into_elements()?.zip(1..);
    Ok(Box::new(numbered.map(move |(element, number)| Ok(record(&columns, [element, Value::Int(number)])))))
}
