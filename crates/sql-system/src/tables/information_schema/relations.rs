//! Schemas, relations and columns.

use sql_catalog::{Identity, PG_CATALOG, Sequence};
use sql_types::{NoNames, Oid, Scalar, Type};

use super::{is_listed, yes_or_no};
use crate::relation::{Attribute, Relation, Source, is_identity, view_definition};
use crate::table::{NULL, Scope, objects, table};
use crate::{SystemTable, role};

pub(in crate::tables) static TABLES: &[SystemTable] = &[
    table!("schemata", 13502, |scope| for schema in objects!(scope, Schema) => {
        catalog_name: NAME = scope.database(),
        schema_name: NAME = &schema.name,
        schema_owner: NAME = role::owner_name(scope.environment, schema.id),
        default_character_set_catalog: NAME = NULL,
        default_character_set_schema: NAME = NULL,
        default_character_set_name: NAME = NULL,
        sql_path: VARCHAR = NULL,
    })
    .named_by(&["schema_name"]),
    table!("tables", 13545, |scope| for table in tables(scope) => {
        table_catalog: NAME = scope.database(),
        table_schema: NAME = scope.schema_name(table.schema)?,
        table_name: NAME = table.name,
        table_type: VARCHAR = match table.kind() {
            _ if scope.lookup().path.temporary == Some(table.schema) => "LOCAL TEMPORARY",
            'v' => "VIEW",
            _ => "BASE TABLE",
        },
        self_referencing_column_name: NAME = NULL,
        reference_generation: VARCHAR = NULL,
        user_defined_type_catalog: NAME = NULL,
        user_defined_type_schema: NAME = NULL,
        user_defined_type_name: NAME = NULL,
        is_insertable_into: YES_OR_NO = yes_or_no(table.table().is_some()),
        is_typed: YES_OR_NO = "NO",
        commit_action: VARCHAR = NULL,
    })
    .named_by(&["table_name"]),
    table!("views", 13603, |scope| for view in tables(scope).filter(|it| it.kind() == 'v') => {
        table_catalog: NAME = scope.database(),
        table_schema: NAME = scope.schema_name(view.schema)?,
        table_name: NAME = view.name,
        view_definition: VARCHAR = match view.source { Source::View(view) => Some(view_definition(view)), _ => None },
        check_option: VARCHAR = "NONE",
        is_updatable: YES_OR_NO = "NO",
        is_insertable_into: YES_OR_NO = "NO",
        is_trigger_updatable: YES_OR_NO = "NO",
        is_trigger_deletable: YES_OR_NO = "NO",
        is_trigger_insertable_into: YES_OR_NO = "NO",
    })
    .named_by(&["table_name"]),
    table!("columns", 13416, |scope| for (table, column, identity) in columns(scope) => {
        table_catalog: NAME = scope.database(),
        table_schema: NAME = scope.schema_name(table.schema)?,
        table_name: NAME = table.name,
        column_name: NAME = column.name,
        ordinal_position: INT4 = column.number,
        column_default: VARCHAR = column.default_text(scope.lookup()),
        is_nullable: YES_OR_NO = yes_or_no(!column.not_null),
        data_type: VARCHAR = data_type(column.ty),
        character_maximum_length: INT4 = maximum_length(column.ty),
        character_octet_length: INT4 = octet_length(column.ty),
        numeric_precision: INT4 = Digits::of(column.ty).precision,
        numeric_precision_radix: INT4 = Digits::of(column.ty).radix,
        numeric_scale: INT4 = Digits::of(column.ty).scale,
        datetime_precision: INT4 = datetime_precision(column.ty),
        interval_type: VARCHAR = interval_fields(column.ty),
        interval_precision: INT4 = NULL,
        character_set_catalog: NAME = NULL,
        character_set_schema: NAME = NULL,
        character_set_name: NAME = NULL,
        collation_catalog: NAME = (column.ty.scalar == Scalar::Name).then(|| scope.database()),
        collation_schema: NAME = (column.ty.scalar == Scalar::Name).then_some("pg_catalog"),
        collation_name: NAME = (column.ty.scalar == Scalar::Name).then_some("C"),
        domain_catalog: NAME = NULL,
        domain_schema: NAME = NULL,
        domain_name: NAME = NULL,
        udt_catalog: NAME = scope.database(),
        udt_schema: NAME = scope.schema_name(schema_of_type(scope, column.ty))?,
        udt_name: NAME = column.ty.name(scope.environment.context().names),
        scope_catalog: NAME = NULL,
        scope_schema: NAME = NULL,
        scope_name: NAME = NULL,
        maximum_cardinality: INT4 = NULL,
        dtd_identifier: NAME = column.number.to_string(),
        is_self_referencing: YES_OR_NO = "NO",
        is_identity: YES_OR_NO = yes_or_no(identity.is_some()),
        identity_generation: VARCHAR = column.identity().map(|(identity, _)| match identity {
            Identity::Always => "ALWAYS",
            Identity::ByDefault => "BY DEFAULT",
        }),
        identity_start: VARCHAR = identity.map(|sequence| sequence.start.to_string()),
        identity_increment: VARCHAR = identity.map(|sequence| sequence.increment.to_string()),
        identity_maximum: VARCHAR = identity.map(|sequence| sequence.max.to_string()),
        identity_minimum: VARCHAR = identity.map(|sequence| sequence.min.to_string()),
        identity_cycle: YES_OR_NO = yes_or_no(identity.is_some_and(|sequence| sequence.cycle)),
        is_generated: VARCHAR = "NEVER",
        generation_expression: VARCHAR = NULL,
        is_updatable: YES_OR_NO = yes_or_no(table.table().is_some()),
    })
    .named_by(&["table_name"]),
    table!("sequences", 13506, |scope| for sequence in objects!(scope, Sequence).filter(|sequence| {
        is_listed(scope, sequence.schema) && !is_identity(scope.catalog, sequence)
    }) => {
        sequence_catalog: NAME = scope.database(),
        sequence_schema: NAME = scope.schema_name(sequence.schema)?,
        sequence_name: NAME = &sequence.name,
        data_type: VARCHAR = data_type(sequence.ty),
        numeric_precision: INT4 = Digits::of(sequence.ty).precision,
        numeric_precision_radix: INT4 = 2,
        numeric_scale: INT4 = 0,
        start_value: VARCHAR = sequence.start.to_string(),
        minimum_value: VARCHAR = sequence.min.to_string(),
        maximum_value: VARCHAR = sequence.max.to_string(),
        increment: VARCHAR = sequence.increment.to_string(),
        cycle_option: YES_OR_NO = yes_or_no(sequence.cycle),
    })
    .named_by(&["sequence_name"]),
];

/// Returns the tables and views.
fn tables(scope: Scope<'_>) -> impl Iterator<Item = Relation<'_>> {
    Relation::all(scope)
        .filter(move |relation| matches!(relation.kind(), 'r' | 'v') && is_listed(scope, relation.schema))
}

/// Returns their columns, with the sequences of identity columns.
fn columns(scope: Scope<'_>) -> impl Iterator<Item = (Relation<'_>, Attribute<'_>, Option<&Sequence>)> {
    tables(scope).flat_map(move |table| {
        table.attributes().into_iter().map(move |column| {
            let sequence = column.identity().and_then(|(_, id)| scope.catalog.sequence(id).ok());
            (table, column, sequence.map(|sequence| &**sequence))
        })
    })
}

fn schema_of_type(scope: Scope<'_>, ty: Type) -> Oid {
    let Scalar::Enum(id) = ty.scalar else { return PG_CATALOG };
    scope.lookup().enumeration(id).map_or(PG_CATALOG, |ty| ty.schema)
}

fn data_type(ty: Type) -> String {
    match ty.scalar {
        _ if ty.element().is_some() => "ARRAY".to_owned(),
        Scalar::Enum(_) => "USER-DEFINED".to_owned(),
        _ => ty.base().describe(&NoNames),
    }
}

/// Returns the number in the modifier of a string or of a `numeric`, which is stored with 4 added.
fn declared(ty: Type) -> Option<i32> {
    (ty.modifier >= 4).then(|| ty.modifier - 4)
}

fn maximum_length(ty: Type) -> Option<i32> {
    declared(ty).filter(|_| matches!(ty.base(), Type::VARCHAR | Type::BPCHAR))
}

/// Returns the most bytes that a string can have. A character has up to 4.
fn octet_length(ty: Type) -> Option<i32> {
    matches!(ty.base(), Type::TEXT | Type::VARCHAR | Type::BPCHAR)
        .then(|| maximum_length(ty).map_or(1 << 30, |length| length.saturating_mul(4)))
}

/// The digits of a type of numbers.
struct Digits {
    precision: Option<i32>,
    radix: Option<i32>,
    scale: Option<i32>,
}

impl Digits {
    fn of(ty: Type) -> Self {
        let (precision, radix, scale) = match ty.base() {
            Type::INT2 | Type::INT4 | Type::INT8 => (Some(i32::from(ty.length()) * 8), Some(2), Some(0)),
            Type::FLOAT4 => (Some(24), Some(2), None),
            Type::FLOAT8 => (Some(53), Some(2), None),
            Type::NUMERIC => (declared(ty).map(|it| it >> 16), Some(10), declared(ty).map(|it| it & 0xffff)),
            _ => (None, None, None),
        };
        Self { precision, radix, scale }
    }
}

fn datetime_precision(ty: Type) -> Option<i32> {
    match ty.base() {
        Type::DATE => Some(0),
        // The low half of the modifier has all bits set if there is no precision.
        Type::TIME | Type::TIMESTAMP | Type::TIMESTAMPTZ | Type::INTERVAL => {
            Some((ty.modifier & 0xffff).min(6))
        }
        _ => None,
    }
}

fn interval_fields(ty: Type) -> Option<String> {
    let name = (ty.base() == Type::INTERVAL).then(|| ty.describe(&NoNames))?;
    Some(name.split_once(' ')?.1.to_ascii_uppercase())
}
