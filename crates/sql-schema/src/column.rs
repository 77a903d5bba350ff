//! Adds columns, and changes their defaults and identities.

use pg_query::NodeEnum as N;
use pg_query::protobuf::{ColumnDef, ConstrType as C, Constraint, Node, TypeName};
use sql_catalog::{Column, ColumnDefault, ColumnId, Identity, Table};
use sql_types::{Error, Oid, Result, Scalar, Type, bail, error, row};

use crate::change::SchemaChange;
use crate::expression::is_volatile;
use crate::syntax::{
    argument, built_in_name, check_collation, definitions, malformed, optional, refuse, required, string_node,
};
use crate::{constraint, expression, rows, sequence};

/// What follows the type of a column.
#[derive(Default)]
struct Clauses<'a> {
    /// The name of the `NOT NULL` constraint, which is empty if none is given.
    not_null: Option<&'a str>,
    default: Option<&'a Node>,
    identity: Option<&'a Constraint>,
    /// The other constraints, as if they were those of the table.
    constraints: Vec<Constraint>,
}

impl<'a> Clauses<'a> {
    fn read(column: &'a ColumnDef, is_serial: bool, table: &str) -> Result<Self> {
        let conflict = |what: &str| {
            error!(SYNTAX_ERROR, "{what} for column \"{}\" of table \"{table}\"", column.colname)
        };
        let (mut clauses, mut nullable) = (Self::default(), false);
        // The kind of the last constraint, and the clauses such as `DEFERRABLE` that have followed it.
        let (mut last, mut attributes) = (C::Undefined, Vec::new());
        for node in &column.constraints {
            let Some(N::Constraint(constraint)) = &node.node else { return Err(malformed()) };
            refuse(&[(constraint.is_no_inherit, "NO INHERIT")])?;
            let kind = constraint.contype();
            match kind {
                C::ConstrNull => nullable = true,
                C::ConstrNotnull => {
                    clauses.not_null = clauses.not_null.and_then(optional).or(Some(&constraint.conname))
                }
                C::ConstrDefault if is_serial || clauses.default.is_some() => {
                    return Err(conflict("multiple default values specified"));
                }
                C::ConstrDefault => clauses.default = constraint.raw_expr.as_deref(),
                C::ConstrIdentity if clauses.identity.is_some() => {
                    return Err(conflict("multiple identity specifications"));
                }
                C::ConstrIdentity => clauses.identity = Some(constraint),
                C::ConstrGenerated => return Err(Error::unsupported("a generated column")),
                C::ConstrCheck | C::ConstrPrimary | C::ConstrUnique | C::ConstrForeign => {
                    let own = vec![string_node(&column.colname)];
                    clauses.constraints.push(Constraint {
                        keys: own.clone(),
                        fk_attrs: own,
                        ..(**constraint).clone()
                    });
                }
                _ => {
                    attributes.push(kind);
                    let target = clauses.constraints.last_mut().filter(|target| target.contype() == last);
                    apply_attribute(target, &attributes)?;
                    continue;
                }
            }
            last = kind;
            attributes.clear();
        }
        if clauses.identity.is_some() && (is_serial || clauses.default.is_some()) {
            return Err(conflict("both default and identity specified"));
        }
        let is_key = clauses.constraints.iter().any(|constraint| constraint.contype() == C::ConstrPrimary);
        if is_serial || is_key || clauses.identity.is_some() {
            clauses.not_null.get_or_insert("");
        }
        if nullable && clauses.not_null.is_some() {
            return Err(conflict("conflicting NULL/NOT NULL declarations"));
        }
        Ok(clauses)
    }
}

/// Applies the last of the `attributes`, such as `DEFERRABLE`, to the constraint that they follow.
fn apply_attribute(target: Option<&mut Constraint>, attributes: &[C]) -> Result<()> {
    let count = |kinds: [C; 2]| attributes.iter().filter(|kind| kinds.contains(kind)).count();
    let deferrability = count([C::ConstrAttrDeferrable, C::ConstrAttrNotDeferrable]);
    let timing = count([C::ConstrAttrDeferred, C::ConstrAttrImmediate]);
    let enforcement = count([C::ConstrAttrEnforced, C::ConstrAttrNotEnforced]);
    let fits = |target: &&mut Constraint| match target.contype() {
        C::ConstrCheck => deferrability + timing == 0,
        C::ConstrForeign => true,
        _ => enforcement == 0,
    };
    let Some(target) = target.filter(fits) else { bail!(SYNTAX_ERROR, "misplaced constraint attribute") };
    if deferrability.max(timing).max(enforcement) > 1 {
        bail!(SYNTAX_ERROR, "multiple constraint attributes of one kind are not allowed");
    }
    target.initdeferred = attributes.contains(&C::ConstrAttrDeferred);
    target.deferrable = target.initdeferred || attributes.contains(&C::ConstrAttrDeferrable);
    target.is_enforced = !attributes.contains(&C::ConstrAttrNotEnforced);
    if target.initdeferred && attributes.contains(&C::ConstrAttrNotDeferrable) {
        bail!(SYNTAX_ERROR, "constraint declared INITIALLY DEFERRED must be DEFERRABLE");
    }
    Ok(())
}

/// Returns the integer type that `serial` and its like stand for.
fn serial_type(name: &TypeName) -> Result<Option<Type>> {
    let ty = match &*built_in_name(&name.names)? {
        "smallserial" | "serial2" => Type::INT2,
        "serial" | "serial4" => Type::INT4,
        "bigserial" | "serial8" => Type::INT8,
        _ => return Ok(None),
    };
    refuse(&[(!name.array_bounds.is_empty(), "an array of serial")])?;
    if !name.typmods.is_empty() {
        bail!(SYNTAX_ERROR, "type modifier is not allowed for a serial type");
    }
    Ok(Some(ty))
}

/// Fails unless a column can have this type.
pub(crate) fn check_column_type(name: &str, ty: Type) -> Result<()> {
    if matches!(ty.scalar, Scalar::Unknown | Scalar::Record | Scalar::Void) {
        bail!(INVALID_TABLE_DEFINITION, "column \"{name}\" has a pseudo-type");
    }
    Ok(())
}

/// Refuses a record in the result of a query that is to become a table or a view. It may be the row of a table.
pub(crate) fn check_result_type(ty: Type) -> Result<()> {
    refuse(&[(ty.scalar == Scalar::Record, "a column of a row type")])
}

/// Fails unless a table can have another column with this name.
pub(crate) fn check_column_name(table: &Table, name: &str) -> Result<()> {
    if matches!(name, "tableoid" | "ctid" | "xmin" | "xmax" | "cmin" | "cmax") {
        bail!(DUPLICATE_COLUMN, "column name \"{name}\" conflicts with a system column name");
    }
    if table.column_named(name).is_some() {
        bail!(DUPLICATE_COLUMN, "column \"{name}\" of relation \"{}\" already exists", table.name);
    }
    Ok(())
}

/// Returns "column … of relation …", for a message.
pub(crate) fn column_text(table: &Table, column: &Column) -> String {
    format!("column \"{}\" of relation \"{}\"", column.name, table.name)
}

/// Adds a column that is NULL in all rows.
pub(crate) async fn push_column(
    change: &mut SchemaChange<'_>,
    table: Oid,
    name: &str,
    ty: Type,
) -> Result<ColumnId> {
    let old = change.table(table)?;
    if change.new_table() == Some(table) && old.column_named(name).is_some() {
        bail!(DUPLICATE_COLUMN, "column \"{name}\" specified more than once");
    }
    check_column_name(&old, name)?;
    check_column_type(name, ty)?;
    let id = old.next_column;
    if id > Table::MAX_COLUMNS {
        bail!(TOO_MANY_COLUMNS, "tables can have at most {} columns", Table::MAX_COLUMNS);
    }
    let column = Column::new(id, change.new_ids(1).await?, name.to_owned(), ty);
    change.draft_mut().edit_table(table, |table| {
        table.columns.push(column);
        table.next_column += 1;
    })?;
    Ok(id)
}

/// Adds a column with its default and `NOT NULL`. Returns its other constraints, which may concern later columns.
pub(crate) async fn add_column(
    change: &mut SchemaChange<'_>,
    table: Oid,
    definition: &ColumnDef,
) -> Result<Vec<Constraint>> {
    refuse(&[
        (!definition.compression.is_empty(), "COMPRESSION"),
        (!definition.storage_name.is_empty(), "STORAGE"),
        (!definition.fdwoptions.is_empty(), "OPTIONS of a column"),
    ])?;
    let type_name = required(&definition.type_name)?;
    if type_name.setof {
        bail!(INVALID_TABLE_DEFINITION, "column \"{}\" cannot be declared SETOF", definition.colname);
    }
    let serial = serial_type(type_name)?;
    let ty = serial.map_or_else(|| sql_bind::type_name(type_name, &change.scope()), Ok)?;
    definition.coll_clause.iter().try_for_each(|clause| check_collation(&clause.collname, ty))?;
    let mut clauses = Clauses::read(definition, serial.is_some(), &change.draft().table(table)?.name)?;
    let id = push_column(change, table, &definition.colname, ty).await?;
    if let Some(identity) = clauses.identity {
        make_identity(change, table, id, identity).await?;
    } else if serial.is_some() {
        let sequence = sequence::owned_sequence(change, table, id, &[]).await?;
        change
            .draft_mut()
            .edit_column(table, id, |column| column.default = Some(ColumnDefault::Sequence(sequence)))?;
    } else if clauses.default.is_some() {
        set_default(change, table, id, clauses.default)?;
    }
    let mut has_values = false;
    if change.new_table() != Some(table) {
        has_values = fill_column(change, table, id).await?;
    }
    if let Some(name) = clauses.not_null {
        constraint::set_not_null(change, table, id, name, !has_values).await?;
    }
    // A column of NULLs satisfies any foreign key.
    if column(change.draft().table(table)?, id)?.default.is_none() {
        let foreign = clauses.constraints.iter_mut().filter(|it| it.contype() == C::ConstrForeign);
        foreign.for_each(|constraint| constraint.skip_validation = true);
    }
    Ok(clauses.constraints)
}

/// Gives the existing rows the default of a new column. Returns whether that is a constant other than NULL.
async fn fill_column(change: &mut SchemaChange<'_>, table: Oid, id: ColumnId) -> Result<bool> {
    let (table, scope) = (change.table(table)?, change.scope());
    let Some(default) = expression::bind_default(column(&table, id)?, &scope)? else {
        return Ok(false);
    };
    if is_volatile(&default) {
        return rows::rewrite(change, &table, Some((id, &default))).await.map(|()| false);
    }
    change.flush()?;
    let value = change.evaluate(&default, &[], &scope).await?;
    let missing = (!value.is_null()).then(|| row::encode([(id, &value)]));
    change.draft_mut().edit_column(table.id, id, |column| column.missing = missing)?;
    Ok(!value.is_null())
}

/// Sets or drops a default.
pub(crate) fn set_default(
    change: &mut SchemaChange<'_>,
    table: Oid,
    id: ColumnId,
    expression: Option<&Node>,
) -> Result<()> {
    let table = change.table(table)?;
    let column = column(&table, id)?;
    if let Some(ColumnDefault::Identity(..)) = column.default {
        bail!(SYNTAX_ERROR, "{} is an identity column", column_text(&table, column));
    }
    let mut default = None;
    if let Some(node) = expression {
        default = expression::stored_default(
            change,
            &sql_bind::constant(node, &column.name, column.ty, &change.scope())?,
            column,
        )?;
    }
    change.draft_mut().edit_column(table.id, id, |column| column.default = default)
}

async fn make_identity(
    change: &mut SchemaChange<'_>,
    table: Oid,
    id: ColumnId,
    identity: &Constraint,
) -> Result<()> {
    let when = if identity.generated_when == "a" { Identity::Always } else { Identity::ByDefault };
    let sequence = sequence::owned_sequence(change, table, id, &definitions(&identity.options)?).await?;
    change
        .draft_mut()
        .edit_column(table, id, |column| column.default = Some(ColumnDefault::Identity(when, sequence)))
}

/// `ADD GENERATED … AS IDENTITY`.
pub(crate) async fn add_identity(
    change: &mut SchemaChange<'_>,
    table: &Table,
    column: &Column,
    identity: &Constraint,
) -> Result<()> {
    sequence::bounds(column.ty)?;
    let problem = match column.default {
        _ if !column.not_null => "must be declared NOT NULL before identity can be added",
        Some(ColumnDefault::Identity(..)) => "is already an identity column",
        Some(_) => "already has a default value",
        None => return make_identity(change, table.id, column.id, identity).await,
    };
    bail!(OBJECT_NOT_IN_PREREQUISITE_STATE, "{} {problem}", column_text(table, column))
}

/// `SET GENERATED`, and the options of an identity's sequence.
pub(crate) async fn set_identity(
    change: &mut SchemaChange<'_>,
    table: &Table,
    column: &Column,
    options: &[Node],
) -> Result<()> {
    let (mut when, sequence) = identity_of(table, column)?;
    let (generated, others): (Vec<_>, Vec<_>) =
        definitions(options)?.into_iter().partition(|it| it.defname == "generated");
    match generated[..] {
        [] => {}
        [option] if argument(option)? == Some(b'a'.to_string()) => when = Identity::Always,
        [_] => when = Identity::ByDefault,
        _ => bail!(SYNTAX_ERROR, "conflicting or redundant options"),
    }
    sequence::change_sequence(change, sequence, &others).await?;
    let default = Some(ColumnDefault::Identity(when, sequence));
    change.draft_mut().edit_column(table.id, column.id, |column| column.default = default)
}

/// Returns when an identity column is generated, and its sequence.
pub(crate) fn identity_of(table: &Table, column: &Column) -> Result<(Identity, Oid)> {
    match column.default {
        Some(ColumnDefault::Identity(when, sequence)) => Ok((when, sequence)),
        _ => bail!(
            OBJECT_NOT_IN_PREREQUISITE_STATE,
            "{} is not an identity column",
            column_text(table, column)
        ),
    }
}

/// Returns a column that is known to exist.
pub(crate) fn column(table: &Table, id: ColumnId) -> Result<&Column> {
    table.column(id).ok_or_else(|| Error::internal(format!("table \"{}\" has no column {id}", table.name)))
}
