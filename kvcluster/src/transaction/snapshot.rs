//! Reads that all see one state.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use proto::v1::VersionedValue;

use super::changes::Changes;
use crate::client::Client;
use crate::error::Error;
use crate::query::{Consistency, ReadFrom, Scan};

/// The maximum number of concurrent reads. The deadline of each one begins when its turn comes.
const AT_ONCE: usize = 256;

/// The state of all keys at one moment, as [`Client::read_transaction`] sees it.
#[derive(Debug)]
pub struct Snapshot {
    /// Its reads are linearizable until there is a timestamp.
    pub(super) client: Client,
    pub(super) timestamp: Option<u64>,
    /// The error of a read that came too late. It is kept here because the closure may convert or ignore it.
    pub(super) too_old: Option<Error>,
}

impl Snapshot {
    pub(super) fn new(client: &Client) -> Self {
        // A follower would have to catch up with so fresh a timestamp, and cannot serve locked keys.
        let client = client.with_consistency(Consistency::Linearizable).with_reads_from(ReadFrom::Leader);
        Self { client, timestamp: None, too_old: None }
    }

    /// Returns the value of a key, if it has one.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get(&mut self, key: impl Into<Bytes>) -> Result<Option<Bytes>, Error> {
        Ok(self.versioned(key.into()).await?.map(|found| found.value))
    }

    /// Reads several keys concurrently, and returns their values in the same order.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn get_many(
        &mut self,
        keys: impl IntoIterator<Item: Into<Bytes>>,
    ) -> impl Future<Output = Result<Vec<Option<Bytes>>, Error>> + Send {
        self.values(keys.into_iter().map(Into::into).collect())
    }

    /// Returns the keys and values of a range, from all its pages.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn scan(&mut self, scan: &Scan) -> Result<Vec<(Bytes, Bytes)>, Error> {
        self.scan_under(&Changes::default(), scan).await
    }

    pub(super) fn set_timestamp(&mut self, timestamp: u64) {
        self.timestamp = Some(timestamp);
        self.client = self.client.with_consistency(Consistency::Snapshot(timestamp));
    }

    /// Returns the timestamp of the reads, or a fresh one if there were none.
    pub(super) async fn timestamp_or_now(&self) -> Result<u64, Error> {
        match self.timestamp {
            Some(timestamp) => Ok(timestamp),
            None => self.client.begin().await,
        }
    }

    pub(super) async fn versioned(&mut self, key: Bytes) -> Result<Option<VersionedValue>, Error> {
        let response = self.client.get(key).await.inspect_err(|error| self.failed(error))?;
        self.answered(response.timestamp);
        Ok(response.value)
    }

    pub(super) async fn values(&mut self, keys: Vec<Bytes>) -> Result<Vec<Option<Bytes>>, Error> {
        let mut values = Vec::with_capacity(keys.len());
        let mut keys = keys.into_iter();
        if self.timestamp.is_none()
            && let Some(first) = keys.next()
        {
            values.push(self.get(first).await?);
        }
        let others = stream::iter(keys).map(|key| self.client.value(key)).buffered(AT_ONCE);
        let others: Result<Vec<_>, _> = others.try_collect().await;
        let others = others.inspect_err(|error| self.failed(error))?;
        values.extend(others.into_iter().map(|found| Some(found?.value)));
        Ok(values)
    }

    /// Scans the state that `changes` would leave.
    pub(super) async fn scan_under(
        &mut self,
        changes: &Changes,
        scan: &Scan,
    ) -> Result<Vec<(Bytes, Bytes)>, Error> {
        let limit = usize::try_from(scan.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        let (mut rest, mut rows, mut hidden) = (scan.clone(), Vec::new(), 0);
        loop {
            let page = self.client.scan(&rest).await.inspect_err(|error| self.failed(error))?;
            self.answered(page.timestamp);
            let first = rows.len();
            for row in page.rows {
                match changes.get(&row.key) {
                    Some(_) => hidden += 1,
                    None => rows.push((row.key, row.value)),
                }
            }
            let (start, end) = match &page.resume {
                Some(resume) if scan.reverse => (resume, &rest.end),
                Some(resume) => (&rest.start, resume),
                None => (&rest.start, &rest.end),
            };
            for (key, value) in changes.within(start, end) {
                let Some(value) = value else { continue };
                rows.push((key.clone(), if scan.keys_only { Bytes::new() } else { value.clone() }));
            }
            rows[first..].sort_by(|a, b| if scan.reverse { b.0.cmp(&a.0) } else { a.0.cmp(&b.0) });
            rows.truncate(limit);
            let Some(resume) = page.resume.filter(|_| rows.len() < limit) else { return Ok(rows) };
            *if scan.reverse { &mut rest.end } else { &mut rest.start } = resume;
            // Growing pages get past many hidden keys in few calls.
            rest.limit = (limit - rows.len()).saturating_add(hidden) as u64;
        }
    }

    fn answered(&mut self, timestamp: u64) {
        if self.timestamp.is_none() {
            self.set_timestamp(timestamp);
        }
    }

    fn failed(&mut self, error: &Error) {
        if matches!(error, Error::TooOld { .. }) {
            self.too_old = Some(error.clone());
        }
    }
}
