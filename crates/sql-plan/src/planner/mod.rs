//! Chooses how to run a statement, by rules.
//!
//! It folds constants, removes aliases, builds the operators, and prunes their columns. A subquery is planned like any
//! query: to it, the variables of the query around it are values that are known when it starts.

mod access;
mod alias;
mod analysis;
mod build;
mod conditions;
mod constraint;
mod estimate;
mod fold;
mod group;
mod join;
mod locking;
mod membership;
mod modifier;
mod prune;
mod semijoin;
mod system;
mod walk;

use sql_functions::Environment;
use sql_types::{Result, Type, Value};

use self::analysis::Analysis;
use self::prune::{Pruner, Usage};
use self::walk::Vars;
use sql_ir::{
    CteId, Expr, LockedTable, Operator, Plan, Relation, SortKey, Statement, Subplan, Subquery, SubqueryId,
    Var,
};

/// Plans a statement. Like PostgreSQL, it evaluates immutable constant expressions, and fails if one does.
pub fn plan(mut statement: Statement, environment: &dyn Environment) -> Result<Plan> {
    let failures = fold::fold(&mut statement, environment)?;
    let result_types = modifier::result_types(&statement);
    alias::remove_aliases(&mut statement);
    let analysis = Analysis::new(&statement)?;
    let Statement { root, outputs, subqueries, ctes, parameters, vars, rules, requirements, .. } = statement;
    let mut planner = Planner {
        analysis,
        vars,
        subqueries: subqueries.into_iter().map(Some).collect(),
        cte_columns: Vec::new(),
        unlocked: Vec::new(),
        caches: 0,
        repeated: false,
        in_cte: false,
    };
    let mut usage = Usage::default();
    let writers = ctes.iter().enumerate().filter(|(_, (relation, _))| matches!(relation, Relation::Write(_)));
    usage.ctes.extend(writers.map(|(id, _)| CteId(id)));
    let mut ctes: Vec<_> =
        ctes.into_iter().map(|(input, values)| Some(planner.with_columns(input, values))).collect();

    let mut root = planner.locking(root, Vec::new(), &Want::default())?.operator;
    if let Operator::Write { returns, .. } = &mut root {
        *returns = outputs.is_some();
    }
    let mut pruner = Pruner { analysis: &planner.analysis, failures: &failures, usage: &mut usage };
    pruner.exprs(outputs.iter().flatten().map(|output| &output.value));
    pruner.exprs(planner.cte_columns.iter().flatten());
    for rules in &rules {
        pruner.exprs(rules.checks.iter().chain(rules.defaults.iter().map(|(_, default)| default)));
        pruner.exprs(rules.pending_checks.iter().map(|(_, check)| check));
    }
    pruner.operator(&mut root)?;

    // What is nested comes after all that uses it, because only then are its columns known.
    let mut plan = Plan { root, outputs, result_types, parameters, rules, requirements, ..Plan::empty() };
    loop {
        let (plans, position, mut subplan) = if let Some(id) = usage.subqueries.pop() {
            let Some(relation) = planner.subqueries[id.0].take() else { continue };
            (&mut plan.subqueries, id.0, planner.subquery(id, relation)?)
        } else if let Some(CteId(id)) = usage.ctes.pop() {
            let Some((relation, modifies)) = ctes[id].take() else { continue };
            (&mut plan.ctes, id, planner.cte(id, relation, modifies)?)
        } else {
            break;
        };
        Pruner { analysis: &planner.analysis, failures: &failures, usage: &mut usage }
            .operator(&mut subplan.root)?;
        plans.resize_with(plans.len().max(position + 1), || None);
        plans[position] = Some(subplan);
    }
    let size = usage.size + planner.vars.iter().map(|name| size_of::<String>() + name.len()).sum::<usize>();
    let Usage { waits, locks, modifies, tables, .. } = usage;
    let tables = tables.into_iter().collect();
    Ok(Plan { vars: planner.vars, caches: planner.caches, waits, locks, tables, modifies, size, ..plan })
}

struct Planner {
    analysis: Analysis,
    /// The name of each variable.
    vars: Vec<String>,
    /// The subqueries that have not been planned yet.
    subqueries: Vec<Option<Relation>>,
    /// The variables that each `WITH` query sets, and from which its readers copy.
    cte_columns: Vec<Vec<Expr>>,
    /// The tables that have been planned, and whose rows an operator above them has yet to lock.
    unlocked: Vec<LockedTable>,
    caches: usize,
    /// Whether what is being planned runs many times, with different values of outer variables.
    repeated: bool,
    in_cte: bool,
}

/// What an operator would like from its input.
#[derive(Clone, Default)]
struct Want {
    order: Vec<SortKey>,
    /// Whether the order saves no sort, and so is only worth having for free.
    order_is_optional: bool,
    /// Holds the number of rows that will be read.
    limit: Option<Var>,
    /// Whether more rows than that are never read.
    limit_is_exact: bool,
}

impl Want {
    /// Returns the same for an operator some of whose rows may be dropped.
    fn loosely(&self) -> Self {
        Self { limit_is_exact: false, ..self.clone() }
    }
}

struct Built {
    operator: Operator,
    /// Whether an order was wanted, and the rows have it.
    ordered: bool,
}

impl From<Operator> for Built {
    fn from(operator: Operator) -> Self {
        Self { operator, ordered: false }
    }
}

impl Planner {
    fn new_var(&mut self, name: &str) -> Var {
        self.vars.push(name.to_owned());
        Var(self.vars.len() as u32 - 1)
    }

    fn with_repeated<T>(&mut self, repeated: bool, work: impl FnOnce(&mut Self) -> T) -> T {
        let before = std::mem::replace(&mut self.repeated, repeated);
        let result = work(self);
        self.repeated = before;
        result
    }

    /// Gives the next `WITH` query variables for its columns. Also returns whether it writes.
    fn with_columns(&mut self, input: Relation, values: Vec<Expr>) -> (Relation, bool) {
        let modifies = matches!(input, Relation::Write(_));
        let columns: Vec<_> = values.into_iter().map(|value| (self.new_var("column"), value)).collect();
        self.cte_columns.push(columns.iter().map(|(var, value)| Expr::Var(*var, value.ty())).collect());
        (Relation::Project { input: Box::new(input), columns }, modifies)
    }

    fn cte(&mut self, id: usize, relation: Relation, modifies: bool) -> Result<Subplan> {
        let depends: Vec<_> = self.analysis.cte(id).free.iter().copied().collect();
        (self.repeated, self.in_cte) = (!depends.is_empty(), true);
        let rows = self.locking(relation, Vec::new(), &Want::default())?.operator;
        Ok(Subplan {
            root: self.materialize(rows, &Vars::new(), Vec::new(), depends, false),
            has_members: false,
            modifies,
        })
    }

    fn subquery(&mut self, id: SubqueryId, relation: Relation) -> Result<Subplan> {
        let relation = match self.analysis.usage(id) {
            Some(Subquery::Exists) => limited(relation, 1),
            // A second row is an error.
            Some(Subquery::Scalar(_)) if !is_single_row(&relation) => limited(relation, 2),
            _ => relation,
        };
        let (has_members, summary) = (self.analysis.has_members(id), self.analysis.subquery(id));
        // The members of an `IN` are kept as a set anyway.
        let is_cached = summary.free.is_empty() && (!has_members || summary.volatile);
        self.repeated = !summary.free.is_empty();
        let mut root = self.locking(relation, Vec::new(), &Want::default())?.operator;
        if is_cached {
            root = self.materialize(root, &Vars::new(), Vec::new(), Vec::new(), false);
        }
        Ok(Subplan { root, has_members, modifies: false })
    }
}

fn limited(input: Relation, rows: i64) -> Relation {
    Relation::Limit {
        input: Box::new(input),
        limit: Some(Expr::Const(Value::Int(rows), Type::INT8)),
        offset: None,
    }
}

fn is_single_row(relation: &Relation) -> bool {
    match relation {
        Relation::Project { input, .. } | Relation::Filter { input, .. } => is_single_row(input),
        Relation::Group { keys, .. } => keys.is_empty(),
        Relation::Values { rows, .. } => rows.len() <= 1,
        Relation::Limit { limit, .. } => matches!(limit, Some(Expr::Const(Value::Int(..=1), _))),
        _ => false,
    }
}
