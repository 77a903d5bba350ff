//! The functions about where things are stored, and about sizes. The gateway does not know how large anything is, and
//! says so with NULL, since listings such as psql's `\d+` ask for sizes among other things.

use sql_catalog::keys;
use sql_functions::{Call, Function, Slot};
use sql_types::{Error, Result, Type, Value, error};

use super::{INT8, NAME, OID, REGCLASS, TEXT, null, oid, stable};
use crate::relation::Relation;

pub(super) static FUNCTIONS: &[Function] = &[
    stable("pg_relation_size", &[REGCLASS], INT8, null),
    stable("pg_relation_size", &[REGCLASS, TEXT], INT8, null),
    stable("pg_table_size", &[REGCLASS], INT8, null),
    stable("pg_indexes_size", &[REGCLASS], INT8, null),
    stable("pg_total_relation_size", &[REGCLASS], INT8, null),
    stable("pg_database_size", &[NAME], INT8, null),
    stable("pg_database_size", &[OID], INT8, null),
    stable("pg_tablespace_size", &[OID], INT8, null),
    stable("pg_tablespace_location", &[OID], TEXT, |_, _| Ok(Value::text(""))),
    Function::scalar("pg_size_pretty", &[INT8], TEXT, size_pretty),
    Function::scalar("pg_size_pretty", &[Slot::Is(Type::NUMERIC)], TEXT, size_pretty),
    stable("kv_prefix", &[REGCLASS], TEXT, prefix),
];

/// Returns what the keys of a table, its indexes and its materialized views begin with, in hexadecimal digits. That
/// follows from its id, which anybody may see and which lasts as long as the table. Longer prefixes do not last.
fn prefix(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let Some(relation) = Relation::with_id(call.environment.catalog(), oid(&arguments[0])?) else {
        return Ok(Value::Null);
    };
    let table = relation.table().ok_or_else(|| {
        error!(WRONG_OBJECT_TYPE, "\"{}\" has no prefix of its own", relation.name)
            .with_hint("Name a table. Its prefix also covers its indexes and materialized views.")
    })?;
    let digits = keys::table_prefix(table.id).into_iter().map(|byte| format!("{byte:02x}"));
    Ok(Value::text(digits.collect::<Vec<_>>().concat()))
}

/// Returns a size in the smallest unit in which it is below 10,240.
fn size_pretty(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let text = sql_types::text::format(&arguments[0], call.arguments[0], call.environment.context())?;
    let Ok(bytes) = text.parse::<i128>() else {
        return Err(Error::unsupported(format!("the size {text}")));
    };
    let (mut size, mut unit) = (bytes.unsigned_abs(), "bytes");
    for (shift, larger) in [(10, "kB"), (20, "MB"), (30, "GB"), (40, "TB"), (50, "PB")] {
        if size < 10_240 {
            break;
        }
        (size, unit) = ((bytes.unsigned_abs() >> (shift - 1)).div_ceil(2), larger);
    }
    Ok(Value::text(format!("{}{size} {unit}", if bytes < 0 { "-" } else { "" })))
}
