//! Relations and their columns.

use sql_catalog::{Identity, Table};
use sql_types::Type;

use super::{BTREE, HEAP};
use crate::relation::{Attribute, Relation, Source, view_definition};
use crate::table::{NULL, objects, table};
use crate::{SystemTable, role, type_info};

pub(in crate::tables) static TABLES: &[SystemTable] = &[
    table!("pg_class", 1259, |scope| for relation in Relation::all(scope) => {
        oid: OID = relation.id,
        relname: NAME = relation.name,
        relnamespace: OID = relation.schema,
        reltype: OID = if relation.has_row_type() { relation.id } else { 0 },
        reloftype: OID = 0,
        relowner: OID = role::owner(scope.catalog, relation.id),
        relam: OID = match relation.kind() { 'r' | 'm' => HEAP, 'i' => BTREE, _ => 0 },
        relfilenode: OID = if relation.kind() == 'v' { 0 } else { relation.id },
        reltablespace: OID = 0,
        relpages: INT4 = 0,
        // This says that the rows have never been counted.
        reltuples: FLOAT4 = -1_f32,
        relallvisible: INT4 = 0,
        relallfrozen: INT4 = 0,
        reltoastrelid: OID = 0,
        relhasindex: BOOL = relation.has_indexes(),
        relisshared: BOOL = false,
        relpersistence: CHAR = relation.persistence(scope.catalog),
        relkind: CHAR = relation.kind(),
        relnatts: INT2 = relation.table().map_or_else(|| relation.attributes().len(), columns_ever),
        relchecks: INT2 = relation.table().map_or(0, |table| table.checks.len()),
        relhasrules: BOOL = matches!(relation.kind(), 'v' | 'm'),
        relhastriggers: BOOL = relation.has_triggers(),
        relhassubclass: BOOL = false,
        relrowsecurity: BOOL = false,
        relforcerowsecurity: BOOL = false,
        relispopulated: BOOL = true,
        relreplident: CHAR = if relation.table().is_some() { 'd' } else { 'n' },
        relispartition: BOOL = false,
        relrewrite: OID = 0,
        relfrozenxid: OID = 0,
        relminmxid: OID = 0,
        relacl: [TEXT] = role::acl(scope.environment, relation.id),
        reloptions: [TEXT] = Some(relation.options().to_vec()).filter(|options| !options.is_empty()),
        relpartbound: TEXT = NULL,
    })
    .keyed_by(&["oid"])
    .named_by(&["relname"]),
    table!("pg_attribute", 1249, |scope| for (relation, column, is_dropped) in Relation::all(scope).flat_map(columns) => {
        attrelid: OID = relation.id,
        attname: NAME = match is_dropped {
            true => format!("........pg.dropped.{}........", column.number),
            false => column.name.to_owned(),
        },
        atttypid: OID = if is_dropped { 0 } else { column.ty.oid() },
        attlen: INT2 = column.ty.length(),
        attnum: INT2 = column.number,
        atttypmod: INT4 = column.ty.modifier,
        attndims: INT2 = i16::from(column.ty.is_array && matches!(relation.source, Source::Table(_))),
        attbyval: BOOL = type_info::is_by_value(column.ty),
        attalign: CHAR = type_info::alignment(column.ty),
        attstorage: CHAR = type_info::storage(column.ty),
        attcompression: CHAR = "",
        attnotnull: BOOL = column.not_null,
        atthasdef: BOOL = column.has_default(),
        atthasmissing: BOOL = column.has_missing,
        attidentity: CHAR = match column.identity() {
            Some((Identity::Always, _)) => "a",
            Some((Identity::ByDefault, _)) => "d",
            None => "",
        },
        attgenerated: CHAR = "",
        attisdropped: BOOL = is_dropped,
        attislocal: BOOL = true,
        attinhcount: INT2 = 0,
        attcollation: OID = type_info::collation(column.ty),
        attstattarget: INT2 = NULL,
        attacl: [TEXT] = NULL,
        attoptions: [TEXT] = NULL,
        attfdwoptions: [TEXT] = NULL,
        attmissingval: [TEXT] = NULL,
    })
    .keyed_by(&["attrelid"]),
    table!("pg_attrdef", 2604, |scope| for (table, column) in scope.tables().flat_map(|table| {
        table.columns.iter().filter(|column| Attribute::of(column).has_default()).map(move |column| (table, column))
    }) => {
        oid: OID = column.oid,
        adrelid: OID = table.id,
        adnum: INT2 = column.id,
        adbin: TEXT = Attribute::of(column).default_text(scope.lookup()),
    })
    .keyed_by(&["oid", "adrelid"]),
    table!("pg_sequence", 2224, |scope| for sequence in objects!(scope, Sequence) => {
        seqrelid: OID = sequence.id,
        seqtypid: OID = sequence.ty.oid(),
        seqstart: INT8 = sequence.start,
        seqincrement: INT8 = sequence.increment,
        seqmax: INT8 = sequence.max,
        seqmin: INT8 = sequence.min,
        seqcache: INT8 = sequence.cache,
        seqcycle: BOOL = sequence.cycle,
    })
    .keyed_by(&["seqrelid"]),
    // PostgreSQL keeps the query of a view as a rule.
    table!("pg_rewrite", 2618, |scope| for view in objects!(scope, View) => {
        oid: OID = view.id,
        rulename: NAME = "_RETURN",
        ev_class: OID = view.id,
        ev_type: CHAR = '1',
        ev_enabled: CHAR = 'O',
        is_instead: BOOL = true,
        ev_qual: TEXT = "<>",
        ev_action: TEXT = view_definition(view),
    })
    .keyed_by(&["oid", "ev_class"]),
];

/// Returns the number of columns, with those that were dropped.
fn columns_ever(table: &Table) -> usize {
    usize::from(table.next_column).saturating_sub(1)
}

/// Returns all columns of a relation, and whether each was dropped.
fn columns(relation: Relation<'_>) -> impl Iterator<Item = (Relation<'_>, Attribute<'_>, bool)> {
    let live = relation.attributes();
    let end = relation.table().map_or(0, |table| table.next_column);
    let dropped: Vec<_> = (1..end)
        .filter(|number| live.binary_search_by_key(number, |column| column.number).is_err())
        .map(|number| (relation, Attribute::new(number, "", Type::INT4), true))
        .collect();
    live.into_iter().map(move |column| (relation, column, false)).chain(dropped)
}
