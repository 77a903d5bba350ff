//! Finds the backups in a destination, and what an unfinished one has already.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::{MutexGuard, PoisonError};

use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use proto::backup::v1::{Manifest, Span};

use super::{AT_ONCE, Flaw, Folder, KeyRing, MANIFEST, ROWS, SPAN, Storage, VERIFIED};
use crate::backup::files_of;
use crate::mutant::{Mutant, planted};
use crate::{Backup, Catalog, Error, Time};

/// In milliseconds.
const DAY: u64 = 86_400_000;

/// The backups of the last catalog. They are not read again while a listing shows the same of them.
#[derive(Debug, Default)]
pub(super) struct Known {
    backups: BTreeMap<Folder, (Listed, Backup)>,
    /// The day of the last call of [`Storage::forget_daily`], counted from 1970.
    day: Option<u64>,
}

/// What a listing shows of a backup.
#[derive(PartialEq, Debug, Default)]
pub(super) struct Listed {
    manifest: Option<Version>,
    verification: Option<Version>,
    /// The fingerprints of its files of rows, combined by exclusive or.
    files: u64,
    /// When its last object was written, in milliseconds since 1970.
    modified: u64,
}

/// Changes when an object is replaced.
#[derive(PartialEq, Debug)]
struct Version {
    size: u64,
    e_tag: Option<String>,
}

/// Stands for a file, so that a listing need not keep the names of all.
fn fingerprint(name: &str, size: u64) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one((name, size))
}

/// Returns whether a name can be the id of a cluster or a backup.
pub(super) fn is_id(name: &str) -> bool {
    name.len() == 32 && name.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
}

/// Returns the folder and the name of an object, unless something else has put it into the destination.
fn locate(path: &Path) -> Option<(Folder, &str)> {
    let [cluster_id, backup, name] = path.as_ref().split('/').collect::<Vec<_>>()[..] else { return None };
    let folder = Folder { cluster_id: cluster_id.to_owned(), layer: backup.to_owned() };
    (is_id(cluster_id) && is_id(backup)).then_some((folder, name))
}

/// Treats an object that cannot be used like one that is not there.
fn if_usable<T>(read: Result<T, Error>) -> Result<Option<T>, Error> {
    if let Err(Error::Object { .. }) = read { Ok(None) } else { read.map(Some) }
}

impl Storage {
    /// Returns the backups of one cluster, or of all.
    ///
    /// # Errors
    /// The storage does not answer. Manifests that cannot be used are listed in the catalog.
    pub async fn catalog(&self, cluster_id: Option<&str>) -> Result<Catalog, Error> {
        let mut listed = BTreeMap::new();
        for root in self.roots(cluster_id).await? {
            self.list_backups(&root, &mut listed).await?;
        }
        let read = |(folder, listed): (Folder, Listed)| async move {
            let backup = self.backup(&folder, &listed).await;
            (folder, listed, backup)
        };
        let (mut catalog, mut complete) = (Catalog::default(), BTreeMap::new());
        let mut backups = stream::iter(listed).map(read).buffered(AT_ONCE);
        while let Some((folder, listed, backup)) = backups.next().await {
            match backup {
                Ok(Some(backup)) => {
                    catalog.backups.push(backup);
                    complete.insert(folder, listed);
                }
                Ok(None) => catalog.unfinished.push((folder, listed.modified)),
                Err(error) => catalog.add_unreadable(folder, listed.modified, error)?,
            }
        }
        self.read_plain(&mut catalog).await?;
        catalog.backups.sort_by_key(|backup| (backup.timestamp, backup.wall_millis));
        catalog.load_parts_for_branches(self).await?;
        let known = catalog.backups.iter().filter_map(|backup| {
            let (folder, listed) = complete.remove_entry(&backup.folder())?;
            Some((folder, (listed, backup.clone())))
        });
        let remembered = &mut self.known().backups;
        remembered.retain(|folder, _| cluster_id.is_some_and(|listed| folder.cluster_id != listed));
        remembered.extend(known);
        Ok(catalog)
    }

    /// Returns the folders to list. On a disk, others may not be readable, such as `lost+found`.
    async fn roots(&self, cluster_id: Option<&str>) -> Result<Vec<Path>, Error> {
        let root = Path::from_iter(cluster_id);
        if cluster_id.is_some() || self.directory.is_none() {
            return Ok(vec![root]);
        }
        let top =
            self.store.list_with_delimiter(None).await.map_err(|cause| self.failed("list", &root, cause))?;
        Ok(top.common_prefixes.into_iter().filter(|folder| is_id(folder.as_ref())).collect())
    }

    /// Adds what a listing shows of the backups in a folder.
    async fn list_backups(&self, root: &Path, listed: &mut BTreeMap<Folder, Listed>) -> Result<(), Error> {
        let mut objects = self.store.list(Some(root));
        while let Some(object) = objects.try_next().await.map_err(|cause| self.failed("list", root, cause))? {
            let Some((folder, name)) = locate(&object.location) else { continue };
            let of = listed.entry(folder).or_default();
            let version = Some(Version { size: object.size, e_tag: object.e_tag });
            match name {
                MANIFEST => of.manifest = version,
                VERIFIED => of.verification = version,
                _ if object.location.extension() == Some(ROWS) => of.files ^= fingerprint(name, object.size),
                _ => {}
            }
            of.modified = of.modified.max(object.last_modified.timestamp_millis().try_into().unwrap_or(0));
        }
        Ok(())
    }

    /// Finds out of which cluster and time the backups are that only lack encryption.
    async fn read_plain(&self, catalog: &mut Catalog) -> Result<(), Error> {
        let keyless = Self { keys: KeyRing::default(), ..self.clone() };
        let plain = catalog.unreadable.iter_mut().filter(|of| of.flaw == Flaw::NotEncrypted);
        let read = stream::iter(plain).map(async |of| {
            let manifest = if_usable(keyless.manifest(&of.folder).await)?.flatten();
            of.plain = manifest.map(|manifest| Box::new(Backup::of(&manifest)));
            Ok(())
        });
        read.buffer_unordered(AT_ONCE).try_collect().await
    }

    /// Makes the next catalog read the manifest of a backup again.
    pub(crate) fn forget(&self, folder: &Folder) {
        self.known().backups.remove(folder);
    }

    /// Does so for all backups once a day, because a manifest can rot without any change in the listing.
    pub(crate) fn forget_daily(&self, Time(now): Time) {
        let mut known = self.known();
        if known.day.replace(now / DAY).is_some_and(|day| day != now / DAY) {
            known.backups.clear();
        }
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn backup(&self, folder: &Folder, listed: &Listed) -> Result<Option<Backup>, Error> {
        let known = self.known().backups.remove(folder);
        if let Some((_, backup)) =
            known.filter(|(then, _)| then == listed || planted(Mutant::ManifestRemembered))
        {
            return Ok(Some(backup));
        }
        let manifest = if listed.manifest.is_some() { self.manifest(folder).await? } else { None };
        let Some(manifest) = manifest else { return Ok(None) };
        let verification = match listed.verification {
            Some(_) => if_usable(self.get_message(&folder.object(VERIFIED)).await)?,
            None => None,
        };
        let damage = self.damage(&manifest, listed).await?;
        Ok(Some(Backup { verification, damage, ..Backup::of(&manifest) }))
    }

    /// Names a file that a backup has lost.
    async fn damage(&self, manifest: &Manifest, listed: &Listed) -> Result<Option<String>, Error> {
        let named = files_of(manifest).fold(0, |all, file| all ^ fingerprint(&file.name, file.stored_bytes));
        if named == listed.files || planted(Mutant::LostFilesUnnoticed) {
            return Ok(None);
        }
        // An interrupted run may have left further files, and a listing may miss those that were written during it.
        match self.check_listed(&Folder::of(manifest), files_of(manifest)).await {
            Err(error @ Error::Object { .. }) => Ok(Some(error.to_string())),
            checked => checked.map(|()| None),
        }
    }

    /// Returns the complete spans of an unfinished backup, in order. Of those that overlap, only one is kept.
    pub(crate) async fn complete_spans(&self, folder: &Folder) -> Result<Vec<Span>, Error> {
        let objects = self.list(&folder.path()).await?;
        let sizes: BTreeMap<_, _> =
            objects.iter().map(|object| (object.location.filename(), object.size)).collect();
        let records = objects.iter().filter(|object| object.location.extension() == Some(SPAN));
        let read =
            stream::iter(records).map(async |object| if_usable(self.get_message(&object.location).await));
        let spans: Vec<Option<Span>> = read.buffer_unordered(AT_ONCE).try_collect().await?;
        let has_files = |span: &Span| {
            span.files.iter().all(|file| sizes.get(&Some(&file.name)) == Some(&file.stored_bytes))
        };
        let mut spans: Vec<_> = spans.into_iter().flatten().filter(has_files).collect();
        spans.sort_by(|one, other| one.start.cmp(&other.start));
        spans.dedup_by(|later, kept| kept.end.is_empty() || later.start < kept.end);
        Ok(spans)
    }
}
