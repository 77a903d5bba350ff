//! Evaluates subqueries in expressions.

use std::collections::BTreeSet;

use sql_plan::{Expr, Junction, Operator, Subplan, Subquery, SubqueryId};
use sql_types::{Error, Reservation, Result, Value, bail};

use crate::context::{Context, size_of_row};
use crate::operators::Cursor;

/// The values on the right of an `IN`.
pub(crate) struct Members {
    values: BTreeSet<Value>,
    memory: Reservation,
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
        let Subplan { root, members, .. } = self.subplan(id)?;
        let cursor = &mut Cursor::default();
        match (usage, members) {
            (Subquery::Exists, _) => Ok(Value::Bool(self.next(root, cursor).await?)),
            (Subquery::Scalar(value), _) => {
                if !self.next(root, cursor).await? {
                    return Ok(Value::Null);
                }
                let value = self.eval(value).await?;
                if self.next(root, cursor).await? {
                    bail!(
                        CARDINALITY_VIOLATION,
                        "more than one row returned by a subquery used as an expression"
                    );
                }
                Ok(value)
            }
            (Subquery::Array(value), _) => {
                let (mut elements, mut memory) = (Vec::new(), self.budget.reserve());
                while self.next(root, cursor).await? {
                    let element = self.eval(value).await?;
                    memory.grow(element.size())?;
                    elements.push(element);
                }
                Value::try_array(elements.into_iter().map(Ok))
            }
            (Subquery::Any(Expr::Compare(_, sides)), Some(side)) => {
                self.is_member(id, root, &sides[*side], &sides[1 - side]).await
            }
            (Subquery::Any(test), _) => {
                let mut junction = Junction::new(true);
                while self.next(root, cursor).await? && !junction.add(&self.eval(test).await?) {}
                Ok(junction.finish())
            }
        }
    }

    async fn is_member(
        &mut self,
        id: SubqueryId,
        root: &Operator,
        member: &Expr,
        sought: &Expr,
    ) -> Result<Value> {
        if !self.shared.members.contains_key(&id) {
            let mut members = Members { values: BTreeSet::new(), memory: self.budget.reserve() };
            let mut cursor = Cursor::default();
            while self.next(root, &mut cursor).await? {
                let value = self.eval(member).await?;
                let size = size_of_row(std::slice::from_ref(&value));
                if members.values.insert(value) {
                    members.memory.grow(size)?;
                }
            }
            self.shared.members.insert(id, members);
        }
        if self.shared.members[&id].values.is_empty() {
            return Ok(Value::Bool(false));
        }
        let sought = self.eval(sought).await?;
        let values = &self.shared.members[&id].values;
        Ok(match sought {
            Value::Null => Value::Null,
            _ if values.contains(&sought) => Value::Bool(true),
            _ if values.last().is_some_and(Value::is_null) => Value::Null,
            _ => Value::Bool(false),
        })
    }
}
