//! The state of binding one statement.
//!
//! Each part of the state is a type with private fields. The other modules add a method to [`Binder`] for each kind of
//! node, and reach the state only through the methods of these parts.

mod footprint;
mod limits;
mod scopes;
mod variables;
mod views;

use pg_query::NodeEnum;
use pg_query::protobuf::Node;
use sql_catalog::Catalog;
use sql_functions::Environment;
use sql_ir::Relation;
use sql_types::{Names, Result, Type};

pub(crate) use self::footprint::Change;
use self::footprint::Footprint;
use self::limits::Limits;
use self::scopes::Scopes;
use self::variables::Variables;
pub(crate) use self::variables::{Role, Use};
use self::views::Views;
use crate::expr::{Parameters, Subqueries};
use crate::query::{Ctes, Target, Usage};
use crate::{Pieces, tree};

pub(crate) struct Binder<'a> {
    pub environment: &'a dyn Environment,
    /// The pieces of long lists that the parse tree lacks.
    pub pieces: Option<&'a Pieces>,
    pub parameters: Parameters,
    pub variables: Variables,
    pub scopes: Scopes,
    pub subqueries: Subqueries,
    pub ctes: Ctes,
    pub views: Views,
    pub footprint: Footprint,
    limits: Limits,
}

impl<'a> Binder<'a> {
    pub(crate) fn new(environment: &'a dyn Environment, parameters: Option<&[Type]>) -> Self {
        Self {
            environment,
            pieces: None,
            parameters: Parameters::new(parameters),
            variables: Variables::default(),
            scopes: Scopes::default(),
            subqueries: Subqueries::default(),
            ctes: Ctes::default(),
            views: Views::default(),
            footprint: Footprint::default(),
            limits: Limits::new(environment.reserve()),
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
}
