//! Runs portals, and sends their rows.

use std::sync::Arc;

use sql_exec::Execution;
use sql_functions::Environment;
use sql_spill::Position;
use sql_txn::Isolation;
use sql_types::{Result, Value, bail, error};
use sql_wire::{Column, Formats};

use super::{Block, CopyIn, Ending, Session};
use crate::cursor_memory::CursorMemory;
use crate::output::Replay;
use crate::portal::{Lifetime, Portal, Progress, Rows, Source, Tag};
use crate::role;
use crate::scope::Scope;
use crate::statement::{Command, Planned, Verb, check_same_result};
use crate::utility::Outcome;

/// After how many rows other tasks get their turn.
const ROWS_PER_TURN: u64 = 256;

/// What has come of starting a portal.
pub(crate) enum Started {
    Empty,
    Done(Tag),
    Ends(Ending),
    /// [`Session::resume`] does the rest.
    Returning,
    Receiving(Box<CopyIn>),
}

/// How rows are sent. Without it, they are skipped.
pub(crate) type Layout<'a> = Option<(&'a [Column], &'a Formats)>;

impl Session {
    pub(crate) fn check_portal_name(&self, name: &str) -> Result<()> {
        if self.portals.contains_key(name) {
            bail!(DUPLICATE_CURSOR, "cursor \"{name}\" already exists");
        }
        Ok(())
    }

    pub(crate) fn add_portal(&mut self, name: &str, mut portal: Box<Portal>) {
        portal.depth = self.state.savepoints.len();
        self.portals.insert(name.to_owned(), portal);
    }

    /// Starts a portal unless it has started. With `may_assume`, the end of the batch follows at once. With `is_simple`,
    /// the client has not been told the columns yet.
    pub(super) async fn start(
        &mut self,
        portal: &mut Portal,
        may_assume: bool,
        is_simple: bool,
    ) -> Result<Started> {
        self.has_run = true;
        portal.touch();
        match &portal.progress {
            Progress::Waiting(Command::Empty, ..) => return Ok(Started::Empty),
            Progress::Waiting(command, ..) if command.ends_failure() => {}
            _ => self.check_not_failed()?,
        }
        let (progress, columns) = match std::mem::replace(&mut portal.progress, Progress::Spent) {
            Progress::Waiting(Command::Query(planned), parameters, _) => {
                let scope = self.scope()?;
                if may_assume && planned.verb == Verb::Insert && self.state.block == Block::None {
                    self.transaction()?.allow_assumptions();
                }
                (self.begin_execution(&planned, parameters, &scope)?, planned.result.clone())
            }
            Progress::Waiting(Command::Utility(tree), parameters, types) => {
                if !is_simple {
                    self.source = Some((tree.text.clone(), 0));
                }
                match Box::pin(self.utility(&tree, parameters, &types)).await? {
                    Outcome::Done(tag) => return Ok(Started::Done(tag)),
                    Outcome::Ends(ending) => return Ok(Started::Ends(ending)),
                    Outcome::Receives(copy) => return Ok(Started::Receiving(copy)),
                    Outcome::Returns(progress) => (progress, self.utility_columns(&tree.node)?),
                }
            }
            progress => (progress, portal.columns.clone()),
        };
        if is_simple {
            if let Progress::Fetching(cursor, _) = &progress {
                portal.formats = self.cursor(cursor)?.formats.clone();
            }
            portal.columns = columns;
        } else {
            check_same_result(portal.columns.as_deref(), columns.as_deref())?;
        }
        portal.progress = progress;
        Ok(Started::Returning)
    }

    pub(crate) fn begin_execution(
        &mut self,
        planned: &Planned,
        parameters: Vec<Value>,
        scope: &Scope,
    ) -> Result<Progress> {
        let execution = Box::new(self.new_execution(planned, parameters, scope)?);
        Ok(Progress::Returning(Source::Running(execution), Tag::Counted(planned.verb.tag(), 0)))
    }

    pub(crate) fn new_execution(
        &mut self,
        planned: &Planned,
        parameters: Vec<Value>,
        scope: &Scope,
    ) -> Result<Execution> {
        if planned.writes && scope.values.is_read_only {
            check_only_temporary(planned, scope)?;
        }
        self.check_privileges(planned, scope)?;
        self.state.has_queried = true;
        self.state.has_written |= planned.writes;
        Ok(Execution::new(planned.plan.clone(), parameters, &mut self.runtime(scope)?.0))
    }

    pub(crate) fn check_privileges(&mut self, planned: &Planned, scope: &Scope) -> Result<()> {
        scope.catalog().require_all(scope.role, &planned.plan.requirements)?;
        let Some(present) = self.transaction()?.present_catalog().cloned() else { return Ok(()) };
        role::current(&self.identity.login, scope.values.role.as_deref(), &present)?;
        present.require_all(scope.role, &planned.plan.requirements)
    }

    /// Sends the next rows of a portal that has started. Returns its tag, or `None` if it has stopped at the limit.
    pub(super) async fn resume(&mut self, portal: &mut Portal, limit: Option<u64>) -> Result<Option<Tag>> {
        let limit = limit.unwrap_or(u64::MAX);
        let (columns, formats) = (portal.columns.clone(), portal.formats.clone());
        let layout = columns.as_deref().map(|columns| (columns, &formats));
        let (rows, tag) = match &mut portal.progress {
            Progress::Fetching(cursor, remaining) => {
                let rows = Box::pin(self.advance_cursor(cursor, limit.min(*remaining), layout)).await?;
                *remaining -= rows;
                (rows, Tag::Counted("FETCH", 0))
            }
            Progress::Returning(_, tag) => {
                let tag = tag.clone();
                (self.advance(portal, limit, layout).await?, tag)
            }
            _ => bail!(OBJECT_NOT_IN_PREREQUISITE_STATE, "portal cannot be run"),
        };
        Ok(match tag {
            _ if layout.is_some() && rows == limit => None,
            Tag::Counted(words, _) => Some(Tag::Counted(words, rows)),
            plain => Some(plain),
        })
    }

    /// Sends or skips up to `limit` rows of a portal. Returns their number, or for a write that of the changed rows.
    pub(crate) async fn advance(
        &mut self,
        portal: &mut Portal,
        limit: u64,
        layout: Layout<'_>,
    ) -> Result<u64> {
        let Progress::Returning(mut source, tag) = std::mem::replace(&mut portal.progress, Progress::Spent)
        else {
            bail!(OBJECT_NOT_IN_PREREQUISITE_STATE, "portal cannot be run");
        };
        portal.touch();
        let mut scope = self.scope()?;
        // A statement that may have to start over sends nothing until it has all its locks.
        let holds_back = matches!(&source, Source::Running(execution) if execution.writes())
            && scope.values.rules.isolation < Isolation::Serializable;
        if limit < u64::MAX {
            portal.cursor_memory.get_or_insert_with(|| CursorMemory::new(&self.identity));
        }
        scope.cursor_budget = portal.cursor_memory.as_ref().map(|memory| memory.budget.clone());
        let mut rows = 0;
        while rows < limit {
            let (mut runtime, output) = self.runtime(&scope)?;
            let stored_row;
            let row = match &mut source {
                Source::Running(execution) => {
                    execution.expect_rows(limit - rows);
                    execution.next(&mut runtime).await?
                }
                Source::Stored(stored, next) => {
                    stored_row = stored.rows.read(next)?;
                    stored_row.as_deref()
                }
                Source::Exhausted => None,
            };
            let Some(row) = row else { break };
            output.push_notices(&scope.notices);
            if let Some((columns, formats)) = layout {
                output.row(row, columns, formats, scope.context())?;
            }
            rows += 1;
            if holds_back && self.output.is_full() {
                self.output.set_aside(|| self.identity.workspace())?;
            } else {
                self.after_row(rows).await?;
            }
        }
        self.leave(scope);
        if let (None, Source::Running(execution)) = (&portal.columns, &source) {
            return Ok(execution.changed());
        }
        if rows < limit {
            (source, portal.is_past_end) = (Source::Exhausted, true);
        }
        portal.position += rows;
        portal.progress = Progress::Returning(source, tag);
        Ok(rows)
    }

    /// Sends the responses if there are enough of them, and now and then lets other tasks run.
    pub(crate) async fn after_row(&mut self, rows: u64) -> Result<()> {
        // A single write is answered after its commit, so that it can always be repeated.
        if self.output.is_full() && self.state.has_written && self.state.block == Block::None {
            self.output.set_aside(|| self.identity.workspace())?;
        } else if self.output.is_full() {
            self.send_part().await?;
        }
        if rows.is_multiple_of(ROWS_PER_TURN) {
            if self.output.replay() == Replay::Diverged {
                return Err(sql_txn::conflict());
            }
            self.identity.client.yield_now().await;
        }
        Ok(())
    }

    /// Sends the responses until now, and waits until the connection has taken them.
    pub(super) async fn send_part(&mut self) -> Result<()> {
        self.confirm().await?;
        self.output.flush(&*self.identity.client).await
    }

    /// Reads the remaining rows of the cursors that outlive the transaction.
    pub(super) async fn store_held_cursors(&mut self) -> Result<()> {
        let held = self.portals.iter().filter(|(_, portal)| portal.lifetime == Lifetime::UntilCommit);
        let names = Vec::from_iter(held.map(|(name, _)| name.clone()));
        let mut scope = self.scope()?;
        for name in names {
            let Some(mut portal) = self.portals.remove(&name) else { continue };
            if let Progress::Returning(source, _) = &mut portal.progress
                && let Source::Running(execution) = source
            {
                let memory = portal.cursor_memory.take().unwrap_or_else(|| CursorMemory::new(&self.identity));
                scope.cursor_budget = Some(memory.budget.clone());
                let mut rows = Rows::new(self.identity.workspace().with_budget(&memory.budget));
                while let Some(row) = execution.next(&mut self.runtime(&scope)?.0).await? {
                    rows.rows.push(row.to_vec())?;
                }
                *source = Source::Stored(Arc::new(rows.hold(memory, &self.identity)?), Position::default());
            }
            self.portals.insert(name, portal);
        }
        Ok(())
    }
}

/// Refuses a write in a read-only transaction, unless it changes only temporary tables.
fn check_only_temporary(planned: &Planned, scope: &Scope) -> Result<()> {
    let is_temporary =
        |id| scope.catalog().table(id).is_ok_and(|table| Some(table.schema) == scope.search_path().temporary);
    let rules = &planned.plan.rules;
    if !rules.is_empty() && rules.iter().all(|rules| is_temporary(rules.table)) {
        return Ok(());
    }
    let verb = match planned.verb {
        Verb::Select if rules.is_empty() => "SELECT FOR UPDATE",
        Verb::Insert => "INSERT",
        verb => verb.tag(),
    };
    Err(error!(READ_ONLY_SQL_TRANSACTION, "cannot execute {verb} in a read-only transaction"))
}
