//! Stands in for the client of a session that runs the job of another gateway.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};
use std::time::Duration;

use sql_functions::{Pause, Signal};
use sql_txn::Database;
use sql_types::datetime::Timestamp;
use sql_types::{Error, Result, bail};

use crate::{Client, Event};

pub(crate) struct Detached {
    pub database: Database,
    /// When the statement began.
    pub time: Timestamp,
    pub is_canceled: AtomicBool,
}

impl Client for Detached {
    fn now(&self) -> Timestamp {
        self.time
    }

    fn poll_send(&self, _: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        Poll::Ready(Ok(bytes.len()))
    }

    fn start_statement(&self, _: Option<Duration>) {}

    fn lift_timeout(&self) {}

    fn renew_timeout(&self) {}

    fn is_stopping(&self) -> bool {
        false
    }

    fn note(&self, _: Event) {}

    /// It needs no waker, because each step of the job wakes it.
    fn poll_interrupt(&self, _: &mut Context<'_>) -> Poll<Error> {
        self.check_interrupt().err().map_or(Poll::Pending, Poll::Ready)
    }

    fn check_interrupt(&self) -> Result<()> {
        if self.is_canceled.load(Relaxed) {
            bail!(QUERY_CANCELED, "canceling statement due to user request");
        }
        Ok(())
    }

    fn signal(&self, _: Signal) {
        self.is_canceled.store(true, Relaxed);
    }

    fn sleep(&self, duration: Duration) -> Pause {
        let database = self.database.clone();
        Box::pin(async move { database.sleep(duration).await })
    }

    fn yield_now(&self) -> Pause {
        self.sleep(Duration::ZERO)
    }

    fn block(&self, work: &mut dyn FnMut()) {
        work();
    }
}
