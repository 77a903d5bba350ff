//! Snapshots that several transactions share, as those of a parallel dump do.

use std::sync::Arc;

use sql_catalog::{Catalog, keys};
use sql_types::{Error, Result, bail, error};

use super::{Attempt, Isolation, Transaction};
use crate::Snapshot;

impl Transaction {
    /// Makes a fresh timestamp the snapshot.
    pub(super) fn set_snapshot(&mut self, timestamp: u64) {
        (self.this.snapshot, self.this.held) = (Some(timestamp), Some(self.database.snapshot(timestamp)));
        if let Some(cell) = &self.this.statement.0 {
            cell.get_or_init(|| self.database.snapshot(timestamp));
        }
    }

    /// Returns whether it may [start over](Transaction::start_over). It may not if it was told which snapshot to use. Nor
    /// may it once the gateway has given up its snapshot, because the next attempt would end the same way. After a checkpoint,
    /// the snapshot and the locks of the earlier statements have to stay.
    #[must_use]
    pub fn may_start_over(&self) -> bool {
        self.present_catalog.is_none()
            && !self.this.is_conflict_final
            && !self.this.held.as_ref().is_some_and(Snapshot::is_given_up)
            && !self
                .checkpoint
                .as_ref()
                .is_some_and(|checkpoint| checkpoint.has_snapshot || self.has_lost_lock())
    }

    /// Returns a name for the snapshot, under which transactions on any gateway can import it.
    pub async fn export_snapshot(&mut self) -> Result<String> {
        let timestamp = self.snapshot().await?;
        // This is the form of PostgreSQL's names, which some clients check.
        Ok(format!("{:08X}-{:08X}-1", timestamp >> 32, timestamp as u32))
    }

    /// Replaces its snapshot by one that was exported. It must not have read or written any rows yet.
    pub async fn import_snapshot(&mut self, name: &str) -> Result<()> {
        if self.isolation() == Isolation::ReadCommitted {
            bail!(
                FEATURE_NOT_SUPPORTED,
                "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ"
            );
        }
        let number = |text| u32::from_str_radix(text, 16).ok().map(u64::from);
        let halves = name.strip_suffix("-1").and_then(|halves| halves.split_once('-'));
        let timestamp = halves.and_then(|(high, low)| Some(number(high)? << 32 | number(low)?));
        let timestamp = timestamp
            .ok_or_else(|| error!(INVALID_PARAMETER_VALUE, "invalid snapshot identifier: \"{name}\""))?;
        let (catalogs, missing) =
            (self.database.catalogs(), || error!(UNDEFINED_OBJECT, "snapshot \"{name}\" does not exist"));
        let now = catalogs.probe().await?;
        // What was stored before the first schema change belongs to a database that has been replaced.
        let birth = self.database.store().get(keys::BIRTH.into(), None).await?.written;
        if !(birth.unwrap_or(1)..=now.timestamp).contains(&timestamp) {
            return Err(missing());
        }
        let too_old = |error: Error| if error.state.is_conflict() { missing() } else { error };
        let held = self.database.old_snapshot(timestamp).await?;
        let (present, base) =
            (catalogs.reach(now).await?, catalogs.stored_at(timestamp).await.map_err(too_old)?);
        let [present, base] = [present, base].map(|catalog| Arc::new(catalog.seen_like(self.catalog())));
        if base.lacks_database() {
            return Err(missing());
        }
        // The session only has its temporary objects as they are now.
        (self.temporaries, self.checkpoint) = (None, None);
        self.this = Attempt::new(&self.database, None, &self.workspace, &base);
        (self.this.snapshot, self.this.held) = (Some(timestamp), Some(held));
        self.present_catalog = Some(present);
        Ok(())
    }

    /// Refuses to change anything with an imported snapshot, whose catalog may grant what has been revoked since.
    pub fn check_may_write(&self) -> Result<()> {
        match self.present_catalog {
            Some(_) => Err(Error::unsupported("writing in a transaction that has imported its snapshot")),
            None => Ok(()),
        }
    }

    /// If it has imported its snapshot, returns the catalog of that moment. A role needs its privileges there too, or it
    /// could read the past after they were revoked.
    #[must_use]
    pub fn present_catalog(&self) -> Option<&Arc<Catalog>> {
        self.present_catalog.as_ref()
    }
}
