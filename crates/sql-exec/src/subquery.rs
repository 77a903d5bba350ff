//! Evaluates subqueries in expressions.

use sql_ir::{Expr, Junction, Operator, Subplan, Subquery, SubqueryId};
use sql_types::{Error, Result, Value, bail};

use crate::context::{Context, Row};
use crate::operators::build;
use crate::row_set::RowSet;

/// The rows on the right of an `IN`.
pub(crate) struct Members {
    complete: RowSet,
    with_nulls: RowSet,
}

impl<'a> Context<'a> {
    pub fn subplan(&self, id: SubqueryId) -> Result<&'a Subplan> {
        self.plan
            .subqueries
            .get(id.0)
            .and_then(Option::as_ref)
            .ok_or_else(|| Error::internal("a subquery has no plan"))
    }

    pub async fn subquery(&mut self, id: SubqueryId, usage: &Subquery) -> Result<Value> {
        let Subplan { root, has_members, .. } = self.subplan(id)?;
        if *has_members && let Subquery::Any(test) = usage {
            return self.is_member(id, root, test.terms()).await;
        }
        let mut rows = build(self.plan, root)?;
        let rows = &mut *rows;
        match usage {
            Subquery::Exists => Ok(Value::Bool(self.next(rows).await?)),
            Subquery::Scalar(value) => {
                if !self.next(rows).await? {
                    return Ok(Value::Null);
                }
                let value = self.eval(value).await?;
                if self.next(rows).await? {
                    bail!(
                        CARDINALITY_VIOLATION,
                        "more than one row returned by a subquery used as an expression"
                    );
                }
                Ok(value)
            }
            Subquery::Array(value) => {
                let (mut elements, mut memory) = (Vec::new(), self.budget.reserve());
                while self.next(rows).await? {
                    let element = self.eval(value).await?;
                    memory.grow(element.size())?;
                    elements.push(element);
                }
                Value::try_array(elements.into_iter().map(Ok))
            }
            Subquery::Any(test) => {
                let mut junction = Junction::new(true);
                while self.next(rows).await? && !junction.add(&self.eval(test).await?) {}
                Ok(junction.finish())
            }
        }
    }

    async fn is_member(&mut self, id: SubqueryId, root: &Operator, equalities: &[Expr]) -> Result<Value> {
        if !self.shared.members.contains_key(&id) {
            let members = self.members(root, equalities).await?;
            self.shared.members.insert(id, members);
        }
        let Members { complete, with_nulls } = &self.shared.members[&id];
        if complete.is_empty() && with_nulls.is_empty() {
            return Ok(Value::Bool(false));
        }
        let sought = self.sides(equalities, 0).await?;
        let members = self.shared.members.get_mut(&id);
        let Members { complete, with_nulls } =
            members.ok_or_else(|| Error::internal("IN has lost its rows"))?;
        if complete.contains(&sought)? {
            return Ok(Value::Bool(true));
        }
        // The result is NULL if a row differs only where one side has a NULL.
        let mut steps = 0;
        let mut may_equal = |row: &[Value]| {
            steps += 1;
            row.iter().zip(&sought).all(|(a, b)| a.is_null() || b.is_null() || a == b)
        };
        let is_unknown =
            with_nulls.any(&mut may_equal)? || has_null(&sought) && complete.any(&mut may_equal)?;
        for _ in 0..steps {
            self.tick().await;
        }
        Ok(if is_unknown { Value::Null } else { Value::Bool(false) })
    }

    async fn members(&mut self, root: &Operator, equalities: &[Expr]) -> Result<Members> {
        let mut members =
            Members { complete: RowSet::new(self.workspace()), with_nulls: RowSet::new(self.workspace()) };
        let mut rows = build(self.plan, root)?;
        while self.next(&mut *rows).await? {
            let row = self.sides(equalities, 1).await?;
            if has_null(&row) { &mut members.with_nulls } else { &mut members.complete }.insert(&row)?;
        }
        Ok(members)
    }

    /// Evaluates the left (0) or the right (1) side of each equality.
    async fn sides(&mut self, equalities: &[Expr], side: usize) -> Result<Row> {
        let mut values = Vec::with_capacity(equalities.len());
        for equality in equalities {
            let Expr::Compare(_, sides) = equality else { return Err(Error::internal("IN has no equality")) };
            values.push(self.eval(&sides[side]).await?);
        }
        Ok(values.into())
    }
}

fn has_null(row: &[Value]) -> bool {
    row.iter().any(Value::is_null)
}
