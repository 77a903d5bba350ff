//! The views that list relations by name.

use crate::relation::{Relation, Source, index_definition, indexes, view_definition};
use crate::table::{NULL, objects, table};
use crate::{SystemTable, role};

pub(in crate::tables) static TABLES: &[SystemTable] = &[
    table!("pg_tables", 12033, |scope| for table in Relation::all(scope).filter(|it| it.kind() == 'r') => {
        schemaname: NAME = scope.schema_name(table.schema)?,
        tablename: NAME = table.name,
        tableowner: NAME = role::owner_name(scope.environment, table.id),
        tablespace: NAME = NULL,
        hasindexes: BOOL = table.has_indexes(),
        hasrules: BOOL = false,
        hastriggers: BOOL = table.has_triggers(),
        rowsecurity: BOOL = false,
    })
    .named_by(&["tablename"]),
    table!("pg_views", 12028, |scope| for view in Relation::all(scope).filter(|it| it.kind() == 'v') => {
        schemaname: NAME = scope.schema_name(view.schema)?,
        viewname: NAME = view.name,
        viewowner: NAME = role::owner_name(scope.environment, view.id),
        definition: TEXT = match view.source { Source::View(view) => Some(view_definition(view)), _ => None },
    })
    .named_by(&["viewname"]),
    table!("pg_matviews", 12038, |scope| for view in objects!(scope, View).filter(|it| it.table.is_some()) => {
        schemaname: NAME = scope.schema_name(view.schema)?,
        matviewname: NAME = &view.name,
        matviewowner: NAME = role::owner_name(scope.environment, view.id),
        tablespace: NAME = NULL,
        hasindexes: BOOL = false,
        ispopulated: BOOL = true,
        definition: TEXT = view_definition(view),
    })
    .named_by(&["matviewname"]),
    table!("pg_indexes", 12043, |scope| for (table, index) in scope.tables().flat_map(indexes) => {
        schemaname: NAME = scope.schema_name(table.schema)?,
        tablename: NAME = &table.name,
        indexname: NAME = &index.name,
        tablespace: NAME = NULL,
        indexdef: TEXT = index_definition(scope.lookup(), table, index, false),
    })
    .named_by(&["indexname", "tablename"]),
    table!("pg_sequences", 12048, |scope| for sequence in objects!(scope, Sequence) => {
        schemaname: NAME = scope.schema_name(sequence.schema)?,
        sequencename: NAME = &sequence.name,
        sequenceowner: NAME = role::owner_name(scope.environment, sequence.id),
        data_type: REGTYPE = sequence.ty.oid(),
        start_value: INT8 = sequence.start,
        min_value: INT8 = sequence.min,
        max_value: INT8 = sequence.max,
        increment_by: INT8 = sequence.increment,
        cycle: BOOL = sequence.cycle,
        cache_size: INT8 = sequence.cache,
        // The value is not in the catalog. PostgreSQL also has NULL for users who may not read it.
        last_value: INT8 = NULL,
    })
    .named_by(&["sequencename"]),
];
