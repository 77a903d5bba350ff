//! Waits for a cluster that is unavailable.

use std::time::Duration;

use crate::failure::Failure;

/// Repeats an attempt, which must be safe to repeat, until it no longer fails as unavailable or the timeout expires.
pub async fn while_unavailable<T>(
    timeout: Duration,
    attempt: impl AsyncFnMut() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let is_unavailable = |failure: &Failure| matches!(failure, Failure::Unavailable(_));
    admin_client::retry(timeout, is_unavailable, attempt).await.map_err(|failure| match failure {
        Failure::Unavailable(why) => Failure::Unavailable(format!("gave up after {timeout:?}: {why}")),
        other => other,
    })
}
