//! Inserts the rows of a load. Its storage finds the duplicates later, and its foreign keys are validated at its end.

use sql_catalog::{Table, keys};
use sql_functions::Environment;
use sql_ir::{Operator, Write};
use sql_types::{Error, Result};

use super::changer::Changer;
use super::{change_for_input, violation};
use crate::context::Context;
use crate::operators::Executor;

/// Inserts a row for each set of parameters, and returns their number.
pub(super) async fn insert(
    write: &Write<Operator>,
    changer: &Changer,
    input: &mut dyn Executor,
    cx: &mut Context<'_>,
) -> Result<u64> {
    let mut count = 0;
    while cx.next_parameters()? == Some(true) {
        input.rewind();
        cx.next(input).await?;
        let row = change_for_input(write, cx).await?.new;
        let row = row.ok_or_else(|| Error::internal("a load does not insert"))?;
        changer.check(&row.values, cx).await?;
        let bulk = cx.transaction.loading()?;
        row.entries.into_iter().try_for_each(|(key, value)| bulk.add(key, value))?;
        count += 1;
    }
    Ok(count)
}

/// Returns the error for a key that a load has got twice.
pub fn duplicate_key(table: &Table, key: &[u8], environment: &dyn Environment) -> Result<Error> {
    let (index, row) = keys::decode_key(table, key, environment.context().names)?;
    Ok(violation::unique(table, index, &row, environment))
}
