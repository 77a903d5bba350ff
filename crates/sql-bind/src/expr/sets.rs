//! Functions that return sets, outside `FROM`. They become a lateral join, in which they advance side by side.

use sql_functions::Volatility;
use sql_ir::{Application, Expr, JoinKind, Relation, Var};
use sql_types::{Result, bail};

use crate::binder::{Binder, Role};
use crate::query::{MAX_TARGETS, join};
use crate::walk;

pub(crate) struct SetCall {
    pub call: Expr,
    /// What stands for the call in expressions.
    pub result: Var,
    /// How deeply other such calls are nested in its arguments.
    nesting: usize,
}

/// Repeats each row for the results of the calls.
pub(crate) fn join_sets(mut relation: Relation, mut sets: Vec<SetCall>) -> Relation {
    while let Some(nesting) = sets.iter().map(|set| set.nesting).min() {
        let calls = sets
            .extract_if(.., |set| set.nesting == nesting)
            .map(|set| (set.call, vec![set.result]))
            .collect();
        relation = join(JoinKind::Inner, relation, Relation::Functions { calls, ordinality: None }, None);
    }
    relation
}

impl Binder<'_> {
    pub(super) fn set_call(&mut self, application: Application, location: i32) -> Result<Expr> {
        if !self.scopes.current().clause.allows_sets() {
            bail!(
                FEATURE_NOT_SUPPORTED,
                "set-returning functions are not allowed in {}",
                self.scopes.current().clause.name()
            );
        }
        let (function, ty) = (application.function, application.result);
        let call = Expr::Call(Box::new(application));
        let sets = &self.scopes.current().sets;
        let repeated = sets
            .iter()
            .find(|set| function.volatility != Volatility::Volatile && self.same(&set.call, &call));
        if let Some(value) = repeated.map(|set| Expr::Var(set.result, ty)) {
            self.note_use(&value, location);
            return Ok(value);
        }
        if sets.len() >= MAX_TARGETS {
            bail!(TOO_MANY_COLUMNS, "target lists can have at most {MAX_TARGETS} entries");
        }
        let mut nesting = 0;
        walk::vars(&call, &mut |var| {
            if self.variables.info(var).role == Role::Set
                && let Some(inner) = sets.iter().find(|set| set.result == var)
            {
                nesting = nesting.max(inner.nesting + 1);
            }
        });
        let result = self.var_for(function.name, Role::Set, &call)?;
        let value = Expr::Var(result, ty);
        self.note_use(&value, location);
        self.scopes.current_mut().sets.push(SetCall { call, result, nesting });
        Ok(value)
    }

    /// A construct that skips some of its arguments cannot have such a call among them.
    pub(super) fn forbid_sets(&self, mark: usize, construct: &str) -> Result<()> {
        match self.find_use(mark, Role::Set) {
            Some(location) => {
                fail!(
                    location,
                    FEATURE_NOT_SUPPORTED,
                    "set-returning functions are not allowed in {construct}"
                )
            }
            None => Ok(()),
        }
    }
}
