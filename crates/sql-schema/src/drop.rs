//! `DROP`.

use pg_query::protobuf::{DropBehavior, DropStmt, Node, ObjectType};
use sql_catalog::{FIRST_USER_OID, Kind, Object, PUBLIC};
use sql_types::text::quote_identifier;
use sql_types::{Error, Names, Oid, Result, Scalar, SqlState, Type, bail, error};

use crate::change::SchemaChange;
use crate::column::column;
use crate::dependency::{Closure, Item};
use crate::lookup::{is_missing, kind_of, wrong_kind};
use crate::sequence::is_identity;
use crate::syntax::{dotted, keyword, malformed, range_var, refuse};
use crate::{index, lookup, owner};

/// How many dependent objects a message lists.
const MAX_LISTED: usize = 100;

pub(crate) async fn drop_objects(change: &mut SchemaChange<'_>, statement: &DropStmt) -> Result<()> {
    let cascade = statement.behavior() == DropBehavior::DropCascade;
    if statement.concurrent {
        change.forbid_block("DROP INDEX CONCURRENTLY")?;
        refuse(&[(cascade || statement.objects.len() > 1, "DROP INDEX CONCURRENTLY of several objects")])?;
    }
    let mut targets = Vec::new();
    for name in &statement.objects {
        match target(change, statement.remove_type(), name, statement.missing_ok) {
            Ok(item) => targets.push(item),
            Err(error) => change.skip_or_fail(statement.missing_ok && is_missing(&error), error)?,
        }
    }
    drop_items(change, targets, cascade).await
}

fn target(change: &SchemaChange<'_>, object: ObjectType, name: &Node, if_exists: bool) -> Result<Item> {
    match object {
        ObjectType::ObjectSchema => {
            let id = lookup::owned_schema(change, &dotted(name)?.concat())?;
            if id < FIRST_USER_OID && id != PUBLIC {
                bail!(
                    DEPENDENT_OBJECTS_STILL_EXIST,
                    "cannot drop a schema that is required by the database system"
                );
            }
            lookup::check_own(change, id)?;
            Ok(Item::Object(id))
        }
        ObjectType::ObjectType => lookup::any_enum(change, &dotted(name)?)
            .and_then(|id| owner::require_right_to_drop(change, id).map(|()| Item::Object(id)))
            .map_err(|error| match error.state {
                SqlState::WRONG_OBJECT_TYPE => {
                    error!(
                        DEPENDENT_OBJECTS_STILL_EXIST,
                        "cannot drop a type that is required by the database system"
                    )
                }
                _ => error,
            }),
        // There are none of these, but scripts drop them to be sure, with IF EXISTS.
        ObjectType::ObjectTrigger | ObjectType::ObjectPolicy if if_exists => {
            let parts = dotted(name)?;
            let (name, table) = parts.split_last().ok_or_else(malformed)?;
            lookup::owned_relation(change, &range_var(table)?)?;
            let (noun, table) = (keyword(object).to_lowercase(), table.join("."));
            bail!(UNDEFINED_OBJECT, "{noun} \"{name}\" for relation \"{table}\" does not exist")
        }
        _ => {
            let kind =
                kind_of(object).ok_or_else(|| Error::unsupported(format!("DROP {}", keyword(object))))?;
            relation_target(change, kind, &keyword(object).to_lowercase(), name)
        }
    }
}

fn relation_target(change: &SchemaChange<'_>, kind: Kind, noun: &str, name: &Node) -> Result<Item> {
    let relation = range_var(&dotted(name)?)?;
    let name = &relation.relname;
    let (found, id) = lookup::any_relation(change, &relation).map_err(|error| {
        if error.state != SqlState::UNDEFINED_TABLE {
            return error;
        }
        let state = if kind == Kind::Index { SqlState::UNDEFINED_OBJECT } else { error.state };
        Error::new(state, format!("{noun} \"{name}\" does not exist"))
    })?;
    if found != kind {
        return Err(wrong_kind(name, kind));
    }
    owner::require_right_to_drop(change, id)?;
    let owner = match kind {
        Kind::Index if change.draft().index(id).is_some_and(|(_, index)| index.is_constraint()) => {
            "a constraint"
        }
        Kind::Sequence if is_identity(change.draft(), change.draft().sequence(id)?) => "an identity column",
        Kind::Index => return Ok(Item::Index(id)),
        _ => return Ok(Item::Object(id)),
    };
    bail!(DEPENDENT_OBJECTS_STILL_EXIST, "cannot drop {noun} {name} because {owner} requires it")
}

/// Drops items with their parts, and with `cascade` all that depends on them.
pub(crate) async fn drop_items(
    change: &mut SchemaChange<'_>,
    targets: Vec<Item>,
    cascade: bool,
) -> Result<()> {
    let closure = Closure::of(change.draft(), &targets);
    let mut lines = Vec::new();
    for &(item, used) in closure.cascades.iter().take(MAX_LISTED) {
        let (item, used) = (describe(change, item)?, describe(change, used)?);
        lines.push(if cascade {
            format!("drop cascades to {item}")
        } else {
            format!("{item} depends on {used}")
        });
    }
    match (closure.cascades.len(), cascade) {
        (0, _) => {}
        (1, true) => change.notice(lines.concat(), None),
        (count, true) => {
            change.notice(format!("drop cascades to {count} other objects"), Some(lines.join("\n")))
        }
        (_, false) => {
            let (what, them) = match targets[..] {
                [target] => (describe(change, target)?, "it"),
                _ => ("desired object(s)".to_owned(), "them"),
            };
            return Err(error!(
                DEPENDENT_OBJECTS_STILL_EXIST,
                "cannot drop {what} because other objects depend on {them}"
            )
            .with_detail(lines.join("\n"))
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
        }
    }
    for item in &closure.items {
        if let Item::Object(id) = *item
            && change.draft().table(id).is_ok()
        {
            change.check_settled(id, "DROP TABLE")?;
        }
    }
    for item in &closure.items {
        if let Item::Constraint(id) = *item
            && let Some(key) = change.draft().owner(id)?.foreign_keys.iter().find(|key| key.id == id)
            && targets.contains(item)
        {
            change.check_settled(key.parent, "ALTER TABLE")?;
        }
    }
    for table in closure.rekeyed(change.draft()) {
        change.check_settled(table, "ALTER TABLE")?;
        let index = index::row_id_index(change).await?;
        index::set_primary(change, table, index, None).await?;
    }
    closure.remove(change.draft_mut())
}

/// Returns what messages call an item.
fn describe(change: &SchemaChange<'_>, item: Item) -> Result<String> {
    let names = change.scope().names;
    let relation = |id: Oid| names.name_of(Scalar::RegClass, id).unwrap_or_default();
    let column = |table: Oid, id| -> Result<String> {
        Ok(format!("column {} of table {}", column(change.draft().table(table)?, id)?.name, relation(table)))
    };
    Ok(match item {
        Item::Object(id) => match change.draft().object(id) {
            Some(Object::Schema(schema)) => format!("schema {}", quote_identifier(&schema.name)),
            Some(Object::Enum(_)) => format!("type {}", change.type_text(Type::of(Scalar::Enum(id)))),
            Some(view @ Object::View(_)) => format!("{} {}", view.title().0, relation(id)),
            Some(Object::Sequence(_)) => format!("sequence {}", relation(id)),
            _ => format!("table {}", relation(id)),
        },
        Item::Column(table, id) => column(table, id)?,
        Item::Default(table, id) => format!("default value for {}", column(table, id)?),
        Item::Index(id) => format!("index {}", relation(id)),
        Item::Constraint(id) => {
            let table = change.draft().owner(id)?;
            let checks = table.checks.iter().map(|check| (check.id, &*check.name));
            let mut all = checks.chain(table.foreign_keys.iter().map(|key| (key.id, &*key.name)));
            let name = all.find(|(other, _)| *other == id).unwrap_or_default().1;
            format!("constraint {name} on table {}", relation(table.id))
        }
    })
}
