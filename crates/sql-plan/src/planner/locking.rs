//! Plans where rows are locked: above their joins, filters and sorts, and below `LIMIT`.

use sql_types::Result;

use super::walk::{Vars, own_vars};
use super::{Built, Planner, Want};
use sql_ir::{Expr, JoinKind, Lock, Operator, Recheck, Relation};

/// What has to be evaluated again when a locked row has changed.
#[derive(Default)]
struct Rechecks {
    steps: Vec<Recheck>,
    /// The variables that may then have other values.
    changing: Vars,
    /// Whether other tables would have to be read again.
    needs_restart: bool,
}

impl Planner {
    /// Like [`Planner::build`], and locks the rows of the tables in the relation that ask for it.
    pub(super) fn locking(
        &mut self,
        relation: Relation,
        conditions: Vec<Expr>,
        want: &Want,
    ) -> Result<Built> {
        let mut rechecks = Rechecks::default();
        self.find_rechecks(&relation, &mut rechecks);
        if rechecks.changing.is_empty() {
            return self.build(relation, conditions, want);
        }
        conditions.iter().for_each(|condition| self.add_test(condition, &mut rechecks));
        let limit =
            want.limit.filter(|_| want.limit_is_exact).map(|total| (total, self.new_var("candidates")));
        let want = Want { limit: limit.map(|(_, candidates)| candidates).or(want.limit), ..want.loosely() };
        let earlier = self.unlocked.len();
        let Built { operator: input, ordered } = self.build(relation, conditions, &want)?;
        let (tables, recheck) =
            (self.unlocked.split_off(earlier), (!rechecks.needs_restart).then_some(rechecks.steps));
        Ok(Built {
            operator: Operator::Lock(Box::new(Lock { input, tables, recheck, limit, columns: Vec::new() })),
            ordered,
        })
    }

    /// It passes through the same relations that plan their inputs without [`Planner::locking`].
    fn find_rechecks(&self, relation: &Relation, found: &mut Rechecks) {
        match relation {
            Relation::Table { locking: Some(_), .. } => found.changing.extend(own_vars(relation)),
            Relation::Sort { input, .. } => self.find_rechecks(input, found),
            Relation::Filter { input, condition } => {
                self.find_rechecks(input, found);
                self.add_test(condition, found);
            }
            Relation::Project { input, columns } => {
                self.find_rechecks(input, found);
                for (var, value) in columns {
                    if self.may_change(value, found) {
                        found.changing.insert(*var);
                        found.steps.push(Recheck::Compute(*var, value.clone()));
                    }
                }
            }
            Relation::Join { kind, left, right, condition } => {
                self.find_rechecks(left, found);
                let before = (found.steps.len(), found.changing.len());
                self.find_rechecks(right, found);
                if *kind == JoinKind::Inner {
                    return condition.iter().for_each(|condition| self.add_test(condition, found));
                }
                found.needs_restart |= (found.steps.len(), found.changing.len()) != before
                    || condition.as_ref().is_some_and(|condition| self.may_change(condition, found))
                    || *kind == JoinKind::Full && !found.changing.is_empty();
            }
            _ if found.changing.is_empty() => {}
            _ => found.needs_restart |= !self.analysis.summary(relation).free.is_disjoint(&found.changing),
        }
    }

    fn may_change(&self, expr: &Expr, found: &Rechecks) -> bool {
        !found.changing.is_empty() && !self.analysis.uses(expr).is_disjoint(&found.changing)
    }

    fn add_test(&self, condition: &Expr, found: &mut Rechecks) {
        if self.may_change(condition, found) {
            found.steps.push(Recheck::Test(condition.clone()));
        }
    }
}
