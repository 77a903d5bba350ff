//! What a node has on its disk, for the comparison of the disks after a start.

use raft::{LogPosition, NodeId, RangeId, ReplicaId};

use crate::types::codec::{Malformed, Reader, Writer};

/// The replicas of a node that have data.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Inventory {
    /// Whether the node votes in every range that it knows of.
    pub has_all_ranges: bool,
    /// The replicas, in the order of their ranges.
    pub replicas: Vec<InventoryItem>,
}

/// How far one replica has got.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InventoryItem {
    /// The range.
    pub range: RangeId,
    /// The replica.
    pub replica: ReplicaId,
    /// The last entry that it knows to be committed. Unlike the applied one, it is known before the log is replayed.
    pub committed: LogPosition,
    /// The end of its log.
    pub last: LogPosition,
    /// The voters of its committed configuration.
    pub voters: Vec<(NodeId, ReplicaId)>,
}

impl Inventory {
    pub(crate) fn get(&self, range: RangeId) -> Option<&InventoryItem> {
        self.replicas.binary_search_by_key(&range, |item| item.range).ok().map(|at| &self.replicas[at])
    }

    pub(super) fn size(&self) -> usize {
        self.replicas.iter().map(|item| size_of::<InventoryItem>() + size_of_val(&item.voters[..])).sum()
    }
}

impl Writer<'_, Vec<u8>> {
    pub(super) fn inventory(&mut self, inventory: &Inventory) {
        self.flag(inventory.has_all_ranges);
        self.list(&inventory.replicas, |writer, item| {
            writer.number(item.range.0);
            writer.number(item.replica.0);
            writer.position(item.committed);
            writer.position(item.last);
            writer.list(&item.voters, |writer, (node, replica)| {
                writer.number(node.0);
                writer.number(replica.0);
            });
        });
    }
}

impl Reader<'_> {
    pub(super) fn inventory(&mut self) -> Result<Inventory, Malformed> {
        let item = |reader: &mut Self| {
            Ok(InventoryItem {
                range: RangeId(reader.number()?),
                replica: ReplicaId(reader.number()?),
                committed: reader.position()?,
                last: reader.position()?,
                voters: reader.list(|reader| Ok((NodeId(reader.number()?), ReplicaId(reader.number()?))))?,
            })
        };
        Ok(Inventory { has_all_ranges: self.flag()?, replicas: self.list(item)? })
    }
}
