//! Values for columns: `SET`, and the conversion that `INSERT` shares with it.

use std::collections::BTreeMap;

use pg_query::NodeEnum;
use pg_query::protobuf::{MultiAssignRef, Node, ResTarget, SubLinkType};
use sql_catalog::{Column, ColumnDefault, ColumnId, Identity, Table};
use sql_functions::cast::Coercion;
use sql_ir::{Expr, Subquery};
use sql_types::{Error, Result, Type, error};

use crate::binder::Binder;
use crate::expr::{Clause, Operand};
use crate::tree::{required, string};

/// A value for a column as it is written, or `None` for `DEFAULT`.
pub(super) type Source = Option<Operand>;

pub(super) fn is_always_generated(column: &Column) -> bool {
    matches!(column.default, Some(ColumnDefault::Identity(Identity::Always, _)))
}

/// Returns the position in [`Table::columns`] of the column that is assigned to.
pub(super) fn position_of(table: &Table, target: &ResTarget) -> Result<usize> {
    table.columns.iter().position(|column| column.name == target.name).ok_or_else(|| {
        error!(UNDEFINED_COLUMN, "column \"{}\" of relation \"{}\" does not exist", target.name, table.name)
            .at(target.location)
    })
}

impl Binder<'_> {
    /// Binds a list of values, which may be `DEFAULT` or end with `*`.
    pub(super) fn sources(&mut self, nodes: &[Node]) -> Result<Vec<Source>> {
        let mut sources = Vec::with_capacity(nodes.len());
        for node in nodes {
            match self.expand_star(node)? {
                Some(targets) => {
                    sources.extend(targets.into_iter().map(|target| Some(target.into_operand())))
                }
                None => sources.push(self.source(node)?),
            }
        }
        Ok(sources)
    }

    fn source(&mut self, node: &Node) -> Result<Source> {
        match node.node {
            Some(NodeEnum::SetToDefault(_)) => Ok(None),
            _ => self.operand(node).map(Some),
        }
    }

    pub(super) fn assign(&mut self, operand: Operand, column: &str, ty: Type) -> Result<Expr> {
        let (from, location) = (operand.ty(), operand.location);
        self.coerce(operand, ty, Coercion::Assignment)?.ok_or_else(|| {
            let (ty, from) = (self.describe(ty), self.describe(from));
            error!(DATATYPE_MISMATCH, "column \"{column}\" is of type {ty} but expression is of type {from}")
                .with_hint("You will need to rewrite or cast the expression.")
                .in_routine("transformAssignedExpr")
                .at(location)
        })
    }

    /// Binds the list after `SET`. The first item is the row that it changes.
    pub(super) fn assignments(&mut self, table: &Table, nodes: &[Node]) -> Result<Vec<(ColumnId, Expr)>> {
        self.scopes.current_mut().clause = Clause::Update;
        let targets: Vec<_> = nodes.iter().map(|node| contents!(node, ResTarget)).collect::<Result<_>>()?;
        let mut sources = Vec::with_capacity(targets.len());
        for target in &targets {
            let node = required(target.val.as_deref())?;
            match &node.node {
                Some(NodeEnum::MultiAssignRef(part)) => sources.extend(self.multiple_sources(part)?),
                _ => sources.push(self.source(node)?),
            }
        }
        // The value of each column, and how many of its elements are set in it.
        let mut values = BTreeMap::<usize, (Expr, usize)>::new();
        let mut late_error = None;
        for (target, source) in targets.into_iter().zip(sources) {
            let position = position_of(table, target)?;
            let (column, earlier) = (&table.columns[position], values.remove(&position));
            if earlier.as_ref().is_some_and(|(_, elements)| *elements == 0 || target.indirection.is_empty()) {
                late_error.get_or_insert(error!(
                    SYNTAX_ERROR,
                    "multiple assignments to same column \"{}\"", column.name
                ));
            } else if source.is_some() && is_always_generated(column) {
                late_error.get_or_insert(
                    error!(GENERATED_ALWAYS, "column \"{}\" can only be updated to DEFAULT", column.name)
                        .with_detail(format!(
                            "Column \"{}\" is an identity column defined as GENERATED ALWAYS.",
                            column.name
                        )),
                );
            }
            let value = match source {
                _ if !target.indirection.is_empty() => {
                    let old =
                        &required(required(self.scopes.current().items.first())?.columns.get(position))?
                            .value;
                    let (array, elements) = earlier.unwrap_or_else(|| (old.clone(), 0));
                    let value =
                        self.nested(2 * elements, |binder| binder.set_element(array, column, target, source));
                    (value.map_err(|error| error.at(target.location))?, elements + 1)
                }
                Some(operand) => (self.assign(operand, &column.name, column.ty)?, 0),
                None => (self.default_of(column)?, 0),
            };
            values.insert(position, value);
        }
        let assignments =
            values.into_iter().map(|(position, (value, _))| (table.columns[position].id, value));
        late_error.map_or_else(|| Ok(assignments.collect()), Err)
    }

    /// Binds `(a, b) = …`, whose source the parser repeats for each column. A row is bound with the first of them.
    fn multiple_sources(&mut self, part: &MultiAssignRef) -> Result<Vec<Source>> {
        let (source, width) =
            (required(part.source.as_deref())?, usize::try_from(part.ncolumns).unwrap_or(0));
        let mismatch =
            |location| error!(SYNTAX_ERROR, "number of columns does not match number of values").at(location);
        match &source.node {
            Some(NodeEnum::RowExpr(_)) if part.colno > 1 => Ok(Vec::new()),
            Some(NodeEnum::RowExpr(row)) => Some(self.sources(&row.args)?)
                .filter(|it| it.len() == width)
                .ok_or_else(|| mismatch(row.location)),
            Some(NodeEnum::SubLink(link)) if link.sub_link_type() == SubLinkType::ExprSublink => {
                let volatile_calls = self.footprint.volatile_calls();
                let (id, columns) = self.subquery(link)?;
                if columns.len() != width {
                    return Err(mismatch(link.location));
                }
                // Each column runs the subquery for itself.
                if width > 1 && self.footprint.volatile_calls() > volatile_calls {
                    return Err(Error::unsupported("setting several columns from a volatile subquery"));
                }
                let column = columns.into_iter().zip(1..).filter(|(_, number)| *number == part.colno);
                let value = |(column, _)| Expr::Subquery(id, Box::new(Subquery::Scalar(column)));
                Ok(column.map(|it| Some(Operand { value: value(it), location: link.location })).collect())
            }
            _ => fail!(
                crate::tree::location(source),
                FEATURE_NOT_SUPPORTED,
                "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression"
            ),
        }
    }

    /// Binds `column[subscript] = source`.
    fn set_element(
        &mut self,
        array: Expr,
        column: &Column,
        target: &ResTarget,
        source: Source,
    ) -> Result<Expr> {
        let Some(source) = source else {
            fail!(-1, FEATURE_NOT_SUPPORTED, "cannot set an array element to DEFAULT")
        };
        if let Some(field) = target.indirection.first().and_then(string) {
            let (name, ty) = (&column.name, self.describe(column.ty));
            fail!(
                -1,
                DATATYPE_MISMATCH,
                "cannot assign to field \"{field}\" of column \"{name}\" because its type {ty} is not a composite type"
            );
        }
        if column.ty == Type::JSONB {
            let mut arguments = vec![
                Operand::implied(array),
                Operand::implied(self.assign(source, &column.name, column.ty)?),
            ];
            for step in &target.indirection {
                let Some(NodeEnum::AIndices(subscript)) = &step.node else {
                    return Err(Error::unsupported("assigning to a field of jsonb"));
                };
                arguments.push(self.json_key(subscript)?);
            }
            return self.call_built_in("jsonb_assign", arguments);
        }
        let element = self.element_type(column.ty, target.location)?;
        let position = match target.indirection.as_slice() {
            [Node { node: Some(NodeEnum::AIndices(subscript)) }] if !subscript.is_slice => {
                self.position(required(subscript.uidx.as_deref())?)?
            }
            _ => return Err(Error::unsupported("assigning to a slice or to several subscripts")),
        };
        let value = self.assign(source, &column.name, element)?;
        let arguments = vec![Operand::implied(array), position, Operand::implied(value)];
        let changed = self.call_built_in("array_set_element", arguments)?;
        self.assign(Operand::implied(changed), &column.name, column.ty)
    }
}
