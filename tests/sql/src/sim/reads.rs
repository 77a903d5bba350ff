//! Counts the keys that statements read.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use sql_session::Gateway;
use sql_txn::{
    ChangesPage, Database, Limits, Moment, Outcome, Owner, Page, Priority, Read, Span, Stage, Staged, Store,
    Swap, Write,
};
use sql_types::{Budget, Result};

use super::client::{Client, Response};
use super::store::{Cluster, Link, data_prefix};

/// Runs statements that must succeed, without faults. Returns how many rows and index entries each has asked for or got.
#[must_use]
pub fn keys_read(statements: &[&str]) -> Vec<usize> {
    let cluster = Cluster::new(0);
    let store = Arc::new(Counting { link: Link::new(&cluster), keys: AtomicUsize::new(0) });
    let gateway = Gateway::new(
        Database::new(store.clone(), cluster.new_scratch(), 1 << 32),
        Budget::new(256 << 20),
        128 << 20,
        100,
    );
    let (mut client, mut counts) = (Client::connect(&cluster, &gateway), Vec::new());
    cluster.clock.run(async {
        for statement in statements {
            let response = client.run(statement, None).await;
            assert!(matches!(response, Response::Done(_)), "{statement}: {response:?}");
            counts.push(store.keys.swap(0, Ordering::Relaxed));
        }
    });
    counts
}

struct Counting {
    link: Link,
    keys: AtomicUsize,
}

impl Counting {
    fn count(&self, key: &[u8]) {
        self.keys.fetch_add(key.starts_with(&data_prefix()).into(), Ordering::Relaxed);
    }
}

impl Store for Counting {
    fn limits(&self) -> Limits {
        self.link.limits()
    }

    fn cluster(&self) -> BoxFuture<'_, Result<String>> {
        self.link.cluster()
    }

    fn get(&self, key: Bytes, at: Option<u64>) -> BoxFuture<'_, Result<Read>> {
        self.count(&key);
        self.link.get(key, at)
    }

    fn scan(
        &self,
        span: Span,
        reverse: bool,
        limit: usize,
        at: Option<u64>,
    ) -> BoxFuture<'_, Result<(Page, Moment)>> {
        Box::pin(async move {
            let (page, moment) = self.link.scan(span, reverse, limit, at).await?;
            page.rows.iter().for_each(|(key, _)| self.count(key));
            Ok((page, moment))
        })
    }

    fn changes(&self, span: Span, after: u64, until: u64) -> BoxFuture<'_, Result<ChangesPage>> {
        self.link.changes(span, after, until)
    }

    fn watch(&self, span: Span, after: u64) -> BoxStream<'_, Result<(Vec<sql_txn::Event>, u64)>> {
        self.link.watch(span, after)
    }

    fn send(&self, write: Write) -> BoxFuture<'_, Result<Outcome>> {
        self.link.send(write)
    }

    fn send_swap(&self, write: Write) -> BoxFuture<'_, Result<Swap>> {
        self.link.send_swap(write)
    }

    fn settle(&self, write: String) -> BoxFuture<'_, Result<Outcome>> {
        self.link.settle(write)
    }

    fn raise_barrier(&self, barrier: u64) -> BoxFuture<'_, Result<()>> {
        self.link.raise_barrier(barrier)
    }

    fn stage(&self, stage: Stage) -> BoxFuture<'_, Result<Staged>> {
        self.link.stage(stage)
    }

    fn keep_alive(&self, owner: Owner) -> BoxFuture<'_, Result<()>> {
        self.link.keep_alive(owner)
    }

    fn resolve(&self, owner: Owner, span: Span) -> BoxFuture<'_, Result<Option<Span>>> {
        self.link.resolve(owner, span)
    }

    fn lock(&self, request: sql_txn::LockRequest) -> BoxFuture<'_, Result<Result<sql_txn::Locked, Owner>>> {
        request.keys.iter().filter(|_| request.since == 0).for_each(|(key, _)| self.count(key));
        self.link.lock(request)
    }

    fn renew(&self, locks: Vec<(Bytes, u64)>) -> BoxFuture<'_, Result<Vec<sql_txn::Renewal>>> {
        self.link.renew(locks)
    }

    fn unlock(
        &self,
        session: u64,
        numbers: std::ops::Range<u64>,
        key: Bytes,
    ) -> BoxFuture<'_, Result<Option<Bytes>>> {
        self.link.unlock(session, numbers, key)
    }

    fn hold(&self, timestamp: u64, duration: Duration) -> BoxFuture<'_, Result<u64>> {
        self.link.hold(timestamp, duration)
    }

    fn release_hold(&self, hold: u64) -> BoxFuture<'_, Result<()>> {
        self.link.release_hold(hold)
    }

    fn claim(
        &self,
        priority: Priority,
        span: Span,
        shared: bool,
    ) -> BoxFuture<'_, Result<(u64, Option<Span>)>> {
        self.link.claim(priority, span, shared)
    }

    fn release(&self, priority: Priority, keys: Vec<Bytes>) {
        self.link.release(priority, keys);
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        self.link.sleep(duration)
    }
}
