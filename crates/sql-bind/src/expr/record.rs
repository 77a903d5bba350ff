//! Rows as values, and their fields.

use std::sync::Arc;

use pg_query::NodeEnum;
use pg_query::protobuf::{AIndices, Node, RowExpr};
use sql_ir::{Expr, Subquery};
use sql_types::{Error, Result, Type};

use super::Operand;
use crate::binder::Binder;
use crate::query::{MAX_TARGETS, Target};
use crate::tree::{self, ends_with_star, required, string};

/// The names and types of the fields of a record.
pub(crate) type Fields = Arc<[(Arc<str>, Type)]>;

/// Returns `ROW(…)`, whose fields are called `f1`, `f2` and so on.
pub(super) fn anonymous(fields: Vec<Operand>) -> Expr {
    Expr::Record(
        fields
            .into_iter()
            .zip(1..)
            .map(|(field, number)| (format!("f{number}").into(), field.value))
            .collect(),
    )
}

fn subscript(node: &Node) -> Option<&AIndices> {
    match &node.node {
        Some(NodeEnum::AIndices(subscript)) => Some(subscript),
        _ => None,
    }
}

impl Binder<'_> {
    pub(super) fn row_fields(&mut self, row: &RowExpr) -> Result<Vec<Operand>> {
        let fields = self.expression_list(&row.args)?;
        if fields.len() > MAX_TARGETS {
            fail!(row.location, TOO_MANY_COLUMNS, "ROW expressions can have at most {MAX_TARGETS} entries");
        }
        Ok(fields)
    }

    /// Binds a list in which `name.*` stands for several values.
    pub(crate) fn expression_list(&mut self, nodes: &[Node]) -> Result<Vec<Operand>> {
        let mut operands = Vec::with_capacity(nodes.len());
        for node in nodes {
            match self.expand_star(node)? {
                Some(targets) => operands.extend(targets.into_iter().map(Target::into_operand)),
                None => operands.push(self.operand(node)?),
            }
        }
        Ok(operands)
    }

    /// Returns the values of an expression that ends with `*`, and `None` for any other.
    pub(crate) fn expand_star(&mut self, node: &Node) -> Result<Option<Vec<Target>>> {
        match &node.node {
            Some(NodeEnum::ColumnRef(reference)) if ends_with_star(&reference.fields) => {
                self.star(reference).map(Some)
            }
            Some(NodeEnum::AIndirection(path)) if ends_with_star(&path.indirection) => {
                let steps = path.indirection.split_last().map_or(&[][..], |(_, steps)| steps);
                let record = self.indirection(required(path.arg.as_deref())?, steps)?;
                self.all_fields(record, tree::location(node)).map(Some)
            }
            _ => Ok(None),
        }
    }

    fn all_fields(&mut self, record: Expr, location: i32) -> Result<Vec<Target>> {
        if let Expr::Record(fields) = record {
            return Ok(fields.into_iter().map(|(name, value)| Target { name, value, location }).collect());
        }
        if record.ty() != Type::RECORD {
            fail!(location, WRONG_OBJECT_TYPE, "type {} is not composite", self.describe(record.ty()));
        }
        let fields = self.require_fields(&record)?;
        self.expand(fields.len().saturating_mul(size(&record)))?;
        let targets = fields.iter().enumerate().map(|(position, (name, ty))| Target {
            name: name.clone(),
            value: Expr::Field(Box::new(record.clone()), position, *ty),
            location,
        });
        Ok(targets.collect())
    }

    /// Binds a value that is followed by fields and subscripts.
    pub(super) fn indirection(&mut self, base: &Node, steps: &[Node]) -> Result<Expr> {
        let Operand { mut value, location } = self.operand(base)?;
        self.nested(steps.len(), |binder| {
            for run in steps.chunk_by(|a, b| subscript(a).is_some() && subscript(b).is_some()) {
                let subscripts: Vec<_> = run.iter().filter_map(subscript).collect();
                value = match run.first().and_then(string) {
                    Some(name) => binder.field(value, name).map_err(|error| error.at(location))?,
                    None if !subscripts.is_empty() => {
                        binder.subscripts(Operand { value, location }, &subscripts)?
                    }
                    None => fail!(
                        location,
                        FEATURE_NOT_SUPPORTED,
                        "row expansion via \"*\" is not supported here"
                    ),
                };
            }
            Ok(value)
        })
    }

    fn field(&mut self, record: Expr, name: &str) -> Result<Expr> {
        if record.ty() != Type::RECORD {
            let ty = self.describe(record.ty());
            fail!(
                -1,
                WRONG_OBJECT_TYPE,
                "column notation .{name} applied to type {ty}, which is not a composite type"
            );
        }
        let fields = self.require_fields(&record)?;
        let Some((position, (_, ty))) = fields.iter().enumerate().find(|(_, (field, _))| &**field == name)
        else {
            fail!(-1, UNDEFINED_COLUMN, "could not identify column \"{name}\" in record data type")
        };
        Ok(match record {
            Expr::Record(mut values) => values.swap_remove(position).1,
            record => Expr::Field(Box::new(record), position, *ty),
        })
    }

    /// Refuses to compare records whose fields differ in type, or have no order. PostgreSQL fails once it reaches those.
    pub(crate) fn check_comparable<'e>(&self, values: impl IntoIterator<Item = &'e Expr>) -> Result<()> {
        let records = values.into_iter().filter(|value| value.ty() == Type::RECORD);
        let mut all = records
            .filter_map(|record| self.fields(record))
            .map(|fields| Vec::from_iter(fields.iter().map(|(_, ty)| ty.base())));
        let Some(first) = all.next() else { return Ok(()) };
        if first.iter().any(|ty| !ty.is_ordered() || *ty == Type::UNKNOWN) || all.any(|other| other != first)
        {
            return Err(Error::unsupported("comparing records with fields of these types"));
        }
        Ok(())
    }

    fn require_fields(&self, record: &Expr) -> Result<Fields> {
        self.fields(record).ok_or_else(|| Error::unsupported("selecting a field of this kind of record"))
    }

    /// Returns the fields of a record, if they are known before the statement runs.
    pub(crate) fn fields(&self, record: &Expr) -> Option<Fields> {
        match record {
            Expr::Var(var, _) => self.variables.info(*var).fields.clone(),
            Expr::Record(fields) => {
                Some(fields.iter().map(|(name, value)| (name.clone(), value.ty())).collect())
            }
            Expr::Call(call) if call.result == Type::RECORD && !call.function.columns.is_empty() => {
                Some(call.function.columns.iter().map(|(name, ty)| (Arc::from(*name), *ty)).collect())
            }
            Expr::Case(arms, otherwise, Type::RECORD) => {
                self.common_fields(arms.iter().map(|(_, result)| result).chain([&**otherwise]))
            }
            Expr::Coalesce(values, Type::RECORD) => self.common_fields(values),
            Expr::Let(_, parts) => self.fields(&parts[1]),
            Expr::Subquery(_, subquery) => match &**subquery {
                Subquery::Scalar(value) => self.fields(value),
                _ => None,
            },
            _ => None,
        }
    }

    /// Returns the fields of records if all have the same ones, or are NULL.
    pub(crate) fn common_fields<'e>(&self, records: impl IntoIterator<Item = &'e Expr>) -> Option<Fields> {
        let mut all =
            records.into_iter().filter(|it| !matches!(it, Expr::Const(..))).map(|it| self.fields(it));
        let first = all.next()??;
        all.all(|other| other.as_ref() == Some(&first)).then_some(first)
    }
}

/// Returns the number of nodes in an expression.
fn size(value: &Expr) -> usize {
    1 + value.children().into_iter().map(size).sum::<usize>()
}
