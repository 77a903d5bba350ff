//! Calls of aggregates. Each becomes a variable, which the grouping of its query defines.

use std::mem;

use pg_query::protobuf::FuncCall;
use sql_ir::{Aggregate, Application, Expr, SortKey, Var};
use sql_types::{Error, Result, bail};

use super::Clause;
use crate::binder::{Binder, Role};

/// How many different aggregates one query may have. Each is compared with the others.
const MAX_AGGREGATES: usize = 2_000;

impl Binder<'_> {
    /// Binds the rest of a call, whose arguments have made the references since `mark`.
    pub(super) fn aggregate(&mut self, node: &FuncCall, call: Application, mark: usize) -> Result<Expr> {
        let (name, ty) = (call.function.name, call.result);
        if node.over.is_some() {
            return Err(Error::unsupported(format!("the aggregate {name} as a window function")));
        }
        if call.arguments.is_empty() && !node.agg_star {
            bail!(WRONG_OBJECT_TYPE, "{name}(*) must be used to call a parameterless aggregate function");
        }
        let clause = mem::replace(&mut self.scopes.current_mut().clause, Clause::Filter);
        let filter = node.agg_filter.as_deref().map(|filter| self.condition(filter, "FILTER")).transpose()?;
        self.scopes.current_mut().clause = clause;
        let order = node.agg_order.iter().map(|key| self.sort_key(key)).collect::<Result<Vec<_>>>()?;
        if node.agg_distinct {
            self.check_distinct(&call, &order)?;
        }
        let level = self.aggregate_level(mark)?;
        let mut aggregate = Aggregate { call, distinct: node.agg_distinct, order, filter, result: Var(0) };
        let others = &self.scopes.at(level).aggregates;
        let result = match others.iter().find(|other| self.same_aggregate(other, &aggregate)) {
            Some(other) => other.result,
            None if others.len() >= MAX_AGGREGATES => {
                bail!(STATEMENT_TOO_COMPLEX, "a query can have at most {MAX_AGGREGATES} aggregates")
            }
            None => {
                let result = self.new_var(name, Role::Aggregate)?;
                self.variables.info_mut(result).level = level;
                aggregate.result = result;
                self.scopes.at_mut(level).aggregates.push(aggregate);
                result
            }
        };
        // For its own query, the call hides the columns in it.
        self.variables.forget_uses(mark, level);
        let value = Expr::Var(result, ty);
        self.note_use(&value, node.location);
        Ok(value)
    }

    fn check_distinct(&self, call: &Application, order: &[SortKey]) -> Result<()> {
        let is_argument = |key: &Expr| {
            call.arguments.iter().any(|argument| match argument {
                Expr::Cast(inner, ..) if self.same(inner, key) => true,
                _ => self.same(argument, key),
            })
        };
        if !order.iter().all(|key| is_argument(&key.value)) {
            bail!(
                INVALID_COLUMN_REFERENCE,
                "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list"
            );
        }
        call.types.iter().try_for_each(|ty| self.require_order(*ty, "an equality operator", -1))
    }

    /// An aggregate belongs to the innermost query whose columns it uses.
    fn aggregate_level(&self, mark: usize) -> Result<usize> {
        let current = self.scopes.current_number();
        let level = self
            .variables
            .uses_since(mark)
            .map(|it| it.level)
            .filter(|level| *level <= current)
            .max()
            .unwrap_or(current);
        if let Some(inner) =
            self.variables.uses_since(mark).find(|it| it.level == level && it.role == Role::Aggregate)
        {
            fail!(inner.location, GROUPING_ERROR, "aggregate function calls cannot be nested");
        }
        if let Some(location) = self.find_use(mark, Role::Set) {
            fail!(
                location,
                FEATURE_NOT_SUPPORTED,
                "aggregate function calls cannot contain set-returning function calls"
            );
        }
        if let Some(location) = self.find_use(mark, Role::Window) {
            fail!(location, GROUPING_ERROR, "aggregate function calls cannot contain window function calls");
        }
        let clause = self.scopes.at(level).clause;
        if !clause.allows_aggregates() {
            bail!(GROUPING_ERROR, "aggregate functions are not allowed in {}", clause.name());
        }
        Ok(level)
    }
}
