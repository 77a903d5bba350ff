//! Limits on open files and connections.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::CLIENT_WINDOW;
use crate::config::Budget;

/// A peer opens up to ten connections: for Raft, for snapshots, and one for each thread that forwards requests. The rest
/// is for administrators.
const MAX_OTHERS: usize = 12 * raft::MAX_MEMBERS;
/// The files of a node without data or connections, for its runtimes, ports, locks and logs. It has about 40 on two cores.
const OWN_FILES: usize = 64;

/// The maximum number of connections. It leaves enough files for the data, because a node that cannot open one fails.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ConnectionLimits {
    /// Connections of clients.
    pub clients: usize,
    /// Connections of peers and administrators. Health checks and metrics may use as many again.
    pub others: usize,
}

impl ConnectionLimits {
    /// Computes the limits of a process that may have `files` files open.
    #[must_use]
    pub fn of(budget: &Budget, files: usize) -> Self {
        let files = files - OWN_FILES.min(files / 2);
        Self {
            // Each connection may have a stream full of unread data, which comes out of the quarter of memory for
            // everything else.
            clients: (budget.memory / 4 / CLIENT_WINDOW as usize).min(files / 2),
            others: (files / 8).min(MAX_OTHERS),
        }
    }
}

/// Raises the limit on open files as far as the system allows, far above the usual 1,024. Returns the new limit.
pub fn raise_open_files() -> usize {
    let limit = getrlimit(Resource::Nofile);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
    let limit = if raised.is_ok() { limit.maximum } else { limit.current };
    limit.and_then(|files| files.try_into().ok()).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Config, Size};

    #[test]
    fn the_data_have_their_share_beside_the_files_of_the_node_itself() {
        let budget = Budget::of(&Config::default(), Size(8 << 30), 100 << 30);
        for (files, for_data) in [(256, 48), (1_024, 240), (4_096, 1_008)] {
            let ConnectionLimits { clients, others } = ConnectionLimits::of(&budget, files);
            assert_eq!(files - OWN_FILES - clients - 2 * others, for_data, "{files}");
        }
    }
}
