//! Computes the keys and spans that a scan reads, from the constraints on the columns of its index.

use std::collections::VecDeque;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use keys::prefix_end;
use sql_catalog::KeyColumn;
use sql_functions::cast::{Coercion, cast};
use sql_ir::{Comparison, Constraint, Scan};
use sql_spill::Sorter;
use sql_txn::Span;
use sql_types::datetime::{DAY, Timestamp};
use sql_types::key::{self, Direction};
use sql_types::{Reservation, Result, Scalar, Type, Value};

use super::build;
use super::range_list::{self, RangeList};
use crate::context::Context;

/// Lists of values for several columns multiply. Beyond this many combinations, the later columns are only filtered.
const MAX_COMBINATIONS: usize = 4096;

/// Something to read.
pub(super) enum Target {
    Key(Bytes),
    Span(Span),
}

/// The encoded values from `start` (inclusive) to `end` (exclusive). Each has a zero byte in front, so that a single
/// byte of 1 can stand for the end of all values.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Range {
    pub start: Vec<u8>,
    pub end: Vec<u8>,
    pub kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// One value, which is not NULL.
    Value,
    Null,
    Many,
}

impl Range {
    fn everything() -> Self {
        Self { start: vec![0], end: vec![1], kind: Kind::Many }
    }

    fn size(&self) -> usize {
        size_of::<Self>() + self.start.len() + self.end.len()
    }

    /// Extends this range by one that does not start before it, if the two overlap. Returns whether they do.
    pub fn absorb(&mut self, next: &mut Self) -> bool {
        let overlaps = next.start < self.end;
        if overlaps {
            self.kind = self.kind.max(next.kind);
            if next.end > self.end {
                self.end = std::mem::take(&mut next.end);
            }
        }
        overlaps
    }

    /// Narrows this range, which is a single value, by the range of the next column.
    fn followed_by(&self, next: &Self) -> Self {
        let extended = |bytes: &[u8]| match bytes {
            [0, rest @ ..] => [&self.start, rest].concat(),
            _ => self.end.clone(),
        };
        Self { start: extended(&next.start), end: extended(&next.end), kind: self.kind.max(next.kind) }
    }
}

/// What remains to be read, in the order of the scan.
#[derive(Default)]
pub(super) struct Targets {
    /// The next targets. There are none only at the end.
    pub next: VecDeque<Target>,
    /// The further ranges of the first column that has a constraint, and the range of all keys that they narrow.
    later: Option<Box<(RangeList, Range)>>,
}

impl Targets {
    fn push(&mut self, scan: &Scan, mut ranges: Vec<Range>, depth: usize) {
        let is_whole_key = scan.index().is_unique() && depth == scan.index().columns.len();
        let target = |Range { start, end, kind }| match kind {
            Kind::Value if is_whole_key => Target::Key(start.into()),
            _ => Target::Span(Span { start: start.into(), end: end.into() }),
        };
        if scan.reverse {
            ranges.reverse();
        }
        self.next.extend(ranges.into_iter().filter(|range| range.start < range.end).map(target));
    }

    /// Gets further targets once the `next` ones have been taken.
    pub fn refill(&mut self, scan: &Scan) -> Result<()> {
        while self.next.is_empty()
            && let Some((list, whole)) = self.later.as_deref_mut().filter(|(list, _)| !list.is_empty())
        {
            let ranges = list.take(scan.reverse)?.iter().map(|range| whole.followed_by(range)).collect();
            self.push(scan, ranges, scan.equal.len() + 1);
        }
        Ok(())
    }
}

/// Returns what to read of the keys with this prefix.
pub(super) async fn targets(
    scan: &Scan,
    prefix: Vec<u8>,
    memory: &mut Reservation,
    cx: &mut Context<'_>,
) -> Result<Targets> {
    let mut targets = Targets::default();
    let index = scan.index();
    let whole = Range { end: prefix_end(&prefix), start: prefix, kind: Kind::Value };
    let mut ranges = vec![whole.clone()];
    let mut depth = scan.equal.len();
    let columns = index.columns[depth..].iter().chain(&scan.table.primary.columns);
    for (constraint, key) in scan.constraints.iter().zip(columns) {
        if let Constraint::Tie(value, constraint) = constraint {
            let value = cx.eval(value).await?;
            let tie = Column::new(scan, &index.columns[scan.equal.len()], memory).point(&value);
            let tie = whole.followed_by(&tie);
            let values = Column::new(scan, key, memory).ranges(constraint, cx).await?;
            let mut allowed = vec![Range { end: tie.start.clone(), ..whole.clone() }];
            allowed.extend(values.iter().map(|value| tie.followed_by(value)));
            allowed.push(Range { start: tie.end, ..whole });
            ranges = intersection(&ranges, &allowed);
            ranges.iter_mut().for_each(|range| range.kind = Kind::Many);
            break;
        }
        if ranges.iter().any(|range| range.kind == Kind::Many) {
            break;
        }
        let values = match Column::new(scan, key, memory).outer_ranges(constraint, cx).await? {
            Ranges::Few(values) => values,
            // The filter tests the constraints after the first anyway.
            Ranges::Many(_) if depth > scan.equal.len() => break,
            Ranges::Many(list) => {
                targets.later = Some(Box::new((list, whole)));
                return targets.refill(scan).map(|()| targets);
            }
        };
        if ranges.len() > 1
            && values.len() > 1
            && ranges.len().saturating_mul(values.len()) > MAX_COMBINATIONS
        {
            break;
        }
        let mut longer = Vec::new();
        for range in &ranges {
            for value in &values {
                let range = range.followed_by(value);
                memory.grow(range.size())?;
                longer.push(range);
            }
        }
        (ranges, depth) = (longer, depth + 1);
    }
    targets.push(scan, ranges, depth);
    Ok(targets)
}

enum Ranges {
    Few(Vec<Range>),
    Many(RangeList),
}

/// Computes the ranges of one column. They are always in ascending order, and do not overlap.
struct Column<'a> {
    ty: Type,
    direction: Direction,
    memory: &'a mut Reservation,
}

impl<'m> Column<'m> {
    fn new(scan: &Scan, key: &KeyColumn, memory: &'m mut Reservation) -> Self {
        let ty = scan.table.column(key.column).map_or(Type::INT8, |column| column.ty.base());
        Self { ty, direction: key.direction, memory }
    }

    /// Like [`Column::ranges`], for the whole constraint of a column. The rows of a subquery may then take any amount of space.
    async fn outer_ranges(&mut self, constraint: &Constraint, cx: &mut Context<'_>) -> Result<Ranges> {
        let parts =
            if let Constraint::All(parts) = constraint { parts } else { std::slice::from_ref(constraint) };
        let list = parts.iter().enumerate().find_map(|(position, part)| match part {
            Constraint::Rows(id, each) => Some((position, *id, each)),
            _ => None,
        });
        let Some((position, id, each)) = list else {
            return self.ranges(constraint, cx).await.map(Ranges::Few);
        };
        let mut allowed = vec![Range::everything()];
        for part in parts[..position].iter().chain(&parts[position + 1..]) {
            allowed = intersection(&allowed, &self.ranges(part, cx).await?);
        }
        let (mut all, mut memory, mut sorter) = (Vec::new(), cx.workspace().allowance(), None);
        let mut rows = build(cx.plan, &cx.subplan(id)?.root)?;
        while cx.next(&mut *rows).await? {
            for range in self.ranges(each, cx).await? {
                let candidates = &allowed[allowed.partition_point(|allowed| allowed.end <= range.start)..];
                all.extend(intersection(std::slice::from_ref(&range), candidates));
                // The targets take as much again.
                if sorter.is_some() || !memory.try_grow(3 * range.size()) {
                    let sorter = sorter.get_or_insert_with(|| Sorter::new(cx.workspace()));
                    std::mem::take(&mut all).iter().try_for_each(|range| range_list::push(sorter, range))?;
                    memory.clear();
                }
            }
        }
        sorter.map_or(Ok(Ranges::Few(union(all))), |sorter| {
            RangeList::new(sorter, &cx.workspace()).map(Ranges::Many)
        })
    }

    fn ranges<'a>(
        &'a mut self,
        constraint: &'a Constraint,
        cx: &'a mut Context<'_>,
    ) -> BoxFuture<'a, Result<Vec<Range>>> {
        Box::pin(async move {
            cx.tick().await;
            let mut all = Vec::new();
            match constraint {
                Constraint::Compare(comparison, expr) => {
                    return Ok(self.compared(*comparison, &cx.eval(expr).await?));
                }
                Constraint::Rounded(comparison, expr) => {
                    let value = cx.eval(expr).await?;
                    return Ok(self.near(*comparison, self.rounded(&value, expr.ty(), cx)));
                }
                Constraint::Like(pattern) => {
                    let pattern = cx.eval(pattern).await?;
                    return Ok(if pattern.is_null() { all } else { self.like(pattern.as_text()?) });
                }
                Constraint::Null => return Ok(vec![self.point(&Value::Null)]),
                Constraint::NotNull => return Ok(vec![self.not_null()]),
                Constraint::When(condition) => all.extend(cx.test(condition).await?.then(Range::everything)),
                Constraint::Tie(..) => all.push(Range::everything()),
                Constraint::All(parts) => {
                    all.push(Range::everything());
                    for part in parts {
                        all = intersection(&all, &self.ranges(part, cx).await?);
                    }
                }
                Constraint::Any(parts) => {
                    for part in parts {
                        self.add(part, &mut all, cx).await?;
                    }
                }
                Constraint::Elements(array, element, each) => {
                    let Value::Array(array) = cx.eval(array).await? else { return Ok(all) };
                    for value in &array.elements {
                        cx.set(*element, value.clone());
                        self.add(each, &mut all, cx).await?;
                    }
                }
                Constraint::Rows(id, each) => {
                    let mut rows = build(cx.plan, &cx.subplan(*id)?.root)?;
                    while cx.next(&mut *rows).await? {
                        self.add(each, &mut all, cx).await?;
                    }
                }
            }
            Ok(union(all))
        })
    }

    async fn add(
        &mut self,
        constraint: &Constraint,
        all: &mut Vec<Range>,
        cx: &mut Context<'_>,
    ) -> Result<()> {
        for range in self.ranges(constraint, cx).await? {
            self.memory.grow(range.size())?;
            all.push(range);
        }
        Ok(())
    }

    fn point(&self, value: &Value) -> Range {
        let mut start = vec![0];
        key::write(value, self.direction, &mut start);
        Range { end: prefix_end(&start), start, kind: if value.is_null() { Kind::Null } else { Kind::Value } }
    }

    fn not_null(&self) -> Range {
        let null = self.point(&Value::Null);
        if self.direction.nulls_first {
            Range { start: null.end, ..Range::everything() }
        } else {
            Range { end: null.start, ..Range::everything() }
        }
    }

    fn compared(&self, comparison: Comparison, value: &Value) -> Vec<Range> {
        if value.is_null() {
            return Vec::new();
        }
        let point = self.point(value);
        let below = |end| Range { end, ..self.not_null() };
        let above = |start| Range { start, ..self.not_null() };
        match if self.direction.descending { comparison.mirrored() } else { comparison } {
            Comparison::Equal => vec![point],
            Comparison::NotEqual => vec![below(point.start), above(point.end)],
            Comparison::Less => vec![below(point.start)],
            Comparison::LessOrEqual => vec![below(point.end)],
            Comparison::Greater => vec![above(point.end)],
            Comparison::GreaterOrEqual => vec![above(point.start)],
        }
    }

    /// Returns the least and the greatest value of the column that may stand for one of a finer type, if there are any.
    fn rounded(&self, value: &Value, ty: Type, cx: &Context<'_>) -> Option<[Value; 2]> {
        let round =
            |value: &Value| cast(value, ty, self.ty, Coercion::Explicit, cx.environment.context()).ok();
        let rounded = round(value)?;
        if let Value::Timestamp(time) = value
            && ty.scalar == Scalar::TimestampTz
            && time.is_finite()
        {
            // Local times are out of order around a change of the offset, by a day at most.
            let after = |days: i64| round(&Value::Timestamp(Timestamp(time.0 + days * DAY).checked().ok()?));
            let bounds = [after(-2)?, after(2)?];
            if !matches!(&bounds, [Value::Timestamp(low), Value::Timestamp(high)] if high.0 - low.0 == 4 * DAY)
            {
                return Some(bounds);
            }
        }
        Some([rounded.clone(), rounded])
    }

    /// Returns the values that may compare like this to one that is known to be within the bounds.
    fn near(&self, comparison: Comparison, bounds: Option<[Value; 2]>) -> Vec<Range> {
        let Some([low, high]) = bounds else {
            return if comparison == Comparison::Equal && self.ty.category() == 'N' {
                Vec::new()
            } else {
                vec![self.not_null()]
            };
        };
        let from = self.compared(Comparison::GreaterOrEqual, &low);
        let to = self.compared(Comparison::LessOrEqual, &high);
        match comparison {
            Comparison::Equal if low == high => self.compared(comparison, &low),
            Comparison::Equal => intersection(&from, &to),
            Comparison::NotEqual => vec![self.not_null()],
            Comparison::Less | Comparison::LessOrEqual => to,
            Comparison::Greater | Comparison::GreaterOrEqual => from,
        }
    }

    /// Returns the strings that begin with the literal start of a pattern.
    fn like(&self, pattern: &str) -> Vec<Range> {
        let mut prefix = String::new();
        let mut characters = pattern.chars();
        while let Some(character) = characters.next().filter(|character| !matches!(character, '%' | '_')) {
            prefix.extend(if character == '\\' { characters.next() } else { Some(character) });
        }
        let from = self.compared(Comparison::GreaterOrEqual, &Value::text(prefix.as_str()));
        while let Some(last) = prefix.pop() {
            if let Some(next) = (last..=char::MAX).nth(1) {
                prefix.push(next);
                return intersection(&from, &self.compared(Comparison::Less, &Value::text(prefix)));
            }
        }
        from
    }
}

fn union(mut ranges: Vec<Range>) -> Vec<Range> {
    ranges.sort_unstable();
    ranges.dedup_by(|next, last| last.absorb(next));
    ranges
}

fn intersection(mut first: &[Range], mut second: &[Range]) -> Vec<Range> {
    let mut ranges = Vec::new();
    while let ([one, after_one @ ..], [other, after_other @ ..]) = (first, second) {
        let (start, end) = (Ord::max(&one.start, &other.start), Ord::min(&one.end, &other.end));
        if start < end {
            // A range never ends within a single value, so that is either wholly in it or not at all.
            ranges.push(Range { start: start.clone(), end: end.clone(), kind: one.kind.min(other.kind) });
        }
        if one.end < other.end {
            first = after_one;
        } else {
            second = after_other;
        }
    }
    ranges
}
