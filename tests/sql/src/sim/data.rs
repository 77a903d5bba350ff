//! The keys of the model store, with all their versions.

use std::collections::BTreeMap;

use bytes::Bytes;
use sql_txn::{Condition, Event, Moment, Outcome, Read, Span, Write, conflict};
use sql_types::Result;

#[derive(Default)]
pub struct Data {
    /// The values of each key with their timestamps, oldest first.
    versions: BTreeMap<Bytes, Vec<(u64, Option<Bytes>)>>,
    /// The latest timestamp.
    pub latest: u64,
    /// Timestamps before this are too old.
    pub oldest: u64,
    pub barrier: u64,
}

impl Data {
    pub fn check_age(&self, timestamp: u64) -> Result<u64> {
        assert!(timestamp <= self.latest, "a timestamp lies in the future");
        if timestamp < self.oldest { Err(conflict()) } else { Ok(timestamp) }
    }

    pub fn get(&self, key: &[u8], timestamp: u64) -> Read {
        let version =
            self.versions.get(key).into_iter().flatten().rfind(|(written, _)| *written <= timestamp);
        let (written, value) = version.and_then(|(written, value)| Some((*written, value.clone()?))).unzip();
        Read { value, written, moment: Moment { timestamp, barrier: 0 } }
    }

    /// Returns the keys of a span that have ever had a value, each with the one that it has at a timestamp.
    pub fn scan(&self, span: &Span, timestamp: u64) -> Vec<(Bytes, Option<Bytes>)> {
        let keys = self.versions.range::<Bytes, _>(&span.start..&span.end);
        keys.map(|(key, _)| (key.clone(), self.get(key, timestamp).value)).collect()
    }

    /// Returns the changes of a span above `after` and up to `until`, by their timestamps and then by their keys.
    pub fn changes(&self, span: &Span, after: u64, until: u64) -> Vec<Event> {
        let mut events = Vec::new();
        for (key, versions) in self.versions.range::<Bytes, _>(&span.start..&span.end) {
            let within =
                versions.iter().filter(|(written, _)| after < *written && *written <= until).cloned();
            events.extend(within.map(|(timestamp, value)| Event { key: key.clone(), timestamp, value }));
        }
        events.sort_by_key(|event| event.timestamp);
        events
    }

    /// Returns the keys with a prefix that have a value at a timestamp.
    pub fn with_prefix(&self, prefix: &[u8], timestamp: u64) -> BTreeMap<Bytes, Bytes> {
        let keys = self.scan(&Span::prefix(prefix.to_vec()), timestamp);
        keys.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
    }

    /// Returns the number of live keys in the spans that a write has read.
    pub fn keys_tested(&self, write: &Write) -> usize {
        let spans = write.conditions.iter().filter_map(|condition| match condition {
            Condition::Unchanged(span, _) => Some(span),
            _ => None,
        });
        spans.flat_map(|span| self.scan(span, self.latest)).filter(|(_, value)| value.is_some()).count()
    }

    pub fn accepts(&self, write: &Write) -> bool {
        write.conditions.iter().all(|condition| self.holds(condition))
    }

    pub fn write(&mut self, write: &Write) -> Outcome {
        if !self.accepts(write) {
            return Outcome::Rejected;
        }
        self.latest += 1;
        for (key, value) in &write.changes {
            if value.is_some() || self.get(key, self.latest).value.is_some() {
                self.versions.entry(key.clone()).or_default().push((self.latest, value.clone()));
            }
        }
        Outcome::Applied(self.latest)
    }

    /// Forgets the writes after a timestamp, except for those of some keys.
    pub fn roll_back(&mut self, timestamp: u64, is_spared: impl Fn(&[u8]) -> bool) {
        for (_, versions) in self.versions.iter_mut().filter(|(key, _)| !is_spared(key)) {
            versions.retain(|(written, _)| *written <= timestamp);
        }
    }

    pub fn holds(&self, condition: &Condition) -> bool {
        match condition {
            Condition::Exists(key) => self.get(key, self.latest).value.is_some(),
            Condition::Is(key, value) => self.get(key, self.latest).value == *value,
            Condition::Written(key, written) => self.get(key, self.latest).written == *written,
            Condition::BarrierAtMost(barrier) => self.barrier <= *barrier,
            // The table of row locks has tested it.
            Condition::Held(..) => true,
            Condition::Unchanged(span, since) => {
                let versions = self.versions.range::<Bytes, _>(&span.start..&span.end);
                *since >= self.oldest
                    && versions.flat_map(|(_, all)| all).all(|(written, _)| written <= since)
            }
        }
    }
}
