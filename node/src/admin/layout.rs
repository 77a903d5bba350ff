//! Converts changes of the layout from their protobuf type.

use std::collections::BTreeMap;

use bytes::Bytes;
use proto::admin::v1 as pb;
use raft::NodeId;
use recovery_disk::layout::read_rule;
use store::command::layout::{LayoutChange, RegionsChange, Site};
use tonic::Status;

use super::{errors, member};

/// The maximum size of all split keys. They are part of every status, which has to fit into a message.
const MAX_SPLIT_KEY_BYTES: usize = 1 << 20;

/// Parses a request. The store checks each value.
pub(super) fn change(request: pb::SetLayoutRequest) -> Result<LayoutChange, Status> {
    let pb::SetLayoutRequest { replication, merges, split_keys, sites: listed } = request;
    let size: usize = split_keys.iter().flat_map(|list| &list.keys).map(Bytes::len).sum();
    if size > MAX_SPLIT_KEY_BYTES {
        return Err(errors::invalid(format!(
            "the split keys have {size} bytes together, and the limit is {MAX_SPLIT_KEY_BYTES}: use shorter keys"
        )));
    }
    Ok(LayoutChange::Set {
        replication: replication.map(|copies| (copies > 0).then_some(copies)),
        merges,
        split_keys: split_keys.map(|list| list.keys),
        sites: listed.map(|list| sites(list.sites)).transpose()?,
    })
}

fn sites(listed: Vec<pb::Site>) -> Result<BTreeMap<NodeId, Site>, Status> {
    let mut sites = BTreeMap::new();
    for pb::Site { node, zone, host } in listed {
        if sites.insert(member(node)?, Site { zone, host }).is_some() {
            return Err(errors::invalid(format!("node {node} has several sites: list it once")));
        }
    }
    Ok(sites)
}

/// Parses a change of the regions. The store checks each value.
pub(super) fn regions(request: pb::SetRegionsRequest) -> Result<LayoutChange, Status> {
    let pb::SetRegionsRequest { members, rules, removed_rules } = request;
    let mut change = RegionsChange::default();
    for pb::MemberRegion { node, region } in members {
        if change.members.insert(member(node)?, region).is_some() {
            return Err(errors::invalid(format!("node {node} has several regions: list it once")));
        }
    }
    change.rules.extend(removed_rules.into_iter().map(|prefix| (prefix, None)));
    for rule in rules {
        if change.rules.insert(rule.prefix.clone(), Some(read_rule(&rule))).is_some() {
            return Err(errors::invalid("a prefix has several rules, or is also removed: list it once"));
        }
    }
    Ok(LayoutChange::Regions(change))
}
