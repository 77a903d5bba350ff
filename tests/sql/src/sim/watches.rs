//! The watches of the model store, and the leases of the keys by which gateways talk to each other.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::task::{Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt};
use sql_catalog::keys;
use sql_txn::{Event, Span, Write};
use sql_types::Result;

use super::store::{Cluster, Link};

/// How often a watch without changes reports its progress.
const CHECKPOINTS: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct Watches {
    /// How much later than usual changes are delivered.
    pub delay: Duration,
    /// How many watches are to break instead of delivering their next changes.
    pub breaks: usize,
    waiting: Vec<Waker>,
    /// The lifetime and the end of each lease.
    leases: BTreeMap<Bytes, (Duration, Duration)>,
}

impl Watches {
    pub fn note(&mut self, write: &Write, now: Duration) {
        let is_message =
            |key: &[u8]| [keys::PEERS, keys::MAIL, keys::NOTIFICATIONS].iter().any(|it| key.starts_with(it));
        for (key, value) in write.changes.iter().filter(|(key, _)| is_message(key)) {
            match value.as_ref().and(write.lease) {
                Some(lifetime) => self.leases.insert(key.clone(), (lifetime, now + lifetime)),
                None => self.leases.remove(key),
            };
            self.waiting.drain(..).for_each(Waker::wake);
        }
    }

    pub fn keep_alive(&mut self, key: &Bytes, now: Duration) {
        self.leases.get_mut(key).into_iter().for_each(|(lifetime, end)| *end = now + *lifetime);
    }

    /// Returns the write that ends a lease, if one is due.
    pub fn expiry(&mut self, now: Duration) -> Option<Write> {
        let (key, _) = self.leases.extract_if(.., |_, (_, end)| *end <= now).next()?;
        Some(Write { changes: vec![(key, None)], ..Write::default() })
    }
}

pub fn watch<'a>(
    cluster: &'a Cluster,
    link: &'a Link,
    span: Span,
    after: u64,
) -> BoxStream<'a, Result<(Vec<Event>, u64)>> {
    let next = move |after: u64| {
        let span = span.clone();
        async move {
            let checkpoint = cluster.clock.now() + CHECKPOINTS;
            poll_fn(|context| {
                let mut state = cluster.state();
                if !state.data.changes(&span, after, u64::MAX).is_empty() {
                    return Poll::Ready(());
                }
                if !state.watches.waiting.iter().any(|waker| waker.will_wake(context.waker())) {
                    state.watches.waiting.push(context.waker().clone());
                }
                cluster.clock.poll_until(checkpoint, context)
            })
            .await;
            let delay = cluster.state().watches.delay;
            cluster.clock.sleep(delay).await;
            link.travel().await;
            let state = &mut *cluster.state();
            if state.watches.breaks > 0 {
                state.watches.breaks -= 1;
                return Ok(None);
            }
            let (events, until) =
                (state.data.changes(&span, state.data.check_age(after)?, u64::MAX), state.data.latest);
            Ok(Some(((events, until), until)))
        }
    };
    stream::try_unfold(after, next).boxed()
}
