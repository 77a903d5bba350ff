//! Finds out whether a cluster has a backup. It starts empty if it has none, so every doubt is an error.

use backup::Catalog;
use backup::storage::Storage;

use crate::failure::Failure;
use crate::output::Object;

/// Looks for the backups of `cluster`, or else for those of the new cluster's own `name`.
pub(super) async fn probe(
    storage: &Storage,
    name: &str,
    cluster: Option<&str>,
) -> Result<(Object, String), Failure> {
    let (catalog, wanted) = (storage.catalog(None).await?, cluster.unwrap_or(name));
    let found = !catalog.branches_of(Some(wanted)).is_empty();
    if !found {
        // Only a cluster's own backups can be missing because it is new.
        if wanted != name || !catalog.unreadable.is_empty() {
            return Err(catalog.lacks(Some(wanted)).into());
        }
        check_others(&catalog, name, cluster.is_some())?;
        check_remains(&catalog)?;
        if let Some(nested) = storage.nested_destination().await? {
            return Err(Failure::Usage(format!(
                "{} has no backup of {name}, but there are backups in {nested}: use that destination, or an empty one",
                storage.name()
            )));
        }
    }
    let text = format!("the destination has {} backup of {wanted}", if found { "a" } else { "no" });
    Ok((Object::default().with("found", found), text))
}

/// Fails if the backups of another name may be the wanted ones, as after a cluster was renamed. `is_shared`: whether the
/// user has said that other names do not count.
fn check_others(catalog: &Catalog, name: &str, is_shared: bool) -> Result<(), Failure> {
    let advice = match catalog.backups.is_empty() {
        true => return Ok(()),
        false if !catalog.branches_of(Some("")).is_empty() => {
            "some backups in this destination have no name: choose one with --cluster, or use an empty destination"
                .to_owned()
        }
        false if is_shared => return Ok(()),
        false => format!(
            "other clusters use this destination: set --cluster to the one to restore, or to {name} if this cluster is new"
        ),
    };
    Err(Failure::Usage(format!("{advice}. So far, {}", catalog.lacks(Some(name)))))
}

/// Fails if a cluster has written files but no complete backup. It had data, and its name is not known.
fn check_remains(catalog: &Catalog) -> Result<(), Failure> {
    let mut ids = catalog.unfinished.iter().map(|(folder, _)| &folder.cluster_id);
    match ids.find(|id| catalog.backups.iter().all(|backup| backup.cluster_id != **id)) {
        Some(id) => Err(Failure::Usage(format!(
            "the destination has files of cluster {id}, but no complete backup of it: wait if its first backup is still \
             running, or else delete the folder {id}"
        ))),
        None => Ok(()),
    }
}
