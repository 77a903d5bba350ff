//! Streams the data of a large `COPY` into an empty table, as a [`Load`].

use std::mem::replace;
use std::sync::{Arc, Mutex};

use sql_catalog::OnCommit;
use sql_exec::RowSource;
use sql_spill::Tape;
use sql_txn::{Load, conflict};
use sql_types::{Context, Oid, Result, Value};

use super::Session;
use super::copy_in::Receiving;
use super::step::{Copied, is_interrupt};
use crate::client::interruptible;
use crate::copy::{Data, Reader};
use crate::lock;
use crate::sequences::SequenceValues;
use crate::statement::Planned;

/// A load begins, and then goes on, once there are this many bytes of data for each change that one write may have.
const BYTES_PER_CHANGE: usize = 100;

pub(super) enum Loading {
    Undecided,
    /// The data stays in the gateway.
    Declined,
    Running(Box<Running>),
    Ended,
}

pub(super) struct Running {
    load: Load,
    insert: Arc<Planned>,
    reader: Arc<Mutex<Reader>>,
    rows: u64,
}

/// A load that has all its rows, and what it has done to the session.
pub(super) struct Loaded {
    load: Arc<Load>,
    rows: u64,
    sequences: SequenceValues,
    random: u64,
}

/// The next rows of a reader.
struct Batch {
    reader: Arc<Mutex<Reader>>,
    rows: usize,
}

impl RowSource for Batch {
    fn next(&mut self, context: Context<'_>) -> Result<Option<Vec<Value>>> {
        let Some(rows) = self.rows.checked_sub(1) else { return Ok(None) };
        self.rows = rows;
        lock(&self.reader).next(context)
    }
}

impl Session {
    /// Once enough data has arrived, moves it to the store if the table allows that, and otherwise sets it aside.
    pub(super) async fn load(&mut self, receiving: &mut Receiving, is_last: bool) -> Result<()> {
        let mut least = self.gateway.database.limits().operations * BYTES_PER_CHANGE;
        if let Loading::Running(running) = &receiving.loading {
            // The reader starts a long row again each time, so the amount has to double.
            least = least.max(lock(&running.reader).unread_bytes());
        }
        if !is_last && receiving.data.size() < least {
            return Ok(());
        }
        let client = self.identity.client.clone();
        if let Loading::Undecided = receiving.loading {
            receiving.loading = match interruptible(&*client, self.begin_load(receiving)).await {
                Err(error) if !is_interrupt(&error) => Loading::Declined,
                loading => loading?,
            };
        }
        let Loading::Running(running) = &mut receiving.loading else {
            return receiving.pieces.push(receiving.data.take());
        };
        let data = replace(&mut receiving.data, Data::new(&self.identity.budget));
        lock(&running.reader).extend(&data, is_last, &self.identity.budget)?;
        // A replay would only meet the same conflict again.
        interruptible(&*client, self.load_rows(running)).await.inspect_err(|error| {
            if error.state.is_conflict() {
                self.log.abandon();
            }
        })
    }

    async fn begin_load(&mut self, Receiving { copy, .. }: &Receiving) -> Result<Loading> {
        let table = self.transaction()?.catalog().table(copy.table)?.clone();
        if self.log.is_abandoned() || table.on_commit == OnCommit::DeleteRows {
            return Ok(Loading::Declined);
        }
        let mark = self.transaction()?.mark();
        let Some(load) = self.transaction()?.begin_load(&table).await? else { return Ok(Loading::Declined) };
        let insert = self.plan_text(&copy.text, &copy.types);
        if insert.is_err() {
            self.transaction()?.roll_back_to(mark);
        }
        let reader = Arc::new(Mutex::new(copy.reader.clone()));
        Ok(Loading::Running(Box::new(Running { load, insert: insert?, reader, rows: 0 })))
    }

    async fn load_rows(&mut self, running: &mut Running) -> Result<()> {
        let rows = self.gateway.database.limits().operations / 2;
        loop {
            let (scope, mark) = (self.scope()?, self.transaction()?.begin_batch(&running.load).await?);
            let mut execution = self.new_execution(&running.insert, Vec::new(), &scope)?;
            execution.insert_all(Box::new(Batch { reader: running.reader.clone(), rows }));
            execution.next(&mut self.runtime(&scope)?.0).await?;
            self.leave(scope);
            self.transaction()?.end_batch(&mut running.load, mark).await?;
            running.rows += execution.changed();
            if execution.changed() < rows as u64 {
                return Ok(());
            }
        }
    }

    /// Returns all rows, once the client has sent the last.
    pub(super) async fn end_data(&mut self, receiving: &mut Receiving) -> Result<Copied> {
        if let Loading::Running(_) = receiving.loading {
            self.load(receiving, true).await?;
        }
        let Loading::Running(running) = replace(&mut receiving.loading, Loading::Ended) else {
            receiving.pieces.push(receiving.data.take())?;
            let pieces = replace(&mut receiving.pieces, Tape::new(self.identity.workspace()));
            return self.log.keep(pieces).map(Copied::InGateway);
        };
        let (sequences, random) = (self.state.sequences.clone(), lock(&self.identity.inputs).position());
        Ok(Copied::InStore(Arc::new(Loaded {
            load: Arc::new(running.load),
            rows: running.rows,
            sequences,
            random,
        })))
    }

    /// Gives a table the rows of a load, and returns their number.
    pub(super) async fn adopt(&mut self, table: Oid, loaded: &Loaded) -> Result<u64> {
        let scope = self.scope()?;
        if table != loaded.load.table().id
            || !sql_schema::adopt_load(&loaded.load, &mut self.runtime(&scope)?.0).await?
        {
            self.log.abandon();
            return Err(conflict()
                .with_detail("Another transaction has changed the table during COPY, or added rows."));
        }
        self.state.sequences.clone_from(&loaded.sequences);
        lock(&self.identity.inputs).skip_to(loaded.random);
        Ok(loaded.rows)
    }
}
