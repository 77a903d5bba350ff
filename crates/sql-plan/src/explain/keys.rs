//! Keys and spans as text: `/table/1`, `/table@index/'a'/*`, `/table/{1, 2}` and `/table/[1..5)`.

use sql_catalog::Table;
use sql_types::Value;
use sql_types::text::quote_identifier;

use super::Printer;
use sql_ir::Comparison::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual};
use sql_ir::{Constraint, Evaluator, Expr, Operator, Scan, Var, Write};

/// How many of the values of a list are shown.
const MAX_VALUES: usize = 10;

/// Variables with the values that they stand for.
type Bindings<'a> = &'a [(Var, &'a Expr)];

impl Printer<'_> {
    pub(super) fn keys(&self, scan: &Scan) -> String {
        let mut parts = vec![format!("/{}", quote_identifier(&scan.table.name))];
        if scan.secondary.is_some() {
            parts[0] += &format!("@{}", quote_identifier(&scan.index().name));
        }
        parts.extend(scan.equal.iter().map(|value| self.key_value(value, &[])));
        parts.extend(scan.constraints.iter().map(|constraint| self.constraint(constraint, &[])));
        if parts.len() <= scan.index().columns.len() {
            parts.push("*".to_owned());
        }
        parts.join("/")
    }

    /// Shows the key of the new row, with values if there is only one row.
    pub(super) fn inserted(&self, write: &Write<Operator>, values: &[Expr]) -> String {
        let mut bindings = Vec::new();
        if let Operator::Values { rows, columns } = &write.input
            && let [row] = &rows[..]
        {
            bindings.extend(columns.iter().copied().zip(row));
        }
        let Table { name, columns, primary, .. } = &*write.table;
        let parts = primary.columns.iter().map(|key| {
            let value = columns.iter().zip(values).find(|(column, _)| column.id == key.column);
            value.map_or("*".to_owned(), |(_, value)| self.key_value(value, &bindings))
        });
        format!("/{}/{}", quote_identifier(name), parts.collect::<Vec<_>>().join("/"))
    }

    fn constraint(&self, constraint: &Constraint, bindings: Bindings<'_>) -> String {
        let each = |parts: &[Constraint]| parts.iter().map(|part| self.constraint(part, bindings)).collect();
        match constraint {
            Constraint::Compare(Equal, value) | Constraint::Rounded(Equal, value) => {
                self.key_value(value, bindings)
            }
            Constraint::Compare(..) | Constraint::Rounded(..) => {
                self.range(std::slice::from_ref(constraint), bindings).unwrap_or_default()
            }
            Constraint::Like(pattern) => format!("(LIKE {})", self.key_value(pattern, bindings)),
            Constraint::Null => "NULL".to_owned(),
            Constraint::NotNull => "(..)".to_owned(),
            Constraint::All(parts) => self.range(parts, bindings).unwrap_or_else(|| {
                let parts: Vec<_> = each(parts);
                format!("({})", parts.join(" AND "))
            }),
            Constraint::Any(parts) => set(each(parts), parts.len()),
            Constraint::Elements(array, element, each) => {
                let elements: Vec<_> = match (self.known(array), array) {
                    (Some(Value::Array(values)), _) => {
                        let ty = array.ty().element().unwrap_or(array.ty());
                        values.elements.iter().map(|value| Expr::Const(value.clone(), ty)).collect()
                    }
                    (_, Expr::Array(elements, _)) => elements.clone(),
                    _ => return format!("{{ANY ({})}}", self.expr(array)),
                };
                let shown =
                    elements.iter().take(MAX_VALUES).map(|value| self.constraint(each, &[(*element, value)]));
                set(shown.collect(), elements.len())
            }
            Constraint::When(condition) => format!("* if {}", self.expr(condition)),
            Constraint::Tie(value, constraint) => {
                format!("({} at {})", self.constraint(constraint, bindings), self.key_value(value, bindings))
            }
            Constraint::Rows(id, _) => format!("{{Subquery {}}}", id.0 + 1),
        }
    }

    /// Shows at most one lower and one upper bound. A square bracket includes its value.
    fn range(&self, bounds: &[Constraint], bindings: Bindings<'_>) -> Option<String> {
        let (mut low, mut high) = (None, None);
        for bound in bounds {
            let (comparison, value) = match bound {
                Constraint::Compare(comparison, value) | Constraint::Rounded(comparison, value) => {
                    (comparison, value)
                }
                Constraint::NotNull => continue,
                _ => return None,
            };
            let value = self.key_value(value, bindings);
            match comparison {
                Greater if low.is_none() => low = Some(format!("({value}")),
                GreaterOrEqual if low.is_none() => low = Some(format!("[{value}")),
                Less if high.is_none() => high = Some(format!("{value})")),
                LessOrEqual if high.is_none() => high = Some(format!("{value}]")),
                _ => return None,
            }
        }
        Some(format!("{}..{}", low.as_deref().unwrap_or("("), high.as_deref().unwrap_or(")")))
    }

    fn key_value(&self, expr: &Expr, bindings: Bindings<'_>) -> String {
        let mut expr = expr.clone();
        bind(&mut expr, bindings);
        self.known(&expr).map_or_else(|| self.expr(&expr), |value| self.value(&value, expr.ty()))
    }

    /// Returns the value of an expression, if it can be had without rows and without effects.
    fn known(&self, expr: &Expr) -> Option<Value> {
        let mut evaluator =
            Evaluator { registers: &mut [], parameters: self.parameters, environment: self.environment };
        is_harmless(expr).then(|| evaluator.eval(expr).ok()).flatten()
    }
}

fn is_harmless(expr: &Expr) -> bool {
    match expr {
        Expr::Var(..) | Expr::Let(..) | Expr::Quantified { .. } | Expr::Subquery(..) => false,
        Expr::Call(call) if call.function.volatility == sql_functions::Volatility::Volatile => false,
        _ => expr.children().into_iter().all(is_harmless),
    }
}

fn bind(expr: &mut Expr, bindings: Bindings<'_>) {
    match bindings.iter().find(|(var, _)| matches!(expr, Expr::Var(other, _) if other == var)) {
        Some((_, value)) => *expr = (*value).clone(),
        None => expr.children_mut().into_iter().for_each(|child| bind(child, bindings)),
    }
}

fn set(mut values: Vec<String>, count: usize) -> String {
    values.truncate(MAX_VALUES);
    if count > values.len() {
        values.push(format!("and {} more", count - values.len()));
    }
    format!("{{{}}}", values.join(", "))
}
