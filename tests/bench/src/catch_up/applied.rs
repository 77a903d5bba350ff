//! Waits until a server has applied the log, and finds out how it got there.

use std::time::{Duration, Instant};

use super::LIMIT;
use crate::cluster::{Server, System, too_slow};
use crate::error::BenchError;

/// Polling interval.
const POLL: Duration = Duration::from_millis(50);
/// How long a snapshot may take to show in the metrics. A node publishes those counters once a second.
const PUBLISHED: Duration = Duration::from_secs(5);

/// Returns the index up to which a running server has applied the log.
///
/// # Errors
/// Fails if the server does not answer.
pub async fn applied(system: System, server: &Server) -> Result<u64, BenchError> {
    server.metric(system.applied_metric()).await.ok_or_else(|| BenchError::Call {
        what: format!("reading the metrics of {}", server.plan.name),
        reason: format!("no answer with {}", system.applied_metric()),
    })
}

/// Waits until `server` has applied the log up to `index`. Calls `look` whenever it checks this.
///
/// # Errors
/// Fails if the server exits or this takes too long.
pub async fn until_applied(
    system: System,
    server: &mut Server,
    index: u64,
    mut look: impl FnMut(),
) -> Result<(), BenchError> {
    let start = Instant::now();
    loop {
        let known = server.metric(system.applied_metric()).await;
        look();
        if known.is_some_and(|known| known >= index) {
            return Ok(());
        }
        server.alive()?;
        if start.elapsed() > LIMIT {
            return Err(too_slow("the member did not catch up", LIMIT, ""));
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Waits until the metrics of a server that has caught up show its snapshot. Returns false if they never do.
pub async fn has_received_snapshot(system: System, server: &Server) -> bool {
    let start = Instant::now();
    while server.metric(system.snapshot_metric()).await.unwrap_or_default() == 0 {
        if start.elapsed() > PUBLISHED {
            return false;
        }
        tokio::time::sleep(POLL).await;
    }
    true
}
