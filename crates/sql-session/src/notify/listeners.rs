//! Passes the notifications of all gateways on to the sessions of this one.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::task::Poll;

use futures_util::StreamExt;
use futures_util::future::join;
use futures_util::task::AtomicWaker;
use sql_catalog::keys;
use sql_txn::{Database, Event};
use sql_types::{Budget, Error, Oid, Reservation, Result, error};

use super::message::{self, Notification};
use super::outbox::TRANSACTION_BYTES;
use crate::lock;

/// The memory of the notifications that wait for one session, in bytes.
const INBOX_BYTES: usize = 2 * TRANSACTION_BYTES;
/// The stored notifications are deleted every so many times [`Limits::silence`](sql_txn::Limits::silence).
const KEPT: u32 = 6;

/// A notification that has been committed.
#[derive(Clone)]
pub(crate) struct Arrival {
    pub notification: Arc<Notification>,
    /// The session that has sent it.
    pub process_id: i32,
    pub timestamp: u64,
}

/// The notifications that wait for a session.
pub(crate) struct Inbox {
    id: u64,
    process_id: i32,
    queue: Mutex<Queue>,
    waker: AtomicWaker,
}

struct Queue {
    arrivals: VecDeque<Arrival>,
    memory: Reservation,
    has_own: bool,
    /// Why the session has missed a notification, and has to end.
    failure: Option<Error>,
}

impl Inbox {
    fn push(&self, arrival: &Arrival) {
        let (mut queue, bytes) = (lock(&self.queue), arrival.notification.bytes());
        if queue.failure.is_some() {
            return;
        }
        if queue.memory.bytes() + bytes > INBOX_BYTES || queue.memory.grow(bytes).is_err() {
            drop(queue);
            return self.fail(
                error!(
                    PROGRAM_LIMIT_EXCEEDED,
                    "terminating connection because too many notifications are waiting for it"
                )
                .with_hint("A session gets them only between its transactions, and while its client reads."),
            );
        }
        queue.has_own |= arrival.process_id == self.process_id;
        queue.arrivals.push_back(arrival.clone());
        self.waker.wake();
    }

    fn fail(&self, error: Error) {
        let mut queue = lock(&self.queue);
        (queue.arrivals, queue.failure) = (VecDeque::new(), Some(error));
        queue.memory.clear();
        self.waker.wake();
    }

    pub fn pop(&self) -> Option<Arrival> {
        let mut queue = lock(&self.queue);
        let arrival = queue.arrivals.pop_front()?;
        queue.memory.shrink(arrival.notification.bytes());
        if queue.arrivals.is_empty() {
            queue.arrivals = VecDeque::new();
        }
        Some(arrival)
    }

    /// Waits until it has a notification.
    pub async fn arrival(&self) -> Result<()> {
        self.wait(|queue| !queue.arrivals.is_empty()).await
    }

    pub fn expect_own(&self) {
        lock(&self.queue).has_own = false;
    }

    /// Waits until it has had a notification of its own session since [`Inbox::expect_own`].
    pub async fn own_arrival(&self) -> Result<()> {
        self.wait(|queue| queue.has_own).await
    }

    async fn wait(&self, is_ready: impl Fn(&Queue) -> bool) -> Result<()> {
        poll_fn(|context| {
            self.waker.register(context.waker());
            let queue = lock(&self.queue);
            match &queue.failure {
                Some(error) => Poll::Ready(Err(error.clone())),
                None if is_ready(&queue) => Poll::Ready(Ok(())),
                None => Poll::Pending,
            }
        })
        .await
    }
}

#[derive(Default)]
struct State {
    /// The inboxes by their ids, for each database and channel.
    channels: BTreeMap<(Oid, String), BTreeMap<u64, Arc<Inbox>>>,
    /// The timestamp from which the watch runs or is about to. A gateway without listeners has none.
    watched_from: Option<u64>,
}

/// The listening sessions of a gateway.
#[derive(Default)]
pub(crate) struct Listeners {
    state: Mutex<State>,
    next_inbox: AtomicU64,
    /// Wakes the task that watches.
    waker: AtomicWaker,
}

impl Listeners {
    pub(super) fn new_inbox(&self, process_id: i32, budget: &Budget) -> Arc<Inbox> {
        let queue =
            Queue { arrivals: VecDeque::new(), memory: budget.reserve(), has_own: false, failure: None };
        let id = self.next_inbox.fetch_add(1, Relaxed);
        Arc::new(Inbox { id, process_id, queue: Mutex::new(queue), waker: AtomicWaker::new() })
    }

    pub(super) fn subscribe(&self, database: Oid, channel: &str, inbox: &Arc<Inbox>) {
        lock(&self.state)
            .channels
            .entry((database, channel.to_owned()))
            .or_default()
            .insert(inbox.id, inbox.clone());
    }

    pub(super) fn unsubscribe(&self, database: Oid, channel: &str, inbox: &Inbox) {
        let (channels, key) = (&mut lock(&self.state).channels, (database, channel.to_owned()));
        if channels
            .get_mut(&key)
            .is_some_and(|inboxes| inboxes.remove(&inbox.id).is_some() && inboxes.is_empty())
        {
            channels.remove(&key);
        }
    }

    /// Returns how full the fullest inbox is, from 0 to 1.
    pub fn usage(&self) -> f64 {
        let state = lock(&self.state);
        let inboxes = state.channels.values().flat_map(BTreeMap::values);
        inboxes.map(|inbox| lock(&inbox.queue).memory.bytes()).max().unwrap_or(0) as f64 / INBOX_BYTES as f64
    }

    /// Starts the watch unless it is running. If it is, it has begun before this call, which is early enough.
    pub(super) fn watch_from(&self, timestamp: u64) {
        lock(&self.state).watched_from.get_or_insert(timestamp);
        self.waker.wake();
    }

    /// Watches while there are listeners, and deletes the stored notifications now and then. It never returns.
    pub async fn serve(&self, database: &Database) {
        let watch = async {
            loop {
                let after = poll_fn(|context| {
                    self.waker.register(context.waker());
                    lock(&self.state).watched_from.map_or(Poll::Pending, Poll::Ready)
                });
                self.watch(database, after.await).await;
            }
        };
        let delete = async {
            loop {
                database.sleep(database.limits().silence * KEPT).await;
                // The next round tries again.
                let _ = database.delete_messages(keys::NOTIFICATIONS).await;
            }
        };
        join(watch, delete).await;
    }

    async fn watch(&self, database: &Database, after: u64) {
        let mut commits = database.follow(keys::NOTIFICATIONS, after);
        while let Some(events) = commits.next().await {
            let mut state = lock(&self.state);
            if state.channels.is_empty() {
                state.watched_from = None;
                return;
            }
            events.iter().for_each(|event| state.distribute(event));
        }
        let State { channels, .. } = std::mem::take(&mut *lock(&self.state));
        let error = error!(ADMIN_SHUTDOWN, "terminating connection because it has missed notifications")
            .with_detail("The gateway was cut off from the cluster for too long.");
        channels.values().flat_map(BTreeMap::values).for_each(|inbox| inbox.fail(error.clone()));
    }
}

impl State {
    fn distribute(&self, Event { value, timestamp, .. }: &Event) {
        let Some((database, process_id, notifications)) = value.as_deref().and_then(message::decode) else {
            return;
        };
        for notification in notifications {
            if let Some(inboxes) = self.channels.get(&(database, notification.channel.clone())) {
                let arrival =
                    Arrival { notification: Arc::new(notification), process_id, timestamp: *timestamp };
                inboxes.values().for_each(|inbox| inbox.push(&arrival));
            }
        }
    }
}
