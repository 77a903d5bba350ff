//! Restores the keys of one prefix into a cluster that runs, with ordinary writes.
//!
//! A progress key within the target records how far the import is. Every write is conditional on its version, and a
//! resumed import changes that first. Otherwise the late write of a dead worker could undo a later backup.

use bytes::Bytes;
use prost::Message;
use proto::admin::v1::KeySpan;
use proto::backup::v1::Row;
use proto::sql;

use crate::mutant::{Mutant, planted};
use crate::storage::Storage;
use crate::{At, Chain, Choice, Error, Piece};

/// Follows the target's prefix in the progress key.
const PROGRESS: &[u8] = b"\xff\xffkvctl-restore";
/// The most keys in one write, and the size from which it gets no more.
const WRITE_KEYS: usize = 500;
const WRITE_BYTES: usize = 256 << 10;

/// A key and its new value. None deletes it.
pub type Change = (Bytes, Option<Bytes>);

/// The cluster that gets the keys.
#[expect(async_fn_in_trait, reason = "an import runs on one thread")]
pub trait Target {
    /// Returns the value of a key, and its version.
    async fn get(&self, key: Bytes) -> Result<Option<(Bytes, u64)>, Error>;
    /// Returns whether no key has this prefix. The keys of SQL count only if the prefix is one of them.
    async fn is_empty(&self, prefix: Bytes) -> Result<bool, Error>;
    /// Makes changes atomically, and returns their version. Returns `None` unless `key` has `version`, which is 0 for a key
    /// without a value.
    async fn write(&self, key: Bytes, version: u64, changes: Vec<Change>) -> Result<Option<u64>, Error>;
}

/// The value of the progress key.
#[derive(Clone, PartialEq, Message)]
struct Progress {
    #[prost(string, tag = "1")]
    layer: String,
    #[prost(uint64, tag = "2")]
    timestamp: u64,
    #[prost(bytes = "bytes", tag = "3")]
    prefix: Bytes,
    /// The name of the last file that is done.
    #[prost(string, tag = "4")]
    file: String,
    /// A later base would not delete the keys that this one has written.
    #[prost(string, tag = "5")]
    base: String,
}

/// An import that has been looked up in its target.
pub struct Import<'a, T> {
    target: &'a T,
    /// The prefix in the backup, its keys, and the prefix that they get.
    prefix: Bytes,
    keys: KeySpan,
    new_prefix: Bytes,
    progress_key: Bytes,
    version: u64,
    /// What an interrupted import has recorded.
    resumed: Option<Progress>,
}

impl<'a, T: Target> Import<'a, T> {
    /// Prepares to restore the keys that begin with `keys.start`, under `new_prefix`.
    ///
    /// # Errors
    /// There are keys with the new prefix, and they are not from an interrupted import of the same ones.
    pub async fn open(target: &'a T, keys: KeySpan, new_prefix: Bytes) -> Result<Self, Error> {
        let (prefix, progress_key) = (keys.start.clone(), Bytes::from([&new_prefix, PROGRESS].concat()));
        let (resumed, version) = match target.get(progress_key.clone()).await? {
            Some((value, version)) => {
                (Progress::decode(value).ok().filter(|of| of.prefix == prefix), version)
            }
            None => (None, 0),
        };
        if resumed.is_none() && !target.is_empty(new_prefix.clone()).await? {
            return Err(Error::Occupied(
                "there are keys with that prefix: delete them, or choose another with --as",
            ));
        }
        Ok(Self { target, prefix, keys, new_prefix, progress_key, version, resumed })
    }

    /// Returns the state that an interrupted import was writing. The latest one may be another by now.
    #[must_use]
    pub fn resumes(&self) -> Option<Choice> {
        let Progress { layer: backup, timestamp, .. } = self.resumed.as_ref()?;
        Some(Choice { at: At::Timestamp(*timestamp), cluster: None, layer: Some(backup.clone()) })
    }

    /// Returns the pieces that are still to be written.
    ///
    /// # Errors
    /// An interrupted import was writing another state.
    pub fn pieces<'c>(&self, chain: &'c Chain) -> Result<Vec<Piece<'c>>, Error> {
        let mut pieces = chain.pieces(&self.keys);
        let Some(resumed) = &self.resumed else { return Ok(pieces) };
        let done = pieces.iter().position(|piece| piece.file.name == resumed.file).map(|last| last + 1);
        if resumed.timestamp != chain.timestamp {
            return Err(Error::Occupied(
                "an interrupted restore was writing another state there: complete it by leaving out --at, or delete its keys",
            ));
        }
        if resumed.base != chain.base.layer {
            return Err(Error::Occupied(
                "an interrupted restore was writing there from another base: delete its keys, and begin anew",
            ));
        }
        // If the backups were folded since, all are written again. Each key still ends with its last version.
        Ok(pieces.split_off(done.unwrap_or(0)))
    }

    /// Writes the keys, and passes the size of each file that is done to `advance`. Returns the number of changes.
    ///
    /// # Errors
    /// The import can be resumed after any of them.
    pub async fn run(
        mut self,
        storage: &Storage,
        chain: &Chain,
        advance: impl Fn(u64),
    ) -> Result<u64, Error> {
        let (pieces, mut changes) = (self.pieces(chain)?, 0);
        let file = self.resumed.as_ref().map(|resumed| resumed.file.clone()).unwrap_or_default();
        let (backup, base) = (chain.end_id().to_owned(), chain.base.layer.clone());
        let mut progress =
            Progress { layer: backup, timestamp: chain.timestamp, prefix: self.prefix.clone(), file, base };
        if self.resumed.is_none() || !planted(Mutant::DeadWorkerWrites) {
            self.record(Some(&progress)).await?;
        }
        for piece in &pieces {
            let mut last = None;
            for rows in storage.read(piece).await?.without_leases() {
                // The first version of a key in a file is its newest.
                let newest =
                    rows?.into_iter().filter(|row| last.replace(row.key.clone()).as_ref() != Some(&row.key));
                self.write(newest.filter_map(|row| self.change_for(row)).inspect(|_| changes += 1)).await?;
            }
            progress.file.clone_from(&piece.file.name);
            if !planted(Mutant::DeadWorkerWrites) {
                self.record(Some(&progress)).await?;
            }
            advance(piece.file.row_bytes);
        }
        self.record(None).await.map(|()| changes)
    }

    /// Returns a row under its new key, unless that is the progress key, or a key of SQL that the new prefix does not name.
    fn change_for(&self, row: Row) -> Option<Change> {
        let key = Bytes::from([&self.new_prefix, &row.key[self.prefix.len()..]].concat());
        let is_unnamed = key.starts_with(sql::PREFIX) && !self.new_prefix.starts_with(sql::PREFIX);
        (key != self.progress_key && !is_unnamed).then_some((key, row.value))
    }

    async fn write(&self, rows: impl Iterator<Item = Change>) -> Result<(), Error> {
        let (mut changes, mut bytes) = (Vec::new(), 0);
        for (key, value) in rows {
            let size = key.len() + value.as_ref().map_or(0, Bytes::len);
            if changes.len() == WRITE_KEYS || bytes + size > WRITE_BYTES && !changes.is_empty() {
                self.fenced(std::mem::take(&mut changes)).await?;
                bytes = 0;
            }
            bytes += size;
            changes.push((key, value));
        }
        if changes.is_empty() { Ok(()) } else { self.fenced(changes).await.map(drop) }
    }

    async fn record(&mut self, progress: Option<&Progress>) -> Result<(), Error> {
        let value = progress.map(|progress| progress.encode_to_vec().into());
        self.version = self.fenced(vec![(self.progress_key.clone(), value)]).await?;
        Ok(())
    }

    async fn fenced(&self, changes: Vec<Change>) -> Result<u64, Error> {
        let written = self.target.write(self.progress_key.clone(), self.version, changes).await?;
        written.ok_or(Error::Contended("these keys"))
    }
}
