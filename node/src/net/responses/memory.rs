//! The unread responses of all connections.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use super::line::{Activity, Line, Order};
use super::share::Own;

/// The interval between searches for clients that do not read, while somebody lacks memory.
const LOOK: Duration = Duration::from_millis(100);
/// Of the time between two searches, no more than this counts as a shortage. The node may have been paused.
const LONGEST_STEP: Duration = Duration::from_millis(500);
/// For this long after a disconnection, many of the waiting clients probably do not read either, and it takes seconds to
/// find that out about each. So those that were active last are served first, and a quarter of the memory is kept for
/// those that have read a large response to its end.
const SUSPICION: Duration = Duration::from_secs(10);

/// What a connection waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    /// Room in this memory.
    Shared,
    /// The separate room for unusually large responses.
    Apart,
}

/// The unread responses of all clients together, on streams and on their way to connections.
#[derive(Debug)]
pub struct ResponseMemory {
    pub(super) bytes: AtomicUsize,
    pub(super) most: usize,
    /// A clock in milliseconds that only runs while somebody lacks memory. It measures how long a response stands still.
    shortage_millis: AtomicU64,
    /// Whether anybody is in a line. Otherwise responses are admitted without a lock.
    is_contended: AtomicBool,
    waiting: Mutex<Waiting>,
    last_connection: AtomicU64,
    connections: Mutex<HashMap<u64, Weak<Own>>>,
}

#[derive(Debug, Default)]
struct Waiting {
    /// One for each [`Kind`].
    lines: [Line; 2],
    looked: Option<Instant>,
    disconnected: Option<Instant>,
}

/// A request for memory.
#[derive(Clone, Copy)]
pub(super) struct Wanted {
    pub(super) activity: Activity,
    /// Whether the client has read a large response to its end.
    pub(super) is_known_reader: bool,
    pub(super) kind: Kind,
    pub(super) bytes: usize,
    /// Whether the connection gets a place in the line.
    pub(super) may_wait: bool,
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl ResponseMemory {
    /// Creates a limit of `most` bytes. Beyond it, each connection still has a small share, so that small responses
    /// reach a client that reads, however much other clients leave unread.
    #[must_use]
    pub fn new(most: usize) -> Self {
        let (bytes, shortage_millis, is_contended, waiting, last_connection, connections) =
            Default::default();
        Self { bytes, most, shortage_millis, is_contended, waiting, last_connection, connections }
    }

    /// Returns the number of bytes that are unread.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    pub(super) fn shortage_millis(&self) -> u64 {
        self.shortage_millis.load(Ordering::Relaxed)
    }

    /// Returns the id of a new connection.
    pub(super) fn add_connection(&self, own: &Weak<Own>) -> u64 {
        let id = self.last_connection.fetch_add(1, Ordering::Relaxed);
        lock(&self.connections).insert(id, Weak::clone(own));
        id
    }

    pub(super) fn remove_connection(&self, id: u64) {
        lock(&self.connections).remove(&id);
    }

    /// Returns what `take` returns. That gets the number of bytes which it must leave for others. If it
    /// finds no room, clients that do not read are disconnected in time.
    pub(super) fn admit<T>(&self, wanted: Wanted, take: impl Fn(usize) -> Option<T>) -> Option<T> {
        if !self.is_contended.load(Ordering::Relaxed)
            && let Some(taken) = take(0)
        {
            return Some(taken);
        }
        self.admit_at(Instant::now(), wanted, take)
    }

    pub(super) fn admit_at<T>(
        &self,
        now: Instant,
        wanted: Wanted,
        take: impl Fn(usize) -> Option<T>,
    ) -> Option<T> {
        let mut waiting = lock(&self.waiting);
        let since_look = waiting.looked.map_or(LOOK, |at| now.saturating_duration_since(at));
        if since_look >= LOOK {
            waiting.looked = Some(now);
            waiting.lines.iter_mut().for_each(|line| line.drop_absent(now));
        }
        let is_suspicious =
            waiting.disconnected.is_some_and(|at| now.saturating_duration_since(at) < SUSPICION);
        let order = if is_suspicious { Order::LastActive } else { Order::LongestWaiting };
        let line = &mut waiting.lines[wanted.kind as usize];
        let is_limited = is_suspicious && wanted.kind == Kind::Shared && !wanted.is_known_reader;
        let taken = take(line.kept_from(wanted.activity, order) + if is_limited { self.most / 4 } else { 0 });
        let (_, connection) = wanted.activity;
        if taken.is_some() {
            line.served(connection, wanted.bytes);
        } else if wanted.may_wait {
            line.wait(wanted.activity, wanted.bytes, now);
        }
        if since_look >= LOOK {
            let refused = taken.is_none().then_some(wanted);
            if self.disconnect_idle(&waiting.lines, refused, since_look.min(LONGEST_STEP)) {
                waiting.disconnected = Some(now);
            }
        }
        self.is_contended.store(!waiting.lines.iter().all(Line::is_empty), Ordering::Relaxed);
        taken
    }

    /// If anybody lacks memory, advances the clock of shortages by `step`, and disconnects the clients that hold such
    /// memory and do not read. Returns whether there were any.
    fn disconnect_idle(&self, lines: &[Line; 2], refused: Option<Wanted>, step: Duration) -> bool {
        const KINDS: [Kind; 2] = [Kind::Shared, Kind::Apart];
        // Collected first, because a connection that is dropped here takes the lock, too.
        let all: Vec<_> = lock(&self.connections).values().filter_map(Weak::upgrade).collect();
        // Nobody has to go for a client that does not read itself.
        let is_stuck = |of: &Wanted| {
            !of.may_wait && all.iter().any(|own| own.id == of.activity.1 && own.is_idle(&KINDS))
        };
        let refused = refused.filter(|wanted| !is_stuck(wanted));
        let is_short =
            |kind: &Kind| refused.is_some_and(|of| of.kind == *kind) || !lines[*kind as usize].is_empty();
        let short: Vec<_> = KINDS.into_iter().filter(is_short).collect();
        if short.is_empty() {
            return false;
        }
        self.shortage_millis.fetch_add(step.as_millis() as u64, Ordering::Relaxed);
        let idle =
            all.iter().filter(|own| refused.is_none_or(|of| of.activity.1 != own.id) && own.is_idle(&short));
        idle.filter(|own| own.disconnect()).count() > 0
    }
}
