//! Keeps the snapshot of an export readable until the export has finished.

use std::time::Duration;

use kvcluster::{Client, Error};
use tokio::time::sleep;

use crate::output::tell;

/// The duration of a hold. If the export is killed, its hold ends by itself after this time.
const DURATION: Duration = Duration::from_secs(3_600);

pub struct Hold {
    /// The client that releases holds.
    client: Client,
    /// The current hold, if there is one.
    id: Option<u64>,
}

impl Hold {
    pub fn new(client: Client) -> Self {
        Self { client, id: None }
    }

    /// Takes a hold, or replaces the current one. `client` should have a long deadline.
    pub async fn take(&mut self, client: &Client, timestamp: u64) -> Result<(), Error> {
        let next = client.hold(timestamp, DURATION).await?.hold;
        // The old hold is released only after the new one has begun.
        let old = self.id.replace(next);
        self.release(old).await;
        Ok(())
    }

    /// Renews the hold until that fails.
    pub async fn keep(&mut self, client: &Client, timestamp: u64) -> Error {
        loop {
            sleep(DURATION / 2).await;
            if let Err(error) = self.take(client, timestamp).await {
                return error;
            }
        }
    }

    pub async fn end(self) {
        self.release(self.id).await;
    }

    /// Releases a hold. If this fails, it ends by itself.
    async fn release(&self, id: Option<u64>) {
        if let Some(id) = id
            && let Err(error) = self.client.release_hold(id).await
        {
            tell(format!("hold {id} could not be released and will end within an hour: {error}"));
        }
    }
}
