//! `EXPLAIN`: a line for each operator, with its inputs indented below it.

mod expr;
mod keys;

use sql_functions::Environment;
use sql_types::Value;
use sql_types::text::quote_identifier;

use sql_ir::{Expr, Operator, Plan, Ranking, Scan, WriteKind};

/// Returns the lines of `EXPLAIN`. Parameters without a value are shown by their numbers.
pub fn explain(plan: &Plan, parameters: &[Value], environment: &dyn Environment) -> Vec<String> {
    let printer = Printer { plan, parameters, environment };
    let mut lines = Vec::new();
    printer.tree(&plan.root, 0, &mut lines);
    for (title, subplans) in [("With", &plan.ctes), ("Subquery", &plan.subqueries)] {
        for (position, subplan) in subplans.iter().enumerate() {
            if let Some(subplan) = subplan {
                lines.push(format!("{title} {}", position + 1));
                printer.tree(&subplan.root, 1, &mut lines);
            }
        }
    }
    lines
}

struct Printer<'a> {
    plan: &'a Plan,
    parameters: &'a [Value],
    environment: &'a dyn Environment,
}

impl Printer<'_> {
    fn tree(&self, operator: &Operator, mut depth: usize, lines: &mut Vec<String>) {
        let indented = |depth: usize, line| format!("{}{line}", "  ".repeat(depth));
        if let Some(line) = self.line(operator) {
            lines.push(indented(depth, line));
            depth += 1;
        }
        operator.inputs().into_iter().for_each(|input| self.tree(input, depth, lines));
        if let Operator::Lookup(lookup) = operator {
            lines.push(indented(depth, self.scan(&lookup.scan)));
        }
    }

    /// Describes an operator, unless it does too little to be of interest.
    fn line(&self, operator: &Operator) -> Option<String> {
        let left = |outer| if outer { "Left " } else { "" };
        Some(match operator {
            Operator::Scan(scan) => self.scan(scan),
            Operator::System { table, .. } => format!("Catalog {}", table.name),
            Operator::Values { rows, .. } if rows.len() == 1 => "Values (1 row)".to_owned(),
            Operator::Values { rows, .. } => format!("Values ({} rows)", rows.len()),
            Operator::Functions { calls, .. } => {
                format!("Function {}", self.list(calls.iter().map(|(call, _)| call)))
            }
            Operator::Cte(id) => format!("Read With {}", id.0 + 1),
            Operator::Filter { condition, .. } => format!("Filter {}", self.expr(condition)),
            Operator::OneTimeFilter { condition, .. } => format!("Only If {}", self.expr(condition)),
            Operator::Project { .. } => return None,
            Operator::Append(inputs) if inputs.len() == 1 => return None,
            Operator::Recursion { .. } => "Recursive Union".to_owned(),
            Operator::Append(_) => "Append".to_owned(),
            Operator::Materialize(rows) if rows.keys.is_empty() => "Cache".to_owned(),
            Operator::Materialize(rows) => format!("Hash {}", self.equalities(&rows.keys, &rows.probes)),
            Operator::Join { outer, .. } => format!("{}Join", left(outer.is_some())),
            Operator::Lookup(lookup) => {
                format!("{}Lookup Join{}", left(lookup.outer), self.on(&lookup.condition))
            }
            Operator::FullJoin(join) => {
                format!("Full Join {}{}", self.equalities(&join.keys, &join.probes), self.on(&join.condition))
            }
            Operator::Group(group) if group.keys.is_empty() => "Aggregate".to_owned(),
            Operator::Group(group) => {
                let keys = self.list(group.keys.iter().map(|(_, key)| key));
                format!("Group By {keys}{}", if group.streams { " (streamed)" } else { "" })
            }
            Operator::Window { ranking: Ranking::RowNumber, .. } => "Window row_number".to_owned(),
            Operator::Window { ranking: Ranking::Rank, .. } => "Window rank".to_owned(),
            Operator::Window { ranking: Ranking::DenseRank, .. } => "Window dense_rank".to_owned(),
            Operator::Distinct { keys, .. } => format!("Distinct {}", self.list(keys)),
            Operator::Sort { keys, limit, presorted, .. } => {
                let keys: Vec<_> = keys.iter().map(|key| self.sort_key(key)).collect();
                let top = if limit.is_some() { "Top " } else { "" };
                format!("{top}Sort {}{}", keys.join(", "), if *presorted { " (presorted)" } else { "" })
            }
            Operator::Limit { limit, offset, .. } => {
                let limit = limit.as_ref().map_or("ALL".to_owned(), |limit| self.expr(limit));
                let offset = offset.as_ref().map(|offset| format!(" Offset {}", self.expr(offset)));
                format!("Limit {limit}{}", offset.unwrap_or_default())
            }
            Operator::SetOp { intersect, all, .. } => {
                format!(
                    "{}{}",
                    if *intersect { "Intersect" } else { "Except" },
                    if *all { " All" } else { "" }
                )
            }
            Operator::Lock(lock) if lock.is_explicit() => "Lock Rows".to_owned(),
            Operator::Lock(_) => return None,
            Operator::Write { write, .. } => match &write.kind {
                WriteKind::Insert { values, .. } => format!("Insert {}", self.inserted(write, values)),
                WriteKind::Update { .. } => format!("Update {}", quote_identifier(&write.table.name)),
                WriteKind::Delete { .. } => format!("Delete {}", quote_identifier(&write.table.name)),
            },
        })
    }

    fn scan(&self, scan: &Scan) -> String {
        let verb = if scan.is_point() { "Get" } else { "Scan" };
        format!("{verb} {}{}", self.keys(scan), if scan.reverse { " (backwards)" } else { "" })
    }

    fn on(&self, condition: &Option<Expr>) -> String {
        condition.as_ref().map(|condition| format!(" Where {}", self.expr(condition))).unwrap_or_default()
    }

    fn equalities(&self, keys: &[Expr], probes: &[Expr]) -> String {
        let pairs =
            keys.iter().zip(probes).map(|(key, probe)| format!("{} = {}", self.expr(key), self.expr(probe)));
        pairs.collect::<Vec<_>>().join(" AND ")
    }
}
