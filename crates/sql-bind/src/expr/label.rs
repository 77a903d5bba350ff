//! The names that result columns get without `AS`.

use pg_query::NodeEnum;
use pg_query::protobuf::{AExprKind, MinMaxOp, Node, SqlValueFunctionOp, SubLinkType};
use sql_catalog::Name;
use sql_types::Type;

use crate::binder::Binder;
use crate::tree::string;

impl Binder<'_> {
    /// Returns the name of a column with this expression, which has been bound.
    pub(crate) fn label<'n>(&'n self, node: &'n Node) -> &'n str {
        // Like `integer`, whose column is called `int4`, `string` is only another spelling.
        let is_text = |name: &str| {
            let name = Name { schema: None, name: name.to_owned() };
            sql_system::find_type(self.catalog(), self.environment.search_path(), &name)
                == Ok(Some(Type::TEXT))
        };
        let of_type =
            || fallback(node).map(|name| if name == "string" && is_text(name) { "text" } else { name });
        self.own_name(node).or_else(of_type).unwrap_or("?column?")
    }

    /// Returns a name that survives a cast or a `CASE` around it.
    fn own_name<'n>(&'n self, node: &'n Node) -> Option<&'n str> {
        match node.node.as_ref()? {
            NodeEnum::ColumnRef(reference) => last_name(&reference.fields),
            NodeEnum::AIndirection(path) => {
                last_name(&path.indirection).or_else(|| self.own_name(path.arg.as_deref()?))
            }
            NodeEnum::FuncCall(call) => last_name(&call.funcname),
            NodeEnum::AExpr(operation) if operation.kind() == AExprKind::AexprNullif => Some("nullif"),
            NodeEnum::TypeCast(cast) => self.own_name(cast.arg.as_deref()?),
            NodeEnum::CollateClause(collate) => self.own_name(collate.arg.as_deref()?),
            NodeEnum::CaseExpr(case) => self.own_name(case.defresult.as_deref()?),
            NodeEnum::AArrayExpr(_) => Some("array"),
            NodeEnum::RowExpr(_) => Some("row"),
            NodeEnum::CoalesceExpr(_) => Some("coalesce"),
            NodeEnum::MinMaxExpr(it) => {
                Some(if it.op() == MinMaxOp::IsGreatest { "greatest" } else { "least" })
            }
            NodeEnum::SqlvalueFunction(function) => keyword(function.op()),
            NodeEnum::SubLink(link) => match link.sub_link_type() {
                SubLinkType::ExistsSublink => Some("exists"),
                SubLinkType::ArraySublink => Some("array"),
                SubLinkType::ExprSublink => {
                    self.scopes.current().subquery_names.get(&link.location).map(|name| &**name)
                }
                _ => None,
            },
            _ => None,
        }
    }
}

fn last_name(parts: &[Node]) -> Option<&str> {
    parts.iter().rev().find_map(string)
}

fn fallback(node: &Node) -> Option<&str> {
    match node.node.as_ref()? {
        NodeEnum::TypeCast(cast) => last_name(&cast.type_name.as_ref()?.names),
        NodeEnum::CaseExpr(_) => Some("case"),
        NodeEnum::CollateClause(collate) => fallback(collate.arg.as_deref()?),
        NodeEnum::AIndirection(path) => fallback(path.arg.as_deref()?),
        _ => None,
    }
}

fn keyword(function: SqlValueFunctionOp) -> Option<&'static str> {
    use SqlValueFunctionOp as Op;
    Some(match function {
        Op::SvfopCurrentDate => "current_date",
        Op::SvfopCurrentTime | Op::SvfopCurrentTimeN => "current_time",
        Op::SvfopCurrentTimestamp | Op::SvfopCurrentTimestampN => "current_timestamp",
        Op::SvfopLocaltime | Op::SvfopLocaltimeN => "localtime",
        Op::SvfopLocaltimestamp | Op::SvfopLocaltimestampN => "localtimestamp",
        Op::SvfopCurrentRole => "current_role",
        Op::SvfopCurrentUser => "current_user",
        Op::SvfopUser => "user",
        Op::SvfopSessionUser => "session_user",
        Op::SvfopCurrentCatalog => "current_catalog",
        Op::SvfopCurrentSchema => "current_schema",
        Op::SqlvalueFunctionOpUndefined => return None,
    })
}
