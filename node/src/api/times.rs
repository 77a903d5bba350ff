//! The durations of requests, by method.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use super::method::Method;
use crate::store_loop::Times;

/// Durations from the arrival of a request to its response, including refusals.
#[derive(Debug, Default)]
pub struct RequestTimes {
    methods: [Times; Method::NAMES.len()],
    /// How many commands of etcd's API that other nodes have forwarded are in progress. `None` before the first.
    forwarded: watch::Sender<Option<usize>>,
}

/// Counts a forwarded command until it is dropped.
pub(super) struct Forwarded(watch::Sender<Option<usize>>);

impl Drop for Forwarded {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count = count.map(|count| count - 1));
    }
}

impl RequestTimes {
    pub(super) fn add(&self, method: Method, time: Duration) {
        self.methods[method as usize].add(time);
    }

    /// Returns the durations of every method, with its name.
    pub fn methods(&self) -> impl Iterator<Item = (&'static str, &Times)> {
        Method::NAMES.into_iter().zip(&self.methods)
    }

    pub(super) fn begin_forwarded(&self) -> Forwarded {
        self.forwarded.send_modify(|count| *count.get_or_insert(0) += 1);
        Forwarded(self.forwarded.clone())
    }

    /// Waits until no forwarded command of etcd's API has been in progress for the time `quiet`.
    pub(crate) async fn forwarding_ends(&self, quiet: Duration) {
        let mut forwarded = self.forwarded.subscribe();
        loop {
            let Some(count) = *forwarded.borrow_and_update() else { return };
            if timeout(quiet, forwarded.changed()).await.is_err() && count == 0 {
                return;
            }
        }
    }
}
