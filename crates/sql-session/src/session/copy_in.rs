//! Receives the data of `COPY FROM`.
//!
//! All of it is collected first, while the other steps wait. It then becomes one step, which a replay can run again.

use std::sync::Arc;

use sql_exec::Execution;
use sql_types::{Error, Result, error};

use super::step::{Action, Step};
use super::{Block, Ending, Session};
use crate::Request;
use crate::copy::{Data, Layout, Reader};
use crate::portal::Tag;

/// A `COPY FROM` that only lacks its data.
pub(crate) struct CopyIn {
    pub execution: Execution,
    /// The name of the table, for errors.
    pub table: String,
    pub layout: Layout,
}

/// What has sent the statement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Query { is_last: bool },
    Execute,
}

pub(super) struct Receiving {
    copy: Box<CopyIn>,
    origin: Origin,
    data: Data,
}

impl Session {
    pub(super) fn begin_receiving(&mut self, copy: Box<CopyIn>, origin: Origin) {
        self.receiving = Some(Receiving { copy, origin, data: Data::new(&self.identity.budget) });
    }

    /// Returns whether a `COPY` waits for data.
    #[must_use]
    pub fn is_receiving(&self) -> bool {
        self.receiving.is_some()
    }

    /// Returns whether the next step can run without another message.
    pub(super) fn has_step(&self) -> bool {
        let may_run = |step: &Step| self.receiving.is_none() || matches!(step.action, Action::Copy { .. });
        self.queue.front().is_some_and(may_run)
    }

    /// Takes a message while data is expected. Once that has ended, it runs the steps that have waited.
    pub(super) async fn receive(&mut self, message: Result<Request>) -> Result<()> {
        let Some(Receiving { origin, data, .. }) = &mut self.receiving else { return Ok(()) };
        let ended = match message {
            Ok(Request { kind: b'd', body, .. }) => match data.append(&body) {
                Ok(()) => return Ok(()),
                Err(error) => Err(too_much(error)),
            },
            // Libraries send these after any statement.
            Ok(Request { kind: b'H' | b'S', .. }) => return Ok(()),
            Ok(Request { kind: b'c', .. }) => Ok(()),
            Ok(Request { kind: b'f', body, .. }) => {
                let why = String::from_utf8_lossy(&body);
                Err(error!(QUERY_CANCELED, "COPY from stdin failed: {}", why.trim_end_matches('\0')))
            }
            Ok(Request { kind, .. }) => {
                return Err(error!(
                    PROTOCOL_VIOLATION,
                    "unexpected message type {kind:#04X} during COPY from stdin"
                ));
            }
            Err(error) => Err(error),
        };
        let data = std::mem::replace(data, Data::new(&self.identity.budget));
        let action =
            Action::Copy { data: ended.map(|()| Arc::new(data)), is_simple: *origin != Origin::Execute };
        self.queue.push_front(Step::new(action, self.statement_time));
        self.run_steps().await?;
        self.flush().await
    }

    /// Inserts the rows, and ends the statement.
    pub(super) async fn insert_copied(&mut self, data: Arc<Data>) -> Result<Option<Ending>> {
        let Receiving { copy, origin, .. } =
            self.receiving.take().ok_or_else(|| Error::internal("data has no COPY"))?;
        let (CopyIn { mut execution, table, layout }, scope) = (*copy, self.scope()?);
        execution.insert_all(Box::new(Reader::new(table, layout, data)));
        execution.next(&mut self.runtime(&scope)?.0).await.map_err(too_much)?;
        self.leave(scope);
        let tag = Tag::Counted("COPY", execution.changed());
        if origin == (Origin::Query { is_last: true }) {
            return self.end_batch(Some(tag)).await;
        }
        self.output.complete(tag);
        if self.state.block == Block::None {
            self.state.block = Block::Implicit;
        }
        Ok(None)
    }
}

fn too_much(error: Error) -> Error {
    if error.state != sql_types::SqlState::OUT_OF_MEMORY {
        return error;
    }
    error.with_hint("Load the rows in several transactions, or raise --memory-bytes of kv-sql.")
}
