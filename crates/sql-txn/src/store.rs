//! What the gateway needs of the store. The program supplies a cluster, and the simulation a model.

use std::ops::{ControlFlow, Range};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use sql_types::{Result, error};

use crate::mutant::{Mutant, planted};
use crate::{Held, LockRequest, Locked, Obstacle, Owner, Renewal, Span, Stage, Staged, conflict, unknown};

/// An ordered store with snapshots and conditional writes.
///
/// A read without a timestamp is linearizable. A call with a timestamp that is too old fails with
/// [`conflict`](crate::conflict).
pub trait Store: Send + Sync {
    /// Returns the limits of one write.
    fn limits(&self) -> Limits;

    /// Returns the id of the cluster, which a restore or a forced recovery changes. One store never reaches two clusters.
    fn cluster(&self) -> BoxFuture<'_, Result<String>>;

    /// Reads a key.
    fn get(&self, key: Bytes, at: Option<u64>) -> BoxFuture<'_, Result<Read>>;

    /// Reads at most `limit` keys from the start of a span, or from its end. Returns them with their moment.
    fn scan(
        &self,
        span: Span,
        reverse: bool,
        limit: usize,
        at: Option<u64>,
    ) -> BoxFuture<'_, Result<(Page, Moment)>>;

    /// Like a linearizable [`Store::scan`] from the start, but the values may be left out.
    fn scan_keys(&self, span: Span, limit: usize) -> BoxFuture<'_, Result<Page>> {
        Box::pin(async move { Ok(self.scan(span, false, limit, None).await?.0) })
    }

    /// Reads one page of the changes to the keys of a span that lie above `after` and up to `until`.
    /// It fails with a conflict if `after` is too old.
    fn changes(&self, span: Span, after: u64, until: u64) -> BoxFuture<'_, Result<ChangesPage>>;

    /// Streams the changes to the keys of a span above `after`, in whole commits and in their order. Each item has the
    /// timestamp up to which all have come. It ends with a conflict if it falls too far behind.
    fn watch(&self, span: Span, after: u64) -> BoxStream<'_, Result<(Vec<Event>, u64)>>;

    /// Applies a write if its conditions hold. After an error, it was not applied and never will be.
    ///
    /// The write must have a condition that asks the clock, so call this only through `write`.
    fn send(&self, write: Write) -> BoxFuture<'_, Result<Outcome>>;

    /// Like [`Store::send`], for a write that sets the key of its first condition, which is a [`Condition::Written`].
    /// A rejection takes no entry in the log. The write is applied at most once, but that may be so whatever the result.
    ///
    /// Call this only through `compare_and_swap`.
    fn send_swap(&self, write: Write) -> BoxFuture<'_, Result<Swap>>;

    /// Asks again about a write whose outcome was unknown. After an error, it is as unknown as before.
    fn settle(&self, write: String) -> BoxFuture<'_, Result<Outcome>>;

    /// Raises the barrier. Whoever still finds it lower has an earlier timestamp than any write that is sent afterwards.
    fn raise_barrier(&self, barrier: u64) -> BoxFuture<'_, Result<()>>;

    /// Takes locks for a staged commit. It may be repeated, and after an error some of the locks may have been taken.
    fn stage(&self, stage: Stage) -> BoxFuture<'_, Result<Staged>>;

    /// Renews the lease of a record that is still open.
    fn keep_alive(&self, owner: Owner) -> BoxFuture<'_, Result<()>>;

    /// Turns the first intents of a committed transaction in a span into versions. Returns what remains of the span.
    fn resolve(&self, owner: Owner, span: Span) -> BoxFuture<'_, Result<Option<Span>>>;

    /// Takes row locks, or returns the staged commit that is in the way. It may be repeated, and after an error some of the
    /// locks may have been taken. Any lock may be lost.
    fn lock(&self, request: LockRequest) -> BoxFuture<'_, Result<Result<Locked, Owner>>>;

    /// Keeps the first of some row locks from expiring, and at least one. Each is given by its key and its grant.
    fn renew(&self, locks: Vec<(Bytes, u64)>) -> BoxFuture<'_, Result<Vec<Renewal>>>;

    /// Ends the row locks of a session that have some numbers, in the range of a key. Returns where the next range begins.
    fn unlock(&self, session: u64, numbers: Range<u64>, key: Bytes) -> BoxFuture<'_, Result<Option<Bytes>>>;

    /// Keeps a timestamp from getting too old for some time, and returns the id of that hold.
    fn hold(&self, timestamp: u64, duration: Duration) -> BoxFuture<'_, Result<u64>>;

    /// Ends a hold early.
    fn release_hold(&self, hold: u64) -> BoxFuture<'_, Result<()>>;

    /// Waits for a transaction's turn at the start of a span. Returns a fresh timestamp, and what remains to be claimed.
    fn claim(
        &self,
        priority: Priority,
        span: Span,
        shared: bool,
    ) -> BoxFuture<'_, Result<(u64, Option<Span>)>>;

    /// Ends the claims that begin at these keys, in the background.
    fn release(&self, priority: Priority, keys: Vec<Bytes>);

    /// Waits. Without a duration, it only lets the other tasks run.
    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()>;
}

/// A key with its new value, or with `None` to delete it.
pub type Change = (Bytes, Option<Bytes>);

/// How often a write of unknown outcome is asked about, and the pause between two questions.
const SETTLE_TRIES: u32 = 3;
const SETTLE_PAUSE: Duration = Duration::from_millis(200);
/// How many pages of changes in a row may get no further, and the pause after each.
const MAX_STALLS: u32 = 50;
const STALL_PAUSE: Duration = Duration::from_millis(2);

impl dyn Store + '_ {
    /// Like [`Store::send`], for any write that can take one more condition. Its timestamp is later than all that
    /// were seen before it was sent, also under a local rule.
    pub(crate) fn write(&self, write: Write) -> BoxFuture<'_, Result<Outcome>> {
        self.send(write.asking_clock())
    }

    /// Like [`Store::send_swap`], with the same room and the same timestamp as `write`.
    pub(crate) fn compare_and_swap(&self, write: Write) -> BoxFuture<'_, Result<Swap>> {
        self.send_swap(write.asking_clock())
    }

    /// Applies a write, and returns its timestamp. Fails with a conflict if it was rejected, and with `08007` if nobody
    /// can tell.
    pub(crate) async fn commit(&self, write: Write) -> Result<u64> {
        self.try_commit(write).await?.map_err(|_| conflict())
    }

    /// Like `commit`, but returns the staged commit whose lock is in the way, if one is.
    pub(crate) async fn try_commit(&self, write: Write) -> Result<Result<u64, Owner>> {
        match self.offer(write).await? {
            Ok(timestamp) => Ok(Ok(timestamp)),
            Err(Obstacle::Owner(owner)) => Ok(Err(owner)),
            Err(Obstacle::Row(..)) => Err(conflict()),
        }
    }

    /// Like `commit`, but returns any lock that is in the way.
    pub(crate) async fn offer(&self, write: Write) -> Result<Result<u64, Obstacle>> {
        let name = match self.write(write).await? {
            Outcome::Applied(timestamp) => return Ok(Ok(timestamp)),
            Outcome::Locked(obstacle) => return Ok(Err(obstacle)),
            Outcome::Rejected => return Err(conflict()),
            Outcome::Unknown(_) if planted(Mutant::UnknownOutcomeIsReplayed) => return Err(conflict()),
            Outcome::Unknown(name) => name.ok_or_else(unknown)?,
        };
        for _ in 0..SETTLE_TRIES {
            match self.settle(name.clone()).await {
                Ok(Outcome::Applied(timestamp)) => return Ok(Ok(timestamp)),
                Ok(Outcome::Rejected | Outcome::Locked(_)) => return Err(conflict()),
                Ok(Outcome::Unknown(_)) => return Err(unknown()),
                Err(_) => self.sleep(SETTLE_PAUSE).await,
            }
        }
        Err(unknown().with_hint(format!("Before you repeat it, find out with: kvctl settle {name}")))
    }

    /// Passes all rows of a span at a timestamp to `take`, in order.
    pub(crate) async fn scan_all(
        &self,
        span: Span,
        at: u64,
        mut take: impl FnMut(&Bytes, &Bytes) -> Result<()>,
    ) -> Result<()> {
        let mut rest = Some(span);
        while let Some(span) = rest {
            let (page, _) = self.scan(span, false, usize::MAX, Some(at)).await?;
            page.rows.iter().try_for_each(|(key, value)| take(key, value))?;
            rest = page.rest;
        }
        Ok(())
    }

    /// Passes all [changes](Store::changes) of a span to `take`, until that breaks off. Those of one key come in their
    /// order, but those of different keys may not.
    pub async fn each_change(
        &self,
        span: Span,
        after: u64,
        until: u64,
        mut take: impl FnMut(Event) -> Result<ControlFlow<()>>,
    ) -> Result<ControlFlow<()>> {
        // The spans that are not closed yet, each with the timestamp up to which it has been read.
        let (mut open, mut stalls) = (vec![(span, after)], 0);
        while let Some((span, after)) = open.pop() {
            if after >= until || span.start >= span.end {
                continue;
            }
            let ChangesPage { events, closed, resume } = self.changes(span.clone(), after, until).await?;
            for event in events {
                if take(event)?.is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            let end =
                resume.map_or(span.end.clone(), |resume| resume.clamp(span.start.clone(), span.end.clone()));
            if end == span.start || end == span.end && closed <= after {
                stalls += 1;
                if stalls == MAX_STALLS {
                    return Err(error!(SYSTEM_ERROR, "the cluster does not report its latest changes")
                        .with_hint("Try again later. kvctl status shows the state of the cluster."));
                }
                self.sleep(STALL_PAUSE).await;
            } else {
                stalls = 0;
            }
            if !planted(Mutant::ChangesSkipRest) {
                open.push((Span { start: end.clone(), end: span.end }, after));
            }
            if !planted(Mutant::ChangesEndBeforeClosed) {
                open.push((Span { start: span.start, end }, closed.max(after)));
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}

/// The limits of one write, and the timers of a gateway.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The bytes of a key.
    pub key_bytes: usize,
    /// The bytes of a value.
    pub value_bytes: usize,
    /// The bytes of all keys and values, including those of conditions.
    pub request_bytes: usize,
    /// The number of changes, and separately that of conditions.
    pub operations: usize,
    /// How long a gateway that runs a build may be silent before others take over. The other timers follow from this.
    pub silence: Duration,
    /// How long a snapshot is kept readable.
    pub snapshot_age: Duration,
    /// How often in a row a gateway must be the only one to draw from a sequence before it prefetches values.
    pub solo_draws: u32,
}

impl Default for Limits {
    /// Returns the defaults of a node.
    fn default() -> Self {
        Self {
            key_bytes: 4 << 10,
            value_bytes: 1 << 20,
            request_bytes: 4 << 20,
            operations: 10_000,
            silence: Duration::from_secs(5),
            snapshot_age: Duration::from_hours(24),
            solo_draws: 128,
        }
    }
}

/// The response to [`Store::get`].
#[derive(Clone, Debug)]
pub struct Read {
    /// The value, if the key has one.
    pub value: Option<Bytes>,
    /// The timestamp of the write that set the value.
    pub written: Option<u64>,
    /// When it was read.
    pub moment: Moment,
}

/// When something was read.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    /// The timestamp of the state that was read.
    pub timestamp: u64,
    /// The barrier at that time or later. It is 0 if the read was not linearizable, or if the store cannot tell.
    pub barrier: u64,
}

/// Some keys of a span, with their values.
#[derive(Clone, Debug)]
pub struct Page {
    /// The keys and values, in the order of the scan. There may be none even though more follow.
    pub rows: Vec<(Bytes, Bytes)>,
    /// What remains of the span, if anything.
    pub rest: Option<Span>,
}

/// The response to [`Store::changes`]. It may end before `until`, before the end of the span, or both.
#[derive(Clone, Debug)]
pub struct ChangesPage {
    /// All changes up to `closed` of the keys before `resume`, in the order of their timestamps, and then of their keys.
    pub events: Vec<Event>,
    /// These keys get no further change at or below this timestamp. To go on with them, use it as `after`.
    pub closed: u64,
    /// The page leaves out the keys from here on. To get them, ask again with this as the start of the span.
    pub resume: Option<Bytes>,
}

/// A change of a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Event {
    /// The key.
    pub key: Bytes,
    /// The timestamp of the write.
    pub timestamp: u64,
    /// The new value, or `None` if the key was deleted.
    pub value: Option<Bytes>,
}

/// Decides who waits for whom: the older transaction goes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Priority {
    /// The timestamp of the first try, and at least 1.
    pub age: u64,
    /// Tells transactions of the same age apart.
    pub id: u64,
}

/// Changes that are applied together if all conditions hold.
#[derive(Clone, Debug, Default)]
pub struct Write {
    /// The conditions.
    pub conditions: Vec<Condition>,
    /// Distinct keys, each with its new value, or with `None` to delete it.
    pub changes: Vec<Change>,
    /// The transaction that it commits.
    pub priority: Option<Priority>,
    /// Whether freeing space depends on it. Full disks accept a limited amount of such writes.
    pub frees_space: bool,
    /// If present, the keys that it sets are deleted after this time without a keep-alive.
    pub lease: Option<Duration>,
}

impl Write {
    /// Returns a write that belongs to no transaction, and that full disks should accept.
    pub(crate) fn freeing_space(conditions: Vec<Condition>, changes: Vec<Change>) -> Self {
        Self { conditions, changes, frees_space: true, ..Self::default() }
    }

    fn asking_clock(mut self) -> Self {
        if !self.conditions.iter().any(Condition::asks_clock) && !planted(Mutant::WriteSkipsClock) {
            // This always holds, and involves no further range.
            self.conditions.push(Condition::BarrierAtMost(u64::MAX));
        }
        self
    }
}

/// A condition of a write.
#[derive(Clone, Debug)]
pub enum Condition {
    /// No key of the span was set or deleted after this timestamp.
    Unchanged(Span, u64),
    /// The key has a value.
    Exists(Bytes),
    /// The key has this value, or none.
    Is(Bytes, Option<Bytes>),
    /// The value of the key was set at this timestamp, or the key has none.
    Written(Bytes, Option<u64>),
    /// The barrier is no higher than this.
    BarrierAtMost(u64),
    /// A row lock on the key has been held ever since it was granted. The other locks of its session then do not stop the
    /// write either.
    Held(Bytes, Held),
}

impl Condition {
    /// Returns whether it gives its write a fresh timestamp. Under a local rule, other writes may be dated early.
    fn asks_clock(&self) -> bool {
        matches!(self, Self::Unchanged(..) | Self::BarrierAtMost(_))
    }
}

/// What became of a write.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// It was applied at this timestamp.
    Applied(u64),
    /// It was not applied and never will be, usually because a condition did not hold.
    Rejected,
    /// It was not applied, because a lock is in the way.
    Locked(Obstacle),
    /// It may have been applied, or may still be. If it has a name, [`Store::settle`] can ask again.
    Unknown(Option<String>),
}

/// The response to [`Store::send_swap`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Swap {
    /// It was applied at this timestamp.
    Applied(u64),
    /// The key has been written meanwhile. This is its value, if it has one, with the timestamp of that write.
    Overtaken(Option<(Bytes, u64)>),
    /// Another condition did not hold.
    Rejected,
}
