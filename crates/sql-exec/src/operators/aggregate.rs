//! Groups rows, and feeds them to aggregates.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use sql_functions::Body;
use sql_functions::aggregate::Accumulator;
use sql_ir::{Aggregate, Expr, Group};
use sql_types::{Error, Reservation, Result, Value};

use super::evaluating::Evaluating;
use super::sort::{Ordered, Sorted, size_of_entry, sort_key};
use super::{Loading, Next, Node};
use crate::context::{Context, Row, size_of_row};

/// Roughly the bytes of an aggregate that has seen no rows.
const AGGREGATE_BYTES: usize = 160;

pub(super) struct Grouping<'p> {
    input: Node<'p>,
    group: &'p Group,
    groups: Option<Groups>,
}

struct Groups {
    partials: BTreeMap<Row, Partial>,
    /// The key of the row that was read last.
    key: Vec<Value>,
    /// The arguments of one aggregate for that row. Like `key`, this is kept so that a row needs no allocation.
    arguments: Vec<Value>,
    /// If groups are streamed: the `columns` of the row that was read last, if that row begins the next group.
    ahead: Option<Row>,
    has_input_ended: bool,
    memory: Reservation,
}

/// A group whose rows may not all have been read.
struct Partial {
    columns: Row,
    aggregates: Vec<Aggregating>,
    /// Its part of the reserved memory.
    bytes: usize,
}

struct Aggregating {
    accumulator: Box<dyn Accumulator>,
    /// With `DISTINCT` or `ORDER BY`, the arguments wait here until the group is complete.
    waiting: Sorted,
}

impl<'p> Grouping<'p> {
    pub fn new(input: Node<'p>, group: &'p Group) -> Self {
        Self { input, group, groups: None }
    }

    /// Returns whether an aggregate gets all its arguments at the end of a group, which may take several turns.
    pub fn sorts_arguments(&self) -> bool {
        self.group.aggregates.iter().any(sorts_arguments)
    }

    /// Returns the keys, and the arguments and filters of the aggregates.
    pub fn exprs(&self) -> impl Iterator<Item = &'p Expr> {
        let aggregates = self.group.aggregates.iter();
        let inputs =
            aggregates.flat_map(|aggregate| aggregate.call.arguments.iter().chain(&aggregate.filter));
        self.group.keys.iter().map(|(_, key)| key).chain(inputs)
    }
}

impl Evaluating for Grouping<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let (group, groups) = (self.group, self.groups.get_or_insert_with(|| Groups::new(cx)));
        if let Some(columns) = groups.ahead.take() {
            cx.restore(&group.columns, columns);
            groups.add(group, cx).await?;
        }
        while !groups.has_input_ended {
            if !pull!(self.input, cx) {
                groups.has_input_ended = true;
                if group.keys.is_empty() && groups.partials.is_empty() {
                    groups.partials.insert(Row::default(), Partial::new(group, cx)?);
                }
                break;
            }
            for (_, expr) in &group.keys {
                groups.key.push(cx.eval(expr).await?);
            }
            if group.streams && !groups.partials.is_empty() && !groups.partials.contains_key(&groups.key[..])
            {
                groups.ahead = Some(cx.save(&group.columns));
                break;
            }
            groups.add(group, cx).await?;
        }
        let Some((key, partial)) = groups.partials.pop_first() else { return Ok(Next::Done) };
        group.keys.iter().zip(key).for_each(|((var, _), value)| cx.set(*var, value));
        cx.restore(&group.columns, partial.columns);
        for (aggregate, aggregating) in group.aggregates.iter().zip(partial.aggregates) {
            let result = aggregating.finish(aggregate, cx).await?;
            cx.set(aggregate.result, result);
        }
        groups.memory.shrink(partial.bytes);
        Ok(Next::Row)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        self.input.next_batch(cx)
    }

    fn rewind(&mut self) {
        self.groups = None;
        self.input.rewind();
    }
}

impl Groups {
    fn new(cx: &Context<'_>) -> Self {
        let (partials, key, arguments) = Default::default();
        Self { partials, key, arguments, ahead: None, has_input_ended: false, memory: cx.budget.reserve() }
    }

    /// Adds the row that is in the registers to the group of `key`, and empties `key`.
    async fn add(&mut self, group: &Group, cx: &mut Context<'_>) -> Result<()> {
        let partial = match self.partials.get_mut(&self.key[..]) {
            Some(partial) => partial,
            None => {
                let mut partial = Partial::new(group, cx)?;
                let aggregates = group.aggregates.len() * AGGREGATE_BYTES;
                partial.bytes = size_of_row(&self.key) + size_of_row(&partial.columns) + aggregates;
                self.memory.grow(partial.bytes)?;
                self.partials.entry(self.key.drain(..).collect()).or_insert(partial)
            }
        };
        self.key.clear();
        for (aggregate, aggregating) in group.aggregates.iter().zip(&mut partial.aggregates) {
            let bytes = aggregating.add(aggregate, &mut self.arguments, cx).await?;
            self.arguments.clear();
            if bytes > 0 {
                self.memory.grow(bytes)?;
                partial.bytes += bytes;
            }
        }
        Ok(())
    }
}

fn sorts_arguments(aggregate: &Aggregate) -> bool {
    aggregate.distinct || !aggregate.order.is_empty()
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
        Ok(Self { columns: cx.save(&group.columns), aggregates, bytes: 0 })
    }
}

impl Aggregating {
    /// Adds the row that is in the registers, and returns by how many bytes this has grown. It evaluates the arguments
    /// into `arguments`, which must be empty.
    async fn add(
        &mut self,
        aggregate: &Aggregate,
        arguments: &mut Vec<Value>,
        cx: &mut Context<'_>,
    ) -> Result<usize> {
        let Aggregate { call, distinct, order, filter, .. } = aggregate;
        if !cx.passes(filter).await? {
            return Ok(0);
        }
        for argument in &call.arguments {
            arguments.push(cx.eval(argument).await?);
        }
        if call.function.strict && arguments.first().is_some_and(Value::is_null) {
            return Ok(0);
        }
        if !sorts_arguments(aggregate) {
            return self.accumulator.add(call.context(cx.environment), arguments);
        }
        let mut key = sort_key(order, cx).await?;
        let mut number = 0;
        if *distinct {
            key.extend(arguments.iter().cloned().map(Ordered::Ascending));
        } else {
            number = self.waiting.len() as u64;
        }
        // The first entry of a tree takes a whole node.
        let size = size_of_entry(&key, arguments) + if self.waiting.is_empty() { 512 } else { 0 };
        let Entry::Vacant(entry) = self.waiting.entry((key, number)) else { return Ok(0) };
        entry.insert(arguments.drain(..).collect());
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
