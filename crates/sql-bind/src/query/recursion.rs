//! `WITH RECURSIVE`.
//!
//! PostgreSQL runs the recursive term for all rows of the last round at once, and we run it for each row. That gives the
//! same rows if the term only joins, filters and computes, so anything else is refused.

use pg_query::NodeEnum;
use pg_query::protobuf::{CommonTableExpr, SelectStmt, SetOperation};
use sql_ir::{CteId, Expr, JoinKind, Relation};
use sql_types::{Error, Result, Type, bail};

use super::{Query, Target, Usage};
use crate::binder::{Binder, Role};
use crate::tree::{required, strings};

/// Returns the body of a `WITH` query, if it has the form that lets it refer to itself.
pub(super) fn union_of(query: &CommonTableExpr) -> Option<&SelectStmt> {
    let Some(NodeEnum::SelectStmt(select)) = &query.ctequery.as_ref()?.node else { return None };
    let is_plain = select.sort_clause.is_empty()
        && select.locking_clause.is_empty()
        && (&select.limit_count, &select.limit_offset, &select.into_clause) == (&None, &None, &None);
    (select.op() == SetOperation::SetopUnion && is_plain).then_some(select)
}

impl Binder<'_> {
    /// Binds a `UNION` whose second term may refer to the `WITH` query that it defines.
    pub(super) fn recursive_union(&mut self, query: &CommonTableExpr, union: &SelectStmt) -> Result<Query> {
        let (name, usage) = (&query.ctename, Usage { keeps_unknown: true, locking: None });
        self.with_clause(union.with_clause.as_ref())?;
        let first = self.query(required(union.larg.as_deref())?, usage)?;

        let mut aliases = strings(&query.aliascolnames).into_iter();
        let (mut previous, mut row) = (Vec::new(), Vec::new());
        for Target { name, value, location } in &first.targets {
            let name = aliases.next().map_or_else(|| name.clone(), Into::into);
            let var = self.var_for(name.clone(), Role::Column, value)?;
            let ty = if value.ty() == Type::UNKNOWN { Type::TEXT } else { value.ty() };
            previous.push(var);
            row.push(Target { name, value: Expr::Var(var, ty), location: *location });
        }
        let types = Vec::from_iter(row.iter().map(|target| target.value.ty()));
        let id = self.ctes.add_row(row);
        // A name of the inner `WITH` hides this one.
        self.scopes.current_mut().ctes.insert(0, (name.clone(), Some(id.0)));
        let step = self.query(required(union.rarg.as_deref())?, usage)?;

        match self.ctes.references(id) {
            0 => return self.combine_queries(union, first, step),
            1 if query.search_clause.is_some() || query.cycle_clause.is_some() => {
                return Err(Error::unsupported("SEARCH or CYCLE"));
            }
            1 if is_linear(&step.relation, id) => {}
            1 => {
                return Err(Error::unsupported(
                    "a recursive term that does more with the earlier rows than to join and filter them",
                ));
            }
            _ => bail!(
                INVALID_RECURSION,
                "recursive reference to query \"{name}\" must not appear more than once"
            ),
        }
        let Query { relation, targets } = self.combine_queries(union, first, step)?;
        if let Some(at) = targets.iter().zip(&types).position(|(target, ty)| target.value.ty() != *ty) {
            let (first, overall) =
                (types[at].describe(self.names()), targets[at].value.ty().describe(self.names()));
            fail!(
                targets[at].location,
                DATATYPE_MISMATCH,
                "recursive query \"{name}\" column {} has type {first} in non-recursive term but type {overall} overall",
                at + 1
            );
        }
        let Relation::Set { all, inputs, columns, .. } = relation else {
            return Err(Error::internal("a UNION is no set operation"));
        };
        Ok(Query { relation: Relation::Recursion { all, inputs, columns, previous }, targets })
    }
}

/// Returns whether each row of a relation comes from one row of this `WITH` query, whatever its other rows are.
fn is_linear(relation: &Relation, cte: CteId) -> bool {
    match relation {
        Relation::Cte { id, .. } => *id == cte,
        Relation::Filter { input, .. }
        | Relation::Project { input, .. }
        | Relation::Join { kind: JoinKind::Left, left: input, .. } => is_linear(input, cte),
        Relation::Join { kind: JoinKind::Inner, left, right, .. } => {
            is_linear(left, cte) || is_linear(right, cte)
        }
        _ => false,
    }
}
