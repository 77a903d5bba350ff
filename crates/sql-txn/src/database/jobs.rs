//! Deletes the data of dropped tables and indexes.
//!
//! A job has no owner: every gateway works on all that it finds. Ids are never reused, so nobody writes under the prefix
//! of a job, and a step that is repeated does no harm. Steps only delete, so they also work while disk space is low.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use sql_catalog::keys;
use sql_types::Result;

use super::Database;
use crate::{Condition, Outcome, Span, Store, Write, lock};

const POLL: Duration = Duration::from_secs(1);
/// The pause between two steps while the gateway fills storage, which often replaces what is being deleted.
const YIELD: Duration = Duration::from_millis(100);
/// The most keys that a step deletes, with those of its jobs. Larger writes would hold up those of clients.
const STEP_KEYS: usize = 500;
/// The most jobs that share their first step. One statement can leave hundreds, which would otherwise pile up.
const TOGETHER: usize = 32;

struct Job {
    key: Bytes,
    /// Where data may be left.
    rest: Span,
}

impl Job {
    fn of(key: Bytes) -> Option<Self> {
        let prefix = key.slice(keys::JOBS.len()..);
        // The grant of the gateway may reach further than its own data.
        let is_own = prefix.starts_with(keys::PREFIX) && prefix.len() > keys::JOBS.len();
        is_own.then(|| Self { key, rest: Span::prefix(prefix) })
    }
}

pub(super) async fn run(database: &Database) {
    loop {
        database.sleep(POLL).await;
        // The next round tries again, and clients hear of a store that fails.
        let _ = run_all(database).await;
    }
}

async fn run_all(database: &Database) -> Result<()> {
    let (store, limits) = (database.store(), database.limits());
    let step_keys = STEP_KEYS.min(limits.operations).min(limits.request_bytes / limits.key_bytes / 2).max(2);
    let mut rest = Some(Span::prefix(keys::JOBS));
    while let Some(span) = rest {
        let page = store.scan_keys(span, usize::MAX).await?;
        let jobs = Vec::from_iter(page.rows.into_iter().filter_map(|(key, _)| Job::of(key)));
        for jobs in jobs.chunks(TOGETHER.min(step_keys / 2)) {
            // Large jobs go on alone, so that a write does not involve many ranges.
            for job in step(store, jobs, step_keys).await? {
                let mut left = vec![job];
                while !left.is_empty() {
                    if !lock(&database.0.loads).is_empty() {
                        store.sleep(YIELD).await;
                    }
                    left = step(store, &left, step_keys).await?;
                }
            }
        }
        rest = page.rest;
    }
    Ok(())
}

/// Deletes at most `most` keys, which must be enough for two of each job. Returns the jobs that have more, or none if
/// another gateway is ahead.
async fn step(store: &dyn Store, jobs: &[Job], most: usize) -> Result<Vec<Job>> {
    let each = most / jobs.len() - 1;
    let pages = try_join_all(jobs.iter().map(|job| store.scan_keys(job.rest.clone(), each))).await?;
    // The job of a table includes those of its indexes.
    let (mut deleted, mut left) = (BTreeSet::new(), Vec::new());
    for (job, page) in jobs.iter().zip(pages) {
        deleted.extend(page.rows.into_iter().map(|(key, _)| key));
        match page.rest {
            Some(rest) => left.push(Job { key: job.key.clone(), rest }),
            None => _ = deleted.insert(job.key.clone()),
        }
    }
    if deleted.is_empty() {
        return Ok(left);
    }
    let conditions = Vec::from_iter(jobs.iter().map(|job| Condition::Exists(job.key.clone())));
    let changes = Vec::from_iter(deleted.into_iter().map(|key| (key, None)));
    let outcome = store.write(Write { conditions, changes, ..Write::default() }).await?;
    Ok(if matches!(outcome, Outcome::Applied(_)) { left } else { Vec::new() })
}
