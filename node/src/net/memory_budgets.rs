//! The memory for messages in transit through a node.

use std::sync::Arc;

use super::{MemoryBudget, RequestMemory, ResponseMemory};
use crate::config::{Budget, Config};

/// Limits for messages in transit: to this node, on to the leader, and back to clients. Cheap to clone.
#[derive(Clone)]
pub struct MemoryBudgets {
    /// For partially received requests.
    pub request_memory: RequestMemory,
    /// For requests that wait to be forwarded to the leader.
    pub forwarding: MemoryBudget,
    /// For responses that clients have not read.
    pub response_memory: Arc<ResponseMemory>,
}

impl MemoryBudgets {
    /// Creates the limits that the budget allows.
    #[must_use]
    pub fn of(config: &Config, budget: &Budget) -> Self {
        Self {
            request_memory: RequestMemory::new(budget.inboxes / 4, config.message_bytes.0),
            // A node that forwards requests does not lead, so it has no proposals of its own.
            forwarding: MemoryBudget::new(budget.uncommitted),
            response_memory: Arc::new(ResponseMemory::new(budget.inboxes / 4)),
        }
    }
}
