//! What a transaction does with the [temporary objects](crate::Temporaries) of its session.

use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{Catalog, Object, keys, session_record};
use sql_types::{Error, Oid, Result, SqlState};

use super::Transaction;
use super::schema::memory_of;
use crate::database::{Revision, Stamp};
use crate::mutant::{Mutant, planted};
use crate::{Span, Temporaries, conflict};

/// What a try knows of the temporary objects.
pub(super) struct Temporary {
    pub stamp: Stamp,
    /// Whether its results hold only if the session's record is that of the stamp.
    needs_record: bool,
    has_read_record: bool,
    /// Whether the objects are known to fit the stored ones.
    is_adapted: bool,
}

impl Temporary {
    pub fn new(stamp: Stamp) -> Self {
        Self { needs_record: stamp.is_doubtful, has_read_record: false, is_adapted: false, stamp }
    }

    /// Notes that the read of the record no longer counts.
    pub fn forget_record(&mut self) {
        self.has_read_record = false;
    }
}

/// A revision whose commit is under way. If this is dropped, as when a job is canceled, the outcome is unknown.
pub(super) struct PendingRevision {
    temporaries: Temporaries,
    revision: Option<Revision>,
}

impl Drop for PendingRevision {
    fn drop(&mut self) {
        self.revision.take().into_iter().for_each(|revision| self.temporaries.doubt(revision));
    }
}

impl Transaction {
    /// Notes that it reads or writes a key, which may belong to a temporary table.
    pub(super) fn note_use(&mut self, key: &[u8]) {
        if let Some(temporary) = &mut self.this.temporary
            && temporary.stamp.catalog.is_some()
            && keys::table_of(key).is_some_and(|table| self.this.base.is_temporary(table))
        {
            temporary.needs_record = true;
        }
    }

    /// Returns whether [`Transaction::read_record`] has anything to do.
    pub(super) fn lacks_record(&self) -> bool {
        self.this
            .temporary
            .as_ref()
            .is_some_and(|temporary| temporary.needs_record && !temporary.has_read_record)
    }

    /// Fails with a conflict unless the temporary objects that it has begun with are those of its snapshot.
    pub(super) async fn read_record(&mut self) -> Result<()> {
        let Some(key) = self.this.temporary.as_ref().map(|temporary| temporary.stamp.record(&self.database))
        else {
            return Ok(());
        };
        let value = self.get_at(key.clone(), self.this.snapshot).await?;
        if !planted(Mutant::TemporaryWriteIsNotTested) {
            self.this.reads.add(Span::key(key));
        }
        if let (Some(temporaries), Some(temporary)) = (&self.temporaries, &mut self.this.temporary) {
            if !planted(Mutant::TemporaryRecordIsNotRead)
                && !temporaries.confirm(&temporary.stamp, value.as_ref())
            {
                return Err(conflict());
            }
            temporary.has_read_record = true;
        }
        Ok(())
    }

    /// Adds the records for its changes of temporary objects to its writes. Returns the new revision, if it has any changes.
    pub(super) fn record_temporaries(&mut self) -> Result<Option<PendingRevision>> {
        let changed = self.changed_ids(true);
        if changed.is_empty() {
            return Ok(None);
        }
        let (Some(temporaries), Some(temporary)) = (self.temporaries.clone(), &mut self.this.temporary)
        else {
            return Err(Error::internal("a temporary object has no session"));
        };
        temporary.needs_record = true;
        let (record, mut bytes) = (temporary.stamp.record(&self.database), temporary.stamp.bytes);
        for id in changed {
            let [old, new] = [&self.this.base, self.catalog()].map(|catalog| catalog.object(id).cloned());
            let size = |object: &Option<Object>| {
                object.as_ref().map_or(Ok(0), |object| object.encode().map(|value| memory_of(&value)))
            };
            bytes = bytes.saturating_sub(size(&old)?) + size(&new)?;
            match (old, new) {
                (None, Some(Object::Table(_))) => {
                    self.set(keys::temporary_table(&record, id), Some(Bytes::new()))?
                }
                (Some(Object::Table(_)), None) => self.delete(keys::temporary_table(&record, id))?,
                _ => {}
            }
        }
        let (catalog, started) = (part_of(self.catalog()), self.started_sequences(true));
        let bytes = if catalog.is_some() { bytes } else { 0 };
        let number = temporaries.prepare(bytes)?;
        self.set(record, Some(session_record(number))).inspect_err(|_| temporaries.abandon())?;
        Ok(Some(PendingRevision {
            temporaries,
            revision: Some(Revision { number, catalog, bytes, started }),
        }))
    }

    /// Tells the session what has become of the commit of a revision.
    pub(super) fn settle_revision(&self, mut pending: PendingRevision, result: &Result<()>) {
        let (Some(revision), temporaries) = (pending.revision.take(), &pending.temporaries) else { return };
        let version = self.this.base.version();
        // The revision may depend on stored objects of the same commit, which the next transaction then has to see.
        let is_cached = |cached: Arc<Catalog>| cached.version() > version && cached.lock().is_none();
        match result {
            Ok(()) if !self.changes_schema() || is_cached(self.database.latest_catalog()) => {
                temporaries.publish(revision);
            }
            Err(error)
                if error.state != SqlState::TRANSACTION_RESOLUTION_UNKNOWN
                    || planted(Mutant::UnknownTemporaryChangeIsForgotten) =>
            {
                temporaries.abandon();
            }
            _ => temporaries.doubt(revision),
        }
    }

    /// Returns the temporary objects with the stored ones that they depend on, if another transaction has changed any of
    /// those. Pass what is to become of them to [`Transaction::adapt_temporaries`], before anything uses them.
    pub fn outdated_temporaries(&mut self) -> Option<Arc<Catalog>> {
        let temporary = self.this.temporary.as_mut().filter(|temporary| !temporary.is_adapted)?;
        let outdated = temporary.stamp.catalog.clone().filter(|part| !self.this.base.upholds(part));
        temporary.is_adapted = outdated.is_none();
        outdated
    }

    /// Takes the temporary objects of a catalog. That follows from what others have committed, so no rollback undoes it.
    pub fn adapt_temporaries(&mut self, adapted: &Catalog) {
        self.this.base = self.this.base.clone().with_temporaries_of(adapted);
        if let (Some(temporaries), Some(temporary)) = (&self.temporaries, &mut self.this.temporary) {
            (temporary.stamp.catalog, temporary.is_adapted) = (part_of(&self.this.base), true);
            temporaries.adapt(temporary.stamp.catalog.clone());
        }
    }

    /// Returns the session's temporary objects if a sequence is among them.
    pub(super) fn keeper_of(&self, sequence: Oid) -> Option<Temporaries> {
        self.temporaries.as_ref().filter(|_| self.this.base.is_temporary(sequence)).cloned()
    }
}

fn part_of(catalog: &Catalog) -> Option<Arc<Catalog>> {
    catalog.temporary_schema().map(|_| Arc::new(catalog.temporary_part()))
}
