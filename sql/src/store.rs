//! The store of the gateway: a cluster, through the client library.

use std::ops::Range;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::BoxStream;
use futures_util::{FutureExt, StreamExt, TryFutureExt};
use kvcluster::{Client, Consistency, Scan, Test, Watch, WriteResponse};
use sql_catalog::keys;
use sql_txn::{
    ChangesPage, Check, Condition, Event, Intent, Limits, LockRequest, Locked, Locks, Moment, Obstacle,
    Outcome, Owner, Page, Priority, Read, Renewal, Span, Stage, Staged, Store, Swap, Write, conflict,
    too_large,
};
use sql_types::{Error, Result, error};
use tokio::runtime::Handle;

use crate::catalog_guard::{CatalogGuard, Version};
use crate::row_locks::{from_mode, from_renewal, from_response, to_held, to_request};
use crate::throttle::{Extent, Throttle};

/// By default, most claims have expired after this time, so there is little point in releasing them later.
const RELEASE_DEADLINE: Duration = Duration::from_secs(1);
/// A write needs room for the version of the catalog, and for something else.
const LEAST_OPERATIONS: usize = 2;

/// A cluster as the store of a gateway.
pub struct ClusterStore {
    client: Client,
    /// How many operations a write may have. It starts at the limit that one node reports. It falls if a write is refused
    /// all the same, because a node has other settings by now, or is too old to report them.
    operations: AtomicUsize,
    snapshot_age: Duration,
    throttle: Throttle,
    pub catalog_guard: CatalogGuard,
}

impl ClusterStore {
    pub async fn new(client: Client, snapshot_age: Duration) -> Self {
        let reported = client.limits().await.map_or(u64::MAX, |limits| limits.batch_operations);
        Self {
            client,
            operations: usable_operations(reported).min(Limits::default().operations).into(),
            snapshot_age,
            throttle: Throttle::default(),
            catalog_guard: CatalogGuard::default(),
        }
    }

    /// Waits until the data or the whole cluster has been replaced.
    pub async fn replaced(&self) {
        tokio::select! {
            () = self.catalog_guard.wait() => {}
            () = self.client.cluster_replaced() => {}
        }
    }

    /// Adopts the nodes' limit, which a write with this many changes has exceeded. If only its conditions did, the next
    /// attempt merges its reads until they fit.
    fn learn_limit(&self, limit: u64, changes: usize) -> Result<Outcome> {
        let limit = usable_operations(limit);
        if self.operations.fetch_min(limit, Relaxed) > limit && changes <= limit {
            return Ok(Outcome::Rejected);
        }
        Err(too_large(format!("The nodes allow {limit} changes in one write."))
            .with_hint("Try again, or raise their batch_operations."))
    }

    fn reading(&self, at: Option<u64>) -> Client {
        self.client.with_consistency(at.map_or(Consistency::Linearizable, Consistency::Snapshot))
    }

    /// Reads the first page of a scan of `span`.
    async fn page(&self, scan: Scan, span: Span, reverse: bool, at: Option<u64>) -> Result<(Page, Moment)> {
        let scan = if reverse { scan.reverse() } else { scan };
        let client = self.reading(at);
        let response = self.throttle.read(
            &span.start,
            Extent::Page,
            || client.scan(&scan),
            |page| page.rows.iter().map(|row| row.key.len() + row.value.len()).sum(),
        );
        let response = response.await.map_err(sql_error)?;
        self.catalog_guard.check()?;
        let rest = response.resume.map(|resume| match reverse {
            true => Span { end: resume, ..span },
            false => Span { start: resume, ..span },
        });
        let rows = response.rows.into_iter().map(|row| (row.key, row.value)).collect();
        Ok((
            Page { rows, rest: rest.filter(|rest| rest.start < rest.end) },
            Moment { timestamp: response.timestamp, barrier: response.barrier },
        ))
    }
}

impl Store for ClusterStore {
    fn limits(&self) -> Limits {
        Limits {
            operations: self.operations.load(Relaxed),
            snapshot_age: self.snapshot_age,
            ..Limits::default()
        }
    }

    fn cluster(&self) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let id = self.client.cluster().await.map_err(sql_error)?.cluster_id;
            // A node that has yet to join has none, and another node may answer next time.
            if id.is_empty() { Err(sql_error(kvcluster::Error::NoLeader)) } else { Ok(id) }
        })
    }

    fn get(&self, key: Bytes, at: Option<u64>) -> BoxFuture<'_, Result<Read>> {
        Box::pin(async move {
            let earlier = (at.is_none() && key == keys::VERSION).then(|| self.catalog_guard.latest());
            let is_birth = key == keys::BIRTH;
            let client = self.reading(at);
            let response = self.throttle.read(
                &key,
                Extent::Key,
                || client.get(key.clone()),
                |found| found.value.as_ref().map_or(0, |found| found.value.len()),
            );
            let response = response.await.map_err(sql_error)?;
            let (value, written) = response.value.map(|found| (found.value, found.version)).unzip();
            if let Some(earlier) = earlier {
                self.catalog_guard.saw(&earlier, Version { value: value.clone(), written });
            }
            written
                .filter(|_| is_birth)
                .into_iter()
                .for_each(|written| self.catalog_guard.saw_birth(written));
            self.catalog_guard.check()?;
            Ok(Read {
                value,
                written,
                moment: Moment { timestamp: response.timestamp, barrier: response.barrier },
            })
        })
    }

    fn scan(
        &self,
        span: Span,
        reverse: bool,
        limit: usize,
        at: Option<u64>,
    ) -> BoxFuture<'_, Result<(Page, Moment)>> {
        let scan = Scan::range(span.start.clone(), span.end.clone()).limit(limit as u64);
        Box::pin(self.page(scan, span, reverse, at))
    }

    fn scan_keys(&self, span: Span, limit: usize) -> BoxFuture<'_, Result<Page>> {
        let scan = Scan::range(span.start.clone(), span.end.clone()).limit(limit as u64).keys_only();
        Box::pin(async move { Ok(self.page(scan, span, false, None).await?.0) })
    }

    fn changes(&self, span: Span, after: u64, until: u64) -> BoxFuture<'_, Result<ChangesPage>> {
        Box::pin(async move {
            let page = self.client.changes(span.start, span.end, after, until).await.map_err(sql_error)?;
            self.catalog_guard.check()?;
            Ok(ChangesPage {
                events: page.events.into_iter().map(from_event).collect(),
                closed: page.closed,
                resume: page.resume,
            })
        })
    }

    fn watch(&self, span: Span, after: u64) -> BoxStream<'_, Result<(Vec<Event>, u64)>> {
        let watch = self.client.watch(Watch::range(span.start, span.end).after(after).with_checkpoints());
        let commits = watch.map_ok(kvcluster::Watcher::into_stream).try_flatten_stream();
        Box::pin(commits.map(|changes| {
            let changes = changes.map_err(sql_error)?;
            self.catalog_guard.check()?;
            Ok((changes.events.into_iter().map(from_event).collect(), changes.checkpoint))
        }))
    }

    fn send(&self, write: Write) -> BoxFuture<'_, Result<Outcome>> {
        let (changes, priority) = (&write.changes, write.priority);
        let (condition_count, change_count) = (write.conditions.len(), changes.len());
        let version = changes.iter().find(|(key, _)| key == keys::VERSION).map(|(_, value)| value.clone());
        let is_birth = version.is_some() && changes.iter().any(|(key, _)| key == keys::BIRTH);
        let write = to_write(write);
        Box::pin(async move {
            self.catalog_guard.check()?;
            match self.client.commit(priority.map(to_client), write).await {
                Ok(response) => {
                    if let (Some(value), None) = (version, &response.failure) {
                        self.catalog_guard.saw(&Version::default(), Version { value, written: None });
                        if is_birth {
                            self.catalog_guard.saw_birth(response.timestamp);
                        }
                    }
                    Ok(outcome(&response))
                }
                // The size that the node has refused shows what it has counted. Should another size be equal by chance,
                // later writes only have fewer operations than they could.
                Err(kvcluster::Error::TooLarge { size, limit, .. })
                    if [condition_count as u64, change_count as u64].contains(&size) =>
                {
                    self.learn_limit(limit, change_count)
                }
                Err(kvcluster::Error::Conflict { .. }) => Ok(Outcome::Rejected),
                Err(kvcluster::Error::LockedBy { owner }) => {
                    Ok(Outcome::Locked(Obstacle::Owner(from_owner(owner))))
                }
                Err(kvcluster::Error::RowLocked { key, mode }) => {
                    Ok(Outcome::Locked(Obstacle::Row(key, from_mode(mode))))
                }
                Err(kvcluster::Error::CommitUnknown { write, .. }) => {
                    Ok(Outcome::Unknown(Some(write.to_string())))
                }
                Err(error) if error.outcome_unknown() => Ok(Outcome::Unknown(None)),
                Err(error) => Err(sql_error(error)),
            }
        })
    }

    fn send_swap(&self, write: Write) -> BoxFuture<'_, Result<Swap>> {
        let write = to_write(write);
        Box::pin(async move {
            self.catalog_guard.check()?;
            let response = self.client.write_idempotent(write).await.map_err(sql_error)?;
            Ok(match response.failure {
                None => Swap::Applied(response.timestamp),
                Some(failure) if failure.index == 0 => {
                    Swap::Overtaken(failure.current.map(|current| (current.value, current.version)))
                }
                Some(_) => Swap::Rejected,
            })
        })
    }

    fn settle(&self, write: String) -> BoxFuture<'_, Result<Outcome>> {
        Box::pin(async move {
            match self.client.settle(write.parse().map_err(sql_error)?).await {
                Ok(Some(response)) => Ok(outcome(&response)),
                Ok(None) | Err(kvcluster::Error::Conflict { .. }) => Ok(Outcome::Rejected),
                Err(kvcluster::Error::SessionExpired | kvcluster::Error::AlreadyAcknowledged) => {
                    Ok(Outcome::Unknown(None))
                }
                Err(error) => Err(sql_error(error)),
            }
        })
    }

    fn raise_barrier(&self, barrier: u64) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { self.client.raise_barrier(barrier).await.map_err(sql_error) })
    }

    fn stage(
        &self,
        Stage { owner, session, attempt, since, frees_space, locks }: Stage,
    ) -> BoxFuture<'_, Result<Staged>> {
        let key_count = if let Locks::Keys(keys) = &locks { keys.len() } else { 0 };
        let locks = match locks {
            Locks::Keys(keys) => kvcluster::Locks::Keys(keys.into_iter().map(to_staged_key).collect()),
            Locks::Spans(spans) => {
                kvcluster::Locks::Spans(spans.into_iter().map(|span| (span.start, span.end)).collect())
            }
        };
        let stage = kvcluster::Stage {
            owner: to_owner(owner),
            session: Some(session),
            attempt,
            since,
            frees_space,
            locks,
        };
        Box::pin(async move {
            self.catalog_guard.check()?;
            match self.client.stage(stage).await {
                Ok(kvcluster::Staged { timestamp, has_conflict, .. }) => {
                    Ok(Staged::Done { timestamp, has_conflict })
                }
                Err(kvcluster::Error::LockedBy { owner }) => {
                    Ok(Staged::Locked(Obstacle::Owner(from_owner(owner))))
                }
                Err(kvcluster::Error::RowLocked { key, mode }) => {
                    Ok(Staged::Locked(Obstacle::Row(key, from_mode(mode))))
                }
                Err(kvcluster::Error::TooLarge { size, limit, .. }) if size == key_count as u64 => {
                    self.learn_limit(limit, key_count).and(Err(conflict()))
                }
                Err(error) => Err(sql_error(error)),
            }
        })
    }

    fn keep_alive(&self, Owner { record, opened }: Owner) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { self.client.keep_alive(record, opened).await.map(drop).map_err(sql_error) })
    }

    fn resolve(&self, owner: Owner, span: Span) -> BoxFuture<'_, Result<Option<Span>>> {
        Box::pin(async move {
            let resume = self.client.resolve(&to_owner(owner), span.start, span.end.clone()).await;
            Ok(resume.map_err(sql_error)?.map(|start| Span { start, end: span.end }))
        })
    }

    fn lock(&self, request: LockRequest) -> BoxFuture<'_, Result<Result<Locked, Owner>>> {
        Box::pin(async move {
            let response = self.client.lock_rows(to_request(request)).await;
            self.catalog_guard.check()?;
            match response {
                Ok(response) => Ok(Ok(from_response(response))),
                Err(kvcluster::Error::LockedBy { owner }) => Ok(Err(from_owner(owner))),
                Err(error) => Err(sql_error(error)),
            }
        })
    }

    fn renew(&self, locks: Vec<(Bytes, u64)>) -> BoxFuture<'_, Result<Vec<Renewal>>> {
        let locks = locks.into_iter().map(|(key, grant)| kvcluster::GrantedLock { key, grant }).collect();
        Box::pin(async move {
            let request = kvcluster::RenewLocksRequest { locks, ..Default::default() };
            Ok(self
                .client
                .renew_locks(request)
                .await
                .map_err(sql_error)?
                .renewals()
                .map(from_renewal)
                .collect())
        })
    }

    fn unlock(&self, session: u64, numbers: Range<u64>, key: Bytes) -> BoxFuture<'_, Result<Option<Bytes>>> {
        let (first_number, end_number) = (numbers.start, numbers.end);
        let request =
            kvcluster::UnlockRowsRequest { session, first_number, end_number, key, ..Default::default() };
        Box::pin(async move { Ok(self.client.unlock_rows(request).await.map_err(sql_error)?.resume) })
    }

    fn hold(&self, timestamp: u64, duration: Duration) -> BoxFuture<'_, Result<u64>> {
        Box::pin(async move { Ok(self.client.hold(timestamp, duration).await.map_err(sql_error)?.hold) })
    }

    fn release_hold(&self, hold: u64) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { self.client.release_hold(hold).await.map_err(sql_error) })
    }

    fn claim(
        &self,
        priority: Priority,
        span: Span,
        shared: bool,
    ) -> BoxFuture<'_, Result<(u64, Option<Span>)>> {
        Box::pin(async move {
            let end = (!span.is_key()).then(|| span.end.clone());
            let response =
                self.client.claim(to_client(priority), span.start, end, shared).await.map_err(sql_error)?;
            Ok((response.timestamp, response.resume.map(|start| Span { start, end: span.end })))
        })
    }

    fn release(&self, priority: Priority, keys: Vec<Bytes>) {
        // Claims that are not released expire.
        let Ok(runtime) = Handle::try_current() else { return };
        let client = self.client.with_deadline(RELEASE_DEADLINE);
        runtime.spawn(async move {
            join_all(keys.into_iter().map(|key| client.release_claims(to_client(priority), key))).await;
        });
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        if duration.is_zero() {
            tokio::task::yield_now().boxed()
        } else {
            tokio::time::sleep(duration).boxed()
        }
    }
}

fn to_write(Write { conditions, changes, frees_space, lease, .. }: Write) -> kvcluster::Write {
    let write = conditions.into_iter().fold(kvcluster::Write::new(), |write, condition| match condition {
        Condition::Unchanged(span, since) if span.is_key() => write.when_unchanged(span.start, since),
        Condition::Unchanged(span, since) => write.when_range_unchanged(span.start, span.end, since),
        Condition::Exists(key) => write.when(key, Test::Exists),
        Condition::Is(key, value) => write.when(key, value.map_or(Test::Absent, Test::ValueIs)),
        Condition::Written(key, written) => write.when(key, Test::VersionIs(written.unwrap_or(0))),
        Condition::BarrierAtMost(barrier) => write.when_barrier_at_most(barrier),
        Condition::Held(key, held) => write.when_held(key, to_held(held)),
    });
    let write = changes.into_iter().fold(write, |write, (key, value)| match (value, lease) {
        (Some(value), None) => write.put(key, value),
        (Some(value), Some(ttl)) => write.put_with_ttl(key, value, ttl),
        (None, _) => write.delete(key),
    });
    if frees_space { write.freeing_space() } else { write }
}

fn to_staged_key((key, check, intent): (Bytes, Check, Intent)) -> kvcluster::StagedKey {
    let check = match check {
        Check::None => kvcluster::Check::None,
        Check::Unchanged => kvcluster::Check::Unchanged,
        Check::Exists => kvcluster::Check::Exists,
        Check::Absent => kvcluster::Check::Absent,
    };
    let intent = match intent {
        Intent::KeyShare => kvcluster::Intent::KeyShare,
        Intent::Share => kvcluster::Intent::Share,
        Intent::NoKeyUpdate => kvcluster::Intent::NoKeyUpdate,
        Intent::Update => kvcluster::Intent::Update,
        Intent::Put(value) => kvcluster::Intent::Put(value),
        Intent::Delete => kvcluster::Intent::Delete,
    };
    kvcluster::StagedKey { key, check, intent }
}

fn from_event(event: kvcluster::Event) -> Event {
    Event { key: event.key, timestamp: event.version, value: event.value }
}

fn to_owner(Owner { record, opened }: Owner) -> kvcluster::Owner {
    kvcluster::Owner { record, opened }
}

fn from_owner(kvcluster::Owner { record, opened }: kvcluster::Owner) -> Owner {
    Owner { record, opened }
}

fn usable_operations(limit: u64) -> usize {
    usize::try_from(limit).unwrap_or(usize::MAX).max(LEAST_OPERATIONS)
}

fn to_client(Priority { age, id }: Priority) -> kvcluster::Priority {
    kvcluster::Priority { age, id }
}

fn outcome(response: &WriteResponse) -> Outcome {
    if response.failure.is_some() { Outcome::Rejected } else { Outcome::Applied(response.timestamp) }
}

/// Converts the error of a call that has changed nothing. Its class is never 08 or 57, after which pools close the
/// connection.
fn sql_error(error: kvcluster::Error) -> Error {
    match error {
        kvcluster::Error::Conflict { .. } | kvcluster::Error::LockedBy { .. } | kvcluster::Error::RowLocked { .. } => conflict(),
        kvcluster::Error::TooOld { .. } => {
            conflict().with_detail("The transaction is older than the versions that the cluster keeps.")
        }
        kvcluster::Error::NeedsUpgrade { .. } | kvcluster::Error::SpansRanges { .. } => {
            error!(SYSTEM_ERROR, "the cluster is too old for SQL: {error}").with_hint("Upgrade all nodes.")
        }
        kvcluster::Error::TooLarge { what, size, limit } => too_large(format!(
            "The cluster refused it, because {what} is {size} and the limit is {limit}. The rows that a transaction \
             scans count too, if it writes anything."
        )),
        kvcluster::Error::DiskReserve { .. } => {
            error!(DISK_FULL, "{error}").with_hint("Add disk space to the nodes, or free some with DROP, TRUNCATE or DELETE. If a DELETE is refused, delete fewer rows at a time.")
        }
        kvcluster::Error::Denied { .. } => error!(INSUFFICIENT_PRIVILEGE, "the cluster refuses kv-sql: {error}")
            .with_hint("Grant kv-sql the rights to read and write the keys with the prefix \\xffsql/."),
        kvcluster::Error::Busy { .. } => {
            error!(INSUFFICIENT_RESOURCES, "{error}").with_detail("Nothing was changed.")
        }
        error if error.unavailable() => error!(SYSTEM_ERROR, "the cluster is unavailable: {error}")
            .with_detail("Nothing was changed.")
            .with_hint("Try again later. kvctl status shows the state of the cluster."),
        error => error!(SYSTEM_ERROR, "the cluster refused a request: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_conflicts_and_old_snapshots_are_replayed() {
        let errors = [
            kvcluster::Error::TooOld { oldest: 1 },
            kvcluster::Error::TooLarge { what: "the request".into(), size: 2, limit: 1 },
            kvcluster::Error::DiskReserve { nodes: vec![1] },
            kvcluster::Error::Denied { message: String::new() },
            kvcluster::Error::Busy { retry_after: Duration::ZERO },
            kvcluster::Error::NoLeader,
        ];
        let states = errors.map(|error| sql_error(error).state.0);
        assert_eq!(states, ["40001", "54000", "53100", "42501", "53000", "58000"]);
    }
}
