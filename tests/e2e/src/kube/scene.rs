//! The frame of a test: its namespace, its cleanup, and the logs of a failure.

use std::error::Error;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::time::Instant;

use futures_util::FutureExt;
use tokio::sync::RwLock;

use super::command::CommandError;
use super::helm::Operator;
use super::namespace::Namespace;

/// The result of a test.
pub type Ended = Result<(), Box<dyn Error>>;

/// Environment variable that keeps the namespace of a failed test, for debugging.
const KEEP: &str = "KVCLUSTER_E2E_KEEP";
/// Environment variable that lets the next test start while the namespace of a test is still being deleted.
const OVERLAP: &str = "KVCLUSTER_E2E_OVERLAP";

/// Running tests hold this for reading, so that the cleanup after a failure does not take their operator away.
static OPERATOR: RwLock<()> = RwLock::const_new(());

/// Runs a test in its own namespace, with the operator installed. If the test fails, writes logs, events and objects to
/// the folder `KVCLUSTER_E2E_LOGS`, and reinstalls the operator for the next test.
///
/// # Panics
/// Panics if the test fails.
pub async fn scene(name: &str, test: impl AsyncFnOnce(&Namespace) -> Ended) {
    run(name, Operator::install(&[]), test).await;
}

/// Like [`scene`], but begins with the operator of the last release.
///
/// # Panics
/// Panics if the test fails.
pub async fn scene_of_release(name: &str, test: impl AsyncFnOnce(&Namespace) -> Ended) {
    run(name, Operator::install_released(), test).await;
}

async fn run(
    name: &str,
    install: impl Future<Output = Result<(), CommandError>>,
    test: impl AsyncFnOnce(&Namespace) -> Ended,
) {
    let (running, begun) = (OPERATOR.read().await, Instant::now());
    let prepared = async {
        install.await?;
        Namespace::create(name).await
    };
    let namespace = prepared.await.unwrap_or_else(|error| panic!("{name}: setup failed: {error}"));
    let why = match AssertUnwindSafe(test(&namespace)).catch_unwind().await {
        Ok(Ok(())) => {
            let deleted = match std::env::var_os(OVERLAP) {
                Some(_) => namespace.begin_to_delete().await,
                None => namespace.delete().await,
            };
            deleted.unwrap_or_else(|error| panic!("{name}: cleanup failed: {error}"));
            println!("{name}: passed in {} s", begun.elapsed().as_secs());
            return;
        }
        Ok(Err(error)) => error.to_string(),
        // The panic hook has already printed the message.
        Err(_) => "see above".to_owned(),
    };
    let folder = std::env::var_os("KVCLUSTER_E2E_LOGS").map_or_else(std::env::temp_dir, PathBuf::from);
    let kept = namespace.collect(&folder).await;
    drop(running);
    if std::env::var_os(KEEP).is_none() {
        let _alone = OPERATOR.write().await;
        let cleaned = async {
            namespace.delete().await?;
            Operator::uninstall().await?;
            Operator::install(&[]).await
        };
        cleaned.await.unwrap_or_else(|error| eprintln!("{name}: cleanup failed: {error}"));
    }
    panic!("{name}: {why}; logs, events and objects: {}", kept.display());
}
