//! Plans aggregates.

use sql_types::Result;
use sql_types::key::Direction;

use super::conditions::peel;
use super::{Built, Planner, Want, limited};
use sql_ir::{Aggregate, Expr, Group, Operator, Relation, SortKey, Var};

impl Planner {
    pub(super) fn group(
        &mut self,
        input: Relation,
        keys: Vec<(Var, Expr)>,
        columns: Vec<Var>,
        aggregates: Vec<Aggregate>,
        conditions: Vec<Expr>,
        want: &Want,
    ) -> Result<Built> {
        let (input, conditions) = peel(input, conditions);
        // Any order of the keys brings the rows of a group together, so ask for the one that is wanted above.
        let of_input = |wanted: &SortKey| {
            let (_, key) =
                keys.iter().find(|(var, _)| matches!(wanted.value, Expr::Var(other, _) if other == *var))?;
            Some(SortKey { value: key.clone(), direction: wanted.direction })
        };
        let mut order: Vec<_> = want.order.iter().map(of_input).collect::<Option<_>>().unwrap_or_default();
        let keeps_order = !order.is_empty();
        order.extend(
            keys.iter().map(|(_, key)| SortKey { value: key.clone(), direction: Direction::default() }),
        );
        let order_is_optional = !keeps_order || want.limit.is_none();

        let extremes = keys.is_empty().then(|| self.extremes(&input, &conditions, &aggregates)).flatten();
        let Built { operator: input, ordered } = match extremes {
            Some(ends) => {
                let ends =
                    ends.into_iter().map(|end| Ok(self.build(end, Vec::new(), &Want::default())?.operator));
                Operator::Append(ends.collect::<Result<_>>()?).into()
            }
            None => self.locking(input, conditions, &Want { order, order_is_optional, ..Want::default() })?,
        };
        let operator =
            Operator::Group(Box::new(Group { input, keys, columns, aggregates, streams: ordered }));
        Ok(Built { operator, ordered: ordered && keeps_order })
    }

    /// If all aggregates are `min` or `max` of columns that an index sorts, returns a query for the row of each.
    fn extremes(
        &self,
        input: &Relation,
        conditions: &[Expr],
        aggregates: &[Aggregate],
    ) -> Option<Vec<Relation>> {
        if !matches!(input, Relation::Table { locking: None, .. })
            || aggregates.is_empty()
            || conditions.iter().any(|condition| self.analysis.is_volatile(condition))
        {
            return None;
        }
        let end = |aggregate: &Aggregate| {
            let (name @ ("min" | "max"), [value @ Expr::Var(..)], None) =
                (aggregate.call.function.name, &aggregate.call.arguments[..], &aggregate.filter)
            else {
                return None;
            };
            let mut conditions = conditions.to_vec();
            conditions.push(Expr::Not(Box::new(Expr::IsNull(Box::new(value.clone())))));
            let direction = Direction { descending: name == "max", nulls_first: false };
            let want = Want { order: vec![SortKey { value: value.clone(), direction }], ..Want::default() };
            self.has_order(input, &conditions.iter().collect::<Vec<_>>(), &want).then(|| {
                let input =
                    Relation::Filter { input: Box::new(input.clone()), condition: Expr::And(conditions) };
                limited(Relation::Sort { input: Box::new(input), keys: want.order }, 1)
            })
        };
        aggregates.iter().map(end).collect()
    }
}
