//! Moves counters past what a survey has found. They never move back, so a step that is repeated does no harm.

use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{Catalog, Enum, Object, Table, keys};
use sql_types::{Budget, Label, Oid, Result, SqlState};

use super::{Margin, Survey, TRIES};
use crate::database::counters::{IDS, ROW_IDS};
use crate::database::{Database, Series, encode_number, number_in};
use crate::mutant::{Mutant, planted};
use crate::{Condition, Span, Write, conflict};

/// The memory for one transaction that changes descriptors, in bytes.
const MEMORY: usize = 64 << 20;

impl Database {
    /// Moves all counters past the survey's values, and then by a margin if there is one.
    pub(super) async fn mend(&self, survey: &Survey, margin: Option<Margin>) -> Result<()> {
        let margin = margin.filter(|_| !planted(Mutant::RepairHasNoMargin));
        self.raise(keys::IDS.into(), IDS, survey.highest_id, &[], margin).await?;
        self.raise(keys::ROW_IDS.into(), ROW_IDS, survey.highest_row_id, &[], margin).await?;
        let mut descriptors = Vec::new();
        let objects = Vec::from_iter(survey.catalog.objects());
        for object in objects {
            match object {
                Object::Sequence(sequence) if !sequence.cycle => {
                    let usage = survey.sequences.get(&sequence.id);
                    let limits = usage.map_or(&[][..], |usage| &usage.limits[..]);
                    let furthest = usage.and_then(|usage| usage.furthest);
                    self.raise(
                        keys::sequence(sequence.storage),
                        Series::of(sequence),
                        furthest,
                        limits,
                        margin,
                    )
                    .await?;
                }
                Object::Table(table) if margin.is_some() || survey.columns.contains_key(&table.id) => {
                    descriptors.push(table.id);
                }
                Object::Enum(ty) if survey.labels.contains_key(&ty.id) => descriptors.push(ty.id),
                _ => {}
            }
        }
        let (mut rest, mut tries) = (&descriptors[..], 0);
        while !rest.is_empty() {
            match self.mend_descriptors(rest, survey, margin.is_some()).await {
                Ok(count) => (rest, tries) = (&rest[count..], 0),
                Err(error) if tries < TRIES && is_repeatable(error.state) => tries += 1,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    async fn raise(
        &self,
        key: Bytes,
        series: Series,
        found: Option<i64>,
        limits: &[i64],
        margin: Option<Margin>,
    ) -> Result<()> {
        if found.is_none() && margin.is_none() {
            return Ok(());
        }
        for _ in 0..TRIES {
            let read = self.store().get(key.clone(), None).await?;
            let stored = number_in(&read)?;
            let mut last = found.map_or(stored, |found| series.pass(stored, found));
            if let Some(margin) = margin.filter(|margin| margin.is_due(read.written)) {
                last = margin.after(series, last, limits);
            }
            if last == stored {
                return Ok(());
            }
            let conditions = vec![Condition::Unchanged(Span::key(key.clone()), read.moment.timestamp)];
            let changes = vec![(key.clone(), last.map(encode_number))];
            // The next try sees what has become of it.
            self.store().write(Write::freeing_space(conditions, changes)).await?;
        }
        Err(conflict())
    }

    /// Mends as many of these tables and enums as fit into one write, and returns their number. Any schema change may
    /// have written a descriptor since the repair began, so a table jumps each time.
    async fn mend_descriptors(&self, ids: &[Oid], survey: &Survey, jumps: bool) -> Result<usize> {
        self.await_large_commit().await?;
        let (limits, mut transaction) = (self.limits(), self.begin(&Budget::new(MEMORY)));
        transaction.confirm().await?;
        let (mut count, mut bytes) = (0, 0);
        while let Some(&id) =
            ids.get(count).filter(|_| count < (limits.operations / 2).max(1) && bytes < limits.value_bytes)
        {
            if let Some(object) = mended(transaction.catalog(), id, survey, jumps) {
                bytes += object.encode()?.len();
                transaction.put_object(object)?;
            }
            count += 1;
        }
        transaction.commit().await.map(|()| count)
    }

    /// Does all that `kv_repair` does, with a survey of a snapshot.
    pub(crate) async fn mend_and_discard(&self, survey: &Survey) -> Result<()> {
        self.mend(survey, None).await?;
        self.discard_blocks().await;
        for orphans in survey.orphans.chunks(self.limits().operations) {
            let job = |&(table, storage): &(Oid, Oid)| {
                (keys::job(&keys::storage_prefix(table, storage)), Some(Bytes::new()))
            };
            self.store().commit(Write::freeing_space(Vec::new(), orphans.iter().map(job).collect())).await?;
        }
        Ok(())
    }
}

fn is_repeatable(state: SqlState) -> bool {
    state.is_conflict() || state == SqlState::TRANSACTION_RESOLUTION_UNKNOWN
}

/// Returns the new descriptor of a table or an enum, if it needs one.
fn mended(catalog: &Catalog, id: Oid, survey: &Survey, jumps: bool) -> Option<Object> {
    let old = catalog.object(id)?;
    let new = match old {
        Object::Table(table) => {
            let unused = survey.columns.get(&id).map_or(0, |highest| highest.saturating_add(1));
            let next = table.next_column.max(unused);
            let next_column = if jumps { Margin::next_column(next) } else { next };
            Object::Table(Arc::new(Table { next_column, ..Table::clone(table) }))
        }
        // A placeholder keeps the rows readable, and keeps a new label from taking their place in the order.
        Object::Enum(ty) => {
            let mut ty = Enum::clone(ty);
            for order in survey.labels.get(&id)?.iter().copied().map(f64::from_bits) {
                if let Err(at) = ty.labels.binary_search_by(|label| label.order.total_cmp(&order)) {
                    ty.labels.insert(at, Arc::new(Label { name: format!("lost_{order}"), order }));
                }
            }
            Object::Enum(Arc::new(ty))
        }
        _ => return None,
    };
    (new != *old).then_some(new)
}
