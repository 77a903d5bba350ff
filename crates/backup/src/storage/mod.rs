//! The objects of the backups in one destination. Their names are random, so nothing needs a conditional put.
//!
//! ```text
//!   CLUSTER/BACKUP/ID.rows   a file of rows
//!   CLUSTER/BACKUP/ID.span   a span that is complete, so that a repeated run can keep it
//!   CLUSTER/BACKUP/manifest  comes last
//!   CLUSTER/BACKUP/verified  the last verification of a base
//!   CLUSTER/schedules/ID    how long a schedule needs the backups
//! ```

mod destination;
mod half_written;
mod keys;
mod listing;
mod nested;
mod object;
mod pasted;
mod rows;
mod schedules;

pub use destination::Access;
pub use keys::KeyRing;
pub use object::Flaw;
pub use rows::Blocks;
pub(crate) use rows::memory;
pub(crate) use schedules::Record;

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use prost::Message;
use proto::backup::v1::{Manifest, Span, Verification};

use crate::{Backup, Error, random_id};
use destination::Destination;
use listing::Known;
use object::{FORMAT, Reader, WITH_ETCD, Writer};

const MANIFEST: &str = "manifest";
const VERIFIED: &str = "verified";
const SPAN: &str = "span";
const ROWS: &str = "rows";
/// How many small objects are read at once.
pub(crate) const AT_ONCE: usize = 16;
/// No object is larger. Only manifests come near this.
const MAX_OBJECT_BYTES: u64 = 1 << 30;

/// The folder of a backup.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Folder {
    /// The id of the cluster.
    pub cluster_id: String,
    /// The id of the backup.
    pub layer: String,
}

impl Folder {
    /// Returns the folder of the backup with this manifest.
    #[must_use]
    pub fn of(manifest: &Manifest) -> Self {
        Self { cluster_id: manifest.cluster_id.clone(), layer: manifest.layer.clone() }
    }

    fn path(&self) -> Path {
        Path::from_iter([self.cluster_id.as_str(), &self.layer])
    }

    fn object(&self, name: &str) -> Path {
        Path::from_iter([self.cluster_id.as_str(), &self.layer, name])
    }
}

/// A destination for backups.
#[derive(Clone, Debug)]
pub struct Storage {
    store: Arc<dyn ObjectStore>,
    name: String,
    /// Where the objects are, if the destination is a folder.
    directory: Option<PathBuf>,
    keys: KeyRing,
    known: Arc<Mutex<Known>>,
}

impl Storage {
    /// Opens the destination at a URL, or a folder. Nothing is sent yet.
    ///
    /// # Errors
    /// It is misspelt, or credentials are missing.
    pub fn open(destination: &str, access: &Access, keys: KeyRing) -> Result<Self, Error> {
        let Destination { store, name, directory } = destination::open(destination, access)?;
        Ok(Self { store, name, directory, keys, known: Arc::default() })
    }

    /// Returns the destination in a store that is open.
    #[must_use]
    pub fn on(store: Arc<dyn ObjectStore>, name: String, keys: KeyRing) -> Self {
        Self { store, name, directory: None, keys, known: Arc::default() }
    }

    /// Returns the name of the destination, which does not depend on how it was spelt.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn has_keys(&self) -> bool {
        self.keys.first().is_some()
    }

    fn flawed(&self, path: &Path, flaw: Flaw) -> Error {
        Error::Object { object: format!("{}/{path}", self.name), flaw }
    }

    fn failed(&self, action: &'static str, path: &Path, cause: object_store::Error) -> Error {
        if action == "list" && matches!(cause, object_store::Error::NotFound { .. }) {
            return Error::Setting(format!(
                "the bucket of {} does not exist: create it, or check the endpoint",
                self.name
            ));
        }
        Error::Storage { action, object: format!("{}/{path}", self.name), cause: Box::new(cause) }
    }

    fn unencodable(&self, path: &Path, cause: io::Error) -> Error {
        self.failed("encode", path, object_store::Error::Generic { store: "backup", source: cause.into() })
    }

    async fn put(&self, path: &Path, object: Bytes) -> Result<(), Error> {
        self.store.put(path, object.into()).await.map(drop).map_err(|cause| self.failed("write", path, cause))
    }

    async fn get(&self, path: &Path) -> Result<Reader, Error> {
        let failed = |cause| match cause {
            object_store::Error::NotFound { .. } => self.flawed(path, Flaw::Missing),
            cause => self.failed("read", path, cause),
        };
        let found = self.store.get(path).await.map_err(failed)?;
        if found.meta.size > MAX_OBJECT_BYTES {
            return Err(self.flawed(path, Flaw::Foreign));
        }
        Reader::open(&found.bytes().await.map_err(failed)?, &self.keys)
            .map_err(|flaw| self.flawed(path, flaw))
    }

    async fn put_message(&self, path: &Path, message: &impl Message, format: u8) -> Result<(), Error> {
        let encode = || {
            let mut writer = Writer::new(&self.keys, format)?;
            writer.add(message, Bytes::new())?;
            writer.finish()
        };
        self.put(path, encode().map_err(|cause| self.unencodable(path, cause))?.0).await
    }

    async fn get_message<T: Message + Default>(&self, path: &Path) -> Result<T, Error> {
        self.get(path).await?.message().map_err(|flaw| self.flawed(path, flaw))
    }

    async fn list(&self, folder: &Path) -> Result<Vec<ObjectMeta>, Error> {
        self.store.list(Some(folder)).try_collect().await.map_err(|cause| self.failed("list", folder, cause))
    }

    /// Returns the manifest of a backup, or `None` if the backup is unfinished.
    pub(crate) async fn manifest(&self, folder: &Folder) -> Result<Option<Manifest>, Error> {
        let path = folder.object(MANIFEST);
        let manifest: Manifest = match self.get_message(&path).await {
            Err(Error::Object { flaw: Flaw::Missing, .. }) => return Ok(None),
            read => read?,
        };
        if Folder::of(&manifest) != *folder {
            return Err(self.flawed(&path, Flaw::Misplaced));
        }
        if !has_all_keys(&manifest.spans) || manifest.after > Some(manifest.timestamp) {
            return Err(self.flawed(&path, Flaw::Damaged));
        }
        Ok(Some(manifest))
    }

    /// Returns the manifest of a backup in a catalog.
    ///
    /// # Errors
    /// The manifest is damaged or gone, or the storage has failed.
    pub async fn manifest_of(&self, backup: &Backup) -> Result<Manifest, Error> {
        let folder = backup.folder();
        let missing = || self.flawed(&folder.object(MANIFEST), Flaw::Missing);
        let manifest =
            self.manifest(&folder).await.inspect_err(|_| self.forget(&folder))?.ok_or_else(missing)?;
        // Two workers may store the same backup, one before and one after an import into the etcd keyspace.
        if Backup::of(&manifest).interrupts_etcd != backup.interrupts_etcd {
            return Err(Error::Contended("a backup in this destination"));
        }
        Ok(manifest)
    }

    /// Completes a backup, unless another worker has. Returns the manifest that counts.
    pub(crate) async fn store_manifest(&self, manifest: Manifest) -> Result<Manifest, Error> {
        let folder = Folder::of(&manifest);
        if let Some(stored) = self.manifest(&folder).await? {
            return Ok(stored);
        }
        assert!(has_all_keys(&manifest.spans), "the spans of a backup leave no gap");
        let format = if manifest.etcd.is_some() { WITH_ETCD } else { FORMAT };
        self.put_message(&folder.object(MANIFEST), &manifest, format).await.map(|()| manifest)
    }

    /// Records that a span of an unfinished backup is complete.
    pub(crate) async fn store_span(&self, folder: &Folder, span: &Span) -> Result<(), Error> {
        self.put_message(&folder.object(&format!("{}.{SPAN}", random_id())), span, FORMAT).await
    }

    /// Records that a base was verified.
    ///
    /// # Errors
    /// The storage has refused it.
    pub async fn store_verification(
        &self,
        base: &Manifest,
        verification: &Verification,
    ) -> Result<(), Error> {
        self.put_message(&Folder::of(base).object(VERIFIED), verification, FORMAT).await
    }

    /// Deletes a backup. Its manifest goes first, so that an interruption leaves nothing that looks complete.
    pub(crate) async fn delete(&self, folder: &Folder) -> Result<(), Error> {
        let (manifests, files): (Vec<_>, Vec<_>) = self
            .list(&folder.path())
            .await?
            .into_iter()
            .map(|object| object.location)
            .partition(|path| path.filename() == Some(MANIFEST));
        self.delete_objects(manifests, &folder.path()).await?;
        self.delete_objects(files, &folder.path()).await
    }

    /// Deletes some objects. An error names them as `what`.
    async fn delete_objects(&self, paths: Vec<Path>, what: &Path) -> Result<(), Error> {
        let mut deleted = self.store.delete_stream(stream::iter(paths.into_iter().map(Ok)).boxed());
        while let Some(result) = deleted.next().await {
            match result {
                Ok(_) | Err(object_store::Error::NotFound { .. }) => {}
                Err(cause) => return Err(self.failed("delete", what, cause)),
            }
        }
        Ok(())
    }
}

/// Returns whether the spans follow each other from the first key to the last.
fn has_all_keys(spans: &[Span]) -> bool {
    spans.first().is_some_and(|first| first.start.is_empty())
        && spans.is_sorted_by(|one, next| one.start < one.end && one.end == next.start)
        && spans.last().is_some_and(|last| last.end.is_empty())
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;
    use proto::backup::v1::EtcdLayer;

    use super::*;

    /// A fold would otherwise hide that the backup lacks the etcd keyspace.
    #[tokio::test]
    async fn a_manifest_is_refused_if_another_worker_has_replaced_it_after_an_import() {
        let storage = Storage::on(Arc::new(InMemory::new()), "place".to_owned(), KeyRing::default());
        let (cluster_id, backup) = (random_id(), random_id());
        let listed =
            Manifest { cluster_id, layer: backup, spans: vec![Span::default()], ..Manifest::default() };
        let stored = Manifest { etcd: Some(EtcdLayer::default()), ..listed.clone() };
        storage.store_manifest(stored.clone()).await.unwrap();
        assert_eq!(storage.manifest_of(&Backup::of(&stored)).await.unwrap(), stored);
        assert!(matches!(storage.manifest_of(&Backup::of(&listed)).await, Err(Error::Contended(_))));
    }
}
