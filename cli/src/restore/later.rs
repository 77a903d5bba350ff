//! Guards against options that were meant for an earlier restore, and have stayed in a manifest or a script.

use backup::{Catalog, Chain};

use super::state;
use crate::failure::Failure;

/// Fails if another cluster has run under the new cluster's `name` since the chosen state, unless `discard` is its id.
/// Each restore creates a cluster with a new id, so a `discard` that stays in a manifest does not count again.
pub(super) fn check(
    catalog: &Catalog,
    chain: &Chain,
    name: &str,
    discard: Option<&str>,
) -> Result<(), Failure> {
    let mut own = catalog.branches_of(Some(name));
    let chosen = &chain.base.cluster_id;
    // A cluster of another name may have gone on, so its times say nothing about which of the two is the later one.
    let has_other_name = own.iter().all(|branch| branch.head.cluster_id != *chosen);
    own.retain(|branch| {
        branch.head.cluster_id != *chosen
            && (has_other_name || branch.head.wall_millis > chain.last().wall_millis)
    });
    match own.last() {
        Some(later) if discard != Some(&later.head.cluster_id) => Err(Failure::Refused(format!(
            "this would restore {}, and leave out what {name} has stored as another cluster. To restore the latest \
             state of {name}, remove --at and --layer, and set --cluster to {name}. To give up that state, set \
             --discard to {id}. It is:\n  {later}",
            state(chain),
            id = later.head.cluster_id
        ))),
        _ => Ok(()),
    }
}
