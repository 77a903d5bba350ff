//! Keeps counters from handing out a value twice after their data has come from another cluster.
//!
//! A restore or an import turns all counters back. A forced recovery may also keep rows that are newer than the counters
//! and the catalog. So before the first value is drawn from data that is new to a cluster, a gateway [surveys](survey)
//! what is stored, and [moves the counters](mend) past it. Two keys record that:
//!
//! | key | value |
//! |---|---|
//! | [`keys::REPAIR`] | whether the data is known to have moved (1 byte), and the id of the cluster in which the repair began |
//! | [`keys::REPAIRED`] | once it has ended, the timestamp of the first key. An import changes that timestamp |
//!
//! Any number of gateways may work on the same repair, and any may be interrupted.

mod margin;
mod mend;
mod report;
mod survey;

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;

use bytes::Bytes;
use futures_util::lock::Mutex as AsyncMutex;
use sql_catalog::keys;
use sql_types::Result;

use super::{Database, encode_number};
use crate::mutant::{Mutant, planted};
use crate::{Condition, Span, Write, conflict};
use margin::Margin;
pub use report::Findings;
pub(crate) use survey::Survey;

/// How often a gateway tries a write while others get there first.
const TRIES: u32 = 32;
/// How many versions of the catalog are skipped. The keys of a lost large commit are named after its version.
const LOST_VERSIONS: u64 = 1 << 20;

/// Whether a gateway may use the counters.
#[derive(Default)]
pub(super) struct Gate {
    is_open: AtomicBool,
    /// Lets one session do the work for all.
    turn: AsyncMutex<()>,
}

impl Database {
    /// Returns once no counter can repeat a value that is stored. The first call for data that is new to its cluster
    /// reads some tables whole, and waits for a large commit. [`Database::maintain`] must be running for that.
    pub async fn secure_counters(&self) -> Result<()> {
        let Gate { is_open, turn } = &self.0.gate;
        if !is_open.load(SeqCst) {
            let _turn = turn.lock().await;
            if !is_open.load(SeqCst) {
                // The box keeps this rare case from making the future of every insert larger.
                Box::pin(self.complete_repair()).await?;
                is_open.store(true, SeqCst);
            }
        }
        Ok(())
    }

    async fn complete_repair(&self) -> Result<()> {
        let (store, cluster) = (self.store(), self.store().cluster().await?);
        for _ in 0..TRIES {
            let version = self.catalogs().probe().await?.version;
            let begun = store.get(keys::REPAIR.into(), None).await?;
            let ended = store.get(keys::REPAIRED.into(), Some(begun.moment.timestamp)).await?.value;
            let record = begun.value.as_ref().and_then(|value| value.split_first()).zip(begun.written);
            let own = record
                .filter(|((_, id), _)| *id == cluster.as_bytes() || planted(Mutant::NewClusterIsNotNoticed));
            let (condition, changes) = match (own, ended) {
                (Some((_, began)), Some(ended))
                    if ended == encode_number(began.cast_signed()) || planted(Mutant::ImportIsNotNoticed) =>
                {
                    return Ok(());
                }
                (Some(((has_moved, _), began)), None) => {
                    self.repair((*has_moved != 0).then(|| Margin::new(&cluster, began))).await?;
                    let end = (keys::REPAIRED.into(), Some(encode_number(began.cast_signed())));
                    (Condition::Is(keys::REPAIR.into(), begun.value.clone()), vec![end])
                }
                _ => {
                    // Version 0.2.0 kept no record. Its barrier reached each version first, but starts anew in a new cluster.
                    let has_moved = record.is_some() || begun.moment.barrier < version;
                    let value = Bytes::from([&[u8::from(has_moved)], cluster.as_bytes()].concat());
                    let changes = vec![(keys::REPAIR.into(), Some(value)), (keys::REPAIRED.into(), None)];
                    (Condition::Unchanged(Span::key(keys::REPAIR.into()), begun.moment.timestamp), changes)
                }
            };
            // `TRUNCATE` needs new ids, also on a full disk. The next try sees what has become of this write.
            store.write(Write::freeing_space(vec![condition], changes)).await?;
        }
        Err(conflict())
    }

    async fn repair(&self, margin: Option<Margin>) -> Result<()> {
        // A large commit may have rows that it has not applied yet.
        self.await_large_commit().await?;
        let catalog = self.catalogs().present().await?;
        if margin.is_some() {
            self.catalogs().raise_barrier(catalog.version().saturating_add(LOST_VERSIONS)).await?;
        }
        let mut survey = Survey::new(self, catalog, None);
        if !planted(Mutant::RepairIgnoresRows) {
            survey.read_keys().await?;
            survey.read_tables(None, false).await?;
        }
        self.mend(&survey, margin).await
    }
}
