//! Makes the barrier and the version of the catalog meet again, after an import or an abandoned schema change. Until
//! then, transactions are only slower.

use sql_types::Result;

use super::{Database, version_changes, version_is, version_value};
use crate::Write;

impl Database {
    /// Makes sure that the version of the catalog changes after this call has begun, though no object need change.
    pub(crate) async fn raise_version(&self) -> Result<()> {
        let catalog = self.catalogs().present().await?;
        // The version of a lock identifies it, and changes when that ends.
        while catalog.lock().is_none() && self.latest_catalog().version() == catalog.version() {
            let next = self.catalogs().announce(catalog.version()).await?;
            let changes = version_changes(catalog.version(), next).collect();
            self.store().write(Write::freeing_space(vec![version_is(catalog.version())], changes)).await?;
            self.catalogs().present().await?;
        }
        Ok(())
    }
}

pub(super) async fn watch(database: &Database) {
    let mut earlier = (0, 0);
    loop {
        database.store().sleep(database.limits().silence / 2).await;
        let catalog = database.catalogs().cached();
        let present = (catalog.version(), database.catalogs().barrier());
        // The version of a lock identifies it, and an empty database stays empty.
        if present == earlier && catalog.version() > 0 && catalog.lock().is_none() {
            // The next round tries again, and clients hear of a store that fails.
            let _ = settle(database, present).await;
        }
        earlier = present;
    }
}

async fn settle(database: &Database, (version, barrier): (u64, u64)) -> Result<()> {
    if barrier < version {
        // The low barrier may be the only sign that the data has moved.
        database.secure_counters().await?;
        database.catalogs().raise_barrier(version).await?;
    } else if barrier > version {
        let (conditions, changes) = (vec![version_is(version)], vec![version_value(barrier)]);
        database.store().write(Write { conditions, changes, ..Write::default() }).await?;
        database.catalogs().present().await?;
    }
    Ok(())
}
