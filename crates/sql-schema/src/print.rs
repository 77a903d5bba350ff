//! Turns a bound default or check into SQL, in the form that `pg_get_expr` has in PostgreSQL.
//!
//! The text means the same in every session: all casts are spelled out, times are in UTC, and enums and relations have
//! their schema.

use std::collections::BTreeMap;
use std::sync::Arc;

use sql_catalog::{Catalog, Column};
use sql_functions::Environment;
use sql_functions::cast::Coercion;
use sql_ir::{Application, Comparison, Expr, Var};
use sql_system::Namespace;
use sql_types::datetime::TimeZone;
use sql_types::text::{self, quote_identifier};
use sql_types::{Context, Error, Oid, Result, Scalar, Type, Value, bail};

use crate::expression::without_implicit_casts;
use crate::lookup::place;

/// The length of the longest text, in bytes. Nested `BETWEEN`s double it at each level.
const MAX_BYTES: usize = 1 << 20;

/// Returns the text of an expression in which `Var(n)` is the column at position `n`.
pub(crate) fn print(
    expr: &Expr,
    columns: &[Column],
    catalog: &Catalog,
    session: &dyn Environment,
) -> Result<String> {
    let names = Namespace { catalog: catalog.clone(), search_path: Arc::default() };
    let utc = TimeZone::UTC;
    let context = Context {
        names: &names,
        time_zone: &utc,
        extra_float_digits: 1,
        has_iso_intervals: false,
        ..session.context()
    };
    Printer { columns, catalog, context, bound: BTreeMap::new() }.expr(expr)
}

struct Printer<'a> {
    columns: &'a [Column],
    catalog: &'a Catalog,
    context: Context<'a>,
    /// The texts of the variables that are not columns.
    bound: BTreeMap<Var, String>,
}

impl Printer<'_> {
    fn expr(&mut self, expr: &Expr) -> Result<String> {
        bounded(match expr {
            Expr::Const(value, ty) => self.constant(value, *ty)?,
            Expr::Var(var, _) => match (self.bound.get(var), self.columns.get(var.0 as usize)) {
                (Some(text), _) => text.clone(),
                (_, Some(column)) => quote_identifier(&column.name),
                _ => return Err(Error::internal("a default or check has an unknown variable")),
            },
            Expr::Call(call) => self.call(call)?,
            Expr::Cast(inner, ty, _) => match &**inner {
                Expr::Const(value, from) if *from == ty.base() && !value.is_null() => {
                    format!("{}::{}", self.literal(value, *from)?.0, self.ty(*ty)?)
                }
                Expr::Call(call)
                    if call.has_keywords
                        && call.arguments.is_empty()
                        && takes_precision(call.result, *ty) =>
                {
                    format!("{}({})", self.call(call)?, ty.modifier)
                }
                _ => format!("({})::{}", self.expr(inner)?, self.ty(*ty)?),
            },
            Expr::Compare(comparison, sides) => self.compare(sides, symbol(*comparison))?,
            Expr::NotDistinct(sides) => match &**sides {
                [value, Expr::Const(Value::Bool(truth), _)] => {
                    format!("({} IS {})", self.expr(value)?, keyword(*truth))
                }
                sides => format!("(NOT {})", self.compare(sides, "IS DISTINCT FROM")?),
            },
            Expr::Not(inner) => match &**inner {
                Expr::IsNull(value) => format!("({} IS NOT NULL)", self.expr(value)?),
                Expr::NotDistinct(sides) => match &**sides {
                    [value, Expr::Const(Value::Bool(truth), _)] => {
                        format!("({} IS NOT {})", self.expr(value)?, keyword(*truth))
                    }
                    sides => self.compare(sides, "IS DISTINCT FROM")?,
                },
                _ => format!("(NOT {})", self.expr(inner)?),
            },
            Expr::Quantified { all, array, element, test } => self.quantified(*all, array, *element, test)?,
            Expr::And(parts) => self.infix(parts, "AND")?,
            Expr::Or(parts) => self.infix(parts, "OR")?,
            Expr::IsNull(value) => format!("({} IS NULL)", self.expr(value)?),
            Expr::Case(arms, otherwise, _) => self.case(arms, otherwise, None)?,
            Expr::Coalesce(parts, _) => format!("COALESCE({})", self.list(parts, ", ")?),
            Expr::Extreme(true, parts, _) => format!("GREATEST({})", self.list(parts, ", ")?),
            Expr::Extreme(false, parts, _) => format!("LEAST({})", self.list(parts, ", ")?),
            Expr::Let(var, parts) => {
                let value = self.expr(&parts[0])?;
                self.bound.insert(*var, value);
                match &parts[1] {
                    Expr::Case(arms, otherwise, _) => self.case(arms, otherwise, Some(*var))?,
                    body => self.expr(body)?,
                }
            }
            Expr::Array(elements, ty) if elements.is_empty() => format!("ARRAY[]::{}", self.ty(*ty)?),
            Expr::Array(elements, _) => format!("ARRAY[{}]", self.list(elements, ", ")?),
            Expr::Record(fields) => {
                format!("ROW({})", self.list(fields.iter().map(|(_, field)| field), ", ")?)
            }
            Expr::Field(..) | Expr::Parameter(..) | Expr::Subquery(..) => return Err(refusal()),
        })
    }

    fn list<'e>(&mut self, parts: impl IntoIterator<Item = &'e Expr>, separator: &str) -> Result<String> {
        let mut out = String::new();
        for (at, part) in parts.into_iter().enumerate() {
            out = bounded(out + if at == 0 { "" } else { separator } + &self.expr(part)?)?;
        }
        Ok(out)
    }

    fn infix(&mut self, parts: &[Expr], operator: &str) -> Result<String> {
        Ok(format!("({})", self.list(parts, &format!(" {operator} "))?))
    }

    /// The binder compares `varchar` as it is, where PostgreSQL casts it to `text`.
    fn side(&mut self, side: &Expr) -> Result<String> {
        let text = self.expr(side)?;
        Ok(if side.ty().base() == Type::VARCHAR { format!("({text})::text") } else { text })
    }

    fn compare(&mut self, [left, right]: &[Expr; 2], operator: &str) -> Result<String> {
        // PostgreSQL has operators for these pairs of types, where the binder casts one side.
        let [left, right] = [left, right].map(|side| match side {
            Expr::Cast(inner, _, Coercion::Implicit)
                if matches!(inner.ty().base(), Type::DATE | Type::TIMESTAMP | Type::NAME) =>
            {
                &**inner
            }
            _ => side,
        });
        Ok(format!("({} {operator} {})", self.side(left)?, self.side(right)?))
    }

    /// Prints `CASE` or `NULLIF`. A `subject` is computed once, so it must be printed once: it may be volatile.
    fn case(&mut self, arms: &[(Expr, Expr)], otherwise: &Expr, subject: Option<Var>) -> Result<String> {
        if let [(Expr::Compare(Comparison::Equal, sides), Expr::Const(Value::Null, _))] = arms
            && sides[0] == *otherwise
        {
            return Ok(format!("NULLIF({})", self.list(&**sides, ", ")?));
        }
        let is_subject =
            |side| matches!(without_implicit_casts(side), Expr::Var(var, _) if Some(*var) == subject);
        let values = arms.iter().map(|(when, _)| match when {
            Expr::Compare(Comparison::Equal, sides) if is_subject(&sides[0]) => Some(&sides[1]),
            _ => None,
        });
        let (mut out, whens) = match (subject.and_then(|var| self.bound.get(&var)), values.collect()) {
            (Some(subject), Some(values)) => (format!("\nCASE {subject}"), values),
            _ => ("\nCASE".to_owned(), Vec::from_iter(arms.iter().map(|(when, _)| when))),
        };
        for (when, (_, then)) in whens.into_iter().zip(arms) {
            out = bounded(out + &format!("\n    WHEN {} THEN {}", self.expr(when)?, self.expr(then)?))?;
        }
        Ok(format!("{out}\n    ELSE {}\nEND", self.expr(otherwise)?))
    }

    fn quantified(&mut self, all: bool, array: &Expr, element: Var, test: &Expr) -> Result<String> {
        let (operator, sides) = match test {
            Expr::Compare(comparison, sides) => (symbol(*comparison), &sides[..]),
            Expr::Call(call) if is_operator(call) => (call.function.name, &call.arguments[..]),
            _ => return Err(refusal()),
        };
        let mut array = self.expr(array)?;
        let [left, right] = sides else { return Err(refusal()) };
        match right {
            Expr::Var(var, ty) if *var == element && ty.base() == Type::VARCHAR => {
                array = format!("({array})::text[]")
            }
            Expr::Var(var, _) if *var == element => {}
            Expr::Cast(inner, ty, _) if matches!(**inner, Expr::Var(var, _) if var == element) => {
                array = format!("({array})::{}", self.ty(ty.array())?);
            }
            _ => return Err(refusal()),
        }
        Ok(format!("({} {operator} {} ({array}))", self.side(left)?, if all { "ALL" } else { "ANY" }))
    }

    fn call(&mut self, call: &Application) -> Result<String> {
        let name = call.function.name;
        if call.has_keywords
            && let Some(text) = self.with_keywords(name, &call.arguments)?
        {
            return Ok(text);
        }
        Ok(match (name, &call.arguments[..]) {
            (_, [operand]) if is_operator(call) => format!("({name} {})", self.expr(operand)?),
            (_, operands) if is_operator(call) => self.infix(operands, name)?,
            ("array_subscript" | "array_slice" | "jsonb_subscript", [base, subscripts @ ..]) => match base {
                Expr::Var(var, _) if !self.bound.contains_key(var) => {
                    format!("{}[{}]", self.expr(base)?, self.subscripts(subscripts)?)
                }
                _ => format!("({})[{}]", self.expr(base)?, self.subscripts(subscripts)?),
            },
            (_, arguments) => format!("{}({})", quote_identifier(name), self.list(arguments, ", ")?),
        })
    }

    /// The binder fills the open ends of a slice with the extreme integers.
    fn subscripts(&mut self, subscripts: &[Expr]) -> Result<String> {
        let [low, high] = subscripts else { return self.list(subscripts, "") };
        let mut bound = |bound: &Expr, open: i32| match bound {
            Expr::Const(Value::Int(number), _) if *number == i64::from(open) => Ok(String::new()),
            _ => self.expr(bound),
        };
        Ok(format!("{}:{}", bound(low, i32::MIN)?, bound(high, i32::MAX)?))
    }

    /// Returns a call in the syntax that SQL has for this function, if there is one.
    fn with_keywords(&mut self, name: &str, arguments: &[Expr]) -> Result<Option<String>> {
        Ok(Some(match (name, arguments) {
            ("now", []) => "CURRENT_TIMESTAMP".to_owned(),
            ("current_database", []) => "CURRENT_CATALOG".to_owned(),
            (_, []) => name.to_uppercase(),
            ("timezone", [zone, time]) => format!("({} AT TIME ZONE {})", self.expr(time)?, self.expr(zone)?),
            ("extract", [Expr::Const(Value::Text(field), _), time])
                if !field.is_empty() && field.bytes().all(|byte| byte.is_ascii_lowercase()) =>
            {
                format!("EXTRACT({field} FROM {})", self.expr(time)?)
            }
            ("position", [text, part]) => {
                format!("POSITION(({}) IN ({}))", self.expr(part)?, self.expr(text)?)
            }
            ("overlay", [text, part, bounds @ ..]) => format!(
                "OVERLAY({} PLACING {} FROM {})",
                self.expr(text)?,
                self.expr(part)?,
                self.list(bounds, " FOR ")?
            ),
            ("substring", [text, bounds @ ..]) if bounds.iter().all(|bound| bound.ty() == Type::INT4) => {
                format!("SUBSTRING({} FROM {})", self.expr(text)?, self.list(bounds, " FOR ")?)
            }
            ("btrim" | "ltrim" | "rtrim", [text, characters @ ..]) => {
                let side = match name {
                    "ltrim" => "LEADING",
                    "rtrim" => "TRAILING",
                    _ => "BOTH",
                };
                let text = without_implicit_casts(text);
                let gap = if characters.is_empty() { "" } else { " " };
                format!("TRIM({side}{gap}{} FROM {})", self.list(characters, "")?, self.expr(text)?)
            }
            _ => return Ok(None),
        }))
    }

    fn constant(&self, value: &Value, ty: Type) -> Result<String> {
        Ok(match self.literal(value, ty)? {
            (literal, true) => literal,
            (literal, false) => format!("{literal}::{}", self.ty(ty.base())?),
        })
    }

    /// Returns the literal for a value, and whether the parser gives it this type by itself.
    fn literal(&self, value: &Value, ty: Type) -> Result<(String, bool)> {
        let text = match (value, ty.scalar) {
            (Value::Null, _) => return Ok(("NULL".to_owned(), ty == Type::UNKNOWN)),
            (Value::Bool(truth), _) => return Ok((truth.to_string(), true)),
            (Value::Int(id), Scalar::RegClass) => {
                match Oid::try_from(*id).ok().and_then(|id| self.qualified(id).ok()) {
                    Some(name) => name,
                    None => text::format(value, ty, self.context)?,
                }
            }
            // Nothing would keep these names up to date.
            (_, Scalar::RegClass | Scalar::RegType | Scalar::RegNamespace) => return Err(refusal()),
            _ => text::format(&self.with_present_labels(value, ty), ty, self.context)?,
        };
        let is_number = text.starts_with(|c: char| c.is_ascii_digit());
        Ok(match ty.base() {
            Type::INT4 if is_number => (text, true),
            Type::NUMERIC if is_number && text.contains('.') => (text, ty.modifier < 0),
            _ => (format!("'{}'", text.replace('\'', "''")), ty == Type::UNKNOWN),
        })
    }

    /// Returns a value with the labels that its enum has now. They may have been renamed since it was bound.
    fn with_present_labels(&self, value: &Value, ty: Type) -> Value {
        let Scalar::Enum(id) = ty.scalar else { return value.clone() };
        match value {
            Value::Enum(old) => {
                let present = self.context.names.labels(id).iter().find(|label| label.order == old.order);
                Value::Enum(present.unwrap_or(old).clone())
            }
            Value::Array(array) => {
                let elements =
                    array.elements.iter().map(|element| self.with_present_labels(element, ty)).collect();
                Value::Array(Arc::new(sql_types::Array::new(array.lower_bound, elements)))
            }
            _ => value.clone(),
        }
    }

    fn ty(&self, ty: Type) -> Result<String> {
        let brackets = if ty.is_array { "[]" } else { "" };
        Ok(match ty.scalar {
            Scalar::Enum(id) => self.qualified(id)? + brackets,
            // `character` alone would mean `character(1)`.
            Scalar::Bpchar if ty.modifier < 0 => format!("bpchar{brackets}"),
            _ => ty.describe(self.context.names),
        })
    }

    fn qualified(&self, id: Oid) -> Result<String> {
        let (schema, name) = place(self.catalog, id)?;
        Ok(format!("{}.{}", quote_identifier(&self.catalog.schema(schema)?.name), quote_identifier(name)))
    }
}

fn bounded(text: String) -> Result<String> {
    if text.len() > MAX_BYTES {
        bail!(PROGRAM_LIMIT_EXCEEDED, "a default or check can have at most {MAX_BYTES} bytes");
    }
    Ok(text)
}

fn refusal() -> Error {
    Error::unsupported("this expression in a default or check")
}

fn is_operator(call: &Application) -> bool {
    !call.function.name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
}

/// Returns whether a cast only sets the precision of a time, as `CURRENT_TIMESTAMP(3)` does.
fn takes_precision(from: Type, to: Type) -> bool {
    matches!(from, Type::TIME | Type::TIMESTAMP | Type::TIMESTAMPTZ) && to.base() == from && to.modifier >= 0
}

fn keyword(truth: bool) -> &'static str {
    if truth { "TRUE" } else { "FALSE" }
}

fn symbol(comparison: Comparison) -> &'static str {
    match comparison {
        Comparison::Equal => "=",
        Comparison::NotEqual => "<>",
        Comparison::Less => "<",
        Comparison::LessOrEqual => "<=",
        Comparison::Greater => ">",
        Comparison::GreaterOrEqual => ">=",
    }
}
