//! Sums up where the ranges are, according to the leader of the cluster.

use indicatif::HumanBytes;
use proto::admin::v1::{NodeShare, NodeStatusResponse, Placement};
use serde_json::Value;

use crate::failure::Failure;
use crate::output::{Format, Object, print, table};
use crate::placement::{self, drain_of, is_live};
use crate::{regions, rules, tolerance};

pub fn show(leader: &NodeStatusResponse, placement: &Placement, format: Format) -> Result<(), Failure> {
    let total = leader.ranges.map_or(0, |ranges| ranges.total);
    let nodes = placement.nodes.iter().map(|share| {
        Object::default()
            .with("node", share.node)
            .with("region", regions::of(leader, share.node))
            .with("state", state(leader, share.node))
            .with("replicas", share.replicas)
            .with("led", share.led)
            .with("bytes", share.bytes)
    });
    let summary = placement::object(placement)
        .with("ranges", total)
        .with("nodes", Value::from_iter(nodes))
        .with("tolerance", leader.tolerance.as_ref().map(tolerance::object));
    print(format, Object::default().with("summary", summary), || {
        let mut counts = vec![vec!["ranges".to_owned(), total.to_string()]];
        counts.extend(placement::rows(placement).map(Vec::from));
        counts.extend(leader.tolerance.iter().flat_map(tolerance::rows).map(Vec::from));
        counts.extend(rules::summary(leader, format.hex).map(|rules| vec!["rules".to_owned(), rules]));
        let mut shares = vec![["NODE", "STATE", "REPLICAS", "LED", "SIZE"].map(str::to_owned).to_vec()];
        shares.extend(placement.nodes.iter().map(|share| row(leader, share)));
        regions::add_column(&mut shares, leader, placement.nodes.iter().map(|share| share.node));
        format!("\n{}\n\n{}", table(&counts), table(&shares))
    })?;
    Ok(())
}

fn state(leader: &NodeStatusResponse, node: u64) -> &'static str {
    if is_live(leader, node) { drain_of(leader, node).unwrap_or("serving") } else { "silent" }
}

fn row(leader: &NodeStatusResponse, share: &NodeShare) -> Vec<String> {
    vec![
        share.node.to_string(),
        state(leader, share.node).to_owned(),
        share.replicas.to_string(),
        share.led.to_string(),
        HumanBytes(share.bytes).to_string(),
    ]
}
