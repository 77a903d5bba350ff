//! Groups rows, and feeds them to aggregates.
//!
//! Groups are kept in memory while there is room. The rows of further groups go to a sorter, and so do the arguments of
//! aggregates with `DISTINCT` or `ORDER BY`. The sorter's keys are that of the group and the number of such an aggregate,
//! or 0 for a row. So groups come out in the order of their keys, and see their rows in the same order, wherever they were.

use std::collections::BTreeMap;

use sql_functions::Body;
use sql_functions::aggregate::Accumulator;
use sql_ir::{Aggregate, Expr, Group};
use sql_spill::{Allowance, Sorted, Sorter};
use sql_types::{Error, Result, Value, packed};

use super::evaluating::Evaluating;
use super::sort::write_sort_key;
use super::{Loading, Next, Node};
use crate::context::{Context, Row, key_of, size_of_row};

/// Roughly the bytes of an aggregate that has seen no rows.
const AGGREGATE_BYTES: usize = 160;

pub(super) struct Grouping<'p> {
    input: Node<'p>,
    group: &'p Group,
    groups: Option<Groups>,
}

/// What memory still has room for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Room {
    NewGroups,
    RowsOfKeptGroups,
    Nothing,
}

struct Groups {
    partials: BTreeMap<Row, Partial>,
    memory: Allowance,
    room: Room,
    sorter: Option<Sorter>,
    sorted: Option<Sorted>,
    /// The key of the row that was read last.
    key: Vec<Value>,
    /// The arguments of one aggregate for that row. Like `key`, this is kept so that a row needs no allocation.
    arguments: Vec<Value>,
    /// If groups are streamed: the `columns` of the row that was read last, if that row begins the next group.
    ahead: Option<Row>,
    has_input_ended: bool,
    finishing: Option<Finishing>,
}

/// A group whose rows may not all have been read.
struct Partial {
    columns: Row,
    accumulators: Vec<Box<dyn Accumulator>>,
    /// Its part of the reserved memory.
    bytes: usize,
}

/// The next group to be returned, while it gets its entries from the sorter.
struct Finishing {
    key: Row,
    partial: Partial,
    /// What the keys of those entries begin with.
    prefix: Vec<u8>,
    /// The key of the last of them, by which `DISTINCT` knows duplicates.
    last: Vec<u8>,
}

impl<'p> Grouping<'p> {
    pub fn new(input: Node<'p>, group: &'p Group) -> Self {
        Self { input, group, groups: None }
    }

    /// Returns the keys, and the arguments, filters and orders of the aggregates.
    pub fn exprs(&self) -> impl Iterator<Item = &'p Expr> {
        let inputs = self.group.aggregates.iter().flat_map(|Aggregate { call, filter, order, .. }| {
            call.arguments.iter().chain(filter).chain(order.iter().map(|key| &key.value))
        });
        self.group.keys.iter().map(|(_, key)| key).chain(inputs)
    }
}

impl Evaluating for Grouping<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let (group, groups) = (self.group, self.groups.get_or_insert_with(|| Groups::new(cx)));
        if groups.finishing.is_none() {
            if let Some(columns) = groups.ahead.take() {
                cx.restore(&group.columns, columns);
                groups.add(group, cx).await?;
            }
            while !groups.has_input_ended {
                if !pull!(self.input, cx) {
                    groups.has_input_ended = true;
                    if group.keys.is_empty() && groups.partials.is_empty() {
                        groups
                            .partials
                            .insert(Row::default(), Partial::new(group, cx.save(&group.columns), cx)?);
                    }
                    break;
                }
                for (_, expr) in &group.keys {
                    groups.key.push(cx.eval(expr).await?);
                }
                if group.streams
                    && !groups.partials.is_empty()
                    && !groups.partials.contains_key(&groups.key[..])
                {
                    groups.ahead = Some(cx.save(&group.columns));
                    break;
                }
                groups.add(group, cx).await?;
            }
            groups.finishing = groups.next_group(group, cx)?;
        }
        groups.finish(group, cx)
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
        let (partials, sorter, sorted, key, arguments, ahead, has_input_ended, finishing) =
            Default::default();
        let (memory, room) = (cx.workspace().allowance(), Room::NewGroups);
        Self { partials, memory, room, sorter, sorted, key, arguments, ahead, has_input_ended, finishing }
    }

    /// Adds the row that is in the registers to the group of `key`, and empties `key`.
    async fn add(&mut self, group: &Group, cx: &mut Context<'_>) -> Result<()> {
        // A single group has to fit into memory in the end anyway.
        let may_spill = !group.streams && !group.keys.is_empty();
        let mut partial = match (self.room, self.partials.get_mut(&self.key[..])) {
            (Room::Nothing, _) | (Room::RowsOfKeptGroups, None) => None,
            (_, Some(partial)) => Some(partial),
            (Room::NewGroups, None) => {
                let mut partial = Partial::new(group, cx.save(&group.columns), cx)?;
                let aggregates = group.aggregates.len() * AGGREGATE_BYTES;
                partial.bytes = size_of_row(&self.key) + size_of_row(&partial.columns) + aggregates;
                if !reserve(&mut self.memory, partial.bytes)? && may_spill {
                    self.room = Room::RowsOfKeptGroups;
                }
                Some(self.partials.entry(self.key[..].into()).or_insert(partial))
            }
        };
        let mut row = Vec::new();
        if partial.is_none() {
            packed::write_all(self.key.iter().chain(group.columns.iter().map(|var| cx.get(*var))), &mut row);
        }
        for (position, aggregate) in group.aggregates.iter().enumerate() {
            self.arguments.clear();
            let counts = evaluate_arguments(aggregate, &mut self.arguments, cx).await?;
            if sorts_arguments(aggregate) {
                if counts {
                    let (mut key, mut arguments) = (entry_key(&self.key, position as u32 + 1), Vec::new());
                    write_sort_key(&aggregate.order, &mut key, cx).await?;
                    if aggregate.distinct {
                        key.extend(key_of(&self.arguments));
                    }
                    packed::write_all(&self.arguments, &mut arguments);
                    let sorter = self.sorter.get_or_insert_with(|| Sorter::new(cx.workspace()));
                    sorter.push(&key, position as u64 + 1, Some(&arguments))?;
                }
            } else if let Some(partial) = &mut partial {
                let bytes = if counts { partial.add(group, position, &self.arguments, cx)? } else { 0 };
                if bytes > 0 && !reserve(&mut self.memory, bytes)? && may_spill {
                    self.room = Room::Nothing;
                }
            } else {
                packed::write(&Value::Bool(counts), &mut row);
                packed::write_all(self.arguments.iter().filter(|_| counts), &mut row);
            }
        }
        if partial.is_none() {
            let sorter = self.sorter.get_or_insert_with(|| Sorter::new(cx.workspace()));
            sorter.push(&entry_key(&self.key, 0), 0, Some(&row))?;
        }
        self.key.clear();
        Ok(())
    }

    /// Returns the group with the lowest key, once no more rows can come for it.
    fn next_group(&mut self, group: &Group, cx: &mut Context<'_>) -> Result<Option<Finishing>> {
        if let Some(sorter) = self.sorter.take() {
            self.sorted = Some(sorter.finish()?);
        }
        self.sorted.take_if(|sorted| sorted.key().is_none());
        let kept = self.partials.first_entry();
        let prefix = kept.as_ref().filter(|_| self.sorted.is_some()).map(|kept| key_of(kept.key()));
        let comes_first =
            |sorted: &&mut Sorted| prefix.as_deref().is_none_or(|prefix| sorted.key() < Some(prefix));
        let Some(sorted) = self.sorted.as_mut().filter(comes_first) else {
            let (kept, prefix) = (kept.map(|kept| kept.remove_entry()), prefix.unwrap_or_default());
            return Ok(kept.map(|(key, partial)| Finishing { key, partial, prefix, last: Vec::new() }));
        };
        let row = packed::read_all(&sorted.pop()?.and_then(|(_, row)| row).unwrap_or_default())?;
        let (key, columns, arguments) = split(group, &row)?;
        let mut partial = Partial::new(group, columns.into(), cx)?;
        self.memory.grow(partial.add_row(group, arguments, cx)?)?;
        Ok(Some(Finishing { key: key.into(), partial, prefix: key_of(key), last: Vec::new() }))
    }

    /// Gives the next group its entries from the sorter, and returns it.
    fn finish(&mut self, group: &Group, cx: &mut Context<'_>) -> Result<Next> {
        while let (Some(Finishing { partial, prefix, last, .. }), Some(sorted)) =
            (&mut self.finishing, &mut self.sorted)
            && let Some(key) = sorted.key().filter(|key| key.starts_with(prefix))
        {
            if cx.is_turn_over() {
                return Ok(Next::EndOfTurn);
            }
            cx.count_step();
            let is_duplicate = key == *last;
            key.clone_into(last);
            let Some((number, Some(values))) = sorted.pop()? else { break };
            let bytes = match (number as usize).checked_sub(1) {
                None => partial.add_row(group, split(group, &packed::read_all(&values)?)?.2, cx)?,
                Some(position) if is_duplicate && group.aggregates[position].distinct => 0,
                Some(position) => partial.add(group, position, &packed::read_all(&values)?, cx)?,
            };
            if bytes > 0 {
                self.memory.grow(bytes)?;
            }
        }
        let Some(Finishing { key, partial, .. }) = self.finishing.take() else { return Ok(Next::Done) };
        group.keys.iter().zip(key).for_each(|((var, _), value)| cx.set(*var, value));
        cx.restore(&group.columns, partial.columns);
        for (aggregate, accumulator) in group.aggregates.iter().zip(partial.accumulators) {
            let result = cx.environment.admit(accumulator.finish(aggregate.call.context(cx.environment))?)?;
            cx.set(aggregate.result, result);
        }
        self.memory.shrink(partial.bytes);
        Ok(Next::Row)
    }
}

/// Reserves bytes that are already in use, and returns whether there is room for more.
fn reserve(memory: &mut Allowance, bytes: usize) -> Result<bool> {
    if memory.try_grow(bytes) { Ok(true) } else { memory.grow(bytes).map(|()| false) }
}

fn sorts_arguments(aggregate: &Aggregate) -> bool {
    aggregate.distinct || !aggregate.order.is_empty()
}

fn entry_key(group: &[Value], number: u32) -> Vec<u8> {
    let mut key = key_of(group);
    key.extend(number.to_be_bytes());
    key
}

/// Splits a row from the sorter into the key of its group, its columns, and what it has for the aggregates.
fn split<'a>(group: &Group, row: &'a [Value]) -> Result<(&'a [Value], &'a [Value], &'a [Value])> {
    let parts = row.split_at_checked(group.keys.len()).and_then(|(key, rest)| {
        rest.split_at_checked(group.columns.len()).map(|(columns, arguments)| (key, columns, arguments))
    });
    parts.ok_or_else(|| Error::internal("a spilled group has no row"))
}

/// Evaluates the arguments of an aggregate for the row in the registers, and returns whether the row counts.
async fn evaluate_arguments(
    aggregate: &Aggregate,
    arguments: &mut Vec<Value>,
    cx: &mut Context<'_>,
) -> Result<bool> {
    if !cx.passes(&aggregate.filter).await? {
        return Ok(false);
    }
    for argument in &aggregate.call.arguments {
        arguments.push(cx.eval(argument).await?);
    }
    Ok(!(aggregate.call.function.strict && arguments.first().is_some_and(Value::is_null)))
}

impl Partial {
    fn new(group: &Group, columns: Row, cx: &Context<'_>) -> Result<Self> {
        let start = |Aggregate { call, .. }: &Aggregate| match call.function.body {
            Body::Aggregate(start) => Ok(start(call.context(cx.environment))),
            _ => Err(Error::internal(format!("{} is not an aggregate", call.function.name))),
        };
        Ok(Self {
            columns,
            accumulators: group.aggregates.iter().map(start).collect::<Result<_>>()?,
            bytes: 0,
        })
    }

    /// Feeds one aggregate, and returns by how many bytes the group has grown.
    fn add(
        &mut self,
        group: &Group,
        position: usize,
        arguments: &[Value],
        cx: &Context<'_>,
    ) -> Result<usize> {
        let bytes = self.accumulators[position]
            .add(group.aggregates[position].call.context(cx.environment), arguments)?;
        self.bytes += bytes;
        Ok(bytes)
    }

    /// Like [`Partial::add`], for a row from the sorter. For each aggregate that does not sort, it says whether the row
    /// counts, and then has the arguments.
    fn add_row(&mut self, group: &Group, mut row: &[Value], cx: &Context<'_>) -> Result<usize> {
        let before = self.bytes;
        for (position, aggregate) in group.aggregates.iter().enumerate() {
            if !sorts_arguments(aggregate)
                && let Some(Value::Bool(true)) = row.split_off_first()
            {
                let arguments = row.split_off(..aggregate.call.arguments.len());
                self.add(
                    group,
                    position,
                    arguments.ok_or_else(|| Error::internal("a spilled row is cut off"))?,
                    cx,
                )?;
            }
        }
        Ok(self.bytes - before)
    }
}
