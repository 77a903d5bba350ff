//! Checks that no row refers to a key that does not exist.

use sql_catalog::{Action, Deferral, Name, RowMode, Table, keys};
use sql_functions::Environment;
use sql_spill::Queue;
use sql_txn::{Deferred, Mark, Transaction};
use sql_types::{Error, Oid, Result, Value, bail};

use super::changer::Row;
use super::events::{Event, Events};
use super::references::Reference;
use super::{project, violation};

/// Runs the checks of foreign keys that have waited for the commit.
pub async fn check_deferred(transaction: &mut Transaction, environment: &dyn Environment) -> Result<()> {
    run_deferred(None, transaction, environment).await
}

/// Runs `SET CONSTRAINTS`. Without names, it is `ALL`.
pub async fn set_constraints(
    transaction: &mut Transaction,
    environment: &dyn Environment,
    names: &[Name],
    deferred: bool,
) -> Result<()> {
    let mut constraints = Vec::from_iter(names.is_empty().then_some(None));
    for name in names {
        constraints.extend(deferrable_named(name, deferred, environment)?.into_iter().map(Some));
    }
    for constraint in constraints {
        transaction.set_deferred(constraint, deferred)?;
        if !deferred {
            run_deferred(constraint, transaction, environment).await?;
        }
    }
    Ok(())
}

/// Returns the deferrable constraints with a name, from the first schema that has any constraint with it.
fn deferrable_named(name: &Name, deferred: bool, environment: &dyn Environment) -> Result<Vec<Oid>> {
    let catalog = environment.catalog();
    let schemas = catalog.schemas_for(name, environment.search_path());
    if let Some(schema) = name.schema.as_ref().filter(|_| schemas.is_empty()) {
        bail!(INVALID_SCHEMA_NAME, "schema \"{schema}\" does not exist");
    }
    let name = &name.name;
    for schema in schemas {
        let all =
            catalog.tables_with_constraint(schema, name).into_iter().flat_map(|table| constraints_of(table));
        let named = Vec::from_iter(all.filter(|(found, _)| *found == name).map(|(_, deferrable)| deferrable));
        if deferred && named.contains(&None) {
            bail!(WRONG_OBJECT_TYPE, "constraint \"{name}\" is not deferrable");
        }
        if !named.is_empty() {
            return Ok(named.into_iter().flatten().collect());
        }
    }
    bail!(UNDEFINED_OBJECT, "constraint \"{name}\" does not exist")
}

/// Returns the name of each constraint, with its id if it can be deferred.
fn constraints_of(table: &Table) -> impl Iterator<Item = (&String, Option<Oid>)> {
    let others = (table.all_indexes().filter(|index| index.is_constraint()).map(|index| &index.name))
        .chain(table.checks.iter().map(|check| &check.name))
        .chain(table.columns.iter().flat_map(|column| &column.not_null_name));
    let keys = table.foreign_keys.iter();
    let keys = keys.map(|key| (&key.name, (key.deferral != Deferral::NotDeferrable).then_some(key.id)));
    keys.chain(others.map(|name| (name, None)))
}

async fn run_deferred(
    constraint: Option<Oid>,
    transaction: &mut Transaction,
    environment: &dyn Environment,
) -> Result<()> {
    let (workspace, mut events) = (transaction.workspace().clone(), Events::default());
    let add = |check| events.add(Event { check, replacement: None }, Action::NoAction, || workspace.clone());
    transaction.take_deferred(constraint, add)?;
    while let Some((_, batch)) = events.next_batch(&workspace)? {
        // Checks that find their rows among the transaction's writes never wait.
        workspace.check_interrupt()?;
        transaction.enter(&transaction.statement());
        let result =
            run(&Vec::from_iter(batch.into_iter().map(|event| event.check)), transaction, environment).await;
        transaction.leave();
        result?;
    }
    Ok(())
}

/// Runs checks of one side of one foreign key.
pub(super) async fn run(
    checks: &[Deferred],
    transaction: &mut Transaction,
    environment: &dyn Environment,
) -> Result<()> {
    let Some(first) = checks.first() else { return Ok(()) };
    let Some(reference) = Reference::find(first.table, first.constraint, transaction.catalog()) else {
        return Ok(());
    };
    match (find_violation(&reference, checks, transaction, environment).await?, reference.build()) {
        (None, _) => Ok(()),
        (Some(error), None) => Err(error),
        (Some(_), Some(build)) => transaction.put(keys::violation(first.table, build), Default::default()),
    }
}

async fn find_violation(
    reference: &Reference,
    checks: &[Deferred],
    transaction: &mut Transaction,
    environment: &dyn Environment,
) -> Result<Option<Error>> {
    let failed = without_parent(reference, checks, transaction, environment).await?;
    if checks.iter().any(|check| check.is_removed) {
        let keys = Vec::from_iter(failed.iter().map(|check| &check.values[..]));
        let mut children = Queue::new(transaction.workspace().clone());
        reference.children(&keys, 1, RowMode::KeyShare, transaction, environment, &mut children).await?;
        let error = |row: Vec<Value>| {
            violation::still_referenced(
                reference,
                &row[row.len() - reference.key().columns.len()..],
                environment,
            )
        };
        return Ok(children.pop()?.map(error));
    }
    for check in failed {
        // The row may have been deleted or changed since.
        let Some(stored) = transaction.get(check.child.clone(), Mark::LATEST).await? else { continue };
        let row = Row::decode(&reference.child, &stored, environment.context().names)?;
        if project(&reference.child, &row, &reference.key().columns) == check.values {
            return Ok(Some(violation::no_parent(reference, &check.values, environment)));
        }
    }
    Ok(None)
}

/// Returns the checks whose key the parent does not have.
async fn without_parent<'a>(
    reference: &Reference,
    checks: &'a [Deferred],
    transaction: &mut Transaction,
    environment: &dyn Environment,
) -> Result<Vec<&'a Deferred>> {
    let mut keys = Vec::with_capacity(checks.len());
    for check in checks {
        let values: Option<Vec<Value>> = match check.is_removed {
            true => Some(check.values.clone()),
            false => reference.as_parent(&check.values, environment),
        };
        keys.push(values.map(|values| reference.parent_key(&values)).transpose()?);
    }
    let asked = keys.iter().flatten().cloned().collect();
    let mut exists = transaction.expect_present(asked).await?.into_iter();
    let checks = checks.iter().zip(keys);
    Ok(checks
        .filter(|(_, key)| key.is_none() || exists.next() != Some(true))
        .map(|(check, _)| check)
        .collect())
}
