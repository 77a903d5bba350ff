//! `SET`, `RESET` and `SHOW`.

use pg_query::NodeEnum;
use pg_query::protobuf::{Node, VariableSetKind as Kind, VariableSetStmt, a_const};
use sql_types::{Error, Result, Value, bail, text};

use super::{Outcome, child, constant_text, contents, options};
use crate::Session;
use crate::settings::switch;

impl Session {
    pub(super) async fn set(&mut self, statement: &VariableSetStmt) -> Result<&'static str> {
        let VariableSetStmt { name, args, is_local, .. } = statement;
        if *is_local {
            self.warn_outside_block("SET LOCAL");
        }
        match statement.kind() {
            Kind::VarSetValue => self.set_one(name, Some(&value_of(name, args)?), *is_local)?,
            Kind::VarSetDefault | Kind::VarReset => self.set_one(name, None, *is_local)?,
            Kind::VarSetCurrent => {
                let value = self.state.settings.get(name)?.1.to_owned();
                self.set_one(name, Some(&value), *is_local)?;
            }
            Kind::VarSetMulti if name == "TRANSACTION" => {
                self.warn_outside_block("SET TRANSACTION");
                self.set_modes(args, "", true)?;
            }
            Kind::VarSetMulti if name == "SESSION CHARACTERISTICS" => {
                self.set_modes(args, "default_", *is_local)?
            }
            Kind::VarSetMulti if name == "TRANSACTION SNAPSHOT" => {
                self.import_snapshot(&value_of(name, args)?).await?
            }
            Kind::VarResetAll => self.state.settings.reset_all()?,
            Kind::VarSetMulti | Kind::Undefined => return Err(Error::unsupported(format!("SET {name}"))),
        }
        Ok(if matches!(statement.kind(), Kind::VarReset | Kind::VarResetAll) { "RESET" } else { "SET" })
    }

    async fn import_snapshot(&mut self, name: &str) -> Result<()> {
        self.warn_outside_block("SET TRANSACTION");
        if self.state.has_queried || self.state.has_written || !self.state.savepoints.is_empty() {
            bail!(ACTIVE_SQL_TRANSACTION, "SET TRANSACTION SNAPSHOT must be called before any query");
        }
        // This tells the transaction its level.
        self.scope()?;
        self.transaction()?.import_snapshot(name).await?;
        self.state.has_queried = true;
        Ok(())
    }

    fn set_one(&mut self, name: &str, value: Option<&str>, is_local: bool) -> Result<()> {
        if self.state.has_queried || !self.state.savepoints.is_empty() {
            self.state.settings.check_late_change(name, value)?;
        }
        self.state.settings.set(name, value, is_local)?;
        if name.eq_ignore_ascii_case("role") && self.state.settings.current.role.is_some() {
            self.scope()?;
        }
        Ok(())
    }

    /// Applies a list such as `ISOLATION LEVEL SERIALIZABLE, READ ONLY` to the settings with this prefix.
    pub(super) fn set_modes(&mut self, modes: &[Node], prefix: &str, is_local: bool) -> Result<()> {
        for mode in options(modes) {
            let value = constant_text(child(&mode.arg)?)?;
            let value = if mode.defname == "transaction_isolation" { &value } else { switch(value == "1") };
            self.set_one(&format!("{prefix}{}", mode.defname), Some(value), is_local)?;
        }
        Ok(())
    }

    pub(super) fn show(&self, name: &str) -> Result<Outcome> {
        if name != "all" {
            return self.returns("SHOW", [vec![Value::text(self.state.settings.get(name)?.1)]]);
        }
        let list = self.state.settings.list().into_iter();
        self.returns(
            "SHOW",
            list.map(|(setting, shown)| vec![Value::text(setting.name), Value::text(shown), Value::Null]),
        )
    }
}

/// Returns the arguments of `SET` as one text.
pub(super) fn value_of(name: &str, arguments: &[Node]) -> Result<String> {
    let has_names = name.eq_ignore_ascii_case("search_path");
    if arguments.len() > 1 && !has_names && !name.eq_ignore_ascii_case("datestyle") {
        bail!(INVALID_PARAMETER_VALUE, "SET {name} takes only one argument");
    }
    let text = |node: &Node| match contents(node)? {
        NodeEnum::AConst(constant) if has_names && matches!(constant.val, Some(a_const::Val::Sval(_))) => {
            Ok(text::quote_identifier(&constant_text(node)?))
        }
        // Only `SET TIME ZONE` can have this.
        NodeEnum::TypeCast(cast) => Ok(format!("INTERVAL '{}'", constant_text(child(&cast.arg)?)?)),
        _ => constant_text(node),
    };
    Ok(arguments.iter().map(text).collect::<Result<Vec<_>>>()?.join(", "))
}
