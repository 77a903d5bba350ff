//! `CALL kv_check`.

use pg_query::protobuf::CallStmt;
use sql_functions::Environment;
use sql_types::{Result, Scalar, Value};

use super::{Outcome, constant_text};
use crate::Session;

pub(super) fn is_check(statement: &CallStmt) -> bool {
    let name = statement.funccall.as_ref().map_or(&[][..], |call| &call.funcname);
    matches!(name, [name] if constant_text(name).is_ok_and(|name| name == "kv_check"))
}

impl Session {
    pub(super) async fn check_tables(&mut self, statement: &CallStmt) -> Result<Outcome> {
        self.state.has_queried = true;
        self.lift_default_timeout();
        let scope = self.scope()?;
        let names = statement.funccall.iter().flat_map(|call| &call.args);
        let tables = names.map(|name| scope.context().names.oid_of(Scalar::RegClass, &constant_text(name)?));
        let tables = tables.collect::<Result<_>>()?;
        let checked = sql_schema::check_tables(tables, &mut self.runtime(&scope)?.0).await?;
        self.returns(
            "CALL",
            checked.into_iter().map(|(name, rows)| vec![Value::text(name), Value::Int(rows)]),
        )
    }
}
