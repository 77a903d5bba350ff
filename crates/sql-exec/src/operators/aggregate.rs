//! Groups rows, and feeds them to aggregates.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use sql_functions::Body;
use sql_functions::aggregate::Accumulator;
use sql_ir::{Aggregate, Group};
use sql_types::{Error, Reservation, Result, Value};

use super::Cursor;
use super::sort::{Ordered, Sorted, size_of_entry, sort_key};
use crate::context::{Context, Row, size_of_row};

/// Roughly the bytes of an aggregate that has seen no rows.
const AGGREGATE_BYTES: usize = 160;

struct Grouping {
    /// `None` once the input has ended.
    input: Option<Cursor>,
    groups: BTreeMap<Row, Partial>,
    /// If it streams: the key of the row that has been read, and that begins the next group, and its `columns`.
    ahead: Option<(Row, Row)>,
    memory: Reservation,
}

/// A group whose rows may not all have been read.
struct Partial {
    columns: Row,
    aggregates: Vec<Aggregating>,
}

struct Aggregating {
    accumulator: Box<dyn Accumulator>,
    /// With `DISTINCT` or `ORDER BY`, the arguments wait here until the group is complete.
    waiting: Sorted,
}

pub(super) async fn group(group: &Group, cursor: &mut Cursor, cx: &mut Context<'_>) -> Result<bool> {
    let state = cursor.state_or(|| Grouping {
        input: Some(Cursor::default()),
        groups: BTreeMap::new(),
        ahead: None,
        memory: cx.budget.reserve(),
    })?;
    if let Some((key, columns)) = state.ahead.take() {
        cx.restore(&group.columns, columns);
        state.memory.clear();
        state.add(group, key, cx).await?;
    }
    while let Some(input) = &mut state.input {
        if !cx.next(&group.input, input).await? {
            state.input = None;
            if group.keys.is_empty() && state.groups.is_empty() {
                state.groups.insert(Row::default(), Partial::new(group, cx)?);
            }
            break;
        }
        let mut key = Vec::with_capacity(group.keys.len());
        for (_, expr) in &group.keys {
            key.push(cx.eval(expr).await?);
        }
        if group.streams && !state.groups.is_empty() && !state.groups.contains_key(&key[..]) {
            state.ahead = Some((key.into(), cx.save(&group.columns)));
            break;
        }
        state.add(group, key.into(), cx).await?;
    }
    let Some((key, partial)) = state.groups.pop_first() else { return Ok(false) };
    group.keys.iter().zip(key).for_each(|((var, _), value)| cx.set(*var, value));
    cx.restore(&group.columns, partial.columns);
    for (aggregate, aggregating) in group.aggregates.iter().zip(partial.aggregates) {
        let result = aggregating.finish(aggregate, cx).await?;
        cx.set(aggregate.result, result);
    }
    Ok(true)
}

impl Grouping {
    /// Adds the row that is in the registers.
    async fn add(&mut self, group: &Group, key: Row, cx: &mut Context<'_>) -> Result<()> {
        let partial = match self.groups.entry(key) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let partial = Partial::new(group, cx)?;
                let aggregates = group.aggregates.len() * AGGREGATE_BYTES;
                self.memory.grow(size_of_row(entry.key()) + size_of_row(&partial.columns) + aggregates)?;
                entry.insert(partial)
            }
        };
        for (aggregate, aggregating) in group.aggregates.iter().zip(&mut partial.aggregates) {
            let bytes = aggregating.add(aggregate, cx).await?;
            if bytes > 0 {
                self.memory.grow(bytes)?;
            }
        }
        Ok(())
    }
}

impl Partial {
    fn new(group: &Group, cx: &Context<'_>) -> Result<Self> {
        let start = |Aggregate { call, .. }: &Aggregate| match call.function.body {
            Body::Aggregate(start) => {
                Ok(Aggregating { accumulator: start(call.context(cx.environment)), waiting: Sorted::new() })
            }
            _ => Err(Error::internal(format!("{} is not an aggregate", call.function.name))),
        };
        let aggregates = group.aggregates.iter().map(start).collect::<Result<_>>()?;
        Ok(Self { columns: cx.save(&group.columns), aggregates })
    }
}

impl Aggregating {
    /// Adds the row that is in the registers, and returns by how many bytes this has grown.
    async fn add(&mut self, aggregate: &Aggregate, cx: &mut Context<'_>) -> Result<usize> {
        let Aggregate { call, distinct, order, filter, .. } = aggregate;
        if !cx.passes(filter).await? {
            return Ok(0);
        }
        let arguments = cx.eval_all(&call.arguments).await?;
        if call.function.strict && arguments.first().is_some_and(Value::is_null) {
            return Ok(0);
        }
        if !distinct && order.is_empty() {
            return self.accumulator.add(call.context(cx.environment), &arguments);
        }
        let mut key = sort_key(order, cx).await?;
        let mut number = 0;
        if *distinct {
            key.extend(arguments.iter().cloned().map(Ordered::Ascending));
        } else {
            number = self.waiting.len() as u64;
        }
        // The first entry of a tree takes a whole node.
        let size = size_of_entry(&key, &arguments) + if self.waiting.is_empty() { 512 } else { 0 };
        let Entry::Vacant(entry) = self.waiting.entry((key, number)) else { return Ok(0) };
        entry.insert(arguments);
        Ok(size)
    }

    async fn finish(mut self, aggregate: &Aggregate, cx: &mut Context<'_>) -> Result<Value> {
        let mut memory = cx.budget.reserve();
        for arguments in self.waiting.into_values() {
            memory.grow(self.accumulator.add(aggregate.call.context(cx.environment), &arguments)?)?;
            cx.tick().await;
        }
        cx.environment.admit(self.accumulator.finish(aggregate.call.context(cx.environment))?)
    }
}
