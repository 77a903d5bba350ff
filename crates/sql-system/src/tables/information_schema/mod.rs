//! The views of `information_schema` that have rows.

pub(super) mod constraints;
pub(super) mod relations;

use sql_types::Oid;

use crate::table::Scope;

fn yes_or_no(condition: bool) -> &'static str {
    if condition { "YES" } else { "NO" }
}

/// Returns whether the objects of a schema are listed, which those of other sessions are not.
fn is_listed(scope: Scope<'_>, schema: Oid) -> bool {
    !scope.lookup().is_of_other_session(schema)
}
