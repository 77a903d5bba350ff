//! Lets a node start again within its process, to become what its data folder says.

use std::sync::Arc;

use tokio::sync::Notify;

/// The wish of a node to start again; cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Restart(Arc<Notify>);

impl Restart {
    pub(crate) fn ask(&self) {
        self.0.notify_one();
    }

    pub(crate) async fn asked(&self) {
        self.0.notified().await;
    }
}
