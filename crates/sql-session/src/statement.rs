//! Statements on their way from a text to a plan.

use std::ops::Range;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use pg_query::NodeEnum;
use pg_query::protobuf::{Node, TransactionStmtKind};
use sql_bind::{Pieces, Syntax};
use sql_catalog::{Answers, SearchPath};
use sql_ir::{Plan, Statement};
use sql_types::datetime::Timestamp;
use sql_types::{Budget, Error, Reservation, Result, Type, error};
use sql_wire::Column;

use crate::mutant::{Mutant, planted};
use crate::parsing;
use crate::scope::Scope;

/// Stands for the version of a catalog that has temporary objects or uncommitted changes.
const NO_VERSION: u64 = u64::MAX;

/// The parse tree of one statement.
pub(crate) struct Tree {
    pub node: Node,
    /// The pieces of long lists that `node` lacks. Only queries and writes have any.
    pieces: Pieces,
    /// The text that the locations in the tree refer to.
    pub text: Arc<str>,
    /// Where the statement is in the text.
    pub span: Range<usize>,
    /// Roughly the memory that it takes.
    pub bytes: usize,
}

impl Tree {
    /// Parses any number of statements. The reservation covers binding and planning them too.
    pub fn parse(text: &str, budget: &Budget) -> Result<(Vec<Self>, Reservation)> {
        let (statements, memory) = parsing::parse(text, budget)?;
        let (text, bytes) = (Arc::<str>::from(text), memory.bytes());
        let tree = |parsed: sql_bind::Parsed| Self {
            node: parsed.node,
            pieces: parsed.pieces,
            text: text.clone(),
            span: parsed.span,
            bytes,
        };
        Ok((statements.into_iter().map(tree).collect(), memory))
    }

    pub fn syntax(&self) -> Syntax<'_> {
        Syntax { node: &self.node, pieces: Some(&self.pieces) }
    }

    /// Returns the text of the statement alone.
    pub fn own_text(&self) -> &str {
        self.text.get(self.span.clone()).unwrap_or(&self.text)
    }

    /// Returns whether the statement may run in a transaction block that has failed.
    pub fn ends_failure(&self) -> bool {
        use TransactionStmtKind::{
            TransStmtCommit, TransStmtPrepare, TransStmtRollback, TransStmtRollbackTo,
        };
        matches!(&self.node.node, Some(NodeEnum::TransactionStmt(statement))
            if matches!(statement.kind(), TransStmtCommit | TransStmtPrepare | TransStmtRollback | TransStmtRollbackTo))
    }
}

/// The kind of a statement that has a plan.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verb {
    Select,
    Insert,
    Update,
    Delete,
}

impl Verb {
    pub fn of(node: &Node) -> Option<Self> {
        match node.node.as_ref()? {
            NodeEnum::SelectStmt(_) if !sql_schema::is_schema_change(node) => Some(Self::Select),
            NodeEnum::InsertStmt(_) => Some(Self::Insert),
            NodeEnum::UpdateStmt(_) => Some(Self::Update),
            NodeEnum::DeleteStmt(_) => Some(Self::Delete),
            _ => None,
        }
    }

    /// Returns the command tag up to its number of rows.
    pub fn tag(self) -> &'static str {
        match self {
            Self::Select => "SELECT",
            Self::Insert => "INSERT 0",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
        }
    }
}

/// A query or a write whose names are resolved.
pub(crate) struct Bound {
    pub statement: Statement,
    pub columns: Option<Arc<[Column]>>,
    verb: Verb,
    /// Its catalog has a footprint of its own, for the lookups of this statement.
    scope: Scope,
}

impl Bound {
    /// Binds a statement. With `None`, it may have no parameters.
    pub fn new(syntax: Syntax<'_>, types: Option<&[Type]>, mut scope: Scope) -> Result<Self> {
        scope.namespace.catalog = scope.namespace.catalog.tracked(&scope.identity.budget);
        let verb = Verb::of(syntax.node).ok_or_else(|| Error::unsupported("this kind of statement here"))?;
        let statement = sql_bind::statement(syntax, types, &scope)?;
        let column = |output: &sql_ir::Output| Column {
            name: output.name.clone(),
            ty: output.value.ty(),
            origin: output.origin.map_or((0, 0), |(table, column)| (table, column as i16)),
        };
        let columns = statement.outputs.as_ref().map(|outputs| outputs.iter().map(column).collect());
        Ok(Self { statement, columns, verb, scope })
    }

    pub fn plan(self) -> Result<Arc<Planned>> {
        let Self { statement, columns, verb, scope } = self;
        let is_transient = statement.is_transient;
        let plan = Arc::new(sql_plan::plan(statement, &scope)?);
        let answers = (!is_transient).then(|| scope.namespace.catalog.answers());
        let version = AtomicU64::new(scope.version.unwrap_or(NO_VERSION));
        let names = columns
            .iter()
            .flat_map(|columns| &**columns)
            .map(|column| size_of::<Column>() + column.name.len());
        let bytes = size_of::<Planned>()
            + plan.size
            + 2 * names.sum::<usize>()
            + answers.as_deref().map_or(0, Answers::size);
        let typed = |(column, ty): (&Column, &Type)| Column { ty: *ty, ..column.clone() };
        let result =
            columns.as_ref().map(|columns| columns.iter().zip(&plan.result_types).map(typed).collect());
        let (writes, search_path) = (plan.writes(), scope.namespace.search_path.clone());
        Ok(Arc::new(Planned { plan, columns, result, verb, writes, bytes, answers, version, search_path }))
    }
}

/// A query or a write that is ready to run.
pub(crate) struct Planned {
    pub plan: Arc<Plan>,
    /// The columns with which a prepared statement is described.
    pub columns: Option<Arc<[Column]>>,
    /// Those of a portal, which differ in the modifiers that planning has found.
    pub result: Option<Arc<[Column]>>,
    pub verb: Verb,
    /// Whether it changes or locks rows.
    pub writes: bool,
    /// Roughly the memory that it takes.
    pub bytes: usize,
    /// What it has looked up in the catalog, unless it cannot be used again.
    answers: Option<Arc<Answers>>,
    /// A version of the catalog that is known to have the same answers.
    version: AtomicU64,
    pub search_path: Arc<SearchPath>,
}

impl Planned {
    pub fn is_reusable(&self) -> bool {
        self.answers.is_some()
    }

    /// Returns whether planning it again would give the same. If so, its lookups count as those of the transaction.
    pub fn fits(&self, scope: &Scope) -> bool {
        let catalog = &scope.namespace.catalog;
        let Some(answers) = self.answers.as_ref().filter(|_| self.search_path == scope.namespace.search_path)
        else {
            return false;
        };
        if scope.version != Some(self.version.load(Relaxed)) {
            if !catalog.gives(answers) && !planted(Mutant::StalePlanIsUsed) {
                return false;
            }
            scope.version.into_iter().for_each(|version| self.version.store(version, Relaxed));
        }
        if !planted(Mutant::PlanAddsNoFootprint) {
            catalog.note_answers(answers);
        }
        true
    }
}

/// What a text says to do.
#[derive(Clone)]
pub(crate) enum Command {
    Empty,
    Query(Arc<Planned>),
    Utility(Arc<Tree>),
}

impl Command {
    pub fn bytes(&self) -> usize {
        match self {
            Self::Empty => 0,
            Self::Query(planned) => planned.bytes,
            Self::Utility(tree) => tree.bytes,
        }
    }

    /// Returns whether it may run in a transaction block that has failed.
    pub fn ends_failure(&self) -> bool {
        matches!(self, Self::Utility(tree) if tree.ends_failure())
    }
}

/// A prepared statement. A query keeps no parse tree: if its plan no longer fits, its text is parsed again.
pub(crate) struct Prepared {
    pub text: Arc<str>,
    pub parameters: Vec<Type>,
    pub columns: Option<Arc<[Column]>>,
    pub time: Timestamp,
    /// Whether the text is that of a `PREPARE`.
    pub is_from_sql: bool,
    /// The command, unless a query could not be planned yet, and the memory of all this.
    pub command: Mutex<(Option<Command>, Reservation)>,
}

impl Prepared {
    /// Replaces the command.
    pub fn keep(&self, command: Option<Command>) -> Result<()> {
        let mut kept = crate::lock(&self.command);
        kept.0 = None;
        kept.1.clear();
        let own = size_of::<Self>() + self.text.len() + size_of_val(self.parameters.as_slice());
        kept.1.grow(own + command.as_ref().map_or(0, Command::bytes))?;
        kept.0 = command;
        Ok(())
    }
}

/// Refuses a result that is not what the client was told to expect.
pub(crate) fn check_same_result(told: Option<&[Column]>, actual: Option<&[Column]>) -> Result<()> {
    let is_same = match (told, actual) {
        (Some(told), Some(actual)) => {
            told.len() == actual.len()
                && told.iter().zip(actual).all(|(a, b)| a.ty == b.ty && a.name == b.name)
        }
        (told, actual) => told.is_none() && actual.is_none(),
    };
    if !is_same {
        // By this routine, asyncpg, JDBC and Rails know that they have to prepare the statement again.
        return Err(error!(FEATURE_NOT_SUPPORTED, "cached plan must not change result type")
            .in_routine("RevalidateCachedQuery"));
    }
    Ok(())
}
