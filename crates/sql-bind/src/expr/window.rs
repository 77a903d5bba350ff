//! Window functions. Each call becomes a variable, which is computed after grouping.

use std::mem;

use pg_query::protobuf::{FuncCall, Node, WindowDef};
use sql_ir::{Expr, Ranking, Relation, SortKey, Var};
use sql_types::{Error, Result, Type, bail};

use super::Clause;
use crate::binder::{Binder, Role};
use crate::query::{MAX_TARGETS, compute};

/// The bits of `WindowDef::frame_options` for a frame that is spelled out, and for one in `GROUPS`.
const FRAME_GIVEN: i32 = 0x1;
const FRAME_GROUPS: i32 = 0x8;

/// The windows of one query.
#[derive(Default)]
pub(crate) struct Windows {
    /// The values by which any of them partitions or sorts.
    pub keys: Vec<(Var, Expr)>,
    named: Vec<(String, Window)>,
    calls: Vec<(Ranking, Window, Var)>,
}

/// A window over [`Windows::keys`]. No ranking depends on the frame.
#[derive(Clone, PartialEq, Default)]
struct Window {
    partition: Vec<Expr>,
    order: Vec<SortKey>,
    has_frame: bool,
}

impl Windows {
    pub(crate) fn are_used(&self) -> bool {
        !self.calls.is_empty()
    }

    /// Adds the results of the calls to the rows.
    pub(crate) fn rank(self, input: Relation) -> Relation {
        if !self.are_used() {
            return input;
        }
        // A key that is a column stands for itself, so that the order of an index can serve.
        let (columns, computed): (Vec<_>, Vec<_>) =
            self.keys.into_iter().partition(|it| matches!(it.1, Expr::Var(..)));
        self.calls.into_iter().fold(compute(input, computed), |input, (ranking, window, result)| {
            let Window { mut partition, mut order, .. } = window;
            for key in partition.iter_mut().chain(order.iter_mut().map(|key| &mut key.value)) {
                if let Some((_, column)) =
                    columns.iter().find(|(var, _)| matches!(key, Expr::Var(it, _) if it == var))
                {
                    *key = column.clone();
                }
            }
            Relation::Window { input: Box::new(input), ranking, partition, order, result }
        })
    }

    fn named(&self, name: &str) -> Result<&Window> {
        match self.named.iter().find(|(known, _)| known == name) {
            Some((_, window)) => Ok(window),
            None => bail!(UNDEFINED_OBJECT, "window \"{name}\" does not exist"),
        }
    }
}

pub(super) fn ranking(name: &str) -> Option<Ranking> {
    match name {
        "row_number" => Some(Ranking::RowNumber),
        "rank" => Some(Ranking::Rank),
        "dense_rank" => Some(Ranking::DenseRank),
        _ => None,
    }
}

impl Binder<'_> {
    /// Binds a `WINDOW` clause.
    pub(crate) fn name_windows(&mut self, definitions: &[Node]) -> Result<()> {
        if definitions.len() > MAX_TARGETS {
            bail!(STATEMENT_TOO_COMPLEX, "a query can have at most {MAX_TARGETS} windows");
        }
        for node in definitions {
            let definition = contents!(node, WindowDef)?;
            if self.scopes.current().windows.named(&definition.name).is_ok() {
                fail!(
                    definition.location,
                    WINDOWING_ERROR,
                    "window \"{}\" is already defined",
                    definition.name
                );
            }
            let window = self.window(definition).map_err(|error| error.at(definition.location))?;
            self.scopes.current_mut().windows.named.push((definition.name.clone(), window));
        }
        Ok(())
    }

    pub(super) fn window_call(&mut self, call: &FuncCall, name: &str, ranking: Ranking) -> Result<Expr> {
        let Some(over) = call.over.as_deref() else {
            bail!(WRONG_OBJECT_TYPE, "window function {name} requires an OVER clause")
        };
        if call.agg_filter.is_some() {
            bail!(FEATURE_NOT_SUPPORTED, "FILTER is not implemented for non-aggregate window functions");
        }
        if !self.scopes.current().clause.allows_windows() {
            bail!(
                WINDOWING_ERROR,
                "window functions are not allowed in {}",
                self.scopes.current().clause.name()
            );
        }
        let window = if over.name.is_empty() {
            self.window(over)
        } else {
            self.scopes.current().windows.named(&over.name).cloned()
        };
        let window = window.map_err(|error| error.at(over.location))?;
        let calls = &self.scopes.current().windows.calls;
        let result = match calls.iter().find(|call| call.0 == ranking && call.1 == window) {
            Some(call) => call.2,
            None => {
                let result = self.nested(calls.len(), |binder| binder.new_var(name, Role::Window))?;
                self.scopes.current_mut().windows.calls.push((ranking, window, result));
                result
            }
        };
        let value = Expr::Var(result, Type::INT8);
        self.note_use(&value, call.location);
        Ok(value)
    }

    fn window(&mut self, definition: &WindowDef) -> Result<Window> {
        let mut window = self.inherited(definition)?;
        let clause = mem::replace(&mut self.scopes.current_mut().clause, Clause::WindowDefinition);
        for node in &definition.order_clause {
            let SortKey { value, direction } = self.sort_key(node)?;
            window.order.push(SortKey { value: self.window_key(value)?, direction });
        }
        for node in &definition.partition_clause {
            let operand = self.operand(node)?;
            self.require_order(operand.ty(), "an equality operator", operand.location)?;
            let value = self.settle(operand)?;
            window.partition.push(self.window_key(value)?);
        }
        self.scopes.current_mut().clause = clause;
        if definition.frame_options & FRAME_GROUPS != 0 && window.order.is_empty() {
            bail!(WINDOWING_ERROR, "GROUPS mode requires an ORDER BY clause");
        }
        if definition.start_offset.is_some() || definition.end_offset.is_some() {
            return Err(Error::unsupported("a window frame with an offset"));
        }
        Ok(Window { has_frame: definition.frame_options & FRAME_GIVEN != 0, ..window })
    }

    fn inherited(&mut self, definition: &WindowDef) -> Result<Window> {
        let name = &definition.refname;
        if name.is_empty() {
            return Ok(Window::default());
        }
        let base = self.scopes.current().windows.named(name)?.clone();
        if !definition.partition_clause.is_empty() {
            bail!(WINDOWING_ERROR, "cannot override PARTITION BY clause of window \"{name}\"");
        }
        if !definition.order_clause.is_empty() && !base.order.is_empty() {
            bail!(WINDOWING_ERROR, "cannot override ORDER BY clause of window \"{name}\"");
        }
        if base.has_frame {
            bail!(WINDOWING_ERROR, "cannot copy window \"{name}\" because it has a frame clause");
        }
        self.expand(base.partition.len() + base.order.len())?;
        Ok(base)
    }

    fn window_key(&mut self, value: Expr) -> Result<Expr> {
        let (ty, keys) = (value.ty(), &self.scopes.current().windows.keys);
        if let Some((var, _)) = keys.iter().find(|(_, key)| self.same(key, &value)) {
            return Ok(Expr::Var(*var, ty));
        }
        if keys.len() >= MAX_TARGETS {
            bail!(TOO_MANY_COLUMNS, "target lists can have at most {MAX_TARGETS} entries");
        }
        let var = self.new_var("key", Role::Temporary)?;
        self.scopes.current_mut().windows.keys.push((var, value));
        Ok(Expr::Var(var, ty))
    }
}
