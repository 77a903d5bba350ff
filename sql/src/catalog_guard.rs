//! Notices when the data of SQL is replaced under a running gateway: deleted, imported or restored.
//!
//! The cached catalog, the plans and the blocks of ids rely on versions that only grow, each written once. With other
//! data they would give wrong results and overwrite rows, so the gateway must forget them all.

use std::sync::{Mutex, OnceLock};

use bytes::Bytes;
use sql_types::{Error, Result, error};
use tokio::sync::SetOnce;

use crate::lock;

/// The key of the catalog's version at one time.
#[derive(Clone, Default)]
pub struct Version {
    /// Later versions sort higher.
    pub value: Option<Bytes>,
    /// The timestamp of its write, if that is known.
    pub written: Option<u64>,
}

#[derive(Default)]
pub struct CatalogGuard {
    latest: Mutex<Version>,
    /// When the first schema change was committed.
    birth: OnceLock<u64>,
    replaced: SetOnce<()>,
}

impl CatalogGuard {
    /// Returns the latest version that has been seen.
    pub fn latest(&self) -> Version {
        lock(&self.latest).clone()
    }

    /// Takes note of a version that was found, or written, after `earlier` had been seen.
    pub fn saw(&self, earlier: &Version, found: Version) {
        let is_rewritten = earlier.written.zip(found.written).is_some_and(|(first, second)| first != second);
        if found.value < earlier.value || found.value == earlier.value && is_rewritten {
            // Another session may have noticed it first.
            let _ = self.replaced.set(());
        }
        let mut latest = lock(&self.latest);
        if (&found.value, found.written) > (&latest.value, latest.written) {
            // The value may be a slice of a large response, which it would keep in memory.
            *latest = Version { value: found.value.as_deref().map(Bytes::copy_from_slice), ..found };
        }
    }

    /// Takes note of the timestamp of [`BIRTH`](sql_catalog::keys::BIRTH).
    pub fn saw_birth(&self, written: u64) {
        if *self.birth.get_or_init(|| written) != written {
            let _ = self.replaced.set(());
        }
    }

    /// Fails once the data has been replaced.
    pub fn check(&self) -> Result<()> {
        if self.replaced.initialized() { Err(replaced()) } else { Ok(()) }
    }

    /// Waits until the data has been replaced.
    pub async fn wait(&self) {
        self.replaced.wait().await;
    }
}

fn replaced() -> Error {
    error!(ADMIN_SHUTDOWN, "terminating connection because the data in the cluster has been replaced")
        .with_hint("Connect again.")
}
