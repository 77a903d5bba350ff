//! `DECLARE`, `FETCH`, `MOVE` and `CLOSE`. Cursors only move forward.

use pg_query::protobuf::{DeclareCursorStmt, FetchDirection, FetchStmt};
use sql_types::{Error, Result, Type, Value, bail, error};
use sql_wire::Formats;

use super::control::needs_block;
use super::{Outcome, child};
use crate::portal::{Lifetime, Portal, Progress, Tag};
use crate::session::{Block, Layout};
use crate::{Session, reserve};

/// The bits of `DeclareCursorStmt::options`.
const BINARY: i32 = 0x1;
const SCROLL: i32 = 0x2;
const NO_SCROLL: i32 = 0x4;
const INSENSITIVE: i32 = 0x8;
const ASENSITIVE: i32 = 0x10;
const HOLD: i32 = 0x20;

fn no_cursor(name: &str) -> Error {
    error!(INVALID_CURSOR_NAME, "cursor \"{name}\" does not exist")
}

impl Session {
    pub(crate) fn cursor(&self, name: &str) -> Result<&Portal> {
        self.portals.get(name).map(|portal| &**portal).ok_or_else(|| no_cursor(name))
    }

    pub(super) async fn declare(
        &mut self,
        statement: &DeclareCursorStmt,
        parameters: Vec<Value>,
        types: &[Type],
    ) -> Result<&'static str> {
        let has = |bits: i32| statement.options & bits == bits;
        for (bits, words) in [
            (SCROLL | NO_SCROLL, "SCROLL and NO SCROLL"),
            (ASENSITIVE | INSENSITIVE, "ASENSITIVE and INSENSITIVE"),
        ] {
            if has(bits) {
                bail!(INVALID_CURSOR_DEFINITION, "cannot specify both {words}");
            }
        }
        let bound =
            self.bind_query(child(&statement.query)?.into(), Some(types).filter(|types| !types.is_empty()))?;
        let tables = sql_bind::tables(&bound.statement);
        let planned = bound.plan()?;
        if !planned.plan.rules.is_empty() {
            bail!(FEATURE_NOT_SUPPORTED, "DECLARE CURSOR must not contain data-modifying statements in WITH");
        }
        if planned.writes && (has(HOLD) || has(SCROLL) || has(INSENSITIVE)) {
            return Err(Error::unsupported("FOR UPDATE in a cursor with HOLD, SCROLL or INSENSITIVE"));
        }
        if !has(HOLD) && self.state.block == Block::None {
            return Err(needs_block("DECLARE CURSOR"));
        }
        self.check_portal_name(&statement.portalname)?;
        let bytes = size_of::<Portal>() + planned.bytes + parameters.iter().map(Value::size).sum::<usize>();
        let (memory, scope) = (reserve(&self.identity.budget, bytes)?, self.scope()?);
        let progress = self.begin_execution(&planned, parameters, &scope)?;
        self.transaction()?.use_tables(&planned.plan.tables).await?;
        let mut cursor = Portal::new(progress, planned.columns.clone(), memory);
        cursor.tables = tables;
        cursor.formats = Formats::All(has(BINARY));
        cursor.forbids_scrolling = has(NO_SCROLL);
        cursor.lifetime = if has(HOLD) { Lifetime::UntilCommit } else { Lifetime::Transaction };
        self.add_portal(&statement.portalname, cursor);
        Ok("DECLARE CURSOR")
    }

    pub(super) async fn fetch(&mut self, statement: &FetchStmt) -> Result<Outcome> {
        let (name, count) = (&statement.portalname, statement.how_many);
        let cursor = self.cursor(name)?;
        let is_on_row = cursor.position > 0 && !cursor.is_past_end;
        let is_at_start = cursor.position == 0 && !cursor.is_past_end;
        let distance = count.unsigned_abs();
        let (skipped, taken) = match statement.direction() {
            FetchDirection::FetchForward if count > 0 => (0, distance),
            FetchDirection::FetchBackward if count < 0 => (0, distance),
            FetchDirection::FetchRelative if count > 0 => (distance - 1, 1),
            FetchDirection::FetchAbsolute if count > 0 && distance > cursor.position => {
                (distance - cursor.position - 1, 1)
            }
            FetchDirection::FetchAbsolute if count == 0 && is_at_start => (0, 0),
            FetchDirection::FetchAbsolute => return Err(no_scrolling(cursor)),
            _ if count == 0 && statement.ismove => {
                return Ok(Outcome::Done(Tag::Counted("MOVE", is_on_row.into())));
            }
            _ if count == 0 && !is_on_row => (0, 0),
            _ => return Err(no_scrolling(cursor)),
        };
        self.advance_cursor(name, skipped, None).await?;
        if statement.ismove {
            return Ok(Outcome::Done(Tag::Counted("MOVE", self.advance_cursor(name, taken, None).await?)));
        }
        Ok(Outcome::Returns(Progress::Fetching(name.clone(), taken)))
    }

    /// Sends or skips up to `limit` rows of a cursor, and returns their number.
    pub(crate) async fn advance_cursor(&mut self, name: &str, limit: u64, layout: Layout<'_>) -> Result<u64> {
        let cursor = self.cursor(name)?;
        if cursor.columns.is_none() {
            bail!(OBJECT_NOT_IN_PREREQUISITE_STATE, "portal \"{name}\" cannot be run");
        }
        if let Some((columns, _)) = layout {
            crate::statement::check_same_result(Some(columns), cursor.columns.as_deref())?;
        }
        let mut cursor = self.portals.remove(name).ok_or_else(|| no_cursor(name))?;
        let rows = self.advance(&mut cursor, limit, layout).await;
        let rows = rows.and_then(|rows| cursor.suspend(&self.identity).map(|()| rows));
        self.portals.insert(name.to_owned(), cursor);
        rows
    }

    pub(super) fn close_cursor(&mut self, name: &str) -> Result<&'static str> {
        if name.is_empty() {
            self.portals.clear();
            return Ok("CLOSE CURSOR ALL");
        }
        self.portals.remove(name).map(|_| "CLOSE CURSOR").ok_or_else(|| no_cursor(name))
    }
}

fn no_scrolling(cursor: &Portal) -> Error {
    if cursor.forbids_scrolling {
        error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "cursor can only scan forward")
    } else {
        Error::unsupported("moving a cursor backward or from its end")
    }
}
