//! Ends the bookmarks of a destination.

use backup::worker::{Cluster, bookmarks_named, bookmarks_of};
use clap::Args as ClapArgs;

use super::source::Source;
use crate::destination::DestinationArgs;
use crate::failure::Failure;
use crate::output::Object;

#[derive(ClapArgs, Debug)]
pub struct End {
    /// The bucket or the folder, as `kvctl admin status` shows it
    destination: String,
    /// Instead, end the bookmarks of the other destinations with this path: those on other servers, and those that are
    /// gone
    #[arg(long)]
    others: bool,
    /// End the bookmarks of all destinations with this path
    #[arg(long, conflicts_with = "others")]
    all: bool,
}

impl End {
    pub async fn run(&self, access: &DestinationArgs, source: &Source) -> Result<(Object, String), Failure> {
        let about = source.about().await?;
        let storage = access.open(&self.destination, false);
        let name = storage.as_ref().map_or(self.destination.as_str(), |storage| storage.name()).to_owned();
        let own = async { Ok::<_, Failure>(bookmarks_of(&about, &storage?).await?) };
        let named = bookmarks_named(&about, &name);
        let unknown = || {
            Failure::Usage(format!(
                "no backups here tell which bookmarks with the path {name} are meant. Use --others where the destination that \
                 stays can be read, or end them all with --all"
            ))
        };
        let ended: Vec<u64> = if self.all {
            named.concat()
        } else if self.others {
            let own = own.await?.ok_or_else(unknown)?;
            named.concat().into_iter().filter(|id| !own.contains(id)).collect()
        } else {
            // The destination may be gone, or its credentials.
            let only = (named.len() < 2).then(|| named.concat());
            own.await.ok().flatten().or(only).ok_or_else(unknown)?
        };
        for id in &ended {
            source.remove_bookmark(*id).await?;
        }
        let text = format!("bookmarks ended: {}, left: {}", ended.len(), about.bookmarks.len() - ended.len());
        Ok((Object::default().with("ended", ended.len()), text))
    }
}
