//! Loads the state of a range from the engine, at the start and after a snapshot.

use bytes::Bytes;
use keys::Timestamp;
use raft::RangeId;
use storage::engine::{Cursor, View};
use storage::key::{Local, decode_local, etcd, leased_key, local, local_span};

use super::{RangeState, Recorded, codec};
use crate::range::StateError;
use crate::types::ClusterVersion;
use crate::types::codec::Malformed;

impl RangeState {
    /// Loads the state of a range from `view`. An empty view gives the state before the first entry. `supported` is the
    /// newest cluster version that this program supports.
    ///
    /// # Errors
    /// The state cannot be read, and the replica cannot start.
    pub fn load<V: View>(view: &V, range: RangeId, supported: ClusterVersion) -> Result<Self, StateError> {
        let mut state = Self::empty(range, supported);
        let (span, tables) = (local_span(range), etcd::tables_span());
        let mut cursor = view.cursor(&span);
        cursor.seek(&span.start)?;
        while let Some((key, value)) = cursor.entry() {
            if tables.contains(key) {
                cursor.seek(&tables.end)?;
                continue;
            }
            if let Some(leased) = leased_key(key) {
                let lease = codec::decode_lease(&Bytes::copy_from_slice(value))?;
                state.remember_lease(Bytes::copy_from_slice(leased), lease);
            } else {
                state.take(decode_local(key)?.1, value)?;
            }
            // Checked at once, because what a newer version has added after it would look like damage.
            if state.cluster_version > supported {
                return Err(StateError::NewerClusterVersion { found: state.cluster_version, supported });
            }
            cursor.next()?;
        }
        Ok(state)
    }

    fn take(&mut self, what: Local, value: &[u8]) -> Result<(), StateError> {
        if let Local::SessionWrite(session, number) = what {
            // Sessions sort before their writes. The outcome itself is not needed in memory.
            let session = self.sessions.get_mut(&session);
            let cause = Malformed::NotCanonical { what: "an outcome without its session" };
            session.ok_or(StateError::Local { what, cause })?.writes.insert(number);
            return Ok(());
        }
        let value = &Bytes::copy_from_slice(value);
        match what {
            Local::Applied => self.applied = codec::decode_applied(value)?,
            Local::Descriptor => self.descriptor = codec::decode_descriptor(self.range, value)?,
            Local::ClusterVersion => self.cluster_version = codec::decode_cluster_version(value)?,
            Local::GcThreshold => self.gc_threshold = codec::decode_timestamp(what, value)?,
            Local::SessionFloor => self.session_floor = codec::decode_timestamp(what, value)?,
            Local::Policy => self.policy = codec::decode_policy(value)?,
            Local::Barrier => self.barrier = codec::decode_barrier(value)?,
            Local::Ceiling => self.ceiling = codec::decode_ceiling(value)?,
            Local::SplitOrigin => self.origin = Some(codec::decode_origin(value)?),
            Local::Layout => self.layout = Some(codec::decode_layout(value)?.into()),
            Local::Pinned => self.is_pinned = codec::decode_mark(what, value).map(|()| true)?,
            Local::Merging => self.merging = Some(codec::decode_merging(value)?),
            Local::Description(_) => {
                self.directory.insert(codec::decode_description(what, value)?);
            }
            Local::Merged(range) => {
                codec::decode_mark(what, value)?;
                self.directory.insert_merged(range);
            }
            Local::Session(id) => {
                self.sessions.insert(id, codec::decode_session(what, value)?);
            }
            Local::Hold(id) => {
                self.holds.insert(id, codec::decode_hold(what, value)?);
            }
            Local::Bookmark(id) => {
                self.bookmarks.insert(id, codec::decode_bookmark(what, value)?);
            }
            Local::ClusterOrigin => self.cluster_origin = codec::decode_cluster_origin(value)?,
            Local::Term(first) => {
                self.terms.insert(first, codec::decode_term(what, value)?);
            }
            Local::Lock(_) => self.locks.insert(codec::decode_lock(what, value)?.into()),
            Local::Commit(id) => {
                self.commits.insert(id, codec::decode_commit(what, value)?);
            }
            Local::Holder(_) => self.holders.insert(codec::decode_holder(what, value)?),
            Local::HeldSpans(id) => {
                // Holders sort before their spans.
                let cause = Malformed::NotCanonical { what: "spans without their holder" };
                let holder = self.holders.get_mut(id).ok_or(StateError::Local { what, cause })?;
                holder.spans = codec::decode_held_spans(what, value)?;
            }
            Local::RowLock(_) => {
                let lock = codec::decode_row_lock(what, value)?;
                self.row_locks.insert(lock.grant, lock);
            }
            Local::EtcdRevisions => self.etcd.load_revisions(value)?,
            Local::EtcdLease(id) => self.etcd.load_lease(id, value)?,
            Local::SessionWrite(..) | Local::Followed | Local::Leases | Local::EtcdSwept => {}
        }
        Ok(())
    }

    /// Returns the record of a session's write.
    pub(crate) fn recorded_in<V: View>(
        view: &V,
        range: RangeId,
        session: Timestamp,
        number: u64,
    ) -> Result<Recorded, StateError> {
        let what = Local::SessionWrite(session, number);
        let cause = Malformed::Truncated;
        let stored = view.get(&local(range, what))?.ok_or(StateError::Local { what, cause })?;
        codec::decode_outcome(what, &stored)
    }
}
