//! Subqueries in expressions.

use std::ops::Range;

use pg_query::protobuf::{Node, SubLink, SubLinkType};
use sql_ir::{Expr, Relation, Subquery, SubqueryId};
use sql_types::{Error, Result};

use super::{Operand, Shared, not};
use crate::binder::{Binder, Role, Use};
use crate::query::Usage;
use crate::tree::required;

/// The subqueries in the expressions of a statement, in the order in which they were bound.
#[derive(Default)]
pub(crate) struct Subqueries(Vec<BoundSubquery>);

impl Subqueries {
    pub(crate) fn get(&self, id: SubqueryId) -> &BoundSubquery {
        &self.0[id.0]
    }

    pub(crate) fn into_vec(self) -> Vec<BoundSubquery> {
        self.0
    }
}

pub(crate) struct BoundSubquery {
    pub relation: Relation,
    /// The numbers of the variables that it defines.
    pub vars: Range<usize>,
    /// Its references to the columns of the query directly around it, outside the aggregates of that query.
    pub correlation: Vec<Use>,
}

impl Binder<'_> {
    pub(super) fn sublink(&mut self, link: &SubLink) -> Result<Expr> {
        let (id, mut columns) = self.subquery(link)?;
        let kind = link.sub_link_type();
        let subquery = match kind {
            SubLinkType::ExistsSublink => Subquery::Exists,
            SubLinkType::ExprSublink | SubLinkType::ArraySublink => {
                let (Some(value), true) = (columns.pop(), columns.is_empty()) else {
                    fail!(link.location, SYNTAX_ERROR, "subquery must return only one column")
                };
                match kind {
                    SubLinkType::ExprSublink => Subquery::Scalar(value),
                    _ if value.ty().is_array => {
                        return Err(super::array::multidimensional().at(link.location));
                    }
                    _ => Subquery::Array(value),
                }
            }
            SubLinkType::AnySublink | SubLinkType::AllSublink => {
                let name = if link.oper_name.is_empty() { "=" } else { self.operator_name(&link.oper_name)? };
                let (test, shared) =
                    self.test_rows(name, required(link.testexpr.as_deref())?, columns, link.location)?;
                let any = |test| Expr::Subquery(id, Box::new(Subquery::Any(test)));
                return Ok(shared.around(if kind == SubLinkType::AnySublink {
                    any(test)
                } else {
                    not(any(not(test)))
                }));
            }
            _ => return Err(Error::internal("the grammar has no such subquery")),
        };
        Ok(Expr::Subquery(id, Box::new(subquery)))
    }

    /// Binds `(a, b) operator (SELECT …)`.
    pub(super) fn compare_with_subquery(&mut self, name: &str, row: &Node, link: &SubLink) -> Result<Expr> {
        let (id, columns) = self.subquery(link)?;
        let (test, shared) = self.test_rows(name, row, columns, link.location)?;
        Ok(shared.around(Expr::Subquery(id, Box::new(Subquery::Scalar(test)))))
    }

    /// Binds the query, and returns its columns.
    pub(crate) fn subquery(&mut self, link: &SubLink) -> Result<(SubqueryId, Vec<Expr>)> {
        if !self.scopes.current().clause.allows_subqueries() {
            let clause = self.scopes.current().clause.name().trim_end_matches('s');
            fail!(link.location, FEATURE_NOT_SUPPORTED, "cannot use subquery in {clause}");
        }
        let (mark, first_var, level) =
            (self.variables.mark(), self.variables.count(), self.scopes.current_number());
        let mut query = self.subselect(required(link.subselect.as_deref())?, Usage::default())?;
        if link.sub_link_type() == SubLinkType::ExistsSublink {
            query.targets.clear();
        }
        if let Some(first) = query.targets.first() {
            self.scopes.current_mut().subquery_names.insert(link.location, first.name.clone());
        }
        let (relation, columns) = self.materialize(query, level + 1)?;
        let correlation = self
            .variables
            .uses_since(mark)
            .filter(|it| it.level == level && it.role == Role::Column)
            .collect();
        self.subqueries.0.push(BoundSubquery {
            relation,
            vars: first_var..self.variables.count(),
            correlation,
        });
        Ok((
            SubqueryId(self.subqueries.0.len() - 1),
            columns.into_iter().map(|column| column.value).collect(),
        ))
    }

    /// Returns the comparison of `left` with a row of a subquery, and what has to be evaluated before the first row.
    fn test_rows(
        &mut self,
        name: &str,
        left: &Node,
        columns: Vec<Expr>,
        location: i32,
    ) -> Result<(Expr, Shared)> {
        let before = (self.footprint.volatile_calls(), self.subqueries.0.len());
        let mut left = self.side(left)?;
        let mut shared = Shared::default();
        if before != (self.footprint.volatile_calls(), self.subqueries.0.len()) {
            left = self.share_side(left, &mut shared)?;
        }
        let left = left.into_fields();
        if left.len() != columns.len() {
            let amount = if left.len() < columns.len() { "many" } else { "few" };
            fail!(location, SYNTAX_ERROR, "subquery has too {amount} columns");
        }
        let right = columns.into_iter().map(Operand::implied).collect();
        Ok((self.compare_rows(name, left, right, location)?, shared))
    }
}
