//! Stores the records in which schedules say how long they need the backups of a cluster.

use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use proto::backup::v1::Schedule;

use super::object::FORMAT;
use super::{AT_ONCE, Flaw, Storage};
use crate::{Error, random_id};

const SCHEDULES: &str = "schedules";

/// A stored record. None is ever replaced, because a bucket may forbid that.
pub(crate) struct Record {
    pub(crate) schedule: Schedule,
    pub(crate) cluster_id: String,
    path: Path,
}

impl Storage {
    pub(crate) async fn store_record(&self, cluster_id: &str, schedule: &Schedule) -> Result<(), Error> {
        self.put_message(&Path::from_iter([cluster_id, SCHEDULES, &random_id()]), schedule, FORMAT).await
    }

    /// Returns the records of some clusters, oldest first.
    pub(crate) async fn records(&self, cluster_ids: &[String]) -> Result<Vec<Record>, Error> {
        let mut objects = Vec::new();
        for cluster_id in cluster_ids {
            let listed = self.list(&Path::from_iter([cluster_id.as_str(), SCHEDULES])).await?;
            objects.extend(listed.into_iter().map(|object| (cluster_id.clone(), object.location)));
        }
        let read = stream::iter(objects).map(|(cluster_id, path)| self.record(cluster_id, path));
        let records: Vec<_> = read.buffer_unordered(AT_ONCE).try_collect().await?;
        let mut records = Vec::from_iter(records.into_iter().flatten());
        records.sort_by_key(|record| record.schedule.wall_millis);
        Ok(records)
    }

    async fn record(&self, cluster_id: String, path: Path) -> Result<Option<Record>, Error> {
        let read = self.get_message(&path).await;
        match read {
            Ok(schedule) => Ok(Some(Record { schedule, cluster_id, path })),
            // While backups with another key are left, these keep anything from being pruned.
            Err(Error::Object {
                flaw: Flaw::Missing | Flaw::Foreign | Flaw::WrongKey | Flaw::NotEncrypted,
                ..
            }) => Ok(None),
            Err(error @ Error::Object { .. }) => Err(Error::Unreadable(format!(
                "nothing was pruned: {error}. Delete it, and run each schedule once, which records its \
                 retention anew"
            ))),
            Err(error) => Err(error),
        }
    }

    pub(crate) async fn delete_record(&self, record: &Record) -> Result<(), Error> {
        self.delete_objects(vec![record.path.clone()], &record.path).await
    }
}
