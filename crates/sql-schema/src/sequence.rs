//! Creates and alters sequences.

use std::sync::Arc;

use pg_query::NodeEnum as N;
use pg_query::protobuf::{AlterSeqStmt, CreateSeqStmt, DefElem, ObjectType};
use sql_catalog::{Access, Catalog, ColumnDefault, ColumnId, Kind, Object, Privileges, Sequence};
use sql_types::{Error, Oid, Result, Type, bail, error, text};

use crate::change::SchemaChange;
use crate::column::column;
use crate::lookup::column_of;
use crate::naming::choose;
use crate::syntax::{argument, definitions, dotted, malformed, range_var, refuse, required};
use crate::{lookup, owner};

/// The options of a statement, none of which is repeated.
struct Options<'a>(&'a [&'a DefElem]);

impl<'a> Options<'a> {
    fn new(options: &'a [&'a DefElem], allows_name: bool) -> Result<Self> {
        for (at, option) in options.iter().enumerate() {
            if options.iter().take(at).any(|other| other.defname == option.defname) {
                bail!(SYNTAX_ERROR, "conflicting or redundant options");
            }
            match &*option.defname {
                "as" | "cache" | "cycle" | "increment" | "maxvalue" | "minvalue" | "owned_by" | "restart"
                | "start" => {}
                "sequence_name" if allows_name => {}
                "sequence_name" => bail!(SYNTAX_ERROR, "invalid sequence option SEQUENCE NAME"),
                other => return Err(Error::unsupported(format!("the sequence option \"{other}\""))),
            }
        }
        Ok(Self(options))
    }

    fn get(&self, name: &str) -> Option<&'a DefElem> {
        self.0.iter().copied().find(|option| option.defname == name)
    }
}

/// Returns the lowest and the highest value of a type, which must be one for a sequence.
pub(crate) fn bounds(ty: Type) -> Result<(i64, i64)> {
    Sequence::bounds(ty).ok_or_else(|| {
        error!(
            INVALID_PARAMETER_VALUE,
            "the type of a sequence or identity must be smallint, integer, or bigint"
        )
    })
}

/// Changes the type of a sequence. Limits that were those of the old type become those of the new one.
fn set_type(sequence: &mut Sequence, ty: Type) -> Result<()> {
    let (old, new) = (bounds(sequence.ty)?, bounds(ty)?);
    sequence.ty = ty;
    sequence.min = if sequence.min == old.0 { new.0 } else { sequence.min };
    sequence.max = if sequence.max == old.1 { new.1 } else { sequence.max };
    Ok(())
}

fn check(sequence: &Sequence) -> Result<()> {
    let Sequence { min, max, increment, cache, start, ty, .. } = *sequence;
    let (lowest, highest) = bounds(ty)?;
    if increment == 0 {
        bail!(INVALID_PARAMETER_VALUE, "INCREMENT must not be zero");
    }
    if min < lowest || max > highest {
        bail!(
            INVALID_PARAMETER_VALUE,
            "MINVALUE ({min}) or MAXVALUE ({max}) is out of range for the sequence's data type"
        );
    }
    if min >= max {
        bail!(INVALID_PARAMETER_VALUE, "MINVALUE ({min}) must be less than MAXVALUE ({max})");
    }
    if cache <= 0 {
        bail!(INVALID_PARAMETER_VALUE, "CACHE ({cache}) must be greater than zero");
    }
    check_within(sequence, "START", start)
}

fn check_within(Sequence { min, max, .. }: &Sequence, what: &str, value: i64) -> Result<()> {
    if value < *min {
        bail!(INVALID_PARAMETER_VALUE, "{what} value ({value}) cannot be less than MINVALUE ({min})");
    }
    if value > *max {
        bail!(INVALID_PARAMETER_VALUE, "{what} value ({value}) cannot be greater than MAXVALUE ({max})");
    }
    Ok(())
}

/// Returns whether a sequence is that of an identity column.
pub(crate) fn is_identity(catalog: &Catalog, sequence: &Sequence) -> bool {
    let owner = sequence.owner.and_then(|(table, id)| catalog.table(table).ok()?.column(id));
    owner.is_some_and(
        |column| matches!(column.default, Some(ColumnDefault::Identity(_, id)) if id == sequence.id),
    )
}

/// Returns the sequences that the columns of a table own.
pub(crate) fn owned_by(catalog: &Catalog, table: Oid) -> Vec<Oid> {
    catalog.sequences_of(table).map(|sequence| sequence.id).collect()
}

pub(crate) async fn create_sequence(change: &mut SchemaChange<'_>, statement: &CreateSeqStmt) -> Result<()> {
    let relation = required(&statement.sequence)?;
    let schema = lookup::schema_for(change, relation).await?;
    if lookup::is_free(change, schema, &relation.relname, statement.if_not_exists)? {
        let options = definitions(&statement.options)?;
        new_sequence(change, schema, relation.relname.clone(), Type::INT8, &Options::new(&options, false)?)
            .await?;
    }
    Ok(())
}

/// Creates the sequence of a serial or identity column.
pub(crate) async fn owned_sequence(
    change: &mut SchemaChange<'_>,
    table: Oid,
    id: ColumnId,
    options: &[&DefElem],
) -> Result<Oid> {
    let (table, options) = (change.table(table)?, Options::new(options, true)?);
    if options.get("as").is_some() {
        bail!(SYNTAX_ERROR, "conflicting or redundant options");
    }
    let mut name = sequence_name(change, table.id, id)?;
    if let Some(option) = options.get("sequence_name") {
        let given = range_var(&dotted(required(&option.arg)?)?)?;
        if !given.schemaname.is_empty() && lookup::schema_named(change, &given.schemaname)? != table.schema {
            bail!(
                OBJECT_NOT_IN_PREREQUISITE_STATE,
                "sequence must be in same schema as table it is linked to"
            );
        }
        name = given.relname;
    }
    owner::require(change, table.schema, Privileges::CREATE)?;
    lookup::is_free(change, table.schema, &name, false)?;
    let sequence = new_sequence(change, table.schema, name, column(&table, id)?.ty, &options).await?;
    let (owner, access) = (Some((table.id, id)), Access::of(table.access.owner));
    change
        .draft_mut()
        .edit_sequence(sequence, |sequence| (sequence.owner, sequence.access) = (owner, access))?;
    Ok(sequence)
}

/// Creates a sequence for a column, with the options of another.
pub(crate) async fn copy_sequence(
    change: &mut SchemaChange<'_>,
    model: Oid,
    table: Oid,
    column: ColumnId,
) -> Result<Oid> {
    let (id, name) = (change.new_ids(1).await?, sequence_name(change, table, column)?);
    let (model, schema) =
        (Sequence::clone(change.draft().sequence(model)?), change.draft().table(table)?.schema);
    let (first, owner) = (model.start, Some((table, column)));
    let sequence = Sequence {
        id,
        schema,
        name,
        storage: id,
        first,
        owner,
        comment: None,
        access: owner::new_access(change),
        ..model
    };
    change.draft_mut().put(Object::Sequence(Arc::new(sequence)));
    Ok(id)
}

fn sequence_name(change: &SchemaChange<'_>, table: Oid, id: ColumnId) -> Result<String> {
    let table = change.draft().table(table)?;
    let is_taken = |name: &str| change.draft().relation_in(table.schema, name).is_some();
    Ok(choose(&table.name, &[&column(table, id)?.name], "seq", is_taken))
}

async fn new_sequence(
    change: &mut SchemaChange<'_>,
    schema: Oid,
    name: String,
    ty: Type,
    options: &Options<'_>,
) -> Result<Oid> {
    let id = change.new_ids(1).await?;
    let (first, start, increment, min, max, cache) = (1, 1, 1, 1, 1, 1);
    let (storage, cycle, owner, comment) = (id, false, None, None);
    let mut sequence = Sequence {
        id,
        schema,
        name,
        storage,
        first,
        ty,
        start,
        increment,
        min,
        max,
        cache,
        cycle,
        owner,
        comment,
        access: owner::new_access(change),
    };
    apply_options(change, &mut sequence, options, true)?;
    sequence.first = number(change, options, "restart")?.unwrap_or(sequence.start);
    check_within(&sequence, "RESTART", sequence.first)?;
    change.draft_mut().put(Object::Sequence(Arc::new(sequence)));
    Ok(id)
}

pub(crate) async fn alter_sequence(change: &mut SchemaChange<'_>, statement: &AlterSeqStmt) -> Result<()> {
    match lookup::altered(
        change,
        ObjectType::ObjectSequence,
        required(&statement.sequence)?,
        statement.missing_ok,
    )? {
        Some((_, id)) => change_sequence(change, id, &definitions(&statement.options)?).await,
        None => Ok(()),
    }
}

pub(crate) async fn change_sequence(
    change: &mut SchemaChange<'_>,
    id: Oid,
    options: &[&DefElem],
) -> Result<()> {
    let (old, options) = (change.draft().sequence(id)?.clone(), Options::new(options, false)?);
    let mut new = Sequence::clone(&old);
    apply_options(change, &mut new, &options, false)?;
    let narrows = new.min > old.min || new.max < old.max;
    let first = if options.get("restart").is_some() {
        Some(number(change, &options, "restart")?.unwrap_or(new.start))
    } else if narrows || new.increment != old.increment {
        change.flush()?;
        change.transaction().promised_value(id).await?
    } else {
        None
    };
    if let Some(first) = first {
        check_within(&new, "RESTART", first)?;
        change.draft_mut().put(Object::Sequence(Arc::new(new)));
        return restart_sequence(change, id, first).await;
    }
    if narrows {
        check_within(&new, "RESTART", change.transaction().last_value(id).await?.unwrap_or(old.first))?;
    }
    change.draft_mut().put(Object::Sequence(Arc::new(new)));
    Ok(())
}

pub(crate) async fn restart_sequence(change: &mut SchemaChange<'_>, id: Oid, first: i64) -> Result<()> {
    let storage = change.new_ids(1).await?;
    let old_storage = change.draft().sequence(id)?.storage;
    change.draft_mut().discard_sequence(old_storage);
    change.draft_mut().edit_sequence(id, |sequence| (sequence.storage, sequence.first) = (storage, first))
}

pub(crate) fn set_sequence_type(change: &mut SchemaChange<'_>, id: Oid, ty: Type) -> Result<()> {
    change.draft_mut().edit_sequence(id, |sequence| set_type(sequence, ty).and_then(|()| check(sequence)))?
}

/// Applies all options but `RESTART`. For a new sequence, those that are not given get their defaults.
fn apply_options(
    change: &SchemaChange<'_>,
    sequence: &mut Sequence,
    options: &Options<'_>,
    is_new: bool,
) -> Result<()> {
    if let Some(option) = options.get("as") {
        let Some(N::TypeName(name)) = &required(&option.arg)?.node else { return Err(malformed()) };
        set_type(sequence, sql_bind::type_name(name, &change.scope())?)?;
    }
    sequence.increment = number(change, options, "increment")?.unwrap_or(sequence.increment);
    sequence.cache = number(change, options, "cache")?.unwrap_or(sequence.cache);
    if let Some(option) = options.get("cycle") {
        sequence.cycle = argument(option)?.as_deref() == Some("true");
    }
    let ((lowest, highest), ascends) = (bounds(sequence.ty)?, sequence.increment > 0);
    if is_new || options.get("minvalue").is_some() {
        sequence.min = number(change, options, "minvalue")?.unwrap_or(if ascends { 1 } else { lowest });
    }
    if is_new || options.get("maxvalue").is_some() {
        sequence.max = number(change, options, "maxvalue")?.unwrap_or(if ascends { highest } else { -1 });
    }
    if is_new {
        sequence.start = if ascends { sequence.min } else { sequence.max };
    }
    sequence.start = number(change, options, "start")?.unwrap_or(sequence.start);
    check(sequence)?;
    if let Some(option) = options.get("owned_by") {
        refuse(&[(is_identity(change.draft(), sequence), "changing the owner of an identity's sequence")])?;
        sequence.owner = owner_of(change, sequence, &dotted(required(&option.arg)?)?)?;
    }
    Ok(())
}

fn owner_of(
    change: &SchemaChange<'_>,
    sequence: &Sequence,
    name: &[&str],
) -> Result<Option<(Oid, ColumnId)>> {
    let (column, table) = match name {
        ["none"] => return Ok(None),
        [table @ .., column] if !table.is_empty() => (column, range_var(table)?),
        _ => bail!(SYNTAX_ERROR, "invalid OWNED BY option"),
    };
    let table = change.draft().table(lookup::relation_of(change, Kind::Table, &table)?)?;
    if table.access.owner != sequence.access.owner {
        bail!(OBJECT_NOT_IN_PREREQUISITE_STATE, "sequence must have same owner as table it is linked to");
    }
    if table.schema != sequence.schema {
        bail!(OBJECT_NOT_IN_PREREQUISITE_STATE, "sequence must be in same schema as table it is linked to");
    }
    Ok(Some((table.id, column_of(table, column)?.id)))
}

/// Returns the number after an option. There is none after `NO MAXVALUE`, for example.
fn number(change: &SchemaChange<'_>, options: &Options<'_>, name: &str) -> Result<Option<i64>> {
    let Some(text) = options.get(name).map(argument).transpose()?.flatten() else { return Ok(None) };
    text::parse(&text, Type::INT8, change.session().context())?.as_int().map(Some)
}
