//! Helpers for reading parse trees.

use pg_query::NodeEnum;
use pg_query::protobuf::Node;
use sql_types::{Error, Result};

/// Returns a child that the grammar always supplies.
pub(crate) fn required<T>(child: Option<&T>) -> Result<&T> {
    child.ok_or_else(|| Error::internal("the parse tree is incomplete"))
}

/// Returns the text of a part of a name. It is `None` for `*` and for subscripts.
pub(crate) fn string(node: &Node) -> Option<&str> {
    match &node.node {
        Some(NodeEnum::String(string)) => Some(&string.sval),
        _ => None,
    }
}

/// Returns the names in a list.
pub(crate) fn strings(nodes: &[Node]) -> Vec<&str> {
    nodes.iter().filter_map(string).collect()
}

/// Returns whether a dotted name ends with `*`.
pub(crate) fn ends_with_star(nodes: &[Node]) -> bool {
    matches!(nodes.last(), Some(Node { node: Some(NodeEnum::AStar(_)) }))
}

/// Returns where an expression begins, or -1.
pub(crate) fn location(node: &Node) -> i32 {
    let leftmost = |own: i32, child: Option<&Node>| match child.map_or(-1, location) {
        child if child >= 0 && (child < own || own < 0) => child,
        _ => own,
    };
    match &node.node {
        Some(NodeEnum::AConst(it)) => it.location,
        Some(NodeEnum::ColumnRef(it)) => it.location,
        Some(NodeEnum::ParamRef(it)) => it.location,
        Some(NodeEnum::AArrayExpr(it)) => it.location,
        Some(NodeEnum::RowExpr(it)) => it.location,
        Some(NodeEnum::CaseExpr(it)) => it.location,
        Some(NodeEnum::CoalesceExpr(it)) => it.location,
        Some(NodeEnum::MinMaxExpr(it)) => it.location,
        Some(NodeEnum::SqlvalueFunction(it)) => it.location,
        Some(NodeEnum::SetToDefault(it)) => it.location,
        Some(NodeEnum::GroupingSet(it)) => it.location,
        Some(NodeEnum::FuncCall(it)) => leftmost(it.location, it.args.first()),
        Some(NodeEnum::AExpr(it)) => leftmost(it.location, it.lexpr.as_deref()),
        Some(NodeEnum::BoolExpr(it)) => leftmost(it.location, it.args.first()),
        Some(NodeEnum::TypeCast(it)) => leftmost(it.location, it.arg.as_deref()),
        Some(NodeEnum::CollateClause(it)) => leftmost(it.location, it.arg.as_deref()),
        Some(NodeEnum::NullTest(it)) => leftmost(it.location, it.arg.as_deref()),
        Some(NodeEnum::BooleanTest(it)) => leftmost(it.location, it.arg.as_deref()),
        Some(NodeEnum::SubLink(it)) => leftmost(it.location, it.testexpr.as_deref()),
        Some(NodeEnum::AIndirection(it)) => leftmost(-1, it.arg.as_deref()),
        _ => -1,
    }
}

/// Refuses a kind of node that has no binding.
pub(crate) fn unsupported(node: &Node) -> Error {
    let what = match &node.node {
        Some(NodeEnum::MergeStmt(_)) => "MERGE",
        Some(NodeEnum::CurrentOfExpr(_)) => "WHERE CURRENT OF",
        Some(NodeEnum::GroupingFunc(_)) => "GROUPING",
        Some(NodeEnum::NamedArgExpr(_)) => "a named argument of this function",
        Some(NodeEnum::RangeTableSample(_)) => "TABLESAMPLE",
        Some(NodeEnum::XmlExpr(_) | NodeEnum::XmlSerialize(_) | NodeEnum::RangeTableFunc(_)) => "XML",
        Some(NodeEnum::JsonObjectConstructor(_)) => "JSON_OBJECT",
        Some(NodeEnum::JsonArrayConstructor(_) | NodeEnum::JsonArrayQueryConstructor(_)) => "JSON_ARRAY",
        Some(NodeEnum::JsonObjectAgg(_)) => "JSON_OBJECTAGG",
        Some(NodeEnum::JsonArrayAgg(_)) => "JSON_ARRAYAGG",
        Some(NodeEnum::JsonIsPredicate(_)) => "IS JSON",
        Some(NodeEnum::JsonTable(_)) => "JSON_TABLE",
        Some(
            NodeEnum::JsonFuncExpr(_)
            | NodeEnum::JsonParseExpr(_)
            | NodeEnum::JsonScalarExpr(_)
            | NodeEnum::JsonSerializeExpr(_),
        ) => "this SQL/JSON function",
        _ => "this syntax",
    };
    Error::unsupported(what).at(location(node))
}
