//! Streams the data of a large `COPY` into an empty table, as a [`Load`].

use std::mem::replace;
use std::sync::{Arc, Mutex};

use futures_util::future::try_join;
use sql_catalog::OnCommit;
use sql_exec::{RowSource, duplicate_key};
use sql_spill::Tape;
use sql_txn::{Bulk, Load, conflict};
use sql_types::{Context, Oid, Result, Value};

use super::Session;
use super::copy_in::Receiving;
use super::step::{Copied, is_interrupt};
use crate::client::interruptible;
use crate::copy::{Data, Reader};
use crate::lock;
use crate::sequences::SequenceValues;
use crate::statement::Planned;

/// A load begins once there are this many bytes of data for each change that one write may have.
const BYTES_PER_CHANGE: usize = 100;
/// It then goes on with this many times as much. Its writes pause while it waits for data.
const LATER_FACTOR: usize = 3;
/// That takes at most this fraction of the memory.
const MEMORY_SHARE: usize = 16;

pub(super) enum Loading {
    Undecided,
    /// The data stays in the gateway.
    Declined,
    Running(Box<Running>),
    Ended,
}

pub(super) struct Running {
    table: Oid,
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
            least = (least * LATER_FACTOR)
                .min(self.identity.budget.limit() / MEMORY_SHARE)
                .max(lock(&running.reader).unread_bytes());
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
        interruptible(&*client, self.load_rows(running, is_last)).await.inspect_err(|error| {
            if error.state.is_conflict() {
                self.log.abandon();
            }
        })
    }

    async fn begin_load(&mut self, Receiving { copy, .. }: &Receiving) -> Result<Loading> {
        let table = self.transaction()?.catalog().table(copy.table)?.clone();
        if !self.may_start_over() || table.on_commit == OnCommit::DeleteRows {
            return Ok(Loading::Declined);
        }
        let mark = self.transaction()?.mark();
        if !self.transaction()?.begin_load(&table).await? {
            return Ok(Loading::Declined);
        }
        let insert = self.plan_text(&copy.text, &copy.types);
        if insert.is_err() {
            self.transaction()?.roll_back_to(mark);
        }
        let reader = Arc::new(Mutex::new(copy.reader.clone()));
        Ok(Loading::Running(Box::new(Running { table: table.id, insert: insert?, reader, rows: 0 })))
    }

    /// Reads the rows that have arrived, while the rows before them are written.
    async fn load_rows(&mut self, running: &mut Running, is_last: bool) -> Result<()> {
        loop {
            let (scope, bulk) = (self.scope()?, self.transaction()?.loading()?);
            let ((rows, _), sending) = (bulk.step(), bulk.send());
            let mut execution = self.new_execution(&running.insert, Vec::new(), &scope)?;
            execution.insert_all(Box::new(Batch { reader: running.reader.clone(), rows }));
            try_join(sending, execution.next(&mut self.runtime(&scope)?.0)).await?;
            self.leave(scope);
            running.rows += execution.changed();
            self.merge_while(running.table, Bulk::is_crowded).await?;
            if execution.changed() < rows as u64 {
                return self.merge_while(running.table, |bulk| is_last && !bulk.is_written()).await;
            }
        }
    }

    async fn merge_while(&mut self, table: Oid, goes_on: impl Fn(&Bulk) -> bool) -> Result<()> {
        while goes_on(self.transaction()?.loading()?) {
            if let Some(key) = self.transaction()?.loading()?.merge().await? {
                let scope = self.scope()?;
                return Err(duplicate_key(self.transaction()?.catalog().table(table)?, &key, &scope)?);
            }
        }
        Ok(())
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
            load: Arc::new(self.transaction()?.end_load()?),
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
