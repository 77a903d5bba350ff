//! How a query ends: `ORDER BY`, `DISTINCT`, `OFFSET` and `LIMIT`.

use std::collections::BTreeSet;
use std::mem;

use pg_query::NodeEnum;
use pg_query::protobuf::a_const::Val;
use pg_query::protobuf::{LimitOption, Node, SelectStmt, SortBy, SortByDir, SortByNulls};
use sql_functions::Volatility;
use sql_ir::{Expr, Relation, SortKey};
use sql_types::key::Direction;
use sql_types::{Error, Result, Type};

use super::select::{SelectList, check_width};
use super::{Query, Target, compute};
use crate::binder::{Binder, Role};
use crate::expr::{Clause, is_trivial};
use crate::tree::{self, required, string};
use crate::walk;

/// Positions in a [`SelectList`] to sort by.
pub(super) type Order = Vec<(usize, Direction)>;

pub(super) struct Ending {
    order: Order,
    distinct: Distinct,
    limit: Option<Expr>,
    offset: Option<Expr>,
}

enum Distinct {
    No,
    Rows,
    /// `DISTINCT ON`, with positions in the [`SelectList`].
    On(Vec<usize>),
}

impl Binder<'_> {
    pub(super) fn order_by(&mut self, nodes: &[Node], list: &mut SelectList) -> Result<Order> {
        let mut order = Order::new();
        for node in nodes {
            let key = contents!(node, SortBy)?;
            let position = self.key_position(required(key.node.as_deref())?, list, Clause::OrderBy)?;
            let direction = self.direction(key)?;
            if !order.iter().any(|(known, _)| *known == position) {
                order.push((position, direction));
            }
        }
        Ok(order)
    }

    /// Binds a key of an aggregate or of a window, where numbers and names do not mean columns of the result.
    pub(crate) fn sort_key(&mut self, node: &Node) -> Result<SortKey> {
        let key = contents!(node, SortBy)?;
        let operand = self.operand(required(key.node.as_deref())?)?;
        self.require_order(operand.ty(), "an ordering operator", operand.location)?;
        Ok(SortKey { value: self.settle(operand)?, direction: self.direction(key)? })
    }

    fn direction(&self, key: &SortBy) -> Result<Direction> {
        let descending = match key.sortby_dir() {
            SortByDir::SortbyUsing => match self.operator_name(&key.use_op)? {
                "<" => false,
                ">" => true,
                name @ ("=" | "<>" | "<=" | ">=") => {
                    fail!(key.location, WRONG_OBJECT_TYPE, "operator {name} is not a valid ordering operator")
                }
                name => return Err(Error::unsupported(format!("ORDER BY … USING {name}")).at(key.location)),
            },
            direction => direction == SortByDir::SortbyDesc,
        };
        let nulls_first = match key.sortby_nulls() {
            SortByNulls::SortbyNullsFirst => true,
            SortByNulls::SortbyNullsLast => false,
            _ => descending,
        };
        Ok(Direction { descending, nulls_first })
    }

    /// Checks that values of a type can be compared, for which PostgreSQL would look for `what`.
    pub(crate) fn require_order(&self, ty: Type, what: &str, location: i32) -> Result<()> {
        if !ty.is_ordered() {
            fail!(location, UNDEFINED_FUNCTION, "could not identify {what} for type {}", self.describe(ty));
        }
        Ok(())
    }

    /// Finds a key of `ORDER BY`, `GROUP BY` or `DISTINCT ON` in the list, or appends it.
    pub(super) fn key_position(
        &mut self,
        node: &Node,
        list: &mut SelectList,
        clause: Clause,
    ) -> Result<usize> {
        self.scopes.current_mut().clause = clause;
        let location = tree::location(node);
        let position = match self.output_position(node, list, clause).map_err(|error| error.at(location))? {
            Some(position) => position,
            None => {
                let value = self.expr(node)?;
                list.targets.iter().position(|target| self.same(&target.value, &value)).unwrap_or_else(|| {
                    list.targets.push(Target { name: "key".into(), value, location });
                    list.targets.len() - 1
                })
            }
        };
        check_width(list.targets.len())?;
        let target = &mut list.targets[position];
        self.settle_target(target)?;
        let what = if clause == Clause::OrderBy { "an ordering operator" } else { "an equality operator" };
        self.require_order(target.value.ty(), what, location)?;
        self.check_comparable([&target.value])?;
        Ok(position)
    }

    /// Returns the column of the result that a number or a bare name means.
    fn output_position(&self, node: &Node, list: &SelectList, clause: Clause) -> Result<Option<usize>> {
        let construct = clause.name();
        match &node.node {
            Some(NodeEnum::AConst(constant)) => {
                let Some(Val::Ival(number)) = &constant.val else {
                    fail!(-1, SYNTAX_ERROR, "non-integer constant in {construct}")
                };
                match usize::try_from(number.ival) {
                    Ok(number) if (1..=list.width).contains(&number) => Ok(Some(number - 1)),
                    _ => fail!(
                        -1,
                        INVALID_COLUMN_REFERENCE,
                        "{construct} position {} is not in select list",
                        number.ival
                    ),
                }
            }
            Some(NodeEnum::ColumnRef(reference)) if reference.fields.len() == 1 => {
                let Some(name) = reference.fields.first().and_then(string) else { return Ok(None) };
                if clause == Clause::GroupBy && self.scopes.current().column(name)?.is_some() {
                    return Ok(None);
                }
                let mut matches =
                    list.targets.iter().take(list.width).enumerate().filter(|(_, it)| &*it.name == name);
                let Some((position, first)) = matches.next() else { return Ok(None) };
                if !matches.all(|(_, other)| self.same(&first.value, &other.value)) {
                    fail!(-1, AMBIGUOUS_COLUMN, "{construct} \"{name}\" is ambiguous");
                }
                Ok(Some(position))
            }
            _ => Ok(None),
        }
    }

    pub(super) fn ending(
        &mut self,
        select: &SelectStmt,
        order: Order,
        list: &mut SelectList,
    ) -> Result<Ending> {
        let distinct = match select.distinct_clause.as_slice() {
            [] => Distinct::No,
            [Node { node: None }] => self.distinct_rows(&order, list)?,
            keys => self.distinct_on(keys, &order, list)?,
        };
        let offset = self.row_count(select.limit_offset.as_deref(), Clause::Offset)?;
        let limit = self.row_count(select.limit_count.as_deref(), Clause::Limit)?;
        if select.limit_option() == LimitOption::WithTies {
            return Err(Error::unsupported("FETCH … WITH TIES"));
        }
        Ok(Ending { order, distinct, limit, offset })
    }

    fn distinct_rows(&mut self, order: &Order, list: &mut SelectList) -> Result<Distinct> {
        if let Some((position, _)) = order.iter().find(|(position, _)| *position >= list.width) {
            fail!(
                list.targets[*position].location,
                INVALID_COLUMN_REFERENCE,
                "for SELECT DISTINCT, ORDER BY expressions must appear in select list"
            );
        }
        for target in list.targets.iter_mut().take(list.width) {
            self.settle_target(target)?;
            self.require_order(target.value.ty(), "an equality operator", target.location)?;
            self.check_comparable([&target.value])?;
        }
        Ok(Distinct::Rows)
    }

    fn distinct_on(&mut self, nodes: &[Node], order: &Order, list: &mut SelectList) -> Result<Distinct> {
        let keys = nodes.iter().map(|node| self.key_position(node, list, Clause::DistinctOn));
        let keys: BTreeSet<_> = keys.collect::<Result<_>>()?;
        let leading = order.iter().take_while(|(position, _)| keys.contains(position)).count();
        if leading < order.len() && leading < keys.len() {
            fail!(
                nodes.first().map_or(-1, tree::location),
                INVALID_COLUMN_REFERENCE,
                "SELECT DISTINCT ON expressions must match initial ORDER BY expressions"
            );
        }
        // Unless it sorts by them, PostgreSQL calls the functions that return sets after it has picked the rows.
        let mut sorts_by_set = false;
        for (position, _) in order {
            walk::vars(&list.targets[*position].value, &mut |var| {
                sorts_by_set |= self.variables.info(var).role == Role::Set
            });
        }
        if !self.scopes.current().sets.is_empty() && !order.is_empty() && !sorts_by_set {
            return Err(Error::unsupported("DISTINCT ON with a set-returning function in the select list"));
        }
        Ok(Distinct::On(keys.into_iter().collect()))
    }

    fn row_count(&mut self, node: Option<&Node>, clause: Clause) -> Result<Option<Expr>> {
        let Some(node) = node else { return Ok(None) };
        self.scopes.current_mut().clause = clause;
        let mark = self.variables.mark();
        let operand = self.operand(node)?;
        let count = self.argument_of(clause.name(), operand, Type::INT8)?;
        if let Some(location) = self.find_use(mark, Role::Column) {
            fail!(
                location,
                INVALID_COLUMN_REFERENCE,
                "argument of {} must not contain variables",
                clause.name()
            );
        }
        Ok(Some(count))
    }

    /// Applies the ending. Only the keys are computed before it, once for the key and the result.
    pub(super) fn end_query(&mut self, input: Relation, list: SelectList, ending: Ending) -> Result<Query> {
        let (SelectList { mut targets, width }, Ending { order, distinct, limit, offset }) = (list, ending);
        let mut computed = Vec::new();
        let mut key = |position: usize| {
            let Target { name, value, .. } = &mut targets[position];
            if !is_trivial(value) {
                let var = self.var_for(name.clone(), Role::Temporary, value)?;
                let ty = value.ty();
                computed.push((var, mem::replace(value, Expr::Var(var, ty))));
            }
            Ok::<_, Error>(value.clone())
        };
        let order =
            order.into_iter().map(|(position, direction)| Ok(SortKey { value: key(position)?, direction }));
        let order: Vec<_> = order.collect::<Result<_>>()?;
        let keys = match &distinct {
            Distinct::No => Vec::new(),
            Distinct::Rows => (0..width).map(key).collect::<Result<_>>()?,
            Distinct::On(positions) => positions.iter().copied().map(key).collect::<Result<_>>()?,
        };
        let sort = |input| {
            if order.is_empty() { input } else { Relation::Sort { input: Box::new(input), keys: order } }
        };
        let input = compute(input, computed);
        let mut relation = match distinct {
            Distinct::No => sort(input),
            Distinct::Rows => sort(Relation::Distinct { input: Box::new(input), keys }),
            Distinct::On(_) => Relation::Distinct { input: Box::new(sort(input)), keys },
        };
        if offset.is_some() {
            // The rows that are skipped have their effects too, such as taking values from a sequence.
            let mut effects = Vec::new();
            for Target { name, value, .. } in targets.iter_mut().filter(|target| is_volatile(&target.value)) {
                let (var, ty) = (self.var_for(name.clone(), Role::Temporary, value)?, value.ty());
                effects.push((var, mem::replace(value, Expr::Var(var, ty))));
            }
            relation = compute(relation, effects);
        }
        if limit.is_some() || offset.is_some() {
            relation = Relation::Limit { input: Box::new(relation), limit, offset };
        }
        targets.truncate(width);
        Ok(Query { relation, targets })
    }
}

/// Returns whether an expression calls a volatile function, outside the relations of its subqueries.
fn is_volatile(value: &Expr) -> bool {
    matches!(value, Expr::Call(call) if call.function.volatility == Volatility::Volatile)
        || value.children().into_iter().any(is_volatile)
}
