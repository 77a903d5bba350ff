//! Finds destinations inside a destination, as when the end of its path was left out.

use futures_util::TryStreamExt;
use object_store::path::Path;

use super::listing::is_id;
use super::{MANIFEST, Storage};
use crate::Error;

impl Storage {
    /// Returns the name of a destination with backups that lies inside this one, if there is any.
    ///
    /// # Errors
    /// The storage does not answer.
    pub async fn nested_destination(&self) -> Result<Option<String>, Error> {
        let root = Path::default();
        let mut objects = self.store.list(Some(&root));
        while let Some(object) =
            objects.try_next().await.map_err(|cause| self.failed("list", &root, cause))?
        {
            if let [MANIFEST, backup, cluster_id, path] =
                object.location.as_ref().rsplitn(4, '/').collect::<Vec<_>>()[..]
                && is_id(cluster_id)
                && is_id(backup)
            {
                return Ok(Some(format!("{}/{path}", self.name)));
            }
        }
        Ok(None)
    }
}
