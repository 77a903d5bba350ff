//! Keeps the allocator of a small node from using huge pages. They make the cache faster, but take about 40 MiB more.

use crate::config::Budget;

/// The least memory of a node with huge pages, in bytes.
const LEAST_MEMORY: usize = 512 << 20;

/// Turns huge pages off for this process if the node has little memory.
pub(crate) fn limit(budget: &Budget) {
    if budget.memory < LEAST_MEMORY
        && let Err(error) = rustix::thread::disable_transparent_huge_pages(true)
    {
        tracing::warn!(%error, "huge pages cannot be turned off, so this node needs more memory");
    }
}
