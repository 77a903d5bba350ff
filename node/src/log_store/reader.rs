//! Reads the logs from wherever they are at the moment.

use std::sync::{Arc, PoisonError, RwLock};

use raft::{Entry, LogIndex, RangeId, ReplicaId};
use storage::log_store::{DiskIdentity, FirstVoters, LogReader, LogStoreError, StoredReplica};

use super::segments::SegmentReader;
use crate::rocks::RocksLogReader;

/// Reads a [`DiskLogStore`](super::DiskLogStore).
#[derive(Clone)]
pub struct DiskLogReader(Arc<RwLock<Source>>);

enum Source {
    Rocks(RocksLogReader),
    Segments(SegmentReader),
}

impl DiskLogReader {
    pub(super) fn new(rocks: RocksLogReader) -> Self {
        Self(Arc::new(RwLock::new(Source::Rocks(rocks))))
    }

    /// Waits for the reads in progress, and makes all clones read the segments.
    pub(super) fn switch_to(&self, segments: SegmentReader) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Source::Segments(segments);
    }
}

macro_rules! forward {
    ($reader:ident.$method:ident($($argument:expr),*)) => {
        match &*$reader.0.read().unwrap_or_else(PoisonError::into_inner) {
            Source::Rocks(source) => source.$method($($argument),*),
            Source::Segments(source) => source.$method($($argument),*),
        }
    };
}

impl LogReader for DiskLogReader {
    fn identity(&self) -> Result<Option<(DiskIdentity, u64)>, LogStoreError> {
        forward!(self.identity())
    }

    fn first_voters(&self) -> Result<Option<FirstVoters>, LogStoreError> {
        forward!(self.first_voters())
    }

    fn replicas(&self) -> Result<Vec<(RangeId, StoredReplica)>, LogStoreError> {
        forward!(self.replicas())
    }

    fn removed(&self) -> Result<Vec<(RangeId, ReplicaId)>, LogStoreError> {
        forward!(self.removed())
    }

    fn entries(
        &self,
        range: RangeId,
        first: LogIndex,
        last: LogIndex,
        max_bytes: usize,
    ) -> Result<Vec<Entry>, LogStoreError> {
        forward!(self.entries(range, first, last, max_bytes))
    }
}
