//! Sends a session's responses, and watches for reasons to stop its statement.

use std::pin::Pin;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::{Duration, SystemTime};

use futures_util::FutureExt;
use sql_session::{Client, Event, Pause, Signal};
use sql_types::datetime::Timestamp;
use sql_types::{Error, Result, error};
use tokio::time::{Instant, Sleep, sleep};

use crate::lock;
use crate::metrics::Metrics;
use crate::registry::{Signals, shutdown, terminated};
use crate::socket::{Socket, disconnected};

/// How often a running statement checks that its client is still there.
const CHECK_PERIOD: Duration = Duration::from_millis(250);
/// The time from 1970 to 2000, from which SQL counts, in microseconds.
const EPOCH_MICROS: i64 = 946_684_800_000_000;

/// One timer serves all statements of a session, so that a quick statement need not set one.
struct Watch {
    timer: Pin<Box<Sleep>>,
    started: Instant,
    timeout: Option<Duration>,
    deadline: Option<Instant>,
    /// What [`Client::check_interrupt`] has found.
    interruption: Option<Error>,
}

pub struct Link {
    socket: Socket,
    signals: Arc<Signals>,
    metrics: Arc<Metrics>,
    watch: Mutex<Watch>,
}

impl Link {
    pub fn new(socket: Socket, signals: Arc<Signals>, metrics: Arc<Metrics>) -> Self {
        let watch = Watch {
            timer: Box::pin(sleep(CHECK_PERIOD)),
            started: Instant::now(),
            timeout: None,
            deadline: None,
            interruption: None,
        };
        Self { socket, signals, metrics, watch: Mutex::new(watch) }
    }

    /// Returns why others want the statement to stop.
    fn take_signal(&self) -> Option<Error> {
        if self.signals.is_stopping.load(SeqCst) {
            return Some(shutdown());
        }
        if self.signals.is_terminated.load(SeqCst) {
            return Some(terminated());
        }
        let is_canceled = self.signals.is_canceled.swap(false, SeqCst);
        is_canceled.then(|| error!(QUERY_CANCELED, "canceling statement due to user request"))
    }

    /// Returns an error if the statement has run past its deadline, or has outlived its client.
    fn take_timeout(&self, watch: &mut Watch, now: Instant) -> Option<Error> {
        if watch.deadline.take_if(|deadline| *deadline <= now).is_some() {
            return Some(error!(QUERY_CANCELED, "canceling statement due to statement timeout"));
        }
        // A client may send a quick statement and leave without waiting for the response.
        (now >= watch.started + CHECK_PERIOD && self.socket.is_closed()).then(disconnected)
    }
}

impl Client for Link {
    fn now(&self) -> Timestamp {
        let micros = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros();
        Timestamp(micros as i64 - EPOCH_MICROS)
    }

    fn poll_send(&self, context: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        self.socket.poll_send(context, bytes)
    }

    fn start_statement(&self, timeout: Option<Duration>) {
        let (mut watch, now) = (lock(&self.watch), Instant::now());
        (watch.started, watch.deadline) = (now, timeout.map(|timeout| now + timeout));
        (watch.timeout, watch.interruption) = (timeout, None);
        if let Some(deadline) = watch.deadline.filter(|deadline| *deadline < watch.timer.deadline()) {
            watch.timer.as_mut().reset(deadline);
        }
    }

    fn lift_timeout(&self) {
        lock(&self.watch).deadline = None;
    }

    fn renew_timeout(&self) {
        let mut watch = lock(&self.watch);
        watch.deadline = watch.deadline.and(watch.timeout).map(|timeout| Instant::now() + timeout);
    }

    fn is_stopping(&self) -> bool {
        self.signals.is_stopping.load(SeqCst)
    }

    fn note(&self, event: Event) {
        self.metrics.note(event);
    }

    fn poll_interrupt(&self, context: &mut Context<'_>) -> Poll<Error> {
        self.signals.waker.register(context.waker());
        let mut watch = lock(&self.watch);
        if let Some(error) = watch.interruption.take().or_else(|| self.take_signal()) {
            return Poll::Ready(error);
        }
        loop {
            ready!(watch.timer.poll_unpin(context));
            let now = Instant::now();
            if let Some(error) = self.take_timeout(&mut watch, now) {
                return Poll::Ready(error);
            }
            let next = watch.deadline.into_iter().fold(now + CHECK_PERIOD, Instant::min);
            watch.timer.as_mut().reset(next);
        }
    }

    fn check_interrupt(&self) -> Result<()> {
        let mut watch = lock(&self.watch);
        if watch.interruption.is_none() {
            watch.interruption = self.take_signal().or_else(|| self.take_timeout(&mut watch, Instant::now()));
        }
        watch.interruption.clone().map_or(Ok(()), Err)
    }

    fn signal(&self, signal: Signal) {
        match signal {
            Signal::Cancel => self.signals.is_canceled.store(true, SeqCst),
            Signal::Terminate => self.signals.is_terminated.store(true, SeqCst),
        }
        self.signals.waker.wake();
    }

    fn sleep(&self, duration: Duration) -> Pause {
        Box::pin(sleep(duration))
    }

    fn yield_now(&self) -> Pause {
        // A task that only wakes itself keeps the runtime busy, which then polls the sockets once in dozens of turns.
        Box::pin(tokio::task::yield_now())
    }

    fn block(&self, work: &mut dyn FnMut()) {
        tokio::task::block_in_place(work);
    }
}
