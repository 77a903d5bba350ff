//! KvCluster through its Rust client, which writes in sessions, finds the leaders, and retries.

use std::sync::Arc;

use kvcluster::{Client, Error};
use tokio::sync::OnceCell;

use super::{BUSY, Failure};
use crate::workload::{Answer, Operation};

/// A client that begins with one node, and connects at the first call.
#[derive(Clone, Debug)]
pub struct ClientLink {
    address: Arc<str>,
    client: Arc<OnceCell<Client>>,
}

impl ClientLink {
    /// Creates a link to the cluster of the node at `address`.
    #[must_use]
    pub fn new(address: &str) -> Self {
        ClientLink { address: address.into(), client: Arc::default() }
    }

    pub(super) async fn call(&self, operation: Operation) -> Result<Answer, Failure> {
        let connect = || Box::pin(Client::connect([self.address.to_string()]));
        let client = self.client.get_or_try_init(connect).await.map_err(kind)?;
        let answer = match operation {
            Operation::Put(key, value) => {
                client.put(key, value).await.map(|put| Answer::Written(put.timestamp))
            }
            Operation::Get(key) => client.value(key).await.map(|found| Answer::Rows(found.iter().count())),
            _ => return Err("only puts and gets are measured with the client"),
        };
        answer.map_err(kind)
    }
}

/// Returns the kind of failure for an error of the client.
pub fn kind(error: Error) -> Failure {
    match error {
        Error::Busy { .. } => BUSY,
        error if error.outcome_unknown() => "outcome unknown",
        error if error.unavailable() => "unavailable",
        _ => "refused",
    }
}
