//! Decides whether a run may write to a place. All clusters in the place count, because a restore changes the id.

use super::{About, Cluster, Worker};
use crate::lineage::Lineage;
use crate::mutant::{Mutant, planted};
use crate::storage::Flaw;
use crate::{Catalog, Error, Unreadable};

fn other_keys(Unreadable { why, .. }: &Unreadable) -> Error {
    Error::Setting(format!("nothing was written, because {why}. To begin anew, choose another place"))
}

/// Fails unless the keys open a layer of the place, and also one of these clusters if they have encrypted layers.
fn check_keys(place: &Catalog, family: &[&str]) -> Result<(), Error> {
    let with = |flaw| place.unreadable.iter().filter(move |of| of.flaw == flaw);
    let closed = if place.layers.is_empty() {
        with(Flaw::WrongKey).chain(with(Flaw::NotEncrypted)).next()
    } else if place.layers.iter().all(|layer| !family.contains(&layer.cluster_id.as_str())) {
        with(Flaw::WrongKey).find(|of| family.contains(&of.folder.cluster_id.as_str()))
    } else {
        None
    };
    closed.map(other_keys).map_or(Ok(()), Err)
}

/// Fails unless the place is plain already, or is new and was meant to be. One forgotten flag would reveal all data.
fn check_plain(place: &Catalog, is_chosen: bool) -> Result<(), Error> {
    match place.unreadable.iter().find(|of| of.flaw == Flaw::NeedsKey) {
        Some(encrypted) => Err(other_keys(encrypted)),
        None if place.layers.is_empty() && !is_chosen => Err(Error::Setting(
            "nothing was written, because a new place needs a key. Make one with `openssl rand -hex 32` and set \
             --key-file, or set --unencrypted to store the data as they are"
                .to_owned(),
        )),
        None => Ok(()),
    }
}

impl<C: Cluster> Worker<'_, C> {
    /// Fails if this run would reveal data, lock out other runs, or hide the backups of another cluster. `own` has the
    /// layers of this cluster.
    pub(super) async fn check_place(&self, about: &About, own: &Catalog) -> Result<(), Error> {
        if self.storage.has_keys() && !own.layers.is_empty() {
            return Ok(());
        }
        let judged = planted(Mutant::OnlyOwnLayersJudged).then_some(about.cluster_id.as_str());
        let place = self.storage.catalog(judged).await?;
        let lineage = Lineage::of(&place);
        let mut family = lineage.ancestors_by(about.origin.as_ref());
        family.push(&about.cluster_id);
        if self.storage.has_keys() {
            check_keys(&place, &family)?;
        } else {
            check_plain(&place, self.options.unencrypted)?;
        }
        let begins = own.layers.is_empty() && own.unreadable.is_empty();
        match lineage.newest_named(&self.options.cluster_name) {
            Some(other) if begins && !family.contains(&other) && !self.options.beside_others => {
                Err(Error::Namesake { name: self.options.cluster_name.clone(), other: other.to_owned() })
            }
            _ => Ok(()),
        }
    }
}
