//! Chooses the executor for each operator of a plan.

use sql_ir::{Expr, Materialize, Operator, Plan};
use sql_types::{Error, Result};

use super::Node;
use super::aggregate::Grouping;
use super::evaluating::evaluating;
use super::filter::{Filter, OneTimeFilter};
use super::full_join::FullHashJoin;
use super::limit::Limit;
use super::lock::Locking;
use super::lookup::LookupJoin;
use super::materialize::Materializing;
use super::nested_loop::NestedLoop;
use super::project::Project;
use super::recursion::Recursion;
use super::scan::{PointScan, SpanScan};
use super::set::{Append, Distinct, SetOp};
use super::sieve::Rule;
use super::sort::Sort;
use super::source::{Functions, SystemScan, Values, Writing};
use super::window::Window;

/// Returns the executor for an operator of a plan.
///
/// An input that is read in one go is built only then, and dropped afterwards. The input of a cache is also built only
/// when it is read, or else `WITH` queries that refer to each other would multiply.
pub(crate) fn build<'p>(plan: &'p Plan, operator: &'p Operator) -> Result<Node<'p>> {
    let build = |input: &'p Operator| build(plan, input);
    Ok(match operator {
        Operator::Scan(scan) if scan.is_point() => Box::new(PointScan::new(scan)),
        Operator::Scan(scan) => Box::new(SpanScan::new(scan)),
        Operator::System { table, columns, key } => Box::new(SystemScan::new(table, columns, key.as_ref())),
        Operator::Values { rows, columns } => {
            evaluating(Values::new(rows, columns), waits(plan, rows.iter().flatten()))
        }
        Operator::Functions { calls, ordinality } => Box::new(Functions::new(calls, *ordinality)),
        Operator::Cte(id) => {
            let cte = plan.ctes.get(id.0).and_then(Option::as_ref);
            build(&cte.ok_or_else(|| Error::internal("a WITH query has no plan"))?.root)?
        }
        Operator::Write { write, counts, returns } => Box::new(Writing::new(write, *counts, *returns)),
        Operator::Filter { input, condition } => {
            evaluating(Filter::new(build(input)?, condition), waits(plan, [condition]))
        }
        Operator::OneTimeFilter { input, condition } => {
            Box::new(OneTimeFilter::new(build(input)?, condition))
        }
        Operator::Project { input, columns } => {
            let waits = waits(plan, columns.iter().map(|(_, value)| value));
            evaluating(Project::new(build(input)?, columns), waits)
        }
        Operator::Limit { input, limit, offset, total } => {
            let waits = waits(plan, limit.iter().chain(offset));
            evaluating(Limit::new(build(input)?, limit.as_ref(), offset.as_ref(), *total), waits)
        }
        Operator::Materialize(cache) => {
            evaluating(Materializing::new(plan, cache), waits(plan, cache.keys.iter().chain(&cache.probes)))
        }
        Operator::Join { left, right, outer, columns } => {
            Box::new(NestedLoop::new(build(left)?, columns, build(right)?, cache_of(right), outer.as_deref()))
        }
        Operator::Lookup(lookup) => {
            evaluating(LookupJoin::new(build(&lookup.left)?, lookup), waits(plan, &lookup.condition))
        }
        Operator::FullJoin(join) => {
            let waits = waits(plan, join.probes.iter().chain(&join.condition));
            evaluating(FullHashJoin::new(build(&join.left)?, join), waits)
        }
        Operator::Group(group) => {
            let grouping = Grouping::new(build(&group.input)?, group);
            let waits = waits(plan, grouping.exprs());
            evaluating(grouping, waits)
        }
        Operator::Window { input, ranking, partition, order, result } => {
            let waits = waits(plan, partition.iter().chain(order));
            evaluating(Window::new(build(input)?, *ranking, partition, order, *result), waits)
        }
        Operator::Sort { input, keys, limit, presorted, columns } => {
            Box::new(Sort::new(input, keys, *limit, *presorted, columns))
        }
        Operator::Distinct { input, keys, columns } => {
            evaluating(Distinct::new(build(input)?, keys, columns), waits(plan, keys))
        }
        Operator::Append(inputs) => Box::new(Append::new(inputs.iter().map(build).collect::<Result<_>>()?)),
        Operator::SetOp { intersect, all, inputs, columns } => Box::new(SetOp::new(
            build(&inputs[0])?,
            &inputs[1],
            Rule { intersect: *intersect, all: *all },
            columns,
        )),
        Operator::Recursion { all, inputs, columns, previous } => {
            Box::new(Recursion::new(build(&inputs[0])?, build(&inputs[1])?, *all, columns, previous))
        }
        Operator::Lock(lock) => Box::new(Locking::new(build(&lock.input)?, lock)),
    })
}

/// Returns the cache that the right side of a join looks into for each row on the left, if that is all that it reads.
fn cache_of(right: &Operator) -> Option<&Materialize> {
    match right {
        Operator::Materialize(cache) => Some(cache),
        Operator::Filter { input, .. } => cache_of(input),
        _ => None,
    }
}

fn waits<'e>(plan: &Plan, exprs: impl IntoIterator<Item = &'e Expr>) -> bool {
    plan.waits && exprs.into_iter().any(Expr::waits)
}
