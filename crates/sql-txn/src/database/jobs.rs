//! Deletes the data of dropped tables and indexes.
//!
//! A job has no owner: every gateway works on all that it finds. Ids are never reused, so nobody writes under the prefix
//! of a job, and a step that is repeated does no harm. Steps only delete, so they also work while disk space is low.

use std::time::Duration;

use bytes::Bytes;
use sql_catalog::keys;
use sql_types::Result;

use crate::{Condition, Outcome, Span, Store, Write};

const POLL: Duration = Duration::from_secs(1);
/// The most keys that a step deletes. Larger writes would hold up those of clients.
const STEP_KEYS: usize = 500;

pub(super) async fn run(store: &dyn Store) {
    loop {
        store.sleep(POLL).await;
        // The next round tries again, and clients hear of a store that fails.
        let _ = run_all(store).await;
    }
}

async fn run_all(store: &dyn Store) -> Result<()> {
    let mut rest = Some(Span::prefix(keys::JOBS));
    while let Some(span) = rest {
        let (page, _) = store.scan(span, false, usize::MAX, None).await?;
        for (job, _) in page.rows {
            run_one(store, job).await?;
        }
        rest = page.rest;
    }
    Ok(())
}

async fn run_one(store: &dyn Store, job: Bytes) -> Result<()> {
    let prefix = job.slice(keys::JOBS.len()..);
    // The grant of the gateway may reach further than its own data.
    if !prefix.starts_with(keys::PREFIX) || prefix.len() <= keys::JOBS.len() {
        return Ok(());
    }
    let limits = store.limits();
    let step = STEP_KEYS.min(limits.operations - 1).min(limits.request_bytes / limits.key_bytes / 2).max(1);
    let mut rest = Some(Span::prefix(prefix));
    while let Some(span) = rest {
        let (page, _) = store.scan(span, false, step, None).await?;
        rest = page.rest;
        let done = rest.is_none().then(|| job.clone());
        let changes =
            Vec::from_iter(page.rows.into_iter().map(|(key, _)| key).chain(done).map(|key| (key, None)));
        if changes.is_empty() {
            continue;
        }
        let write = Write { conditions: vec![Condition::Exists(job.clone())], changes, priority: None };
        let Outcome::Applied(_) = store.write(write).await? else { break };
    }
    Ok(())
}
