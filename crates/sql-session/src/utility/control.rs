//! `BEGIN`, `COMMIT`, `ROLLBACK`, savepoints and `SET CONSTRAINTS`.

use std::sync::Arc;

use pg_query::NodeEnum;
use pg_query::protobuf::{ConstraintsSetStmt, TransactionStmt, TransactionStmtKind as Kind};
use sql_types::{Error, Result, SqlState, error};

use super::{Outcome, contents};
use crate::session::{Block, Ending, Savepoint};
use crate::{Session, reserve};

/// Roughly the memory of a savepoint, with the settings that only it keeps, in bytes.
const SAVEPOINT_BYTES: usize = 1024;

pub(super) fn needs_block(name: &str) -> Error {
    error!(NO_ACTIVE_SQL_TRANSACTION, "{name} can only be used in transaction blocks")
}

impl Session {
    pub(super) async fn control(&mut self, statement: &TransactionStmt) -> Result<Outcome> {
        let name = statement.savepoint_name.as_str();
        let tag = match statement.kind() {
            Kind::TransStmtBegin => self.begin(statement).map(|()| "BEGIN")?,
            Kind::TransStmtStart => self.begin(statement).map(|()| "START TRANSACTION")?,
            Kind::TransStmtCommit => return self.end_block("COMMIT", statement.chain).await,
            Kind::TransStmtRollback => return self.end_block("ROLLBACK", statement.chain).await,
            Kind::TransStmtSavepoint => {
                self.check_explicit_block("SAVEPOINT")?;
                let savepoint = Savepoint {
                    name: name.to_owned(),
                    mark: self.transaction()?.mark(),
                    settings: self.state.settings.save(),
                    notifications: self.notification_count(),
                    _memory: Arc::new(reserve(&self.identity.budget, SAVEPOINT_BYTES)?),
                };
                self.state.savepoints.push_back(savepoint);
                "SAVEPOINT"
            }
            Kind::TransStmtRelease => {
                let depth = self.find_savepoint("RELEASE SAVEPOINT", name)?;
                self.state.settings.release(&self.state.savepoints[depth].settings)?;
                self.state.savepoints.truncate(depth);
                self.portals.values_mut().for_each(|portal| portal.depth = portal.depth.min(depth));
                "RELEASE"
            }
            Kind::TransStmtRollbackTo => {
                let depth = self.find_savepoint("ROLLBACK TO SAVEPOINT", name)?;
                self.state.savepoints.truncate(depth + 1);
                self.roll_back_to_savepoint();
                "ROLLBACK"
            }
            _ => return Err(Error::unsupported("two-phase commit")),
        };
        Ok(Outcome::Done(tag.into()))
    }

    fn begin(&mut self, statement: &TransactionStmt) -> Result<()> {
        if self.state.block == Block::Explicit {
            self.warn(SqlState::ACTIVE_SQL_TRANSACTION, "there is already a transaction in progress");
        }
        self.set_modes(&statement.options, "", true)?;
        self.state.block = Block::Explicit;
        Ok(())
    }

    async fn end_block(&mut self, verb: &'static str, chains: bool) -> Result<Outcome> {
        if matches!(self.state.block, Block::None | Block::Implicit) {
            if chains {
                return Err(needs_block(&format!("{verb} AND CHAIN")));
            }
            self.warn(SqlState::NO_ACTIVE_SQL_TRANSACTION, "there is no transaction in progress");
        }
        if verb == "COMMIT" && self.state.block != Block::Failed {
            return self.prepare_commit(Some(verb.into()), chains).await.map(Outcome::Ends);
        }
        Ok(Outcome::Ends(Ending { commits: false, tag: Some("ROLLBACK".into()), chains, job: None }))
    }

    fn check_explicit_block(&self, name: &str) -> Result<()> {
        if matches!(self.state.block, Block::Explicit | Block::Failed) {
            Ok(())
        } else {
            Err(needs_block(name))
        }
    }

    /// Returns the number of savepoints before the last one with this name.
    fn find_savepoint(&self, statement: &str, name: &str) -> Result<usize> {
        self.check_explicit_block(statement)?;
        let found = self.state.savepoints.iter().rposition(|savepoint| savepoint.name == name);
        found.ok_or_else(|| error!(INVALID_SAVEPOINT_SPECIFICATION, "savepoint \"{name}\" does not exist"))
    }

    pub(super) async fn set_constraints(&mut self, statement: &ConstraintsSetStmt) -> Result<&'static str> {
        self.warn_outside_block("SET CONSTRAINTS");
        let scope = self.scope()?;
        let names = statement.constraints.iter().map(|node| match contents(node)? {
            NodeEnum::RangeVar(name) => sql_bind::relation_name(name, &scope),
            _ => Err(Error::internal("a constraint has no name")),
        });
        let names = names.collect::<Result<Vec<_>>>()?;
        sql_exec::set_constraints(self.transaction()?, &scope, &names, statement.deferred).await?;
        Ok("SET CONSTRAINTS")
    }
}
