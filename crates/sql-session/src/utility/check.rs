//! `CALL kv_check` and `CALL kv_repair`.

use pg_query::protobuf::CallStmt;
use sql_functions::Environment;
use sql_types::{Error, Notice, Result, Scalar, Severity, SqlState, Value, bail};

use super::{Outcome, constant_text};
use crate::Session;

/// Returns whether a statement calls the procedure with this name.
pub(super) fn calls(statement: &CallStmt, procedure: &str) -> bool {
    let name = statement.funccall.as_ref().map_or(&[][..], |call| &call.funcname);
    matches!(name, [name] if constant_text(name).is_ok_and(|name| name == procedure))
}

impl Session {
    pub(super) async fn check_tables(&mut self, statement: &CallStmt) -> Result<Outcome> {
        if self.transaction()?.present_catalog().is_some() {
            return Err(Error::unsupported("kv_check in a transaction that has imported its snapshot"));
        }
        self.state.has_queried = true;
        self.lift_default_timeout();
        let scope = self.scope()?;
        let names = statement.funccall.iter().flat_map(|call| &call.args);
        let tables = names.map(|name| scope.context().names.oid_of(Scalar::RegClass, &constant_text(name)?));
        let tables = tables.collect::<Result<_>>()?;
        let mut warnings = Vec::new();
        let checked = sql_schema::check_tables(tables, &mut self.runtime(&scope)?.0, &mut warnings).await;
        warnings.iter().for_each(|warning| self.notify(warning));
        self.returns(
            "CALL",
            checked?.into_iter().map(|(name, rows)| vec![Value::text(name), Value::Int(rows)]),
        )
    }

    pub(super) async fn repair(&mut self, statement: &CallStmt) -> Result<&'static str> {
        if statement.funccall.as_ref().is_some_and(|call| !call.args.is_empty()) {
            bail!(UNDEFINED_FUNCTION, "kv_repair takes no arguments");
        }
        self.check_outside_block("kv_repair")?;
        if self.state.settings.current.is_read_only {
            bail!(READ_ONLY_SQL_TRANSACTION, "cannot execute kv_repair in a read-only transaction");
        }
        let role = self.scope()?.role;
        if !self.transaction()?.catalog().is_superuser(role) {
            bail!(INSUFFICIENT_PRIVILEGE, "must be superuser to call kv_repair");
        }
        self.state.has_queried = true;
        self.lift_default_timeout();
        let findings = Box::pin(self.transaction()?.repair()).await?;
        for finding in findings.damage.iter().chain(&findings.sequences) {
            self.notify(&Notice::new(
                Severity::Notice,
                SqlState::SUCCESSFUL_COMPLETION,
                format!("repaired: {finding}"),
            ));
        }
        Ok("CALL")
    }
}
