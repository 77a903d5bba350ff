//! What foreign keys require at the end of a statement: checks, and changes of the rows that refer to a changed key.

use std::collections::BTreeMap;
use std::mem::take;

use bytes::Bytes;
use sql_catalog::{Action, RowMode, Table};
use sql_functions::cast::{Coercion, cast};
use sql_spill::Queue;
use sql_txn::Deferred;
use sql_types::{Error, Result, Value};

use super::changer::{Change, Changer, Row};
use super::checks;
use super::events::Event;
use super::references::{Reference, foreign_keys};
use super::{BATCH_BYTES, BATCH_ROWS, cell, project, violation};
use crate::context::Context;

/// Notes the events of a change that is about to be made. `references` are the foreign keys to its table.
pub(super) fn note(
    table: &Table,
    references: &[Reference],
    change: &Change,
    cx: &mut Context<'_>,
) -> Result<()> {
    let Change { old, new } = change;
    for reference in references {
        let (Some(old), key) = (old, reference.key()) else { break };
        let values = project(table, &old.values, &key.parent_columns);
        let replacement = new.as_ref().map(|new| project(table, &new.values, &key.parent_columns));
        let stays =
            replacement.as_ref().is_some_and(|new| values.iter().zip(new).all(|(a, b)| a.is_identical(b)));
        if stays || values.iter().any(Value::is_null) {
            continue;
        }
        let (table, constraint) = (reference.child.id, reference.build().unwrap_or(key.id));
        let check = Deferred { table, constraint, is_removed: true, child: Bytes::new(), values };
        if reference.build().is_some() {
            cx.transaction.defer(check)?;
            continue;
        }
        let action = if new.is_some() { key.on_update } else { key.on_delete };
        add(Event { check, replacement }, action, cx.transaction.is_deferred(key), cx)?;
    }
    let Some(new) = new else { return Ok(()) };
    for (key, build) in foreign_keys(table) {
        let values = project(table, &new.values, &key.columns);
        let nulls = values.iter().filter(|value| value.is_null()).count();
        let is_exempt = if key.match_full { nulls == values.len() } else { nulls > 0 };
        // A check or a build that is yet to come to this row would not find it under its new key.
        let stays = match old.as_ref().filter(|old| project(table, &old.values, &key.columns) == values) {
            Some(old) => {
                old.key() == new.key() || build.is_none() && !cx.transaction.has_written(old.key(), None)?
            }
            None => false,
        };
        if is_exempt || stays {
            continue;
        }
        let check = Deferred {
            table: table.id,
            constraint: build.unwrap_or(key.id),
            is_removed: false,
            child: new.key().clone(),
            values,
        };
        add(
            Event { check, replacement: None },
            Action::NoAction,
            build.is_some() || cx.transaction.is_deferred(key),
            cx,
        )?;
    }
    Ok(())
}

fn add(event: Event, action: Action, is_deferred: bool, cx: &mut Context<'_>) -> Result<()> {
    // Only checks can be deferred, and `RESTRICT` is none.
    if is_deferred && action == Action::NoAction {
        return cx.transaction.defer(event.check);
    }
    cx.pending.add(event, action, || cx.transaction.workspace().with_budget(cx.budget))
}

/// Ends a statement, after all of its writes have run. The events of cascades come after all earlier ones.
pub(crate) async fn finish(cx: &mut Context<'_>) -> Result<()> {
    while !cx.pending.is_empty() {
        let mut events = take(cx.pending);
        while let Some((action, batch)) = events.next_batch(&cx.workspace())? {
            cx.count_steps(batch.len());
            cx.tick().await;
            Box::pin(handle(action, batch, cx)).await?;
        }
    }
    Ok(())
}

/// Handles events of one kind.
async fn handle(action: Action, events: Vec<Event>, cx: &mut Context<'_>) -> Result<()> {
    let Some(&Event { check: Deferred { table, constraint, .. }, .. }) = events.first() else {
        return Ok(());
    };
    if action != Action::NoAction {
        let reference = Reference::find(table, constraint, cx.transaction.catalog());
        let before = cx.transaction.growth();
        act(&reference.ok_or_else(|| Error::internal("a foreign key has vanished"))?, action, &events, cx)
            .await?;
        // A `DELETE` frees space even if it sets the keys of children. Any other cause has already counted as growth.
        cx.transaction.excuse_since(before);
    }
    // The default may be the very key that was removed.
    if matches!(action, Action::NoAction | Action::SetDefault) {
        let checks = Vec::from_iter(events.into_iter().map(|event| event.check));
        checks::run(&checks, cx.transaction, cx.environment).await?;
    }
    Ok(())
}

async fn act(reference: &Reference, action: Action, events: &[Event], cx: &mut Context<'_>) -> Result<()> {
    let keys = Vec::from_iter(events.iter().map(|event| &event.check.values[..]));
    let limit = if action == Action::Restrict { 1 } else { usize::MAX };
    let mut children = Queue::new(cx.workspace());
    let mode = match action {
        Action::NoAction | Action::Restrict => RowMode::KeyShare,
        Action::Cascade if events.iter().any(|event| event.replacement.is_none()) => RowMode::Update,
        _ => RowMode::NoKeyUpdate,
    };
    reference.children(&keys, limit, mode, cx.transaction, cx.environment, &mut children).await?;
    let replacements =
        BTreeMap::from_iter(keys.into_iter().zip(events.iter().map(|event| &event.replacement)));

    let table = &*reference.child;
    let mut changer = Changer::new(reference.child.clone(), cx)?;
    while !children.is_empty() {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while batch.len() < BATCH_ROWS
            && bytes < BATCH_BYTES
            && let Some(mut row) = children.pop()?
        {
            let key = row.split_off(row.len() - reference.key().columns.len());
            let values = match action {
                Action::NoAction | Action::Restrict => {
                    return Err(violation::restricted(reference, &key, cx.environment));
                }
                Action::Cascade => match replacements.get(&key[..]) {
                    Some(Some(replacement)) => Some(as_child(reference, replacement, cx)?),
                    _ => None,
                },
                Action::SetNull => Some(vec![Value::Null; key.len()]),
                Action::SetDefault => Some(defaults(reference, cx).await?),
            };
            let new = values.map(|values| with_key(reference, row.clone(), values)).transpose()?;
            let change = Change { old: Some(Row::new(table, row)), new };
            bytes += change.size();
            batch.push(change);
        }
        changer.read_ahead(&batch, cx).await?;
        for change in batch {
            cx.tick().await;
            changer.apply(change, cx).await?;
        }
    }
    Ok(())
}

fn with_key(reference: &Reference, mut row: Vec<Value>, values: Vec<Value>) -> Result<Row> {
    for (column, value) in reference.key().columns.iter().zip(values) {
        *cell(&reference.child, &mut row, *column)? = value;
    }
    Ok(Row::new(&reference.child, row))
}

/// Converts the key of a parent as an assignment to the referencing columns does.
fn as_child(reference: &Reference, values: &[Value], cx: &Context<'_>) -> Result<Vec<Value>> {
    let convert =
        |(value, (child, parent))| cast(value, parent, child, Coercion::Assignment, cx.environment.context());
    values.iter().zip(reference.types()).map(convert).collect()
}

/// Evaluates the defaults of the referencing columns.
async fn defaults(reference: &Reference, cx: &mut Context<'_>) -> Result<Vec<Value>> {
    let plan = cx.plan;
    let rules = plan.rules.iter().find(|rules| rules.table == reference.child.id);
    let defaults = rules.map_or(&[][..], |rules| &rules.defaults);
    let mut values = Vec::new();
    for column in &reference.key().columns {
        values.push(match defaults.iter().find(|(id, _)| id == column) {
            Some((_, default)) => cx.eval(default).await?,
            None => Value::Null,
        });
    }
    Ok(values)
}
