//! Stores how much is left of idle leases, so that a restart of all voters does not give them their whole TTL again.
//!
//! Each replica keeps its own checkpoint in the data engine, outside the state that is replicated. The checkpoint has a
//! clock that runs only while the node does, so no wall clock can end a lease early. A lease that has not been renewed for
//! a while gets a row, which says when it runs out on that clock. The row stays as it is until the lease is renewed or
//! ends, and only the header is rewritten as time passes.
//!
//! The header names the last applied entry, and the checkpoint is valid only for the state after exactly that entry. So a
//! snapshot voids it, and so does any entry that an older program applies.
//!
//! ```text
//! header = LOCAL 0 0xff range           -> index term clock
//! row    = LOCAL 0 0xff range 0 id      -> due                  a lease of etcd
//!          LOCAL 0 0xff range 1 key     -> due                  a native lease
//! ```
//!
//! All numbers have eight bytes and are big-endian. Times are in milliseconds. Range 0 does not exist, so no snapshot and
//! no older program looks at these keys.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use keys::prefix_end;
use raft::{LogPosition, RangeId, Time};
use storage::engine::{Batch, Cursor, Engine, EngineError, Span, View};
use storage::key::local_span;

use crate::mutant::{Mutant, planted};
use crate::range::{AppliedEntries, RangeState};
use crate::replica::{Context, Outbox, Replica, Settings};
use crate::types::LeaseName;

const ETCD: u8 = 0;
const NATIVE: u8 = 1;
/// The longest time between two checkpoints. A lease that is renewed more often than this needs no row.
const LONGEST_PERIOD: Duration = Duration::from_secs(60);
/// One round of maintenance looks at leases until their names add up to this many bytes.
const STEP_BYTES: usize = 256 << 10;

/// Returns the time between two checkpoints. It begins short, so that leases also age on a node that keeps restarting.
pub(crate) fn checkpoint_period(uptime: Duration, settings: &Settings) -> Duration {
    (uptime / 2).min(LONGEST_PERIOD).max(settings.raft.election_timeout)
}

/// What a replica has stored about its timers.
#[derive(Debug)]
pub(in crate::replica) struct Checkpoint {
    /// When the leases with a row run out, on the clock of the checkpoint.
    rows: BTreeMap<LeaseName, u64>,
    /// Whether the engine may have rows that `rows` lacks. They have to be deleted before a new header makes them valid.
    has_stale_rows: bool,
    /// When the replica started, and what the clock of the checkpoint showed then.
    started: (Time, u64),
    /// When the next pass over the timers begins, and the last lease that an unfinished pass has looked at.
    pass_due: Time,
    passed: Option<LeaseName>,
}

impl Checkpoint {
    pub(in crate::replica) fn new(now: Time) -> Self {
        Self { rows: BTreeMap::new(), has_stale_rows: true, started: (now, 0), pass_due: now, passed: None }
    }

    /// Gives up the rows, because leases may have been renewed in entries that this replica has not applied.
    pub(in crate::replica) fn abandon(&mut self) {
        *self = Self::new(self.started.0);
    }

    /// Adds to the batch of some entries what keeps the checkpoint valid after them.
    pub(in crate::replica) fn applied(
        &mut self,
        state: &RangeState,
        now: Time,
        applied: &mut AppliedEntries,
    ) {
        if self.rows.is_empty() {
            return;
        }
        let changed = applied.changes.iter().map(|change| LeaseName::Key(change.key.clone()));
        for name in changed.chain(applied.renewed.iter().cloned()) {
            if !planted(Mutant::CheckpointSurvivesRenewal) && self.rows.remove(&name).is_some() {
                applied.batch.delete(row_key(state.range(), &name));
            }
        }
        self.write_header(state, now, &mut applied.batch);
    }

    fn write_header(&self, state: &RangeState, now: Time, batch: &mut Batch) {
        let key = header_key(state.range());
        if self.rows.is_empty() {
            batch.delete(key);
        } else {
            batch.put(key, header(state.applied().position, self.clock(now)));
        }
    }

    /// Returns what the clock of the checkpoint shows at a time, rounded down.
    fn clock(&self, time: Time) -> u64 {
        let (started, clock) = self.started;
        clock.saturating_add(u64::try_from(time.since(started).as_millis()).unwrap_or(u64::MAX))
    }
}

impl Replica {
    /// Shortens the timers to what the last run of the node has stored, if that is valid for the state.
    pub(crate) fn load_checkpoint(&mut self, view: &impl View, now: Time) -> Result<(), EngineError> {
        let key = header_key(self.state.range());
        let Some(stored) = view.get(&key)? else { return Ok(()) };
        let Some(clock) = stored.last_chunk().copied().map(u64::from_be_bytes) else { return Ok(()) };
        if stored != header(self.state.applied().position, clock) && !planted(Mutant::CheckpointOfOtherState)
        {
            return Ok(());
        }
        self.checkpoint = Checkpoint { has_stale_rows: false, started: (now, clock), ..Checkpoint::new(now) };
        visit_keys(view, self.state.range(), |row, due| {
            let (Some(name), Ok(due)) = (row.strip_prefix(&key[..]).and_then(name_in), due.try_into()) else {
                return;
            };
            let due = u64::from_be_bytes(due);
            self.timers.shorten(&name, now + Duration::from_millis(due.saturating_sub(clock)));
            self.checkpoint.rows.insert(name, due);
        })
    }

    /// Advances the clock of the checkpoint, and adds rows for idle leases when that is due.
    pub(in crate::replica) fn write_checkpoint<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), EngineError> {
        let (now, mut batch) = (context.now.time, Batch::default());
        if std::mem::take(&mut self.checkpoint.has_stale_rows) && !planted(Mutant::StaleCheckpointIsRevived) {
            batch = delete_checkpoint(&context.engine.view(), self.state.range())?;
        }
        if self.checkpoint.pass_due <= now && !planted(Mutant::RestartOfAllRenews) {
            self.add_idle_leases(now, context.settings, &mut batch);
        }
        if !self.checkpoint.rows.is_empty() {
            self.checkpoint.write_header(&self.state, now, &mut batch);
            out.applied.has_checkpoint = true;
        }
        if batch.is_empty() { Ok(()) } else { context.engine.write(batch) }
    }

    /// Takes a step of the pass over the timers.
    fn add_idle_leases(&mut self, now: Time, settings: &Settings, batch: &mut Batch) {
        let (checkpoint, mut bytes) = (&mut self.checkpoint, 0);
        let period = checkpoint_period(now.since(checkpoint.started.0), settings);
        let after = checkpoint.passed.take();
        for (name, timer) in self.timers.after(after.as_ref()) {
            // Rounding up keeps the lease from ending early.
            let due = checkpoint.clock(timer.due).saturating_add(1);
            let is_idle =
                self.state.ttl_of(name).is_some_and(|(_, ttl)| timer.due.since(now) + period <= ttl);
            // Another voter may have shortened the timer since its row was written.
            if is_idle && checkpoint.rows.get(name).is_none_or(|stored| due < *stored) {
                batch.put(row_key(self.state.range(), name), due.to_be_bytes().to_vec());
                checkpoint.rows.insert(name.clone(), due);
            }
            bytes += name.size();
            if bytes >= STEP_BYTES {
                checkpoint.passed = Some(name.clone());
                return;
            }
        }
        checkpoint.pass_due = now + period;
    }
}

/// Returns a batch that deletes the checkpoint of a range.
pub(crate) fn delete_checkpoint(view: &impl View, range: RangeId) -> Result<Batch, EngineError> {
    let mut batch = Batch::default();
    visit_keys(view, range, |key, _| batch.delete(key.to_vec()))?;
    Ok(batch)
}

/// Passes the header and the rows of a range's checkpoint to `visit`.
fn visit_keys(
    view: &impl View,
    range: RangeId,
    mut visit: impl FnMut(&[u8], &[u8]),
) -> Result<(), EngineError> {
    let start = header_key(range);
    let span = Span { end: prefix_end(&start), start };
    let mut cursor = view.cursor(&span);
    cursor.seek(&span.start)?;
    while let Some((key, value)) = cursor.entry() {
        visit(key, value);
        cursor.next()?;
    }
    Ok(())
}

fn header_key(range: RangeId) -> Vec<u8> {
    [&local_span(RangeId(0)).start[..], &[0xff], &range.0.to_be_bytes()].concat()
}

fn header(applied: LogPosition, clock: u64) -> Vec<u8> {
    [applied.index.0, applied.term.0, clock].map(u64::to_be_bytes).concat()
}

fn row_key(range: RangeId, name: &LeaseName) -> Vec<u8> {
    match name {
        LeaseName::Etcd(id) => [&header_key(range)[..], &[ETCD], &id.to_be_bytes()].concat(),
        LeaseName::Key(key) => [&header_key(range)[..], &[NATIVE], key].concat(),
    }
}

/// Returns the lease that the rest of a key names, after the key of the header.
fn name_in(rest: &[u8]) -> Option<LeaseName> {
    match rest.split_first()? {
        (&ETCD, id) => id.try_into().ok().map(i64::from_be_bytes).map(LeaseName::Etcd),
        (&NATIVE, key) => Some(LeaseName::Key(Bytes::copy_from_slice(key))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use raft::{LogIndex, Term};

    use super::*;

    #[test]
    fn the_records_keep_their_format() {
        let (range, key) = (RangeId(2), b"\x01\0\0\0\0\0\0\0\0\xff\0\0\0\0\0\0\0\x02");
        assert_eq!(header_key(range), key);
        let applied = LogPosition { index: LogIndex(3), term: Term(4) };
        assert_eq!(header(applied, 5), b"\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x04\0\0\0\0\0\0\0\x05");
        for (name, rest) in [
            (LeaseName::Etcd(-2), &b"\0\xff\xff\xff\xff\xff\xff\xff\xfe"[..]),
            (LeaseName::Key(Bytes::from_static(b"lock")), b"\x01lock"),
        ] {
            assert_eq!(row_key(range, &name), [key, rest].concat());
            assert_eq!(name_in(rest), Some(name));
        }
    }
}
