//! Turns relations into operators. Conditions and the wanted order travel down the tree as far as they can.

use sql_types::key::Direction;
use sql_types::{Error, Result};

use super::conditions::{Equalities, peel};
use super::walk::{Vars, defined};
use super::{Built, Planner, Want};
use sql_ir::{Expr, Materialize, Operator, Relation, SetOperator, SortKey, Var, Write};

impl Planner {
    /// Plans the rows of a relation for which all conditions are true.
    pub(super) fn build(&mut self, relation: Relation, conditions: Vec<Expr>, want: &Want) -> Result<Built> {
        let (relation, mut conditions) = peel(relation, conditions);
        self.orient_subqueries(&relation, &mut conditions);
        let vars = if conditions.is_empty() { Vars::new() } else { defined(&relation) };
        let (gates, conditions): (_, Vec<_>) =
            conditions.into_iter().partition(|condition| self.analysis.is_independent(condition, &vars));
        let mut built = if self.repeated && self.is_worth_caching(&relation, &conditions) {
            self.materialized(relation, conditions, want, true)?
        } else {
            self.choose(relation, conditions, want)?
        };
        if let Some(condition) = self.conjunction(gates) {
            built.operator = Operator::OneTimeFilter { input: Box::new(built.operator), condition };
        }
        Ok(built)
    }

    fn choose(&mut self, relation: Relation, conditions: Vec<Expr>, want: &Want) -> Result<Built> {
        match relation {
            Relation::Table { table, columns, locking } => {
                return Ok(self.table(&table, &columns, locking, conditions, want));
            }
            Relation::System { table, columns } => {
                let key = self.system_key(table, &columns, &conditions.iter().collect::<Vec<_>>());
                return Ok(self.filter(Operator::System { table, columns, key }, conditions).into());
            }
            Relation::Join { .. } => return self.join(relation, conditions, want),
            Relation::Set { operator, all, inputs, columns } => {
                return Ok(self.set(operator, all, inputs, columns, conditions)?.into());
            }
            _ => {}
        }
        let (below, above) = self.push_down(&relation, conditions);
        let want = if above.is_empty() { want.clone() } else { want.loosely() };
        let Built { operator, ordered } = match relation {
            Relation::Project { input, columns } => self.project(*input, columns, below, want),
            Relation::Group { input, keys, dependents, aggregates } => {
                self.group(*input, keys, dependents, aggregates, below, &want)
            }
            Relation::Distinct { input, keys } => self.distinct(*input, keys, below, &want),
            Relation::Sort { input, keys } => self.sort(*input, keys, below, &want),
            Relation::Window { input, ranking, partition, order, result } => {
                let by_partition =
                    |value: &Expr| SortKey { value: value.clone(), direction: Direction::default() };
                let keys = partition.iter().map(by_partition).chain(order.iter().cloned()).collect();
                let input =
                    Box::new(self.locking(Relation::Sort { input, keys }, below, &Want::default())?.operator);
                let order = order.into_iter().map(|key| key.value).collect();
                Ok(Operator::Window { input, ranking, partition, order, result }.into())
            }
            Relation::Limit { input, limit, offset } => self.limit(*input, limit, offset).map(Built::from),
            _ => self.as_it_is(relation).map(Built::from),
        }?;
        Ok(Built { operator: self.filter(operator, above), ordered })
    }

    /// Plans a relation that neither conditions nor an order can be pushed into.
    fn as_it_is(&mut self, relation: Relation) -> Result<Operator> {
        Ok(match relation {
            Relation::Values { rows, columns } => Operator::Values { rows, columns },
            Relation::Functions { calls, ordinality } => Operator::Functions { calls, ordinality },
            Relation::Cte { id, columns } => {
                let columns = columns.into_iter().zip(self.cte_columns[id.0].iter().cloned()).collect();
                Operator::Project { input: Box::new(Operator::Cte(id)), columns }
            }
            Relation::Recursion { all, inputs, columns, previous } => {
                let arm = |planner: &mut Self, (input, values): (Relation, Vec<Expr>)| {
                    let columns = columns.iter().copied().zip(values).collect();
                    let arm = Relation::Project { input: Box::new(input), columns };
                    planner.locking(arm, Vec::new(), &Want::default()).map(|built| built.operator)
                };
                let [first, step] = *inputs;
                let inputs =
                    Box::new([arm(self, first)?, self.with_repeated(true, |planner| arm(planner, step))?]);
                Operator::Recursion { all, inputs, columns, previous }
            }
            Relation::Write(write) => {
                let Write { table, input, kind, result, kept } = *write;
                let input = self.locking(input, Vec::new(), &Want::default())?.operator;
                let write = Box::new(Write { table, input, kind, result, kept });
                Operator::Write { write, counts: !self.in_cte, returns: true }
            }
            _ => return Err(Error::internal("a relation has no plan")),
        })
    }

    fn project(
        &mut self,
        input: Relation,
        columns: Vec<(Var, Expr)>,
        conditions: Vec<Expr>,
        mut want: Want,
    ) -> Result<Built> {
        for key in &mut want.order {
            key.value = self.rewrite(&key.value, &columns, &[]).unwrap_or_else(|| key.value.clone());
        }
        let Built { operator, ordered } = self.build(input, conditions, &want)?;
        Ok(Built { operator: Operator::Project { input: Box::new(operator), columns }, ordered })
    }

    fn distinct(
        &mut self,
        input: Relation,
        keys: Vec<Expr>,
        conditions: Vec<Expr>,
        want: &Want,
    ) -> Result<Built> {
        let Built { operator, ordered } = self.locking(input, conditions, &want.loosely())?;
        Ok(Built {
            operator: Operator::Distinct { input: Box::new(operator), keys, columns: Vec::new() },
            ordered,
        })
    }

    fn sort(
        &mut self,
        mut input: Relation,
        keys: Vec<SortKey>,
        conditions: Vec<Expr>,
        want: &Want,
    ) -> Result<Built> {
        let ordered = !want.order.is_empty() && keys.starts_with(&want.order);
        let postponed = self.postpone(&mut input, &keys, &conditions);
        let limit = want.limit.filter(|_| want.limit_is_exact);
        let mut wanted = Want { order: keys.clone(), order_is_optional: false, ..want.loosely() };
        if limit.is_some() && keys.len() > 1 {
            // If an index has at least the first key, the sort need not see all rows.
            let first = Want { order: keys[..1].to_vec(), ..wanted.clone() };
            let conditions: Vec<_> = conditions.iter().collect();
            if !self.has_order(&input, &conditions, &wanted) && self.has_order(&input, &conditions, &first) {
                wanted = first;
            }
        }
        let Built { mut operator, ordered: presorted } = self.build(input, conditions, &wanted)?;
        if !keys.is_empty() && (!presorted || wanted.order.len() < keys.len()) {
            if !presorted {
                forget_limit(&mut operator, want.limit);
            }
            operator =
                Operator::Sort { input: Box::new(operator), keys, limit, presorted, columns: Vec::new() };
        }
        if !postponed.is_empty() {
            operator = Operator::Project { input: Box::new(operator), columns: postponed };
        }
        Ok(Built { operator, ordered })
    }

    /// Removes the costly or volatile columns that a sort does not need, so that they are computed in its order, and
    /// only for the rows that are read.
    fn postpone(&self, input: &mut Relation, keys: &[SortKey], conditions: &[Expr]) -> Vec<(Var, Expr)> {
        let Relation::Project { columns, .. } = input else { return Vec::new() };
        let exprs =
            keys.iter().map(|key| &key.value).chain(conditions).chain(columns.iter().map(|(_, value)| value));
        let needed: Vars = exprs.flat_map(|expr| self.analysis.uses(expr)).collect();
        columns
            .extract_if(.., |(var, value)| {
                !needed.contains(var) && (value.waits() || self.analysis.is_volatile(value))
            })
            .collect()
    }

    fn limit(&mut self, input: Relation, limit: Option<Expr>, offset: Option<Expr>) -> Result<Operator> {
        let total = self.new_var("limit");
        let want = Want { limit: limit.as_ref().map(|_| total), limit_is_exact: true, ..Want::default() };
        let input = Box::new(self.locking(input, Vec::new(), &want)?.operator);
        Ok(Operator::Limit { input, limit, offset, total })
    }

    fn set(
        &mut self,
        operator: SetOperator,
        all: bool,
        inputs: Box<[(Relation, Vec<Expr>); 2]>,
        columns: Vec<Var>,
        conditions: Vec<Expr>,
    ) -> Result<Operator> {
        let keys = columns.iter().zip(&inputs[0].1).map(|(var, value)| Expr::Var(*var, value.ty())).collect();
        let (below, above): (Vec<_>, _) = conditions
            .into_iter()
            .partition(|condition| operator != SetOperator::Except && !self.analysis.is_volatile(condition));
        let mut arms = Vec::new();
        for (input, values) in *inputs {
            let columns = columns.iter().copied().zip(values).collect();
            let arm = Relation::Project { input: Box::new(input), columns };
            arms.push(self.locking(arm, below.clone(), &Want::default())?.operator);
        }
        let result = match operator {
            SetOperator::Union if all => Operator::Append(arms),
            SetOperator::Union => {
                Operator::Distinct { input: Box::new(Operator::Append(arms)), keys, columns: Vec::new() }
            }
            SetOperator::Intersect | SetOperator::Except => {
                let inputs =
                    arms.try_into().map_err(|_| Error::internal("a set operation lacks an input"))?;
                Operator::SetOp { intersect: operator == SetOperator::Intersect, all, inputs, columns }
            }
        };
        Ok(self.filter(result, above))
    }

    /// Returns whether a relation would do the same work each time that it runs. The members of a join decide for
    /// themselves, because without the outer variables it may be a cross product.
    fn is_worth_caching(&self, relation: &Relation, conditions: &[Expr]) -> bool {
        if matches!(relation, Relation::Join { .. })
            || matches!(relation, Relation::Values { rows, .. } if rows.len() < 2)
        {
            return false;
        }
        let summary = self.analysis.summary(relation);
        summary.free.is_empty() && !summary.volatile && !self.seeks(relation, conditions)
    }

    /// Plans a relation that runs many times, so that it is read once.
    pub(super) fn materialized(
        &mut self,
        relation: Relation,
        conditions: Vec<Expr>,
        want: &Want,
        lazy: bool,
    ) -> Result<Built> {
        let summary = self.analysis.summary(&relation);
        let (local, outer) =
            conditions.into_iter().partition(|term| self.analysis.is_within(term, &summary.defined));
        let want = Want { limit: None, ..want.clone() };
        let Built { operator, ordered } =
            self.with_repeated(!summary.free.is_empty(), |planner| planner.build(relation, local, &want))?;
        let depends = summary.free.into_iter().collect();
        Ok(Built { operator: self.materialize(operator, &summary.defined, outer, depends, lazy), ordered })
    }

    /// Keeps rows with these variables in memory, and finds those for which the conditions are true.
    pub(super) fn materialize(
        &mut self,
        input: Operator,
        vars: &Vars,
        conditions: Vec<Expr>,
        depends: Vec<Var>,
        lazy: bool,
    ) -> Operator {
        let Equalities { keys, probes, rest } = self.equalities(conditions, vars);
        let cache =
            Materialize { slot: self.caches, input, keys, probes, depends, lazy, columns: Vec::new() };
        self.caches += 1;
        self.filter(Operator::Materialize(Box::new(cache)), rest)
    }
}

/// Tells the scan that leads to a sort that all its rows will be read after all.
fn forget_limit(operator: &mut Operator, limit: Option<Var>) {
    match operator {
        Operator::Scan(scan) if scan.expected == limit => scan.expected = None,
        Operator::Lookup(lookup) => {
            lookup.scan.expected = None;
            forget_limit(&mut lookup.left, limit);
        }
        Operator::Filter { input, .. }
        | Operator::OneTimeFilter { input, .. }
        | Operator::Project { input, .. }
        | Operator::Distinct { input, .. }
        | Operator::Join { left: input, .. } => forget_limit(input, limit),
        Operator::Lock(lock) => forget_limit(&mut lock.input, limit),
        _ => {}
    }
}
