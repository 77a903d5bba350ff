//! Checks that watches of one span get the same events, each once and in order.

use std::time::Instant;

use super::VALUE;
use super::streams::Response;
use crate::journal::Write;
use crate::workload::number;

/// The events of several watches. Whichever is ahead extends one list, with which the others are compared.
#[derive(Debug)]
pub struct History {
    /// The version and the number of the key of each event.
    events: Vec<(u64, usize)>,
    /// When a checkpoint first covered each of them. A client must not use an event before that.
    covered: Vec<Instant>,
    watches: Vec<Progress>,
    /// The highest checkpoint of any watch.
    closed: u64,
    /// The last time that a checkpoint of any watch covered an event.
    pub last_delivery: Instant,
}

#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    received: usize,
    covered: usize,
    checkpoint: u64,
}

impl History {
    pub fn new(watches: usize) -> Self {
        let watches = vec![Progress::default(); watches];
        History { events: Vec::new(), covered: Vec::new(), watches, closed: 0, last_delivery: Instant::now() }
    }

    /// Adds a response that arrived at `now`, or says what is wrong with it.
    pub fn add(&mut self, response: Response, now: Instant) -> Result<(), String> {
        let Response { watch, events, checkpoint } = response;
        let progress = &mut self.watches[watch];
        for event in events {
            let Some(key) = number(&event.key).filter(|_| event.value_bytes == Some(VALUE)) else {
                return Err(format!("watch {watch} got {event:?}, which nobody wrote"));
            };
            let next = (event.version, key);
            match self.events.get(progress.received) {
                Some(known) if *known == next => {}
                None if event.version > self.closed && self.events.last() < Some(&next) => {
                    self.events.push(next)
                }
                _ => return Err(format!("watch {watch} got {event:?} twice, too late, or after a gap")),
            }
            progress.received += 1;
        }
        let covered = self.events.partition_point(|(version, _)| *version <= checkpoint);
        if covered > progress.received {
            return Err(format!("watch {watch} got the checkpoint {checkpoint} without all of its events"));
        }
        if covered > progress.covered {
            (progress.covered, self.last_delivery) = (covered, now);
            self.covered.resize(covered.max(self.covered.len()), now);
        }
        progress.checkpoint = progress.checkpoint.max(checkpoint);
        self.closed = self.closed.max(checkpoint);
        Ok(())
    }

    /// Returns whether all watches have every event up to `version`.
    pub fn has_reached(&self, version: u64) -> bool {
        self.watches.iter().all(|watch| watch.checkpoint >= version)
    }

    /// Returns when the event of a write was first delivered, if it was.
    pub fn delivery(&self, write: &Write) -> Option<Instant> {
        self.covered.get(self.events.binary_search(&(write.version, write.key)).ok()?).copied()
    }

    /// Returns the number of events that were delivered to all watches together.
    pub fn deliveries(&self) -> usize {
        self.watches.iter().map(|watch| watch.covered).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::watch::streams::Event;
    use crate::workload::key;

    /// Each response has its watch, the versions of its events, and its checkpoint.
    fn history(responses: &[(usize, &[u64], u64)]) -> Result<History, String> {
        let mut history = History::new(2);
        for &(watch, versions, checkpoint) in responses {
            let event = |&version: &u64| Event { key: key(7), version, value_bytes: Some(VALUE) };
            let events = versions.iter().map(event).collect();
            history.add(Response { watch, events, checkpoint }, Instant::now())?;
        }
        Ok(history)
    }

    #[test]
    fn events_count_once_a_checkpoint_covers_them() {
        let history = history(&[(0, &[1, 3], 2), (1, &[1], 1)]).unwrap();
        let is_delivered =
            |version| history.delivery(&Write { version, key: 7, due: Instant::now() }).is_some();
        assert_eq!([1, 2, 3].map(is_delivered), [true, false, false]);
        assert_eq!((history.deliveries(), history.has_reached(1), history.has_reached(2)), (2, true, false));
    }

    #[test]
    fn repeated_reordered_and_missing_events_are_refused() {
        assert!(history(&[(0, &[1, 1], 1)]).is_err());
        assert!(history(&[(0, &[2, 1], 2)]).is_err());
        assert!(history(&[(0, &[1, 2], 2), (1, &[2], 2)]).is_err());
        assert!(history(&[(0, &[1, 2], 2), (1, &[1], 2)]).is_err());
        assert!(history(&[(1, &[1], 2), (0, &[1, 2], 2)]).is_err());
    }
}
