//! Goes through the operators from the top, drops the columns that nothing uses, and tells those that hold rows back
//! what to keep.

use std::collections::BTreeMap;
use std::mem;

use sql_catalog::TableMode;
use sql_types::{Error, Oid, Result};

use super::analysis::Analysis;
use super::walk::Vars;
use sql_ir::{
    Constraint, CteId, Expr, FullJoin, Group, Lock, Operator, Recheck, Scan, SubqueryId, Var, WriteKind,
};

/// What has been found in the operators so far.
#[derive(Default)]
pub(super) struct Usage {
    vars: Vars,
    /// The subqueries that have been mentioned since this was last emptied.
    pub subqueries: Vec<SubqueryId>,
    /// Likewise, the `WITH` queries.
    pub ctes: Vec<CteId>,
    pub waits: bool,
    pub locks: bool,
    /// The strongest mode in which each table is used.
    pub tables: BTreeMap<Oid, TableMode>,
    pub modifies: bool,
    /// Roughly the bytes of memory that it all takes.
    pub size: usize,
}

pub(super) struct Pruner<'a> {
    pub analysis: &'a Analysis,
    /// The columns whose constants could not be evaluated.
    pub failures: &'a BTreeMap<Var, Error>,
    pub usage: &'a mut Usage,
}

impl Pruner<'_> {
    pub fn exprs<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>) {
        for expr in exprs {
            self.usage.size += size_of::<Expr>();
            match expr {
                Expr::Const(value, _) => self.usage.size += value.size(),
                Expr::Var(var, _) => self.usage.vars.extend([*var]),
                Expr::Subquery(id, _) => self.subquery(*id),
                Expr::Call(call) => self.usage.waits |= call.function.body.waits(),
                _ => {}
            }
            self.exprs(expr.children());
        }
    }

    fn subquery(&mut self, id: SubqueryId) {
        self.usage.vars.extend(&self.analysis.subquery(id).free);
        self.usage.subqueries.push(id);
        self.usage.waits = true;
    }

    fn is_used(&self, var: Var) -> bool {
        self.usage.vars.contains(&var)
    }

    /// Returns the variables of an operator that something above it uses.
    fn used_of(&self, operator: &Operator) -> Vec<Var> {
        let mut vars = Vars::new();
        outputs(operator, &mut vars);
        vars.into_iter().filter(|var| self.is_used(*var)).collect()
    }

    pub fn operator(&mut self, operator: &mut Operator) -> Result<()> {
        self.usage.size += 2 * size_of::<Operator>();
        let input = match operator {
            Operator::Scan(scan) => {
                self.scan(scan);
                return Ok(());
            }
            Operator::System { key, .. } => {
                self.exprs(key.iter().flat_map(|key| &key.values));
                return Ok(());
            }
            Operator::Values { rows, .. } => {
                self.exprs(rows.iter().flatten());
                return Ok(());
            }
            Operator::Functions { calls, .. } => {
                self.exprs(calls.iter().map(|(call, _)| call));
                return Ok(());
            }
            Operator::Cte(id) => {
                self.usage.vars.extend(&self.analysis.cte(id.0).free);
                self.usage.ctes.push(*id);
                return Ok(());
            }
            Operator::Filter { input, condition } | Operator::OneTimeFilter { input, condition } => {
                self.exprs([&*condition]);
                input
            }
            Operator::Project { input, columns } => {
                self.project(columns)?;
                if columns.is_empty() {
                    *operator = mem::replace(input, Operator::Append(Vec::new()));
                    return self.operator(operator);
                }
                input
            }
            Operator::Materialize(materialize) => {
                materialize.columns = self.used_of(&materialize.input);
                self.exprs(materialize.keys.iter().chain(&materialize.probes));
                &mut materialize.input
            }
            Operator::Join { left, right, outer, columns } => {
                if let Some(cleared) = outer {
                    *cleared = self.used_of(right);
                }
                self.operator(right)?;
                *columns = self.used_of(left);
                left
            }
            Operator::Lookup(lookup) => {
                self.exprs(&lookup.condition);
                lookup.columns = self.used_of(&lookup.left);
                self.scan(&mut lookup.scan);
                &mut lookup.left
            }
            Operator::FullJoin(join) => return self.full_join(join),
            Operator::Group(group) => return self.group(group),
            Operator::Window { input, partition, order, .. } => {
                self.exprs(partition.iter().chain(&*order));
                input
            }
            Operator::Distinct { input, keys, columns } => {
                *columns = self.used_of(input);
                self.exprs(&*keys);
                input
            }
            Operator::Sort { input, keys, columns, .. } => {
                *columns = self.used_of(input);
                self.exprs(keys.iter().map(|key| &key.value));
                input
            }
            Operator::Limit { input, limit, offset, .. } => {
                self.exprs(limit.iter().chain(&*offset));
                input
            }
            Operator::Append(inputs) => return inputs.iter_mut().try_for_each(|input| self.operator(input)),
            Operator::SetOp { inputs, columns, .. } | Operator::Recursion { inputs, columns, .. } => {
                self.usage.vars.extend(&*columns);
                return inputs.iter_mut().try_for_each(|input| self.operator(input));
            }
            Operator::Lock(lock) => {
                self.lock(lock);
                &mut lock.input
            }
            Operator::Write { write, .. } => {
                write.kept = self.used_of(&write.input);
                self.exprs(write.kind.exprs());
                if let WriteKind::Update { old, .. } | WriteKind::Delete { old } = &write.kind {
                    self.usage.vars.extend(old);
                }
                self.usage.modifies = true;
                self.table(write.table.id, TableMode::RowExclusive);
                &mut write.input
            }
        };
        self.operator(input)
    }

    fn table(&mut self, table: Oid, mode: TableMode) {
        let strongest = self.usage.tables.entry(table).or_insert(mode);
        *strongest = mode.max(*strongest);
    }

    fn lock(&mut self, lock: &mut Lock) {
        self.usage.locks |= lock.is_explicit();
        for steps in lock.recheck.iter_mut() {
            for step in mem::take(steps).into_iter().rev() {
                match &step {
                    Recheck::Compute(var, _) if !self.is_used(*var) => continue,
                    Recheck::Test(expr) | Recheck::Compute(_, expr) => self.exprs([expr]),
                }
                steps.push(step);
            }
            steps.reverse();
        }
        for table in &mut lock.tables {
            let columns = table.columns.iter().zip(&table.vars).filter(|(_, var)| self.is_used(**var));
            (table.columns, table.vars) = columns.map(|(column, var)| (*column, *var)).unzip();
            self.usage.vars.insert(table.key);
            self.table(table.table.id, TableMode::RowShare);
        }
        lock.columns = self.used_of(&lock.input);
    }

    fn scan(&mut self, scan: &mut Scan) {
        self.table(scan.table.id, TableMode::AccessShare);
        let columns = scan.columns.iter().zip(&scan.vars).filter(|(_, var)| self.is_used(**var));
        (scan.columns, scan.vars) = columns.map(|(column, var)| (*column, *var)).unzip();
        self.exprs(&scan.equal);
        scan.constraints.iter().for_each(|constraint| self.constraint(constraint));
    }

    fn constraint(&mut self, constraint: &Constraint) {
        match constraint {
            Constraint::Compare(_, value)
            | Constraint::Rounded(_, value)
            | Constraint::Like(value)
            | Constraint::When(value) => {
                self.exprs([value]);
            }
            Constraint::Null | Constraint::NotNull => {}
            Constraint::All(parts) | Constraint::Any(parts) => {
                parts.iter().for_each(|part| self.constraint(part))
            }
            Constraint::Elements(value, _, each) | Constraint::Tie(value, each) => {
                self.exprs([value]);
                self.constraint(each);
            }
            Constraint::Rows(id, each) => {
                self.subquery(*id);
                self.constraint(each);
            }
        }
    }

    fn project(&mut self, columns: &mut Vec<(Var, Expr)>) -> Result<()> {
        for (var, value) in mem::take(columns).into_iter().rev() {
            if self.is_used(var) || self.analysis.is_volatile(&value) {
                if let Some(error) = self.failures.get(&var) {
                    return Err(error.clone());
                }
                self.exprs([&value]);
                columns.push((var, value));
            }
        }
        columns.reverse();
        Ok(())
    }

    fn full_join(&mut self, join: &mut FullJoin) -> Result<()> {
        self.exprs(&join.condition);
        (join.left_columns, join.right_columns) = (self.used_of(&join.left), self.used_of(&join.right));
        self.exprs(join.keys.iter().chain(&join.probes));
        self.operator(&mut join.left)?;
        self.operator(&mut join.right)
    }

    fn group(&mut self, group: &mut Group) -> Result<()> {
        group.columns.retain(|var| self.is_used(*var));
        group.aggregates.retain(|aggregate| {
            self.is_used(aggregate.result)
                || aggregate.call.arguments.iter().any(|argument| self.analysis.is_volatile(argument))
        });
        self.exprs(group.keys.iter().map(|(_, key)| key));
        for aggregate in &group.aggregates {
            let order = aggregate.order.iter().map(|key| &key.value);
            self.exprs(aggregate.call.arguments.iter().chain(order).chain(&aggregate.filter));
        }
        self.operator(&mut group.input)
    }
}

/// Adds the variables that an operator sets for those above it.
fn outputs(operator: &Operator, vars: &mut Vars) {
    match operator {
        Operator::Scan(scan) => vars.extend(scan.vars.iter().chain(&scan.key)),
        Operator::Lookup(lookup) => vars.extend(lookup.scan.vars.iter().chain(&lookup.scan.key)),
        Operator::System { columns, .. } | Operator::Values { columns, .. } => vars.extend(columns),
        Operator::Functions { calls, ordinality } => {
            vars.extend(calls.iter().flat_map(|(_, vars)| vars).chain(ordinality));
        }
        Operator::Project { columns, .. } => vars.extend(columns.iter().map(|(var, _)| var)),
        Operator::Window { result, .. } => vars.extend([result]),
        Operator::Group(group) => {
            vars.extend(group.keys.iter().map(|(var, _)| var).chain(&group.columns));
            return vars.extend(group.aggregates.iter().map(|aggregate| aggregate.result));
        }
        Operator::Write { write, .. } => vars.extend(&write.result),
        _ => {}
    }
    operator.inputs().into_iter().for_each(|input| outputs(input, vars));
}
