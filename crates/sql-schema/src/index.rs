//! Creates indexes, including the primary one.

use pg_query::NodeEnum as N;
use pg_query::protobuf::{IndexStmt, Node, SortByDir, SortByNulls};
use sql_catalog::{Index, IndexKind, KeyColumn, Kind, OperatorClass, Privileges, Table, Target};
use sql_types::key::Direction;
use sql_types::{Error, Oid, Result, Type, bail, error};

use crate::build::Online;
use crate::change::SchemaChange;
use crate::column::column;
use crate::naming::{check_no_rule, choose, has_rule};
use crate::syntax::{
    built_in_name, check_collation, check_storage, malformed, refuse, required, set_options,
};
use crate::{build, constraint, lookup, owner, rows};

pub(crate) const MAX_KEY_COLUMNS: usize = 32;

/// An index as a statement declares it.
pub(crate) struct NewIndex<'a> {
    /// The name, which is made up if this is empty.
    pub name: &'a str,
    pub kind: IndexKind,
    pub columns: Vec<KeyColumn>,
    pub options: Vec<String>,
}

pub(crate) async fn create_index(change: &mut SchemaChange<'_>, statement: &IndexStmt) -> Result<()> {
    if statement.concurrent {
        change.forbid_block("CREATE INDEX CONCURRENTLY")?;
    }
    let relation = required(&statement.relation)?;
    refuse(&[(
        lookup::owned_relation(change, relation)?.0 == Kind::MaterializedView,
        "an index on a materialized view",
    )])?;
    let table = change.table(lookup::relation_of(change, Kind::Table, relation)?)?;
    change.check_settled(table.id, "CREATE INDEX")?;
    refuse(&[
        (statement.where_clause.is_some(), "a partial index"),
        (!statement.index_including_params.is_empty(), "INCLUDE"),
        (statement.nulls_not_distinct, "NULLS NOT DISTINCT"),
    ])?;
    check_storage(&statement.table_space, &statement.access_method, "btree")?;
    let columns =
        statement.index_params.iter().map(|node| key_column(&table, node)).collect::<Result<_>>()?;
    if let Err(error) = lookup::check_no_relation(change, table.schema, &statement.idxname) {
        return change.skip_or_fail(statement.if_not_exists, error);
    }
    let kind = if statement.unique { IndexKind::Unique } else { IndexKind::Plain };
    let options = set_options(Vec::new(), &statement.options)?;
    add_index(change, table.id, NewIndex { name: &statement.idxname, kind, columns, options }).await.map(drop)
}

/// Adds an index and fills it. Returns its id.
pub(crate) async fn add_index(change: &mut SchemaChange<'_>, table: Oid, new: NewIndex<'_>) -> Result<Oid> {
    let table = change.table(table)?;
    if new.columns.len() > MAX_KEY_COLUMNS {
        bail!(TOO_MANY_COLUMNS, "cannot use more than {MAX_KEY_COLUMNS} columns in an index");
    }
    owner::require(change, table.schema, Privileges::CREATE)?;
    new.columns.iter().try_for_each(|part| check_indexable(change, &table, part))?;
    if new.kind == IndexKind::PrimaryKey {
        check_no_primary_key(&table)?;
    }
    let mut index = blank_index(change, new.kind, new.columns).await?;
    index.options = new.options;
    index.name = if new.name.is_empty() { index_name(change, &table, &index)? } else { new.name.to_owned() };
    lookup::check_no_relation(change, table.schema, &index.name)?;
    if index.is_constraint() {
        check_no_rule(&table, &index.name)?;
    }
    let id = index.id;
    if index.kind != IndexKind::PrimaryKey {
        match build::take_build(change, &table, Target::Index(index.clone())).await? {
            Some(storage) => index.storage = storage,
            None => rows::fill_index(change, &table, &index).await?,
        }
        return change.draft_mut().edit_table(table.id, |table| table.indexes.push(index)).map(|()| id);
    }
    // A build does not copy views.
    if !table.views.is_empty() {
        change.set_online(Online::Never);
    }
    let built = build::take_build(change, &table, Target::PrimaryKey(index.clone())).await?;
    set_primary(change, table.id, index, built).await.map(|()| id)
}

/// Replaces the primary index, which changes the keys of all rows. A build may have `built` these already.
pub(crate) async fn set_primary(
    change: &mut SchemaChange<'_>,
    table: Oid,
    index: Index,
    built: Option<Oid>,
) -> Result<()> {
    change.set_online(Online::Never);
    for part in index.columns.iter().filter(|part| part.column != Table::ROW_ID) {
        constraint::set_not_null(change, table, part.column, "", built.is_none()).await?;
    }
    let old = change.table(table)?;
    change.draft_mut().edit_table(table, |table| table.primary = index)?;
    match built {
        Some(storage) => change.draft_mut().move_storage(&old, storage),
        None => rows::rewrite(change, &old, None).await,
    }
}

/// Returns the primary index for a table without a primary key.
pub(crate) async fn row_id_index(change: &mut SchemaChange<'_>) -> Result<Index> {
    let part = KeyColumn { column: Table::ROW_ID, direction: Direction::default(), class: None };
    blank_index(change, IndexKind::RowId, vec![part]).await
}

async fn blank_index(
    change: &mut SchemaChange<'_>,
    kind: IndexKind,
    columns: Vec<KeyColumn>,
) -> Result<Index> {
    // The second id is for a constraint, which `USING INDEX` may add later.
    let id = change.new_ids(2).await?;
    let (name, options, comment, constraint_comment) = Default::default();
    Ok(Index { id, storage: id, name, kind, columns, options, comment, constraint_comment })
}

fn index_name(change: &SchemaChange<'_>, table: &Table, index: &Index) -> Result<String> {
    let mut names: Vec<String> = Vec::new();
    for part in &index.columns {
        let base = &column(table, part.column)?.name;
        let numbered = (1..=MAX_KEY_COLUMNS).map(|number| format!("{base}{number}"));
        names.extend([base.clone()].into_iter().chain(numbered).find(|name| !names.contains(name)));
    }
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let (names, label) = match index.kind {
        IndexKind::PrimaryKey => (&[][..], "pkey"),
        IndexKind::UniqueConstraint => (&names[..], "key"),
        _ => (&names[..], "idx"),
    };
    Ok(choose(&table.name, names, label, |name| {
        change.draft().relation_in(table.schema, name).is_some()
            || index.is_constraint() && has_rule(change.draft(), table.schema, name)
    }))
}

/// Fails unless the type of a column has an order, and fits its operator class.
pub(crate) fn check_indexable(change: &SchemaChange<'_>, table: &Table, part: &KeyColumn) -> Result<()> {
    let ty = column(table, part.column)?.ty.base();
    if let Some(class) = part.class {
        let is_padded = class == OperatorClass::BpcharPatternOps;
        refuse(&[(
            is_padded && matches!(ty, Type::TEXT | Type::VARCHAR),
            "bpchar_pattern_ops on this type",
        )])?;
        if if is_padded { ty != Type::BPCHAR } else { !matches!(ty, Type::TEXT | Type::VARCHAR) } {
            let (class, ty) = (class.name(), change.type_text(ty));
            bail!(DATATYPE_MISMATCH, "operator class \"{class}\" does not accept data type {ty}");
        }
    }
    if !ty.is_ordered() {
        let ty = change.type_text(ty);
        bail!(UNDEFINED_OBJECT, "data type {ty} has no default operator class for access method \"btree\"");
    }
    Ok(())
}

pub(crate) fn check_no_primary_key(table: &Table) -> Result<()> {
    if !table.has_row_id() {
        bail!(INVALID_TABLE_DEFINITION, "multiple primary keys for table \"{}\" are not allowed", table.name);
    }
    Ok(())
}

fn key_column(table: &Table, node: &Node) -> Result<KeyColumn> {
    let Some(N::IndexElem(element)) = &node.node else { return Err(malformed()) };
    refuse(&[(!element.opclassopts.is_empty(), "a parameter of an operator class")])?;
    let name = match element.expr.as_ref().and_then(|expr| expr.node.as_ref()) {
        None => element.name.clone(),
        // A column in parentheses is no expression.
        Some(N::ColumnRef(column)) if matches!(column.fields[..], [Node { node: Some(N::String(_)) }]) => {
            built_in_name(&column.fields)?
        }
        Some(_) => return Err(Error::unsupported("an index on an expression")),
    };
    let column = table
        .column_named(&name)
        .ok_or_else(|| error!(UNDEFINED_COLUMN, "column \"{name}\" does not exist"))?;
    check_collation(&element.collation, column.ty)?;
    let descending = element.ordering() == SortByDir::SortbyDesc;
    let nulls_first = match element.nulls_ordering() {
        SortByNulls::SortbyNullsFirst => true,
        SortByNulls::SortbyNullsLast => false,
        _ => descending,
    };
    let class = operator_class(&built_in_name(&element.opclass)?, column.ty.base())?;
    Ok(KeyColumn { column: column.id, direction: Direction { descending, nulls_first }, class })
}

fn operator_class(name: &str, ty: Type) -> Result<Option<OperatorClass>> {
    let classes =
        [OperatorClass::TextPatternOps, OperatorClass::VarcharPatternOps, OperatorClass::BpcharPatternOps];
    let class = classes.into_iter().find(|class| class.name() == name);
    // The default class of most types is named after them.
    let named = name.strip_suffix("_ops").and_then(Type::named);
    let is_default = name.is_empty() || named == Some(if ty == Type::VARCHAR { Type::TEXT } else { ty });
    refuse(&[(class.is_none() && !is_default, &format!("the operator class \"{name}\""))])?;
    Ok(class)
}
