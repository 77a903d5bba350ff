//! An in-memory engine for state machine data.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use keys::Timestamp;

use super::sorted::{Position, Record, SortedMap};
use super::{Choose, DiskFault, Faults, lock};
use crate::engine::{Batch, Change, Cursor, Engine, EngineError, Estimate, IngestEntry, Span, View};
use crate::garbage::{Collector, Dropped};
use crate::key::filter_prefix;

/// An in-memory [`Engine`].
#[derive(Clone, Debug, Default)]
pub struct MemoryEngine {
    shared: Arc<Mutex<Shared>>,
}

/// A batch: each key with its new value, or `None` if it is deleted.
type Changes = Vec<(Bytes, Option<Bytes>)>;

#[derive(Debug, Default)]
struct Shared {
    current: SortedMap,
    /// The state that is sure to survive a crash.
    persisted: SortedMap,
    /// The batches that are in `current` but not in `persisted`, oldest first.
    pending: VecDeque<Changes>,
    /// Whether one of them may have put versions out of order.
    needs_flush: bool,
    collector: Collector,
    stagings: BTreeMap<String, MemoryEngine>,
    /// Bytes that estimates add for each of these keys.
    overestimated: Vec<(Vec<u8>, u64)>,
    flush_scale: Option<f64>,
    /// The engine wants a flush at this many pending batches.
    capacity: Option<usize>,
    /// Shared with the staging areas, which are on the same disk.
    faults: Arc<Mutex<Faults>>,
}

impl MemoryEngine {
    /// Returns the number of batches that are not durable.
    #[must_use]
    pub fn unflushed(&self) -> usize {
        lock(&self.shared).pending.len()
    }

    /// Makes the oldest `batches` durable, as a real engine does now and then without a flush.
    pub fn flush_oldest(&self, batches: usize) {
        lock(&self.shared).flush_oldest(batches);
    }

    /// Simulates a compaction of the durable entries that `is_included` chooses. Returns how many it has dropped.
    pub fn compact(&self, mut is_included: impl FnMut() -> bool) -> usize {
        let mut shared = lock(&self.shared);
        // Existing views are copies, which lose nothing.
        shared.collector.advance(0);
        // Every version is reported by itself, and none that is deleted already. So counts can be checked exactly.
        let (mut filter, durable) = (shared.collector.filter(0), shared.persisted.clone());
        let (mut position, mut dropped) = (durable.lower_bound(&[]), 0);
        while let Some((key, record)) = durable.at(position) {
            if is_included() && shared.current.get(key).is_some() && filter.drops(key, record.value.len()) {
                shared.current.remove(key);
                shared.persisted.remove(key);
                dropped += 1;
            }
            position = durable.after(position);
        }
        dropped
    }

    /// Returns the size of what compactions have dropped in `span`, and nobody has [taken](Engine::take_dropped).
    #[must_use]
    pub fn dropped_bytes(&self, span: &Span) -> u64 {
        lock(&self.shared).collector.dropped_bytes(span)
    }

    /// Returns another engine with the durable contents of this one.
    #[must_use]
    pub fn durable_copy(&self) -> Self {
        self.copy_to(&Arc::default())
    }

    /// Returns a copy on the disk that has these `faults`.
    fn copy_to(&self, faults: &Arc<Mutex<Faults>>) -> Self {
        let shared = lock(&self.shared);
        let stagings = shared.stagings.iter().map(|(name, staging)| (name.clone(), staging.copy_to(faults)));
        let copy = Shared {
            current: shared.persisted.clone(),
            persisted: shared.persisted.clone(),
            pending: VecDeque::new(),
            needs_flush: false,
            collector: Collector::default(),
            stagings: stagings.collect(),
            overestimated: shared.overestimated.clone(),
            flush_scale: shared.flush_scale,
            capacity: shared.capacity,
            faults: Arc::clone(faults),
        };
        Self { shared: Arc::new(Mutex::new(copy)) }
    }

    /// Simulates a crash of the process or the machine. The newest batches that are not durable are lost.
    pub fn crash(&self, choose: Choose<'_>) {
        let mut shared = lock(&self.shared);
        let kept = choose(shared.pending.len() + 1);
        shared.flush_oldest(kept);
        shared.pending.clear();
        shared.needs_flush = false;
        shared.collector = Collector::default();
        shared.current = shared.persisted.clone();
        *lock(&shared.faults) = Faults::default();
    }

    /// Makes the engine fail after `calls` more changes, and from then on.
    pub fn fail_after(&self, calls: usize, fault: DiskFault) {
        lock(&lock(&self.shared).faults).armed = Some((calls, fault));
    }

    /// Adds `bytes` to the estimates that include `key`. A real engine counts a whole block at the block's last key.
    pub fn overestimate(&self, key: &[u8], bytes: u64) {
        lock(&self.shared).overestimated.push((key.to_vec(), bytes));
    }

    /// Sets what [`Engine::flush_scale`] returns, as if the database had grown.
    pub fn set_flush_scale(&self, scale: f64) {
        lock(&self.shared).flush_scale = Some(scale);
    }

    /// Makes the engine [want a flush](Engine::wants_flush) while this many batches are not durable.
    pub fn set_capacity(&self, batches: usize) {
        lock(&self.shared).capacity = Some(batches);
    }

    /// Damages a durable value. From now on, reading it is an error, even after a crash. Existing views are
    /// unaffected, as if they had cached it. Returns whether the key exists.
    pub fn damage(&self, key: &[u8]) -> bool {
        let mut shared = lock(&self.shared);
        if shared.persisted.damage(key) {
            // A newer value that is not durable is stored elsewhere.
            let rewritten = shared.pending.iter().flatten().any(|(changed, _)| changed == key);
            return rewritten || shared.current.damage(key);
        }
        false
    }
}

impl Shared {
    fn flush_oldest(&mut self, batches: usize) {
        for batch in self.pending.drain(..batches.min(self.pending.len())) {
            apply(&mut self.persisted, &batch);
        }
        self.needs_flush &= !self.pending.is_empty();
    }

    fn change(&mut self, action: &'static str) -> Result<(), EngineError> {
        match lock(&self.faults).strike() {
            None => Ok(()),
            Some(DiskFault::NoSpace) => Err(EngineError::NoSpace { action }),
            Some(DiskFault::Io) => Err(EngineError::Io { action, detail: "an injected fault".into() }),
        }
    }
}

fn apply(map: &mut SortedMap, changes: &Changes) {
    for (key, value) in changes {
        match value {
            Some(value) => map.insert(key.clone(), value.clone()),
            None => map.remove(key),
        }
    }
}

/// Returns whether a change puts a version of a key that has a newer one.
fn is_outdated(map: &SortedMap, change: &Change) -> bool {
    let Change::Put { key, .. } = change else { return false };
    let prefix = filter_prefix(key);
    prefix.len() < key.len()
        && map.at(map.lower_bound(prefix)).is_some_and(|(newest, _)| newest[..] < key[..])
}

fn clear(map: &mut SortedMap, span: &Span) {
    while let Some((key, _)) = map.at(map.lower_bound(&span.start)).filter(|(key, _)| span.contains(key)) {
        let key = key.clone();
        map.remove(&key);
    }
}

fn check(key: &[u8], record: &Record) -> Result<(), EngineError> {
    if record.damaged {
        return Err(EngineError::Corruption { detail: format!("the checksum of key {key:x?} is wrong") });
    }
    Ok(())
}

fn read(map: &SortedMap, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
    map.get(key).map(|record| check(key, record).map(|()| record.value.clone())).transpose()
}

fn refused(detail: &str) -> EngineError {
    EngineError::Refused { detail: detail.into() }
}

fn check_name(name: &str) -> Result<(), EngineError> {
    if name.is_empty() || !name.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-')) {
        return Err(refused("the name of a staging area is not allowed"));
    }
    Ok(())
}

impl Engine for MemoryEngine {
    type View = MemoryView;

    fn write(&self, batch: Batch) -> Result<(), EngineError> {
        let mut shared = lock(&self.shared);
        shared.change("write")?;
        shared.needs_flush |= batch.changes.iter().any(|change| is_outdated(&shared.current, change));
        let change = |change| match change {
            Change::Put { key, value } => (Bytes::from(key), Some(value)),
            Change::Delete { key } => (Bytes::from(key), None),
        };
        let changes = batch.changes.into_iter().map(change).collect();
        apply(&mut shared.current, &changes);
        shared.pending.push_back(changes);
        Ok(())
    }

    fn view(&self) -> MemoryView {
        let shared = lock(&self.shared);
        MemoryView { map: shared.current.clone(), needs_flush: shared.needs_flush }
    }

    fn flush(&self) -> Result<(), EngineError> {
        let mut shared = lock(&self.shared);
        shared.change("flush")?;
        shared.flush_oldest(usize::MAX);
        Ok(())
    }

    fn flush_scale(&self) -> f64 {
        lock(&self.shared).flush_scale.unwrap_or(1.0)
    }

    fn wants_flush(&self) -> bool {
        let shared = lock(&self.shared);
        shared.capacity.is_some_and(|capacity| shared.pending.len() >= capacity)
    }

    fn set_gc_threshold(&self, span: Span, threshold: Timestamp) -> Result<(), EngineError> {
        lock(&self.shared).collector.set_threshold(span, threshold, 0);
        Ok(())
    }

    fn take_dropped(&self, span: &Span) -> Vec<Dropped> {
        lock(&self.shared).collector.take_dropped(span)
    }

    fn read_persisted(&self, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        read(&lock(&self.shared).persisted, key)
    }

    fn remove(&self, spans: &[Span]) -> Result<(), EngineError> {
        let mut shared = lock(&self.shared);
        shared.change("remove a span")?;
        shared.flush_oldest(usize::MAX);
        for span in spans {
            clear(&mut shared.current, span);
            clear(&mut shared.persisted, span);
        }
        shared.collector.forget(spans);
        Ok(())
    }

    fn ingest(
        &self,
        spans: &[Span],
        entries: &mut dyn Iterator<Item = IngestEntry>,
    ) -> Result<(), EngineError> {
        if !Span::are_ordered(spans) {
            return Err(refused("the spans to ingest into are out of order"));
        }
        // Producing the entries may lock another handle, so collect them first.
        let entries = entries.collect::<Result<Vec<_>, _>>()?;
        if !entries.is_sorted_by(|(one, _), (next, _)| one < next) {
            return Err(refused("the entries to ingest are out of order"));
        }
        if !entries.iter().all(|(key, _)| spans.iter().any(|span| span.contains(key))) {
            return Err(refused("an entry to ingest is outside the spans"));
        }
        let mut shared = lock(&self.shared);
        let occupied = |span: &Span| {
            shared
                .current
                .at(shared.current.lower_bound(&span.start))
                .is_some_and(|(key, _)| span.contains(key))
        };
        if spans.iter().any(occupied) {
            return Err(refused("a span to ingest into is not empty"));
        }
        shared.change("ingest")?;
        shared.flush_oldest(usize::MAX);
        for (key, value) in entries {
            shared.current.insert(key.clone(), value.clone());
            shared.persisted.insert(key, value);
        }
        Ok(())
    }

    fn staging(&self, name: &str) -> Result<Self, EngineError> {
        check_name(name)?;
        let mut shared = lock(&self.shared);
        shared.change("open a staging area")?;
        let faults = Arc::clone(&shared.faults);
        let create = || {
            let empty = Shared { faults, ..Shared::default() };
            Self { shared: Arc::new(Mutex::new(empty)) }
        };
        Ok(shared.stagings.entry(name.to_owned()).or_insert_with(create).clone())
    }

    fn stagings(&self) -> Result<Vec<String>, EngineError> {
        Ok(lock(&self.shared).stagings.keys().cloned().collect())
    }

    fn discard_staging(&self, name: &str) -> Result<(), EngineError> {
        check_name(name)?;
        let mut shared = lock(&self.shared);
        shared.change("discard a staging area")?;
        shared.stagings.remove(name);
        Ok(())
    }

    fn adopt(&self, spans: &[Span], staging: &Self) -> Result<(), EngineError> {
        let MemoryView { map, .. } = staging.view();
        let mut position = map.lower_bound(&[]);
        let mut entries = std::iter::from_fn(|| {
            let (key, record) = map.at(position)?;
            position = map.after(position);
            Some(check(key, record).map(|()| (key.clone(), record.value.clone())))
        });
        self.ingest(spans, &mut entries)
    }

    fn release(&self, end: &[u8]) -> Result<(), EngineError> {
        self.remove(&[Span { start: Vec::new(), end: end.to_vec() }])
    }

    fn estimate(&self, spans: &[Span]) -> Result<Estimate, EngineError> {
        let MemoryView { map, .. } = self.view();
        let mut bytes = 0;
        for (at, span) in spans.iter().enumerate() {
            let mut position = map.lower_bound(&span.start);
            while let Some((key, record)) = map.at(position).filter(|(key, _)| span.contains(key)) {
                if !spans[..at].iter().any(|earlier| earlier.contains(key)) {
                    bytes += (key.len() + record.value.len()) as u64;
                }
                position = map.after(position);
            }
        }
        for (key, more) in &lock(&self.shared).overestimated {
            if spans.iter().any(|span| span.contains(key)) {
                bytes += more;
            }
        }
        Ok(Estimate { content_bytes: bytes, stored_bytes: bytes })
    }
}

/// A consistent view of a [`MemoryEngine`].
#[derive(Clone, Debug)]
pub struct MemoryView {
    map: SortedMap,
    needs_flush: bool,
}

impl View for MemoryView {
    type Cursor<'a> = MemoryCursor<'a>;

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        read(&self.map, key)
    }

    fn seek_version<T>(
        &self,
        version: Vec<u8>,
        found: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, EngineError> {
        if self.needs_flush {
            return Err(refused("versions were written out of order, and are read before a flush"));
        }
        let next = self.map.at(self.map.lower_bound(&version));
        let own = next.filter(|(key, _)| key.starts_with(filter_prefix(&version)));
        own.map(|(key, record)| check(key, record).map(|()| found(key, &record.value))).transpose()
    }

    fn cursor(&self, span: &Span) -> MemoryCursor<'_> {
        let start = self.map.lower_bound(&span.start);
        let end = self.map.lower_bound(&span.end).max(start);
        MemoryCursor { map: &self.map, start, end, position: None }
    }
}

/// A position in a [`MemoryView`].
#[derive(Clone, Debug)]
pub struct MemoryCursor<'a> {
    map: &'a SortedMap,
    start: Position,
    end: Position,
    position: Option<Position>,
}

impl MemoryCursor<'_> {
    fn go(&mut self, position: Option<Position>) -> Result<(), EngineError> {
        self.position = position.filter(|position| (self.start..self.end).contains(position));
        match self.position.and_then(|position| self.map.at(position)) {
            Some((key, record)) => check(key, record),
            None => Ok(()),
        }
    }
}

impl Cursor for MemoryCursor<'_> {
    fn seek(&mut self, key: &[u8]) -> Result<(), EngineError> {
        self.go(Some(self.map.lower_bound(key).max(self.start)))
    }

    fn seek_before(&mut self, key: &[u8]) -> Result<(), EngineError> {
        self.go(self.map.before(self.map.lower_bound(key).min(self.end)))
    }

    fn next(&mut self) -> Result<(), EngineError> {
        self.go(self.position.map(|position| self.map.after(position)))
    }

    fn prev(&mut self) -> Result<(), EngineError> {
        self.go(self.position.and_then(|position| self.map.before(position)))
    }

    fn entry(&self) -> Option<(&[u8], &[u8])> {
        let (key, record) = self.map.at(self.position?)?;
        (!record.damaged).then_some((&key[..], &record.value[..]))
    }
}
