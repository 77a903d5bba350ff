//! The retry loop of administrative calls.

use std::time::{Duration, Instant};

use tokio::time::sleep;

use crate::error::Error;

/// The pause before the first retry. It is short, because a redirection to the leader is a retry too.
const FIRST_PAUSE: Duration = Duration::from_millis(2);
/// The longest pause between two attempts, and a good interval for polling a node.
pub const PAUSE: Duration = Duration::from_millis(100);

/// Repeats `attempt` until it succeeds, fails with an error that is not transient, or the timeout expires. The attempt
/// must be safe to repeat.
///
/// # Errors
/// Returns the error of the last attempt. If that error is transient, the timeout has expired.
pub async fn retry<T, E>(
    timeout: Duration,
    is_transient: impl Fn(&E) -> bool,
    mut attempt: impl AsyncFnMut() -> Result<T, E>,
) -> Result<T, E> {
    let (begun, mut pause) = (Instant::now(), FIRST_PAUSE);
    loop {
        match attempt().await {
            Err(error) if is_transient(&error) && begun.elapsed() + pause < timeout => sleep(pause).await,
            result => return result,
        }
        pause = PAUSE.min(2 * pause);
    }
}

/// Repeats `attempt` while the node or the leader is unavailable.
pub(crate) async fn while_unavailable<T>(
    timeout: Duration,
    attempt: impl AsyncFnMut() -> Result<T, Error>,
) -> Result<T, Error> {
    retry(timeout, Error::is_unavailable, attempt).await.map_err(|error| error.after(timeout))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the result for attempts that fail with 1, 2, 3 and so on, of which those below 3 are transient.
    async fn last_error(timeout: Duration) -> Result<(), u32> {
        let mut attempts = 0;
        let attempt = async || {
            attempts += 1;
            Err(attempts)
        };
        retry(timeout, |error| *error < 3, attempt).await
    }

    #[tokio::test]
    async fn attempts_end_at_a_lasting_error_or_at_the_timeout() {
        assert_eq!(last_error(Duration::MAX).await, Err(3));
        assert_eq!(last_error(Duration::ZERO).await, Err(1));
    }
}
