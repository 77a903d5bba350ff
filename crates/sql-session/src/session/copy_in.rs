//! Receives the data of `COPY FROM`.
//!
//! The other steps wait meanwhile. The data then becomes one step, which a replay can run again. It stays in the
//! gateway, unless there is much of it and the table is empty: see [`load`](super::load).

use bytes::Bytes;
use sql_exec::Execution;
use sql_spill::Tape;
use sql_types::{Error, Oid, Result, Type, error};
use sql_wire::{Kind, Request};

use super::load::Loading;
use super::step::{Action, Copied, Step};
use super::{Block, Ending, Session};
use crate::copy::{Data, Pieces, Reader};
use crate::portal::Tag;

/// A `COPY FROM` that only lacks its data.
pub(crate) struct CopyIn {
    pub execution: Execution,
    /// The `INSERT` that it runs as, and the types of its parameters.
    pub text: String,
    pub types: Vec<Type>,
    pub table: Oid,
    pub reader: Reader,
}

/// What has sent the statement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Query { is_last: bool },
    Execute,
}

pub(super) struct Receiving {
    pub copy: Box<CopyIn>,
    origin: Origin,
    /// What has not been read yet.
    pub data: Data,
    /// The data before that, if there is no load.
    pub pieces: Tape<Bytes>,
    pub loading: Loading,
}

impl Session {
    pub(super) fn begin_receiving(&mut self, copy: Box<CopyIn>, origin: Origin) {
        let (data, pieces) = (Data::new(&self.identity.budget), Tape::new(self.identity.workspace()));
        self.receiving =
            Some(Box::new(Receiving { copy, origin, data, pieces, loading: Loading::Undecided }));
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
        let Some(mut receiving) = self.receiving.take() else { return Ok(()) };
        let data = match message {
            Ok(Request::CopyData(body)) => match receiving.data.append(&body) {
                Ok(()) => self.load(&mut receiving, false).await.err().map(Err),
                Err(error) => Some(Err(error)),
            },
            // Libraries send these after any statement.
            Ok(request) if matches!(request.kind(), Kind::Flush | Kind::Sync) => None,
            Ok(Request::CopyDone) => Some(self.end_data(&mut receiving).await),
            Ok(Request::CopyFail(reason)) => Some(Err(error!(
                QUERY_CANCELED,
                "COPY from stdin failed: {}",
                String::from_utf8_lossy(&reason)
            ))),
            Ok(request) => {
                let kind = u8::from(request.kind());
                return Err(error!(
                    PROTOCOL_VIOLATION,
                    "unexpected message type {kind:#04X} during COPY from stdin"
                ));
            }
            Err(error) => Some(Err(error)),
        };
        let is_simple = self.receiving.insert(receiving).origin != Origin::Execute;
        let Some(data) = data else { return Ok(()) };
        self.queue.push_front(Step::new(Action::Copy { data, is_simple }, self.statement_time));
        self.run_steps().await?;
        self.flush().await
    }

    /// Inserts the rows, and ends the statement.
    pub(super) async fn insert_copied(&mut self, copied: Copied) -> Result<Option<Ending>> {
        self.lift_default_timeout();
        let Receiving { copy, origin, loading, .. } =
            *self.receiving.take().ok_or_else(|| Error::internal("data has no COPY"))?;
        let count = match copied {
            Copied::InGateway(pieces) => {
                let (CopyIn { mut execution, reader, .. }, scope) = (*copy, self.scope()?);
                execution.insert_all(Box::new(Pieces::new(reader, pieces, &self.identity.budget)));
                execution.next(&mut self.runtime(&scope)?.0).await?;
                self.leave(scope);
                execution.changed()
            }
            // Only a later snapshot has the rows.
            Copied::InStore(_) if matches!(loading, Loading::Ended) => return Err(sql_txn::conflict()),
            Copied::InStore(loaded) => self.adopt(copy.table, &loaded).await?,
        };
        let tag = Tag::Counted("COPY", count);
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
