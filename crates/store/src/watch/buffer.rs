//! The events that a watch has yet to send.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{self, AtomicUsize};

use bytes::Bytes;
use keys::Timestamp;

use crate::command::request::{Content, Event, Limits};

/// About how many bytes an event takes in each buffer that has it.
const ENTRY_BYTES: usize = 16;

/// Returns the size of an event with its value, even if that is left out for now.
pub(super) fn full_size(event: &Event) -> usize {
    event.size() + if let Content::Omitted { bytes } = event.content { bytes } else { 0 }
}

/// The memory that the buffers of a node use.
#[derive(Clone, Debug, Default)]
pub(super) struct Memory(Arc<AtomicUsize>);

impl Memory {
    pub(super) fn bytes(&self) -> usize {
        self.0.load(atomic::Ordering::Relaxed)
    }

    fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes, atomic::Ordering::Relaxed);
    }

    fn remove(&self, bytes: usize) {
        self.0.fetch_sub(bytes, atomic::Ordering::Relaxed);
    }

    /// Returns a copy of an event that buffers can share. The original may keep a whole page in memory.
    pub(super) fn share(&self, event: &Event) -> Arc<Shared> {
        let content = match &event.content {
            Content::Value { value, ttl } => {
                Content::Value { value: Bytes::copy_from_slice(value), ttl: *ttl }
            }
            content => content.clone(),
        };
        let event = Event { key: Bytes::copy_from_slice(&event.key), version: event.version, content };
        let shared = Shared { event, memory: self.clone() };
        self.add(shared.size());
        Arc::new(shared)
    }
}

/// An event in one or more buffers. Two are equal if they are about the same version.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) event: Event,
    memory: Memory,
}

impl Shared {
    fn size(&self) -> usize {
        size_of::<Self>() + self.event.size()
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.memory.remove(self.size());
    }
}

impl Ord for Shared {
    fn cmp(&self, other: &Self) -> Ordering {
        self.event.order().cmp(&other.event.order())
    }
}

impl PartialOrd for Shared {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Shared {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Shared {}

/// Events in the order in which they are sent, without duplicates.
#[derive(Debug)]
pub(super) struct Buffer {
    events: BTreeSet<Arc<Shared>>,
    /// Their size, whether they are shared or not.
    bytes: usize,
    memory: Memory,
}

impl Buffer {
    pub(super) fn new(memory: Memory) -> Self {
        Self { events: BTreeSet::new(), bytes: 0, memory }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn len(&self) -> usize {
        self.events.len()
    }

    pub(super) fn clear(&mut self) {
        *self = Self::new(self.memory.clone());
    }

    pub(super) fn oldest(&self) -> Option<&Event> {
        self.events.first().map(|shared| &shared.event)
    }

    pub(super) fn newest(&self) -> Option<&Event> {
        self.events.last().map(|shared| &shared.event)
    }

    pub(super) fn insert(&mut self, shared: Arc<Shared>) {
        let size = shared.size();
        if self.events.insert(shared) {
            self.bytes += size + ENTRY_BYTES;
            self.memory.add(ENTRY_BYTES);
        }
    }

    /// Replaces an event with another form of it, unless it has been dropped.
    pub(super) fn replace(&mut self, event: &Event) {
        let new = self.memory.share(event);
        if let Some(old) = self.events.take(&new) {
            self.removed(&old);
            self.insert(new);
        }
    }

    fn removed(&mut self, shared: &Shared) {
        self.bytes -= shared.size() + ENTRY_BYTES;
        self.memory.remove(ENTRY_BYTES);
    }

    /// Drops all values, and keeps the keys and timestamps.
    pub(super) fn omit_values(&mut self) {
        for shared in std::mem::take(&mut self.events) {
            self.removed(&shared);
            let Event { key, version, content: Content::Value { value, .. } } = &shared.event else {
                self.insert(shared);
                continue;
            };
            let content = Content::Omitted { bytes: value.len() };
            self.insert(self.memory.share(&Event { key: key.clone(), version: *version, content }));
        }
    }

    /// Drops the newest events until the others fit into `bytes`. Returns the oldest version that was dropped.
    ///
    /// The events of the oldest timestamp always stay. Some of them may have been sent, and the watch has to get on.
    pub(super) fn truncate(&mut self, bytes: usize) -> Option<Timestamp> {
        let (oldest, mut dropped) = (self.oldest()?.version, None);
        while self.bytes > bytes
            && self.newest().is_some_and(|newest| newest.version > oldest)
            && let Some(newest) = self.events.pop_last()
        {
            self.removed(&newest);
            dropped = Some(newest.event.version);
        }
        dropped
    }

    /// Returns the events of the next response, which goes up to `frontier`. Their values may be missing.
    pub(super) fn next_page(
        &self,
        frontier: Timestamp,
        limits: &Limits,
    ) -> impl Iterator<Item = &Arc<Shared>> {
        let (most, mut bytes) = (limits.page_bytes, 0);
        self.events.iter().take(limits.page_keys).take_while(move |shared| {
            let is_first = bytes == 0;
            bytes += full_size(&shared.event);
            shared.event.version <= frontier && (is_first || bytes <= most)
        })
    }

    /// Removes and returns the oldest events.
    pub(super) fn pop(&mut self, count: usize) -> Vec<Event> {
        let mut events = Vec::with_capacity(count);
        while events.len() < count
            && let Some(oldest) = self.events.pop_first()
        {
            self.removed(&oldest);
            events.push(oldest.event.clone());
        }
        events
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.memory.remove(self.events.len() * ENTRY_BYTES);
    }
}
