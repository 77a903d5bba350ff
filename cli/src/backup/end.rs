//! Ends the bookmarks of a place.

use backup::worker::{Cluster, bookmarks_named, bookmarks_of};
use clap::Args as ClapArgs;

use super::place::PlaceArgs;
use super::source::Source;
use crate::failure::Failure;
use crate::output::Object;

#[derive(ClapArgs, Debug)]
pub struct End {
    /// The bucket or the folder, as `kvctl admin status` shows it
    place: String,
    /// Instead, end the bookmarks of the other places with this path: those on other servers, and those that are gone
    #[arg(long)]
    others: bool,
}

impl End {
    pub async fn run(&self, access: &PlaceArgs, source: &Source) -> Result<(Object, String), Failure> {
        let about = source.about().await?;
        // The place may be gone, or its credentials.
        let (name, own) = match access.open(&self.place, false) {
            Ok(storage) => (storage.name().to_owned(), bookmarks_of(&about, &storage).await.ok().flatten()),
            Err(_) => (self.place.clone(), None),
        };
        let named = bookmarks_named(&about, &name);
        let ended = match own {
            Some(own) if self.others => named.concat().into_iter().filter(|id| !own.contains(id)).collect(),
            Some(own) => own,
            None if self.others || named.len() < 2 => named.concat(),
            None => {
                return Err(Failure::Usage(format!(
                    "several places with the path {name} have bookmarks, and no layers here tell which is meant. Run \
                     this with --others where the place that stays can be read. Here, --others would end all of them"
                )));
            }
        };
        for id in &ended {
            source.remove_bookmark(*id).await?;
        }
        let text = format!("bookmarks ended: {}, left: {}", ended.len(), about.bookmarks.len() - ended.len());
        Ok((Object::default().with("ended", ended.len()), text))
    }
}
