//! Finds the values to which conditions restrict a key of a computed table.

use sql_ir::{Comparison, Constraint, Expr, Subquery, SystemKey, Var};
use sql_system::{Key, SystemTable};
use sql_types::{Type, Value};

use super::Planner;
use super::access::TABLE_ROWS;
use super::constraint::Column;
use super::walk::Vars;

impl Planner {
    /// Returns the best key for a computed table. The conditions still have to be tested.
    pub(super) fn system_key(
        &self,
        table: &SystemTable,
        columns: &[Var],
        conditions: &[&Expr],
    ) -> Option<SystemKey> {
        let vars = columns.iter().copied().collect();
        table.keys().find_map(|(position, key)| {
            let column = Column { analysis: &self.analysis, var: *columns.get(position)?, table: &vars };
            let values = |condition: &&Expr| match column.constraint(condition) {
                Some(found) => self.values_of(found.constraint),
                None => only_match(condition, column.var).map(|name| vec![name]),
            };
            // Many objects may share a name, so a join on names is better off with all rows in memory.
            let is_fixed =
                |values: &Vec<Expr>| values.iter().all(|it| self.analysis.is_within(it, &Vars::new()));
            let values =
                conditions.iter().filter_map(values).find(|values| key != Key::Name || is_fixed(values))?;
            Some(SystemKey { column: position, values })
        })
    }

    /// Returns at least the values that a constraint allows, if they are few.
    fn values_of(&self, constraint: Constraint) -> Option<Vec<Expr>> {
        match constraint {
            Constraint::Compare(Comparison::Equal, value) => Some(vec![value]),
            Constraint::All(parts) => parts.into_iter().find_map(|part| self.values_of(part)),
            Constraint::Any(parts) => {
                Some(parts.into_iter().map(|part| self.values_of(part)).collect::<Option<Vec<_>>>()?.concat())
            }
            Constraint::Elements(array, element, each) => {
                matches!(*each, Constraint::Compare(Comparison::Equal, Expr::Var(var, _)) if var == element)
                    .then(|| vec![array])
            }
            Constraint::Rows(id, each) => {
                let Constraint::Compare(Comparison::Equal, value) = *each else { return None };
                // The subquery runs once more for this.
                let is_small = self.analysis.has_members(id)
                    && !self.analysis.subquery(id).volatile
                    && self.estimate(self.subqueries[id.0].as_ref()?, &[]).read <= TABLE_ROWS / 10.0;
                is_small.then(|| vec![Expr::Subquery(id, Box::new(Subquery::Array(value)))])
            }
            _ => None,
        }
    }
}

/// Returns the only name that passes a condition such as `relname ~ '^(accounts)$'`, which is how psql asks for one.
fn only_match(condition: &Expr, column: Var) -> Option<Expr> {
    let Expr::Call(call) = condition else { return None };
    let [Expr::Var(var, _), Expr::Const(Value::Text(pattern), _)] = &call.arguments[..] else { return None };
    let name = pattern.strip_prefix("^(")?.strip_suffix(")$")?;
    let is_plain = name.chars().all(|letter| letter.is_alphanumeric() || matches!(letter, '_' | ' ' | '-'));
    (call.function.name == "~" && *var == column && is_plain)
        .then(|| Expr::Const(Value::text(name), Type::NAME))
}
