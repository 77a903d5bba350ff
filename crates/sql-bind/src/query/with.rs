//! `WITH` queries. Each is bound once, where it is defined.

use pg_query::NodeEnum;
use pg_query::protobuf::{CommonTableExpr, CteMaterialize, WithClause};
use sql_ir::{CteId, Expr, Relation};
use sql_types::{Error, Result, bail};

use super::recursion::union_of;
use super::{Target, one_row};
use crate::binder::{Binder, Role, Use};
use crate::scope::{Column, Item};
use crate::tree::{required, strings};

/// How many one statement may have. Their names are searched in turn.
const MAX_CTES: usize = 1_000;

/// The `WITH` queries of a statement, in the order in which they were bound.
#[derive(Default)]
pub(crate) struct Ctes(Vec<Cte>);

impl Ctes {
    /// Adds a query with one row of values, which stands for the earlier rows of a recursion.
    pub(super) fn add_row(&mut self, values: Vec<Target>) -> CteId {
        let (relation, targets) = (one_row(), Some(values));
        self.0.push(Cte {
            relation,
            targets,
            correlation: Vec::new(),
            runs_once: false,
            references: 0,
            height: 1,
        });
        CteId(self.0.len() - 1)
    }

    /// Returns how often a query has been referred to.
    pub(super) fn references(&self, id: CteId) -> usize {
        self.0[id.0].references
    }

    pub(crate) fn into_vec(self) -> Vec<Cte> {
        self.0
    }
}

pub(crate) struct Cte {
    pub relation: Relation,
    /// `None` for a write without `RETURNING`.
    pub targets: Option<Vec<Target>>,
    /// Its references to the queries around it.
    correlation: Vec<Use>,
    /// Whether it has effects, or was declared as `MATERIALIZED`.
    runs_once: bool,
    references: usize,
    height: usize,
}

impl Cte {
    /// A query that uses an outer query has to run again for each outer row.
    pub(crate) fn is_inlined(&self) -> bool {
        self.references == 1 && (!self.runs_once || !self.correlation.is_empty())
    }
}

impl Binder<'_> {
    pub(crate) fn with_clause(&mut self, with: Option<&WithClause>) -> Result<()> {
        let Some(with) = with else { return Ok(()) };
        if self.ctes.0.len() + with.ctes.len() > MAX_CTES {
            bail!(STATEMENT_TOO_COMPLEX, "a statement can have at most {MAX_CTES} WITH queries");
        }
        let queries: Vec<_> =
            with.ctes.iter().map(|node| contents!(node, CommonTableExpr)).collect::<Result<_>>()?;
        for (position, query) in queries.iter().enumerate() {
            if queries.iter().take(position).any(|other| other.ctename == query.ctename) {
                fail!(
                    query.location,
                    DUPLICATE_ALIAS,
                    "WITH query name \"{}\" specified more than once",
                    query.ctename
                );
            }
        }
        if with.recursive {
            self.scopes.current_mut().ctes.extend(queries.iter().map(|query| (query.ctename.clone(), None)));
        }
        for query in queries {
            let cte = self.cte(query, with.recursive).map_err(|error| error.at(query.location))?;
            self.scopes.current_mut().ctes.push((query.ctename.clone(), Some(self.ctes.0.len())));
            self.ctes.0.push(cte);
        }
        Ok(())
    }

    fn cte(&mut self, query: &CommonTableExpr, is_recursive: bool) -> Result<Cte> {
        let node = required(query.ctequery.as_deref())?;
        let writes = !matches!(node.node, Some(NodeEnum::SelectStmt(_)));
        if writes && self.views.is_creating() {
            bail!(FEATURE_NOT_SUPPORTED, "views must not contain data-modifying statements in WITH");
        }
        if writes && self.scopes.current_number() > 1 {
            bail!(
                FEATURE_NOT_SUPPORTED,
                "WITH clause containing a data-modifying statement must be at the top level"
            );
        }
        let (mark, volatile_calls) = (self.variables.mark(), self.footprint.volatile_calls());
        let (bound, height) = self.with_height(|binder| match union_of(query).filter(|_| is_recursive) {
            Some(union) => {
                let bound = binder.in_new_level(|binder| binder.recursive_union(query, union))?;
                Ok((bound.relation, Some(bound.targets)))
            }
            None => binder.statement(node),
        });
        let (relation, mut targets) = bound?;
        if query.search_clause.is_some() || query.cycle_clause.is_some() {
            bail!(SYNTAX_ERROR, "WITH query is not recursive");
        }
        let (available, specified) = (targets.as_ref().map_or(0, Vec::len), query.aliascolnames.len());
        if specified > available {
            bail!(
                INVALID_COLUMN_REFERENCE,
                "WITH query \"{}\" has {available} columns available but {specified} columns specified",
                query.ctename
            );
        }
        for (target, name) in targets.iter_mut().flatten().zip(strings(&query.aliascolnames)) {
            target.name = name.into();
        }
        let correlation =
            self.variables.uses_since(mark).filter(|it| it.level <= self.scopes.current_number()).collect();
        let runs_once = writes
            || self.footprint.volatile_calls() > volatile_calls
            || query.ctematerialized() == CteMaterialize::Always;
        Ok(Cte { relation, targets, correlation, runs_once, references: 0, height })
    }

    /// Binds a name in `FROM`, if it is that of a `WITH` query.
    pub(super) fn cte_reference(&mut self, name: &str) -> Result<Option<(Relation, Item)>> {
        let found =
            self.scopes.visible().flat_map(|level| level.ctes.iter().rev()).find(|(known, _)| known == name);
        let Some(&(_, position)) = found else { return Ok(None) };
        let position = position.ok_or_else(|| {
            Error::unsupported("a forward reference to a WITH query, or recursion in this place")
        })?;
        let cte = &mut self.ctes.0[position];
        cte.references += 1;
        if cte.references > 1 && !cte.correlation.is_empty() {
            return Err(Error::unsupported("a second reference to a WITH query that uses an outer query"));
        }
        let Some(targets) = cte.targets.take() else {
            bail!(FEATURE_NOT_SUPPORTED, "WITH query \"{name}\" does not have a RETURNING clause")
        };
        self.variables.repeat_uses(&cte.correlation);
        let height = cte.height;
        let (vars, columns) = self.nested(height, |binder| {
            let column = |Target { name, value, .. }: &Target| {
                let var = binder.var_for(name.clone(), Role::Column, value)?;
                Ok((var, Column { name: name.clone(), value: Expr::Var(var, value.ty()) }))
            };
            targets.iter().map(column).collect()
        })?;
        self.ctes.0[position].targets = Some(targets);
        Ok(Some((Relation::Cte { id: CteId(position), columns: vars }, Item::new(Some(name), columns))))
    }
}
