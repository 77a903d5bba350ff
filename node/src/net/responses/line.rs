//! The connections that wait for memory. They keep asking, so nobody has to be woken.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

/// A connection loses its place if it does not ask again within this time.
const ABSENCE: Duration = Duration::from_millis(500);

/// When a client last made a call or read a response, by the clock of shortages, and then the id of its connection.
pub(super) type Activity = (u64, u64);

/// Who is served first.
#[derive(Clone, Copy, Debug)]
pub(super) enum Order {
    LongestWaiting,
    LastActive,
}

#[derive(Debug, Default)]
pub(super) struct Line {
    last_ticket: u64,
    /// The place of each connection.
    waiters: HashMap<u64, Waiter>,
    /// The bytes that each waits for, in both orders.
    by_ticket: BTreeMap<u64, usize>,
    by_activity: BTreeMap<Activity, usize>,
}

#[derive(Debug)]
struct Waiter {
    ticket: u64,
    bytes: usize,
    activity: Activity,
    asked: Instant,
}

impl Line {
    pub(super) fn is_empty(&self) -> bool {
        self.waiters.is_empty()
    }

    /// Returns how many bytes a connection has to leave for the first in the line.
    pub(super) fn kept_from(&self, activity @ (_, connection): Activity, order: Order) -> usize {
        let ticket = self.waiters.get(&connection).map_or(u64::MAX, |waiter| waiter.ticket);
        let bytes = match order {
            Order::LongestWaiting => self.by_ticket.range(..ticket).next().map(|(_, bytes)| bytes),
            Order::LastActive => self
                .by_activity
                .last_key_value()
                .filter(|(first, _)| **first > activity)
                .map(|(_, bytes)| bytes),
        };
        bytes.copied().unwrap_or_default()
    }

    /// Gives a connection a place, or lets it keep the one that it has. The place is for its largest response.
    pub(super) fn wait(&mut self, activity @ (_, connection): Activity, bytes: usize, now: Instant) {
        if self.has_larger(connection, bytes) {
            return;
        }
        self.last_ticket += 1;
        let ticket = self.waiters.get(&connection).map_or(self.last_ticket, |waiter| waiter.ticket);
        self.leave(connection);
        self.waiters.insert(connection, Waiter { ticket, bytes, activity, asked: now });
        self.by_ticket.insert(ticket, bytes);
        self.by_activity.insert(activity, bytes);
    }

    /// Notes that a connection has got `bytes`. It keeps its place if that is for a larger response.
    pub(super) fn served(&mut self, connection: u64, bytes: usize) {
        if !self.has_larger(connection, bytes) {
            self.leave(connection);
        }
    }

    fn has_larger(&self, connection: u64, bytes: usize) -> bool {
        self.waiters.get(&connection).is_some_and(|waiter| waiter.bytes > bytes)
    }

    fn leave(&mut self, connection: u64) {
        if let Some(waiter) = self.waiters.remove(&connection) {
            self.by_ticket.remove(&waiter.ticket);
            self.by_activity.remove(&waiter.activity);
        }
    }

    pub(super) fn drop_absent(&mut self, now: Instant) {
        let absent =
            self.waiters.iter().filter(|(_, waiter)| now.saturating_duration_since(waiter.asked) >= ABSENCE);
        let absent: Vec<_> = absent.map(|(connection, _)| *connection).collect();
        absent.into_iter().for_each(|connection| self.leave(connection));
    }
}
