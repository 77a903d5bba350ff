//! The frame of a test: its namespace, its cleanup, and the logs of a failure.

use std::error::Error;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::time::Instant;

use futures_util::FutureExt;

use super::helm::Operator;
use super::namespace::Namespace;

/// The result of a test.
pub type Ended = Result<(), Box<dyn Error>>;

/// Environment variable that keeps the namespace of a failed test, for debugging.
const KEEP: &str = "KVCLUSTER_E2E_KEEP";

/// Runs a test in its own namespace, with the operator installed. If the test fails, writes logs, events and objects to
/// the folder `KVCLUSTER_E2E_LOGS`, and reinstalls the operator for the next test.
///
/// # Panics
/// Panics if the test fails.
pub async fn scene(name: &str, test: impl AsyncFnOnce(&Namespace) -> Ended) {
    let begun = Instant::now();
    let prepared = async {
        Operator::install(&[]).await?;
        Namespace::create(name).await
    };
    let namespace = prepared.await.unwrap_or_else(|error| panic!("{name}: setup failed: {error}"));
    let why = match AssertUnwindSafe(test(&namespace)).catch_unwind().await {
        Ok(Ok(())) => {
            namespace.delete().await.unwrap_or_else(|error| panic!("{name}: cleanup failed: {error}"));
            println!("{name}: passed in {} s", begun.elapsed().as_secs());
            return;
        }
        Ok(Err(error)) => error.to_string(),
        // The panic hook has already printed the message.
        Err(_) => "see above".to_owned(),
    };
    let folder = std::env::var_os("KVCLUSTER_E2E_LOGS").map_or_else(std::env::temp_dir, PathBuf::from);
    let kept = namespace.collect(&folder).await;
    if std::env::var_os(KEEP).is_none() {
        let cleaned = async {
            namespace.delete().await?;
            Operator::uninstall().await?;
            Operator::install(&[]).await
        };
        cleaned.await.unwrap_or_else(|error| eprintln!("{name}: cleanup failed: {error}"));
    }
    panic!("{name}: {why}; logs, events and objects: {}", kept.display());
}
