//! Applies entries in order, and turns them into one batch. All decisions were made by the leader.

use bytes::Bytes;
use keys::Timestamp;
use raft::{Entry, LogIndex, LogPosition, MOST_PAST_TERMS, Payload, RangeId};
use storage::engine::Batch;
use storage::key::{Local, encode_leased, encode_value, local, version};
use thiserror::Error;

use super::state::{Hold, Lease, Policy, RangeState, Recorded, Session, codec};
use crate::command::directory::Description;
use crate::command::effects::{Body, Change, DecodeError, Effects, Record, SessionUse, decode};
use crate::command::request::WriteOutcome;
use crate::mutant::{Mutant, planted};
use crate::types::{ClusterVersion, LeaseName, Owner};

/// The changes of entries to the engine, and the results of their commands.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AppliedEntries {
    /// The changes, to be written before any other change of this range.
    pub batch: Batch,
    /// The new versions of user keys, in the order of the log.
    pub changes: Vec<AppliedChange>,
    /// The intents that were stored or removed.
    pub intents: Vec<AppliedIntent>,
    /// The leases that were kept alive, and those of the etcd keyspace that began or ended.
    pub renewed: Vec<LeaseName>,
    /// The cost of reading the changes of the etcd keyspace, in units of versions with small values.
    pub etcd_effort: usize,
    /// The results of all entries that hold a command.
    pub commands: Vec<AppliedCommand>,
    /// The new range, if the entry is a split. The caller must [finish](RangeState::finish_split) it.
    pub child: Option<Box<RangeState>>,
    /// The range that ends, if the entry commits a merge. The caller must [absorb](RangeState::absorb) it.
    pub merged: Option<RangeId>,
    /// The ranges about which the directory has news.
    pub described: Vec<RangeId>,
}

/// A new version of a user key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AppliedChange {
    /// The user key. Like the value, it may share the memory of its whole entry, so copy what is kept for long.
    pub key: Bytes,
    /// Its value; `None` if the key was deleted.
    pub value: Option<Bytes>,
    /// The timestamp of the version. A resolved lock has that of its commit, which may be below earlier changes of
    /// other keys.
    pub version: Timestamp,
    /// The size of its key and value in the engine.
    pub stored_bytes: u64,
}

/// An intent that was stored or removed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AppliedIntent {
    /// The user key.
    pub key: Bytes,
    /// The id of its holder.
    pub holder: Timestamp,
    /// By how much the range has grown. An intent counts like a version.
    pub bytes: i64,
}

/// The result of one command, for the client that proposed it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AppliedCommand {
    /// The position of the entry. If its term is not that of the proposal, the proposal was lost, and this is another
    /// entry.
    pub position: LogPosition,
    /// The timestamp of the entry, which is also the id of a session or hold that it opened.
    pub timestamp: Timestamp,
    /// The outcome, if the command is a write.
    pub outcome: Option<WriteOutcome>,
}

/// An entry that cannot be applied, so that the replica must stop.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{at} cannot be applied: {fault}")]
pub struct ApplyError {
    /// The position of the entry. Neither this entry nor a later one was written.
    pub at: LogPosition,
    /// The reason.
    pub fault: ApplyFault,
}

/// The reason why an entry cannot be applied.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ApplyFault {
    /// The entry is damaged, malformed, or from a newer version.
    #[error(transparent)]
    Undecodable(#[from] DecodeError),
    /// The entry raises the cluster version beyond what this program supports.
    #[error(
        "the cluster moves to version {}, but this program supports {}: start a newer version",
        found.0, supported.0
    )]
    NewerClusterVersion {
        /// The new cluster version.
        found: ClusterVersion,
        /// The newest version that this program supports.
        supported: ClusterVersion,
    },
    /// The entry was evaluated for another epoch of the range, which is a bug of the proposer.
    #[error("it is for epoch {found}, but the range is at epoch {epoch}; this is a bug, please report it")]
    WrongEpoch {
        /// The epoch in the entry.
        found: u64,
        /// The epoch of the descriptor.
        epoch: u64,
    },
    /// The timestamp of the entry does not rise, which is a bug of the proposer.
    #[error("its timestamp {found} is not above {applied}; this is a bug, please report it")]
    TimestampBack {
        /// The timestamp of the entry.
        found: Timestamp,
        /// The timestamp of the entry before it.
        applied: Timestamp,
    },
    /// The entry has another revision of the etcd keyspace than the next one, which is a bug of the proposer.
    #[error("its revision is {found} instead of {expected}; this is a bug, please report it")]
    WrongRevision {
        /// The revision in the entry.
        found: i64,
        /// The one that follows from the applied state.
        expected: i64,
    },
    /// The entry records a write of a session that does not exist, which is a bug of the proposer.
    #[error("session {session} does not exist; this is a bug, please report it")]
    NoSession {
        /// The session.
        session: Timestamp,
    },
}

/// Applies committed entries. `state` is updated at once. The returned batch brings the engine to the same state, and
/// moves the applied position together with all other changes.
///
/// # Errors
/// An entry cannot be applied. Nothing may be written, `state` is unusable, and the replica must stop.
///
/// # Panics
/// The entries do not follow the applied position, or are not one of their [runs](super::runs).
pub fn apply(state: &mut RangeState, entries: &[Entry]) -> Result<AppliedEntries, ApplyError> {
    let mut applied =
        AppliedEntries { commands: Vec::with_capacity(entries.len()), ..AppliedEntries::default() };
    if state.applied.position.index == LogIndex::ZERO && !entries.is_empty() {
        applied.batch.put(local(state.range, Local::Descriptor), codec::encode_descriptor(&state.descriptor));
        let version = codec::encode_cluster_version(state.cluster_version);
        applied.batch.put(local(state.range, Local::ClusterVersion), version);
    }
    for entry in entries {
        let at = entry.position();
        let before = state.applied.position;
        assert_eq!(at.index, before.index.next(), "entries are applied in order, each once");
        assert!(at.term >= before.term, "terms never fall along the log");
        if let Payload::Command(bytes) = &entry.payload {
            let effects = decode(bytes).map_err(|error| ApplyError { at, fault: error.into() })?;
            let (timestamp, outcome) = (effects.timestamp, effects.outcome());
            assert!(
                entries.len() == 1 || !effects.body.is_reshaping(),
                "a split or a merge is applied alone"
            );
            state.command(at, effects, &mut applied).map_err(|fault| ApplyError { at, fault })?;
            applied.commands.push(AppliedCommand { position: at, timestamp, outcome });
        }
        state.applied.position = at;
        state.remember_term(at, &mut applied.batch);
    }
    if !entries.is_empty() {
        applied.batch.put(local(state.range, Local::Applied), codec::encode_applied(&state.applied));
    }
    Ok(applied)
}

impl RangeState {
    /// Remembers the first entry of each term, because the log forgets its terms when it is cut.
    fn remember_term(&mut self, at: LogPosition, batch: &mut Batch) {
        let known = self.terms.last_key_value().is_some_and(|(_, term)| *term == at.term);
        if known || self.cluster_version < ClusterVersion::SETTLES {
            return;
        }
        self.terms.insert(at.index, at.term);
        batch.put(local(self.range, Local::Term(at.index)), codec::encode_term(at.term));
        if self.terms.len() > MOST_PAST_TERMS
            && let Some((oldest, _)) = self.terms.pop_first()
        {
            batch.delete(local(self.range, Local::Term(oldest)));
        }
    }

    fn command(
        &mut self,
        at: LogPosition,
        effects: Effects,
        applied: &mut AppliedEntries,
    ) -> Result<(), ApplyFault> {
        let batch = &mut applied.batch;
        let timestamp = effects.timestamp;
        if effects.epoch != self.descriptor.epoch {
            return Err(ApplyFault::WrongEpoch { found: effects.epoch, epoch: self.descriptor.epoch });
        }
        if !effects.may_follow(self.applied.timestamp) && !planted(Mutant::TimestampsGoBack) {
            let applied = self.applied.timestamp;
            return Err(ApplyFault::TimestampBack { found: timestamp, applied });
        }
        if let Some(record) = effects.record() {
            self.record(record, &Recorded::of(&effects), timestamp, batch)?;
        }
        self.applied.timestamp = timestamp;
        match effects.body {
            Body::Tick
            | Body::Followed { .. }
            | Body::ConditionFailed(_)
            | Body::Conflict(_)
            | Body::GivenUp(_) => {}
            Body::Written(written) => self.change(written.changes, timestamp, applied),
            Body::KeepAlive(keys) => applied.renewed.extend(keys.into_iter().map(LeaseName::Key)),
            Body::Etcd(update) => self.etcd.apply(&update, timestamp, applied)?,
            Body::Lock(lock) => {
                batch.put(local(self.range, Local::Lock(lock.transaction)), codec::encode_lock(&lock));
                self.locks.insert(lock);
            }
            Body::Commit(written, commit) => {
                self.change(written.changes, timestamp, applied);
                applied
                    .batch
                    .put(local(self.range, Local::Commit(commit.transaction)), codec::encode_commit(&commit));
                self.commits.insert(commit.transaction, commit.detached());
            }
            Body::Resolve { transaction, committed } => {
                batch.delete(local(self.range, Local::Lock(transaction)));
                if let Some((lock, committed)) = self.locks.remove(transaction).zip(committed) {
                    self.change(lock.changes.iter().cloned(), committed, applied);
                }
            }
            Body::Stage(staged) => self.stage(*staged, timestamp, applied),
            Body::ResolveIntents(resolved) => self.resolve_intents(*resolved, applied),
            Body::RowLocks(logged) => self.log_row_locks(logged, batch),
            Body::ForgetCommits(ids) => {
                for id in ids {
                    batch.delete(local(self.range, Local::Commit(id)));
                    self.commits.remove(&id);
                }
            }
            Body::OpenSession { owner } => self.open_session(timestamp, owner, batch),
            Body::CloseSession { session } => self.close_session(session, batch),
            Body::ExpireSessions { floor } => self.expire_sessions(floor, batch),
            Body::GcThreshold { threshold } => {
                self.gc_threshold = self.gc_threshold.max(threshold);
                batch.put(local(self.range, Local::GcThreshold), codec::encode_timestamp(self.gc_threshold));
            }
            Body::Hold { id, timestamp, expires, owner } => {
                self.insert_hold(id, Hold { timestamp, expires, owner }, batch)
            }
            Body::ReleaseHold { id } => self.remove_hold(id, batch),
            Body::Bookmark { bookmark, expires } => self.set_bookmark(timestamp.0, *bookmark, expires, batch),
            Body::Barrier(barrier) => {
                self.barrier = self.barrier.max(barrier);
                batch.put(local(self.range, Local::Barrier), codec::encode_barrier(self.barrier));
            }
            Body::SetClusterVersion { version } => self.raise_cluster_version(version, batch)?,
            Body::SetPolicy { content } => {
                self.policy = Policy { version: timestamp, content };
                batch.put(local(self.range, Local::Policy), codec::encode_policy(&self.policy));
            }
            Body::Split(split) => applied.child = Some(Box::new(self.split(split, at, timestamp, batch))),
            Body::Merge(step) => applied.merged = self.merge(step, at.index, batch),
            Body::Ceiling(ceiling) => {
                self.ceiling = ceiling;
                // User ranges may write up to here, so the GC threshold has to follow.
                self.applied.last_write = ceiling.timestamp;
                batch.put(local(self.range, Local::Ceiling), codec::encode_ceiling(ceiling));
            }
            Body::SessionsUsed(uses) => uses.iter().for_each(|used| self.use_session(used, batch)),
            Body::ForgetSessions(ids) => ids.into_iter().for_each(|id| self.close_session(id, batch)),
            Body::Described(all) => {
                all.into_iter().for_each(|new| self.describe(new, batch, &mut applied.described));
            }
            Body::SetLayout(layout) => {
                batch.put(local(self.range, Local::Layout), codec::encode_layout(&layout));
                self.layout = Some(layout);
            }
            Body::Pin(true) => {
                self.is_pinned = true;
                batch.put(local(self.range, Local::Pinned), codec::encode_mark());
            }
            Body::Pin(false) => {
                self.is_pinned = false;
                batch.delete(local(self.range, Local::Pinned));
            }
        }
        Ok(())
    }

    fn describe(&mut self, new: Description, batch: &mut Batch, described: &mut Vec<RangeId>) {
        if !self.directory.is_news(&new) {
            return;
        }
        described.push(new.range);
        batch.put(local(self.range, Local::Description(new.range)), codec::encode_description(&new));
        for merged in self.directory.insert(new) {
            described.push(merged);
            batch.delete(local(self.range, Local::Description(merged)));
            batch.put(local(self.range, Local::Merged(merged)), codec::encode_mark());
        }
    }

    /// Writes versions with this timestamp. For a lock or an intent, it is below that of the entry.
    pub(super) fn change(
        &mut self,
        changes: impl IntoIterator<Item = Change>,
        timestamp: Timestamp,
        applied: &mut AppliedEntries,
    ) {
        let changes = changes.into_iter();
        applied.changes.reserve(changes.size_hint().0);
        for Change { key, value, ttl } in changes {
            self.applied.last_write = self.applied.timestamp;
            self.replace_lease(&key, ttl.map(|ttl| Lease { version: timestamp, ttl }), &mut applied.batch);
            let stored_key = version(&key, timestamp);
            let stored_value = match (&value, ttl) {
                (Some(value), Some(ttl)) => encode_leased(value, ttl),
                _ => encode_value(value.as_deref()),
            };
            let stored_bytes = (stored_key.len() + stored_value.len()) as u64;
            applied.batch.put(stored_key, stored_value);
            applied.changes.push(AppliedChange { key, value, version: timestamp, stored_bytes });
        }
    }

    fn record(
        &mut self,
        record: &Record,
        recorded: &Recorded,
        timestamp: Timestamp,
        batch: &mut Batch,
    ) -> Result<(), ApplyFault> {
        let Record { session: id, number, acknowledged_below, .. } = *record;
        // A user range learns of a session with its first write. The leader has checked it against the system range.
        if (!self.kind().holds_cluster_state() || planted(Mutant::ExpiredSessionExecutes))
            && !self.sessions.contains_key(&id)
        {
            self.open_session(id, None, batch);
        }
        self.sessions.get_mut(&id).ok_or(ApplyFault::NoSession { session: id })?.writes.insert(number);
        self.use_session(&SessionUse { session: id, last_active: timestamp, acknowledged_below }, batch);
        let recorded = codec::encode_outcome(recorded);
        batch.put(local(self.range, Local::SessionWrite(id, number)), recorded);
        Ok(())
    }

    /// Notes the use of a session, unless it has ended, and drops the outcomes that its client has received.
    fn use_session(&mut self, used: &SessionUse, batch: &mut Batch) {
        let SessionUse { session: id, last_active, acknowledged_below } = *used;
        let Some(session) = self.sessions.get_mut(&id) else { return };
        session.last_active = session.last_active.max(last_active);
        session.acknowledged_below = session.acknowledged_below.max(acknowledged_below);
        while let Some(acknowledged) = session.writes.first().copied().filter(|n| *n < acknowledged_below) {
            session.writes.remove(&acknowledged);
            batch.delete(local(self.range, Local::SessionWrite(id, acknowledged)));
        }
        batch.put(local(self.range, Local::Session(id)), codec::encode_session(session));
    }

    fn open_session(&mut self, id: Timestamp, owner: Option<Owner>, batch: &mut Batch) {
        let session = Session { last_active: id, acknowledged_below: 0, writes: Default::default(), owner };
        batch.put(local(self.range, Local::Session(id)), codec::encode_session(&session));
        self.sessions.insert(id, session);
    }

    fn close_session(&mut self, id: Timestamp, batch: &mut Batch) {
        if let Some(session) = self.sessions.remove(&id) {
            forget(self.range, id, &session, batch);
        }
    }

    fn expire_sessions(&mut self, floor: Timestamp, batch: &mut Batch) {
        let range = self.range;
        self.sessions.retain(|id, session| {
            let active = session.last_active >= floor;
            if !active {
                forget(range, *id, session, batch);
            }
            active
        });
        self.session_floor = self.session_floor.max(floor);
        let floor = codec::encode_timestamp(self.session_floor);
        batch.put(local(range, Local::SessionFloor), floor);
    }

    fn raise_cluster_version(&mut self, found: ClusterVersion, batch: &mut Batch) -> Result<(), ApplyFault> {
        let supported = self.supported;
        if found > supported {
            return Err(ApplyFault::NewerClusterVersion { found, supported });
        }
        self.cluster_version = self.cluster_version.max(found);
        let version = codec::encode_cluster_version(self.cluster_version);
        batch.put(local(self.range, Local::ClusterVersion), version);
        Ok(())
    }
}

/// Deletes everything about a session that has ended.
fn forget(range: RangeId, id: Timestamp, session: &Session, batch: &mut Batch) {
    batch.delete(local(range, Local::Session(id)));
    for number in &session.writes {
        batch.delete(local(range, Local::SessionWrite(id, *number)));
    }
}
