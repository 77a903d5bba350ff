//! Adapts the temporary objects of a session to what other sessions have done to the stored ones.
//!
//! These sessions do not know of them, so their changes act as if they had said `CASCADE`.

use std::collections::BTreeSet;

use sql_catalog::{Catalog, Object};
use sql_exec::Runtime;
use sql_types::Result;

use crate::change::SchemaChange;
use crate::dependency::{Closure, Item};
use crate::draft::Draft;
use crate::mutant::{Mutant, planted};
use crate::{Request, enums, expression};

/// Drops the temporary objects and parts that have lost what they depend on, and brings the names in their defaults and
/// checks up to date. Call it before a transaction uses them. The rows of what it drops stay until the session ends.
pub fn adapt_temporaries(runtime: &mut Runtime<'_>) -> Result<()> {
    let Some(before) = runtime.transaction.outdated_temporaries() else { return Ok(()) };
    let present = runtime.transaction.catalog().clone();
    let mut lost = Vec::new();
    if !planted(Mutant::TemporaryIgnoresDrop) {
        before.stored_objects().for_each(|old| add_lost(old, present.object(old.id()), &before, &mut lost));
    }
    let mut closure = temporary_closure(&before, &lost);
    // The rows of a table cannot be found without the column of its primary key.
    while let rekeyed @ [_, ..] = &closure.rekeyed(&before)[..] {
        lost.extend(rekeyed.iter().copied().map(Item::Object));
        closure = temporary_closure(&before, &lost);
    }
    let mut kept = Draft::new(&before);
    closure.remove(&mut kept)?;
    let tables = kept.temporary_objects().filter(|object| matches!(object, Object::Table(_)));
    let tables = BTreeSet::from_iter(tables.map(Object::id));
    tables.iter().try_for_each(|table| kept.cancel_builds(*table, |_| true))?;

    let mut notices = Vec::new();
    let change = &mut SchemaChange::new(Request::default(), runtime, &mut notices);
    *change.draft_mut() = Draft::new(&present.with_temporaries_of(&kept));
    expression::reprint_tables(change, &kept, tables)?;
    let adapted = Catalog::clone(change.draft());
    change.transaction().adapt_temporaries(&adapted);
    Ok(())
}

/// Adds what of a stored object is gone, or no longer means the same.
fn add_lost(old: &Object, new: Option<&Object>, before: &Catalog, lost: &mut Vec<Item>) {
    match (old, new) {
        (_, None) => lost.push(Item::Object(old.id())),
        (Object::Table(old), Some(Object::Table(new))) => {
            let columns = old.columns.iter().filter(|it| new.column(it.id).is_none_or(|new| new.ty != it.ty));
            lost.extend(columns.map(|column| Item::Column(old.id, column.id)));
            let indexes = old.all_indexes().filter(|it| new.all_indexes().all(|new| new.id != it.id));
            lost.extend(indexes.map(|index| Item::Index(index.id)));
        }
        (Object::Enum(old), Some(Object::Enum(new))) => {
            let renamed = old.labels.iter().filter(|label| !new.labels.contains(label));
            let views = renamed.flat_map(|label| enums::views_spelling(before, old.id, &label.name));
            lost.extend(views.filter(|view| before.is_temporary(*view)).map(Item::Object));
        }
        _ => {}
    }
}

/// Returns the temporary items that go with some others.
fn temporary_closure(catalog: &Catalog, lost: &[Item]) -> Closure {
    let mut closure = Closure::among(catalog, lost, |id| catalog.is_temporary(id));
    closure.items.retain(|item| item.owner(catalog).is_some_and(|owner| catalog.is_temporary(owner.id())));
    closure
}
