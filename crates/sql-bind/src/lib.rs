//! Parses SQL, and resolves its names and types.

use pg_query::protobuf::{Node, RangeVar, TypeName};
use sql_catalog::{Name, Table, ViewColumn, ViewSource};
use sql_functions::Environment;
use sql_plan::{Expr, Statement};
use sql_types::{Oid, Result, Type};

/// One statement of a text.
#[derive(Clone, Debug)]
pub struct Parsed {
    /// The parse tree.
    pub node: Node,
    /// Where the statement is in the text, in bytes.
    pub span: std::ops::Range<usize>,
}

/// Parses any number of statements.
pub fn parse(_text: &str) -> Result<Vec<Parsed>> {
    todo!()
}

/// Binds a `SELECT`, `INSERT`, `UPDATE` or `DELETE`. The types of parameters that are `unknown` or not listed are
/// inferred. With `None`, it may have no parameters.
pub fn statement(
    _node: &Node,
    _parameters: Option<&[Type]>,
    _environment: &dyn Environment,
) -> Result<Statement> {
    todo!()
}

/// Binds the `CHECK` of a table. `Var(n)` is the column at position `n` of [`Table::columns`].
pub fn check(_node: &Node, _table: &Table, _environment: &dyn Environment) -> Result<Expr> {
    todo!()
}

/// Binds the `DEFAULT` of a column, or an argument of `EXECUTE`, with an assignment cast to its type.
pub fn constant(_node: &Node, _column: &str, _ty: Type, _environment: &dyn Environment) -> Result<Expr> {
    todo!()
}

/// What the query of a view returns and uses.
#[derive(Clone, Debug)]
pub struct ViewQuery {
    /// The columns of the result.
    pub columns: Vec<ViewColumn>,
    /// The relations that it names.
    pub sources: Vec<ViewSource>,
    /// The enums that it names.
    pub types: Vec<(Name, Oid)>,
}

/// Binds the query of a new view.
pub fn view(_node: &Node, _environment: &dyn Environment) -> Result<ViewQuery> {
    todo!()
}

/// Resolves the name of a type, with its modifier.
pub fn type_name(_name: &TypeName, _environment: &dyn Environment) -> Result<Type> {
    todo!()
}

/// Returns the name of a relation.
pub fn relation_name(_relation: &RangeVar, _environment: &dyn Environment) -> Result<Name> {
    todo!()
}
