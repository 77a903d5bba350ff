//! `DISCARD`, and `VACUUM` and `ANALYZE`, which are only hints.

use pg_query::NodeEnum;
use pg_query::protobuf::{DiscardMode, VacuumRelation, VacuumStmt};
use sql_catalog::Kind;
use sql_functions::Environment;
use sql_system::Found;
use sql_types::{Error, Result, bail, error};

use super::{constant_text, contents, is_on, options};
use crate::Session;
use crate::notify::Action;
use crate::scope::Scope;

const ANALYZE_OPTIONS: [&str; 3] = ["buffer_usage_limit", "skip_locked", "verbose"];
const VACUUM_OPTIONS: [&str; 11] = [
    "analyze",
    "disable_page_skipping",
    "freeze",
    "full",
    "index_cleanup",
    "only_database_stats",
    "parallel",
    "process_main",
    "process_toast",
    "skip_database_stats",
    "truncate",
];

impl Session {
    pub(super) fn discard(&mut self, target: DiscardMode) -> Result<&'static str> {
        Ok(match target {
            // Plans are checked whenever they are used.
            DiscardMode::DiscardPlans | DiscardMode::Undefined => "DISCARD PLANS",
            DiscardMode::DiscardSequences => {
                self.state.sequences = Default::default();
                "DISCARD SEQUENCES"
            }
            DiscardMode::DiscardTemp => self.discard_temporary().map(|()| "DISCARD TEMP")?,
            DiscardMode::DiscardAll => {
                self.check_outside_block("DISCARD ALL")?;
                self.discard_temporary()?;
                self.portals.clear();
                self.identity.locker.unlock_all_for_session();
                self.state.prepared.clear();
                self.state.sequences = Default::default();
                self.state.settings.reset_all()?;
                self.state.settings.set("role", None, false)?;
                self.at_commit(Action::Unlisten(None), "DISCARD ALL")?
            }
        })
    }

    fn discard_temporary(&mut self) -> Result<()> {
        if self.temporaries.may_exist() {
            self.adapt_temporaries()?;
        }
        match self.temporary_schema() {
            Some(schema) => sql_schema::drop_temporary_schema(schema, self.transaction()?),
            None => Ok(()),
        }
    }

    pub(super) fn vacuum(&mut self, statement: &VacuumStmt) -> Result<&'static str> {
        let tag = if statement.is_vacuumcmd { "VACUUM" } else { "ANALYZE" };
        let mut analyzes = !statement.is_vacuumcmd;
        for option in options(&statement.options) {
            let name = option.defname.as_str();
            if !(ANALYZE_OPTIONS.contains(&name) || statement.is_vacuumcmd && VACUUM_OPTIONS.contains(&name))
            {
                return Err(error!(SYNTAX_ERROR, "unrecognized {tag} option \"{name}\"").at(option.location));
            }
            analyzes |= name == "analyze" && is_on(option)?;
        }
        if statement.is_vacuumcmd {
            self.check_outside_block(tag)?;
        }
        let scope = self.scope()?;
        for node in &statement.rels {
            let NodeEnum::VacuumRelation(relation) = contents(node)? else { continue };
            if !analyzes && !relation.va_cols.is_empty() {
                bail!(
                    FEATURE_NOT_SUPPORTED,
                    "ANALYZE option must be specified when a column list is provided"
                );
            }
            check_exists(relation, &scope)?;
        }
        Ok(tag)
    }
}

fn check_exists(relation: &VacuumRelation, scope: &Scope) -> Result<()> {
    let name = relation.relation.as_ref().ok_or_else(|| Error::internal("a relation has no name"))?;
    let (name, catalog) = (sql_bind::relation_name(name, scope)?, scope.catalog());
    let table = match scope.find_relation(&name)? {
        Some(Found::User(Kind::Table, id)) => catalog.table(id)?,
        Some(_) => return Ok(()),
        None => bail!(UNDEFINED_TABLE, "relation \"{}\" does not exist", name.name),
    };
    for column in &relation.va_cols {
        let column = constant_text(column)?;
        if !table.columns.iter().any(|known| known.name == column) {
            bail!(UNDEFINED_COLUMN, "column \"{column}\" of relation \"{}\" does not exist", table.name);
        }
    }
    Ok(())
}
