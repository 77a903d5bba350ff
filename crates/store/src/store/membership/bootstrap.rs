//! The first voters of a cluster. It is bootstrapped once, on particular disks, and a repeated request must name the same.

use raft::{ClusterId, Configuration, DiskId, Entry, NodeId, Payload, RangeId};
use storage::FIRST_RANGE;
use storage::log_store::{FirstVoters, LogReader, LogStoreError, StoredReplica};

use crate::store::AdminError;

/// Checks the voters in a bootstrap request, and returns the node that `disk` is among them.
pub(super) fn check_voters(voters: &[(NodeId, DiskId)], disk: DiskId) -> Result<NodeId, AdminError> {
    let configuration = Configuration::bootstrap(voters.iter().copied());
    let refused = |what| Err(AdminError::Voters { what });
    let Some(&(me, _)) = voters.iter().find(|(_, of)| *of == disk) else {
        return refused("the first voters do not include this disk");
    };
    let mut disks: Vec<_> = voters.iter().map(|(_, disk)| *disk).collect();
    disks.sort_unstable();
    disks.dedup();
    if configuration.members.len() != voters.len() || disks.len() != voters.len() {
        return refused("the first voters name a node or a disk twice");
    }
    if me == NodeId(0) || voters.len() > raft::MAX_MEMBERS || !configuration.is_sound() {
        return refused("there are too many first voters, or one has an invalid id: ids start at 1");
    }
    Ok(me)
}

/// Checks that the voters in a request for an existing cluster are its `recorded` first ones.
pub(super) fn check_repeated(
    cluster: ClusterId,
    voters: &FirstVoters,
    recorded: Option<&FirstVoters>,
    current: Option<&Configuration>,
) -> Result<(), AdminError> {
    // A cluster that no longer knows its first voters still knows its current members. A request that names only
    // some of those cannot damage any other disk.
    let Some(known) = recorded.cloned().or_else(|| current.map(disks_of)) else { return Ok(()) };
    // A leader has reached this node first, and has yet to tell it the members.
    if known.is_empty() {
        return Err(AdminError::BecomingMember);
    }
    let is_repeated = |(node, disk): (&NodeId, &DiskId)| known.get(node) == Some(disk);
    if voters.iter().all(is_repeated) && !(recorded.is_some() && voters.len() < known.len()) {
        return Ok(());
    }
    let has_other_disk = |node: &&NodeId| known.get(node).is_some_and(|disk| voters[*node] != *disk);
    Err(match voters.keys().find(has_other_disk) {
        Some(&node) => AdminError::OtherDisk { cluster, node },
        None => AdminError::Begun { cluster, voters: known.into_keys().collect() },
    })
}

fn disks_of(configuration: &Configuration) -> FirstVoters {
    configuration.members.iter().map(|(node, member)| (*node, member.disk)).collect()
}

/// Returns the first voters if this is the first entry of a cluster.
pub(super) fn voters_of_first(entry: &Entry) -> Option<FirstVoters> {
    match &entry.payload {
        Payload::Configuration(first) if entry.index.0 == 1 => Some(disks_of(first)),
        _ => None,
    }
}

/// Returns the first voters of this disk's cluster: the recorded ones, or else those in the first log entry if the
/// log still has it.
pub(crate) fn read_first_voters<L: LogReader>(
    log: &L,
    replicas: &[(RangeId, StoredReplica)],
) -> Result<Option<FirstVoters>, LogStoreError> {
    if let Some(noted) = log.first_voters()? {
        return Ok(Some(noted));
    }
    let Some((_, stored)) = replicas.iter().find(|(range, _)| *range == FIRST_RANGE) else { return Ok(None) };
    let first = stored.base.last.index.next();
    Ok(log.entries(FIRST_RANGE, first, first, 0)?.first().and_then(voters_of_first))
}
