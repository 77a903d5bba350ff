//! Encoding of effects.

use bytes::Bytes;
use raft::codec::encode_configuration;
use raft::{Configuration, LogPosition};

use super::{
    Body, Ceiling, Change, ConditionFailed, Effects, FORMAT, Fingerprint, MergeStep, Record, SessionUse,
    Written, kind, step,
};
use crate::types::codec::{Sink, Writer};

/// Encodes an entry in a single allocation.
///
/// # Panics
/// The keys of the changes do not rise strictly, which is a bug of the caller.
#[must_use]
pub fn encode(effects: &Effects) -> Bytes {
    let mut size = size_of::<u32>();
    write(effects, &mut size);
    let mut out = Vec::with_capacity(size);
    write(effects, &mut out);
    let crc = crc32fast::hash(&out);
    out.extend(crc.to_le_bytes());
    debug_assert_eq!(out.len(), size);
    out.into()
}

fn write(effects: &Effects, out: &mut impl Sink) {
    let mut writer = Writer::new(out);
    writer.byte(FORMAT);
    let anchored = effects.anchor.as_ref().map_or(0, |_| kind::ANCHORED);
    let leased = if effects.body.has_ttls() { kind::LEASED } else { 0 };
    writer.byte(kind_of(&effects.body) | anchored | leased);
    writer.number(effects.epoch);
    writer.timestamp(effects.timestamp);
    match &effects.body {
        Body::Tick => {}
        Body::Split(split) => {
            writer.sized(&split.key);
            writer.number(split.child.0);
            writer.configuration(&split.configuration);
        }
        Body::Ceiling(ceiling) => writer.ceiling(*ceiling),
        Body::SessionsUsed(uses) => writer.session_uses(uses),
        Body::ForgetSessions(ids) | Body::ForgetCommits(ids) => {
            writer.list(ids, |out, id| out.timestamp(*id))
        }
        Body::Conflict(conflict) => {
            writer.record(&conflict.record);
            writer.number(conflict.index.into());
            writer.timestamp(conflict.version);
            writer.sized(&conflict.key);
        }
        Body::KeepAlive(keys) => writer.list(keys, |out, key| out.sized(key)),
        Body::Lock(lock) => writer.lock(lock),
        Body::Commit(written, commit) => {
            writer.number(written.deleted);
            writer.flag(written.record.is_some());
            written.record.iter().for_each(|record| writer.record(record));
            writer.changes(&written.changes);
            writer.commit(commit);
        }
        Body::Resolve { transaction, committed } => {
            writer.timestamp(*transaction);
            writer.optional_timestamp(*committed);
        }
        Body::Followed { index } => writer.number(index.0),
        Body::Described(descriptions) => writer.list(descriptions, Writer::description),
        Body::SetLayout(layout) => writer.layout(layout),
        Body::Pin(is_pinned) => writer.flag(*is_pinned),
        Body::Merge(step) => writer.merge_step(*step),
        Body::OpenSession { owner } => writer.owner(*owner),
        Body::Bookmark { bookmark, expires } => {
            writer.bookmark(bookmark);
            writer.timestamp(*expires);
        }
        Body::SetPolicy { content } => writer.sized(content),
        Body::Written(written) => writer.written(written),
        Body::ConditionFailed(failed) => writer.condition_failed(failed),
        Body::GivenUp(record) => writer.record(&Record { request: None, ..*record }),
        Body::CloseSession { session } => writer.timestamp(*session),
        Body::ExpireSessions { floor } => writer.timestamp(*floor),
        Body::GcThreshold { threshold } => writer.timestamp(*threshold),
        Body::Hold { id, timestamp, expires, owner } => {
            writer.number(*id);
            writer.timestamp(*timestamp);
            writer.timestamp(*expires);
            writer.owner(*owner);
        }
        Body::Etcd(update) => writer.etcd_update(update),
        Body::Stage(staged) => writer.staged(staged),
        Body::ResolveIntents(resolved) => writer.resolved_intents(resolved),
        Body::RowLocks(logged) => writer.logged_locks(logged),
        Body::Barrier(barrier) => writer.number(*barrier),
        Body::ReleaseHold { id } => writer.number(*id),
        Body::SetClusterVersion { version } => writer.number(u64::from(version.0)),
    }
    if let Some(anchor) = &effects.anchor {
        writer.sized(anchor);
    }
    writer.ttls(effects.body.changes());
}

fn kind_of(body: &Body) -> u8 {
    match body {
        Body::Tick => kind::TICK,
        Body::Written(Written { record: Some(Record { request: Some(_), .. }), .. }) => kind::REQUEST_WRITTEN,
        Body::Written(_) => kind::WRITTEN,
        Body::ConditionFailed(failed) if failed.record.request.is_some() => kind::REQUEST_FAILED,
        Body::ConditionFailed(_) => kind::CONDITION_FAILED,
        Body::GivenUp(_) => kind::GIVEN_UP,
        Body::CloseSession { .. } => kind::CLOSE_SESSION,
        Body::OpenSession { owner: None } => kind::OPEN_SESSION,
        Body::OpenSession { owner: Some(_) } => kind::OPEN_OWNED_SESSION,
        Body::ExpireSessions { .. } => kind::EXPIRE_SESSIONS,
        Body::GcThreshold { .. } => kind::GC_THRESHOLD,
        Body::Hold { owner: None, .. } => kind::HOLD,
        Body::Hold { owner: Some(_), .. } => kind::OWNED_HOLD,
        Body::Bookmark { .. } => kind::BOOKMARK,
        Body::Etcd(_) => kind::ETCD,
        Body::Stage(_) => kind::STAGE,
        Body::ResolveIntents(_) => kind::RESOLVE_INTENTS,
        Body::RowLocks(_) => kind::ROW_LOCKS,
        Body::Barrier(_) => kind::BARRIER,
        Body::SetPolicy { .. } => kind::SET_POLICY,
        Body::ReleaseHold { .. } => kind::RELEASE_HOLD,
        Body::SetClusterVersion { .. } => kind::SET_CLUSTER_VERSION,
        Body::Split(split) if split.is_pinned => kind::PINNED_SPLIT,
        Body::Split(_) => kind::SPLIT,
        Body::Ceiling(_) => kind::CEILING,
        Body::SessionsUsed(_) => kind::SESSIONS_USED,
        Body::ForgetSessions(_) => kind::FORGET_SESSIONS,
        Body::Followed { .. } => kind::FOLLOWED,
        Body::Described(_) => kind::DESCRIBED,
        Body::SetLayout(layout) if layout.regions.is_empty() => kind::SET_LAYOUT,
        Body::SetLayout(_) => kind::SET_LAYOUT_WITH_REGIONS,
        Body::Pin(_) => kind::PIN,
        Body::Merge(_) => kind::MERGE,
        Body::Conflict(_) => kind::CONFLICT,
        Body::Lock(_) => kind::LOCK,
        Body::Commit(..) => kind::COMMIT,
        Body::Resolve { .. } => kind::RESOLVE,
        Body::ForgetCommits(_) => kind::FORGET_COMMITS,
        Body::KeepAlive(_) => kind::KEEP_ALIVE,
    }
}

impl<S: Sink> Writer<'_, S> {
    pub(crate) fn position(&mut self, position: LogPosition) {
        self.number(position.index.0);
        self.number(position.term.0);
    }

    pub(crate) fn configuration(&mut self, configuration: &Configuration) {
        let mut encoded = Vec::new();
        encode_configuration(configuration, &mut encoded);
        self.sized(&encoded);
    }

    pub(crate) fn ceiling(&mut self, ceiling: Ceiling) {
        self.timestamp(ceiling.timestamp);
        self.number(ceiling.next_range.0);
    }

    pub(crate) fn session_uses(&mut self, uses: &[SessionUse]) {
        self.list(uses, |writer, used| {
            writer.timestamp(used.session);
            writer.timestamp(used.last_active);
            writer.number(used.acknowledged_below);
        });
    }

    fn merge_step(&mut self, of: MergeStep) {
        let (step, numbers) = match of {
            MergeStep::Begin { right } => (step::BEGIN, [Some(right.0), None]),
            MergeStep::Freeze { left, epoch } => (step::FREEZE, [Some(left.0), Some(epoch)]),
            MergeStep::Commit { right } => (step::COMMIT, [Some(right.0), None]),
            MergeStep::Abort => (step::ABORT, [None; 2]),
            MergeStep::Thaw => (step::THAW, [None; 2]),
        };
        self.byte(step);
        numbers.into_iter().flatten().for_each(|number| self.number(number));
    }

    fn written(&mut self, written: &Written) {
        self.number(written.deleted);
        match &written.record {
            // The kind of the entry already says that there is a record.
            Some(record) if record.request.is_some() => self.record(record),
            Some(record) => {
                self.flag(true);
                self.record(record);
            }
            None => self.flag(false),
        }
        self.changes(&written.changes);
    }

    pub(crate) fn changes(&mut self, changes: &[Change]) {
        assert!(
            changes.is_sorted_by(|a, b| a.key < b.key),
            "the changes of a write must be on keys that rise"
        );
        self.list(changes, |writer, change| {
            writer.sized(&change.key);
            writer.optional(change.value.as_deref());
        });
    }

    /// Writes the TTLs of changes, or nothing if they have none.
    pub(crate) fn ttls(&mut self, changes: &[Change]) {
        let ttls: Vec<_> = changes.iter().enumerate().filter_map(|(at, of)| Some((at, of.ttl?))).collect();
        if !ttls.is_empty() {
            self.list(&ttls, |writer, (at, ttl)| {
                writer.count(*at);
                writer.number(ttl.millis().into());
            });
        }
    }

    fn condition_failed(&mut self, failed: &ConditionFailed) {
        self.record(&failed.record);
        self.number(u64::from(failed.index));
        self.timestamp(failed.version);
        self.optional(failed.value.as_deref());
    }

    fn record(&mut self, record: &Record) {
        self.timestamp(record.session);
        self.number(record.number);
        self.number(record.acknowledged_below);
        if let Some(Fingerprint(request)) = record.request {
            self.number(request.into());
        }
    }
}
