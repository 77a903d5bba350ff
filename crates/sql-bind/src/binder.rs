//! The state of binding one statement, and its limits.

use std::collections::BTreeSet;
use std::mem;
use std::ops::Range;
use std::sync::Arc;

use pg_query::NodeEnum;
use pg_query::protobuf::Node;
use sql_catalog::{Catalog, ColumnId, Privileges, Requirement, View};
use sql_functions::Environment;
use sql_ir::{Expr, Relation, Var};
use sql_types::{Names, Oid, Reservation, Result, Type, bail};

use crate::expr::{Fields, Parameters};
use crate::parse::too_deep;
use crate::query::{Cte, Target, Usage};
use crate::scope::Level;
use crate::stored::Change;
use crate::{ViewQuery, tree, walk};

/// The height of a bound tree, which the planner and the executor walk by recursion. The parser's limit is not enough,
/// because views, `WITH` queries and the items of `FROM` nest without nesting in the text.
const MAX_DEPTH: usize = 200;

/// How many columns and nodes a statement may get from tables, views and defaults, which its own text does not bound.
const MAX_EXPANSION: usize = 500_000;
/// The memory that each of them takes while the statement is bound, in bytes.
const EXPANSION_BYTES: usize = 512;
/// For how many of them memory is reserved at a time.
const EXPANSION_STEP: usize = 1024;

pub(crate) struct Binder<'a> {
    pub environment: &'a dyn Environment,
    pub parameters: Parameters,
    pub vars: Vec<VarInfo>,
    pub subqueries: Vec<BoundSubquery>,
    pub ctes: Vec<Cte>,
    /// The query that is being bound.
    pub level: Level,
    /// The queries around it, from the outermost. The number of a level is its position here.
    pub outer: Vec<Level>,
    /// The outermost level whose names are visible. A view or a default sees nothing of the statement that uses it.
    pub floor: usize,
    /// The references so far. What an expression refers to is what binding it has appended.
    pub uses: Vec<Use>,
    /// The view whose query is being expanded.
    pub view: Option<Arc<View>>,
    /// The ids of that view and of those around it.
    pub open_views: Vec<Oid>,
    /// What a view that is being created has used so far.
    pub new_view: Option<ViewQuery>,
    /// The tables that the statement itself changes.
    pub changes: Vec<(Oid, Change)>,
    /// The privileges that the statement needs.
    pub requirements: BTreeSet<Requirement>,
    /// The number of items in all `FROM` clauses.
    pub relations: usize,
    /// The number of calls so far that may not be repeated or skipped.
    pub volatile_calls: usize,
    pub is_transient: bool,
    pub depth: usize,
    /// The greatest `depth` so far.
    pub deepest: usize,
    expansion: usize,
    memory: Reservation,
}

/// What is known about a variable.
#[derive(Clone)]
pub(crate) struct VarInfo {
    pub name: Arc<str>,
    /// The name of its item of `FROM`.
    pub qualifier: Option<Arc<str>>,
    /// The level whose expressions can use it.
    pub level: usize,
    pub role: Role,
    /// The table or view that it comes from.
    pub origin: Option<(Oid, ColumnId)>,
    /// Its place in the sources of a new view.
    pub source: Option<(usize, ColumnId)>,
    /// The table of a write, if it is one of its columns. Using those takes the privilege to read them.
    pub destination: Option<Oid>,
    /// The fields, if it is a record.
    pub fields: Option<Fields>,
}

/// What defines a variable.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// An item of `FROM`.
    Column,
    Aggregate,
    Window,
    /// A function that returns a set, outside `FROM`.
    Set,
    /// An intermediate result.
    Temporary,
}

/// A reference to a variable.
#[derive(Clone, Copy)]
pub(crate) struct Use {
    pub var: Var,
    pub level: usize,
    pub role: Role,
    pub location: i32,
}

pub(crate) struct BoundSubquery {
    pub relation: Relation,
    /// The numbers of the variables that it defines.
    pub vars: Range<usize>,
    /// Its references to the columns of the query directly around it, outside the aggregates of that query.
    pub correlation: Vec<Use>,
}

impl<'a> Binder<'a> {
    pub(crate) fn new(environment: &'a dyn Environment, parameters: Option<&[Type]>) -> Self {
        Self {
            environment,
            parameters: Parameters::new(parameters),
            vars: Vec::new(),
            subqueries: Vec::new(),
            ctes: Vec::new(),
            level: Level::default(),
            outer: Vec::new(),
            floor: 0,
            uses: Vec::new(),
            view: None,
            open_views: Vec::new(),
            new_view: None,
            changes: Vec::new(),
            requirements: BTreeSet::new(),
            relations: 0,
            volatile_calls: 0,
            is_transient: false,
            depth: 0,
            deepest: 0,
            expansion: 0,
            memory: environment.reserve(),
        }
    }

    pub(crate) fn catalog(&self) -> &'a Catalog {
        self.environment.catalog()
    }

    pub(crate) fn names(&self) -> &'a dyn Names {
        self.environment.context().names
    }

    /// Returns the name of a type for a message.
    pub(crate) fn describe(&self, ty: Type) -> String {
        ty.base().describe(self.names())
    }

    /// Binds a statement or a `WITH` query. A write without `RETURNING` has no targets.
    pub(crate) fn statement(&mut self, node: &Node) -> Result<(Relation, Option<Vec<Target>>)> {
        match &node.node {
            Some(NodeEnum::SelectStmt(select)) => {
                self.query(select, Usage::default()).map(|query| (query.relation, Some(query.targets)))
            }
            Some(NodeEnum::InsertStmt(insert)) => self.in_new_level(|binder| binder.insert(insert)),
            Some(NodeEnum::UpdateStmt(update)) => self.in_new_level(|binder| binder.update(update)),
            Some(NodeEnum::DeleteStmt(delete)) => self.in_new_level(|binder| binder.delete(delete)),
            _ => Err(tree::unsupported(node)),
        }
    }

    /// Returns the number of the current level.
    pub(crate) fn level_number(&self) -> usize {
        self.outer.len()
    }

    /// Binds something that lies `height` nodes deeper in the tree.
    pub(crate) fn nested<T>(
        &mut self,
        height: usize,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        self.depth += height;
        self.deepest = self.deepest.max(self.depth);
        let result = if self.depth > MAX_DEPTH { Err(too_deep()) } else { bind(self) };
        self.depth -= height;
        result
    }

    /// Binds a query within the current one.
    pub(crate) fn in_new_level<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.outer.push(mem::take(&mut self.level));
        let result = self.nested(3, bind);
        self.level = self.outer.pop().unwrap_or_default();
        result
    }

    /// Accounts for columns or nodes that the text of the statement does not spell out.
    pub(crate) fn expand(&mut self, count: usize) -> Result<()> {
        let steps_before = self.expansion / EXPANSION_STEP;
        self.expansion = self.expansion.saturating_add(count);
        if self.expansion > MAX_EXPANSION {
            bail!(
                STATEMENT_TOO_COMPLEX,
                "the statement is too large with its columns, views and defaults expanded"
            );
        }
        if let steps @ 1.. = self.expansion / EXPANSION_STEP - steps_before {
            self.environment.check_interrupt()?;
            self.memory.grow(steps * EXPANSION_STEP * EXPANSION_BYTES)?;
        }
        Ok(())
    }

    pub(crate) fn new_var(&mut self, name: impl Into<Arc<str>>, role: Role) -> Result<Var> {
        self.expand(1)?;
        let var = Var(self.vars.len() as u32);
        let (name, level) = (name.into(), self.level_number());
        self.vars.push(VarInfo {
            name,
            qualifier: None,
            level,
            role,
            origin: None,
            source: None,
            destination: None,
            fields: None,
        });
        Ok(var)
    }

    /// Returns a new variable that will hold the value of an expression.
    pub(crate) fn var_for(&mut self, name: impl Into<Arc<str>>, role: Role, value: &Expr) -> Result<Var> {
        let var = self.new_var(name, role)?;
        let (origin, fields) = (self.origin(value), self.fields(value));
        let info = self.info_mut(var);
        (info.origin, info.fields) = (origin, fields);
        Ok(var)
    }

    pub(crate) fn info(&self, var: Var) -> &VarInfo {
        &self.vars[var.0 as usize]
    }

    pub(crate) fn info_mut(&mut self, var: Var) -> &mut VarInfo {
        &mut self.vars[var.0 as usize]
    }

    pub(crate) fn origin(&self, value: &Expr) -> Option<(Oid, ColumnId)> {
        match value {
            Expr::Var(var, _) => self.info(*var).origin,
            _ => None,
        }
    }

    /// Notes that the statement needs a privilege.
    pub(crate) fn require(&mut self, object: Oid, privilege: Privileges) {
        let role = self.view.as_ref().map(|view| view.access.owner);
        self.requirements.insert(Requirement { object, privilege, role });
    }

    /// Notes a reference to the variables of a value.
    pub(crate) fn note_use(&mut self, value: &Expr, location: i32) {
        walk::vars(value, &mut |var| {
            let VarInfo { level, role, source, destination, .. } = *self.info(var);
            destination.into_iter().for_each(|table| self.require(table, Privileges::SELECT));
            self.uses.push(Use { var, level, role, location });
            if let Some((source, column)) = source
                && let Some(source) = self.new_view.as_mut().and_then(|view| view.sources.get_mut(source))
                && let Err(position) = source.used.binary_search(&column)
            {
                source.used.insert(position, column);
            }
        });
    }

    /// Returns the references since there were `mark` of them.
    pub(crate) fn uses_since(&self, mark: usize) -> impl Iterator<Item = Use> {
        self.uses.iter().skip(mark).copied()
    }

    /// Returns where a variable of the current level with this role was used since `mark`.
    pub(crate) fn find_use(&self, mark: usize, role: Role) -> Option<i32> {
        let level = self.level_number();
        self.uses_since(mark).find(|it| it.level == level && it.role == role).map(|it| it.location)
    }

    /// Returns where to record what a new view names. The views that it uses have their own records.
    pub(crate) fn dependencies(&mut self) -> Option<&mut ViewQuery> {
        self.new_view.as_mut().filter(|_| self.view.is_none())
    }
}
