//! Chooses the index by which to read a table. There are no statistics, so the numbers here only rank the choices.

use std::sync::Arc;

use sql_catalog::{ColumnId, IfLocked, Index, KeyColumn, Table};
use sql_types::{Scalar, Type};

use super::conditions::rejects_null;
use super::constraint::{self, Column, Found, all};
use super::walk::Vars;
use super::{Built, Planner, Want};
use sql_ir::{Comparison, Constraint, Expr, LockedTable, Locking, Operator, Scan, Var};

/// The number of rows that every table is taken to have.
pub(super) const TABLE_ROWS: f64 = 10_000.0;
/// A row costs this much more through a secondary index.
const SECONDARY_COST: f64 = 2.0;
/// A row costs this much more if it has to be sorted.
const SORT_COST: f64 = 2.5;
/// How many of the `OR`s among the conditions are tried as unions of scans.
const MAX_UNIONS: usize = 4;
/// Bounds the arms of a union that replaces lists for several columns, because each arm is planned.
const MAX_COMBINATIONS: f64 = 25_000.0;

/// One way through one index.
pub(super) struct Path {
    secondary: Option<usize>,
    equal: Vec<Expr>,
    constraints: Vec<Constraint>,
    /// The positions of the conditions that hold for all the rows that it reads.
    pub implied: Vec<usize>,
    /// Whether it goes backwards, if it has the wanted order.
    order: Option<bool>,
    /// The number of combinations of values, if it has lists for several columns, and otherwise 0.
    combinations: f64,
    read: f64,
    cost: f64,
}

/// The way to read a table: one path, or one for each arm of an `OR`.
pub(super) enum Access {
    One(Path),
    Union(Vec<Path>),
}

impl Access {
    /// Guesses the number of rows that it reads.
    pub fn read(&self) -> f64 {
        match self {
            Self::One(path) => path.read,
            Self::Union(paths) => paths.iter().map(|path| path.read).sum(),
        }
    }

    pub fn is_ordered(&self) -> bool {
        matches!(self, Self::One(path) if path.order.is_some())
    }
}

/// A table as a query names it.
pub(super) struct Source<'a> {
    planner: &'a Planner,
    table: &'a Table,
    columns: &'a [(ColumnId, Var)],
    vars: Vars,
}

impl<'a> Source<'a> {
    pub fn new(planner: &'a Planner, table: &'a Table, columns: &'a [(ColumnId, Var)]) -> Self {
        Self { planner, table, columns, vars: columns.iter().map(|(_, var)| *var).collect() }
    }

    pub fn access(&self, conditions: &[&Expr], want: &Want) -> Access {
        let best = self.best_path(conditions, want);
        // An arm reads at least one row.
        let unions = conditions.iter().enumerate().filter_map(|(position, condition)| match condition {
            Expr::Or(arms) if (arms.len() as f64) < best.read.max(best.combinations) => {
                Some((position, arms))
            }
            _ => None,
        });
        for (position, arms) in unions.take(MAX_UNIONS) {
            let mut others = conditions.to_vec();
            others.remove(position);
            let mut budget = best.cost.max(best.combinations) / SORT_COST;
            let path = |arm: &Expr| {
                let conditions: Vec<_> = arm.terms().iter().chain(others.iter().copied()).collect();
                let path = self.best_path(&conditions, &Want::default());
                budget -= path.cost;
                (budget > 0.0).then_some(path)
            };
            if let Some(paths) = arms.iter().map(path).collect() {
                return Access::Union(paths);
            }
        }
        Access::One(best)
    }

    fn best_path(&self, conditions: &[&Expr], want: &Want) -> Path {
        let secondary = self.table.indexes.iter().enumerate();
        secondary.map(|(position, index)| self.path(index, Some(position), conditions, want)).fold(
            self.path(&self.table.primary, None, conditions, want),
            |best, path| {
                if path.cost < best.cost { path } else { best }
            },
        )
    }

    fn var(&self, column: ColumnId) -> Option<Var> {
        self.columns.iter().find(|(id, _)| *id == column).map(|(_, var)| *var)
    }

    fn path(&self, index: &Index, secondary: Option<usize>, conditions: &[&Expr], want: &Want) -> Path {
        let (mut equal, mut constraints, mut implied) = (Vec::new(), Vec::new(), Vec::new());
        // The rows for each combination of values so far, and the number of those combinations.
        let (mut rows, mut points) = (TABLE_ROWS, 1.0);
        let analysis = &self.planner.analysis;
        for (depth, key) in index.columns.iter().enumerate() {
            let Some(var) = self.var(key.column) else { break };
            let column = Column { analysis, var, table: &self.vars };
            let mut found: Vec<_> = (conditions.iter().enumerate())
                .filter_map(|(position, condition)| Some((position, column.constraint(condition)?)))
                .collect();
            let is_join =
                found.iter().any(|(position, _)| !analysis.is_within(conditions[*position], &self.vars));
            let equality = found.iter().find_map(|(position, found)| match found {
                Found { constraint: Constraint::Compare(Comparison::Equal, value), exact: true } => {
                    Some((*position, value))
                }
                _ => None,
            });
            let mut is_unique = index.is_unique() && depth + 1 == index.columns.len();
            if let Some((position, value)) = equality.filter(|_| constraints.is_empty()) {
                equal.push(value.clone());
                implied.push(position);
            } else {
                if constraints.is_empty() {
                    implied
                        .extend(found.iter().filter(|(_, found)| found.exact).map(|(position, _)| *position));
                }
                let parts = found.drain(..).map(|(_, found)| found.constraint);
                let Some(constraint) = all(parts.collect()) else { break };
                let (count, share) = (constraint::points(&constraint), constraint::share(&constraint));
                is_unique &= !matches!(constraint, Constraint::Null);
                constraints.push(constraint);
                let Some(count) = count else {
                    rows *= share;
                    if constraints.len() == 1 {
                        constraints.extend(self.tie(index, depth, &column, conditions));
                    }
                    break;
                };
                points *= count;
            }
            rows = if is_unique { 1.0 } else { self.rows_per_value(rows, key.column, is_join) };
        }
        // However long a list is, the table may be far larger.
        let read = (rows * points).min(rows.max(TABLE_ROWS / 10.0)).max(1.0);
        let order = self.order(index, equal.len(), conditions, want);
        let mut cost = if secondary.is_some() { read * SECONDARY_COST } else { read };
        if order.is_none() && !want.order.is_empty() {
            cost *= if want.order_is_optional { 1.01 } else { SORT_COST };
        }
        let lists = constraints
            .iter()
            .filter(|constraint| constraint::points(constraint).is_some_and(|count| count > 1.0));
        let combinations = if lists.count() > 1 { points.min(MAX_COMBINATIONS) } else { 0.0 };
        Path { secondary, equal, constraints, implied, order, combinations, read, cost }
    }

    /// Returns a [`Constraint::Tie`] for what follows the `column` at this depth of the keys of an index.
    fn tie(
        &self,
        index: &Index,
        depth: usize,
        column: &Column<'_>,
        conditions: &[&Expr],
    ) -> Option<Constraint> {
        let suffix = self.table.primary.columns.first().filter(|_| !index.is_unique());
        let next = Column { var: self.var(index.columns.get(depth + 1).or(suffix)?.column)?, ..*column };
        conditions.iter().find_map(|condition| column.tie(&next, condition))
    }

    /// Guesses how many of these rows have one value in a column. A column that is joined on tends to have many values.
    fn rows_per_value(&self, rows: f64, column: ColumnId, is_join: bool) -> f64 {
        let share = match self.table.column(column).map_or(Type::INT8, |column| column.ty).scalar {
            Scalar::Bool | Scalar::Enum(_) => 0.4,
            _ if rows < TABLE_ROWS / 10.0 => 0.5,
            _ => 0.002,
        };
        1.0 + rows * if is_join { share * 0.8 } else { share }
    }

    /// If the index has the wanted order once its first columns are `fixed`, returns whether that is backwards.
    fn order(&self, index: &Index, fixed: usize, conditions: &[&Expr], want: &Want) -> Option<bool> {
        if want.order.is_empty() {
            return None;
        }
        if index.is_unique() && fixed == index.columns.len() {
            return Some(false);
        }
        let mut done: Vec<_> = index.columns[..fixed].iter().map(|key| key.column).collect();
        // Entries with equal columns are in the order of the primary key.
        let mut keys = index.columns[fixed..].iter().chain(&self.table.primary.columns);
        let mut reverse = None;
        for wanted in &want.order {
            if self.table.primary.columns.iter().all(|key| done.contains(&key.column)) {
                break;
            }
            let Expr::Var(var, _) = wanted.value else { return None };
            let (column, _) = self.columns.iter().find(|(_, other)| *other == var)?;
            if done.contains(column) {
                continue;
            }
            let KeyColumn { direction, .. } =
                keys.find(|key| !done.contains(&key.column)).filter(|key| key.column == *column)?;
            let backwards = direction.descending != wanted.direction.descending;
            let nulls_agree = (direction.nulls_first != wanted.direction.nulls_first) == backwards
                || self.table.column(*column).is_none_or(|column| column.not_null)
                || conditions.iter().any(|condition| rejects_null(condition, &[var].into()));
            if !nulls_agree || *reverse.get_or_insert(backwards) != backwards {
                return None;
            }
            done.push(*column);
        }
        Some(reverse.unwrap_or(false))
    }
}

impl Planner {
    pub(super) fn table(
        &mut self,
        table: &Arc<Table>,
        columns: &[(ColumnId, Var)],
        locking: Option<Locking>,
        conditions: Vec<Expr>,
        want: &Want,
    ) -> Built {
        let access = Source::new(self, table, columns).access(&conditions.iter().collect::<Vec<_>>(), want);
        let key = (locking.is_some() || matches!(access, Access::Union(_))).then(|| self.new_var("key"));
        if let Some((locking, key)) = locking.zip(key) {
            let (columns, vars) = columns.iter().copied().unzip();
            self.unlocked.push(LockedTable { table: table.clone(), locking, key, columns, vars });
        }
        let scan = |path: Path| {
            Operator::Scan(Box::new(Scan {
                table: table.clone(),
                secondary: path.secondary,
                equal: path.equal,
                constraints: path.constraints,
                reverse: path.order == Some(true),
                expected: want.limit,
                columns: columns.iter().map(|(id, _)| *id).collect(),
                vars: columns.iter().map(|(_, var)| *var).collect(),
                key,
                is_skimming: locking.is_some_and(|locking| locking.if_locked == IfLocked::Skip),
            }))
        };
        let ordered = access.is_ordered();
        let (input, rest) = match access {
            Access::One(path) => {
                let rest = conditions
                    .into_iter()
                    .enumerate()
                    .filter(|(position, _)| !path.implied.contains(position));
                let rest = rest.map(|(_, condition)| condition).collect();
                (scan(path), rest)
            }
            Access::Union(paths) => {
                let input = Box::new(Operator::Append(paths.into_iter().map(scan).collect()));
                let keys = key.into_iter().map(|key| Expr::Var(key, Type::BYTEA)).collect();
                (Operator::Distinct { input, keys, columns: Vec::new() }, conditions)
            }
        };
        Built { operator: self.filter(input, rest), ordered }
    }
}
