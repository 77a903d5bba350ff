//! Writes under a lock, and watches those writes. Usage: cargo run -p kvcluster --example lock [host:port]

use std::time::Duration;

use kvcluster::{Client, Error, Watch, Write};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let endpoint = std::env::args().nth(1).unwrap_or_else(|| "127.0.0.1:7400".to_owned());
    let client = Client::connect([endpoint]).await?;
    let mut watcher = client.watch(Watch::prefix("jobs/")).await?;

    // If this process dies, the lock is free again after ten seconds.
    let lock = client.lock("locks/jobs", "worker 1", Duration::from_secs(10)).await?;
    // The cluster refuses this write if the lock has passed to somebody else.
    lock.write(Write::new().put("jobs/1", "done").put("jobs/2", "done")).await?;
    lock.release().await?;

    // The changes of one write arrive together.
    for event in watcher.next().await?.events {
        let value = event.value.unwrap_or_default();
        println!("{} = {}", String::from_utf8_lossy(&event.key), String::from_utf8_lossy(&value));
    }
    Ok(())
}
