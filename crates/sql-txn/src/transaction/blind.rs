//! Writes keys to storage that nobody else can see. That takes no locks and no reads, and a repetition does no harm.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use sql_spill::Workspace;
use sql_types::{Error, Result, SqlState};

use super::large_rows::changes_of_row;
use crate::mutant::{Mutant, planted};
use crate::{Change, Condition, Database, Limits, Owner, Store, Write, conflict};

/// How often a write of unknown outcome is sent.
const TRIES: u32 = 8;
/// The most changes in one write. Larger writes would hold up those of other clients.
const WRITE_CHANGES: usize = 2_000;
/// How many writes are under way at once.
const AT_ONCE: usize = 4;

/// Rows or index entries, divided into writes.
#[derive(Default)]
pub(super) struct Batches {
    pub writes: Vec<Vec<Change>>,
    /// The size of the last write.
    bytes: usize,
}

impl Batches {
    pub fn add(&mut self, key: Bytes, value: Bytes, limits: &Limits) -> Result<()> {
        if value.len() <= limits.value_bytes {
            self.push((key, Some(value)), limits);
        } else {
            changes_of_row((key, Some(value)), &[], *limits)?
                .into_iter()
                .for_each(|part| self.push(part, limits));
        }
        Ok(())
    }

    fn push(&mut self, change: Change, limits: &Limits) {
        let size = change.0.len() + change.1.as_ref().map_or(0, Bytes::len);
        self.bytes += size;
        match self.writes.last_mut() {
            Some(last)
                if last.len() < WRITE_CHANGES.min(limits.operations) && self.bytes <= limits.value_bytes =>
            {
                last.push(change);
            }
            _ => {
                self.writes.push(vec![change]);
                self.bytes = size;
            }
        }
    }
}

/// Makes several writes at a time, while the record of their load exists.
pub(super) async fn write_all(
    writes: Vec<Vec<Change>>,
    record: &Bytes,
    database: &Database,
    workspace: &Workspace,
) -> Result<()> {
    let write = |changes: Vec<Change>| async move {
        while let Some(owner) = write_blindly(database.store(), record, &changes).await? {
            database.await_owner(&owner, workspace).await?;
        }
        workspace.note_progress();
        Ok(())
    };
    stream::iter(writes).map(Ok::<_, Error>).try_for_each_concurrent(AT_ONCE, write).await
}

/// Makes one write while the record of its load exists. Returns the transaction whose lock is in the way, if one is.
pub(super) async fn write_blindly(
    store: &dyn Store,
    record: &Bytes,
    changes: &[Change],
) -> Result<Option<Owner>> {
    for tried in 1..=TRIES {
        let is_tested = tried < TRIES || !planted(Mutant::RejectedLoadGoesOn);
        let conditions = Vec::from_iter(is_tested.then(|| Condition::Exists(record.clone())));
        match store.try_commit(Write { conditions, changes: changes.to_vec(), ..Write::default() }).await {
            Err(error)
                if matches!(
                    error.state,
                    SqlState::TRANSACTION_RESOLUTION_UNKNOWN | SqlState::SERIALIZATION_FAILURE
                ) => {}
            result => return result.map(Result::err),
        }
    }
    Err(conflict().with_detail("The gateway has lost touch with the cluster while it filled a table."))
}
