//! Indexes and constraints.

use sql_catalog::{Deferral, Index, IndexKind, Table};
use sql_types::Type;

use crate::constraint::{Constraint, Rule, spell};
use crate::relation::indexes;
use crate::table::{NULL, table, vector};
use crate::{SystemTable, type_info};

pub(in crate::tables) static TABLES: &[SystemTable] = &[
    table!("pg_index", 2610, |scope| for (table, index) in scope.tables().flat_map(indexes) => {
        indexrelid: OID = index.id,
        indrelid: OID = table.id,
        indnatts: INT2 = index.columns.len(),
        indnkeyatts: INT2 = index.columns.len(),
        indisunique: BOOL = index.is_unique(),
        indnullsnotdistinct: BOOL = false,
        indisprimary: BOOL = index.kind == IndexKind::PrimaryKey,
        indisexclusion: BOOL = false,
        indimmediate: BOOL = true,
        indisclustered: BOOL = false,
        indisvalid: BOOL = true,
        indcheckxmin: BOOL = false,
        indisready: BOOL = true,
        indislive: BOOL = true,
        indisreplident: BOOL = false,
        indkey: INT2VECTOR = vector(index.columns.iter().map(|key| key.column)),
        indcollation: OIDVECTOR = vector(key_types(table, index).map(type_info::collation)),
        indclass: OIDVECTOR = vector(index.columns.iter().zip(key_types(table, index)).map(|(key, ty)| {
            type_info::operator_class(ty, key.class)
        })),
        indoption: INT2VECTOR = vector(index.columns.iter().map(|key| {
            i16::from(key.direction.descending) | i16::from(key.direction.nulls_first) << 1
        })),
        indexprs: TEXT = NULL,
        indpred: TEXT = NULL,
    })
    .keyed_by(&["indexrelid", "indrelid"]),
    table!("pg_constraint", 2606, |scope| for (constraint, key) in Constraint::all(scope).map(|it| (it, it.foreign_key())) => {
        oid: OID = constraint.id(),
        conname: NAME = constraint.name(),
        connamespace: OID = constraint.table.schema,
        contype: CHAR = constraint.kind(),
        condeferrable: BOOL = constraint.deferral() != Deferral::NotDeferrable,
        condeferred: BOOL = constraint.deferral() == Deferral::InitiallyDeferred,
        conenforced: BOOL = true,
        convalidated: BOOL = constraint.is_validated(),
        conrelid: OID = constraint.table.id,
        contypid: OID = 0,
        conindid: OID = constraint.index().unwrap_or(0),
        conparentid: OID = 0,
        confrelid: OID = key.map_or(0, |key| key.parent),
        confupdtype: CHAR = key.map_or(' ', |key| spell(key.on_update).0),
        confdeltype: CHAR = key.map_or(' ', |key| spell(key.on_delete).0),
        confmatchtype: CHAR = key.map_or(' ', |key| if key.match_full { 'f' } else { 's' }),
        conislocal: BOOL = true,
        coninhcount: INT2 = 0,
        connoinherit: BOOL = constraint.index().is_some(),
        conperiod: BOOL = false,
        conkey: [INT2] = Some(constraint.columns()).filter(|columns| !columns.is_empty()),
        confkey: [INT2] = key.map(|key| key.parent_columns.clone()),
        conpfeqop: [OID] = NULL,
        conppeqop: [OID] = NULL,
        conffeqop: [OID] = NULL,
        confdelsetcols: [INT2] = NULL,
        conexclop: [OID] = NULL,
        conbin: TEXT = match constraint.rule { Rule::Check(check) => Some(&check.expression), _ => None },
    })
    .keyed_by(&["oid", "conrelid"])
    .named_by(&["conname"])
    .referring_by(&["confrelid"]),
];

fn key_types(table: &Table, index: &Index) -> impl Iterator<Item = Type> {
    index.columns.iter().filter_map(|key| Some(table.column(key.column)?.ty))
}
