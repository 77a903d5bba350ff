//! Statements that have their parameters, and may have returned some of their rows. Cursors are portals too.

use std::sync::Arc;

use sql_exec::Execution;
use sql_spill::{Position, Tape, Workspace};
use sql_types::{Oid, Reservation, Result, Type, Value};
use sql_wire::{Column, Formats};

use crate::cursor_memory::CursorMemory;
use crate::scope::Identity;
use crate::statement::Command;

/// Rows that no longer depend on a transaction.
pub(crate) struct Rows {
    pub rows: Tape<Vec<Value>>,
    /// The memory of the cursor that the rows belong to, which may have [several copies](Portal::copy_if_held).
    _cursor_memory: Option<CursorMemory>,
}

impl Rows {
    pub fn new(workspace: Workspace) -> Self {
        Self { rows: Tape::new(workspace), _cursor_memory: None }
    }

    /// Counts the rows of a cursor as idle for as long as they exist, or fails with `53200`.
    pub fn hold(self, mut memory: CursorMemory, session: &Identity) -> Result<Self> {
        memory.suspend(session)?;
        Ok(Self { _cursor_memory: Some(memory), ..self })
    }
}

/// Where the next rows come from.
pub(crate) enum Source {
    Running(Box<Execution>),
    /// Rows, and the position of the next one.
    Stored(Arc<Rows>, Position),
    Exhausted,
}

/// How far a portal has come.
pub(crate) enum Progress {
    /// It has not started. These are the values of the parameters, and their types if it is no query.
    Waiting(Command, Vec<Value>, Vec<Type>),
    /// It returns rows, and then this tag.
    Returning(Source, Tag),
    /// It is a `FETCH` that may take this many more rows from a cursor.
    Fetching(String, u64),
    /// It cannot run: it is running or has failed, or it has ended and returns no rows.
    Spent,
}

/// What a statement reports when it ends.
#[derive(Clone)]
pub(crate) enum Tag {
    /// Words, which the number of rows follows.
    Counted(&'static str, u64),
    Plain(std::borrow::Cow<'static, str>),
}

impl From<&'static str> for Tag {
    fn from(words: &'static str) -> Self {
        Self::Plain(words.into())
    }
}

impl std::fmt::Display for Tag {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Counted(words, rows) => write!(formatter, "{words} {rows}"),
            Self::Plain(words) => formatter.write_str(words),
        }
    }
}

/// When a portal ends at the latest.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lifetime {
    Transaction,
    /// It was declared `WITH HOLD`, and outlives its transaction if that commits.
    UntilCommit,
    /// It has outlived its transaction.
    Session,
}

/// What has happened to a portal since the last checkpoint.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Age {
    /// It was opened, which a replay does again.
    New,
    /// Nothing.
    Old,
    /// It has run, which cannot be undone.
    Advanced,
}

pub(crate) struct Portal {
    pub age: Age,
    pub progress: Progress,
    pub columns: Option<Arc<[Column]>>,
    pub formats: Formats,
    pub lifetime: Lifetime,
    /// The number of savepoints when it was made, without those that have been released.
    pub depth: usize,
    /// The number of rows that it has returned or skipped.
    pub position: u64,
    /// Whether it has looked for a row after the last one.
    pub is_past_end: bool,
    /// Whether it was declared `NO SCROLL`, or is no cursor.
    pub forbids_scrolling: bool,
    /// The tables that it reads as a cursor, whose definitions must stay as they are meanwhile.
    pub tables: Vec<Oid>,
    /// The memory of its plan and parameters.
    pub memory: Arc<Reservation>,
    /// The memory of its rows, if it returns them in several parts.
    pub cursor_memory: Option<CursorMemory>,
}

impl Portal {
    pub fn new(progress: Progress, columns: Option<Arc<[Column]>>, memory: Reservation) -> Box<Self> {
        Box::new(Self {
            age: Age::New,
            progress,
            columns,
            formats: Formats::TEXT,
            lifetime: Lifetime::Transaction,
            depth: 0,
            position: 0,
            is_past_end: false,
            forbids_scrolling: true,
            tables: Vec::new(),
            memory: Arc::new(memory),
            cursor_memory: None,
        })
    }

    /// Notes that it runs.
    pub fn touch(&mut self) {
        if self.age == Age::Old {
            self.age = Age::Advanced;
        }
    }

    /// Returns whether it has a plan that no snapshot has confirmed yet.
    pub fn lacks_snapshot(&self) -> bool {
        match &self.progress {
            Progress::Waiting(command, ..) => matches!(command, Command::Query(_)),
            Progress::Returning(Source::Running(execution), _) => execution.lacks_snapshot(),
            _ => false,
        }
    }

    /// Notes that it now waits for its client. If it holds too much memory for that, it fails and releases the memory.
    pub fn suspend(&mut self, session: &Identity) -> Result<()> {
        let Some(memory) = &mut self.cursor_memory else { return Ok(()) };
        memory.suspend(session).inspect_err(|_| self.progress = Progress::Spent)
    }

    /// Returns a copy of a cursor that has outlived its transaction, which shares the rows.
    pub fn copy_if_held(&self) -> Option<Box<Self>> {
        let progress = match &self.progress {
            _ if self.lifetime != Lifetime::Session => return None,
            Progress::Returning(Source::Stored(rows, next), tag) => {
                Progress::Returning(Source::Stored(rows.clone(), next.clone()), tag.clone())
            }
            Progress::Returning(_, tag) => Progress::Returning(Source::Exhausted, tag.clone()),
            _ => Progress::Spent,
        };
        let (columns, formats, memory) = (self.columns.clone(), self.formats.clone(), self.memory.clone());
        Some(Box::new(Self {
            progress,
            columns,
            formats,
            memory,
            tables: Vec::new(),
            cursor_memory: None,
            ..*self
        }))
    }
}
