//! Functions in `FROM`.

use std::sync::Arc;

use pg_query::NodeEnum;
use pg_query::protobuf::{FuncCall, Node, RangeFunction};
use sql_ir::{Expr, Relation, Var};
use sql_types::{Error, Result, Type};

use super::from::alias_name;
use super::select::check_width;
use crate::binder::Binder;
use crate::expr::Clause;
use crate::scope::{Column, Item};
use crate::tree::{self, required, strings};

impl Binder<'_> {
    pub(super) fn function_item(&mut self, node: &RangeFunction) -> Result<(Relation, Item)> {
        self.scopes.current_mut().begin_clause(Clause::FromFunction, 0);
        if !node.coldeflist.is_empty() {
            return self.record_item(node);
        }
        let alias = alias_name(node.alias.as_ref());
        let mut functions = Vec::new();
        for entry in &node.functions {
            let parts = &contents!(entry, List)?.items;
            let has_definitions = matches!(parts.get(1), Some(Node { node: Some(NodeEnum::List(_)) }));
            if has_definitions {
                return Err(Error::unsupported("a column definition list in ROWS FROM"));
            }
            let function = required(parts.first())?;
            match separate_unnests(function) {
                Some(calls) => calls
                    .iter()
                    .try_for_each(|call| self.table_function(call).map(|it| functions.push(it)))?,
                None => functions.push(self.table_function(function)?),
            }
            check_width(functions.len())?;
        }
        let name = required(functions.first())?.0.clone();
        let is_alone = functions.len() == 1;
        let (mut calls, mut columns, mut is_scalar) = (Vec::new(), Vec::new(), false);
        for (name, call) in functions {
            is_scalar = is_alone && !node.ordinality && call.ty() != Type::RECORD;
            let (vars, more) = self.result_columns(&call, alias.filter(|_| is_alone).unwrap_or(&name))?;
            columns.extend(more);
            calls.push((call, vars));
        }
        let (ordinality, more) =
            self.new_columns(node.ordinality.then_some(("ordinality", Type::INT8)).into_iter())?;
        columns.extend(more);
        let item = Item { is_scalar, ..Item::new(Some(&name), columns) }.with_alias(node.alias.as_ref())?;
        self.scopes.current().locks.forbid_name(item.name.as_deref(), "a function")?;
        Ok((Relation::Functions { calls, ordinality: ordinality.first().copied() }, item))
    }

    /// Returns the name of a function and its call.
    fn table_function(&mut self, node: &Node) -> Result<(Arc<str>, Expr)> {
        let operand = self.operand(node)?;
        let value = self.settle(operand)?;
        let call = match self.scopes.current_mut().sets.pop() {
            None => value,
            Some(set)
                if matches!(value, Expr::Var(var, _) if var == set.result)
                    && self.scopes.current().sets.is_empty() =>
            {
                set.call
            }
            Some(_) => fail!(
                tree::location(node),
                FEATURE_NOT_SUPPORTED,
                "set-returning functions must appear at top level of FROM"
            ),
        };
        Ok((self.label(node).into(), call))
    }

    /// Returns the columns of a call. A single one gets `name`, unless the function names it.
    fn result_columns(&mut self, call: &Expr, name: &str) -> Result<(Vec<Var>, Vec<Column>)> {
        let declared = if let Expr::Call(call) = call { call.function.columns } else { &[] };
        match (call.ty(), declared) {
            (Type::RECORD, []) => {
                Err(Error::unsupported("a function in FROM that returns this kind of record"))
            }
            (ty, []) => self.new_columns([(name, ty)].into_iter()),
            _ => self.new_columns(declared.iter().copied()),
        }
    }
}

/// In `FROM`, `unnest(a, b)` is short for one call for each array.
fn separate_unnests(node: &Node) -> Option<Vec<Node>> {
    let Some(NodeEnum::FuncCall(call)) = &node.node else { return None };
    let is_plain = call.agg_order.is_empty() && !call.agg_distinct && !call.func_variadic;
    (call.args.len() > 1 && is_plain && strings(&call.funcname) == ["unnest"]).then(|| {
        let single = |argument: &Node| FuncCall {
            funcname: call.funcname.clone(),
            args: vec![argument.clone()],
            location: call.location,
            ..FuncCall::default()
        };
        call.args.iter().map(|it| Node { node: Some(NodeEnum::FuncCall(Box::new(single(it)))) }).collect()
    })
}
