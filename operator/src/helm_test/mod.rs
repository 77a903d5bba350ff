//! `helm test`: creates a small cluster, writes keys, deletes the pod of a member, reads the keys back, and removes the
//! cluster.

mod failure;
mod keys;
mod kubernetes;
mod options;
mod wait;

use std::io::Write;

use tokio::time::Instant;

pub use failure::Failure;
pub use options::HelmTestOptions;

use keys::Keys;
use kubernetes::Kubernetes;

/// Runs the test, and reports its progress on standard output.
///
/// # Errors
/// Fails if the test does. The cluster is removed in any case.
pub async fn run(options: HelmTestOptions) -> Result<(), Failure> {
    let until = Instant::now() + options.timeout;
    let kubernetes = Kubernetes::connect(&options, until).await?;
    kubernetes.remove().await?;
    let result = use_cluster(&options, &kubernetes, until).await;
    if result.is_err() {
        say(format_args!("the status of the cluster: {}", kubernetes.status().await));
    }
    // Report the first failure: it is the one to look into.
    result.and(kubernetes.remove().await)
}

async fn use_cluster(
    options: &HelmTestOptions,
    kubernetes: &Kubernetes,
    until: Instant,
) -> Result<(), Failure> {
    let created = Instant::now();
    kubernetes.create(options).await?;
    kubernetes.wait_until_available().await?;
    say(format_args!("the cluster is available after {} s", created.elapsed().as_secs()));
    let keys = Keys::connect(options, &kubernetes.authority().await?, until).await?;
    keys.write("before").await?;
    keys.read("before").await?;
    let lost = kubernetes.delete_pod().await?;
    let deleted = Instant::now();
    keys.read("before").await?;
    keys.write("after").await?;
    say(format_args!(
        "the cluster serves reads and writes {} s after the deletion",
        deleted.elapsed().as_secs()
    ));
    kubernetes.wait_for_successor(&lost).await?;
    kubernetes.wait_until_available().await?;
    keys.read("before").await?;
    keys.read("after").await?;
    say(format_args!("the cluster has recovered, and all keys are intact"));
    Ok(())
}

/// Prints a line of the report. The test goes on if nobody reads it.
pub fn say(what: std::fmt::Arguments<'_>) {
    let _ = writeln!(std::io::stdout(), "helm-test: {what}");
}
