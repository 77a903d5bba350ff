//! `ALTER DATABASE` with `SET` and `RESET`. Unlike other schema changes, it has to know the settings.

use std::sync::Arc;

use pg_query::protobuf::{AlterDatabaseSetStmt, VariableSetKind as Kind};
use sql_catalog::{Database, Object};
use sql_functions::Environment;
use sql_types::{Error, Result};

use super::variable::value_of;
use crate::Session;
use crate::statement::Tree;

impl Session {
    pub(super) fn set_for_database(
        &mut self,
        statement: &AlterDatabaseSetStmt,
        tree: &Tree,
    ) -> Result<&'static str> {
        let scope = self.begin_schema_change(tree)?;
        let mut database = Database::clone(scope.catalog().database_named(&statement.dbname)?);
        scope.catalog().require_owner(scope.role, database.id)?;
        let set = statement.setstmt.as_ref().ok_or_else(|| Error::internal("ALTER DATABASE sets nothing"))?;
        let (name, settings) = (&set.name, &self.state.settings);
        match set.kind() {
            Kind::VarSetValue => {
                database.settings.extend([settings.for_database(name, Some(&value_of(name, &set.args)?))?])
            }
            Kind::VarSetCurrent => {
                database.settings.extend([settings.for_database(name, Some(settings.get(name)?.1))?])
            }
            Kind::VarSetDefault | Kind::VarReset => {
                _ = database.settings.remove(&settings.for_database(name, None)?.0)
            }
            Kind::VarResetAll => database.settings.clear(),
            Kind::VarSetMulti | Kind::Undefined => {
                return Err(Error::unsupported(format!("SET {name} for a database")));
            }
        }
        self.transaction()?.put_object(Object::Database(Arc::new(database)))?;
        Ok("ALTER DATABASE")
    }
}
