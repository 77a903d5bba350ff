//! Converts the layout to its protobuf type, and back.

use proto::admin::v1 as pb;
use raft::NodeId;
use store::command::layout::{Drain, Layout, Places, Regions, Rule, Site};

/// Returns the protobuf form of a layout.
#[must_use]
pub fn describe(layout: &Layout) -> pb::Layout {
    let sites = layout.sites.iter().map(|(node, Site { zone, host })| pb::Site {
        node: node.0,
        zone: zone.clone(),
        host: host.clone(),
    });
    let marked = |mark: Drain| {
        layout.drains.iter().filter(|(_, drain)| **drain == mark).map(|(node, _)| node.0).collect()
    };
    let region =
        |(node, region): (&NodeId, &String)| pb::MemberRegion { node: node.0, region: region.clone() };
    let rules = layout.regions.rules().iter().map(|(prefix, rule)| pb::Rule {
        prefix: prefix.clone(),
        regions: rule.places.regions.clone(),
        readers: rule.places.readers.clone(),
        local: rule.is_local,
    });
    pb::Layout {
        replication: layout.replication.unwrap_or(0),
        merges: layout.merges,
        split_keys: layout.split_keys.clone(),
        sites: sites.collect(),
        draining: marked(Drain::Draining),
        leaving: marked(Drain::Leaving),
        regions: layout.regions.members().iter().map(region).collect(),
        rules: rules.collect(),
    }
}

/// Returns a rule without its prefix.
#[must_use]
pub fn read_rule(rule: &pb::Rule) -> Rule {
    Rule {
        places: Places { regions: rule.regions.clone(), readers: rule.readers.clone() },
        is_local: rule.local,
    }
}

/// Returns the layout of a new cluster, in which no node is being emptied.
pub(crate) fn read(layout: &pb::Layout) -> Layout {
    let site = |of: &pb::Site| (NodeId(of.node), Site { zone: of.zone.clone(), host: of.host.clone() });
    let mut split_keys = layout.split_keys.clone();
    split_keys.sort_unstable();
    split_keys.dedup();
    Layout {
        replication: Some(layout.replication).filter(|copies| *copies > 0),
        merges: layout.merges,
        split_keys,
        sites: layout.sites.iter().map(site).collect(),
        regions: Regions::new(
            layout.regions.iter().map(|of| (NodeId(of.node), of.region.clone())).collect(),
            layout.rules.iter().map(|rule| (rule.prefix.clone(), read_rule(rule))).collect(),
        ),
        ..Layout::default()
    }
}
