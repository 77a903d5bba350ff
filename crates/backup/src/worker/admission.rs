//! Decides whether a run may write to a destination. All clusters in the destination count, because a restore changes
//! the id.

use super::{About, Cluster, Worker};
use crate::lineage::Lineage;
use crate::mutant::{Mutant, planted};
use crate::storage::Flaw;
use crate::{Catalog, Error, Unreadable};

fn other_keys(Unreadable { why, .. }: &Unreadable) -> Error {
    Error::Setting(format!("nothing was written, because {why}. To begin anew, choose another destination"))
}

/// Fails unless the keys open a backup of the destination, and also one of these clusters if they have encrypted backups.
fn check_keys(destination: &Catalog, family: &[&str]) -> Result<(), Error> {
    let with = |flaw| destination.unreadable.iter().filter(move |of| of.flaw == flaw);
    let closed = if destination.backups.is_empty() {
        with(Flaw::WrongKey).chain(with(Flaw::NotEncrypted)).next()
    } else if destination.backups.iter().all(|backup| !family.contains(&backup.cluster_id.as_str())) {
        with(Flaw::WrongKey).find(|of| family.contains(&of.folder.cluster_id.as_str()))
    } else {
        None
    };
    closed.map(other_keys).map_or(Ok(()), Err)
}

/// Fails unless the destination is plain already, or is new and was meant to be. One forgotten flag would reveal all
/// data.
fn check_plain(destination: &Catalog, is_chosen: bool) -> Result<(), Error> {
    match destination.unreadable.iter().find(|of| of.flaw == Flaw::NeedsKey) {
        Some(encrypted) => Err(other_keys(encrypted)),
        None if destination.backups.is_empty() && !is_chosen => Err(Error::Setting(
            "nothing was written, because a new destination needs a key. Make one with `openssl rand -hex 32` and set \
             --key-file, or set --unencrypted to store the data as they are"
                .to_owned(),
        )),
        None => Ok(()),
    }
}

impl<C: Cluster> Worker<'_, C> {
    /// Fails if this run would reveal data, lock out other runs, or hide the backups of another cluster. `own` has the
    /// backups of this cluster.
    pub(super) async fn check_destination(&self, about: &About, own: &Catalog) -> Result<(), Error> {
        if self.storage.has_keys() && !own.backups.is_empty() {
            return Ok(());
        }
        let judged = planted(Mutant::OnlyOwnBackupsJudged).then_some(about.cluster_id.as_str());
        let destination = self.storage.catalog(judged).await?;
        let lineage = Lineage::of(&destination);
        let mut family = lineage.ancestors_by(about.origin.as_ref());
        family.push(&about.cluster_id);
        if self.storage.has_keys() {
            check_keys(&destination, &family)?;
        } else {
            check_plain(&destination, self.options.unencrypted)?;
        }
        let begins = own.backups.is_empty() && own.unreadable.is_empty();
        match lineage.newest_named(&self.options.cluster_name) {
            Some(other) if begins && !family.contains(&other) && !self.options.beside_others => {
                Err(Error::Namesake { name: self.options.cluster_name.clone(), other: other.to_owned() })
            }
            _ => Ok(()),
        }
    }
}
